//! Cache eviction with the CLOCK algorithm. Records that are in use, awaited or unflushed are never evicted.
//! Watched records stay until the cache has twice its size, since their views would load them again.

use std::collections::{BTreeSet, VecDeque};

use super::{Cache, Index};
use crate::cell::permit::Event;
use crate::cell::{Cell, CellRef, LockCell, address};

/// Maximum number of records examined per call.
const STEPS: usize = 64;
/// The same for the periodic call.
const BACKLOG_STEPS: usize = 4_096;

/// The cache's memory accounting and CLOCK ring.
pub(super) struct Evictor {
    bytes: usize,
    bytes_max: usize,
    /// Cells in the order in which the clock hand visits them.
    ring: VecDeque<CellRef>,
}

impl Evictor {
    pub fn new(bytes_max: usize) -> Self {
        Self { bytes: 0, bytes_max, ring: VecDeque::new() }
    }

    pub fn enter(&mut self, cell: CellRef, bytes: usize) {
        self.bytes += bytes;
        self.ring.push_back(cell);
    }
}

impl Cache {
    /// Returns the approximate size in bytes and the number of records.
    pub fn size(&self) -> (usize, usize) {
        let bytes = self.evictor.lock().bytes;
        (bytes, self.index.len())
    }

    /// The cells of all records that need a grant, ordered by record id.
    pub(crate) fn cells(&self) -> Vec<CellRef> {
        let mut cells = self.index.all();
        cells.retain(|cell| !cell.locked().permit.is_dependent());
        cells
    }

    /// Like [`cells`](Self::cells), with those of dependent records.
    pub(crate) fn cells_and_dependents(&self) -> Vec<CellRef> {
        self.index.all()
    }

    /// Adjusts the accounted size by `bytes`.
    pub(super) fn grown(&self, bytes: isize) {
        let mut evictor = self.evictor.lock();
        evictor.bytes = evictor.bytes.saturating_add_signed(bytes);
    }

    /// Evicts a few unused records if the cache is over its limit.
    pub fn evict(&self) {
        self.evict_up_to(STEPS);
    }

    /// Returns whether [`look`](Self::look) or [`evict_backlog`](Self::evict_backlog) has work.
    pub(crate) fn has_backlog(&self) -> bool {
        let is_reducing = !self.reducing.lock().is_empty();
        let has_young = !self.young_dependents.lock().is_empty();
        let evictor = self.evictor.lock();
        is_reducing || has_young || evictor.bytes > evictor.bytes_max
    }

    /// Catches up after records have grown without any load.
    pub(crate) fn evict_backlog(&self) {
        self.evict_written_dependents();
        let records = self.evictor.lock().ring.len();
        self.evict_up_to(records.min(BACKLOG_STEPS));
    }

    fn evict_up_to(&self, steps: usize) {
        for _ in 0..steps {
            let (cell, keeps_watched) = {
                let mut evictor = self.evictor.lock();
                if evictor.bytes <= evictor.bytes_max {
                    return;
                }
                let Some(cell) = evictor.ring.pop_front() else { return };
                (cell, evictor.bytes / 2 <= evictor.bytes_max)
            };
            if keeps_watched && self.watchers.contains(&cell) || !self.try_evict(&cell) {
                self.evictor.lock().ring.push_back(cell);
            }
        }
    }

    /// Examines up to `count` records, and evicts those that were not used since they were last examined.
    pub(crate) fn evict_unused(&self, count: usize) {
        let count = count.min(self.evictor.lock().ring.len());
        for _ in 0..count {
            let Some(cell) = self.evictor.lock().ring.pop_front() else { return };
            if !self.try_evict(&cell) {
                self.evictor.lock().ring.push_back(cell);
            }
        }
    }

    /// Evicts records that were just loaded for a single use, so that a pass over a table displaces no others.
    pub(crate) fn evict_recent(&self, cells: &[CellRef]) {
        let wanted: BTreeSet<usize> = cells.iter().map(address).collect();
        let mut found = Vec::new();
        {
            let ring = &mut self.evictor.lock().ring;
            for cell in ring.split_off(ring.len().saturating_sub(cells.len() + BACKLOG_STEPS)) {
                if wanted.contains(&address(&cell)) { found.push(cell) } else { ring.push_back(cell) }
            }
        }
        for cell in found {
            cell.locked().touched = false;
            if !self.try_evict_without_send(&cell) {
                self.evictor.lock().ring.push_back(cell);
            }
        }
        self.global_cache.send();
    }

    /// Evicts a record unless it is in use. Returns whether it was evicted.
    fn try_evict(&self, cell: &CellRef) -> bool {
        let is_evicted = self.try_evict_without_send(cell);
        if is_evicted {
            self.global_cache.send();
        }
        is_evicted
    }

    /// Only queues the record's release, so that many share one write to the global cache.
    pub(super) fn try_evict_without_send(&self, cell: &CellRef) -> bool {
        let mut locked = cell.locked();
        // A provider-local value has no other copy.
        if std::mem::take(&mut locked.touched) || (locked.own && locked.value.is_some()) {
            return false;
        }
        self.step_locked(cell, &mut locked, Event::LetGo);
        if !locked.gone {
            return false;
        }
        let bytes = locked.bytes;
        let had_grant = !locked.permit.is_dependent();
        // A lookup that finds the cell before this sees `gone` and retries.
        forget(&self.index, cell, &locked);
        drop(locked);
        self.counts.evicted.add(had_grant.into());
        let mut evictor = self.evictor.lock();
        evictor.bytes = evictor.bytes.saturating_sub(bytes);
        true
    }
}

/// Removes the cell from the index and its table.
fn forget(index: &Index, cell: &CellRef, locked: &Cell) {
    index.remove(locked.record, cell);
    locked.shelf.forget(&locked.key, cell);
}
