//! redb behind a write-ahead journal. A batch costs one sequential write, and redb's pages are rewritten only
//! at checkpoints.
//!
//! A batch is appended to the current journal file and applied to the active memtable. When either is full,
//! the memtable is frozen, a checkpoint writes it to redb, and batches go to the other file meanwhile. A file
//! is reused only after its checkpoint. Reads consult the active memtable, the frozen one, and then redb.

mod checkpoint;
mod memtable;

use std::io;
use std::ops::{Bound, ControlFlow};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};

use crate::flushed::Flushed;
use crate::guard::Failure;
use crate::journal::Journal;
use crate::redb::Redb;
use crate::{Batch, Durability, Each, Order, Store, StoreError, is_empty};
use checkpoint::Checkpoint;
use memtable::{Entry, Memtable, merge};

/// The files beside redb's.
pub(crate) const FILES: [&str; 3] = ["FLUSHED", "JOURNAL-0", "JOURNAL-1"];
/// Limits a journal file, and so the time of a recovery, however large the cache is.
const LAP_BYTES_MAX: u64 = 128 << 20;
/// Limits the tombstones of a memtable, because every scan of a queue steps over those at its head.
const TOMBSTONES_MAX: usize = 8_192;
/// The fraction by which the active memtable may fill ahead of the running checkpoint. Beyond it, each write
/// waits for a part of the checkpoint, so that none has to wait for all of it.
const LEAD_MAX: f64 = 0.25;

/// The division of a store's cache among redb and the two memtables, and the size of a journal file.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Limits {
    pub page_cache_bytes: u64,
    memtable_bytes: u64,
    lap_bytes: u64,
}

impl Limits {
    pub fn new(cache_bytes: u64) -> Self {
        let eighth = (cache_bytes / 8).max(1);
        Self {
            page_cache_bytes: 2 * eighth,
            memtable_bytes: 3 * eighth,
            lap_bytes: LAP_BYTES_MAX.min(4 * eighth),
        }
    }
}

/// A [`Store`] that defers its writes to redb. It shares redb's guard, so a failure of either stops both.
#[derive(Debug)]
pub(crate) struct Journaled {
    dir: PathBuf,
    limits: Limits,
    memtables: RwLock<Memtables>,
    writing: Mutex<Writing>,
    tree: Arc<Redb>,
}

#[derive(Debug, Default)]
struct Memtables {
    active: Memtable,
    frozen: Arc<Memtable>,
}

impl Memtables {
    fn get(&self, key: &[u8]) -> Option<Entry<'_>> {
        self.active.get(key).or_else(|| self.frozen.get(key))
    }
}

/// State guarded by the write lock.
#[derive(Debug)]
struct Writing {
    /// The number of the last batch.
    number: u64,
    current: Journal,
    /// The file with the batches of the frozen memtable.
    previous: Journal,
    flushed: Flushed,
    checkpoint: Option<Checkpoint>,
}

impl Journaled {
    /// Opens or creates the journal, and applies it to the tree.
    pub fn open(dir: &Path, tree: Arc<Redb>, limits: Limits) -> Result<Self, StoreError> {
        let [flushed, first, second] = FILES.map(|name| dir.join(name));
        let open = |path: &Path| Journal::open(path).map_err(|error| StoreError::io(path, &error));
        let (flushed, number_min) = Flushed::open(&flushed)?;
        let (current, mut batches) = open(&first)?;
        let (previous, more) = open(&second)?;
        batches.extend(more);
        let number = recover(dir, &tree, batches, number_min)?;
        let writing = Mutex::new(Writing { number, current, previous, flushed, checkpoint: None });
        Ok(Self { dir: dir.to_owned(), limits, memtables: RwLock::default(), writing, tree })
    }

    /// Applies backpressure, and starts a checkpoint if one is due.
    fn prepare_write(&self, writing: &mut Writing) -> Result<(), StoreError> {
        let fill = self.fill(&writing.current);
        if let Some(checkpoint) = &mut writing.checkpoint {
            checkpoint.wait_for((fill - LEAD_MAX) / (1.0 - LEAD_MAX));
        }
        let is_full = fill >= 1.0;
        if let Some(checkpoint) = writing.checkpoint.take_if(|running| is_full || running.is_finished()) {
            checkpoint.join()?;
            // The variable keeps the memtable until the lock is released, since freeing it takes long.
            let _written = std::mem::take(&mut self.memtables.write().frozen);
        }
        if !is_full {
            return Ok(());
        }
        self.guarded(|| {
            let mut memtables = self.memtables.write();
            memtables.frozen = Arc::new(std::mem::take(&mut memtables.active));
            writing.checkpoint =
                Some(Checkpoint::start(self.tree.clone(), memtables.frozen.clone(), writing.number)?);
            std::mem::swap(&mut writing.current, &mut writing.previous);
            writing.current.rewind();
            Ok(())
        })
    }

    /// Returns the used fraction of the limit that is closest to being reached.
    fn fill(&self, journal: &Journal) -> f64 {
        let active = &self.memtables.read().active;
        let memory = active.bytes() as f64 / self.limits.memtable_bytes as f64;
        let disk = journal.used_bytes() as f64 / self.limits.lap_bytes as f64;
        memory.max(disk).max(active.tombstones() as f64 / TOMBSTONES_MAX as f64)
    }

    /// Makes a durable batch visible.
    fn apply(&self, batch: &Batch) {
        let removed = batch.entries().filter(|(_, value)| value.is_none());
        // A record that cannot be read may exist.
        let in_tree: Vec<bool> = removed.map(|(key, _)| self.tree.get(key) != Ok(None)).collect();
        let mut in_tree = in_tree.into_iter();
        let mut memtables = self.memtables.write();
        for (key, value) in batch.entries() {
            // A short-lived record, such as an outbox entry, needs no tombstone and never reaches redb.
            if value.is_none() && in_tree.next() == Some(false) && memtables.frozen.get(key).is_none() {
                memtables.active.remove(key);
            } else {
                memtables.active.insert(key, value);
            }
        }
    }

    /// Runs `work` unless the store has failed. An error fails the store.
    fn guarded<T>(&self, work: impl FnOnce() -> io::Result<T>) -> Result<T, StoreError> {
        self.tree.guard().run(|| work().map_err(|error| Failure::Store(StoreError::io(&self.dir, &error))))
    }

    fn close(&self) -> Result<(), StoreError> {
        let writing = &mut *self.writing.lock();
        writing.checkpoint.take().map_or(Ok(()), Checkpoint::join)?;
        if writing.current.used_bytes() > 0 {
            checkpoint::write(&self.tree, &self.memtables.read().active, writing.number, &|| ())?;
        }
        self.guarded(|| writing.current.clear().and(writing.previous.clear()))
    }

    fn visit(
        &self,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        order: Order,
        each: &mut Each<'_>,
    ) -> Result<(), StoreError> {
        if is_empty(from, to) {
            return Ok(());
        }
        let memtables = self.memtables.read();
        let newer = order.apply(memtables.active.range(from, to));
        let older = order.apply(memtables.frozen.range(from, to));
        let mut recent = merge(newer, older, order).peekable();
        let mut emit =
            |(key, value): Entry<'_>| value.map_or(ControlFlow::Continue(()), |value| each(key, value));
        let mut emit_through = |key: &[u8], stored: &[u8]| {
            while let Some(earlier) = recent.next_if(|(other, _)| order.is_before(other, key)) {
                emit(earlier)?;
            }
            emit(recent.next_if(|(other, _)| *other == key).unwrap_or((key, Some(stored))))
        };
        let mut flow = ControlFlow::Continue(());
        self.tree.visit(from, to, order, &mut |key, stored| {
            flow = emit_through(key, stored);
            flow
        })?;
        if flow.is_continue() {
            let _ = recent.try_for_each(emit);
        }
        Ok(())
    }
}

/// Writes the batches after the last checkpoint to the tree, and returns the number of the last one.
fn recover(
    dir: &Path,
    tree: &Redb,
    mut batches: Vec<(u64, Batch)>,
    number_min: u64,
) -> Result<u64, StoreError> {
    let checkpointed = tree.checkpointed()?;
    batches.retain(|(number, _)| *number > checkpointed);
    batches.sort_by_key(|(number, _)| *number);
    let found = checkpointed + batches.len() as u64;
    let expected = batches.last().map_or(number_min, |(last, _)| number_min.max(*last));
    if found < expected {
        return Err(StoreError::damaged(dir, format!("expected {expected} batches, found {found}")));
    }
    if !batches.is_empty() {
        let mut memtable = Memtable::default();
        for (_, batch) in batches {
            batch.entries().for_each(|(key, value)| memtable.insert(key, value));
        }
        checkpoint::write(tree, &memtable, found, &|| ())?;
    }
    Ok(found)
}

impl Drop for Journaled {
    fn drop(&mut self) {
        // The guard logs any failure. The next start then recovers from the journal.
        let _ = self.close();
    }
}

impl Store for Journaled {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        let recent = self.guarded(|| Ok(self.memtables.read().get(key).map(copy_value)))?;
        recent.map_or_else(|| self.tree.get(key), Ok)
    }

    fn get_many(&self, keys: &[Vec<u8>]) -> Result<Vec<Option<Bytes>>, StoreError> {
        let memtables = self.memtables.read();
        let recent: Vec<_> = keys.iter().map(|key| memtables.get(key).map(copy_value)).collect();
        drop(memtables);
        let missed = keys.iter().zip(&recent).filter(|(_, recent)| recent.is_none());
        let mut stored = self.tree.values(&mut missed.map(|(key, _)| &key[..]))?.into_iter();
        Ok(recent.into_iter().map(|recent| recent.or_else(|| stored.next()).flatten()).collect())
    }

    /// Writes wait meanwhile. A checkpoint continues, but changes only keys that the frozen memtable hides.
    fn range(&self, from: Bound<&[u8]>, to: Bound<&[u8]>, each: &mut Each<'_>) -> Result<(), StoreError> {
        self.visit(from, to, Order::Ascending, each)
    }

    fn range_reverse(
        &self,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        each: &mut Each<'_>,
    ) -> Result<(), StoreError> {
        self.visit(from, to, Order::Descending, each)
    }

    /// Always durable, because a checkpoint may write part of a batch to disk at any time.
    fn write(&self, batch: &Batch, _: Durability) -> Result<(), StoreError> {
        batch.check()?;
        let writing = &mut *self.writing.lock();
        self.prepare_write(writing)?;
        self.guarded(|| {
            writing.number += 1;
            writing.current.append(writing.number, batch)?;
            writing.flushed.raise(writing.number)
        })?;
        self.apply(batch);
        Ok(())
    }

    fn size_bytes(&self) -> Result<u64, StoreError> {
        let writing = self.writing.lock();
        Ok(self.tree.size_bytes()? + writing.current.file_bytes() + writing.previous.file_bytes())
    }
}

fn copy_value((_, value): Entry<'_>) -> Option<Bytes> {
    value.map(Bytes::copy_from_slice)
}
