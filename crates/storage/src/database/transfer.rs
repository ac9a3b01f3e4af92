//! Database export and import in the key-value layout of a local store, so that an export of either can be
//! imported into the other.

use std::ops::Bound;

use base::{Epoch, Fence, NodeId};
use bytes::Bytes;

use super::Database;
use super::driver::Writer;
use crate::error::FailureKind;
use crate::{Backend, BackendError, Batch, Change, Csn, TableId, UNFINISHED, layout};

/// Records per read page and per write batch, and the size at which a batch is written.
const PAGE: usize = 1_000;
const BATCH_BYTES: usize = 4 * 1024 * 1024;
/// The node name under which an import writes.
const NODE: &str = "import";

impl Database {
    /// Calls `each` with every key and value. There must be no concurrent writers.
    pub async fn export<E: From<BackendError>>(
        &self,
        mut each: impl FnMut(&[u8], &[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        for Writer { node, below, durable } in self.writers().await? {
            if node.as_ref().is_some_and(|node| node.as_str() == NODE) {
                // Skip the bookkeeping row of an earlier import.
                continue;
            }
            if below != Fence::default() {
                each(&layout::fence(node.as_ref()), &layout::write_fence(below))?;
            }
            if let (Some(node), Some((fence, csn))) = (&node, durable) {
                each(&layout::watermark(node), &layout::write_watermark(fence, csn))?;
            }
        }
        // An export writes nothing, so it needs neither write privileges nor a standby.
        let (revision, schema) = self.peek_schema().await?;
        if revision > 0 {
            each(layout::SCHEMA, &layout::write_schema(revision, &schema))?;
        }
        for table in self.tables().await? {
            let mut last = None::<Bytes>;
            loop {
                let from = last.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
                let page = self.scan(table, from, PAGE).await?;
                for (key, stored) in &page {
                    let value = layout::write_record(stored.granted, stored.version, &stored.value);
                    each(&layout::record(table, key), &value)?;
                }
                match page.last() {
                    Some((key, _)) if page.len() == PAGE => last = Some(key.clone()),
                    _ => break,
                }
            }
        }
        Ok(())
    }

    /// Starts an import.
    ///
    /// # Errors
    ///
    /// Fails if the database is not empty.
    pub async fn import(&self) -> Result<Import<'_>, BackendError> {
        let (revision, schema) = self.schema().await?;
        let written = self.writers().await?.into_iter().any(|writer| writer.node.is_some());
        if revision > 0 || written || !self.tables().await?.is_empty() {
            let what = if *schema == *UNFINISHED { "an unfinished import" } else { "records" };
            let text = format!(
                "it already contains {what}; import into an empty database that no provider has used"
            );
            return Err(BackendError::Database { trouble: FailureKind::Setting, text });
        }
        if !self.register(0, Bytes::from_static(UNFINISHED)).await? {
            let text = "another process has started to use it".to_owned();
            return Err(BackendError::Database { trouble: FailureKind::Setting, text });
        }
        let (node, batch) = (node()?, Vec::new());
        Ok(Import {
            to: self,
            node,
            csn: 0,
            batch,
            bytes: 0,
            fences: Vec::new(),
            durable: Vec::new(),
            schema: None,
        })
    }
}

fn node() -> Result<NodeId, BackendError> {
    NodeId::new(NODE).map_err(|error| BackendError::Bounds { what: error.to_string() })
}

/// An import in progress. Providers cannot use the database until it has [ended](Self::end).
#[derive(Debug)]
pub struct Import<'a> {
    to: &'a Database,
    node: NodeId,
    csn: u64,
    batch: Vec<Change>,
    bytes: usize,
    fences: Vec<(Option<NodeId>, Fence)>,
    durable: Vec<(NodeId, Fence, Csn)>,
    schema: Option<Bytes>,
}

impl Import<'_> {
    /// Imports one key and its value.
    ///
    /// # Errors
    ///
    /// Fails if the key does not belong to a record storage.
    pub async fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), BackendError> {
        let foreign = || BackendError::Damaged {
            what: "the export has a key that does not belong to a record storage".to_owned(),
        };
        let named = |bytes: &[u8]| {
            let text = std::str::from_utf8(bytes).ok();
            text.and_then(|text| NodeId::new(text).ok()).ok_or_else(foreign)
        };
        let (kind, rest) = key.split_first().ok_or_else(foreign)?;
        match kind {
            b'r' => {
                let (table, key) = rest.split_first_chunk().ok_or_else(foreign)?;
                let stored = layout::read_record(&Bytes::copy_from_slice(value))?;
                self.bytes += value.len();
                self.batch.push(Change {
                    table: TableId(u32::from_be_bytes(*table)),
                    key: Bytes::copy_from_slice(key),
                    granted: stored.granted,
                    version: stored.version,
                    value: Some(stored.value),
                });
                if self.batch.len() >= PAGE || self.bytes >= BATCH_BYTES {
                    self.write().await?;
                }
            }
            b'f' => {
                let node = if rest.is_empty() { None } else { Some(named(rest)?) };
                self.fences.push((node, layout::read_fence(value)?));
            }
            b'w' => {
                let (fence, csn) = layout::read_watermark(value)?;
                self.durable.push((named(rest)?, fence, csn));
            }
            b's' if rest.is_empty() => {
                let (_, schema) = layout::read_schema(Some(&Bytes::copy_from_slice(value)))?;
                self.schema = Some(schema);
            }
            _ => return Err(foreign()),
        }
        Ok(())
    }

    async fn write(&mut self) -> Result<(), BackendError> {
        let (changes, csn) = (std::mem::take(&mut self.batch), Csn(self.csn + 1));
        let (node, fence) = (self.node.clone(), Fence::new(Epoch(1), 1));
        self.to.apply(Batch { node, fence, first: csn, last: csn, changes }).await?;
        (self.csn, self.bytes) = (csn.0, 0);
        Ok(())
    }

    /// Completes the import, after which providers can use the database.
    pub async fn end(mut self) -> Result<(), BackendError> {
        if !self.batch.is_empty() {
            self.write().await?;
        }
        for (node, fence, csn) in self.durable {
            self.to.apply(Batch { node, fence, first: csn, last: csn, changes: Vec::new() }).await?;
        }
        // The global fence goes last, because it would block the import's own writes.
        self.fences.sort_by_key(|(node, _)| node.is_none());
        for (node, below) in self.fences {
            self.to.raise_fence(node, below).await?;
        }
        self.to.register(1, self.schema.unwrap_or_default()).await?;
        Ok(())
    }
}
