//! The side of a backup that runs in the process that has the store open.

use std::ops::{Bound, ControlFlow};
use std::sync::{Arc, Weak};

use bytes::Bytes;
use parking_lot::Mutex;

use super::{BACKLOG_BYTES_MAX, BackupError, chunk};
use crate::{Batch, Durability, Each, Store, StoreError, StoreId};

/// The size at which a page ends. Writes to a journaled store wait while a page is read.
const PAGE_BYTES: usize = 256 * 1024;

/// A store that copies its writes to a running backup.
#[derive(Debug)]
pub struct Tracked {
    store: Arc<dyn Store>,
    /// Locked during each write, so that a backup begins and ends between two batches. The source owns the backlog.
    backlog: Mutex<Weak<Mutex<Backlog>>>,
}

/// The writes that the source has not sent yet, as a chunk, or the reason that some are missing.
type Backlog = Result<Vec<u8>, BackupError>;

impl Tracked {
    /// Wraps a store, which must have no other writer from now on.
    pub fn new(store: Arc<dyn Store>) -> Arc<Self> {
        Arc::new(Self { store, backlog: Mutex::default() })
    }

    /// Returns a backup that begins with its first chunk. `kind` names the engine.
    pub fn backup(self: &Arc<Self>, id: StoreId, kind: &'static str) -> Source {
        Source { store: Arc::downgrade(self), id, kind, backlog: None, last_key: None, has_ended: false }
    }
}

impl Store for Tracked {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.store.get(key)
    }

    fn get_many(&self, keys: &[Vec<u8>]) -> Result<Vec<Option<Bytes>>, StoreError> {
        self.store.get_many(keys)
    }

    fn range(&self, from: Bound<&[u8]>, to: Bound<&[u8]>, each: &mut Each<'_>) -> Result<(), StoreError> {
        self.store.range(from, to, each)
    }

    fn write(&self, batch: &Batch, durability: Durability) -> Result<(), StoreError> {
        let current = self.backlog.lock();
        let written = self.store.write(batch, durability);
        if let Some(backlog) = current.upgrade() {
            match &written {
                Ok(()) => append(&mut backlog.lock(), batch),
                // A page may contain a part of this batch.
                Err(error) if error.is_fatal() => *backlog.lock() = Err(BackupError::Closed),
                Err(_) => {}
            }
        }
        written
    }

    fn size_bytes(&self) -> Result<u64, StoreError> {
        self.store.size_bytes()
    }
}

/// Adds a batch to the backlog. At the limit the backup fails, so that it never delays the game.
fn append(backlog: &mut Backlog, batch: &Batch) {
    let Ok(pending) = backlog else { return };
    if pending.len() + batch.bytes() + batch.len() * chunk::HEAD_BYTES > BACKLOG_BYTES_MAX {
        *backlog = Err(BackupError::TooSlow);
        return;
    }
    for (key, value) in batch.entries() {
        let tag = if value.is_some() { chunk::PUT } else { chunk::REMOVE };
        chunk::push(pending, tag, key, value.unwrap_or_default());
    }
}

/// The chunks of one backup. `next` blocks on the disk. Dropping it ends the backup.
#[derive(Debug)]
pub struct Source {
    /// A backup does not keep the store open.
    store: Weak<Tracked>,
    id: StoreId,
    kind: &'static str,
    backlog: Option<Arc<Mutex<Backlog>>>,
    last_key: Option<Vec<u8>>,
    has_ended: bool,
}

impl Source {
    fn next_chunk(&mut self) -> Result<Vec<u8>, BackupError> {
        let store = self.store.upgrade().ok_or(BackupError::Closed)?;
        let Some(backlog) = self.backlog.clone() else { return self.begin(&store) };
        let page = self.read_page(&store)?;
        // A page may show a write that is still running. The last chunk waits for it.
        let between_writes = self.has_ended.then(|| store.backlog.lock());
        let mut next = std::mem::replace(&mut *backlog.lock(), Ok(Vec::new()))?;
        drop(between_writes);
        next.extend(page);
        if self.has_ended {
            chunk::push(&mut next, chunk::END, &[], &[]);
        }
        Ok(next)
    }

    fn begin(&mut self, store: &Tracked) -> Result<Vec<u8>, BackupError> {
        let mut current = store.backlog.lock();
        // A backup that has failed gives up its place, even if its receiver is stuck.
        if current.upgrade().is_some_and(|backlog| backlog.lock().is_ok()) {
            return Err(BackupError::Running);
        }
        *current = Arc::downgrade(self.backlog.insert(Arc::new(Mutex::new(Ok(Vec::new())))));
        let mut first = Vec::new();
        chunk::push(&mut first, chunk::BEGIN, &self.id.0.to_le_bytes(), self.kind.as_bytes());
        Ok(first)
    }

    fn read_page(&mut self, store: &Tracked) -> Result<Vec<u8>, StoreError> {
        let mut page = Vec::new();
        let mut last_key = Vec::new();
        let from = self.last_key.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
        store.range(from, Bound::Unbounded, &mut |key, value| {
            chunk::push(&mut page, chunk::RECORD, key, value);
            key.clone_into(&mut last_key);
            if page.len() < PAGE_BYTES { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
        // A short page is the last, or a writer that keeps appending keys would never let the backup end.
        self.has_ended = page.len() < PAGE_BYTES;
        self.last_key = Some(last_key);
        Ok(page)
    }
}

impl Iterator for Source {
    type Item = Result<Vec<u8>, BackupError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.has_ended {
            return None;
        }
        let next = self.next_chunk();
        self.has_ended |= next.is_err();
        if self.has_ended {
            self.backlog = None;
        }
        Some(next)
    }
}
