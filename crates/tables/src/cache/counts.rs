//! Cache counters for `status` and metrics.

use std::sync::atomic::{AtomicU64, Ordering};

/// A monotonic counter.
#[derive(Debug, Default)]
pub struct Count(AtomicU64);

impl Count {
    pub fn add(&self, n: u64) {
        self.0.fetch_add(n, Ordering::Relaxed);
    }

    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// The record cache's counters.
#[derive(Debug, Default)]
pub struct Counts {
    /// Acquires sent to the global cache.
    pub asked: Count,
    /// Grants released or downgraded, on request or by eviction.
    pub reduced: Count,
    /// Reads of the storage.
    pub loads: Count,
    /// Loads that failed.
    pub load_errors: Count,
    /// Loads that returned an older version than required.
    pub stale: Count,
    /// Batches that the storage rejected permanently.
    pub refused: Count,
    /// Sessions that ended with everything dropped.
    pub losses: Count,
    /// Records evicted from memory.
    pub evicted: Count,
}

/// The counters of [`Db::costs`](crate::Db::costs) that [`Counts`] lacks.
#[derive(Debug, Default)]
pub(crate) struct CostCounts {
    pub reruns: Count,
    pub batches: Count,
    pub rows: Count,
    pub bytes: Count,
}

impl CostCounts {
    pub fn add_batch(&self, changes: &[storage::Change]) {
        let bytes = changes.iter().map(|it| it.key.len() + it.value.as_ref().map_or(0, |value| value.len()));
        self.batches.add(1);
        self.rows.add(changes.len() as u64);
        self.bytes.add(bytes.sum::<usize>() as u64);
    }
}
