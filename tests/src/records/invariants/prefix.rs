//! The storage always holds a prefix of the commits that each provider has not dropped, and no transaction
//! without those it read from. Each batch contains exactly the next transactions of its provider, and each of
//! them builds on the stored state.

use std::collections::BTreeMap;

use super::{Invariant, Ledger, Seen, Verdict, hold};

#[derive(Debug, Default)]
pub struct Prefix;

impl Invariant for Prefix {
    fn name(&self) -> &'static str {
        "the storage is a prefix"
    }

    fn see(&mut self, ledger: &Ledger, seen: &Seen<'_>) -> Verdict {
        match seen {
            Seen::Applied { pid, batch, contents } => {
                let runs = ledger.batch(*pid, batch.first.0);
                let count = batch.last.0 + 1 - batch.first.0;
                hold(runs.len() as u64 == count, || {
                    let (first, last) = (batch.first.0, batch.last.0);
                    format!("{pid} writes {first} to {last}, which are {} transactions", runs.len())
                })?;
                let mut expected = BTreeMap::new();
                let mut there: BTreeMap<usize, Option<(i64, u64)>> = BTreeMap::new();
                let mut durable: Vec<u64> = Vec::new();
                for run in runs {
                    for (key, read) in &run.reads {
                        let is = there.get(key).copied().unwrap_or(ledger.stored[*key]);
                        let written = run.writes.iter().any(|(written, _)| written == key);
                        hold(!written || is == *read, || {
                            format!("{} changes {read:?} of record {key}, where {is:?} is: {run:?}", run.id)
                        })?;
                        let from = read.map(|(_, writer)| writer);
                        let known = |id: u64| ledger.durable.contains(&id) || durable.contains(&id);
                        hold(from.is_none_or(known), || {
                            format!("{} is durable and has read from {from:?}, which is not", run.id)
                        })?;
                    }
                    for (key, coins) in &run.writes {
                        let record = coins.map(|coins| (coins, run.id));
                        there.insert(*key, record);
                        expected.insert(*key, record);
                    }
                    durable.push(run.id);
                }
                hold(expected == **contents, || {
                    format!("{pid} writes {contents:?}, and its transactions make {expected:?}")
                })
            }
            Seen::Rests => hold(!ledger.any_unwritten(), || "some commits are still not written".to_owned()),
            _ => Ok(()),
        }
    }
}
