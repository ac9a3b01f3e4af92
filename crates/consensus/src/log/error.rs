//! Errors of the write-ahead log.

use std::io;
use std::path::PathBuf;

use base::{Blame, Retry};
use store::StoreError;

/// Cheap to clone, since one failed write fails all its waiters.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LogError {
    /// The data on disk is corrupt. Needs an operator.
    #[error(
        "the Raft log in {path} is damaged at the record {key}: {what}; none of it is used. Remove \
             the data directory and add the node again, or import an export"
    )]
    Damaged { path: PathBuf, key: String, what: String },
    /// The log belongs to another node or group. Needs an operator.
    #[error(
        "the Raft log in {path} belongs to {found}, not {wanted}; specify the data directory of this node \
         and group"
    )]
    Other { path: PathBuf, found: String, wanted: String },
    /// The disk is full. Pending writes are lost; acknowledged ones are intact.
    #[error(
        "failed to write the Raft log in {path}: disk full; free space and restart (acknowledged entries \
         are intact)"
    )]
    Full { path: PathBuf },
    /// Caller error. Nothing was written.
    #[error("an entry of {bytes} bytes is too large for the Raft log")]
    TooLarge { bytes: usize },
    /// A bug in openraft or this crate. Nothing was written.
    #[error("failed to append entry {found}: expected entry {wanted}")]
    Gap { found: u64, wanted: u64 },
    #[error("the Raft log is unusable: {0}")]
    Store(StoreError),
    /// An earlier operation failed with this error.
    #[error("the Raft log has failed and must be reopened: {0}")]
    Failed(String),
    #[error("failed to spawn the Raft log writer thread: {0}")]
    Thread(String),
}

impl From<StoreError> for LogError {
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::Full { path } => LogError::Full { path },
            other => LogError::Store(other),
        }
    }
}

impl From<LogError> for io::Error {
    fn from(error: LogError) -> Self {
        io::Error::other(error)
    }
}

impl LogError {
    pub fn blame(&self) -> Blame {
        Blame::Us
    }

    pub fn retry(&self) -> Retry {
        match self {
            LogError::Store(error) => error.retry(),
            LogError::Full { .. } | LogError::Failed(_) => Retry::Unknown,
            _ => Retry::Never,
        }
    }
}
