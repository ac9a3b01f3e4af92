//! Records that are removed later: when, who does it, and by which time.
//!
//! | record | key | says |
//! |---|---|---|
//! | `_removals` | a record, as the arbiter knows it | when it is to be removed |
//! | `_removals_due` | then, and the record | its table and key |
//! | `_clock` | one | the time by which removals are due: see [`sweeper`] |
//!
//! All of them are changed by transactions, so it is for the records to say who comes first, however many sweep. A database
//! begins with this at the first removal that is asked for in its process, or when it finds that some wait at its storage.

mod run;
pub mod sweeper;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::{NodeId, Span};
use parking_lot::Mutex;
use redirect_macros::Record;
use tokio::sync::{Notify, watch};

use crate::auto_key::{AutoKey, Given};
use crate::backend::TableId;
use crate::cache::Shelf;
use crate::error::Error;
use crate::key::Key;
use crate::record::{Durability, Record};
use crate::schema::registry::Registrar;
use crate::table::Table;
use crate::tx::{Home, Tx};
use sweeper::{Known, Totals, due};

/// When a record is to be removed.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "crate", table = "_removals", id = 0xF000_0003, key = u128)]
pub struct Scheduled {
    /// 0: it is not.
    #[prost(fixed64, tag = "1")]
    pub due: u64,
}

/// What is to be removed then.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "crate", table = "_removals_due", id = 0xF000_0004, key = (u64, u128))]
pub struct Due {
    #[prost(fixed32, tag = "1")]
    pub table: u32,
    #[prost(bytes = "vec", tag = "2")]
    pub key: Vec<u8>,
}

/// How many milliseconds have passed while a provider counted them.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "crate", table = "_clock", id = 0xF000_0005, key = u8)]
pub struct Counter {
    #[prost(fixed64, tag = "1")]
    pub elapsed_ms: u64,
    /// The start of a provider that counts: a number that no other has.
    #[prost(fixed64, tag = "2")]
    pub by: u64,
    #[prost(fixed64, tag = "3")]
    pub tick: u64,
    /// Its node, for who looks at the storage.
    #[prost(string, tag = "4")]
    pub node: String,
}

/// The removals of one database.
pub(crate) struct Delayed {
    home: Home,
    node: NodeId,
    interval: Span,
    starts: AutoKey,
    scheduled: Table<u128, Scheduled>,
    due: Table<(u64, u128), Due>,
    counter: Table<u8, Counter>,
    /// The tables that are known here.
    shelves: Mutex<BTreeMap<TableId, Arc<dyn Shelf>>>,
    known: watch::Sender<Option<Known>>,
    wanted: AtomicBool,
    begin: Notify,
    totals: Mutex<Totals>,
}

impl Delayed {
    pub fn new(
        home: Home,
        node: NodeId,
        interval: Duration,
        registrar: &Registrar,
        given: Table<String, Given>,
    ) -> Arc<Self> {
        let starts = AutoKey::new("_starts", given, home.clone());
        let (scheduled, due, counter) = (registrar.table(), registrar.table(), registrar.table());
        Arc::new(Self {
            home,
            node,
            interval: interval.into(),
            starts,
            scheduled,
            due,
            counter,
            shelves: Mutex::default(),
            known: watch::Sender::default(),
            wanted: AtomicBool::new(false),
            begin: Notify::new(),
            totals: Mutex::default(),
        })
    }

    /// Records of this table can be removed here.
    pub fn register(&self, shelf: Arc<dyn Shelf>) {
        let id = shelf.meta().id;
        self.shelves.lock().insert(id, shelf);
    }

    pub fn totals(&self) -> Totals {
        *self.totals.lock()
    }

    /// What is known of the time; nothing yet: the run waits until it is.
    fn time(self: &Arc<Self>, tx: &mut Tx) -> Result<Known, Error> {
        if let Some(known) = *self.known.borrow() {
            return Ok(known);
        }
        self.wanted.store(true, Ordering::Release);
        self.begin.notify_one();
        let there = self.clone();
        Err(tx.wait_for(Box::pin(async move {
            let mut known = there.known.subscribe();
            known.wait_for(Option::is_some).await.map(drop).map_err(|_| Error::Stopping)
        })))
    }

    /// The record is removed after this time, and not when it was to be before.
    fn schedule(
        self: &Arc<Self>,
        tx: &mut Tx,
        record: u128,
        what: Due,
        delay: Duration,
    ) -> Result<(), Error> {
        let known = self.time(tx)?;
        let delay_ms = u64::try_from(delay.as_nanos().div_ceil(1_000_000)).unwrap_or(u64::MAX);
        let due = due(known, self.home.now(), self.interval, delay_ms);
        let scheduled = self.scheduled.get_or_default(tx, &record)?;
        let before = std::mem::replace(&mut scheduled.due, due);
        if before == due {
            return Ok(());
        }
        if before > 0 {
            self.due.remove(tx, &(before, record))?;
        }
        self.due.put(tx, &(due, record), what)
    }

    /// Whether it was to be removed.
    fn cancel(&self, tx: &mut Tx, record: u128) -> Result<bool, Error> {
        let Some(scheduled) = self.scheduled.get(tx, &record)? else { return Ok(false) };
        self.due.remove(tx, &(scheduled.due, record))?;
        self.scheduled.remove(tx, &record)
    }
}

impl<K: Key, V: Record<Key = K>> Table<K, V> {
    /// Removes the record when this time has passed, whatever becomes of this provider; said again, it is the new time that
    /// counts. It is part of the transaction. Writing or removing the record leaves it as it is: what is there then is removed.
    ///
    /// Never earlier. Later by about two intervals of ten seconds; and the time in which no provider ran does not count. A
    /// delay of centuries is never.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use tables::{Error, Record, Table, Tx};
    /// # #[derive(Clone, PartialEq, prost::Message, Record)]
    /// # #[record(crate = "tables", table = "mail", id = 1, key = u64)]
    /// # pub struct Mail { #[prost(string, tag = "1")] pub text: String }
    /// fn send(mails: &Table<u64, Mail>, tx: &mut Tx, number: u64, mail: Mail) -> Result<(), Error> {
    ///     mails.put(tx, &number, mail)?;
    ///     mails.remove_later(tx, &number, Duration::from_secs(30 * 24 * 3_600))
    /// }
    /// ```
    ///
    /// Errors: [`Error::Unfit`] for a table in memory only; otherwise as of [`put`](Self::put).
    pub fn remove_later(&self, tx: &mut Tx, key: &K, delay: Duration) -> Result<(), Error> {
        let delayed = self.delayed(tx)?;
        let (record, bytes) = self.named(tx, key)?;
        delayed.schedule(tx, record, Due { table: V::ID.0, key: bytes }, delay)
    }

    /// The record is not removed later. Whether it was to be.
    ///
    /// Errors: as of [`remove_later`](Self::remove_later).
    pub fn keep(&self, tx: &mut Tx, key: &K) -> Result<bool, Error> {
        let delayed = self.delayed(tx)?;
        let (record, _) = self.named(tx, key)?;
        delayed.cancel(tx, record)
    }

    fn delayed(&self, tx: &mut Tx) -> Result<Arc<Delayed>, Error> {
        let unfit = |what| Error::Unfit { table: V::TABLE, what };
        match &self.later {
            _ if V::DURABILITY == Durability::Memory => Err(tx.refuse(unfit("it is in memory only"))),
            Some(delayed) => Ok(delayed.clone()),
            None => Err(tx.refuse(unfit("it is the framework's own"))),
        }
    }
}
