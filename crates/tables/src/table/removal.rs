//! A table's methods for delayed removal. The module `delayed` stores the schedule and removes the records.

use std::sync::Arc;
use std::time::Duration;

use storage::TableId;

use super::Table;
use crate::error::Error;
use crate::key::Key;
use crate::record::{Durability, Record};
use crate::tx::Tx;

/// The schedule of delayed removals. It is a trait because the schedule is itself stored in tables.
pub(crate) trait RemovalSchedule: Send + Sync {
    /// Schedules the removal, replacing any earlier schedule. `record` is the id at the global cache.
    fn schedule(
        self: Arc<Self>,
        tx: &mut Tx,
        record: u128,
        table: TableId,
        key: Vec<u8>,
        delay: Duration,
    ) -> Result<(), Error>;

    /// Cancels the removal. Returns whether one was scheduled.
    fn cancel(&self, tx: &mut Tx, record: u128) -> Result<bool, Error>;
}

impl<K: Key, V: Record<Key = K>> Table<K, V> {
    /// Schedules the record's removal after `delay`, as part of the transaction. The schedule survives this
    /// provider, and a second call replaces it. Writing or removing the record does not cancel it: the record
    /// under that key is removed when the time comes. A retry of the transaction does not restart the delay.
    ///
    /// Removal is never early, and is late by about two ten-second intervals. Time during which no provider
    /// ran does not count. A delay of centuries means never. When a test advances the
    /// [`GameClock`](crate::GameClock) past the deadline, the record is removed at once.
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
    /// # Errors
    ///
    /// [`Error::Unfit`] for a memory-only table; otherwise as for [`put`](Self::put).
    pub fn remove_later(&self, tx: &mut Tx, key: &K, delay: Duration) -> Result<(), Error> {
        let delayed = self.delayed(tx)?;
        let (record, bytes) = self.named(tx, key)?;
        delayed.schedule(tx, record, V::ID, bytes, delay)
    }

    /// Cancels a delayed removal. Returns whether one was scheduled.
    ///
    /// # Errors
    ///
    /// As for [`remove_later`](Self::remove_later).
    pub fn cancel_removal(&self, tx: &mut Tx, key: &K) -> Result<bool, Error> {
        let delayed = self.delayed(tx)?;
        let (record, _) = self.named(tx, key)?;
        delayed.cancel(tx, record)
    }

    fn delayed(&self, tx: &mut Tx) -> Result<Arc<dyn RemovalSchedule>, Error> {
        let unfit = |what| Error::Unfit { table: V::TABLE, what };
        match &self.later {
            _ if V::DURABILITY == Durability::Memory => Err(tx.refuse(unfit("it is in memory only"))),
            Some(delayed) => {
                tx.raise_durability(V::DURABILITY);
                Ok(delayed.clone())
            }
            None => Err(tx.refuse(unfit("it is internal to the framework"))),
        }
    }
}
