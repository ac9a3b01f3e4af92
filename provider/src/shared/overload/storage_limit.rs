//! Core: an adaptive limit on the transactions that wait for the storage at the same time.
//!
//! A saturated database serves its queue in arrival order. The limit keeps that queue short, so that requests
//! wait in the run queue, where levels apply. It is the measured throughput times a target wait (Little's law).
//! The target follows the unloaded wait, so a database that is slow but not saturated gets no lasting limit.

use base::{Mono, Span};

use super::run_queue::Storage;

/// The lowest limit. Waits at this limit count as unloaded.
const LIMIT_MIN: usize = 8;
/// The shortest window between two adjustments, in time and in finished waits.
const WINDOW_MIN: Span = Span::millis(50);
const SAMPLES_MIN: u64 = 16;
/// The queueing at the storage that is tolerated, unless half of `threshold` is shorter or the unloaded wait longer.
const SLACK: Span = Span::millis(15);
/// A limit that was not reached for this long is lifted.
const LIFT_AFTER: Span = Span::secs(3);

/// The reason of a wait. Each has its own unloaded duration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Wait {
    /// Records are being acquired or loaded, or too many commits are unwritten.
    Records = 0,
    /// A commit is being written.
    Commit = 1,
}

#[derive(Debug, Clone, Copy, Default)]
struct Waits {
    count: u64,
    total: Span,
    /// The lowest mean of any window.
    unloaded: Option<Span>,
}

#[derive(Debug, Default)]
pub(crate) struct StorageLimit {
    limit: Option<usize>,
    waiting: usize,
    /// The most concurrent waits of this window.
    peak: usize,
    window_began: Mono,
    waits: [Waits; 2],
    /// Since when every window was slow.
    slow_since: Option<Mono>,
    reached: Mono,
}

impl StorageLimit {
    pub fn limit(&self) -> Option<usize> {
        self.limit
    }

    pub fn state(&self) -> Storage {
        match self.limit {
            None => Storage::Unlimited,
            Some(limit) if self.waiting < limit => Storage::BelowLimit,
            Some(_) => Storage::Full,
        }
    }

    pub fn begin(&mut self, now: Mono) {
        self.waiting += 1;
        self.peak = self.peak.max(self.waiting);
        if self.state() == Storage::Full {
            self.reached = now;
        }
    }

    /// Records the end of a wait. A limit is set once the storage has been slow for `threshold`.
    pub fn end(&mut self, now: Mono, wait: Wait, began: Mono, threshold: Span) {
        self.waiting -= 1;
        let waits = &mut self.waits[wait as usize];
        (waits.count, waits.total) = (waits.count + 1, waits.total + now.since(began));
        waits.unloaded.get_or_insert(now.since(began));
        let count = self.waits[0].count + self.waits[1].count;
        let mean = Span((self.waits[0].total + self.waits[1].total).0 / count);
        if count >= SAMPLES_MIN && now.since(self.window_began) >= WINDOW_MIN.max(mean) {
            self.adjust(now, count, mean, threshold);
        }
    }

    fn adjust(&mut self, now: Mono, count: u64, mean: Span, threshold: Span) {
        // `critical_plus` transactions and concurrent starts can exceed the limit a little.
        let is_unloaded = self.peak <= LIMIT_MIN * if self.limit == Some(LIMIT_MIN) { 4 } else { 1 };
        let mut expected = 0;
        for waits in self.waits.iter_mut().filter(|waits| waits.count > 0) {
            let mean = Span(waits.total.0 / waits.count);
            let unloaded = waits.unloaded.filter(|_| !is_unloaded).map_or(mean, |known| known.min(mean));
            expected += unloaded.0 * waits.count;
            *waits = Waits { unloaded: Some(unloaded), ..Waits::default() };
        }
        let expected = Span(expected / count);
        let target = expected + expected.max(SLACK.min(Span(threshold.0 / 2)));
        let fitting = (count * target.0 / now.since(self.window_began).0) as usize;
        if mean <= target {
            self.slow_since = None;
            if let Some(limit) = self.limit.as_mut().filter(|limit| self.peak >= **limit) {
                *limit = fitting.clamp(*limit + 1, *limit * 2);
            }
        } else if now.since(*self.slow_since.get_or_insert(now)) >= threshold || self.limit.is_some() {
            let used = self.limit.map_or(self.peak, |limit| limit.min(self.peak));
            self.limit = Some(fitting.clamp(used / 2, used).max(LIMIT_MIN));
            self.reached = now;
        }
        (self.peak, self.window_began) = (self.waiting, now);
    }

    /// Lifts a limit that is no longer reached.
    pub fn tick(&mut self, now: Mono) {
        if self.state() == Storage::BelowLimit && now.since(self.reached) >= LIFT_AFTER {
            (self.limit, self.slow_since) = (None, None);
        }
    }
}

#[cfg(test)]
mod tests;
