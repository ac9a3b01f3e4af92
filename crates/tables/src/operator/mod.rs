//! Operators' access to records: tables by name, with keys and values as JSON. Reads and writes are
//! transactions, so the caches of all providers stay coherent. Access control is the job of the ops port.
//!
//! | module | purpose |
//! |---|---|
//! | `table` | an open table with its codecs |
//! | `json` | values as JSON |
//! | `entries` | a collection as a table of its entries |
//! | `write` | `set` and `delete` |
//! | `list` | `scan` and `history` |
//! | `erase` | removes changes from the history |
//! | `jobs` | the operations on indexes and migrations |

mod entries;
pub(crate) mod erase;
pub(crate) mod jobs;
mod json;
mod list;
mod table;
mod write;

pub use node::admin::{RecordFailure, RecordOperation, RecordRequest};
use std::ops::Bound;

use serde_json::{Value, json};

use self::table::JsonTable;
use crate::collections::Collections;
use crate::error::Error;
pub use crate::key_codec::KeyCodec;
use crate::scan;
use crate::table::catalog::Catalog;
pub use crate::table::catalog::TableInfo;
use crate::tx::{Attempt, CacheHandle, Options};

/// Executes an operator's request on one of the tables of `catalog`.
pub(crate) async fn execute(
    cache: &CacheHandle,
    catalog: &Catalog,
    collections: &Collections,
    request: &RecordRequest,
) -> Result<Value, RecordFailure> {
    let table = JsonTable::find(catalog, collections, &request.table)?;
    if table.entry.info.is_of_kit() && table.entry.info.name.starts_with("kit_secret_") {
        return Err(RecordFailure::Invalid(format!("the table {} is secret", table.entry.info.name)));
    }

    let mut reply = match request.operation {
        RecordOperation::Get => get(cache, &table, request).await?,
        RecordOperation::Set | RecordOperation::Delete => write::write(cache, &table, request).await?,
        RecordOperation::Scan => list::scan(cache, &table, request).await?,
        RecordOperation::History => list::history(cache, &table, request).await?,
        other => return Err(RecordFailure::Invalid(format!("{} is not supported", other.name()))),
    };
    reply["table"] = table.entry.info.name.into();
    Ok(reply)
}

async fn get(
    cache: &CacheHandle,
    table: &JsonTable,
    request: &RecordRequest,
) -> Result<Value, RecordFailure> {
    let key = table.key(request)?;
    if table.entry.has_dependents {
        scan::apply_logs(cache).await?;
        let rows = scan::stored_rows(cache, table.entry.info.id, Bound::Included(key.clone()), 1).await?;
        let stored = rows.first().filter(|(found, _)| *found == key).map(|(_, stored)| &stored.value[..]);
        return Ok(
            json!({ "key": table.key_json(&key), "value": table.value_json(&table.decode(stored)?)? }),
        );
    }

    let mut attempt = Attempt::new(cache.clone(), Options::default());
    let read = attempt.run(|tx| match &table.collection {
        Some(collection) => table.decode(entries::get(tx, collection, &key)?.as_deref()),
        None => Ok(table.entry.read(tx, &key)?),
    });
    Ok(json!({ "key": table.key_json(&key), "value": table.value_json(&read.await?)? }))
}

impl From<Error> for RecordFailure {
    fn from(error: Error) -> Self {
        match &error {
            Error::Duplicate { records, .. } => {
                Self::Invalid(format!("{error}: record {} has {}", records.keys[0], records.value))
            }
            Error::TooLarge { .. } | Error::Key { .. } | Error::IndexValue { .. } => {
                Self::Invalid(error.to_string())
            }
            Error::Unknown => Self::OutcomeUnknown(error.to_string()),
            _ => Self::Failed(error.to_string()),
        }
    }
}
