//! The lease deadline and session number: atomics that every commit reads.

use std::sync::atomic::{AtomicU64, Ordering};

use base::Mono;
use tokio::sync::Notify;

/// Written only by the session task, and read by any thread.
#[derive(Debug, Default)]
pub(crate) struct AtomicLease {
    until: AtomicU64,
    term: AtomicU64,
    pub(crate) closed: Notify,
    /// A further deadline, which outlasts sessions; 0 if there is none.
    limit: AtomicU64,
}

impl AtomicLease {
    /// The session that is current, if commits may be made at `now`.
    pub fn term(&self, now: Mono) -> Option<u64> {
        // Read the deadline first. If it belongs to the next session, so does the number read after it, and
        // reads from an earlier session are rejected.
        let until = self.until.load(Ordering::Acquire);
        let term = self.term.load(Ordering::Acquire);
        let limit = self.limit.load(Ordering::Acquire);
        (now.0 < until && (limit == 0 || now.0 < limit)).then_some(term)
    }

    /// The current session, whether or not its lease is valid.
    pub fn current(&self) -> u64 {
        self.term.load(Ordering::Acquire)
    }

    /// No commits from now on.
    pub fn close(&self) {
        self.until.store(0, Ordering::Release);
        self.closed.notify_one();
    }

    /// Starts the next session. Commits stay blocked until [`extend`](Self::extend).
    pub fn next(&self) -> u64 {
        self.close();
        self.term.fetch_add(1, Ordering::AcqRel) + 1
    }

    pub fn extend(&self, until: Mono) {
        self.until.store(until.0, Ordering::Release);
    }

    pub(crate) fn set_limit(&self, limit: Mono) {
        self.limit.store(limit.0.max(1), Ordering::Release);
    }

    /// Returns the earlier of the two deadlines.
    pub(crate) fn valid_until(&self) -> Mono {
        match self.limit.load(Ordering::Acquire) {
            0 => self.until(),
            limit => self.until().min(Mono(limit)),
        }
    }

    pub fn until(&self) -> Mono {
        Mono(self.until.load(Ordering::Acquire))
    }
}
