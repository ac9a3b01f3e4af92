//! Records as distributed locks. Non-transactional work that must run on only one provider holds a record,
//! without changing it, for as long as it runs.

use std::sync::Arc;
use std::time::Duration;

use base::Span;

use super::Cache;
use super::cell::{Cell, CellRef};
use super::permit::Event;
use super::waiter::Waiter;
use crate::arbiter::Mode;
use crate::error::Error;
use crate::key::Key;
use crate::record::Record;
use crate::table::Table;

/// Minimum retry delay after a denied acquire.
const RETRY_DELAY: Span = Span::millis(20);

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
        let mut locked = cell.lock();
        self.step_locked(cell, &mut locked, event);
        drop(locked);
        self.arbiter.send();
    }

    /// Holds the record if this provider currently has it exclusively. A caller that `waited` for this grant may hold it
    /// despite a pending reduce; otherwise two providers could take it from each other forever.
    fn try_hold(self: &Arc<Self>, cell: &CellRef, waited: bool) -> Option<Hold> {
        let term = self.lease.term(self.now())?;
        let mut locked = cell.lock();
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

/// A pending acquire, cancelled on drop.
struct PendingAcquire<'a> {
    cache: &'a Cache,
    wants: [(CellRef, Mode); 1],
    waiter: Arc<Waiter>,
}

impl Drop for PendingAcquire<'_> {
    fn drop(&mut self) {
        self.cache.done(&self.wants, &self.waiter);
    }
}

impl<K: Key, V: Record<Key = K>> Table<K, V> {
    /// Holds a record without waiting. Returns `None` if this provider does not have it exclusively or the
    /// global cache has requested it back.
    pub fn try_hold(&self, key: &K) -> Option<Hold> {
        self.cache().try_hold(&self.cell_of(key)?, false)
    }

    /// Acquires and holds a record. Other providers release it unless they hold it themselves.
    ///
    /// # Errors
    ///
    /// [`Error::Timeout`] if it is not released within `timeout`, an error from the global cache or the
    /// storage, or [`Error::Stopping`].
    pub async fn hold(&self, key: &K, timeout: Duration) -> Result<Hold, Error> {
        let asking = async {
            loop {
                match self.ask_to_hold(key).await {
                    Ok(Some(hold)) => return Ok(hold),
                    // A reduce request came first, or there is no lease.
                    Ok(None) => self.cache().leased().await,
                    Err(Error::Denied { retry_after, .. }) => {
                        tokio::time::sleep(retry_after.max(RETRY_DELAY).into()).await;
                    }
                    Err(error) => return Err(error),
                }
                tokio::task::yield_now().await;
            }
        };
        let asked = tokio::time::timeout(timeout, asking).await;
        asked.unwrap_or_else(|_| Err(Error::Timeout(Span::from(timeout))))
    }

    async fn ask_to_hold(&self, key: &K) -> Result<Option<Hold>, Error> {
        let cache = self.cache();
        if cache.is_stopping() {
            return Err(Error::Stopping);
        }
        let cell = self.cell_of(key).ok_or(Error::NotYet)?;
        let (wants, waiter) = ([(cell, Mode::Modify)], Arc::new(Waiter::new(1)));
        let mut asked = PendingAcquire { cache, wants, waiter };
        cache.want(&mut asked.wants, &asked.waiter);
        asked.waiter.wait().await?;
        // Take the hold while the record is still pinned, so that it cannot be lost in between.
        Ok(cache.try_hold(&asked.wants[0].0, true))
    }
}
