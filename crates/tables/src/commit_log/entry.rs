//! The stored format of commit logs.
//!
//! A key is the node's name, a zero byte, and a [`Position`] as three big-endian numbers. The values of one session,
//! joined in key order, are a protobuf list of changes. A large batch is therefore cut into entries at any byte.

use base::{Epoch, Fence, NodeId};
use bytes::Bytes;
use prost::Message;
use storage::{Change, Granted, TableId};

use crate::cell::DEPENDENT;

/// The table that holds the entries of all commit logs.
pub const TABLE: TableId = storage::COMMIT_LOG_TABLE;

/// Maximum size of an entry's value.
const ENTRY_BYTES_MAX: usize = 256 * 1024;

/// The place of an entry in its node's log. Numbers start at 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(crate) struct Position {
    pub fence: Fence,
    pub number: u64,
}

/// An entry that was read from the storage.
pub(crate) struct Entry {
    pub position: Position,
    pub value: Bytes,
}

#[derive(Message)]
struct StoredChanges {
    #[prost(message, repeated, tag = "1")]
    changes: Vec<StoredChange>,
}

#[derive(Message)]
struct StoredChange {
    #[prost(uint32, tag = "1")]
    table: u32,
    #[prost(bytes = "bytes", tag = "2")]
    key: Bytes,
    /// The grant's number. Its epoch is that of the entry's fence. A dependent record has `u64::MAX`.
    #[prost(uint64, tag = "3")]
    seq: u64,
    #[prost(uint64, tag = "4")]
    version: u64,
    #[prost(bytes = "bytes", optional, tag = "5")]
    value: Option<Bytes>,
}

impl Position {
    /// Returns the position after every entry of a session.
    pub fn end_of(fence: Fence) -> Self {
        Self { fence, number: u64::MAX }
    }

    pub fn key(self, node: &NodeId) -> Bytes {
        let numbers = [self.fence.epoch.0, self.fence.session, self.number].map(u64::to_be_bytes);
        [node.as_str().as_bytes(), &[0], numbers.as_flattened()].concat().into()
    }

    /// Returns `None` if the key is not in the log of `node`.
    pub fn of_key(node: &NodeId, key: &[u8]) -> Option<Self> {
        let numbers = key.strip_prefix(node.as_str().as_bytes())?.strip_prefix(&[0])?;
        let (&[epoch, session, number], []) = numbers.as_chunks() else { return None };
        let fence = Fence::new(Epoch(u64::from_be_bytes(epoch)), u64::from_be_bytes(session));
        Some(Self { fence, number: u64::from_be_bytes(number) })
    }

    /// Returns the change that writes or removes the entry at this position.
    pub fn change(self, node: &NodeId, value: Option<Bytes>) -> Change {
        Change { table: TABLE, key: self.key(node), granted: Granted::default(), version: 1, value }
    }
}

/// Returns the values of the entries that hold these changes.
pub(crate) fn encode(changes: impl Iterator<Item = Change>) -> Vec<Bytes> {
    let changes = changes.map(|Change { table, key, granted, version, value }| StoredChange {
        table: table.0,
        key,
        seq: if granted == DEPENDENT { u64::MAX } else { granted.seq },
        version,
        value,
    });
    let bytes = Bytes::from(StoredChanges { changes: changes.collect() }.encode_to_vec());
    bytes.chunks(ENTRY_BYTES_MAX).map(|value| bytes.slice_ref(value)).collect()
}

/// Returns the last change of each record in these entries, sorted by table and key.
pub(crate) fn decode(entries: &[Entry]) -> Result<Vec<Change>, prost::DecodeError> {
    let mut changes = Vec::new();
    for session in entries.chunk_by(|a, b| a.position.fence == b.position.fence) {
        let epoch = session[0].position.fence.epoch;
        let values: Vec<&[u8]> = session.iter().map(|entry| &entry.value[..]).collect();
        let stored = StoredChanges::decode(Bytes::from(values.concat()))?.changes;
        changes.extend(stored.into_iter().map(|StoredChange { table, key, seq, version, value }| Change {
            table: TableId(table),
            key,
            granted: if seq == u64::MAX { DEPENDENT } else { Granted { epoch, seq } },
            version,
            value,
        }));
    }
    // The sort is stable, and the first of equal keys remains.
    changes.reverse();
    changes.sort_by(|a, b| (a.table, &a.key).cmp(&(b.table, &b.key)));
    changes.dedup_by(|a, b| a.table == b.table && a.key == b.key);
    Ok(changes)
}
