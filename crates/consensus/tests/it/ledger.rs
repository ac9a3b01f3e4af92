//! A test state machine: counters per account, and a hash of the command order.

use std::collections::BTreeMap;
use std::io::{self, Read};

use base::{Mono, hash};
use bytes::Bytes;
use consensus::{Machine, View};

/// Counters per account.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Ledger {
    pub sums: BTreeMap<String, u64>,
    /// Hash of all commands, their order and their times.
    pub order: u64,
    pub count: u64,
}

/// Adds 1 to an account.
pub fn add(account: &str) -> Bytes {
    Bytes::copy_from_slice(account.as_bytes())
}

impl Machine for Ledger {
    type Output = u64;

    fn apply(&mut self, now: Mono, command: Bytes) -> u64 {
        self.order = hash::parts([&self.order.to_le_bytes()[..], &now.0.to_le_bytes(), &command]);
        self.count += 1;
        let sum = self.sums.entry(String::from_utf8_lossy(&command).into_owned()).or_default();
        *sum += 1;
        *sum
    }

    fn snapshot(&self) -> View {
        let state = self.clone();
        Box::new(move |out| {
            writeln!(out, "{} {}", state.order, state.count)?;
            state.sums.iter().try_for_each(|(account, sum)| writeln!(out, "{sum} {account}"))
        })
    }

    fn restored(&self, from: &mut dyn Read) -> io::Result<Self> {
        let mut text = String::new();
        from.read_to_string(&mut text)?;
        let bad = || io::Error::new(io::ErrorKind::InvalidData, "not a ledger");
        let mut lines = text.lines().map(|line| line.split_once(' ').ok_or_else(bad));
        let number = |text: &str| text.parse::<u64>().map_err(|_| bad());
        let (order, count) = lines.next().ok_or_else(bad)??;
        let (order, count) = (number(order)?, number(count)?);
        let sum = |line: io::Result<(&str, &str)>| {
            let (sum, account) = line?;
            Ok((account.to_owned(), number(sum)?))
        };
        Ok(Self { sums: lines.map(sum).collect::<io::Result<_>>()?, order, count })
    }
}
