//! Effects: closures that run once a commit may be acknowledged, which for some commits is only when they are
//! durable.

use super::{Committed, Tx};
use crate::error::Error;

impl Tx {
    /// Runs `effect` once after the commit. Unlike [`on_commit`](Self::on_commit), it waits until the commit is
    /// durable if the transaction or one of its tables requires that. It does not run if the transaction
    /// aborts, if its savepoint is rolled back, or if the commit is lost. It must not block.
    pub fn add_effect(&mut self, effect: impl FnOnce() + Send + 'static) {
        self.effects.push(Box::new(effect));
    }

    /// Prevents the commit, because one of its messages cannot be sent.
    #[doc(hidden)]
    pub fn refuse_unsendable(&mut self, why: String) {
        self.refuse(Error::Unsendable(why));
    }

    /// Returns the number of effects so far.
    #[doc(hidden)]
    pub fn effect_count(&self) -> usize {
        self.effects.len()
    }

    /// Takes the effects, for a driver that orders them among its own.
    #[doc(hidden)]
    pub fn take_effects(&mut self) -> Vec<Box<dyn FnOnce() + Send>> {
        self.effects.take()
    }

    /// Runs the effects of a commit, or keeps them until it is durable. Call it without record locks.
    pub(super) fn release_effects(&mut self, committed: Committed) {
        let effects = self.take_effects();
        self.cache.submit_effects(committed, effects);
    }
}
