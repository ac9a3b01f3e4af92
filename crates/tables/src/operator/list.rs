//! An operator's listings: a page of a table's records, or of one record's history. Both read the storage and
//! acquire no records, except for the pages of a large collection.

use std::ops::Bound;

use base::Span;
use prost::Message;
use serde_json::{Value, json};
use storage::{KEY_BYTES_MAX, TableId};

use super::entries::{self, Pairs};
use super::write::operator_and_reason;
use super::{JsonTable, KeyCodec, RecordFailure, RecordRequest};
use crate::cache::Cache;
use crate::error::Error;
use crate::history::{Position, Row, RowChange, RowKey};
use crate::key::Key;
use crate::key_codec::{bytes_of, hex};
use crate::record::{Durability, Record};
use crate::scan::{self, Rows, SCAN_RECORDS_MAX};
use crate::tx::CacheHandle;

/// A reply ends once its records have this many stored bytes.
const REPLY_BYTES_MAX: usize = 1024 * 1024;
/// A history request returns after about this time, however few changes it has found.
const HISTORY_TIME_MAX: Span = Span::secs(1);
/// Rows of the first read, before their size is known, and of the largest read.
const READ_FIRST: usize = 64;
const READ_MAX: usize = 1_024;
/// Target size of one read.
const READ_BYTES: usize = 4 * 1024 * 1024;

/// Reads a stored table in key order.
pub(super) struct Cursor<'a> {
    cache: &'a Cache,
    table: TableId,
    /// `None` at the end of the table.
    from: Option<Bound<Vec<u8>>>,
    count: usize,
}

impl<'a> Cursor<'a> {
    pub fn new(cache: &'a Cache, table: TableId, from: Bound<Vec<u8>>) -> Self {
        Self { cache, table, from: Some(from), count: READ_FIRST }
    }

    pub async fn next(&mut self) -> Result<Option<Rows>, Error> {
        let Some(from) = self.from.take() else { return Ok(None) };
        let rows = scan::stored_rows(self.cache, self.table, from, self.count).await?;
        self.from =
            rows.last().filter(|_| rows.len() == self.count).map(|(key, _)| Bound::Excluded(key.to_vec()));
        let largest = rows.iter().map(|(key, stored)| key.len() + stored.value.len()).max();
        self.count = (READ_BYTES / largest.unwrap_or(1).max(1)).clamp(1, READ_MAX);
        Ok(Some(rows))
    }

    /// Returns the next records of a table, or the next entries of a collection.
    async fn next_of(
        &mut self,
        cache: &CacheHandle,
        table: &JsonTable,
        prefix: &[u8],
    ) -> Result<Option<Pairs>, Error> {
        if let Some(collection) = &table.collection {
            return entries::next(cache, collection, prefix, &mut self.from).await;
        }
        Ok(self.next().await?.map(|rows| rows.into_iter().map(|(key, stored)| (key, stored.value)).collect()))
    }
}

fn check_stored(table: &JsonTable) -> Result<(), RecordFailure> {
    if table.entry.info.durability != Durability::Memory {
        return Ok(());
    }
    let name = table.entry.info.name;
    Err(RecordFailure::Invalid(format!(
        "failed to list table {name}: it is in memory only; read single records"
    )))
}

/// Returns the next records of a table.
pub(super) async fn scan(
    cache: &CacheHandle,
    table: &JsonTable,
    request: &RecordRequest,
) -> Result<Value, RecordFailure> {
    check_stored(table)?;
    let count = usize::try_from(request.count).unwrap_or(usize::MAX);
    if !(1..=SCAN_RECORDS_MAX).contains(&count) {
        return Err(RecordFailure::Invalid(format!("a scan must request 1 to {SCAN_RECORDS_MAX} records")));
    }
    let bound = |text: &Option<String>, encode: fn(&KeyCodec, &str) -> Result<Vec<u8>, String>| match text
        .as_deref()
        .map(|text| encode(&table.keys, text))
        .transpose()
    {
        Ok(Some(key)) if key.len() > KEY_BYTES_MAX => {
            Err(Error::Key { table: table.entry.info.name, bytes: key.len() }.into())
        }
        encoded => encoded.map_err(|why| table.bad_key(&why)),
    };
    let prefix = bound(&request.prefix, KeyCodec::encode_prefix)?.unwrap_or_default();
    let start = bound(&request.key, KeyCodec::encode_start)?.unwrap_or_default().max(prefix.clone());
    let from = match bound(&request.after, KeyCodec::encode)? {
        Some(after) if after >= start => Bound::Excluded(after),
        _ if start.is_empty() => Bound::Unbounded,
        _ => Bound::Included(start),
    };
    // Other providers may defer the table even if this one does not.
    scan::apply_logs(cache).await?;
    let mut cursor = Cursor::new(cache, table.entry.info.id, from);
    let mut records = Vec::<Value>::new();
    let mut bytes = 0;
    while let Some(rows) = cursor.next_of(cache, table, &prefix).await? {
        for (key, value) in rows {
            let is_within = key.starts_with(&prefix);
            if !is_within || records.len() == count || bytes >= REPLY_BYTES_MAX {
                let next = records.last().filter(|_| is_within).map(|last| KeyCodec::display(&last["key"]));
                return Ok(json!({ "records": records, "next": next }));
            }
            bytes += key.len() + value.len();
            records.push(json!({ "key": table.key_json(&key), "value": table.stored_json(&value)? }));
        }
    }
    Ok(json!({ "records": records, "next": null }))
}

/// Returns the changes of one record in the next rows of the history. The history has no index by record, so
/// a page may be empty and still have a `next`.
pub(super) async fn history(
    cache: &Cache,
    table: &JsonTable,
    request: &RecordRequest,
) -> Result<Value, RecordFailure> {
    check_stored(table)?;
    let key = table.key(request)?;
    let from = match request.after.as_deref().map(bytes_of) {
        None => Bound::Included(request.since_unix_ms.to_be_bytes().to_vec()),
        Some(Some(after)) if (1..=KEY_BYTES_MAX).contains(&after.len()) => Bound::Excluded(after),
        Some(_) => {
            return Err(RecordFailure::Invalid("`after` must be the `next` of an earlier reply".to_owned()));
        }
    };
    let mut cursor = Cursor::new(cache, Row::ID, from);
    let until = cursor.cache.now() + HISTORY_TIME_MAX;
    let (mut changes, mut bytes, mut next) = (Vec::new(), 0, None);
    'rows: while let Some(rows) = cursor.next().await? {
        for (id, stored) in rows {
            let damaged = || RecordFailure::Failed(format!("failed to decode history row {}", hex(&id)));
            let row = Row::decode(stored.value).map_err(|_| damaged())?;
            for change in &row.changes {
                let value = match &table.collection {
                    Some(collection) => {
                        entries::written(collection, &key, change).map(|written| written.value)
                    }
                    None => (change.table() == table.entry.info.id && change.key == key)
                        .then(|| change.value.clone()),
                };
                let Some(value) = value else { continue };
                let row_key = RowKey::decode(&mut &id[..]).ok_or_else(damaged)?;
                bytes += id.len() + row.handler.len() + value.as_ref().map_or(0, Vec::len);
                changes.push(change_json(table, &row_key, &row, change, value.as_deref())?);
            }
            if bytes >= REPLY_BYTES_MAX || cursor.cache.now() >= until {
                next = Some(hex(&id));
                break 'rows;
            }
        }
    }
    changes.sort_by(|a, b| a["position"].as_str().cmp(&b["position"].as_str()));
    Ok(
        json!({ "key": table.key_json(&key), "complete": table.entry.info.history, "changes": changes, "next": next }),
    )
}

fn change_json(
    table: &JsonTable,
    key: &RowKey,
    row: &Row,
    change: &RowChange,
    value: Option<&[u8]>,
) -> Result<Value, RecordFailure> {
    let Position { granted, fence, number } = Position::of(key, change);
    let position = [granted.epoch.0, granted.seq, fence.epoch.0, fence.session, number];
    let (operator, reason) = operator_and_reason(&row.handler).unzip();
    let present = |text: &String| Some(text.clone()).filter(|text| !text.is_empty());
    Ok(json!({
        "time": wire::timestamp::format_millis(key.0),
        "node": key.1.as_str(),
        // Sorts the changes of one record as text, even if the providers' clocks differ.
        "position": position.map(|part| format!("{part:016x}")).concat(),
        "account": present(&row.account),
        "handler": present(&row.handler).filter(|_| operator.is_none()),
        "operator": operator,
        "reason": reason,
        "value": value.map(|value| table.stored_json(value)).transpose()?,
    }))
}
