//! The methods of [`Db`] that open tables of dependent records.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use storage::TableId;

use super::Db;
use crate::dependents::{Backfill, Dependents, Switch};
use crate::error::{Error, OpenError};
use crate::jobs::{Job, JobKind};
use crate::record::Record;
use crate::table::Table;
use crate::table::catalog::decode;
use crate::tx::Tx;

/// Returns the key of a record's parent, or `None` for an ordinary record.
type ParentKey<V, P> = fn(&<V as Record>::Key) -> Option<<P as Record>::Key>;

#[doc(hidden)]
impl Db {
    /// Makes the tables of [`dependents`](Self::dependents) and the index entries switch. Call it before they are opened.
    pub fn enable_dependents(&self) {
        self.shared.table_jobs.has_dependents.store(true, Ordering::Relaxed);
    }

    pub fn has_dependents(&self) -> bool {
        self.shared.table_jobs.has_dependents.load(Ordering::Relaxed)
    }

    /// Opens a table that may have ordinary records from an earlier release.
    pub fn dependents<V: Record, P: Record>(
        &self,
        parents: &Table<P::Key, P>,
        parent_key: ParentKey<V, P>,
    ) -> Result<Dependents<V::Key, V>, OpenError> {
        self.claim_switching::<V>(P::ID)?;
        let (table, switch) = self.switching_table(None)?;
        Ok(self.note_parents(Dependents::new(table, switch, parents, parent_key)))
    }

    /// Like [`dependents`](Self::dependents). Before the switch, `backfill` runs on a stored value of each record.
    pub fn dependents_with_backfill<V: Record, P: Record>(
        &self,
        parents: &Table<P::Key, P>,
        parent_key: ParentKey<V, P>,
        backfill: impl Fn(&mut Tx, &V::Key, &V) -> Result<(), Error> + Send + Sync + 'static,
    ) -> Result<Dependents<V::Key, V>, OpenError> {
        let backfill: Backfill = Box::new(move |tx, key, value| {
            let damaged = Error::Unfit { table: V::TABLE, what: "a stored record is damaged" };
            let (key, value) = decode(key).zip(V::decode(value).ok()).ok_or(damaged)?;
            backfill(tx, &key, &value)
        });

        self.claim_switching::<V>(P::ID)?;
        let (table, switch) = self.switching_table(Some(backfill))?;
        Ok(self.note_parents(Dependents::new(table, switch, parents, parent_key)))
    }

    /// Opens a table that no earlier release has, and that therefore needs no switch.
    pub fn always_dependents<V: Record, P: Record>(
        &self,
        parents: &Table<P::Key, P>,
        parent_key: ParentKey<V, P>,
    ) -> Result<Dependents<V::Key, V>, OpenError> {
        self.claim_id(V::ID, V::TABLE)?;
        let table = self.shared.registrar.table_of_dependents();
        Ok(self.note_parents(Dependents::new(table, Some(Switch::always_on()), parents, parent_key)))
    }
}

/// A table, and its switch if dependent records are enabled.
type Switching<V> = (Table<<V as Record>::Key, V>, Option<Arc<Switch>>);

impl Db {
    /// Lets [`probe`](Self::probe) read the table's records.
    fn note_parents<V: Record>(&self, table: Dependents<V::Key, V>) -> Dependents<V::Key, V> {
        self.shared.parents.lock().insert(V::ID, table.parent_of());
        table
    }

    /// A deferred record needs a deferred parent, which stays until the log is written back.
    fn claim_switching<V: Record>(&self, parents: TableId) -> Result<(), OpenError> {
        self.claim_id(V::ID, V::TABLE)?;
        if !self.has_dependents() || self.shared.cache.log.defers(parents) || !self.supports_write_back() {
            self.select_write_back(V::ID, V::TABLE, V::DURABILITY, false);
        }
        Ok(())
    }

    pub(super) fn switching_table<V: Record>(
        &self,
        backfill: Option<Backfill>,
    ) -> Result<Switching<V>, OpenError> {
        let registrar = &self.shared.registrar;
        if !self.has_dependents() {
            return Ok((registrar.table(), None));
        }

        let table = registrar.table_of_dependents();
        let entry = registrar.catalog().get(V::ID).expect("the table was just added");
        let job = Job::new(&self.start_jobs()?, entry, JobKind::Switch, "dependent records");
        Ok((table, Some(Switch::start(job, backfill))))
    }
}
