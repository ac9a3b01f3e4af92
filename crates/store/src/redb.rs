//! The redb store, recommended for unreplicated data on one machine. Like sled, it panics on some corruption,
//! so every call is guarded.

use std::fs::{self, File};
use std::io::ErrorKind;
use std::ops::{Bound, ControlFlow};
use std::path::Path;

use ::redb::{
    Database, Durability as Committed, ReadableDatabase, ReadableTable, TableDefinition, TableError,
};
use bytes::Bytes;

use crate::flushed::{NUMBER, read_number};
use crate::guard::{Failure, Guard};
use crate::is_empty;
use crate::seal::seal;
use crate::{Batch, Durability, Each, Order, Store, StoreError};

/// The table of all records. Callers separate their keys by prefix.
const TABLE: Definition = TableDefinition::new("records");
/// The table with the number of the journal's last checkpointed batch.
const CHECKPOINT: Definition = TableDefinition::new("checkpoint");

type Definition = TableDefinition<'static, &'static [u8], &'static [u8]>;
type Records = ::redb::ReadOnlyTable<&'static [u8], &'static [u8]>;

/// A [`Store`] backed by redb.
#[derive(Debug)]
pub struct Redb {
    db: Database,
    guard: Guard,
    _lock: File,
}

impl Redb {
    pub(crate) fn open(dir: &Path, lock: File, cache_bytes: u64) -> Result<Self, StoreError> {
        let path = dir.join("records.redb");
        let cache_bytes = usize::try_from(cache_bytes).unwrap_or(usize::MAX);
        let mut builder = Database::builder();
        builder.set_cache_size(cache_bytes);

        let bytes = match fs::metadata(&path) {
            Ok(file) => file.len(),
            Err(error) if error.kind() == ErrorKind::NotFound => 0,
            Err(error) => return Err(StoreError::io(&path, &error)),
        };
        if bytes == 0 {
            create(dir, &path)?;
        }

        let file = path.display().to_string();
        builder.set_repair_callback(move |repair| {
            let percent = (repair.progress() * 100.0).round();
            tracing::info!(%file, bytes, percent, "repairing the store after a crash");
        });
        let opened = builder.open(&path);
        let db = opened.map_err(|error| map_error(&path, error))?;
        Ok(Self { db, guard: Guard::new(path), _lock: lock })
    }

    pub(crate) fn guard(&self) -> &Guard {
        &self.guard
    }

    /// Returns the number of the journal's last checkpointed batch, or 0.
    pub(crate) fn checkpointed(&self) -> Result<u64, StoreError> {
        let stored = self.guard.run(|| self.value(self.table(CHECKPOINT)?.as_ref(), NUMBER))?;
        Ok(stored.map_or(0, |bytes| read_number(&bytes)))
    }

    /// Reads all keys in one transaction, which costs more than a lookup.
    pub(crate) fn values(
        &self,
        keys: &mut dyn Iterator<Item = &[u8]>,
    ) -> Result<Vec<Option<Bytes>>, StoreError> {
        self.guard.run(|| {
            let table = self.table(TABLE)?;
            keys.map(|key| self.value(table.as_ref(), key)).collect()
        })
    }

    /// Writes the entries and the number of a checkpoint atomically. An entry without a value is a removal.
    pub(crate) fn commit(
        &self,
        entries: &mut dyn Iterator<Item = (&[u8], Option<&[u8]>)>,
        checkpointed: Option<u64>,
        durability: Durability,
    ) -> Result<(), StoreError> {
        let committed = match durability {
            Durability::Buffered => Committed::None,
            Durability::Durable => Committed::Immediate,
        };
        self.guard.run(|| {
            let mut writing = self.at(self.db.begin_write())?;
            self.at(writing.set_durability(committed))?;
            let mut table = self.at(writing.open_table(TABLE))?;
            for (key, value) in entries {
                self.at(match value {
                    Some(value) => table.insert(key, &seal(key, value)[..]),
                    None => table.remove(key),
                })?;
            }
            drop(table);
            if let Some(number) = checkpointed {
                let mut table = self.at(writing.open_table(CHECKPOINT))?;
                self.at(table.insert(NUMBER, &seal(NUMBER, &number.to_le_bytes())[..]))?;
            }
            self.at(writing.commit())
        })
    }

    fn at<T, E: Into<::redb::Error>>(&self, done: Result<T, E>) -> Result<T, Failure> {
        done.map_err(|error| Failure::Store(map_error(self.guard.path(), error)))
    }

    /// `None`: nothing was ever written.
    fn table(&self, definition: Definition) -> Result<Option<Records>, Failure> {
        let reading = self.at(self.db.begin_read())?;
        match reading.open_table(definition) {
            Ok(table) => Ok(Some(table)),
            Err(TableError::TableDoesNotExist(_)) => Ok(None),
            Err(error) => self.at(Err(error)),
        }
    }

    fn value(&self, table: Option<&Records>, key: &[u8]) -> Result<Option<Bytes>, Failure> {
        let Some(table) = table else { return Ok(None) };
        let Some(sealed) = self.at(table.get(key))? else { return Ok(None) };
        Ok(Some(Bytes::copy_from_slice(self.guard.unsealed(key, sealed.value())?)))
    }

    pub(crate) fn visit(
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
            let Some(table) = self.table(TABLE)? else { return Ok(()) };
            for entry in order.apply(self.at(table.range((from, to)))?) {
                let (key, sealed) = self.at(entry)?;
                let value = self.guard.unsealed(key.value(), sealed.value())?;
                if let ControlFlow::Break(()) = each(key.value(), value) {
                    break;
                }
            }
            Ok(())
        })
    }
}

/// Creates an empty database under another name first, because redb never opens a file that it has left half made.
fn create(dir: &Path, path: &Path) -> Result<(), StoreError> {
    let new = dir.join("records.redb.new");
    let failed = |error| StoreError::io(path, &error);
    let steps = || {
        // This empties the file of a creation that has crashed. No record is ever written under this name.
        platform::files::private_options()
            .write(true)
            .create(true)
            .truncate(true)
            .open(&new)
            .map_err(failed)?;
        drop(Database::create(&new).map_err(|error| map_error(path, error))?);
        platform::files::sync(&new).map_err(failed)?;
        platform::files::rename(&new, path).map_err(failed)?;
        platform::files::sync(dir).map_err(failed)
    };
    steps().inspect_err(|_| drop(fs::remove_file(&new)))
}

fn map_error(path: &Path, error: impl Into<::redb::Error>) -> StoreError {
    match error.into() {
        ::redb::Error::Io(error) => StoreError::io(path, &error),
        ::redb::Error::DatabaseAlreadyOpen => StoreError::InUse { path: path.to_owned() },
        ::redb::Error::PreviousIo => StoreError::Failed("an earlier write to the disk failed".to_owned()),
        other => StoreError::damaged(path, other),
    }
}

impl Store for Redb {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.guard.run(|| self.value(self.table(TABLE)?.as_ref(), key))
    }

    fn get_many(&self, keys: &[Vec<u8>]) -> Result<Vec<Option<Bytes>>, StoreError> {
        self.values(&mut keys.iter().map(Vec::as_slice))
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

    fn write(&self, batch: &Batch, durability: Durability) -> Result<(), StoreError> {
        batch.check()?;
        self.commit(&mut batch.entries(), None, durability)
    }

    fn size_bytes(&self) -> Result<u64, StoreError> {
        let path = self.guard.path();
        Ok(fs::metadata(path).map_err(|error| StoreError::io(path, &error))?.len())
    }
}
