//! Pessimistic fallback: transactions that conflict repeatedly queue on their records and run one at a time.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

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
    reserved: Arc<Reserved>,
}

/// The addresses of the records whose writers must queue.
#[derive(Debug, Default)]
struct Reserved {
    records: node::lock::Mutex<BTreeSet<usize>>,
    /// Lets a commit skip the lock.
    has_any: AtomicBool,
}

impl Reserved {
    fn update(&self, change: impl FnOnce(&mut BTreeSet<usize>)) {
        let mut records = self.records.lock();
        change(&mut records);
        self.has_any.store(!records.is_empty(), Ordering::Relaxed);
    }
}

/// The reserved records of one attempt, released on drop.
#[derive(Debug)]
struct Reservation {
    reserved: Arc<Reserved>,
    records: BTreeSet<usize>,
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.reserved.update(|all| all.retain(|record| !self.records.contains(record)));
    }
}

/// Held queue locks, released on drop.
#[derive(Debug, Default)]
pub struct Queued {
    /// Dropped before the locks, whose next holder may reserve the same records.
    _reservation: Option<Box<Reservation>>,
    _guards: Vec<OwnedMutexGuard<()>>,
}

impl Default for Queue {
    fn default() -> Self {
        Self { stripes: (0..STRIPES).map(|_| Arc::default()).collect(), reserved: Arc::default() }
    }
}

impl Queue {
    /// Locks the stripes of all records in a global order. The locks are fair and are released when the
    /// result is dropped.
    pub(crate) async fn turn(&self, records: impl Iterator<Item = usize>) -> Queued {
        let mut stripes: Vec<usize> = records.map(|address| (address >> 6) % STRIPES).collect();
        stripes.sort_unstable();
        stripes.dedup();
        let mut guards = Vec::with_capacity(stripes.len());
        for stripe in stripes {
            guards.push(self.stripes[stripe].clone().lock_owned().await);
        }
        Queued { _reservation: None, _guards: guards }
    }

    /// As [`turn`](Self::turn), but other writers of the records conflict meanwhile, and so join the queue.
    pub(crate) async fn reserve(&self, records: BTreeSet<usize>) -> Queued {
        let queued = self.turn(records.iter().copied()).await;
        self.reserved.update(|all| all.extend(&records));

        let reservation = Reservation { reserved: self.reserved.clone(), records };
        Queued { _reservation: Some(Box::new(reservation)), ..queued }
    }

    /// A stale result costs one attempt, since validation does not depend on it.
    pub(crate) fn is_any_reserved(&self, mut records: impl Iterator<Item = usize>) -> bool {
        if !self.reserved.has_any.load(Ordering::Relaxed) {
            return false;
        }

        let reserved = self.reserved.records.lock();
        records.any(|record| reserved.contains(&record))
    }
}
