//! The cell's part in dropping commits that no caller has seen. `flush::journal` decides which those are.

use super::{Cell, Written};

/// Identifies a commit that is not acknowledged before it is durable.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct CommitId {
    pub batch: u64,
    /// Unique in the batch, and never 0.
    pub number: u32,
}

impl Cell {
    /// Returns the record's last commit, unless it is known to be seen or its batch is at most `durable`.
    #[inline]
    pub(crate) fn unseen_commit(&self, durable: u64) -> Option<CommitId> {
        let number = self.permit.unseen_commit;
        (number != 0 && self.cut > durable).then_some(CommitId { batch: self.cut, number })
    }

    /// Returns to the state after an earlier commit.
    pub(crate) fn restore(&mut self, earlier: Written) {
        self.set(earlier.value, earlier.kept, earlier.version);
    }

    /// Returns to the stored state, which the next transaction loads. The grant stays.
    pub(crate) fn unload(&mut self) {
        self.permit.unload();
        self.clear();
        self.version = 0;
    }
}
