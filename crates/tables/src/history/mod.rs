//! What has happened to the tables whose history is kept: for each transaction that changed them one row, written in the same
//! batch as what it changed, so that both are there or neither.
//!
//! | module | is |
//! |---|---|
//! | [`line`] | a transaction's row before it is written |
//! | [`replay`] | from rows, in any order, to what the tables hold |
//!
//! A row stands under the time at which it was written, which is there to be looked up and decides nothing: what came after
//! what in one record is said by the grant under which it was changed, and under one grant by the transactions' numbers.

pub mod line;
pub mod replay;

use base::{Epoch, Fence, NodeId};
use redirect_macros::{Record, Shape};

use crate::backend::{Granted, TableId};

pub use replay::Replay;

/// When a row was written, in milliseconds of the wall clock; by which provider; its fence; and the transaction's number in
/// its session, with the number of the part if it takes several.
pub type RowKey = (u64, NodeId, (u64, u64), (u64, u32));

/// What one transaction has changed, or a part of it.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "crate", table = "_history", id = 0xF000_0010, key = RowKey, durability = "sync")]
pub struct Row {
    /// On whose behalf: an account, or empty.
    #[prost(string, tag = "1")]
    pub account: String,
    /// By which handler, as `Module.handler`; or empty.
    #[prost(string, tag = "2")]
    pub handler: String,
    #[prost(message, repeated, tag = "3")]
    pub changes: Vec<RowChange>,
}

/// One record that it has changed.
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
    /// What it was after it; nothing: it was removed.
    #[prost(bytes = "vec", optional, tag = "5")]
    pub value: Option<Vec<u8>>,
}

/// On whose behalf a transaction is made.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct By {
    pub account: String,
    pub handler: String,
}

/// What came when, of one record: a later change has a larger one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    pub granted: Granted,
    pub fence: Fence,
    pub number: u64,
}

impl Place {
    /// Of a change in a row.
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
