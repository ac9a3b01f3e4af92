//! Recent handler latencies, for the control plane's charts. Under load only a sample is recorded, so that workers
//! do not contend for the counters.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use base::{Mono, Span};
use crossbeam::utils::CachePadded;

/// Buckets per power of two. A quantile is at most an eighth too high.
const STEPS: u64 = 8;
/// Covers latencies up to 2^32 µs.
const BUCKETS: usize = 240;
/// Between two readings, about this many to twice as many requests are recorded.
const RECORDED_MIN: u64 = 2_048;
/// One request in 1,024 is always recorded.
const MASK_MAX: u64 = 1_023;

/// A histogram that each reading empties.
pub(crate) struct RecentLatency {
    /// A request is recorded if its arrival time has none of these bits, which does not depend on its latency.
    mask: CachePadded<AtomicU64>,
    buckets: Box<[AtomicU64]>,
}

impl RecentLatency {
    /// Records nothing until the first [`take`](Self::take).
    pub fn new() -> Self {
        Self {
            mask: AtomicU64::new(u64::MAX).into(),
            buckets: (0..BUCKETS).map(|_| AtomicU64::new(0)).collect(),
        }
    }

    #[inline]
    pub fn record(&self, arrived: Mono, latency: Span) {
        if arrived.since(Mono::ZERO).0 & self.mask.load(Relaxed) == 0 {
            self.buckets[bucket(latency.0)].fetch_add(1, Relaxed);
        }
    }

    /// Returns the median and the 99th percentile since the last call, in microseconds; 0 without requests.
    pub fn take(&self) -> [u64; 2] {
        let counts: Vec<_> = self.buckets.iter().map(|count| count.swap(0, Relaxed)).collect();
        let total: u64 = counts.iter().sum();
        let requests = total * self.mask.load(Relaxed).wrapping_add(1);
        self.mask.store(((1 << (requests / RECORDED_MIN).max(1).ilog2()) - 1).min(MASK_MAX), Relaxed);
        [50, 99].map(|percent| {
            let (rank, mut seen) = ((total * percent).div_ceil(100), 0);
            let found = counts.iter().position(|count| {
                seen += count;
                seen >= rank
            });
            found.map_or(0, upper_bound)
        })
    }
}

fn bucket(micros: u64) -> usize {
    let micros = micros.min(u32::MAX.into());
    let shift = u64::from((micros / STEPS).max(1).ilog2());
    (shift * STEPS + (micros >> shift)) as usize
}

fn upper_bound(bucket: usize) -> u64 {
    let shift = (bucket as u64 / STEPS).saturating_sub(1);
    ((bucket as u64 - shift * STEPS + 1) << shift) - 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buckets_are_at_most_an_eighth_wide() {
        for micros in (0..5_000).chain([1 << 31, u32::MAX.into()]) {
            assert!((micros..=micros + micros / 8).contains(&upper_bound(bucket(micros))), "{micros}");
        }
        assert_eq!(bucket(u64::MAX), BUCKETS - 1);
    }

    #[test]
    fn quantiles_hold_when_load_thins_the_sample() {
        let recent = RecentLatency::new();
        let period = |requests: u64| {
            for at in 1..=requests {
                recent.record(Mono::ZERO + Span(at), Span(if at % 49 == 0 { 9_000 } else { 100 }));
            }
            (recent.buckets.iter().map(|count| count.load(Relaxed)).sum::<u64>(), recent.take())
        };
        assert_eq!(period(100), (0, [0, 0]));
        assert_eq!(period(100_000), (100_000, [103, 9_215]));
        assert_eq!(period(100_000), (3_125, [103, 9_215]));
        assert_eq!(period(0), (0, [0, 0]));
        assert_eq!(period(3), (3, [103, 103]));
    }
}
