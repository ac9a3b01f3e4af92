//! A provider flushes its commits to a record before it reduces the record, and reports the stored version.
//! Holds: Z-50, Z-51.

use std::collections::BTreeMap;

use tables::ToArbiter;

use super::{Invariant, Ledger, Seen, Verdict, hold};

#[derive(Debug)]
pub struct ReducedIsDurable {
    records: BTreeMap<u128, usize>,
}

impl ReducedIsDurable {
    pub fn new(records: BTreeMap<u128, usize>) -> Self {
        Self { records }
    }
}

impl Invariant for ReducedIsDurable {
    fn name(&self) -> &'static str {
        "a reduced record is durable"
    }

    fn see(&mut self, ledger: &Ledger, seen: &Seen<'_>) -> Verdict {
        let Seen::Said { pid, word: ToArbiter::Reduced { record, seq, to, .. } } = seen else {
            return Ok(());
        };
        let Some(key) = self.records.get(record) else { return Ok(()) };
        let unwritten = ledger.unwritten(*key, *pid).filter(|_| ledger.is_alive(*pid));
        hold(unwritten.is_none(), || {
            format!(
                "{pid} gives {seq} of record {key} up to {to:?} with transaction {unwritten:?} not written"
            )
        })
    }
}
