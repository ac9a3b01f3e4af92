//! Core: rate limiting of one subscription's deltas. Changes are sent at once up to a rate; beyond it they
//! are coalesced until the next tick.

use std::collections::BTreeSet;

use base::{Mono, NodeId, Span};

/// Service and node.
pub(super) type Key = (String, NodeId);

/// The sustained interval between deltas.
const INTERVAL: Span = Span::millis(100);
/// The burst size, so that the changes of a starting cluster are not delayed.
const BURST: u64 = 5;
/// Maximum deferred keys.
pub(super) const DEFERRED_MAX: usize = 10_000;

#[derive(Debug, Default)]
pub(super) struct DeltaLimiter {
    /// When the burst allowance is full again.
    calm_at: Mono,
    /// The deferred keys.
    deferred: BTreeSet<Key>,
}

impl DeltaLimiter {
    /// Whether a change may be sent now. If not, defer it with [`defer`](Self::owe).
    pub fn allows(&mut self, now: Mono) -> bool {
        let calm = self.deferred.is_empty() && self.calm_at.since(now) <= INTERVAL.times(BURST - 1);
        if calm {
            self.sent(now);
            return true;
        }
        false
    }

    /// Accounts for a delta. A deferred one costs no more than an immediate one.
    fn sent(&mut self, now: Mono) {
        self.calm_at = (self.calm_at.max(now) + INTERVAL).min(now + INTERVAL.times(BURST));
    }

    /// Defers keys, and returns true if there are too many.
    pub fn defer(&mut self, keys: impl Iterator<Item = Key>) -> bool {
        self.deferred.extend(keys);
        self.deferred.len() > DEFERRED_MAX
    }

    pub fn has_deferred(&self) -> bool {
        !self.deferred.is_empty()
    }

    /// Takes the deferred keys for sending.
    pub fn settle(&mut self, now: Mono) -> BTreeSet<Key> {
        self.sent(now);
        std::mem::take(&mut self.deferred)
    }
}
