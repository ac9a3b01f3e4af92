//! Why a log did not do what it was asked.

use std::path::PathBuf;

use base::{Blame, Retry};
use openraft::{AnyError, ErrorSubject, ErrorVerb, StorageError, StorageIOError};
use store::StoreError;

/// Cheap to clone: one failed write fails everybody who waited for it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LogError {
    /// The operator's: what the disk holds is not what was written.
    #[error(
        "the log in {path} is damaged at the record {key}: {what}; nothing of it is used. Take the directory away and \
             let the node be added anew, or import an export"
    )]
    Damaged { path: PathBuf, key: String, what: String },
    /// The operator's.
    #[error("the log in {path} is of {found}, this is {wanted}; name the directory of this node and group")]
    Other { path: PathBuf, found: String, wanted: String },
    /// A disk without room. What waited is not written; what was acknowledged is there.
    #[error("no room for the log in {path}; make room and start again: what was acknowledged is kept")]
    Full { path: PathBuf },
    /// The caller's: nothing was written.
    #[error("an entry of {bytes} bytes is larger than a log takes")]
    TooLarge { bytes: usize },
    /// openraft's, or ours: nothing was written.
    #[error("entry {found} was to be written where {wanted} belongs")]
    Gap { found: u64, wanted: u64 },
    #[error("the log can't be used further: {0}")]
    Store(StoreError),
    /// It failed before, with this.
    #[error("the log has failed and must be opened again: {0}")]
    Failed(String),
    #[error("the system gives no thread to write the log: {0}")]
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

    pub(crate) fn of(self, subject: ErrorSubject<u64>, verb: ErrorVerb) -> StorageError<u64> {
        StorageIOError::new(subject, verb, AnyError::new(&self)).into()
    }
}
