//! Data directories: the store's kind and id, and the lock that admits one process at a time.

use std::fs::{self, File, TryLockError};
use std::io::{self, Write};
use std::ops::{Bound, ControlFlow};
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use base::fault::panic_text;
use crossbeam::channel::RecvTimeoutError;

use crate::journaled::{self, Journaled, Limits};
use crate::{Store, StoreError, redb, sled};

/// Format version of a data directory.
const FORMAT: u32 = 1;
/// Format version of redb with a journal. Releases that would ignore the journal reject it.
const FORMAT_JOURNAL: u32 = 2;
const LABEL: &str = "STORE";
const LOCK: &str = "LOCK";
/// Interval of the log lines while a store is opening.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// An on-disk storage engine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Sled,
    Redb,
}

impl Kind {
    pub const ALL: [Kind; 2] = [Kind::Sled, Kind::Redb];

    /// Its name in configuration.
    pub const fn as_str(self) -> &'static str {
        match self {
            Kind::Sled => "sled",
            Kind::Redb => "redb",
        }
    }

    /// Files that must exist once the directory is labelled.
    const fn files(self) -> &'static [&'static str] {
        match self {
            Kind::Sled => &["sled/db", "FLUSHED"],
            Kind::Redb => &["records.redb"],
        }
    }
}

impl std::fmt::Display for Kind {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for Kind {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        Kind::ALL
            .into_iter()
            .find(|kind| kind.as_str() == name)
            .ok_or_else(|| format!("unknown store kind {name:?}"))
    }
}

/// A store's unique id. It stays the same when the store moves to another disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StoreId(pub u128);

impl StoreId {
    /// Generates a random id.
    ///
    /// # Errors
    ///
    /// Fails if the OS random number generator does.
    pub fn fresh() -> io::Result<Self> {
        let mut bytes = [0; 16];
        getrandom::fill(&mut bytes).map_err(|error| io::Error::other(error.to_string()))?;
        Ok(Self(u128::from_le_bytes(bytes)))
    }
}

impl std::fmt::Display for StoreId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

/// How a store is opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Options {
    /// Cache size in bytes.
    pub cache_bytes: u64,
    /// Time limit for opening the store. Recovery after a crash takes time in proportion to the store's size,
    /// and starts over if it is interrupted.
    pub open_timeout: Duration,
}

impl Default for Options {
    /// 64 MiB and no time limit.
    fn default() -> Self {
        Self { cache_bytes: 64 << 20, open_timeout: Duration::MAX }
    }
}

/// An open store and its identity.
#[derive(Debug, Clone)]
pub struct Opened {
    pub store: Arc<dyn Store>,
    pub id: StoreId,
    pub kind: Kind,
    /// The directory was empty before.
    pub fresh: bool,
}

/// Opens the store in `dir`, creating it if necessary. It is closed when the last clone is dropped.
///
/// # Errors
///
/// [`StoreError::InUse`], [`OtherKind`](StoreError::OtherKind), [`Newer`](StoreError::Newer),
/// [`Damaged`](StoreError::Damaged), [`Slow`](StoreError::Slow), or an I/O error. Nothing is changed on
/// error.
pub fn open(dir: &Path, kind: Kind, options: &Options) -> Result<Opened, StoreError> {
    open_as(dir, kind, None, options)
}

/// Opens a redb store, and adds or removes its write-ahead journal, which makes durable writes cheaper. [`open`]
/// keeps a directory's journal, and creates none.
///
/// # Errors
///
/// As [`open`].
pub fn open_redb(dir: &Path, journal: bool, options: &Options) -> Result<Opened, StoreError> {
    open_as(dir, Kind::Redb, Some(journal), options)
}

fn open_as(dir: &Path, kind: Kind, journal: Option<bool>, options: &Options) -> Result<Opened, StoreError> {
    platform::files::private_dirs()
        .recursive(true)
        .create(dir)
        .map_err(|error| StoreError::io(dir, &error))?;
    let lock = lock(dir)?;
    let label = Label::read(dir)?;
    if let Some(label) = &label
        && label.kind != kind.as_str()
    {
        let (found, wanted) = (label.kind.clone(), kind.to_string());
        return Err(StoreError::OtherKind { path: dir.to_owned(), found, wanted });
    }
    check_files(dir, kind, label.as_ref())?;
    make_private(dir);
    let path = dir.to_owned();
    let options = *options;
    with_timeout(dir, options.open_timeout, PROGRESS_INTERVAL, move || match kind {
        Kind::Sled => {
            identify(&path, Arc::new(sled::Sled::open(&path, lock, &options)?), kind, label.as_ref())
        }
        Kind::Redb => open_tree(&path, lock, label.as_ref(), journal, options.cache_bytes),
    })
}

/// Restricts the files with records that releases up to 1859de7 left readable. The directory itself may have other uses.
fn make_private(dir: &Path) {
    for name in ["records.redb", "JOURNAL-0", "JOURNAL-1", "JOURNAL", "sled"] {
        let path = dir.join(name);
        // Most do not exist, and on a shared volume they may belong to another user.
        let _ = platform::files::set_mode(&path, if path.is_dir() { 0o700 } else { 0o600 });
    }
}

/// Opens redb and its journal. The label gains the journal before its first batch, and loses it only after the
/// last one is applied.
fn open_tree(
    dir: &Path,
    lock: File,
    label: Option<&Label>,
    journal: Option<bool>,
    cache_bytes: u64,
) -> Result<Opened, StoreError> {
    let had_journal = label.is_some_and(|label| label.has_journal);
    let has_journal = journal.unwrap_or(had_journal);
    let limits = Limits::new(cache_bytes);
    let page_cache_bytes = if has_journal { limits.page_cache_bytes } else { cache_bytes };
    let tree = Arc::new(redb::Redb::open(dir, lock, page_cache_bytes)?);
    let plain = identify(dir, tree.clone(), Kind::Redb, label)?;
    if !had_journal && !has_journal {
        return Ok(plain);
    }
    let store = Journaled::open(dir, tree, limits)?;
    if has_journal != had_journal {
        Label { kind: Kind::Redb.to_string(), id: plain.id, has_journal }.write(dir)?;
    }
    if has_journal {
        return Ok(Opened { store: Arc::new(store), ..plain });
    }
    drop(store);
    for path in journaled::FILES.map(|name| dir.join(name)) {
        fs::remove_file(&path).map_err(|error| StoreError::io(&path, &error))?;
    }
    Ok(plain)
}

/// Adds the identity to a store, and labels a new one.
fn identify(
    dir: &Path,
    store: Arc<dyn Store>,
    kind: Kind,
    label: Option<&Label>,
) -> Result<Opened, StoreError> {
    let fresh = label.is_none();
    if fresh && !is_empty(&*store)? {
        return Err(StoreError::damaged(&dir.join(LABEL), "the file is missing, but the store has records"));
    }
    let id = match label {
        Some(label) => label.id,
        None => Label::create(dir, kind)?,
    };
    Ok(Opened { store, id, kind, fresh })
}

/// Checks that a labelled directory has all files of its kind, and that an unlabelled one has none of another
/// kind. An engine whose files are missing would open as empty and lose acknowledged writes.
fn check_files(dir: &Path, kind: Kind, label: Option<&Label>) -> Result<(), StoreError> {
    let there = |file: &&&str| dir.join(file).exists();
    let labelled = label.is_some();
    let journal: &[&str] = if label.is_some_and(|label| label.has_journal) { &journaled::FILES } else { &[] };
    if labelled && let Some(gone) = kind.files().iter().chain(journal).find(|file| !there(file)) {
        return Err(StoreError::damaged(&dir.join(gone), "the file is missing"));
    }
    let others = Kind::ALL.into_iter().filter(|other| *other != kind).flat_map(Kind::files);
    match others.into_iter().find(there) {
        Some(other) if !labelled => {
            Err(StoreError::damaged(&dir.join(LABEL), format!("the file is missing, but {other} exists")))
        }
        _ => Ok(()),
    }
}

fn is_empty(store: &dyn Store) -> Result<bool, StoreError> {
    let mut empty = true;
    store.range(Bound::Unbounded, Bound::Unbounded, &mut |_, _| {
        empty = false;
        ControlFlow::Break(())
    })?;
    Ok(empty)
}

/// Checks that `dir` has a complete store of this kind or none yet, without locking or changing it.
///
/// # Errors
///
/// As [`open`], as far as the label and the names of the files show.
pub fn check(dir: &Path, wanted: Kind) -> Result<(), StoreError> {
    match kind(dir)? {
        Some(found) if found != wanted => Err(StoreError::OtherKind {
            path: dir.to_owned(),
            found: found.to_string(),
            wanted: wanted.to_string(),
        }),
        _ => check_files(dir, wanted, Label::read(dir)?.as_ref()),
    }
}

/// Returns the kind of store in `dir`, or `None` if there is none yet.
pub fn kind(dir: &Path) -> Result<Option<Kind>, StoreError> {
    let Some(label) = Label::read(dir)? else { return Ok(None) };
    label.kind.parse().map(Some).map_err(|what| StoreError::damaged(&dir.join(LABEL), what))
}

/// Takes the directory lock, held while the store is open. The OS releases it when the process exits.
pub(crate) fn lock(dir: &Path) -> Result<File, StoreError> {
    let path = dir.join(LOCK);
    let file = File::options().create(true).truncate(false).write(true).open(&path);
    let file = file.map_err(|error| StoreError::io(&path, &error))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(StoreError::InUse { path: dir.to_owned() }),
        Err(TryLockError::Error(error)) => Err(StoreError::io(&path, &error)),
    }
}

/// Runs `open` on its own thread, so that a panic on corruption cannot end the process. Logs every `interval`
/// until it has finished.
fn with_timeout<T: Send + 'static>(
    dir: &Path,
    timeout: Duration,
    interval: Duration,
    open: impl FnOnce() -> Result<T, StoreError> + Send + 'static,
) -> Result<T, StoreError> {
    let (sender, receiver) = crossbeam::channel::bounded(1);
    let thread = std::thread::Builder::new().name("store-open".into()).spawn(move || {
        // The receiver is gone after a timeout.
        let _ = sender.send(open());
    });
    let thread = thread.map_err(|error| StoreError::io(dir, &error))?;
    let began = Instant::now();
    loop {
        match receiver.recv_timeout(interval.min(timeout.saturating_sub(began.elapsed()))) {
            Ok(opened) => return opened,
            Err(RecvTimeoutError::Timeout) if began.elapsed() >= timeout => {
                return Err(StoreError::Slow { path: dir.to_owned(), timeout_s: timeout.as_secs() });
            }
            Err(RecvTimeoutError::Timeout) => tracing::warn!(
                dir = %dir.display(),
                elapsed_s = began.elapsed().as_secs(),
                "still opening the store; recovery after a crash reads all of it, and a restart begins it again"
            ),
            Err(RecvTimeoutError::Disconnected) => {
                let panic = thread.join().err();
                let what = panic.as_deref().and_then(panic_text);
                return Err(StoreError::damaged(
                    dir,
                    what.unwrap_or("the opening thread exited unexpectedly"),
                ));
            }
        }
    }
}

/// The metadata file of a data directory.
#[derive(Debug, PartialEq, Eq)]
struct Label {
    kind: String,
    id: StoreId,
    has_journal: bool,
}

impl Label {
    fn read(dir: &Path) -> Result<Option<Self>, StoreError> {
        let path = dir.join(LABEL);
        let text = match fs::read_to_string(&path) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                return Err(StoreError::damaged(&path, "not valid UTF-8"));
            }
            Err(error) => return Err(StoreError::io(&path, &error)),
        };
        Self::parse(&path, &text).map(Some)
    }

    fn parse(path: &Path, text: &str) -> Result<Self, StoreError> {
        let field = |name: &str| {
            let line = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
            line.ok_or_else(|| StoreError::damaged(path, format!("missing field {name}")))
        };
        let format: u32 = field("linkstead-store")?.parse().map_err(|e| StoreError::damaged(path, e))?;
        let is_redb = field("kind").is_ok_and(|kind| kind == Kind::Redb.to_string());
        let known = if is_redb { FORMAT_JOURNAL } else { FORMAT };
        if format > known {
            return Err(StoreError::Newer { path: path.to_owned(), found: format, known });
        }
        let id = u128::from_str_radix(field("id")?, 16).map_err(|e| StoreError::damaged(path, e))?;
        Ok(Self { kind: field("kind")?.to_owned(), id: StoreId(id), has_journal: format == FORMAT_JOURNAL })
    }

    /// Labels a new store. No write is acknowledged before this, so an earlier crash loses nothing.
    fn create(dir: &Path, kind: Kind) -> Result<StoreId, StoreError> {
        let id = StoreId::fresh().map_err(|error| StoreError::io(dir, &error))?;
        Self { kind: kind.to_string(), id, has_journal: false }.write(dir)?;
        Ok(id)
    }

    fn write(&self, dir: &Path) -> Result<(), StoreError> {
        let format = if self.has_journal { FORMAT_JOURNAL } else { FORMAT };
        let text = format!("linkstead-store {format}\nkind {}\nid {}\n", self.kind, self.id);
        replace(&dir.join(LABEL), |file| file.write_all(text.as_bytes()))
    }
}

/// Atomically and durably replaces a file with one that only its owner can read.
///
/// # Errors
///
/// Fails if `write` or the disk does, or if `path` is a symlink, a device or a directory.
pub fn replace(path: &Path, write: impl FnOnce(&mut File) -> io::Result<()>) -> Result<(), StoreError> {
    let mut part = path.as_os_str().to_owned();
    part.push(".part");
    let written = || {
        check_replaceable(path)?;
        // A leftover would keep its mode.
        let _ = fs::remove_file(&part);
        let mut file = platform::files::private_options().write(true).create_new(true).open(&part)?;
        write(&mut file)?;
        file.sync_all()?;
        platform::files::rename(part.as_ref(), path)?;
        sync_dir(path)
    };
    written().map_err(|error| {
        // Best-effort cleanup of the temporary file.
        let _ = fs::remove_file(&part);
        StoreError::io(path, &error)
    })
}

pub(crate) fn check_replaceable(path: &Path) -> io::Result<()> {
    match fs::symlink_metadata(path) {
        Ok(there) if !there.is_file() => {
            Err(io::Error::other("exists and is not a regular file; use another path"))
        }
        _ => Ok(()),
    }
}

/// Syncs the parent directory, which makes a rename durable.
pub(crate) fn sync_dir(path: &Path) -> io::Result<()> {
    let parent: PathBuf = path.parent().map_or_else(|| ".".into(), Path::to_owned);
    let parent = if parent.as_os_str().is_empty() { PathBuf::from(".") } else { parent };
    platform::files::sync(&parent)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn label_round_trips_and_newer_format_is_rejected() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(Label::read(dir.path()).unwrap(), None);
        let id = Label::create(dir.path(), Kind::Redb).unwrap();
        assert_eq!(
            Label::read(dir.path()).unwrap(),
            Some(Label { kind: "redb".into(), id, has_journal: false })
        );
        assert_eq!(kind(dir.path()).unwrap(), Some(Kind::Redb));
        let write = |text: &str| fs::write(dir.path().join(LABEL), text).unwrap();
        write(&format!("linkstead-store 9\nkind redb\nid {id}\n"));
        assert!(matches!(Label::read(dir.path()), Err(StoreError::Newer { found: 9, known: 2, .. })));
        for bad in [
            "",
            "linkstead-store 1\n",
            "linkstead-store x\nkind redb\nid 1\n",
            "linkstead-store 1\nkind redb\nid zz\n",
        ] {
            write(bad);
            assert!(matches!(Label::read(dir.path()), Err(StoreError::Damaged { .. })), "{bad:?}");
        }
        fs::write(dir.path().join(LABEL), [0xff, 0xfe]).unwrap();
        assert!(matches!(Label::read(dir.path()), Err(StoreError::Damaged { .. })));
    }

    #[cfg(unix)]
    #[test]
    fn replace_is_atomic_and_rejects_symlinks() {
        let dir = tempfile::tempdir().unwrap();
        let (file, link) = (dir.path().join("file"), dir.path().join("link"));
        replace(&file, |out| out.write_all(b"old")).unwrap();
        std::os::unix::fs::symlink(&file, &link).unwrap();
        replace(&file, |out| out.write_all(b"ne").and(Err(io::ErrorKind::StorageFull.into()))).unwrap_err();
        replace(&link, |out| out.write_all(b"new")).unwrap_err();
        assert_eq!((fs::read(&file).unwrap(), link.is_symlink()), (b"old".to_vec(), true));
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 2, "a temporary file is left");
    }

    /// Recovery starts over after each failed start, so any default limit would lock a large store forever.
    #[test]
    fn slow_recovery_is_awaited_by_default() {
        let timeout = Options::default().open_timeout;
        assert_eq!(timeout, Duration::MAX);
        let opened = with_timeout(Path::new("/d"), timeout, Duration::from_millis(1), || {
            // Sleep: the recovery lasts for many progress intervals.
            crossbeam::channel::after(Duration::from_millis(50)).recv().unwrap();
            Ok(7)
        });
        assert_eq!(opened, Ok(7));
    }

    #[test]
    fn open_that_hangs_or_panics_is_an_error() {
        let dir = Path::new("/d");
        let (_hold, held) = crossbeam::channel::bounded::<()>(0);
        let hangs = with_timeout(dir, Duration::from_millis(10), PROGRESS_INTERVAL, move || {
            let _ = held.recv();
            Ok(())
        });
        assert!(matches!(hangs, Err(StoreError::Slow { .. })), "{hangs:?}");
        let panics = with_timeout(dir, Duration::MAX, PROGRESS_INTERVAL, || -> Result<(), StoreError> {
            panic!("bad page")
        });
        assert_eq!(panics, Err(StoreError::damaged(dir, "bad page")));
    }
}
