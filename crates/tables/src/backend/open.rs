//! Opens the storages that are kept on this machine.

use std::path::Path;
use std::sync::Arc;

use store::{Options, StoreError, StoreId};

use super::{Backend, Local};

/// A storage of this process alone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum LocalKind {
    /// Lost with the process.
    Memory,
    Sled,
    Redb,
}

/// A storage could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum LocalError {
    #[error("{0}")]
    Store(#[from] StoreError),
    /// Its thread, or its id.
    #[error("the system gives it no means: {0}")]
    System(#[from] std::io::Error),
}

/// Opens a storage. `dir`: where it is kept, if it is kept; one process at a time opens it.
///
/// Errors: see [`LocalError`].
pub fn open(kind: LocalKind, dir: &Path) -> Result<Arc<dyn Backend>, LocalError> {
    let kind = match kind {
        LocalKind::Memory => return Ok(Arc::new(Local::memory(StoreId::fresh()?)?)),
        LocalKind::Sled => store::Kind::Sled,
        LocalKind::Redb => store::Kind::Redb,
    };
    Ok(Arc::new(Local::new(&store::open(dir, kind, &Options::default())?)?))
}
