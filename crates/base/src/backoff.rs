//! The delays of exponential backoff. `net::dial::Backoff` adds jitter, for peers that retry at the same time.

use crate::Span;

/// Delays that double from `first` up to `max`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Exponential {
    first: Span,
    max: Span,
    retries: u32,
}

impl Exponential {
    /// A `max` below `first` counts as `first`.
    pub const fn new(first: Span, max: Span) -> Self {
        Self { first, max, retries: 0 }
    }

    /// Returns the delay after this many earlier retries, for a caller that counts them itself.
    pub fn delay(&self, retries: u32) -> Span {
        self.first.times(2_u64.saturating_pow(retries)).min(self.max).max(self.first)
    }

    /// Counts a retry and returns the delay before it.
    pub fn next_delay(&mut self) -> Span {
        let delay = self.delay(self.retries);
        self.retries = self.retries.saturating_add(1);
        delay
    }

    /// Starts again at `first`.
    pub fn reset(&mut self) {
        self.retries = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_double_up_to_the_limit_until_a_reset() {
        let mut backoff = Exponential::new(Span(10), Span(50));
        assert_eq!([(); 5].map(|()| backoff.next_delay().0), [10, 20, 40, 50, 50]);
        backoff.reset();
        assert_eq!(backoff.next_delay(), Span(10));
    }

    #[test]
    fn extreme_values_stay_within_the_bounds() {
        assert_eq!(Exponential::new(Span(10), Span(50)).delay(u32::MAX), Span(50));
        assert_eq!(Exponential::new(Span(10), Span(5)).delay(3), Span(10));
    }
}
