//! The I/O that the record cache requests from its shell.

use base::Mono;
use bytes::Bytes;
use storage::TableId;

use super::cell::CellRef;
use crate::arbiter::Evicted;
use crate::scan::Page;

/// A record that is to be read from the storage.
#[derive(Clone)]
pub struct Load {
    pub cell: CellRef,
    pub table: TableId,
    pub key: Bytes,
    /// The grant under which it is read.
    pub seq: u64,
    /// Older versions are stale.
    pub version_min: u64,
    /// Number of stale reads so far.
    pub stale: u32,
}

/// I/O on behalf of the cache. No method calls back into the cache before it returns.
pub trait CacheIo: Send + Sync {
    /// Loads the record and calls [`Cache::loaded`]. After a stale read it waits first.
    fn load(&self, load: Load);
    /// Raises these fences, retrying as long as necessary, then calls [`Cache::raised`].
    fn raise(&self, evicted: Vec<Evicted>);
    /// Calls [`Cache::look`] at the given time.
    fn look_at(&self, at: Mono);
    /// Requests a flush. `soon` means that a caller is waiting for it.
    fn flush(&self, soon: bool);
    /// Reads a page of a table. The default drops the request, which fails the waiting scan.
    fn scan(&self, page: Page) {
        drop(page);
    }
    /// Ends the session and starts a new one, because the storage rejected a write.
    fn abandon(&self);
}
