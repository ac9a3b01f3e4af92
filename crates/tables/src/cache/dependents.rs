//! The cells of dependent records. One that was only written leaves the cache as soon as it is durable.

use std::sync::Arc;

use super::{Cache, arbiter_key};
use crate::cell::{Cell, CellRef, ErasedTable, LockCell};

/// The references to an unused cell: those of the index and of the list of young cells.
const UNUSED_REFERENCES: usize = 2;

impl Cache {
    /// Returns a dependent record's cell, creating it if necessary.
    pub(crate) fn dependent_cell(&self, shelf: &Arc<dyn ErasedTable>, key: &[u8]) -> CellRef {
        // The id differs from that of an ordinary cell, which the record may still have from before its table's switch.
        let record = !base::hash::wide(&arbiter_key(shelf.meta().id, key));
        let new = || Cell::new(shelf.clone(), record, key.into()).into_dependent().share();

        let (cell, is_new) = self.index.get_or_insert(record, new);
        if is_new {
            let bytes = cell.locked().bytes;
            self.grown(bytes as isize);
            self.young_dependents.lock().push(cell.clone());
        }
        cell
    }

    /// Evicts the young cells that are durable and unused, and leaves those that were read or deferred to the evictor.
    pub(super) fn evict_written_dependents(&self) {
        let mut young = std::mem::take(&mut *self.young_dependents.lock());
        young.retain(|cell| {
            let stays = {
                let cell = cell.locked();
                cell.touched || self.log.holds(&cell)
            };
            if stays {
                self.evictor.lock().enter(cell.clone(), 0);
                return false;
            }
            Arc::strong_count(cell) > UNUSED_REFERENCES || !self.try_evict_without_send(cell)
        });

        if !young.is_empty() {
            self.young_dependents.lock().append(&mut young);
        }
    }
}
