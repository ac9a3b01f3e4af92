//! The sled store, guarded. sled is no longer maintained: it panics on some damage instead of saying so, and after an
//! error of the disk its state is unknown. So every call is guarded, and one failure ends the use of the store.
//!
//! Worse, when its log is damaged it drops everything after the damage and opens as if nothing had been there. So each
//! batch is numbered, and a file beside it says which number was flushed last: with fewer it does not open.
//!
//! And what it calls flushed does not survive a power cut (`files`). So a batch is durable in the `journal` before sled hears of it,
//! and the journal is written over only after a checkpoint, at which sled has everything on the disk.

mod files;
mod flushed;
mod journal;

use std::fs::File;
use std::ops::{Bound, ControlFlow};
use std::path::Path;
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};

use crate::guard::{Guard, Trouble};
use crate::home::Options;
use crate::is_empty;
use crate::seal::seal;
use crate::{Batch, Change, Durability, Each, Store, StoreError};
use files::Files;
use flushed::Flushed;
use journal::Journal;

/// Where the number of the last batch before the last checkpoint stands among the records; no caller's key is empty.
const NUMBER: &[u8] = b"";
/// The file with the number that was flushed last.
const FLUSHED: &str = "FLUSHED";
const JOURNAL: &str = "JOURNAL";

/// How often a file is tried that sled has not let go of.
const LOCK_RETRY: Duration = Duration::from_millis(5);

/// See the module. One tree holds everything; callers keep apart by prefixes.
#[derive(Debug)]
pub struct Sled {
    db: Arc<::sled::Db>,
    /// Dropped after `db`, which tells the thread that closes a failed sled that it is the last to hold it.
    closing: Option<mpsc::Sender<()>>,
    guard: Guard,
    writing: Mutex<Writing>,
    /// Held while a batch goes in change by change. sled's own batches cost two more writes to the disk each.
    applying: RwLock<()>,
    _lock: File,
}

/// What one writer at a time has.
#[derive(Debug)]
struct Writing {
    /// Of the last batch, and of the last one that sled has on the disk.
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
            // Only our own flush counts.
            .flush_every_ms(None);
        let io = |error| StoreError::io(dir, &error);
        files::remove_drafts(&path).map_err(io)?;
        // A panic in here is the opener's to catch.
        let db = open_when_let_go(&config, options.open_timeout).map_err(|error| judge(&path, error))?;
        let files = Files::open(&path).map_err(io)?;
        let (flushed, least) = Flushed::open(&dir.join(FLUSHED))?;
        let (journal, lap) = Journal::open(&dir.join(JOURNAL)).map_err(io)?;
        let writing = Mutex::new(Writing { number: 0, checkpointed: 0, journal, flushed, files });
        let (db, guard) = (Arc::new(db), Guard::new(path));
        let store = Self { db, closing: None, guard, writing, applying: RwLock::new(()), _lock: lock };
        // Any trouble fails the store, so that its end leaves the journal as it is.
        let fatal = |(Trouble::Store(error) | Trouble::Record(error))| Trouble::Store(error);
        store.guard.run(|| store.recover(lap, least).map_err(fatal))?;
        Ok(store)
    }

    /// Does again what came after the last checkpoint; sled may have any beginning of that. There were `least` batches at least.
    fn recover(&self, mut lap: Vec<(u64, Batch)>, least: u64) -> Result<(), Trouble> {
        let checkpointed = match self.at(self.db.get(NUMBER))? {
            Some(sealed) => read_number(self.guard.unsealed(NUMBER, &sealed)?),
            None => 0,
        };
        lap.retain(|(number, _)| *number > checkpointed);
        let found = checkpointed + lap.len() as u64;
        let wanted = lap.last().map_or(least, |(last, _)| least.max(*last));
        if found < wanted {
            let what = format!("it should hold {wanted} batches and holds {found}");
            return Err(Trouble::Store(StoreError::damaged(self.guard.path(), what)));
        }
        lap.iter().try_for_each(|(_, batch)| self.apply(batch))?;
        let mut writing = self.writing.lock();
        (writing.number, writing.checkpointed) = (found, checkpointed);
        self.checkpoint(&mut writing)
    }

    fn apply(&self, batch: &Batch) -> Result<(), Trouble> {
        for change in batch.changes() {
            self.at(match change {
                Change::Put { key, value } => self.db.insert(key, seal(key, value)),
                Change::Remove { key } => self.db.remove(key),
            })?;
        }
        Ok(())
    }

    fn checkpoint(&self, writing: &mut Writing) -> Result<(), Trouble> {
        if writing.checkpointed < writing.number {
            // sled passes over a large value whose file is lost, and would still find the number.
            self.at(writing.files.sync_blobs())?;
            self.at(self.db.insert(NUMBER, seal(NUMBER, &writing.number.to_le_bytes())))?;
        }
        self.at(self.db.flush())?;
        self.at(writing.files.sync())?;
        writing.checkpointed = writing.number;
        writing.journal.rewind();
        Ok(())
    }

    fn at<T>(&self, done: Result<T, impl Into<::sled::Error>>) -> Result<T, Trouble> {
        done.map_err(|error| Trouble::Store(judge(self.guard.path(), error.into())))
    }
}

impl Drop for Sled {
    fn drop(&mut self) {
        let mut writing = self.writing.lock();
        // The guard tells of a failure; the next start then finds everything in the journal.
        let closed = self.guard.run(|| {
            self.checkpoint(&mut writing)?;
            self.at(writing.journal.clear())
        });
        if closed.is_err() {
            // When it could not write a large value, sled's last flush never returns.
            let (db, (closing, last)) = (self.db.clone(), mpsc::channel());
            self.closing = Some(closing);
            // Without a thread it is closed here after all.
            drop(
                std::thread::Builder::new().name("store-close".into()).spawn(move || drop((last.recv(), db))),
            );
        }
    }
}

/// The lock of the directory is ours, so if sled's own file is locked, an earlier store of this process is just ending:
/// sled lets go of its file some time after it was dropped.
fn open_when_let_go(config: &::sled::Config, timeout: Duration) -> ::sled::Result<::sled::Db> {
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

fn read_number(value: &[u8]) -> u64 {
    value.first_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes))
}

fn judge(path: &Path, error: ::sled::Error) -> StoreError {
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
        if is_empty(from, to) {
            return Ok(());
        }
        self.guard.run(|| {
            for entry in self.db.range::<&[u8], _>((from, to)) {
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

    /// Every batch is durable: sled may put half of one on the disk at any time.
    fn write(&self, batch: &Batch, _: Durability) -> Result<(), StoreError> {
        batch.check()?;
        // Each lock before the guard, so that who waited for it hears of a failure.
        let writing = &mut *self.writing.lock();
        self.guard.run(|| {
            if writing.journal.is_full() {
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
    fn an_opening_that_was_cut_short_does_not_hinder_the_next() {
        let dir = tempfile::tempdir().unwrap();
        open(dir.path()).write(Batch::default().put("key", "value"), Durability::Durable).unwrap();
        std::fs::write(dir.path().join("sled/snap.7FFFFFFFFFFFFFFF.generating"), [7; 40]).unwrap();
        assert_eq!(open(dir.path()).get(b"key").unwrap().unwrap(), "value");
    }

    #[test]
    fn a_store_that_could_not_write_a_large_value_ends() {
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
