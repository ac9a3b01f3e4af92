//! Operators' access to records: tables by name, with keys and values as JSON. Reads and writes are
//! transactions, so the caches of all providers stay coherent. Access control is the job of the ops port.
//!
//! | module | purpose |
//! |---|---|
//! | `catalog` | the open tables, without their types |
//! | `key` | keys as JSON |
//! | `json` | values as JSON |
//! | `write` | `set` and `delete` |
//! | `list` | `scan` and `history` |

mod catalog;
mod json;
mod key;
mod list;
mod write;

pub use node::admin::{RecordFailure, RecordOperation, RecordRequest};
use serde_json::{Value, json};

pub use self::catalog::TableInfo;
pub(crate) use self::catalog::{Catalog, CatalogEntry};
pub use self::key::KeyCodec;
use crate::db::Db;
use crate::error::Error;

impl Db {
    /// Returns the open tables in the order of their ids, including the framework's.
    pub fn tables(&self) -> Vec<TableInfo> {
        self.registrar().catalog().all().iter().map(|entry| entry.info.clone()).collect()
    }

    /// Executes an operator's request. Every reply has the field `table`.
    ///
    /// | operation | other fields of the reply |
    /// |---|---|
    /// | get | `key`, and `value`, which is null if the record does not exist |
    /// | set, delete | `key`, `value`, `before`; the write is durable |
    /// | scan | `records`, each with `key` and `value`; `next` |
    /// | history | `key`, `complete`, `changes`, `next` |
    ///
    /// If `next` is not null, repeat the request with it as `after`.
    ///
    /// # Errors
    ///
    /// Fails if the table is unknown, if the key or the value does not fit it, or if the transaction fails.
    pub async fn operate(&self, request: &RecordRequest) -> Result<Value, RecordFailure> {
        let table = self.registrar().catalog().find(&request.table)?;
        let mut reply = match request.operation {
            RecordOperation::Get => get(self, &table, request).await?,
            RecordOperation::Set | RecordOperation::Delete => write::write(self, &table, request).await?,
            RecordOperation::Scan => list::scan(self, &table, request).await?,
            RecordOperation::History => list::history(self, &table, request).await?,
            other => return Err(RecordFailure::Invalid(format!("{} is not supported", other.name()))),
        };
        reply["table"] = table.info.name.into();
        Ok(reply)
    }
}

async fn get(db: &Db, table: &CatalogEntry, request: &RecordRequest) -> Result<Value, RecordFailure> {
    let key = table.key(request)?;
    let read = db.run(|tx| {
        let cell = table.cell(tx, &key)?;
        let at = tx.read(cell)?;
        Ok::<_, Error>(tx.value(at).clone())
    });
    Ok(json!({ "key": table.key_json(&key), "value": table.value_json(&read.await?)? }))
}

impl From<Error> for RecordFailure {
    fn from(error: Error) -> Self {
        match error {
            Error::TooLarge { .. } | Error::Key { .. } => Self::Invalid(error.to_string()),
            _ => Self::Failed(error.to_string()),
        }
    }
}
