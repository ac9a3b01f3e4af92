//! Turns the chunks of one or two stores into a backup file.

use std::fs::{self, File};
use std::io::{self, BufReader, Read, Seek, Write};
use std::ops::{Bound, ControlFlow};
use std::path::{Path, PathBuf};

use super::{BackupError, KIND, Part, chunk};
use crate::dump::{self, Dump};
use crate::{Batch, Durability, Kind, Opened, Options, StoreError, StoreId, data_dir};

/// The page cache of a store of received writes.
const CACHE_BYTES: u64 = 16 << 20;
/// The size of the received writes after which redb commits durably. It keeps track of other commits in memory.
const BUFFERED_BYTES_MAX: usize = 16 << 20;

/// A backup file in the making. Until [`finish`](Self::finish), everything is in the directory `FILE.incomplete`.
#[derive(Debug)]
pub struct Receiver {
    file: PathBuf,
    stores: Vec<Incoming>,
    // It is dropped last, when the files in it are closed.
    work: WorkDir,
}

impl Receiver {
    /// Begins a backup that will replace `file`, and removes the remains of an interrupted one.
    ///
    /// # Errors
    ///
    /// Fails if another backup is writing the file, or its directory is not writable.
    pub fn new(file: &Path) -> Result<Self, BackupError> {
        data_dir::check_replaceable(file).map_err(|error| StoreError::io(file, &error))?;
        Ok(Self { file: file.to_owned(), stores: Vec::new(), work: WorkDir::lock(file)? })
    }

    /// Adds the next chunk of a store. The first store is [`Part::Main`].
    ///
    /// # Errors
    ///
    /// Fails if the chunk is invalid or the disk fails.
    pub fn add(&mut self, part: Part, chunk: &[u8]) -> Result<(), BackupError> {
        match self.stores.iter_mut().find(|store| store.part == part) {
            Some(store) => store.add(chunk),
            None => Incoming::begin(&self.work.path, part, chunk).map(|store| self.stores.push(store)),
        }
    }

    /// Writes the file atomically and durably. Only its owner can read it.
    ///
    /// # Errors
    ///
    /// Fails if a store's last chunk is missing or the disk fails.
    pub fn finish(self) -> Result<(), BackupError> {
        let is_complete = self.stores.iter().all(|store| store.has_ended);
        let main = self.stores.iter().find(|store| store.part == Part::Main && is_complete);
        let main = main.ok_or(BackupError::Malformed)?;
        let complete = self.work.path.join("backup");
        dump::save_as(dump::BACKUP_MAGIC, main.id, &complete, |dump| {
            put(dump, Part::Metadata, KIND, &main.kind)?;
            self.stores.iter().try_for_each(|store| store.write_to(dump))
        })?;
        let publish = || {
            platform::files::set_mode(&complete, 0o600)?;
            platform::files::rename(&complete, &self.file)?;
            data_dir::sync_dir(&self.file)
        };
        Ok(publish().map_err(|error| StoreError::io(&self.file, &error))?)
    }
}

/// One store of a backup. Both its pages and its writes are on disk, so memory does not grow with the store.
#[derive(Debug)]
struct Incoming {
    part: Part,
    id: StoreId,
    kind: Vec<u8>,
    dir: PathBuf,
    /// The records of each chunk, after their size as a u64.
    pages: File,
    pages_count: u64,
    /// The last write of each key: its tag, then its value.
    writes: Opened,
    buffered_bytes: usize,
    has_ended: bool,
}

impl Incoming {
    fn begin(work: &Path, part: Part, mut first: &[u8]) -> Result<Self, BackupError> {
        let entry = chunk::pop(&mut first)?;
        let id = entry.key.try_into().ok().filter(|_| entry.tag == chunk::BEGIN && first.is_empty());
        let id = StoreId(u128::from_le_bytes(id.ok_or(BackupError::Malformed)?));
        let dir = work.join(format!("{part:?}"));
        let options = Options { cache_bytes: CACHE_BYTES, ..Options::default() };
        let writes = data_dir::open(&dir, Kind::Redb, &options)?;
        let pages = File::create_new(dir.join("pages")).map_err(|error| StoreError::io(&dir, &error))?;
        let kind = entry.value.to_vec();
        Ok(Self { part, id, kind, dir, pages, pages_count: 0, writes, buffered_bytes: 0, has_ended: false })
    }

    fn add(&mut self, mut rest: &[u8]) -> Result<(), BackupError> {
        let mut page = Vec::new();
        let mut batch = Batch::default();
        while !rest.is_empty() {
            let chunk::Entry { tag, key, value } = chunk::pop(&mut rest)?;
            match tag {
                _ if self.has_ended => return Err(BackupError::Malformed),
                chunk::RECORD => chunk::push(&mut page, tag, key, value),
                chunk::PUT | chunk::REMOVE => _ = batch.put(key, [&[tag], value].concat()),
                chunk::END => self.has_ended = true,
                _ => return Err(BackupError::Malformed),
            }
        }
        let size = (page.len() as u64).to_le_bytes();
        let written = self.pages.write_all(&size).and_then(|()| self.pages.write_all(&page));
        written.map_err(|error| StoreError::io(&self.dir, &error))?;
        self.pages_count += 1;
        self.buffered_bytes += batch.bytes();
        if self.buffered_bytes >= BUFFERED_BYTES_MAX {
            self.buffered_bytes = 0;
            self.writes.store.write(&batch, Durability::Durable)?;
        } else if !batch.is_empty() {
            self.writes.store.write(&batch, Durability::Buffered)?;
        }
        Ok(())
    }

    /// Writes the records that no write has touched, and then the written ones.
    fn write_to(&self, dump: &mut Dump<'_>) -> io::Result<()> {
        let mut pages = BufReader::new(&self.pages);
        pages.rewind()?;
        for _ in 0..self.pages_count {
            let mut size = [0; 8];
            pages.read_exact(&mut size)?;
            let mut page = vec![0; u64::from_le_bytes(size) as usize];
            pages.read_exact(&mut page)?;
            self.write_page(&page, dump)?;
        }
        let mut written = Ok(());
        let read = self.writes.store.range(Bound::Unbounded, Bound::Unbounded, &mut |key, tagged| {
            if let [chunk::PUT, value @ ..] = tagged {
                written = put(dump, self.part, key, value);
            }
            if written.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        });
        read.map_err(io::Error::other).and(written)
    }

    fn write_page(&self, mut page: &[u8], dump: &mut Dump<'_>) -> io::Result<()> {
        let mut records = Vec::new();
        while !page.is_empty() {
            records.push(chunk::pop(&mut page).map_err(io::Error::other)?);
        }
        let keys: Vec<_> = records.iter().map(|record| record.key.to_vec()).collect();
        let writes = self.writes.store.get_many(&keys).map_err(io::Error::other)?;
        let mut unchanged = records.iter().zip(writes).filter(|(_, write)| write.is_none());
        unchanged.try_for_each(|(record, _)| put(dump, self.part, record.key, record.value))
    }
}

fn put(dump: &mut Dump<'_>, part: Part, key: &[u8], value: &[u8]) -> io::Result<()> {
    dump.put(&[&[part as u8], key].concat(), value)
}

/// A locked directory that is removed when it is dropped.
#[derive(Debug)]
struct WorkDir {
    path: PathBuf,
    lock: Option<File>,
}

impl WorkDir {
    fn lock(file: &Path) -> Result<Self, BackupError> {
        let mut path = file.as_os_str().to_owned();
        path.push(".incomplete");
        let path = PathBuf::from(path);
        let failed = |error: io::Error| StoreError::io(&path, &error);
        match platform::files::private_dirs().create(&path) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(failed(error).into()),
            _ => {}
        }
        let lock = data_dir::lock(&path).map_err(|error| match error {
            StoreError::InUse { .. } => BackupError::FileInUse(file.to_owned()),
            error => error.into(),
        })?;
        for remains in [Part::Main, Part::Control].map(|part| path.join(format!("{part:?}"))) {
            if remains.exists() {
                fs::remove_dir_all(remains).map_err(failed)?;
            }
        }
        Ok(Self { path, lock: Some(lock) })
    }
}

impl Drop for WorkDir {
    fn drop(&mut self) {
        if fs::remove_dir_all(&self.path).is_ok() {
            return;
        }

        // Windows may keep a removed file until it is closed. If this fails too, the next backup removes the remains.
        self.lock = None;
        let _ = fs::remove_dir(&self.path);
    }
}
