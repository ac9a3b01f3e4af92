//! The store as one table of a record storage, changed by conditional writes.

use std::ops::Bound;

use bytes::Bytes;
use storage::{Backend, BackendError, ConditionalWrite, FailureKind, RecordWrite, TableId};

use crate::write::{Change, Write};
use crate::{Error, Row};

/// The id is in the framework's range, so a game may use the same database.
const TABLE: TableId = TableId(0xF000_0060);

pub(crate) async fn load(backend: &dyn Backend, key: &str) -> Result<Option<Row<Bytes>>, Error> {
    let stored = backend.load(TABLE, key.as_bytes()).await.map_err(unavailable)?;
    Ok(stored.map(|stored| Row { key: key.to_owned(), version: stored.version, value: stored.value }))
}

pub(crate) async fn scan(
    backend: &dyn Backend,
    prefix: &str,
    after: Option<&str>,
    count: usize,
) -> Result<Vec<Row<Bytes>>, Error> {
    let from = after.map_or(Bound::Included(prefix.as_bytes()), |after| Bound::Excluded(after.as_bytes()));
    let found = backend.scan(TABLE, from, count).await.map_err(unavailable)?;
    let rows = found.into_iter().take_while(|(key, _)| key.starts_with(prefix.as_bytes()));
    Ok(rows
        .map(|(key, stored)| Row {
            key: String::from_utf8_lossy(&key).into_owned(),
            version: stored.version,
            value: stored.value,
        })
        .collect())
}

pub(crate) async fn commit(backend: &dyn Backend, write: &Write, version: u64) -> Result<bool, Error> {
    let record = |Change { key, value }: &Change| match value {
        Some(value) => RecordWrite::put(TABLE, key.clone(), value.clone()),
        None => RecordWrite::remove(TABLE, key.clone()),
    };
    let others = write.others.iter().map(record).collect();
    let write = ConditionalWrite::new(record(&write.guard), write.expected, version, others);
    Ok(backend.apply_conditional(vec![write]).await.map_err(unavailable)? == [true])
}

pub(crate) fn open_error(error: BackendError) -> Error {
    match error {
        BackendError::Database { trouble: FailureKind::Setting | FailureKind::Denied, .. } => {
            Error::Setting(error.to_string())
        }
        other => unavailable(other),
    }
}

fn unavailable(error: BackendError) -> Error {
    Error::Unavailable(error.to_string())
}
