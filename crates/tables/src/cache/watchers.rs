//! The watchers of cached records, each notified once when a value that it has read may be outdated.
//!
//! They are kept outside the cells, so that a game without views pays no memory for them. A watcher is added and
//! notified under its cell's lock, so it misses no change.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use node::lock::Mutex;
use tokio::sync::Notify;

use crate::cell::{CellRef, address};

/// Number of shards, each with its own lock.
const SHARDS: usize = 64;

/// Why a [`Watch`](crate::tx::Watch) has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Invalidation {
    /// This provider has committed a change to a record.
    Committed,
    /// This provider has lost a record to another one's write, or with its lease.
    Revoked,
    /// A record was evicted from the cache, so changes to it would go unnoticed.
    Evicted,
}

/// One watcher of any number of records.
#[derive(Debug)]
pub(crate) struct Watcher {
    /// Orders the notifications of a record's watchers. An address would differ between runs of a simulation.
    number: u64,
    pub cause: OnceLock<Invalidation>,
    pub notify: Notify,
}

/// Watchers by the address of their cell, and their number.
type Shard = Mutex<BTreeMap<(usize, u64), Arc<Watcher>>>;

/// The watchers of one cache.
pub(crate) struct Watchers {
    /// Whether a record was ever watched. Otherwise commits take no lock here. The cells' locks order its accesses.
    is_used: AtomicBool,
    next_number: AtomicU64,
    shards: Box<[Shard]>,
}

impl Default for Watchers {
    fn default() -> Self {
        Self {
            is_used: AtomicBool::new(false),
            next_number: AtomicU64::new(0),
            shards: (0..SHARDS).map(|_| Shard::default()).collect(),
        }
    }
}

impl Watchers {
    pub fn new_watcher(&self) -> Arc<Watcher> {
        let number = self.next_number.fetch_add(1, Ordering::Relaxed);
        Arc::new(Watcher { number, cause: OnceLock::new(), notify: Notify::new() })
    }

    /// The caller holds the cell's lock, and keeps the cell until [`remove`](Self::remove).
    pub fn add(&self, cell: &CellRef, watcher: &Arc<Watcher>) {
        if !self.is_used.load(Ordering::Relaxed) {
            self.is_used.store(true, Ordering::Relaxed);
        }
        self.shard(cell).lock().insert((address(cell), watcher.number), watcher.clone());
    }

    pub fn remove(&self, cell: &CellRef, watcher: &Arc<Watcher>) {
        self.shard(cell).lock().remove(&(address(cell), watcher.number));
    }

    pub fn contains(&self, cell: &CellRef) -> bool {
        self.is_used.load(Ordering::Relaxed) && self.shard(cell).lock().range(keys_of(cell)).next().is_some()
    }

    /// Notifies and removes the watchers of a cell. The caller holds its lock.
    #[inline]
    pub fn invalidate(&self, cell: &CellRef, cause: Invalidation) {
        if self.is_used.load(Ordering::Relaxed) {
            self.notify(cell, cause);
        }
    }

    fn notify(&self, cell: &CellRef, cause: Invalidation) {
        let mut shard = self.shard(cell).lock();
        let watchers: Vec<_> =
            shard.range(keys_of(cell)).map(|(key, watcher)| (*key, watcher.clone())).collect();
        watchers.iter().for_each(|(key, _)| drop(shard.remove(key)));
        drop(shard);
        for (_, watcher) in watchers {
            if watcher.cause.set(cause).is_ok() {
                watcher.notify.notify_waiters();
            }
        }
    }

    fn shard(&self, cell: &CellRef) -> &Shard {
        &self.shards[base::hash::mix(address(cell) as u64) as usize % SHARDS]
    }
}

fn keys_of(cell: &CellRef) -> std::ops::RangeInclusive<(usize, u64)> {
    (address(cell), 0)..=(address(cell), u64::MAX)
}
