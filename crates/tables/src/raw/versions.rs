//! The state that all versions of one raw table share. Adding a version takes nothing away from the others. Activating one
//! does.

use std::sync::Arc;

use node::lock::Mutex;

use super::{RawSchema, RawTable, Version};
use crate::cell::Meta;
use crate::index::{Following, Undeclared, Wanted};
use crate::lock_order;
use crate::raw_record::{RawKey, RawRecord};
use crate::table::Table;
use crate::table::catalog::Catalog;

pub(crate) struct Versions {
    pub(super) table: Table<RawKey, RawRecord>,
    pub(super) following: Arc<Following>,
    catalog: Arc<Catalog>,
    state: Mutex<State, { lock_order::RAW_VERSIONS }>,
}

#[derive(Default)]
struct State {
    /// The number of versions so far.
    count: u64,
    last_added: Option<Arc<RawSchema>>,
    active: Option<Arc<RawSchema>>,
    /// Whether a version was added since the last activation.
    has_pending: bool,
}

impl Versions {
    pub fn new(table: Table<RawKey, RawRecord>, following: Arc<Following>, catalog: Arc<Catalog>) -> Self {
        Self { table, following, catalog, state: Mutex::default() }
    }

    /// Returns true if the storage is known to have this key and these fields.
    pub fn has_registered(&self, schema: &RawSchema) -> bool {
        let state = self.state.lock();
        state
            .last_added
            .iter()
            .chain(&state.active)
            .any(|known| known.key == schema.key && known.graph == schema.graph)
    }

    /// Adds a version that is registered.
    pub fn add(self: &Arc<Self>, schema: Arc<RawSchema>) -> RawTable {
        let mut state = self.state.lock();
        state.count += 1;
        state.last_added = Some(schema.clone());
        state.has_pending = true;

        // Its code may run here shortly before its activation does.
        let Meta { durability, history, .. } = *self.table.erased().meta();
        self.table.set_meta(durability.max(schema.durability), history || schema.history);

        // An index that takes the name of another one has to wait for the activation. Even without a new index, this
        // rebuilds those that an operator has dropped.
        self.following.wanted.send_modify(|wanted| {
            for spec in &schema.indexes {
                if wanted.specs.iter().all(|other| other.name != spec.name) {
                    wanted.specs.push(spec);
                }
            }
        });
        RawTable(Arc::new(Version { versions: self.clone(), schema, number: state.count }))
    }

    /// Like [`add`](Self::add), for a version that will not be activated again. Beside an active one it changes nothing.
    pub fn add_earlier(self: &Arc<Self>, schema: Arc<RawSchema>) -> RawTable {
        let mut state = self.state.lock();
        if state.active.is_none() {
            drop(state);
            return self.add(schema);
        }

        state.count += 1;
        RawTable(Arc::new(Version { versions: self.clone(), schema, number: state.count }))
    }

    pub(super) fn activate(&self, schema: &Arc<RawSchema>) {
        let mut state = self.state.lock();
        if !state.has_pending && state.active.as_ref().is_some_and(|active| Arc::ptr_eq(active, schema)) {
            return;
        }
        state.active = Some(schema.clone());
        state.has_pending = false;

        self.table.set_meta(schema.durability, schema.history);
        self.catalog.set_raw(schema);
        self.following.wanted.send_replace(Wanted {
            specs: schema.indexes.clone(),
            removed: Vec::new(),
            undeclared: Undeclared::Removed,
        });
    }
}
