//! Notes which unwritten commits a caller has seen. A provider without its storage keeps those, and drops the others.

use super::set::Set;
use super::{Committed, Finish, Tx};
use crate::cache::unseen::left_to_others;
use crate::cell::{Cell, CommitId, LockCell};
use crate::flush::open::Joined;
use crate::record::Durability;

/// Returns `code` as a [background](Tx::set_background) transaction.
pub fn in_background<T>(mut code: impl FnMut(&mut Tx) -> T) -> impl FnMut(&mut Tx) -> T {
    move |tx| {
        tx.set_background();
        code(tx)
    }
}

impl Tx {
    /// Declares that no client learns the result. A provider without its storage then drops the commit, as a crash would.
    /// A transaction with effects or with a write to a `memory` table still counts as seen.
    #[doc(hidden)]
    pub fn set_background(&mut self) {
        self.is_background = true;
    }

    /// Returns whether the result stays within the framework.
    pub(super) fn is_silent(&self) -> bool {
        self.is_background && self.effects.is_empty()
    }

    /// Ends a `ReadCommitted` attempt. Only a `sync` one waits for the commits that it has read.
    pub(super) fn finish_read_committed(&self) -> Finish {
        let mut committed = Committed { losses: self.losses, ..Committed::default() };
        if self.durability >= Durability::Sync {
            for entry in &self.set.entries {
                let cell = entry.cell.locked();
                if !cell.own {
                    committed.cut = committed.cut.max(cell.cut);
                }
            }
            committed.waits = committed.cut > self.cache.pipeline.durable();
        }
        self.finish_seeing(committed)
    }

    /// Ends an attempt without writes. The commits that it has read become seen, except those that its caller waits for.
    #[inline(never)]
    pub(super) fn finish_seeing(&self, committed: Committed) -> Finish {
        if self.is_watched || self.is_silent() {
            return Finish::Committed(committed);
        }

        let pipeline = &self.cache.pipeline;
        let awaited = pipeline.durable().max(committed.cut);
        for entry in &self.set.entries {
            let mut cell = entry.cell.locked();
            if cell.unseen_commit(awaited).is_some() {
                let mut joined = pipeline.open.join();
                if joined.is_refused() {
                    return Finish::Refused(left_to_others());
                }
                joined.see(&mut cell, awaited);
            }
        }

        // The commits may have been dropped since the attempt read them.
        if pipeline.open.is_dropping() || pipeline.losses() != committed.losses {
            return Finish::Conflict;
        }
        Finish::Committed(committed)
    }
}

/// Adds a commit to the journal before its writes are installed. Returns its id, or `None` if it is seen.
#[inline]
pub(super) fn note_commit(
    locked: &mut [&mut Cell],
    set: &Set,
    joined: &mut Joined<'_>,
    is_seen: bool,
    durable: u64,
) -> Option<CommitId> {
    // Such a write cannot be undone.
    let writes_memory = || locked.iter().zip(&set.entries).any(|(cell, entry)| cell.own && entry.written);
    let commit = if is_seen || writes_memory() { None } else { joined.add_unseen() };

    for (cell, entry) in locked.iter_mut().zip(&set.entries).filter(|(cell, _)| cell.cut > durable) {
        match commit {
            Some(commit) => joined.journal().add_access(commit, cell, durable, entry.written),
            None => joined.see(cell, durable),
        }
    }
    commit
}

/// Returns whether a commit would add to the records that this provider cannot release.
pub(super) fn locks_records(locked: &[&mut Cell], set: &Set, durable: u64) -> bool {
    let mut records = locked.iter().zip(&set.entries);
    records.any(|(cell, entry)| !cell.own && entry.written || cell.unseen_commit(durable).is_some())
}
