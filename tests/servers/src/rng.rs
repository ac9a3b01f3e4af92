//! The seeded random numbers of tests, simulators and benchmarks. Not for secrets.

use std::ops::Range;

use base::{Span, hash};

/// Returns the seeds of a test named `seeded_…`: the one that `./test.sh seeds` has chosen, or else `usual`.
pub fn seeds(usual: Range<u64>) -> Range<u64> {
    let Ok(chosen) = std::env::var("LINKSTEAD_TEST_SEED") else { return usual };
    let seed = chosen.parse().expect("LINKSTEAD_TEST_SEED is a number");
    seed..seed + 1
}

/// SplitMix64. Tests pin the seeds that exposed bugs, so the sequence of a seed must never change.
#[derive(Debug, Clone, Default)]
pub struct Rng(u64);

impl Rng {
    pub fn new(seed: u64) -> Self {
        Self(hash::mix(seed.wrapping_add(0x6c69_6e6b_7374_6561)))
    }

    /// Starts at this state, without mixing it first.
    pub fn from_state(state: u64) -> Self {
        Self(state)
    }

    pub fn draw(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        hash::mix(self.0)
    }

    /// 0 up to `n`, not included.
    pub fn below(&mut self, n: u64) -> u64 {
        self.draw() % n.max(1)
    }

    /// Both ends included.
    pub fn between(&mut self, low: u64, high: u64) -> u64 {
        low + self.below(high.saturating_sub(low) + 1)
    }

    pub fn one_in(&mut self, n: u64) -> bool {
        self.below(n) == 0
    }

    pub fn chance(&mut self, percent: u64) -> bool {
        self.below(100) < percent
    }

    pub fn millis(&mut self, low: u64, high: u64) -> Span {
        Span::micros(self.between(low * 1_000, high * 1_000))
    }

    /// Picks a random element, or `None` from an empty slice.
    pub fn pick<T: Copy>(&mut self, from: &[T]) -> Option<T> {
        from.get(self.below(from.len() as u64) as usize).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sequence_is_splitmix64() {
        let mut rng = Rng::from_state(0);
        assert_eq!([rng.draw(), rng.draw()], [0xe220_a839_7b1d_cdaf, 0x6e78_9e6a_a1b9_65f4]);
    }
}
