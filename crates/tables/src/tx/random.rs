//! The random numbers of a transaction.

use rand_chacha::ChaCha12Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};

/// A stream of random numbers that players cannot predict. See [`Tx::random`](crate::Tx::random).
pub struct Random(ChaCha12Rng);

impl Random {
    pub(super) fn new() -> Self {
        Self(ChaCha12Rng::from_seed(net::machine::random()))
    }

    /// Starts the same stream again.
    pub(super) fn rewind(&mut self) {
        self.0.set_word_pos(0);
    }

    /// Returns the next number.
    pub fn number(&mut self) -> u64 {
        self.0.next_u64()
    }

    /// Returns a number below `bound`, or 0 if that is 0. Each is equally likely, to within 2⁻⁶⁴.
    pub fn below(&mut self, bound: u64) -> u64 {
        ((u128::from(self.number()) * u128::from(bound)) >> 64) as u64
    }

    /// Returns one of `items`, or `None` if there are none.
    pub fn pick<'a, T>(&mut self, items: &'a [T]) -> Option<&'a T> {
        items.get(self.below(items.len() as u64) as usize)
    }

    /// Puts `items` in a random order.
    pub fn shuffle<T>(&mut self, items: &mut [T]) {
        for count in (2..=items.len()).rev() {
            items.swap(count - 1, self.below(count as u64) as usize);
        }
    }
}

/// Shows no state, from which the next numbers would follow.
impl std::fmt::Debug for Random {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Random").finish_non_exhaustive()
    }
}
