//! A game's invariants, and their access to its records. Only a simulation checks them.

use std::ops::Bound;
use std::pin::Pin;
use std::sync::Arc;

use tables::{Backend, Db, Record, Table};

use super::setup::Setup;
use crate::runtime::startup::start::Builder;
use crate::shared::common::Common;
use crate::shared::error::Result;

const PAGE_RECORDS: usize = 1_000;

type Checking = Pin<Box<dyn Future<Output = Result<()>>>>;

/// A named condition on the records.
#[derive(Clone)]
#[doc(hidden)]
pub struct Invariant {
    pub name: &'static str,
    pub check: Arc<dyn Fn(Records) -> Checking + Send + Sync>,
}

impl Invariant {
    fn new(name: &'static str, check: impl AsyncFn(Records) -> Result<()> + Send + Sync + 'static) -> Self {
        let check = Arc::new(check);
        let check = move |records| -> Checking {
            let check = check.clone();
            Box::pin(async move { check(records).await })
        };
        Self { name, check: Arc::new(check) }
    }
}

impl Builder {
    /// Adds a condition on the records, which `simulate` checks after the faults of each seed. The bots have left by
    /// then, and every commit is durable. Timers and outboxes still run, so it has 30 s of virtual time to hold.
    ///
    /// ```
    /// use linkstead::prelude::*;
    ///
    /// #[derive(Clone, PartialEq, prost::Message, Record)]
    /// #[record(table = "purse", id = 1, key = String)]
    /// struct Purse { #[prost(int64, tag = "1")] coins: i64 }
    ///
    /// linkstead::provider("game").invariant("no purse is overdrawn", async |records| {
    ///     for (account, purse) in records.all::<Purse>().await? {
    ///         records.check(purse.coins >= 0, format!("{account} has {} coins", purse.coins))?;
    ///     }
    ///     Ok(())
    /// });
    /// ```
    pub fn invariant(
        mut self,
        name: &'static str,
        check: impl AsyncFn(Records) -> Result<()> + Send + Sync + 'static,
    ) -> Self {
        self.program.invariants.push(Invariant::new(name, check));
        self
    }
}

impl Setup {
    /// Like [`Builder::invariant`], for a check that needs a module's handles. Outside a simulation it does nothing.
    ///
    /// ```
    /// # use linkstead::prelude::*;
    /// # #[derive(Clone, PartialEq, prost::Message, Record)]
    /// # #[record(table = "pot", id = 1, key = u32)]
    /// # struct Pot { #[prost(int64, tag = "1")] coins: i64 }
    /// fn open(setup: &Setup) -> Result<Table<u32, Pot>> {
    ///     let pots: Table<u32, Pot> = setup.table()?;
    ///     let checked = pots.clone();
    ///     setup.invariant("the jackpot is not overdrawn", async move |records| {
    ///         let pot = records.db().run(|tx| checked.get(tx, &0)).await?.unwrap_or_default();
    ///         records.check(pot.coins >= 0, format!("it has {} coins", pot.coins))
    ///     });
    ///     Ok(pots)
    /// }
    /// ```
    pub fn invariant(
        &self,
        name: &'static str,
        check: impl AsyncFn(Records) -> Result<()> + Send + Sync + 'static,
    ) {
        if net::machine::simulator().is_some() {
            self.parts.invariants.lock().push(Invariant::new(name, check));
        }
    }
}

/// The records of a game, for an [invariant](Builder::invariant).
#[derive(Clone)]
pub struct Records {
    pub(crate) common: Arc<Common>,
    pub(crate) db: Db,
    pub(crate) storage: Arc<dyn Backend>,
}

impl Records {
    /// Returns all records of a table, in the order of their keys.
    ///
    /// # Errors
    ///
    /// Fails if the table is not stored, or another one has its ID.
    pub async fn all<V: Record>(&self) -> Result<Vec<(V::Key, Arc<V>)>> {
        let table = self.table::<V>()?;
        let mut all: Vec<(V::Key, Arc<V>)> = Vec::new();
        loop {
            let from = all.last().map_or(Bound::Unbounded, |(last, _)| Bound::Excluded(last.clone()));
            let page = table.scan((from, Bound::Unbounded), PAGE_RECORDS).await?;
            if page.is_empty() {
                return Ok(all);
            }
            all.extend(page);
        }
    }

    /// Returns one record, or `None` if it does not exist.
    ///
    /// # Errors
    ///
    /// Fails if another table has this one's ID.
    pub async fn get<V: Record>(&self, key: impl Into<V::Key>) -> Result<Option<Arc<V>>> {
        let table = self.table::<V>()?;
        let key = key.into();
        Ok(self.db.run(|tx| table.get(tx, &key)).await?)
    }

    /// Fails with `text` unless `holds`.
    ///
    /// # Errors
    ///
    /// Fails if `holds` is false.
    pub fn check(&self, holds: bool, text: impl Into<String>) -> Result<()> {
        if holds { Ok(()) } else { Err(text.into().into()) }
    }

    /// Returns a table, for transactions of [`db`](Self::db).
    ///
    /// # Errors
    ///
    /// Fails if another table has its ID.
    pub fn table<V: Record>(&self) -> Result<Table<V::Key, V>> {
        Ok(self.common.table(&self.db).map_err(|error| error.to_string())?)
    }

    /// Returns the database of the one provider that runs.
    pub fn db(&self) -> &Db {
        &self.db
    }

    /// Returns the storage, for an audit that reads it directly.
    pub fn storage(&self) -> &dyn Backend {
        &*self.storage
    }
}
