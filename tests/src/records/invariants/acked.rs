//! A transaction acknowledged as durable is durable, and so is everything read from a synchronous table. An
//! in-memory table keeps what its provider wrote.

use super::{Invariant, Ledger, Seen, Verdict, hold};

#[derive(Debug)]
pub struct Acked {
    /// For each record, whether readers wait until it is durable.
    sync: Vec<bool>,
}

impl Acked {
    pub fn new(sync: Vec<bool>) -> Self {
        Self { sync }
    }
}

impl Invariant for Acked {
    fn name(&self) -> &'static str {
        "acknowledged commits are durable"
    }

    fn see(&mut self, ledger: &Ledger, seen: &Seen<'_>) -> Verdict {
        match seen {
            Seen::Acked { id } => {
                let Some(run) = ledger.runs.get(id) else { return Ok(()) };
                let durable = run.writes.is_empty() || ledger.durable.contains(id);
                hold(durable || !run.sync, || format!("{id} is acknowledged but not durable: {run:?}"))?;
                let is_awaited = |key: &usize| self.sync[*key] || run.sync && run.writes.is_empty();
                let reads = run.reads.iter().filter(|(key, _)| is_awaited(key));
                for (key, read) in reads.filter(|_| run.level == tables::Level::Serializable) {
                    let from = read.map(|(_, writer)| writer);
                    hold(from.is_none_or(|from| ledger.durable.contains(&from)), || {
                        format!("{id} returns {read:?} in record {key}, which is not durable")
                    })?;
                }
                Ok(())
            }
            Seen::Scratch { pid, count, known } => {
                hold(count == known, || format!("{pid} has counted to {known} and finds {count}"))
            }
            _ => Ok(()),
        }
    }
}
