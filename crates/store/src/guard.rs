//! Fail-stop wrapper for storage engines that panic on corruption and whose state is unknown after an I/O
//! error. The first failure makes the store unusable.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};

use base::fault::panic_text;
use parking_lot::RwLock;

use crate::StoreError;
use crate::seal::unseal;

#[derive(Debug)]
pub(crate) struct Guard {
    path: PathBuf,
    failed: RwLock<Option<StoreError>>,
}

/// The scope of a failure.
pub(crate) enum Failure {
    /// The whole store is affected.
    Store(StoreError),
    /// One record is affected; the others are still readable.
    Record(StoreError),
}

impl Guard {
    pub fn new(path: PathBuf) -> Self {
        Self { path, failed: RwLock::new(None) }
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Runs `work` unless the store has failed; a failure or a panic is remembered.
    pub fn run<T>(&self, work: impl FnOnce() -> Result<T, Failure>) -> Result<T, StoreError> {
        if let Some(failed) = &*self.failed.read() {
            return Err(StoreError::Failed(failed.to_string()));
        }
        let error = match catch_unwind(AssertUnwindSafe(work)) {
            Ok(Ok(done)) => return Ok(done),
            Ok(Err(Failure::Record(error))) => return Err(error),
            Ok(Err(Failure::Store(error))) => error,
            Err(panic) => {
                StoreError::damaged(&self.path, panic_text(&*panic).unwrap_or("the storage engine panicked"))
            }
        };
        tracing::error!(%error, "store failed; rejecting all operations until it is reopened");
        *self.failed.write() = Some(error.clone());
        Err(error)
    }

    /// Verifies and strips the checksum of a stored value.
    pub fn unsealed<'a>(&self, key: &[u8], sealed: &'a [u8]) -> Result<&'a [u8], Failure> {
        unseal(key, sealed).ok_or_else(|| {
            let what = format!("checksum mismatch in record {}", key.escape_ascii());
            Failure::Record(StoreError::damaged(&self.path, what))
        })
    }
}
