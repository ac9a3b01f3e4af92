//! Export and import of a record database.

use std::io;
use std::path::Path;

use store::StoreId;
use store::dump::{self, Counted};
use tables::Backend;
use tables::backend::{BackendError, Database, DatabaseSettings, FailureKind, Purpose};
use tokio::runtime::Runtime;

use super::failed;
use crate::Failed;

/// Why an export failed.
enum Stopped {
    Read(BackendError),
    Written(io::Error),
}

impl From<BackendError> for Stopped {
    fn from(error: BackendError) -> Self {
        Self::Read(error)
    }
}

pub(super) fn open(
    settings: &DatabaseSettings,
    purpose: Purpose,
) -> Result<(Runtime, Database, StoreId), Failed> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| Failed::Running(error.into()))?;
    let database = runtime.block_on(Database::open_for(settings, purpose)).map_err(refused)?;
    let id = database.id().unwrap_or(StoreId(0));
    Ok((runtime, database, id))
}

pub fn export(settings: &DatabaseSettings, file: &Path) -> Result<(StoreId, Counted), Failed> {
    let (runtime, database, id) = open(settings, Purpose::Share)?;
    let mut unread = None;
    let saved = dump::save(id, file, |dump| {
        let put = |key: &[u8], value: &[u8]| dump.put(key, value).map_err(Stopped::Written);
        match runtime.block_on(database.export(put)) {
            Ok(()) => Ok(()),
            Err(Stopped::Written(error)) => Err(error),
            Err(Stopped::Read(error)) => {
                unread = Some(error);
                Err(io::Error::other("failed to read the database"))
            }
        }
    });
    // The read error is the root cause, so it takes precedence.
    match unread {
        Some(error) => Err(refused(error)),
        None => Ok((id, saved.map_err(failed)?)),
    }
}

pub fn import(settings: &DatabaseSettings, file: &Path) -> Result<(StoreId, Counted), Failed> {
    // Verify the whole file before importing any of it.
    super::inspect(file)?;
    let (runtime, database, id) = open(settings, Purpose::Share)?;
    let mut import = runtime.block_on(database.import()).map_err(|error| match error {
        // The settings have worked, so the cause is the database's content.
        BackendError::Database { trouble: FailureKind::Setting, text } => {
            Failed::Usage(format!("failed to import into the database: {text}"))
        }
        error => refused(error),
    })?;
    let mut unwritten = None;
    let read = dump::read(file, |key, value| {
        runtime.block_on(import.put(key, value)).map_err(|error| {
            let text = error.to_string();
            unwritten = Some(error);
            store::StoreError::Failed(text)
        })
    });
    if let Some(error) = unwritten {
        return Err(refused(error));
    }
    let counted = read.map_err(failed)?;
    runtime.block_on(import.end()).map_err(refused)?;
    Ok((id, counted))
}

pub fn refused(error: BackendError) -> Failed {
    match &error {
        BackendError::Database { trouble: FailureKind::Setting | FailureKind::Denied, .. } => {
            Failed::Usage(error.to_string())
        }
        _ => Failed::Running(error.into()),
    }
}
