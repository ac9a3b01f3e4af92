//! Mutual exclusion per group. The hash ring chooses a group's owner, and the global cache excludes all
//! others: while a call runs, this provider holds the group's lock record. Two providers therefore never
//! serve one group, even while their views of the ring differ.

use std::time::Duration;

use tables::{Hold, Record, Table};

/// The lock record of one group of a module. It is only held, never written.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "_owner", id = 0xF000_0007, key = (i64, u32), durability = "grouped")]
pub(crate) struct Owner {}

/// Identifies a group of a module, together with the group count.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GroupId {
    /// The module id.
    pub module: i32,
    /// The number of groups.
    pub groups: u32,
    /// The group's index.
    pub group: u32,
}

impl GroupId {
    fn key(self) -> (i64, u32) {
        ((i64::from(self.module) << 32) | i64::from(self.groups), self.group)
    }
}

/// The group locks, granted by the global cache.
#[derive(Debug, Clone)]
pub(crate) struct Owners(Table<(i64, u32), Owner>);

impl Owners {
    pub fn new(table: Table<(i64, u32), Owner>) -> Self {
        Self(table)
    }

    /// Locks a group without waiting, if this provider already has it exclusively.
    pub fn try_hold(&self, partition: GroupId) -> Option<Hold> {
        self.0.try_hold(&partition.key())
    }

    /// Waits until no other provider runs a call of the group.
    pub async fn hold(&self, partition: GroupId, timeout: Duration) -> Result<Hold, tables::Error> {
        self.0.hold(&partition.key(), timeout).await
    }
}
