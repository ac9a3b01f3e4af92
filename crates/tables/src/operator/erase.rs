//! Removes the changes of some records from the history. It does not change the records themselves.
//!
//! History rows are written without a grant of their own, so the storage would refuse a transaction's write to one.
//! They are changed by conditional writes instead.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::time::Duration;

use bytes::Bytes;
use prost::Message;
use storage::{Backend, BackendError, ConditionalWrite, RecordWrite, Stored, TableId};

use super::list::Cursor;
use super::write::operator_and_reason;
use crate::cache::timeouts::Awaited;
use crate::collections::{Collections, OperatorWrite};
use crate::error::Error;
use crate::history::{Position, Row, RowChange, RowKey};
use crate::key::Key;
use crate::key_codec::hex;
use crate::record::Record;
use crate::scan;
use crate::table::catalog::Catalog;
use crate::tx::{Attempt, CacheHandle, Options, RUN_TIMEOUT};

/// A commit ends at this many rows, or once it has this many bytes.
const BATCH_ROWS_MAX: usize = 128;
const BATCH_BYTES_MAX: usize = 4 * 1024 * 1024;
/// The pause after a batch whose rows were all locked or changed.
const RETRY_DELAY: Duration = Duration::from_millis(20);
/// A row's key ends with the number of its part.
const PART_BYTES: usize = size_of::<u32>();

/// Selects records, or entries of collections, by table and encoded key.
pub(crate) type Selector<'a> = &'a (dyn Fn(TableId, &[u8]) -> bool + Sync);

/// One pass over the history.
pub(crate) struct Erasure<'a> {
    pub cache: &'a CacheHandle,
    pub backend: &'a dyn Backend,
    pub catalog: &'a Catalog,
    pub collections: &'a Collections,
    pub selector: Selector<'a>,
}

#[derive(Default)]
struct Found {
    /// The keys of the rows to rewrite, each with whether its transaction changed a selected record.
    rows: BTreeMap<Bytes, bool>,
    /// The latest change of each selected record.
    latest: BTreeMap<(TableId, Vec<u8>), Position>,
}

impl Erasure<'_> {
    pub async fn run(&self) -> Result<(), Error> {
        self.clear_operator_writes().await?;
        let found = self.find().await?;
        // The stored records must be at least as new as the changes that were found.
        scan::apply_logs(self.cache).await?;
        let mut pending: Vec<_> = found.rows.keys().cloned().collect();
        while !pending.is_empty() {
            let before = pending.len();
            let progress = async {
                loop {
                    self.rewrite_batch(&found, &mut pending).await?;
                    if pending.len() < before {
                        return Ok::<(), Error>(());
                    }
                    tokio::time::sleep(RETRY_DELAY).await;
                }
            };
            let Ok(rewritten) = tokio::time::timeout(RUN_TIMEOUT.into(), progress).await else {
                self.cache.report_timeout(
                    RUN_TIMEOUT,
                    &Awaited::Other("the storage to rewrite an erasure's history"),
                );
                return Err(Error::Timeout(RUN_TIMEOUT));
            };
            rewritten?;
        }
        Ok(())
    }

    /// Each collection has a record with a copy of the entry that an operator wrote last.
    async fn clear_operator_writes(&self) -> Result<(), Error> {
        let Some(writes) = self.collections.operator_writes.get() else { return Ok(()) };
        let ids: Vec<_> = self.collections.open.lock().keys().map(|id| id.0).collect();
        let mut attempt = Attempt::new(self.cache.clone(), Options::default());
        let clear = attempt.run(|tx| {
            writes.prefetch(tx, &ids)?;
            for id in &ids {
                if writes.get(tx, id)?.is_some_and(|write| (self.selector)(TableId(*id), &write.key)) {
                    writes.remove(tx, id)?;
                }
            }
            Ok(())
        });
        clear.await
    }

    async fn find(&self) -> Result<Found, Error> {
        let mut found = Found::default();
        let mut cursor = Cursor::new(self.cache, Row::ID, Bound::Unbounded);
        // The rows of the current transaction so far, and whether it changed a selected record.
        let mut parts = Vec::<Bytes>::new();
        let mut is_selected = false;
        while let Some(rows) = cursor.next().await? {
            for (id, stored) in rows {
                let (key, row) = decode(&id, &stored)?;
                if parts.last().is_some_and(|last| !last.starts_with(&id[..id.len() - PART_BYTES])) {
                    parts.clear();
                    is_selected = false;
                }
                parts.push(id.clone());
                for change in row.changes.iter().filter(|change| self.selects(change)) {
                    let position = Position::of(&key, change);
                    let latest = found.latest.entry((change.table(), change.key.clone())).or_insert(position);
                    *latest = position.max(*latest);
                    is_selected = true;
                }
                if is_selected {
                    found.rows.extend(parts.iter().map(|id| (Bytes::copy_from_slice(id), true)));
                } else if row.changes.iter().any(|change| self.is_page(change)) {
                    found.rows.insert(id, false);
                }
            }
        }
        Ok(found)
    }

    fn selects(&self, change: &RowChange) -> bool {
        if change.table() != OperatorWrite::ID {
            return !self.is_page(change) && (self.selector)(change.table(), &change.key);
        }
        let write = change.value.as_deref().and_then(|value| OperatorWrite::decode(value).ok());
        let collection = <u32 as Key>::decode(&mut &change.key[..]);
        collection.zip(write).is_some_and(|(id, write)| (self.selector)(TableId(id), &write.key))
    }

    /// An operator's write to a collection records whole pages, which have the neighbouring entries too. No reader of
    /// the history uses them, so every erasure removes all of them.
    fn is_page(&self, change: &RowChange) -> bool {
        self.collections.open.lock().contains_key(&change.table())
    }

    /// Rewrites some pending rows. A row that another erasure has changed meanwhile stays pending.
    async fn rewrite_batch(&self, found: &Found, pending: &mut Vec<Bytes>) -> Result<(), Error> {
        let mut writes = Vec::new();
        let mut bytes = 0;
        for _ in 0..BATCH_ROWS_MAX {
            let Some(id) = pending.pop_if(|_| bytes < BATCH_BYTES_MAX) else { break };
            let Some(stored) = self.backend.load(Row::ID, &id).await? else { continue };
            let row = self.remainder(found, &id, &stored).await?;
            let guard = match row.encode_to_vec() {
                _ if row.changes.is_empty() => RecordWrite::remove(Row::ID, id),
                value if value == stored.value => continue,
                value => RecordWrite::put(Row::ID, id, value),
            };
            bytes += stored.value.len();
            writes.push(ConditionalWrite::new(guard, stored.version, stored.version + 1, Vec::new()));
        }
        if !writes.is_empty() {
            let applied = self.backend.apply_conditional(writes.clone()).await?;
            let refused = writes.into_iter().zip(applied).filter(|(_, is_applied)| !is_applied);
            pending.extend(refused.map(|(write, _)| write.guard.key));
        }
        Ok(())
    }

    /// Returns a row without the selected changes and the operator's reason for them.
    async fn remainder(&self, found: &Found, id: &Bytes, stored: &Stored) -> Result<Row, Error> {
        let (key, mut row) = decode(id, stored)?;
        let reason = operator_and_reason(&row.handler).filter(|_| found.rows[id]);
        let reason_bytes = reason.map(|(_, reason)| reason.len());
        row.handler.truncate(row.handler.len() - reason_bytes.unwrap_or(0));
        for change in std::mem::take(&mut row.changes) {
            let lacks_history = self.catalog.get(change.table()).is_some_and(|entry| !entry.info.history);
            let stays = if self.selects(&change) {
                !lacks_history && self.is_current(found, &key, &change).await?
            } else {
                // An operator's write also records the index entries that it changed.
                !(self.is_page(&change) || lacks_history && reason_bytes.is_some())
            };
            row.changes.extend(stays.then_some(change));
        }
        Ok(row)
    }

    /// Returns whether a change holds the value of an existing record, which a replay needs.
    async fn is_current(&self, found: &Found, key: &RowKey, change: &RowChange) -> Result<bool, Error> {
        if found.latest.get(&(change.table(), change.key.clone())) != Some(&Position::of(key, change)) {
            return Ok(false);
        }
        let stored = self.backend.load(change.table(), &change.key).await?;
        Ok(stored.is_some_and(|stored| change.value.as_deref() == Some(&stored.value[..])))
    }
}

fn decode(id: &[u8], stored: &Stored) -> Result<(RowKey, Row), Error> {
    let decoded = RowKey::decode(&mut &id[..]).zip(Row::decode(&stored.value[..]).ok());
    decoded.ok_or_else(|| Error::Storage(BackendError::Damaged { what: format!("history row {}", hex(id)) }))
}
