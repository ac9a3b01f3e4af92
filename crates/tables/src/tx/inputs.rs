//! The time and the IDs that a transaction has drawn. A retry gets the same ones: a key that is built from them would
//! otherwise change, and miss the cache in every attempt.

use std::cell::OnceCell;
use std::collections::VecDeque;
use std::sync::Arc;

use crate::auto_key::Taken;

#[derive(Default)]
pub(crate) struct Inputs {
    /// The game time in Unix microseconds, read on first use.
    pub now: OnceCell<u64>,
    /// The IDs of this attempt, in order.
    pub drawn: Vec<Arc<Taken>>,
    /// The IDs of earlier attempts that this one has not drawn yet, in order.
    pub carried: VecDeque<Arc<Taken>>,
}

impl Inputs {
    /// Returns the inputs of the next attempt.
    pub fn for_retry(self) -> Self {
        let carried = self.drawn.into_iter().chain(self.carried).collect();
        Self { now: self.now, drawn: Vec::new(), carried }
    }
}
