//! A record as a lock: who holds it has it alone, for as long as it takes and without changing it. What must run in one place
//! only, and is no transaction, holds a record while it runs.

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

/// The shortest wait after a refusal.
const AGAIN: Span = Span::millis(20);

/// Nobody else has the record while this is there and [`stands`](Self::stands). The arbiter's question for it is answered
/// when the last hold of this provider is dropped; no new one is given meanwhile.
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
    /// False for ever, once the provider's lease has run out or its session is over: whoever runs under it must stop before
    /// he does anything more.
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

    /// Holds the record if it is this provider's alone now.
    fn try_hold(self: &Arc<Self>, cell: &CellRef) -> Option<Hold> {
        let term = self.lease.term(self.now())?;
        let mut locked = cell.lock();
        let Cell { gone, own, term: since, permit, .. } = &*locked;
        if *gone || (!own && *since != term) || !permit.may_hold() {
            return None;
        }
        locked.touched = true;
        self.step_locked(cell, &mut locked, Event::Held);
        drop(locked);
        Some(Hold { cache: self.clone(), cell: cell.clone(), term })
    }
}

/// A record that is asked for; given up when this is dropped.
struct Asked<'a> {
    cache: &'a Cache,
    wants: [(CellRef, Mode); 1],
    waiter: Arc<Waiter>,
}

impl Drop for Asked<'_> {
    fn drop(&mut self) {
        self.cache.done(&self.wants, &self.waiter);
    }
}

impl<K: Key, V: Record<Key = K>> Table<K, V> {
    /// Holds a record at once; `None`: it is not this provider's alone, or the arbiter asks for it.
    pub fn try_hold(&self, key: &K) -> Option<Hold> {
        self.cache().try_hold(&self.cell_of(key)?)
    }

    /// Holds a record, which others give up for it if they have it and do not hold it themselves.
    ///
    /// Errors: [`Error::Timeout`] when others did not within `timeout`; what the arbiter or the storage says;
    /// [`Error::Stopping`].
    pub async fn hold(&self, key: &K, timeout: Duration) -> Result<Hold, Error> {
        let asking = async {
            loop {
                match self.ask_to_hold(key).await {
                    Ok(Some(hold)) => return Ok(hold),
                    // Overtaken by a question of the arbiter's, or without a lease.
                    Ok(None) => self.cache().leased().await,
                    Err(Error::Denied { retry_after, .. }) => {
                        tokio::time::sleep(retry_after.max(AGAIN).into()).await;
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
        let mut asked = Asked { cache, wants, waiter };
        cache.want(&mut asked.wants, &asked.waiter);
        asked.waiter.wait().await?;
        // Before its turn is over, so that nobody gets it in between.
        Ok(cache.try_hold(&asked.wants[0].0))
    }
}
