//! The shared storage: the `tables::backend` contract over a map. It validates batches as `Local` does, and
//! it can be slow, fail, or report a failure after applying a batch.

use std::collections::BTreeMap;
use std::ops::Bound;

use base::{Fence, Mono, NodeId, Span};
use bytes::Bytes;
use servers::Rng;
use store::StoreError;
use tables::TableId;
use tables::backend::{Applied, BackendError, Batch, Csn, Stored};

use super::keys::{Keys, write};

/// The writer of the initial records.
pub const FOUNDER: u64 = 0;
/// The initial coins of a record.
pub const COINS: i64 = 1_000;

/// A temporary storage fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StorageFault {
    /// Operations take up to this long.
    Slow(Span),
    /// Operations fail without effect, for one provider or for all.
    Refuses(Option<usize>),
    /// Operations take effect but report a failure.
    Forgets,
}

/// The simulated storage.
#[derive(Debug, Default)]
pub struct Storage {
    records: BTreeMap<(TableId, Bytes), Stored>,
    fences: BTreeMap<Option<NodeId>, Fence>,
    pub schema: (u64, Bytes),
    pub marks: BTreeMap<NodeId, (Fence, Csn)>,
    trouble: Vec<(StorageFault, Mono)>,
}

impl Storage {
    pub fn new(keys: &Keys) -> Self {
        let mut storage = Self::default();
        for info in keys.all.iter().filter(|info| info.money) {
            let value = write(info, COINS, FOUNDER);
            let stored = Stored { granted: Default::default(), version: 1, value };
            storage.records.insert((info.table, Bytes::copy_from_slice(&info.bytes)), stored);
        }
        storage
    }

    pub fn get(&self, table: TableId, key: &[u8]) -> Option<&Stored> {
        self.records.get(&(table, Bytes::copy_from_slice(key)))
    }

    /// Returns the rows of a table from `from` on.
    pub fn scan(&self, table: TableId, from: Bound<Bytes>) -> impl Iterator<Item = (Bytes, Stored)> {
        let rows = self.records.range((from.map(|key| (table, key)), Bound::Unbounded));
        rows.filter(move |((of, _), _)| *of == table).map(|((_, key), row)| (key.clone(), row.clone()))
    }

    /// Counts the entries of all commit logs.
    pub fn log_entries(&self) -> usize {
        self.scan(tables::commit_log::TABLE, Bound::Included(Bytes::new())).count()
    }

    /// Returns the node's minimum fencing token.
    pub fn fence(&self, node: &NodeId) -> Fence {
        let of = |who: &Option<NodeId>| self.fences.get(who).copied().unwrap_or_default();
        of(&Some(node.clone())).max(of(&None))
    }

    pub fn raise(&mut self, node: Option<NodeId>, below: Fence) {
        let fence = self.fences.entry(node).or_default();
        *fence = (*fence).max(below);
    }

    pub fn apply(&mut self, batch: &Batch) -> Result<Applied, BackendError> {
        let mark = self.marks.get(&batch.node).copied();
        let below = self.fence(&batch.node).max(mark.map(|(fence, _)| fence).unwrap_or_default());
        if !below.admits(batch.fence) {
            return Err(BackendError::Fenced { node: batch.node.clone(), fence: batch.fence, below });
        }
        if let Some((_, durable)) = mark.filter(|(fence, _)| *fence == batch.fence) {
            if batch.last <= durable {
                return Ok(Applied::Before);
            }
            if batch.first != Csn(durable.0 + 1) {
                return Err(BackendError::Order { first: batch.first, last: batch.last, durable });
            }
        }
        for change in &batch.changes {
            let stored = self.get(change.table, &change.key).map(|stored| stored.granted);
            if let Some(stored) = stored.filter(|stored| *stored > change.granted) {
                let (table, granted) = (change.table, change.granted);
                return Err(BackendError::Superseded { table, granted, stored });
            }
        }
        self.marks.insert(batch.node.clone(), (batch.fence, batch.last));
        for change in &batch.changes {
            let key = (change.table, change.key.clone());
            match &change.value {
                Some(value) => {
                    let (granted, version) = (change.granted, change.version);
                    self.records.insert(key, Stored { granted, version, value: value.clone() });
                }
                None => drop(self.records.remove(&key)),
            }
        }
        Ok(Applied::Now)
    }

    pub fn trouble(&mut self, trouble: StorageFault, until: Mono) {
        self.trouble.push((trouble, until));
    }

    pub fn heal(&mut self) {
        self.trouble.clear();
    }

    /// Draws the latency of the next operation.
    pub fn takes(&mut self, now: Mono, rng: &mut Rng) -> Span {
        self.trouble.retain(|(_, until)| *until > now);
        let slow = self.trouble.iter().find_map(|(trouble, _)| match trouble {
            StorageFault::Slow(most) => Some(*most),
            _ => None,
        });
        match slow {
            Some(most) => Span(rng.below(most.0)),
            None => Span::micros(rng.between(100, 3_000)),
        }
    }

    /// Returns whether this provider's operations currently fail.
    pub fn refuses(&self, now: Mono, who: usize) -> bool {
        let refuses = |(trouble, until): &(StorageFault, Mono)| match trouble {
            StorageFault::Refuses(whom) => *until > now && whom.is_none_or(|whom| whom == who),
            _ => false,
        };
        self.trouble.iter().any(refuses)
    }

    /// Returns whether successful operations currently report a failure.
    pub fn forgets(&self, now: Mono) -> bool {
        self.trouble.iter().any(|(trouble, until)| *until > now && *trouble == StorageFault::Forgets)
    }
}

pub fn failure() -> BackendError {
    BackendError::Storage(StoreError::Failed("a planned failure".to_owned()))
}
