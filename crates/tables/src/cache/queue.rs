//! Pessimistic fallback: transactions that conflict repeatedly queue on their records and run one at a time.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;

use tokio::sync::{Mutex, OwnedMutexGuard};

use crate::cell::{CellRef, LockCell, address};
use crate::global_cache_client::Mode;

/// Sorts records into the global acquisition order, without duplicates.
pub(crate) fn in_order(mut all: Vec<(CellRef, Mode)>) -> Vec<(CellRef, Mode)> {
    all.sort_by_key(|(cell, mode)| {
        let cell = cell.locked();
        (cell.permit.is_dependent(), cell.record, std::cmp::Reverse(*mode))
    });
    all.dedup_by_key(|(cell, _)| address(cell));
    all
}

/// Number of lock stripes. Records that share a stripe only wait for each other unnecessarily.
const STRIPES: usize = 1_024;

/// Striped FIFO locks on records.
#[derive(Debug)]
pub struct Queue {
    stripes: Box<[Arc<Mutex<()>>]>,
}

/// Held queue locks, released on drop.
#[derive(Debug, Default)]
pub struct Queued {
    guards: Vec<OwnedMutexGuard<()>>,
}

impl Queued {
    /// Returns whether other transactions may be waiting for it.
    pub fn has_locks(&self) -> bool {
        !self.guards.is_empty()
    }
}

impl Default for Queue {
    fn default() -> Self {
        Self { stripes: (0..STRIPES).map(|_| Arc::default()).collect() }
    }
}

impl Queue {
    /// Locks the stripes of all records in a global order. The locks are fair and are released when the
    /// result is dropped.
    pub(crate) async fn turn(&self, records: impl Iterator<Item = (u128, usize)>) -> Queued {
        let hasher = BuildHasherDefault::<DefaultHasher>::new();
        let mut stripes: Vec<usize> = records.map(|id| hasher.hash_one(id) as usize % STRIPES).collect();
        stripes.sort_unstable();
        stripes.dedup();
        let mut guards = Vec::with_capacity(stripes.len());
        for stripe in stripes {
            guards.push(self.stripes[stripe].clone().lock_owned().await);
        }
        Queued { guards }
    }
}
