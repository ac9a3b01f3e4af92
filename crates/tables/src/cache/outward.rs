//! What the cache asks of its surroundings.

use base::Mono;
use bytes::Bytes;

use super::cell::CellRef;
use crate::arbiter::Evicted;
use crate::backend::TableId;
use crate::scan::Page;

/// A record that is to be read from the storage.
#[derive(Clone)]
pub struct Load {
    pub cell: CellRef,
    pub table: TableId,
    pub key: Bytes,
    /// The grant under which it is read.
    pub seq: u64,
    /// Less is an old copy.
    pub version_min: u64,
    /// How often the storage gave something older than it must have.
    pub stale: u32,
}

/// What the cache asks of its surroundings. Nothing here calls back before it returns.
pub trait Outward: Send + Sync {
    /// Read it and say [`Cache::loaded`]; after some wait if it was stale before.
    fn load(&self, load: Load);
    /// Raise these fences and say [`Cache::raised`], however long it takes.
    fn raise(&self, evicted: Vec<Evicted>);
    /// Say [`Cache::look`] then.
    fn look_at(&self, at: Mono);
    /// There is something to write; `soon`: somebody waits for it.
    fn flush(&self, soon: bool);
    /// Read this part of a table. Who reads nothing drops it, and whoever waits is told.
    fn scan(&self, page: Page) {
        drop(page);
    }
    /// The storage has refused what was written: the session is to end, and another one to begin.
    fn abandon(&self);
}
