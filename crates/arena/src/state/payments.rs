//! Pays the events and the result of remote rules once, although their replay may differ.
//!
//! A commit that pays also has a snapshot, so no replay crosses a payment. An event or a result that a replay finds
//! beyond the committed ones is therefore new, and commits with the next tick.

use crate::simulation::Output;
use crate::storage::records::EntryKind;

#[derive(Default)]
pub(crate) struct Payments {
    /// The next commit needs a snapshot.
    pub is_snapshot_due: bool,
    /// The committed events that the replay has not found. A course that differs may reach them a little later.
    pub unseen: u64,
    /// With the next field, the new output of the replay.
    events: Vec<Vec<u8>>,
    summary: Option<Vec<u8>>,
}

impl Payments {
    /// Takes the new output of a replayed tick, and returns whether there was any. `committed` is the number of committed
    /// events that the replay has yet to find. Only the log of an earlier build, or a replay from the start, has such.
    pub fn take_new(&mut self, output: &mut Output, committed: u64) -> bool {
        let known = output.events.len().min(usize::try_from(committed).unwrap_or(usize::MAX));
        let events = output.events.split_off(known);
        if self.summary.is_some() {
            return false;
        }

        let is_new = !events.is_empty() || output.summary.is_some();
        self.events.extend(events);
        self.summary = output.summary.take();
        is_new
    }

    /// Adds the replay's new output to a new tick, and notes whether no later replay may cross that tick.
    pub fn complete(&mut self, output: &mut Output) {
        let repeated = output.events.len().min(usize::try_from(self.unseen).unwrap_or(usize::MAX));
        output.events.drain(..repeated);
        self.unseen -= repeated as u64;

        let externals = output.entries.iter().filter(|entry| entry.kind() == EntryKind::External).count();
        if self.summary.is_some() {
            output.summary = self.summary.take();
            output.late_externals = externals as u32;
            output.events.clear();
        }
        output.events.splice(..0, self.events.drain(..));

        self.is_snapshot_due |= !output.events.is_empty() || !output.removed.is_empty() || externals > 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn output(events: &[u8]) -> Output {
        Output { events: events.iter().map(|event| vec![*event]).collect(), ..Output::default() }
    }

    /// The log of an earlier build has two committed events, and its replay emits three.
    #[test]
    fn only_events_beyond_the_committed_ones_are_new() {
        let mut payments = Payments::default();
        assert!(!payments.take_new(&mut output(&[1]), 2));
        assert!(payments.take_new(&mut output(&[2, 3]), 1));

        let mut next = output(&[4]);
        payments.complete(&mut next);
        assert_eq!(next.events, [[3], [4]]);
        assert!(payments.is_snapshot_due);
    }

    #[test]
    fn committed_event_that_comes_after_the_replay_is_dropped() {
        let mut payments = Payments { unseen: 1, ..Payments::default() };
        let mut next = output(&[1, 2]);
        payments.complete(&mut next);
        assert_eq!(next.events, [[2]]);
    }
}
