//! The commits that a stop has not brought into the storage's rows.

use super::Db;

/// The commits that are not in the storage's rows. See [`Db::unsaved`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Unsaved {
    /// Commits that exist only in memory, including those whose write has had no response.
    pub pending: u64,
    /// Commits that were dropped with a session, since the start.
    pub lost: u64,
    /// Changes that are durable in the commit log, and wait for their write-back.
    pub logged: usize,
}

impl Db {
    /// Counts the commits that are not in the storage's rows. After [`stop`](Self::stop), or when the caller stops
    /// waiting for it, this tells whether the stop has saved everything.
    pub fn unsaved(&self) -> Unsaved {
        // In this order, a commit that moves into the log meanwhile is counted at least once.
        let (pending, lost) = self.shared.cache.pipeline.pending_and_lost();
        Unsaved { pending, lost, logged: self.commit_log().map_or(0, |log| log.changes) }
    }
}
