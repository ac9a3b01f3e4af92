//! Core: rate limiting (GCRA). A bucket is one number: the time at which everything taken so far would have
//! arrived at the steady rate.

use crate::{Mono, Span};

/// Fractional bits of a cost in nanoseconds. At a gigabyte per second, a byte costs about 1 ns.
const FRACTION_BITS: u32 = 16;

/// A steady rate and a burst size.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rate {
    /// Cost per unit, in 2^-16 ns; 0 disables the limit.
    cost: u64,
    burst_ns: u64,
}

/// The result of taking from a bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Taken {
    Within,
    /// Beyond the burst: refused and counted.
    Over,
    /// Beyond twice the burst, which a well-behaved client never reaches.
    Flood,
}

/// The state of one rate limit, in eight bytes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Bucket {
    paid_until_ns: u64,
}

impl Rate {
    /// Allows everything.
    pub const OFF: Rate = Rate { cost: 0, burst_ns: 0 };

    /// `per_second` 0 allows everything.
    #[inline]
    pub fn new(per_second: u64, burst: u64) -> Self {
        if per_second == 0 {
            return Self::OFF;
        }

        let rate = Self { cost: ((1_000_000_000 << FRACTION_BITS) / per_second).max(1), burst_ns: 0 };
        Self { burst_ns: rate.nanos(burst), ..rate }
    }

    /// Allows `count` at once, and then `count` per period. A `count` of 0 allows nothing.
    ///
    /// One unit may take at most 78 hours; a slower rate counts as that.
    pub fn per_period(count: u32, period: Span) -> Self {
        let whole = (u128::from(period.0) * 1_000) << FRACTION_BITS;
        let cost = whole.checked_div(count.into()).and_then(|cost| u64::try_from(cost).ok());
        let rate = Self { cost: cost.unwrap_or(u64::MAX), burst_ns: 0 };
        Self { burst_ns: rate.nanos(count.into()), ..rate }
    }

    #[inline]
    fn nanos(self, amount: u64) -> u64 {
        let nanos = (u128::from(amount) * u128::from(self.cost)) >> FRACTION_BITS;
        u64::try_from(nanos).unwrap_or(u64::MAX)
    }
}

impl Bucket {
    /// Takes `amount` even if it is over the limit, so a client that ignores refusals reaches `Flood`.
    #[inline]
    pub fn take(&mut self, now: Mono, rate: Rate, amount: u64) -> Taken {
        if rate == Rate::OFF {
            return Taken::Within;
        }

        let ahead = self.ahead(now, rate, amount);
        self.paid_until_ns = nanos(now).saturating_add(ahead);
        match ahead {
            ahead if ahead <= rate.burst_ns => Taken::Within,
            ahead if ahead <= rate.burst_ns.saturating_mul(2) => Taken::Over,
            _ => Taken::Flood,
        }
    }

    /// Whether `amount` more would be within the burst. Takes nothing.
    pub fn has_room(&self, now: Mono, rate: Rate, amount: u64) -> bool {
        self.ahead(now, rate, amount) <= rate.burst_ns
    }

    /// As [`take`](Self::take), but never more than `most` beyond the burst is remembered.
    pub fn take_at_most(&mut self, now: Mono, rate: Rate, amount: u64, most: u64) {
        let ahead = self.ahead(now, rate, amount).min(rate.burst_ns.saturating_add(rate.nanos(most)));
        self.paid_until_ns = nanos(now).saturating_add(ahead);
    }

    /// How far ahead of the steady rate everything with `amount` more would be.
    #[inline]
    fn ahead(&self, now: Mono, rate: Rate, amount: u64) -> u64 {
        let now = nanos(now);
        self.paid_until_ns.max(now).saturating_add(rate.nanos(amount)) - now
    }
}

#[inline]
fn nanos(now: Mono) -> u64 {
    now.0.saturating_mul(1_000)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn bucket_allows_burst_then_refuses_then_recovers() {
        let rate = Rate::new(10, 5);
        let (mut bucket, mut now) = (Bucket::default(), Mono(7_000_000));
        let mut take = |now| bucket.take(now, rate, 1);
        let taken: Vec<_> = (0..11).map(|_| take(now)).collect();
        assert_eq!(taken[..5], [Taken::Within; 5]);
        assert_eq!(taken[5..10], [Taken::Over; 5]);
        assert_eq!(taken[10], Taken::Flood);
        now += Span::millis(1_100);
        assert_eq!(take(now), Taken::Within);
        assert_eq!(Bucket::default().take(now, Rate::OFF, u64::MAX), Taken::Within);
        assert_eq!(std::mem::size_of::<[Bucket; 2]>(), 16);
    }

    #[test]
    fn rate_per_period_allows_its_count_at_once() {
        for count in [0, 1, 7, 3_600] {
            let rate = Rate::per_period(count, Span::secs(86_400));
            let mut bucket = Bucket::default();
            let within = (0..4_000).filter(|_| bucket.take(Mono(1), rate, 1) == Taken::Within);
            assert_eq!(within.count(), count as usize);
        }
    }

    proptest! {
        /// Over any time, no more than the burst and the rate's share come through.
        #[test]
        fn never_more_than_burst_and_rate(per_second in 1..10_000u64, burst in 1..1_000u64, waits in prop::collection::vec(0..50_000u64, 1..300)) {
            let rate = Rate::new(per_second, burst);
            let (mut bucket, mut now, mut within) = (Bucket::default(), Mono(1), 0u64);
            for wait in waits {
                now += Span(wait);
                within += u64::from(bucket.take(now, rate, 1) == Taken::Within);
            }
            prop_assert!(within <= burst + per_second * (now.0 - 1) / 1_000_000 + 1);
        }
    }
}
