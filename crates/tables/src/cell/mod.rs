//! One cached record: its value, its permit and its waiters.

mod dependent;
mod erased;
pub mod permit;
mod unseen;
mod waiter;

use std::any::Any;
use std::sync::Arc;

use base::Epoch;
use bytes::Bytes;
use node::lock::{self, MutexGuard, OwnedMutexGuard};
use parking_lot::Mutex;
use storage::Granted;

pub(crate) use self::dependent::DEPENDENT;
pub use self::erased::{ErasedTable, Meta};
use self::permit::{Facts, Permit};
pub(crate) use self::unseen::CommitId;
pub use self::waiter::Waiter;
use crate::global_cache_client::Mode;
use crate::lock_order::RECORD;
use crate::record::{Durability, Record};

/// A value of any table.
pub trait Value: Any + Send + Sync {
    fn encode(&self) -> Bytes;
    fn bytes(&self) -> usize;
    /// For downcasting.
    fn any(&self) -> &dyn Any;
    fn any_mut(&mut self) -> &mut dyn Any;
    fn any_arc(self: Arc<Self>) -> Arc<dyn Any + Send + Sync>;
}

impl<V: Record> Value for V {
    fn encode(&self) -> Bytes {
        self.encode_to_vec().into()
    }

    fn bytes(&self) -> usize {
        self.encoded_len()
    }

    fn any(&self) -> &dyn Any {
        self
    }

    fn any_mut(&mut self) -> &mut dyn Any {
        self
    }

    fn any_arc(self: Arc<Self>) -> Arc<dyn Any + Send + Sync> {
        self
    }
}

/// A value as cells and transactions hold it; `None`: there is no such record.
pub type Held = Option<Arc<dyn Value>>;

/// A shared cell, which identifies a record in this process. Cells are locked in address order to avoid
/// deadlock.
pub type CellRef = Arc<Mutex<Cell>>;

/// Locks a cell with the check of the lock order. [`CellRef`] is a public type, so it cannot be a ranked lock itself.
pub(crate) trait LockCell {
    fn locked(&self) -> MutexGuard<'_, Cell>;
    fn locked_owned(&self) -> OwnedMutexGuard<Cell>;
}

impl LockCell for CellRef {
    #[inline]
    #[cfg_attr(debug_assertions, track_caller)]
    fn locked(&self) -> MutexGuard<'_, Cell> {
        lock::by_address(self, RECORD)
    }

    #[inline]
    #[cfg_attr(debug_assertions, track_caller)]
    fn locked_owned(&self) -> OwnedMutexGuard<Cell> {
        lock::owned_by_address(self, RECORD)
    }
}

/// The address that identifies and orders a cell.
pub fn address(cell: &CellRef) -> usize {
    Arc::as_ptr(cell).addr()
}

/// A committed state that a flush still has to write, even if a later commit has changed the record.
#[derive(Clone)]
pub struct Written {
    pub value: Held,
    pub version: u64,
    /// See [`Cell::kept`].
    pub kept: Kept,
}

impl Written {
    /// The bytes to store, including unknown fields. `None` if the record does not exist.
    pub fn bytes(&self) -> Option<Bytes> {
        let value = self.value.as_ref()?;
        Some(self.kept.as_ref().map_or_else(|| value.encode(), |kept| (**kept).clone()))
    }
}

/// A record's full encoding, present only if it has fields from a newer version of the game. Usually `None`.
pub type Kept = Option<Box<Bytes>>;

/// The memory of a record outside its cell: allocation headers, and its entries in the table's map, the index, the
/// eviction ring and an embedded global cache, with their spare capacity.
const ENTRIES_BYTES: usize = 320;

/// Estimates a cached record's memory from the encoded sizes of its key and value. The key is stored in the cell and
/// in the table's map, and a decoded value is larger than its encoding.
fn memory_of(key: usize, value: usize) -> usize {
    size_of::<Mutex<Cell>>() + ENTRIES_BYTES + 2 * key + value + value / 2
}

/// A cached record.
pub struct Cell {
    pub shelf: Arc<dyn ErasedTable>,
    /// The record's id at the global cache.
    pub record: u128,
    pub key: Box<[u8]>,
    /// Whether it is local to this provider: no grant and no storage.
    pub own: bool,
    /// Whether transactions that see it wait until it is durable.
    pub sync: bool,
    pub permit: Permit,
    /// The local number of the session that holds the grant.
    pub term: u64,
    /// The global-cache epoch of the grant.
    pub epoch: Epoch,
    /// Incremented on each in-memory change.
    pub stamp: u64,
    /// The storage version of the value, or 0 if the record does not exist.
    pub version: u64,
    pub value: Held,
    /// The full encoding, if the record has unknown fields.
    pub kept: Kept,
    /// The group-commit batch that makes its last commit durable.
    pub cut: u64,
    /// Whether it is queued for the next flush.
    pub pending: bool,
    /// The earlier state that a flush in progress has yet to collect.
    pub before: Option<Box<Written>>,
    pub waiters: Vec<Arc<Waiter>>,
    /// Whether it is on the recheck list.
    pub listed: bool,
    /// The reference bit for eviction.
    pub touched: bool,
    /// Whether it was evicted. Another cell may now represent the record.
    pub gone: bool,
    /// Its accounted memory size.
    pub bytes: usize,
}

impl std::fmt::Debug for Cell {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Cell").field("record", &self.record).finish_non_exhaustive()
    }
}

impl Cell {
    pub fn new(shelf: Arc<dyn ErasedTable>, record: u128, key: Box<[u8]>) -> Self {
        let durability = shelf.meta().durability;
        let (own, sync) = (durability == Durability::Memory, durability >= Durability::Sync);
        let bytes = memory_of(key.len(), 0);
        Self {
            shelf,
            record,
            key,
            own,
            sync,
            permit: if own { Permit::own() } else { Permit::default() },
            term: 0,
            epoch: Epoch::NONE,
            stamp: 0,
            version: 0,
            value: None,
            kept: None,
            cut: 0,
            pending: false,
            before: None,
            waiters: Vec::new(),
            listed: false,
            touched: true,
            gone: false,
            bytes,
        }
    }

    pub(crate) fn share(self) -> CellRef {
        Arc::new(Mutex::new(self))
    }

    /// Whether a read at `stamp` is still valid in session `term`.
    pub fn holds(&self, stamp: u64, term: u64) -> bool {
        !self.gone && self.stamp == stamp && (self.own || self.term == term)
    }

    /// The mode in which it may be used.
    pub fn usable(&self) -> Mode {
        if self.gone { Mode::Invalid } else { self.permit.usable() }
    }

    /// Replaces the cached value.
    pub fn set(&mut self, value: Held, kept: Kept, version: u64) {
        (self.value, self.kept, self.version) = (value, kept, version);
        self.stamp += 1;
    }

    /// Invalidates the cached value. The version stays, because the same step reports it to the global cache.
    pub fn clear(&mut self) {
        (self.value, self.kept) = (None, None);
        self.stamp += 1;
    }

    /// Discards its unflushed commits.
    pub fn forget_unwritten(&mut self) {
        (self.pending, self.before, self.cut) = (false, None, 0);
        self.permit.has_row_of_epoch = false;
        self.permit.unseen_commit = 0;
    }

    /// Applies a commit of batch `batch`. Returns true if the cell is not yet listed in that batch.
    pub fn commit(&mut self, value: Held, kept: Kept, batch: u64) -> bool {
        let new = !self.pending || self.cut < batch;
        if self.pending && self.cut < batch {
            // An earlier batch is being flushed and has not collected this cell yet.
            if self.before.is_none() {
                self.before = Some(Box::new(self.written()));
            }
        }
        let version = if value.is_some() { self.version + 1 } else { 0 };
        self.set(value, kept, version);
        (self.cut, self.pending) = (batch, true);
        self.permit.set_unchanged(false);
        new
    }

    /// Applies a commit to a provider-local record.
    pub fn set_own(&mut self, value: Held) {
        self.set(value, None, self.version + 1);
    }

    /// Updates the accounted size for a value of `value` bytes and returns the growth.
    pub fn weigh(&mut self, value: usize) -> isize {
        let kept = self.kept.as_ref().map_or(0, |kept| kept.len());
        let bytes = memory_of(self.key.len(), value) + kept;
        let before = std::mem::replace(&mut self.bytes, bytes);
        bytes as isize - before as isize
    }

    /// The current state, for writing.
    pub fn written(&self) -> Written {
        Written { value: self.value.clone(), version: self.version, kept: self.kept.clone() }
    }

    /// Takes the state that batch `batch` writes. Returns `None` if the same flush has already taken it.
    pub fn take(&mut self, batch: u64) -> Option<Written> {
        if !self.pending {
            return None;
        }
        if let Some(before) = self.before.take() {
            return Some(*before);
        }
        if self.cut > batch {
            return None;
        }
        self.pending = false;
        Some(self.written())
    }

    pub fn step(&mut self, facts: Facts, event: permit::Event, actions: &mut Vec<permit::Action>) {
        self.permit.step(facts, event, actions);
    }

    /// Under which grant it is written.
    pub fn granted(&self) -> Granted {
        if self.permit.is_dependent() {
            return DEPENDENT;
        }
        Granted { epoch: self.epoch, seq: self.permit.seq() }
    }
}
