//! The I/O that the record cache requests from its shell.

use std::ops::{Bound, Range};

use base::Mono;
use bytes::Bytes;
use storage::{BackendError, Stored, TableId};
use tokio::sync::oneshot;

use crate::cell::CellRef;
use crate::global_cache_client::Evicted;

/// A record that is to be read from the storage.
#[derive(Clone)]
pub struct Load {
    pub cell: CellRef,
    pub table: TableId,
    pub key: Bytes,
    /// Identifies the load among those of its record.
    pub seq: u64,
    /// Older versions are stale.
    pub version_min: u64,
    /// Number of stale reads so far.
    pub stale: u32,
}

/// Records as the storage has them.
pub type Rows = Vec<(Bytes, Stored)>;

/// A part of a table that is to be read from the storage.
#[derive(Debug)]
pub struct Page {
    pub table: TableId,
    pub from: Bound<Vec<u8>>,
    pub count: usize,
    /// The response channel. It is dropped if the page will not be read.
    pub answer: oneshot::Sender<Result<Rows, BackendError>>,
}

/// A range of a table whose records are to be counted in the storage.
#[derive(Debug)]
#[non_exhaustive]
pub struct Count {
    pub table: TableId,
    pub keys: Range<Bytes>,
    pub count_max: usize,
    pub answer: oneshot::Sender<Result<usize, BackendError>>,
}

/// I/O on behalf of the cache. No method calls back into the cache before it returns.
pub trait CacheIo: Send + Sync {
    /// Loads the record and calls [`Cache::loaded`](super::Cache::loaded). After a stale read it waits first.
    fn load(&self, load: Load);
    /// Like [`load`](Self::load) for each, if possible in one request to the storage.
    fn load_all(&self, loads: Vec<Load>) {
        loads.into_iter().for_each(|load| self.load(load));
    }
    /// Raises these fences and applies the commit logs below them, retrying as long as necessary, then calls
    /// [`Cache::raised`](super::Cache::raised).
    fn raise(&self, evicted: Vec<Evicted>);
    /// Calls [`Cache::look`](super::Cache::look) at the given time.
    fn look_at(&self, at: Mono);
    /// Requests a flush. `soon` means that a caller is waiting for it.
    fn flush(&self, soon: bool);
    /// Reads a page of a table. The default drops the request, which fails the waiting scan.
    fn scan(&self, page: Page) {
        drop(page);
    }
    /// Like [`scan`](Self::scan), from `page.from` down.
    fn scan_reverse(&self, page: Page) {
        drop(page);
    }
    /// Counts records. The default drops the request, which fails the waiting caller.
    fn count_keys(&self, count: Count) {
        drop(count);
    }
    /// Applies the commit logs of all providers. The default drops the request, which fails the waiting scan.
    fn apply_logs(&self, answer: oneshot::Sender<Result<(), BackendError>>) {
        drop(answer);
    }
    /// Ends the session and starts a new one, because the storage rejected a write.
    fn abandon(&self);
}

/// The direction of a scan.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Order {
    Ascending,
    Descending,
}
