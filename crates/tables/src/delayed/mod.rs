//! Delayed removal of records.
//!
//! | record | key | value |
//! |---|---|---|
//! | `_removals` | the record's id at the global cache | its due time |
//! | `_removals_due` | due time and record id | its table, its key and its deadline in game time |
//! | `_clock` | a single key | the clock that due times refer to; see [`sweeper`] |
//!
//! All are changed in transactions, so concurrent sweepers are serialized by the records. A database starts
//! its sweeper when the first removal is scheduled in its process, or when it finds pending removals in the
//! storage.

mod advanced;
mod run;
pub mod sweeper;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use base::{NodeId, Span};
use net::InOrder;
use node::lock::Mutex;
use redirect_macros::Record;
use storage::TableId;
use tokio::sync::{Notify, watch};

use crate::auto_key::{AutoKey, Given};
use crate::error::Error;
use crate::game_clock::GameClock;
use crate::table::catalog::Catalog;
use crate::table::{Registrar, RemovalSchedule, Table};
use crate::tx::{CacheHandle, Tx};
use sweeper::{Known, Totals, due};

/// When a record is to be removed.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "crate", table = "_removals", id = 0xF000_0003, key = u128, durability = "grouped")]
pub(crate) struct Scheduled {
    /// 0 if no removal is scheduled.
    #[prost(fixed64, tag = "1")]
    pub due: u64,
}

/// The record to remove at a due time. It reads and writes the rows of `_removals_due` without their deadline
/// in game time.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "crate", table = "_removals_due", id = 0xF000_0004, key = (u64, u128), durability = "grouped")]
pub struct Due {
    #[prost(fixed32, tag = "1")]
    pub table: u32,
    #[prost(bytes = "vec", tag = "2")]
    pub key: Vec<u8>,
}

/// A whole row of `_removals_due`.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "crate", table = "_removals_due", id = 0xF000_0004, key = (u64, u128), durability = "grouped")]
struct DueRow {
    #[prost(fixed32, tag = "1")]
    table: u32,
    #[prost(bytes = "vec", tag = "2")]
    key: Vec<u8>,
    /// The deadline in game time, or 0 if it is unknown. It is used only after the game clock was advanced.
    #[prost(fixed64, tag = "3")]
    game_unix_micros: u64,
}

impl DueRow {
    fn is_reached(&self, game_unix_micros: u64) -> bool {
        (1..=game_unix_micros).contains(&self.game_unix_micros)
    }
}

/// The cluster's removal clock: milliseconds elapsed while a provider was advancing it.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "crate", table = "_clock", id = 0xF000_0005, key = u8, durability = "grouped")]
pub struct Counter {
    #[prost(fixed64, tag = "1")]
    pub elapsed_ms: u64,
    /// The unique id of the provider instance that advances the clock.
    #[prost(fixed64, tag = "2")]
    pub by: u64,
    #[prost(fixed64, tag = "3")]
    pub tick: u64,
    /// That provider's node, for diagnostics.
    #[prost(string, tag = "4")]
    pub node: String,
}

/// The removals of one database.
pub(crate) struct Delayed {
    cache_handle: CacheHandle,
    node: NodeId,
    interval: Span,
    starts: AutoKey,
    scheduled: Table<u128, Scheduled>,
    due: Table<(u64, u128), DueRow>,
    counter: Table<u8, Counter>,
    /// The tables that are known here.
    catalog: Arc<Catalog>,
    known: watch::Sender<Option<Known>>,
    wanted: AtomicBool,
    begin: Notify,
    totals: Mutex<Totals>,
    game_clock_set: Notify,
    removed_by_game_clock: AtomicU64,
    /// No removal is due before this reading of the clock. Only the storage's only user can know that.
    none_due_before: Option<Arc<AtomicU64>>,
}

impl Delayed {
    pub fn new(
        cache_handle: CacheHandle,
        node: NodeId,
        interval: Duration,
        registrar: &Registrar,
        given: Table<String, Given>,
    ) -> Arc<Self> {
        let starts = AutoKey::new("_starts", given, cache_handle.clone());
        let (scheduled, due, counter) = (registrar.table(), registrar.table(), registrar.table());
        Arc::new(Self {
            cache_handle,
            node,
            interval: interval.into(),
            starts,
            scheduled,
            due,
            counter,
            catalog: registrar.catalog().clone(),
            known: watch::Sender::default(),
            wanted: AtomicBool::new(false),
            begin: Notify::new(),
            totals: Mutex::default(),
            game_clock_set: Notify::new(),
            removed_by_game_clock: AtomicU64::new(0),
            none_due_before: registrar.is_exclusive().then(Arc::default),
        })
    }

    pub fn totals(&self) -> Totals {
        let totals = *self.totals.lock();
        Totals { removed: totals.removed + self.removed_by_game_clock.load(Ordering::Relaxed), ..totals }
    }

    pub fn set_game_clock(&self, clock: GameClock) {
        self.cache_handle.game_clock.get_or_init(|| clock);
        self.game_clock_set.notify_one();
    }

    /// Returns the last clock reading. Without one, the transaction waits for it and retries.
    fn time(self: &Arc<Self>, tx: &mut Tx) -> Result<Known, Error> {
        if let Some(known) = *self.known.borrow() {
            return Ok(known);
        }
        self.wanted.store(true, Ordering::Release);
        self.begin.notify_one();
        let there = self.clone();
        Err(tx.wait_for(Box::pin(async move {
            let mut known = there.known.subscribe();
            known.wait_for(Option::is_some).in_order().await.map(drop).map_err(|_| Error::Stopping)
        })))
    }
}

impl RemovalSchedule for Delayed {
    fn schedule(
        self: Arc<Self>,
        tx: &mut Tx,
        record: u128,
        table: TableId,
        key: Vec<u8>,
        delay: Duration,
    ) -> Result<(), Error> {
        let delay_micros = u64::try_from(delay.as_micros()).unwrap_or(u64::MAX);
        let game_unix_micros = tx.now_unix_micros().saturating_add(delay_micros);
        let known = self.time(tx)?;
        let delay_ms = u64::try_from(delay.as_nanos().div_ceil(1_000_000)).unwrap_or(u64::MAX);
        let now = self.cache_handle.now();
        let elapsed_ms = *tx.inputs().removal_clock_ms.get_or_insert(known.elapsed_ms_at(now));
        let due = due(Known { elapsed_ms, at: now }, now, self.interval, delay_ms);
        let scheduled = self.scheduled.get_or_default(tx, &record)?;
        let before = std::mem::replace(&mut scheduled.due, due);
        if before > 0 && before != due {
            self.due.remove(tx, &(before, record))?;
        }
        if let Some(bound) = self.none_due_before.clone() {
            tx.on_commit(move || _ = bound.fetch_min(due, Ordering::AcqRel));
        }
        self.due.put(tx, &(due, record), DueRow { table: table.0, key, game_unix_micros })
    }

    fn cancel(&self, tx: &mut Tx, record: u128) -> Result<bool, Error> {
        let Some(scheduled) = self.scheduled.get(tx, &record)? else { return Ok(false) };
        self.due.remove(tx, &(scheduled.due, record))?;
        self.scheduled.remove(tx, &record)
    }
}
