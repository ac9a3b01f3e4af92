//! The durability and the history of a raw table, which change while it is in use.

use std::sync::atomic::{AtomicUsize, Ordering};

use super::Table;
use crate::cell::{CellRef, LockCell, Meta};
use crate::key::Key;
use crate::record::{Durability, Record};

const STORED: [Durability; 3] = [Durability::Grouped, Durability::Sync, Durability::Outbox];

/// Has each possible value, so that a reader needs only one atomic load.
pub(super) struct RawMeta {
    choices: [Meta; 2 * STORED.len()],
    chosen: AtomicUsize,
}

impl RawMeta {
    pub fn new(meta: Meta) -> Self {
        let choices =
            std::array::from_fn(|at| Meta { durability: STORED[at / 2], history: at % 2 == 1, ..meta });
        let raw = Self { choices, chosen: AtomicUsize::new(0) };
        raw.set(meta.durability, meta.history);
        raw
    }

    pub fn get(&self) -> &Meta {
        &self.choices[self.chosen.load(Ordering::SeqCst)]
    }

    /// Returns the previous value.
    fn set(&self, durability: Durability, history: bool) -> &Meta {
        let at =
            self.choices.iter().position(|meta| meta.durability == durability && meta.history == history);
        &self.choices[self.chosen.swap(at.expect("a raw table is stored"), Ordering::SeqCst)]
    }
}

impl<K: Key, V: Record<Key = K>> Table<K, V> {
    /// Changes the durability and the history of a raw table.
    pub(crate) fn set_meta(&self, durability: Durability, history: bool) {
        let Some(raw) = &self.inner.raw else { return };
        if raw.set(durability, history).durability == durability {
            return;
        }

        for cell in self.inner.map.pin().values() {
            self.refresh_durability(cell);
        }
    }

    pub(super) fn refresh_durability(&self, cell: &CellRef) {
        let mut cell = cell.locked();
        cell.sync = self.meta().durability >= Durability::Sync;
    }
}
