//! The records of a run: some hold coins that only move between them, and others are created and removed.
//! Half use group commit, and half are synchronous.

use std::collections::BTreeMap;
use std::sync::Arc;

use linkstead::sim::{CALLS_KEPT, StoredMatch, compare_stored};
use tables::cache::{Cache, arbiter_key};
use tables::sim::Wants;
use tables::{Error, Hold, Key, Mode, Record, Table, TableId, Tx};

use super::calls;
use super::dependents::Counters;
use super::indexes::{Badge, take_badge};

/// Coins in a table with group commit.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "purse", id = 1, key = u64, durability = "grouped")]
pub struct Purse {
    #[prost(int64, tag = "1")]
    pub coins: i64,
    /// The transaction that wrote the record.
    #[prost(uint64, tag = "2")]
    pub writer: u64,
}

/// Coins in a synchronous table.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "vault", id = 2, key = u64, durability = "sync")]
pub struct Vault {
    #[prost(int64, tag = "1")]
    pub coins: i64,
    #[prost(uint64, tag = "2")]
    pub writer: u64,
}

/// A counter in a provider's in-memory table.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "scratch", id = 3, key = u64, durability = "memory")]
pub struct Scratch {
    #[prost(int64, tag = "1")]
    pub coins: i64,
    #[prost(uint64, tag = "2")]
    pub writer: u64,
}

/// The lock record of a redirect partition. Its holder runs the partition's calls.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "turf", id = 4, key = u32, durability = "grouped")]
pub struct PartitionLock {}

/// The stored result of an exactly-once call, mirroring the provider's results table.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "done", id = 5, key = (u64, u32, u64), durability = "sync")]
pub struct Done {
    #[prost(uint64, tag = "1")]
    pub request: u64,
    #[prost(uint64, tag = "2")]
    pub digest: u64,
    #[prost(uint64, tag = "3")]
    pub epoch: u64,
    /// The transaction that executed the call.
    #[prost(uint64, tag = "4")]
    pub run: u64,
}

/// Coins and writer of a record.
pub type Seen = Option<(i64, u64)>;

/// Describes one record of the run.
#[derive(Debug)]
pub struct Info {
    pub table: TableId,
    pub bytes: Vec<u8>,
    pub record: u128,
    pub sync: bool,
    /// Its coins only move, and it is never removed.
    pub money: bool,
}

/// All records of a run.
#[derive(Debug)]
pub struct Keys {
    pub all: Vec<Info>,
    by_record: BTreeMap<u128, usize>,
}

impl Keys {
    pub fn new(count: usize) -> Self {
        let info = |at: usize| {
            let (table, sync) = if is_vault(at) { (Vault::ID, true) } else { (Purse::ID, false) };
            let mut bytes = Vec::new();
            (at as u64).encode(&mut bytes);
            let record = base::hash::wide(&arbiter_key(table, &bytes));
            Info { table, bytes, record, sync, money: is_money(at, count) }
        };
        let all: Vec<Info> = (0..count).map(info).collect();
        let by_record = all.iter().enumerate().map(|(at, info)| (info.record, at)).collect();
        Self { all, by_record }
    }

    pub fn of_record(&self, record: u128) -> Option<usize> {
        self.by_record.get(&record).copied()
    }

    pub fn of_bytes(&self, table: TableId, bytes: &[u8]) -> Option<usize> {
        self.all.iter().position(|info| info.table == table && info.bytes == bytes)
    }

    /// Returns the record that calls of a hash change.
    pub fn called(&self, hash: u32) -> usize {
        let others = (0..self.all.len()).filter(|at| !self.all[*at].money);
        others.clone().nth(hash as usize % others.count().max(1)).unwrap_or_default()
    }

    pub fn money(&self) -> Vec<usize> {
        (0..self.all.len()).filter(|at| self.all[*at].money).collect()
    }
}

fn is_vault(at: usize) -> bool {
    at % 2 == 1
}

/// At least two, so that something can move.
fn is_money(at: usize, count: usize) -> bool {
    count >= 2 && at < (count / 2).max(2)
}

/// The tables of one provider.
pub struct Tables {
    purses: Table<u64, Purse>,
    vaults: Table<u64, Vault>,
    scratches: Table<u64, Scratch>,
    locks: Table<u32, PartitionLock>,
    dones: Table<(u64, u32, u64), Done>,
    /// Present if the run has indexes.
    pub badges: Option<Table<u64, Badge>>,
    /// Present if the run has dependent records.
    pub counters: Option<Counters>,
}

/// An exactly-once call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Once {
    pub call: u64,
    /// The caller's transaction number for the partition.
    pub request: u64,
    pub from: super::messages::ProcessId,
    pub group: u32,
}

impl std::fmt::Debug for Tables {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Tables").finish_non_exhaustive()
    }
}

impl Tables {
    pub fn new(cache: &Arc<Cache>) -> Self {
        use tables::sim::table;
        Self {
            purses: table(cache),
            vaults: table(cache),
            scratches: table(cache),
            locks: table(cache),
            dones: table(cache),
            badges: None,
            counters: None,
        }
    }

    /// Holds the partition of a hash, if this provider has it exclusively.
    pub fn try_hold(&self, hash: u32) -> Option<Hold> {
        self.locks.try_hold(&calls::group(hash).group)
    }

    /// Returns the acquires needed to hold the partition.
    pub fn want_hold(&self, hash: u32) -> Wants {
        let cell = tables::sim::cell(&self.locks, &calls::group(hash).group);
        cell.into_iter().map(|cell| (cell, Mode::Modify)).collect()
    }

    /// Returns the transaction that already executed a call, if any. Uses the provider's comparison.
    pub fn done(&self, tx: &mut Tx, once: Once) -> Result<Option<u64>, Error> {
        let Some(done) = self.dones.get(tx, &dedup_key(once))? else { return Ok(None) };
        let there = (done.epoch, done.request, done.digest);
        match compare_stored(there, (once.from.life, once.request, digest(once))) {
            StoredMatch::Earlier => Ok(None),
            StoredMatch::Its => Ok(Some(done.run)),
            stands => Err(Error::Panicked(format!("{stands:?}"))),
        }
    }

    pub fn put_done(&self, tx: &mut Tx, once: Once, run: u64) -> Result<(), Error> {
        let (request, epoch) = (once.request, once.from.life);
        self.dones.put(tx, &dedup_key(once), Done { request, digest: digest(once), epoch, run })
    }

    pub fn get(&self, tx: &mut Tx, at: usize) -> Result<Seen, Error> {
        let key = at as u64;
        Ok(if is_vault(at) {
            self.vaults.get(tx, &key)?.map(|vault| (vault.coins, vault.writer))
        } else {
            self.purses.get(tx, &key)?.map(|purse| (purse.coins, purse.writer))
        })
    }

    /// Writes a record.
    pub fn put(&self, tx: &mut Tx, at: usize, coins: i64, writer: u64) -> Result<(), Error> {
        let key = at as u64;
        if let Some(counters) = &self.counters {
            counters.count_write(tx, key)?;
        }
        if let Some(badges) = &self.badges {
            take_badge(badges, tx, key, coins)?;
        }
        if is_vault(at) {
            self.vaults.put(tx, &key, Vault { coins, writer })
        } else {
            self.purses.put(tx, &key, Purse { coins, writer })
        }
    }

    pub fn remove(&self, tx: &mut Tx, at: usize) -> Result<bool, Error> {
        let key = at as u64;
        if is_vault(at) { self.vaults.remove(tx, &key) } else { self.purses.remove(tx, &key) }
    }

    /// Prefetches records for writing.
    pub fn prefetch_mut(&self, tx: &mut Tx, all: &[usize]) -> Result<(), Error> {
        let of = |vault| -> Vec<u64> {
            all.iter().filter(|at| is_vault(**at) == vault).map(|at| *at as u64).collect()
        };
        let vaults = self.vaults.prefetch_mut(tx, &of(true));
        self.purses.prefetch_mut(tx, &of(false))?;
        vaults
    }

    /// Increments the in-memory counter and returns its value.
    pub fn scratch(&self, tx: &mut Tx) -> Result<i64, Error> {
        let scratch = self.scratches.get_or_default(tx, &0)?;
        scratch.coins += 1;
        Ok(scratch.coins)
    }
}

fn dedup_key(once: Once) -> (u64, u32, u64) {
    (once.from.who as u64, once.group, once.request % CALLS_KEPT)
}

fn digest(once: Once) -> u64 {
    base::hash::mix(once.call)
}

/// Decodes a stored record.
pub fn read(info: &Info, bytes: &[u8]) -> Seen {
    use prost::Message;
    if info.sync {
        Vault::decode(bytes).ok().map(|vault| (vault.coins, vault.writer))
    } else {
        Purse::decode(bytes).ok().map(|purse| (purse.coins, purse.writer))
    }
}

pub fn write(info: &Info, coins: i64, writer: u64) -> bytes::Bytes {
    use prost::Message;
    if info.sync {
        Vault { coins, writer }.encode_to_vec().into()
    } else {
        Purse { coins, writer }.encode_to_vec().into()
    }
}
