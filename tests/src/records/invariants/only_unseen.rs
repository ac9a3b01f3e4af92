//! A provider drops only commits that no caller has seen, and those are never written. It then locks exactly the records
//! that the other commits have written.

use super::{Invariant, Ledger, Seen, Verdict, hold};

#[derive(Debug, Default)]
pub struct OnlyUnseen;

impl Invariant for OnlyUnseen {
    fn name(&self) -> &'static str {
        "only unseen commits are dropped"
    }

    fn see(&mut self, ledger: &Ledger, seen: &Seen<'_>) -> Verdict {
        match seen {
            Seen::Dropped { pid, locked } => {
                let needed = ledger.unwritten_keys(*pid);
                hold(**locked == needed, || {
                    format!("{pid} locks {locked:?}, and its seen commits need {needed:?}")
                })
            }
            Seen::Acked { id } => {
                let mut shown = std::iter::once(id).chain(ledger.sources(*id));
                let dropped = shown.find(|id| ledger.dropped.contains(id));
                hold(dropped.is_none(), || format!("{id} is acknowledged, and shows the dropped {dropped:?}"))
            }
            Seen::Applied { pid, batch, .. } => {
                let runs = ledger.batch(*pid, batch.first.0);
                let dropped = runs.iter().find(|run| ledger.dropped.contains(&run.id));
                hold(dropped.is_none(), || format!("{pid} writes the dropped {dropped:?}"))
            }
            _ => Ok(()),
        }
    }
}
