//! Opens local storages.

use std::path::Path;
use std::sync::Arc;

use store::{Options, StoreError, StoreId};

use super::{Backend, Local};

/// sled counts a page by its size on disk. With small records, the page takes this many times more memory.
const SLED_OVERHEAD: u64 = 6;

/// The kind of a storage that only this process uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum LocalKind {
    /// Lost with the process.
    Memory,
    Sled,
    Redb,
}

/// How a local storage is opened.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct LocalOptions {
    /// The memory of an on-disk kind's caches; `None` keeps the store's default.
    pub cache_bytes: Option<u64>,
    /// Adds or removes redb's write-ahead journal; `None` keeps the directory as it is. Other kinds ignore it.
    pub journal: Option<bool>,
    /// Whether only one provider will use an on-disk kind. See [`Backend::is_exclusive`].
    pub is_exclusive: bool,
}

/// A storage could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum LocalError {
    #[error("{0}")]
    Store(#[from] StoreError),
    /// Spawning its thread or generating its id failed.
    #[error("failed to spawn the writer thread or generate a storage id: {0}")]
    System(#[from] std::io::Error),
}

/// Checks that `dir` has a store of this kind or none yet, without locking or changing it.
///
/// # Errors
///
/// As [`open`], as far as the directory's label and file names show.
pub fn check_local(kind: LocalKind, dir: &Path) -> Result<(), LocalError> {
    match kind {
        LocalKind::Memory => Ok(()),
        LocalKind::Sled => Ok(store::data_dir::check(dir, store::Kind::Sled)?),
        LocalKind::Redb => Ok(store::data_dir::check(dir, store::Kind::Redb)?),
    }
}

/// Returns whether `dir` has no store yet.
pub fn is_new_local(dir: &Path) -> bool {
    store::data_dir::kind(dir) == Ok(None)
}

/// Opens a local storage. On-disk kinds are stored in `dir`, which one process can open at a time.
///
/// # Errors
///
/// See [`LocalError`].
pub fn open(kind: LocalKind, dir: &Path) -> Result<Arc<dyn Backend>, LocalError> {
    open_with(kind, dir, &LocalOptions::default())
}

/// As [`open`], with options.
///
/// # Errors
///
/// See [`LocalError`].
pub fn open_with(kind: LocalKind, dir: &Path, local: &LocalOptions) -> Result<Arc<dyn Backend>, LocalError> {
    let kind = match kind {
        LocalKind::Memory => return Ok(Arc::new(Local::memory(StoreId::fresh()?)?)),
        LocalKind::Sled => store::Kind::Sled,
        LocalKind::Redb => store::Kind::Redb,
    };
    let _opening = node::watchdog::Activity::DiskAccess.begin();
    let mut options = Options::default();
    if let Some(bytes) = local.cache_bytes {
        options.cache_bytes = if kind == store::Kind::Sled { bytes / SLED_OVERHEAD } else { bytes };
    }
    let opened = match (kind, local.journal) {
        (store::Kind::Redb, Some(journal)) => store::open_redb(dir, journal, &options)?,
        _ => store::open(dir, kind, &options)?,
    };

    let mut backend = Local::new(&opened)?;
    backend.is_exclusive = local.is_exclusive;
    Ok(Arc::new(backend))
}
