//! The sled store. sled is unmaintained and needs three safeguards.
//!
//! It panics on some corruption, and its state is unknown after an I/O error. Every call is therefore
//! guarded, and the first failure makes the store unusable.
//!
//! If its log is corrupt, it silently drops everything after the corruption. Batches are therefore numbered,
//! a separate file records the last flushed number, and opening fails if batches are missing.
//!
//! Its flush does not survive power loss (see `files`). A batch is therefore made durable in the `journal`
//! before sled receives it, and the journal is overwritten only after a checkpoint has synced all of sled's
//! files.

mod files;

use std::fs::File;
use std::ops::{Bound, ControlFlow};
use std::path::Path;
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};

use crate::data_dir::Options;
use crate::flushed::{Flushed, NUMBER, read_number};
use crate::guard::{Failure, Guard};
use crate::is_empty;
use crate::journal::Journal;
use crate::seal::seal;
use crate::{Batch, Change, Durability, Each, Order, Store, StoreError};
use files::Files;

/// Size at which a lap of the journal ends. Recovery replays at most this much plus one batch.
const LAP_BYTES: u64 = 1 << 20;
/// The file with the number that was flushed last.
const FLUSHED: &str = "FLUSHED";
const JOURNAL: &str = "JOURNAL";

/// Retry interval while sled still holds its file lock.
const LOCK_RETRY: Duration = Duration::from_millis(5);
/// Maximum wait for that lock. It does not limit recovery, which begins once the lock is taken.
const LOCK_WAIT_MAX: Duration = Duration::from_secs(60);

/// A [`Store`] backed by one sled tree. Callers separate their keys by prefix.
#[derive(Debug)]
pub struct Sled {
    db: Arc<::sled::Db>,
    /// Dropped after `db`. This signals the thread that closes a failed sled that it has the last reference.
    closing: Option<mpsc::Sender<()>>,
    guard: Guard,
    writing: Mutex<Writing>,
    /// Held while a batch is applied change by change. sled's own batches cost two extra disk writes each.
    applying: RwLock<()>,
    _lock: File,
}

/// State guarded by the write lock.
#[derive(Debug)]
struct Writing {
    /// Numbers of the last batch and of the last checkpointed batch.
    number: u64,
    checkpointed: u64,
    journal: Journal,
    flushed: Flushed,
    files: Files,
}

impl Sled {
    pub(crate) fn open(dir: &Path, lock: File, options: &Options) -> Result<Self, StoreError> {
        let path = dir.join("sled");
        let config = ::sled::Config::new()
            .path(&path)
            .cache_capacity(options.cache_bytes)
            // Flush only at checkpoints.
            .flush_every_ms(None);
        let io = |error| StoreError::io(dir, &error);
        files::remove_drafts(&path).map_err(io)?;
        // The caller catches panics.
        let db = open_when_unlocked(&config, options.open_timeout.min(LOCK_WAIT_MAX))
            .map_err(|error| map_error(&path, error))?;
        let files = Files::open(&path).map_err(io)?;
        let (flushed, least) = Flushed::open(&dir.join(FLUSHED))?;
        let (journal, lap) = Journal::open(&dir.join(JOURNAL)).map_err(io)?;
        let writing = Mutex::new(Writing { number: 0, checkpointed: 0, journal, flushed, files });
        let (db, guard) = (Arc::new(db), Guard::new(path));
        let store = Self { db, closing: None, guard, writing, applying: RwLock::new(()), _lock: lock };
        // Any error fails the store, so that dropping it leaves the journal intact.
        let fatal = |(Failure::Store(error) | Failure::Record(error))| Failure::Store(error);
        store.guard.run(|| store.recover(lap, least).map_err(fatal))?;
        Ok(store)
    }

    /// Replays the batches after the last checkpoint; sled may already have any prefix of them. At least
    /// `least` batches must exist.
    fn recover(&self, mut lap: Vec<(u64, Batch)>, least: u64) -> Result<(), Failure> {
        let checkpointed = match self.at(self.db.get(NUMBER))? {
            Some(sealed) => read_number(self.guard.unsealed(NUMBER, &sealed)?),
            None => 0,
        };
        lap.retain(|(number, _)| *number > checkpointed);
        let found = checkpointed + lap.len() as u64;
        let wanted = lap.last().map_or(least, |(last, _)| least.max(*last));
        if found < wanted {
            let what = format!("expected {wanted} batches, found {found}");
            return Err(Failure::Store(StoreError::damaged(self.guard.path(), what)));
        }
        lap.iter().try_for_each(|(_, batch)| self.apply(batch))?;
        let mut writing = self.writing.lock();
        (writing.number, writing.checkpointed) = (found, checkpointed);
        self.checkpoint(&mut writing)
    }

    fn apply(&self, batch: &Batch) -> Result<(), Failure> {
        for change in batch.changes() {
            self.at(match change {
                Change::Put { key, value } => self.db.insert(key, seal(key, value)),
                Change::Remove { key } => self.db.remove(key),
            })?;
        }
        Ok(())
    }

    fn checkpoint(&self, writing: &mut Writing) -> Result<(), Failure> {
        if writing.checkpointed < writing.number {
            // sled skips a large value whose file is lost, but would still find the batch number.
            self.at(writing.files.sync_blobs())?;
            self.at(self.db.insert(NUMBER, seal(NUMBER, &writing.number.to_le_bytes())))?;
        }
        self.at(self.db.flush())?;
        self.at(writing.files.sync())?;
        writing.checkpointed = writing.number;
        writing.journal.rewind();
        Ok(())
    }

    fn at<T>(&self, done: Result<T, impl Into<::sled::Error>>) -> Result<T, Failure> {
        done.map_err(|error| Failure::Store(map_error(self.guard.path(), error.into())))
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
        self.guard.run(|| {
            for entry in order.apply(self.db.range::<&[u8], _>((from, to))) {
                let (key, sealed) = self.at(entry)?;
                if key == NUMBER {
                    continue;
                }
                if let ControlFlow::Break(()) = each(&key, self.guard.unsealed(&key, &sealed)?) {
                    break;
                }
            }
            Ok(())
        })
    }
}

impl Drop for Sled {
    fn drop(&mut self) {
        let mut writing = self.writing.lock();
        // The guard logs any failure. The next start then recovers from the journal.
        let closed = self.guard.run(|| {
            self.checkpoint(&mut writing)?;
            self.at(writing.journal.clear())
        });
        if closed.is_err() {
            // After failing to write a large value, sled's final flush never returns.
            let (db, (closing, last)) = (self.db.clone(), mpsc::channel());
            self.closing = Some(closing);
            // If the thread cannot be spawned, sled is closed here.
            drop(
                std::thread::Builder::new().name("store-close".into()).spawn(move || drop((last.recv(), db))),
            );
        }
    }
}

/// Opens sled, retrying while its file is locked. This process holds the directory lock, so the holder is an
/// earlier store of this process: sled releases its file some time after being dropped.
fn open_when_unlocked(config: &::sled::Config, timeout: Duration) -> ::sled::Result<::sled::Db> {
    let began = Instant::now();
    loop {
        match config.open() {
            Err(::sled::Error::Io(error))
                if error.to_string().contains("could not acquire lock") && began.elapsed() < timeout =>
            {
                std::thread::park_timeout(LOCK_RETRY);
            }
            opened => return opened,
        }
    }
}

fn map_error(path: &Path, error: ::sled::Error) -> StoreError {
    match error {
        ::sled::Error::Io(error) => StoreError::io(path, &error),
        other => StoreError::damaged(path, other),
    }
}

impl Store for Sled {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        let _whole = self.applying.read();
        self.guard.run(|| {
            let Some(sealed) = self.at(self.db.get(key))? else { return Ok(None) };
            Ok(Some(Bytes::copy_from_slice(self.guard.unsealed(key, &sealed)?)))
        })
    }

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

    /// Always durable, because sled may write part of a batch to disk at any time.
    fn write(&self, batch: &Batch, _: Durability) -> Result<(), StoreError> {
        batch.check()?;
        // Lock before entering the guard, so that a waiter sees a failure of the previous holder.
        let writing = &mut *self.writing.lock();
        self.guard.run(|| {
            if writing.journal.used_bytes() >= LAP_BYTES {
                self.checkpoint(writing)?;
            }
            writing.number += 1;
            self.at(writing.journal.append(writing.number, batch))?;
            self.at(writing.flushed.raise(writing.number))
        })?;
        let _half = self.applying.write();
        self.guard.run(|| self.apply(batch))
    }

    fn size_bytes(&self) -> Result<u64, StoreError> {
        self.guard.run(|| self.at(self.db.size_on_disk()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn open(dir: &Path) -> Arc<dyn Store> {
        crate::open(dir, crate::Kind::Sled, &Options::default()).unwrap().store
    }

    #[test]
    fn interrupted_open_does_not_block_next_open() {
        let dir = tempfile::tempdir().unwrap();
        open(dir.path()).write(Batch::default().put("key", "value"), Durability::Durable).unwrap();
        std::fs::write(dir.path().join("sled/snap.7FFFFFFFFFFFFFFF.generating"), [7; 40]).unwrap();
        assert_eq!(open(dir.path()).get(b"key").unwrap().unwrap(), "value");
    }

    #[test]
    fn store_closes_after_failed_large_write() {
        let dir = tempfile::tempdir().unwrap();
        let store = open(dir.path());
        std::fs::remove_dir(dir.path().join("sled/blobs")).unwrap();
        let (end, ended) = mpsc::channel();
        std::thread::spawn(move || {
            let written = store.write(Batch::default().put("key", vec![1; 200_000]), Durability::Durable);
            drop(store);
            end.send(written)
        });
        assert!(ended.recv_timeout(Duration::from_secs(20)).unwrap().is_err());
    }
}
