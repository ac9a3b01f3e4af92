//! Acquires a table's records as distributed locks.

use std::sync::Arc;
use std::time::Duration;

use base::Span;

use super::Table;
use crate::cache::timeouts::Awaited;
use crate::cache::{Cache, Hold};
use crate::cell::{CellRef, Waiter};
use crate::error::Error;
use crate::global_cache_client::Mode;
use crate::key::Key;
use crate::record::Record;

/// Minimum retry delay after a denied acquire.
const RETRY_DELAY: Span = Span::millis(20);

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
        let mut denial = None;
        let asking = async {
            loop {
                match self.ask_to_hold(key).await {
                    Ok(Some(hold)) => return Ok(hold),
                    // A reduce request came first, or there is no lease.
                    Ok(None) => self.cache().leased().await,
                    Err(Error::Denied { code, retry_after }) => {
                        denial = Some(code);
                        tokio::time::sleep(retry_after.max(RETRY_DELAY).into()).await;
                    }
                    Err(error) => return Err(error),
                }
                tokio::task::yield_now().await;
            }
        };
        let asked = tokio::time::timeout(timeout, asking).await;
        asked.unwrap_or_else(|_| {
            let timeout = Span::from(timeout);
            if let Some(cell) = self.cell_of(key) {
                self.cache().report_timeout(timeout, &Awaited::Record { cell, denial });
            }
            Err(Error::Timeout(timeout))
        })
    }

    async fn ask_to_hold(&self, key: &K) -> Result<Option<Hold>, Error> {
        let cache = self.cache();
        if cache.is_stopping() {
            return Err(Error::Stopping);
        }
        let cell = self.cell_of(key).ok_or(Error::NotYet)?;
        let wants = [(cell, Mode::Modify)];
        let waiter = Arc::new(Waiter::new(1));
        let mut asked = PendingAcquire { cache, wants, waiter };
        cache.want(&mut asked.wants, &asked.waiter);
        asked.waiter.wait().await?;
        // Take the hold while the record is still pinned, so that it cannot be lost in between.
        Ok(cache.try_hold(&asked.wants[0].0, true))
    }
}
