//! A transaction's history entry before it is written. It is built under the record locks and encoded by the
//! flusher.

use base::{Fence, NodeId};
use prost::Message;
use storage::{Change, Granted, RECORD_BYTES_MAX, TableId};

use super::{By, Row, RowChange, RowKey};
use crate::cell::{Cell, Written};
use crate::key::Key;
use crate::record::Record;

/// Size at which an entry is split into another row. A single change may exceed it.
const PART_BYTES_MAX: usize = RECORD_BYTES_MAX / 2;

/// A record that the transaction has changed.
#[derive(Clone)]
pub struct PendingChange {
    table: TableId,
    key: Box<[u8]>,
    granted: Granted,
    written: Written,
}

impl PendingChange {
    /// Captures the cell's state after the commit.
    pub fn of(cell: &Cell) -> Self {
        let (table, granted, written) = (cell.shelf.meta().id, cell.granted(), cell.written());
        Self { table, key: cell.key.clone(), granted, written }
    }

    fn row(&self) -> RowChange {
        RowChange {
            table: self.table.0,
            key: self.key.to_vec(),
            epoch: self.granted.epoch.0,
            seq: self.granted.seq,
            value: self.written.bytes().map(Vec::from),
        }
    }
}

/// One transaction's unwritten history entry.
#[derive(Clone)]
pub struct PendingRow {
    /// The transaction's number in its session, consistent with each record's change order.
    pub number: u64,
    pub by: By,
    pub changes: Vec<PendingChange>,
}

impl std::fmt::Debug for PendingRow {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Line").field("number", &self.number).finish_non_exhaustive()
    }
}

impl PendingRow {
    /// Encodes the entry as rows of a batch written at `unix_ms`.
    pub fn rows(&self, node: &NodeId, fence: Fence, unix_ms: u64, out: &mut Vec<Change>) {
        let mut row = self.empty();
        let (mut part, mut bytes) = (0, 0);
        for happened in &self.changes {
            let change = happened.row();
            let size = change.value.as_ref().map_or(0, Vec::len) + change.key.len();
            if bytes > 0 && bytes + size > PART_BYTES_MAX {
                out.push(self.change(node, fence, unix_ms, part, &std::mem::replace(&mut row, self.empty())));
                (part, bytes) = (part + 1, 0);
            }
            bytes += size;
            row.changes.push(change);
        }
        out.push(self.change(node, fence, unix_ms, part, &row));
    }

    fn empty(&self) -> Row {
        let By { account, handler } = self.by.clone();
        Row { account, handler, changes: Vec::new() }
    }

    fn change(&self, node: &NodeId, fence: Fence, unix_ms: u64, part: u32, row: &Row) -> Change {
        let key: RowKey = (unix_ms, node.clone(), (fence.epoch.0, fence.session), (self.number, part));
        let mut bytes = Vec::new();
        key.encode(&mut bytes);
        // Only this session writes these keys, so a second write is a retry of the same batch.
        let granted = Granted { epoch: fence.epoch, seq: self.number };
        let value = Some(row.encode_to_vec().into());
        Change { table: Row::ID, key: bytes.into(), granted, version: 1, value }
    }
}
