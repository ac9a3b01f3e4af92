//! A subscriber gets only durable values, and has the latest one unless an update is due. Each evaluation is also a
//! serializable transaction, so no value is older than an earlier one or has half of a transaction.

use std::collections::BTreeMap;

use super::{Invariant, Ledger, Seen, Verdict, hold};

#[derive(Debug, Default)]
pub struct LiveViews {
    /// For each read-only transaction, the unwritten commits that it has read, including removals.
    unwritten: BTreeMap<u64, Vec<u64>>,
}

impl Invariant for LiveViews {
    fn name(&self) -> &'static str {
        "live views are durable and current"
    }

    fn see(&mut self, ledger: &Ledger, seen: &Seen<'_>) -> Verdict {
        match seen {
            Seen::Committed { run } if run.writes.is_empty() => {
                let unwritten = run.reads.iter().filter_map(|(key, _)| ledger.unwritten(*key, run.pid));
                self.unwritten.insert(run.id, unwritten.collect());
                Ok(())
            }
            Seen::ViewSent { id } => {
                let unwritten = self.unwritten.remove(id).unwrap_or_default();
                let early = unwritten.iter().find(|commit| !ledger.durable.contains(commit));
                hold(early.is_none(), || format!("view {id} sends commit {early:?}, which is not durable"))
            }
            Seen::ViewIsCurrent { sent } => {
                let run = sent.and_then(|id| ledger.runs.get(&id)).ok_or("a subscriber has no value")?;
                let missed = run.reads.iter().find(|(key, read)| *read != ledger.head(*key));
                hold(missed.is_none(), || {
                    format!("view {} of {} missed a change of {missed:?}", run.id, run.pid)
                })
            }
            _ => Ok(()),
        }
    }
}
