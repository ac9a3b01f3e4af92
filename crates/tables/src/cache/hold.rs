//! Records as distributed locks. Non-transactional work that must run on only one provider holds a record,
//! without changing it, for as long as it runs.

use std::sync::Arc;

use super::Cache;
use crate::cell::permit::Event;
use crate::cell::{Cell, CellRef, LockCell};
use crate::global_cache_client::Mode;

/// An exclusive, cluster-wide lock on a record, valid while it [`stands`](Self::stands). A reduce request
/// from the global cache is answered when this provider's last hold is dropped, and no new hold is granted
/// until then.
pub struct Hold {
    cache: Arc<Cache>,
    cell: CellRef,
    term: u64,
}

impl std::fmt::Debug for Hold {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Hold").field("stands", &self.stands()).finish_non_exhaustive()
    }
}

impl Hold {
    /// Whether the lock is still valid. It is not once the provider's lease has expired or its session has
    /// ended; the holder must then stop before doing anything more.
    pub fn stands(&self) -> bool {
        self.cache.lease.term(self.cache.now()) == Some(self.term)
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        self.cache.hold_step(&self.cell, Event::Released);
    }
}

impl Cache {
    fn hold_step(&self, cell: &CellRef, event: Event) {
        let mut locked = cell.locked();
        self.step_locked(cell, &mut locked, event);
        drop(locked);
        self.global_cache.send();
    }

    /// Holds the record if this provider currently has it exclusively. A caller that `waited` for this grant may hold it
    /// despite a pending reduce; otherwise two providers could take it from each other forever.
    pub(crate) fn try_hold(self: &Arc<Self>, cell: &CellRef, waited: bool) -> Option<Hold> {
        let term = self.lease.term(self.now())?;
        let mut locked = cell.locked();
        let Cell { gone, own, term: since, permit, .. } = &*locked;
        let may_hold = permit.may_hold() || waited && permit.usable() == Mode::Modify;
        if *gone || (!own && *since != term) || !may_hold {
            return None;
        }
        locked.touched = true;
        self.step_locked(cell, &mut locked, Event::Held);
        drop(locked);
        Some(Hold { cache: self.clone(), cell: cell.clone(), term })
    }
}
