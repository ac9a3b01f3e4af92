//! Requests records for a [`Waiter`], and pins them until its transaction has run.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::Cache;
use super::unseen::left_to_others;
pub use crate::cell::Waiter;
use crate::cell::permit::Event;
use crate::cell::{Cell, CellRef, LockCell};
use crate::global_cache_client::Mode;

impl Cache {
    /// Registers a waiter for records in the given modes. The caller must call [`done`](Self::done) later. An
    /// evicted cell is replaced by the record's current cell; otherwise a transaction larger than the cache
    /// would lose one record for each that it waits for, and never finish.
    pub(crate) fn want(&self, wants: &mut [(CellRef, Mode)], waiter: &Arc<Waiter>) {
        let _loads = self.group_loads();
        self.want_without_send(wants, waiter);
        self.global_cache.send_soon();
    }

    /// Like [`want`](Self::want), whose next call sends the acquires.
    pub(crate) fn want_without_send(&self, wants: &mut [(CellRef, Mode)], waiter: &Arc<Waiter>) {
        for (cell, mode) in wants {
            self.want_one(cell, *mode, waiter);
        }
    }

    /// Extends the pins of a transaction that acquires its records in order.
    pub(crate) fn keep(&self, wants: &[(CellRef, Mode)]) {
        for (cell, _) in wants {
            let mut locked = cell.locked();
            self.step_locked(cell, &mut locked, Event::Keep);
        }
    }

    fn want_one(&self, cell: &mut CellRef, mode: Mode, waiter: &Arc<Waiter>) {
        loop {
            let mut locked = cell.locked();
            if self.refuses_acquires.load(Ordering::Relaxed) && locked.permit.usable() < mode {
                return waiter.fail(left_to_others());
            }
            if !locked.gone {
                locked.waiters.push(waiter.clone());
                let request = self.requests.fetch_add(1, Ordering::Relaxed);
                return self.step_locked(cell, &mut locked, Event::Want { mode, request });
            }
            if locked.own || locked.permit.is_dependent() {
                // It has no grant to lose, so a retry finds a new cell.
                return waiter.came();
            }
            let Cell { shelf, key, .. } = &*locked;
            let (shelf, key) = (shelf.clone(), key.clone());
            drop(locked);
            *cell = self.cell(&shelf, &key);
        }
    }

    /// Releases the waiter's pins, or cancels its wait.
    pub(crate) fn done(&self, wants: &[(CellRef, Mode)], waiter: &Arc<Waiter>) {
        let reduced = self.counts.reduced.get();
        for (cell, _) in wants {
            let mut locked = cell.locked();
            let position = locked.waiters.iter().position(|other| Arc::ptr_eq(other, waiter));
            let event = match position {
                Some(position) => {
                    locked.waiters.remove(position);
                    Event::GaveUp
                }
                None => Event::Unpinned,
            };
            self.step_locked(cell, &mut locked, event);
        }
        // A needless write would split the batch of other transactions' acquires.
        if self.counts.reduced.get() != reduced {
            self.global_cache.send();
        }
    }
}
