//! The age of the oldest unwritten commit, which bounds the loss of a crash in `grouped` tables. It starts no flush.

use std::sync::atomic::{AtomicU64, Ordering};

use base::{Mono, Span};

/// The age from which no further commit is acknowledged before it is durable.
const LAG_MAX: Span = Span::secs(1);
const NO_COMMIT: u64 = u64::MAX;

/// The times of the first commits of the unwritten batches.
#[derive(Debug)]
pub(crate) struct Lag {
    /// The open batch and the one that is being collected, by the parity of their numbers.
    open: [AtomicU64; 2],
    /// The batches that were sealed since the last successful write. A discarded one counts too, because its commits may
    /// have moved to the open batch.
    sealed: AtomicU64,
}

impl Default for Lag {
    fn default() -> Self {
        Self {
            open: [AtomicU64::new(NO_COMMIT), AtomicU64::new(NO_COMMIT)],
            sealed: AtomicU64::new(NO_COMMIT),
        }
    }
}

impl Lag {
    pub(super) fn note_write(&self, parity: usize, now: Mono) {
        // Only a batch's first commit writes this cache line.
        if self.open[parity].load(Ordering::Relaxed) == NO_COMMIT {
            self.open[parity].fetch_min(now.0, Ordering::AcqRel);
        }
    }

    /// Call it once no further commit can join the batch.
    pub(super) fn seal(&self, parity: usize) {
        self.sealed.fetch_min(self.open[parity].load(Ordering::Acquire), Ordering::AcqRel);
        self.open[parity].store(NO_COMMIT, Ordering::Release);
    }

    pub(super) fn clear_sealed(&self) {
        self.sealed.store(NO_COMMIT, Ordering::Release);
    }

    pub fn is_late(&self, now: Mono) -> bool {
        // In the order in which `seal` moves a time, so that none is missed.
        let open = self.open[0].load(Ordering::Acquire).min(self.open[1].load(Ordering::Acquire));
        let oldest = open.min(self.sealed.load(Ordering::Acquire));
        oldest != NO_COMMIT && now.since(Mono(oldest)) >= LAG_MAX
    }
}
