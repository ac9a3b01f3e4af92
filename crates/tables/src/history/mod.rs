//! The change history of tables that enable it. Each transaction writes one row, in the same atomic batch as
//! its changes. An operator's write has a row in any table.
//!
//! | module | purpose |
//! |---|---|
//! | [`line`](mod@line) | a transaction's row before it is written |
//! | [`replay`] | rebuilds table contents from rows in any order |
//!
//! Rows are keyed by write time, for lookup only. The changes to a record are ordered by grant, and within a
//! grant by transaction number.

pub mod line;
pub mod replay;

use base::{Epoch, Fence, NodeId};
use redirect_macros::{Record, Shape};
use storage::{Granted, TableId};

pub use replay::Replay;

/// A row's key: wall-clock write time in milliseconds, provider, fence, and the transaction's number in its
/// session with the part number.
pub type RowKey = (u64, NodeId, (u64, u64), (u64, u32));

/// The changes of one transaction, or a part of them.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "crate", table = "_history", id = 0xF000_0010, key = RowKey, durability = "sync")]
pub struct Row {
    /// The acting account, or empty.
    #[prost(string, tag = "1")]
    pub account: String,
    /// The handler as `Module.handler`, or empty. An operator's write has `operator NAME set: REASON` or
    /// `operator NAME delete: REASON`.
    #[prost(string, tag = "2")]
    pub handler: String,
    #[prost(message, repeated, tag = "3")]
    pub changes: Vec<RowChange>,
}

/// One changed record.
#[derive(Clone, PartialEq, prost::Message, Shape)]
#[record(crate = "crate")]
pub struct RowChange {
    #[prost(fixed32, tag = "1")]
    pub table: u32,
    #[prost(bytes = "vec", tag = "2")]
    pub key: Vec<u8>,
    /// The grant under which it was changed.
    #[prost(fixed64, tag = "3")]
    pub epoch: u64,
    #[prost(fixed64, tag = "4")]
    pub seq: u64,
    /// The new value, or `None` if the record was removed.
    #[prost(bytes = "vec", optional, tag = "5")]
    pub value: Option<Vec<u8>>,
}

/// On whose behalf a transaction is made.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct By {
    pub account: String,
    pub handler: String,
}

/// The position of a change in one record's history. Later changes compare greater.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    pub granted: Granted,
    pub fence: Fence,
    pub number: u64,
}

impl Position {
    /// Returns the position of a change in a row.
    pub fn of(key: &RowKey, change: &RowChange) -> Self {
        let (_, _, (epoch, session), (number, _)) = *key;
        let granted = Granted { epoch: Epoch(change.epoch), seq: change.seq };
        Self { granted, fence: Fence::new(Epoch(epoch), session), number }
    }
}

impl RowChange {
    pub fn table(&self) -> TableId {
        TableId(self.table)
    }
}
