//! Dependent records that are read and rewritten with each record. A counter is the sum of its ordinary records, so a
//! stale read, a lost write or a late one shows in the storage. Its parent never has a row.

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use prost::Message;
use tables::cache::Cache;
use tables::{Dependents, Error, Record, Table, TableId, Tx};

use super::storage::Storage;

/// Few, so that transactions on different records share a counter.
pub const COUNTERS: u64 = 2;

/// The number of writes of the record at this position.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "writes", id = 7, key = u64, durability = "grouped")]
struct Writes {
    #[prost(uint64, tag = "1")]
    count: u64,
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "counter", id = 8, key = u64, durability = "grouped")]
struct Counter {
    #[prost(uint64, tag = "1")]
    count: u64,
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "parent", id = 9, key = u64, durability = "grouped")]
struct Parent {}

pub struct Counters {
    writes: Table<u64, Writes>,
    counters: Dependents<u64, Counter>,
}

impl Counters {
    pub fn new(cache: &Arc<Cache>) -> Self {
        let counters = tables::sim::dependents::<Counter, Parent>(cache, |key| Some(*key));
        Self { writes: tables::sim::table(cache), counters }
    }

    pub fn count_write(&self, tx: &mut Tx, key: u64) -> Result<(), Error> {
        let writes = self.writes.get_or_default(tx, &key).map(|writes| writes.count += 1);
        let counter = self.counters.get(tx, &(key % COUNTERS))?.unwrap_or_default();
        writes.and(self.counters.put(tx, &(key % COUNTERS), Counter { count: counter.count + 1 }))
    }
}

/// Sends all three tables to the commit log, whose write-back then keeps their rows consistent.
pub fn defer(cache: &Cache) {
    for table in [Writes::ID, Counter::ID, Parent::ID] {
        tables::sim::defer(cache, table);
    }
}

/// Returns the number of counted writes, or the difference between the two tables.
pub fn check(storage: &Storage) -> Result<u64, String> {
    let sum = |table: TableId| -> u64 {
        let rows = storage.scan(table, Bound::Included(Bytes::new()));
        rows.map(|(_, row)| Counter::decode(row.value).map_or(0, |it| it.count)).sum()
    };

    match (sum(Writes::ID), sum(Counter::ID)) {
        (writes, counted) if writes == counted => Ok(writes),
        (writes, counted) => Err(format!("{writes} writes are counted as {counted}")),
    }
}
