//! Secondary indexes. Their entries and their state are ordinary records, so they commit with the writes that cause
//! them and work on every backend.
//!
//! | module | purpose |
//! |---|---|
//! | `entry` | the stored entries |
//! | `maintain` | updates the entries when a transaction commits |
//! | `query` | lookups and range reads |
//! | `live` | range reads in a view |
//! | `build` | the job that builds an index, and removes it |
//! | `follow` | starts those jobs for the indexes that the table declares now |
//! | `check` | compares an index with its table |

mod build;
mod check;
mod entry;
mod follow;
mod live;
mod maintain;
mod query;

use std::sync::{Arc, OnceLock};

use arc_swap::ArcSwap;
use redirect_macros::Record;
use storage::TableId;

pub(crate) use self::build::IndexJob;
pub(crate) use self::entry::{Entry, EntryKey};
pub(crate) use self::follow::{ActivationCheck, Following, Undeclared, Wanted};
pub use self::query::{IndexPage, IndexPrefix, PAGE_RECORDS_MAX, Query};
use crate::dependents::Switch;
use crate::error::{Duplicate, Error};
use crate::index_spec::IndexSpec;
use crate::schema::registration::Registration;
use crate::table::catalog::{DescribeKey, key_describer};
use crate::table::{Spec, Table};
use crate::tx::{Dependent, Tx};

/// The state of an index. The key is the table's id and the index's name.
#[derive(Clone, Copy, PartialEq, prost::Message, Record)]
#[record(crate = "crate", table = "_indexes", id = 0xF000_0080, key = (u32, String), durability = "sync")]
pub(crate) struct State {
    #[prost(enumeration = "Phase", tag = "1")]
    phase: i32,
    /// How often it was removed.
    #[prost(uint32, tag = "2")]
    removals: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, prost::Enumeration)]
enum Phase {
    /// It has no entries, and writes add none.
    Empty = 0,
    /// Writes maintain it, and a job adds the entries of older records.
    Building = 1,
    Ready = 2,
    /// Writes ignore it, and a job frees its entries.
    Removing = 3,
}

/// The tables that all indexes of a database share.
#[derive(Clone)]
pub(crate) struct IndexTables {
    pub states: Table<(u32, String), State>,
    pub entries: Table<EntryKey, Entry>,
    /// After it, the entries of an index that is not unique depend on their records.
    pub switch: Option<Arc<Switch>>,
}

/// The indexes of one table.
pub(crate) struct Indexes {
    id: TableId,
    table: &'static str,
    /// The indexes that writes maintain.
    specs: ArcSwap<Vec<&'static IndexSpec>>,
    describe_key: DescribeKey,
    stored: IndexTables,
    /// The names of the indexes that were registered together with the table. They are ready without a state record.
    original: OnceLock<Vec<String>>,
    /// Opens with the table, after `original` is set.
    gate: Arc<Registration>,
}

impl Indexes {
    pub fn new<V: crate::Record>(
        spec: &Spec,
        specs: Vec<&'static IndexSpec>,
        stored: IndexTables,
        gate: Arc<Registration>,
    ) -> Self {
        Self {
            id: spec.meta.id,
            table: spec.meta.name,
            specs: ArcSwap::from_pointee(specs),
            describe_key: key_describer::<V>(&spec.shape.key),
            stored,
            original: OnceLock::new(),
            gate,
        }
    }

    /// Call it before the table opens.
    pub fn set_original(&self, names: Vec<String>) {
        self.original.get_or_init(|| names);
    }

    /// Returns whether the entries of an index are dependent records.
    fn has_dependents(&self, tx: &mut Tx, spec: &IndexSpec) -> Result<bool, Error> {
        match &self.stored.switch {
            Some(switch) if !spec.is_unique => {
                self.stored.entries.check_open(tx)?;
                switch.is_on(tx)
            }
            _ => Ok(false),
        }
    }

    /// `parent` is the index of a record in the transaction's set.
    fn dependent<'a>(&'a self, key: &'a [u8], parent: usize) -> Dependent<'a> {
        Dependent { table: self.stored.entries.erased(), key, parent }
    }

    fn describe_duplicate(&self, spec: &IndexSpec, value: &[u8], keys: [&[u8]; 2]) -> Duplicate {
        Duplicate { value: (spec.describe)(value), keys: keys.map(&*self.describe_key) }
    }

    fn state(&self, tx: &mut Tx, name: &str) -> Result<State, Error> {
        let stored = self.stored.states.get(tx, &(self.id.0, name.to_owned()))?;
        let is_original =
            || self.original.get().is_some_and(|names| names.iter().any(|original| original == name));
        let initial = || if is_original() { Phase::Ready } else { Phase::Empty };
        Ok(stored.map_or_else(|| State { phase: initial().into(), removals: 0 }, |state| *state))
    }

    pub fn is_ready(&self, tx: &mut Tx, spec: &IndexSpec) -> Result<bool, Error> {
        Ok(self.state_if_ready(tx, spec)?.is_some())
    }

    fn ready(&self, tx: &mut Tx, spec: &IndexSpec) -> Result<State, Error> {
        self.state_if_ready(tx, spec)?.ok_or_else(|| {
            base::fault::note_outage();
            Error::IndexNotReady { table: self.table, index: spec.name }
        })
    }

    fn state_if_ready(&self, tx: &mut Tx, spec: &IndexSpec) -> Result<Option<State>, Error> {
        // Until then, an original index would look empty.
        tx.check_registered(&self.gate)?;
        let state = self.state(tx, spec.name)?;
        // Another version of a raw table may have a different index of this name.
        let is_maintained = self.specs.load().iter().any(|own| own.declaration == spec.declaration);
        Ok(Some(state).filter(|state| state.phase() == Phase::Ready && is_maintained))
    }
}
