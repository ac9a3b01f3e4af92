//! Store errors.

use std::io;
use std::path::{Path, PathBuf};

use base::{Blame, Retry};

use crate::{KEY_BYTES_MAX, VALUE_BYTES_MAX};

/// A store error. Cheap to clone, since one failed flush fails all its waiters.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StoreError {
    /// A caller error. Nothing was changed.
    #[error(
        "invalid record size: key of {key} bytes (allowed: 1 to {KEY_BYTES_MAX}), value of {value} \
             bytes (allowed: up to {VALUE_BYTES_MAX})"
    )]
    Bounds { key: usize, value: usize },
    /// Another process holds the directory lock. Needs operator action.
    #[error("{path} is in use by another process; a data directory belongs to one process at a time")]
    InUse { path: PathBuf },
    /// The directory has a different kind of store. Needs operator action.
    #[error("{path} contains {found}, expected {wanted}; use another directory, or export and import it")]
    OtherKind { path: PathBuf, found: String, wanted: String },
    /// The directory belongs to another node. Needs operator action.
    #[error(
        "{path} contains the data of {found}, but this is {wanted}; use this node's data directory, \
             or restore the node's old name"
    )]
    OtherNode { path: PathBuf, found: String, wanted: String },
    /// The format is too new. Needs operator action.
    #[error("{path} was written by a newer release (format {found}, supported: {known}); run that release")]
    Newer { path: PathBuf, found: u32, known: u32 },
    #[error(
        "{path} is damaged: {what}; run `linkstead store verify`, then import an export or remove the \
             directory and let the node rebuild it"
    )]
    Damaged { path: PathBuf, what: String },
    /// The last write may or may not be on disk.
    #[error("the disk of {path} is full, or a quota or limit is reached; free some space and restart")]
    Full { path: PathBuf },
    #[error("{path}: {text}")]
    Io { path: PathBuf, text: String },
    #[error("opening {path} timed out after {timeout_s} s; if the disk is healthy, increase the timeout")]
    Slow { path: PathBuf, timeout_s: u64 },
    /// The store failed earlier with this error, or its writer thread has exited.
    #[error("the store has failed and must be reopened: {0}")]
    Failed(String),
    /// The writer's queue is full.
    #[error("write queue is full: {waiting} batches are waiting for the disk")]
    Busy { waiting: usize },
}

impl StoreError {
    /// Classifies the failure of an access to `path`.
    pub fn io(path: &Path, error: &io::Error) -> Self {
        let path = path.to_owned();
        match error.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded | io::ErrorKind::FileTooLarge => {
                StoreError::Full { path }
            }
            _ => StoreError::Io { path, text: error.to_string() },
        }
    }

    pub(crate) fn damaged(path: &Path, what: impl ToString) -> Self {
        StoreError::Damaged { path: path.to_owned(), what: what.to_string() }
    }

    /// Whether the store is unusable after this error.
    pub fn is_fatal(&self) -> bool {
        !matches!(self, StoreError::Bounds { .. } | StoreError::Busy { .. })
    }

    pub fn blame(&self) -> Blame {
        Blame::Us
    }

    pub fn retry(&self) -> Retry {
        match self {
            StoreError::Busy { .. } => Retry::Now,
            StoreError::Full { .. } | StoreError::Io { .. } | StoreError::Failed(_) => Retry::Unknown,
            _ => Retry::Never,
        }
    }
}
