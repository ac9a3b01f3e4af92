//! The ledger's own model of the commits that a provider must keep. It uses only the history of the transactions.

use std::collections::BTreeSet;

use super::{Ledger, Run};
use crate::records::dependents::COUNTERS;
use crate::records::messages::ProcessId;

impl Ledger {
    /// Returns the transactions of the same session that one has read from.
    pub fn sources(&self, id: u64) -> &[u64] {
        self.sources.get(&id).map_or(&[], Vec::as_slice)
    }

    /// Returns the records that a provider's unbatched commits have written.
    pub fn unwritten_keys(&self, pid: ProcessId) -> BTreeSet<usize> {
        let ids = self.lines.get(&pid).into_iter().flat_map(|line| &line.unbatched);
        ids.flat_map(|id| &self.runs[id].writes).map(|(key, _)| *key).collect()
    }

    /// Returns the written records. Each counter follows the ordinary ones.
    fn written_keys(&self, run: &Run) -> Vec<usize> {
        let puts = run.writes.iter().filter(|(_, coins)| self.has_counters && coins.is_some());
        let counters = puts.map(|(key, _)| self.stored.len() + key % COUNTERS as usize);
        run.writes.iter().map(|(key, _)| *key).chain(counters).collect()
    }

    /// Notes the sources of a transaction, and the transactions that its caller sees before they are durable.
    pub(super) fn note_sources(&mut self, run: &Run) {
        let written = self.written_keys(run);
        let line = self.lines.entry(run.pid).or_default();
        let keys = run.reads.iter().map(|(key, _)| key).chain(&written);
        let sources: Vec<_> = keys.filter_map(|key| Some((*key, *line.writers.get(key)?))).collect();
        line.writers.extend(written.iter().map(|key| (*key, run.id)));

        if written.is_empty() && !run.is_view {
            // A reader waits for the latest batch with one of its `sync` records, or with any if it is `sync`.
            let batch = |id: &u64| (line.unbatched.contains(id), line.sent.contains(id));
            let is_awaited = |key: &usize| run.sync || self.is_sync[*key];
            let awaited = sources.iter().filter(|(key, _)| is_awaited(key)).map(|(_, id)| batch(id)).max();
            self.seen.extend(sources.iter().map(|(_, id)| *id).filter(|id| Some(batch(id)) > awaited));
        } else if !written.is_empty() && !run.sync {
            self.seen.insert(run.id);
        }
        self.sources.insert(run.id, sources.into_iter().map(|(_, id)| id).collect());
    }

    /// Keeps the seen commits and their sources for the next batch. Returns the other unwritten ones.
    pub fn drop_unseen(&mut self, pid: ProcessId) -> Vec<u64> {
        let mut line = self.lines.remove(&pid).unwrap_or_default();
        let mut unwritten: Vec<_> = line.sent.drain(..).chain(line.unbatched.drain(..)).collect();
        unwritten.retain(|id| !self.durable.contains(id));

        let mut needed = BTreeSet::new();
        for id in unwritten.iter().rev() {
            if self.seen.contains(id) || needed.contains(id) {
                needed.insert(*id);
                needed.extend(self.sources(*id));
            }
        }
        let (kept, dropped): (Vec<_>, Vec<_>) = unwritten.into_iter().partition(|id| needed.contains(id));

        line.writers.clear();
        for id in &kept {
            line.writers.extend(self.written_keys(&self.runs[id]).into_iter().map(|key| (key, *id)));
        }
        self.seen.extend(&kept);
        line.unbatched = kept.into();
        self.lines.insert(pid, line);

        self.dropped.extend(&dropped);
        for pending in &mut self.pending {
            pending.retain(|(_, id, _)| !dropped.contains(id));
        }
        dropped
    }
}
