//! The time and the IDs that a transaction has drawn. A retry gets the same ones: a key that is built from them would
//! otherwise change, and miss the cache in every attempt.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use node::lock::Mutex;

use super::refresh::{RangeId, RangeResult, Refresh};

#[derive(Default)]
pub(crate) struct Inputs {
    /// The game time in Unix microseconds, read on first use.
    pub now: OnceCell<u64>,
    /// The time of delayed removals, read on first use.
    pub removal_clock_ms: Option<u64>,
    /// Seeded on first use. Boxed, because most transactions with inputs only read the time.
    pub random: Option<Box<super::Random>>,
    /// The IDs of this attempt, in order.
    pub drawn: Vec<Arc<Taken>>,
    /// The IDs of earlier attempts that this one has not drawn yet, in order.
    pub carried: VecDeque<Arc<Taken>>,
    /// The index ranges that any attempt of a view has requested.
    pub ranges: BTreeMap<RangeId, RangeResult>,
    /// An ID that no record's key contains.
    pub fresh_id: Option<Box<[u8]>>,
    /// Each attempt has its own.
    pub refresh: Refresh,
}

impl Inputs {
    /// Returns the inputs of the next attempt.
    pub fn for_retry(mut self) -> Self {
        if let Some(random) = &mut self.random {
            random.rewind();
        }

        let carried = self.drawn.into_iter().chain(self.carried).collect();
        Self { drawn: Vec::new(), carried, refresh: Refresh::default(), ..self }
    }
}

/// The IDs of one sequence that were drawn by transactions that did not commit.
pub(crate) type SpareIds = Arc<Mutex<BTreeSet<u64>>>;

/// Guard that returns an ID to the spare pool unless its transaction commits.
pub(crate) struct Taken {
    pub spare: SpareIds,
    pub number: u64,
    pub is_used: AtomicBool,
}

impl Drop for Taken {
    fn drop(&mut self) {
        if !*self.is_used.get_mut() {
            self.spare.lock().insert(self.number);
        }
    }
}
