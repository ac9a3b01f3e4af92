//! Export and import of a whole store as one file, for a stopped node and for migrating between store kinds.
//! An import verifies the whole file before using any of it.
//!
//! Layout, little endian: `LSDUMP01`; the store's id (16 bytes); per record key length u32, value length u32,
//! key, value; `u32::MAX`; the number of records u64; the checksum of everything before it u64.

use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read, Write};
use std::ops::{Bound, ControlFlow};
use std::path::Path;

use base::hash;

use crate::backup::Part;
use crate::data_dir::{self, Kind, Opened, Options, StoreId};
use crate::{Batch, Durability, KEY_BYTES_MAX, Store, StoreError, VALUE_BYTES_MAX};

const MAGIC: &[u8; 8] = b"LSDUMP01";
pub(crate) const BACKUP_MAGIC: &[u8; 8] = b"LSBACK01";
/// Bytes of records that are imported in one batch.
const BATCH_BYTES: usize = 1024 * 1024;

/// Totals of an export, import or verification.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Counted {
    pub records: u64,
    /// Total size of keys and values.
    pub bytes: u64,
}

impl Counted {
    pub(crate) const NONE: Self = Self { records: 0, bytes: 0 };

    pub(crate) fn add(&mut self, key: &[u8], value: &[u8]) {
        self.records += 1;
        self.bytes += (key.len() + value.len()) as u64;
    }
}

/// An export file being written.
pub struct Dump<'a> {
    out: Checksummed<BufWriter<&'a mut File>>,
    counted: Counted,
}

impl Dump<'_> {
    /// Appends a record. Keys and values are bounded far below 4 GiB.
    pub fn put(&mut self, key: &[u8], value: &[u8]) -> io::Result<()> {
        self.counted.add(key, value);
        self.out.write_all(&(key.len() as u32).to_le_bytes())?;
        self.out.write_all(&(value.len() as u32).to_le_bytes())?;
        self.out.write_all(key)?;
        self.out.write_all(value)
    }
}

/// Atomically writes the records that `fill` provides to `file`. `id` identifies the source store.
pub fn save(
    id: StoreId,
    file: &Path,
    fill: impl FnOnce(&mut Dump<'_>) -> io::Result<()>,
) -> Result<Counted, StoreError> {
    save_as(MAGIC, id, file, fill)
}

pub(crate) fn save_as(
    magic: &[u8; 8],
    id: StoreId,
    file: &Path,
    fill: impl FnOnce(&mut Dump<'_>) -> io::Result<()>,
) -> Result<Counted, StoreError> {
    let mut counted = Counted::NONE;
    data_dir::replace(file, |out| {
        let mut out = Checksummed::new(BufWriter::new(out));
        out.write_all(magic)?;
        out.write_all(&id.0.to_le_bytes())?;
        let mut dump = Dump { out, counted };
        fill(&mut dump)?;
        let Dump { mut out, counted: filled } = dump;
        out.write_all(&u32::MAX.to_le_bytes())?;
        out.write_all(&filled.records.to_le_bytes())?;
        let sum = out.sum;
        out.write_all(&sum.to_le_bytes())?;
        counted = filled;
        out.inner.flush()
    })?;
    Ok(counted)
}

/// Atomically writes all records of `opened` to `file`.
pub fn export(opened: &Opened, file: &Path) -> Result<Counted, StoreError> {
    let mut read = Ok(());
    let written = save(opened.id, file, |dump| {
        let mut failed = None;
        read = opened.store.range(Bound::Unbounded, Bound::Unbounded, &mut |key, value| match dump
            .put(key, value)
        {
            Ok(()) => ControlFlow::Continue(()),
            Err(error) => {
                failed = Some(error);
                ControlFlow::Break(())
            }
        });
        if let Err(error) = &read {
            return Err(io::Error::other(error.to_string()));
        }
        failed.map_or(Ok(()), Err)
    });
    // A read error is the root cause, so it takes precedence.
    read.and(written)
}

/// Atomically creates a store of `kind` in `dir` from the export `file`. `dir` must not contain a store yet.
/// The new store gets a new id.
pub fn import(file: &Path, dir: &Path, kind: Kind, options: &Options) -> Result<Counted, StoreError> {
    check_vacant(dir)?;
    // The first pass verifies, the second imports.
    let counted = read(file, |_, _| Ok(()))?;
    create_atomically(dir, |staging| fill(file, Part::Main, staging, kind, options))?;
    Ok(counted)
}

/// Checks that `dir` is empty or does not exist.
pub fn check_vacant(dir: &Path) -> Result<(), StoreError> {
    let found = match data_dir::kind(dir)? {
        Some(kind) => format!("a {kind} store"),
        None if dir.read_dir().is_ok_and(|mut entries| entries.next().is_some()) => "other files".to_owned(),
        None => return Ok(()),
    };
    Err(StoreError::OtherKind { path: dir.to_owned(), found, wanted: "an empty directory".to_owned() })
}

/// Lets `create` fill a directory beside the vacant `dir`, and then renames it.
pub(crate) fn create_atomically(
    dir: &Path,
    create: impl FnOnce(&Path) -> Result<(), StoreError>,
) -> Result<(), StoreError> {
    let staging = dir.with_extension("importing");
    let cleared = match std::fs::remove_dir_all(&staging) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    };
    cleared.map_err(|error| StoreError::io(&staging, &error))?;
    create(&staging)?;
    let moved = || {
        if dir.exists() {
            std::fs::remove_dir(dir)?;
        }
        platform::files::rename(&staging, dir)?;
        data_dir::sync_dir(dir)
    };
    moved().map_err(|error| StoreError::io(dir, &error))
}

/// Writes one part of `file` to a new store in `dir`.
pub(crate) fn fill(
    file: &Path,
    wanted: Part,
    dir: &Path,
    kind: Kind,
    options: &Options,
) -> Result<(), StoreError> {
    let opened = data_dir::open(dir, kind, options)?;
    let mut batch = Batch::default();
    read_parts(file, &mut |part, key, value| {
        if part != wanted || batch.put(key, value).bytes() < BATCH_BYTES {
            return Ok(());
        }
        opened.store.write(&std::mem::take(&mut batch), Durability::Buffered)
    })?;
    opened.store.write(&batch, Durability::Durable)
}

/// Verifies the checksum of every record. Stops at the first corruption.
pub fn verify(store: &dyn Store) -> Result<Counted, StoreError> {
    let mut counted = Counted::NONE;
    store.range(Bound::Unbounded, Bound::Unbounded, &mut |key, value| {
        counted.add(key, value);
        ControlFlow::Continue(())
    })?;
    Ok(counted)
}

/// Verifies the export `file` and returns its source store and totals.
pub fn inspect(file: &Path) -> Result<(StoreId, Counted), StoreError> {
    crate::backup::inspect(file).map(|contents| (contents.id, contents.main))
}

/// Streams the records of an export, or of a backup's main store. They are verified only once this returns `Ok`; see
/// [`inspect`].
pub fn read(
    path: &Path,
    mut each: impl FnMut(&[u8], &[u8]) -> Result<(), StoreError>,
) -> Result<Counted, StoreError> {
    let mut counted = Counted::NONE;
    read_parts(path, &mut |part, key, value| {
        if part != Part::Main {
            return Ok(());
        }
        counted.add(key, value);
        each(key, value)
    })?;
    Ok(counted)
}

type EachRecord<'a> = dyn FnMut(Part, &[u8], &[u8]) -> Result<(), StoreError> + 'a;

/// Streams all records of an export or a backup, and returns the id of its source.
pub(crate) fn read_parts(path: &Path, each: &mut EachRecord<'_>) -> Result<StoreId, StoreError> {
    let ended = |error: io::Error| match error.kind() {
        io::ErrorKind::UnexpectedEof => StoreError::damaged(path, "unexpected end of file"),
        _ => StoreError::io(path, &error),
    };
    let file = File::open(path).map_err(|error| StoreError::io(path, &error))?;
    let mut input = Checksummed::new(BufReader::new(file));
    let is_backup = match &input.take::<8>().map_err(ended)? {
        MAGIC => false,
        BACKUP_MAGIC => true,
        _ => return Err(StoreError::damaged(path, "not a store export or backup of this release")),
    };
    let id = StoreId(u128::from_le_bytes(input.take().map_err(ended)?));
    let mut records = 0;
    let mut key = Vec::new();
    let mut value = Vec::new();
    loop {
        let key_len = u32::from_le_bytes(input.take().map_err(ended)?);
        if key_len == u32::MAX {
            break;
        }
        let value_len = u32::from_le_bytes(input.take().map_err(ended)?) as usize;
        let own_len = (key_len as usize).saturating_sub(is_backup.into());
        if !(1..=KEY_BYTES_MAX).contains(&own_len) || value_len > VALUE_BYTES_MAX {
            return Err(StoreError::damaged(path, "record length out of range"));
        }
        key.resize(key_len as usize, 0);
        value.resize(value_len, 0);
        input.fill(&mut key).map_err(ended)?;
        input.fill(&mut value).map_err(ended)?;
        records += 1;
        let part = if is_backup { Part::from_byte(key[0]) } else { Some(Part::Main) };
        let part = part.ok_or_else(|| StoreError::damaged(path, "a record belongs to an unknown store"))?;
        each(part, &key[usize::from(is_backup)..], &value)?;
    }
    let records_written = u64::from_le_bytes(input.take().map_err(ended)?);
    let sum = input.sum;
    let wanted = u64::from_le_bytes(input.take().map_err(ended)?);
    if records != records_written || wanted != sum {
        return Err(StoreError::damaged(path, "checksum mismatch"));
    }
    match input.inner.read(&mut [0]).map_err(ended)? {
        0 => Ok(id),
        _ => Err(StoreError::damaged(path, "trailing data after the checksum")),
    }
}

/// A reader or writer that maintains a running checksum.
struct Checksummed<T> {
    inner: T,
    sum: u64,
}

impl<T> Checksummed<T> {
    fn new(inner: T) -> Self {
        Self { inner, sum: 0 }
    }

    fn add(&mut self, bytes: &[u8]) {
        // An empty value causes a read but no write, so it must not affect the sum.
        if bytes.is_empty() {
            return;
        }
        self.sum = hash::parts([&self.sum.to_le_bytes()[..], bytes]);
    }
}

impl<T: Read> Checksummed<T> {
    fn fill(&mut self, bytes: &mut [u8]) -> io::Result<()> {
        self.inner.read_exact(bytes)?;
        self.add(bytes);
        Ok(())
    }

    fn take<const N: usize>(&mut self) -> io::Result<[u8; N]> {
        let mut bytes = [0; N];
        self.fill(&mut bytes)?;
        Ok(bytes)
    }
}

impl<T: Write> Write for Checksummed<T> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        // Write whole slices, so that reader and writer hash the same chunks.
        self.inner.write_all(bytes)?;
        self.add(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}
