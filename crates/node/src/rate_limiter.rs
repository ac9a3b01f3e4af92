//! A rate limit per key, such as an address or an account, in the bounded memory of one process. Its users count and
//! log their refusals.

use std::collections::HashMap;
use std::hash::{BuildHasher, Hash, RandomState};

use base::Mono;
use base::rate::{Bucket, Rate};
use parking_lot::Mutex;

/// Applies one [`Rate`] to each key separately.
///
/// It stores a hash of each key, so a long key costs no more than a short one. The hash has a random seed, so a client
/// cannot choose a key that shares the allowance of another.
#[derive(Debug)]
pub struct RateLimiter {
    rate: Rate,
    hasher: RandomState,
    buckets: Mutex<Buckets>,
}

/// Two generations of buckets. When the newer is full, the older is dropped.
#[derive(Debug)]
struct Buckets {
    newer: HashMap<u64, Bucket>,
    older: HashMap<u64, Bucket>,
    generation_keys_max: usize,
}

impl RateLimiter {
    /// Remembers at most `keys_max` keys, but at least two. A key is forgotten, and so has its whole allowance again,
    /// only after half that many others have been used since its last use.
    pub fn new(rate: Rate, keys_max: usize) -> Self {
        let generation_keys_max = (keys_max / 2).max(1);
        let buckets = Buckets { newer: HashMap::new(), older: HashMap::new(), generation_keys_max };
        Self { rate, hasher: RandomState::new(), buckets: Mutex::new(buckets) }
    }

    /// Counts one use if the key is within its rate, and returns whether it is. A refusal costs no allowance.
    #[must_use]
    pub fn take(&self, now: Mono, key: impl Hash) -> bool {
        let hash = self.hasher.hash_one(key);
        let mut buckets = self.buckets.lock();
        let bucket = buckets.touch(hash);
        if !bucket.has_room(now, self.rate, 1) {
            return false;
        }

        bucket.take(now, self.rate, 1);
        true
    }

    /// Returns whether the key is within its rate. It counts nothing, and stores no key.
    pub fn has_room(&self, now: Mono, key: impl Hash) -> bool {
        let hash = self.hasher.hash_one(key);
        let buckets = self.buckets.lock();
        let bucket = buckets.newer.get(&hash).or_else(|| buckets.older.get(&hash));
        bucket.copied().unwrap_or_default().has_room(now, self.rate, 1)
    }

    /// Counts a use that has already happened. Uses beyond the burst extend the key's wait by at most one.
    pub fn charge(&self, now: Mono, key: impl Hash) {
        let hash = self.hasher.hash_one(key);
        self.buckets.lock().touch(hash).take_at_most(now, self.rate, 1, 1);
    }

    /// Returns the number of remembered keys.
    pub fn key_count(&self) -> usize {
        let buckets = self.buckets.lock();
        buckets.newer.len() + buckets.older.len()
    }
}

impl Buckets {
    /// Returns a key's bucket, and moves it to the newer generation.
    fn touch(&mut self, hash: u64) -> &mut Bucket {
        let earlier = self.older.remove(&hash);
        if self.newer.len() >= self.generation_keys_max && !self.newer.contains_key(&hash) {
            self.older = std::mem::take(&mut self.newer);
        }

        self.newer.entry(hash).or_insert(earlier.unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use base::Span;

    use super::*;

    fn per_minute(count: u32, keys_max: usize) -> RateLimiter {
        RateLimiter::new(Rate::per_period(count, Span::secs(60)), keys_max)
    }

    #[test]
    fn allowance_returns_gradually() {
        let limiter = per_minute(2, 10);
        let uses = [0, 0, 0, 29, 30, 30].map(|at| limiter.take(Mono::ZERO + Span::secs(at), "ann"));
        assert_eq!(uses, [true, true, false, false, true, false]);
        assert!(limiter.take(Mono::ZERO + Span::secs(30), "bob"));
    }

    #[test]
    fn count_of_zero_refuses_and_off_allows() {
        assert!(!per_minute(0, 10).take(Mono::ZERO, "ann"));
        assert!(!per_minute(0, 10).has_room(Mono::ZERO, "ann"));

        let unlimited = RateLimiter::new(Rate::OFF, 10);
        assert!((0..100).all(|_| unlimited.take(Mono::ZERO, "ann")));
    }

    #[test]
    fn only_idle_keys_are_forgotten() {
        let limiter = per_minute(1, 200);
        for key in 0..1_000 {
            assert!(limiter.take(Mono::ZERO, key));
            assert!(key % 50 != 0 || !limiter.take(Mono::ZERO, 0));
            assert!(limiter.key_count() <= 200);
        }
        assert!(limiter.take(Mono::ZERO, 1));
    }
}
