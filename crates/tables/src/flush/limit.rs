//! Scales a limit on the size of a write to the storage's speed.

use std::ops::RangeInclusive;

use base::Span;

/// A limit in any unit of cost, and the duration that a write at the limit should have.
pub(crate) struct TimedLimit {
    pub range: RangeInclusive<usize>,
    pub write_time: Span,
}

impl TimedLimit {
    /// Returns the limit after a write. It at most doubles, and a small, quick write shows only the fixed costs.
    pub fn after(&self, limit: usize, cost: usize, took: Span) -> usize {
        if cost < limit / 2 && took <= self.write_time {
            return limit;
        }
        let scaled = usize::try_from(cost as u64 * self.write_time.0 / took.0.max(1)).unwrap_or(usize::MAX);
        scaled.min(2 * limit).clamp(*self.range.start(), *self.range.end())
    }
}
