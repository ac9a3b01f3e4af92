//! Watches the records that a read-only transaction has read. It does not run the transaction again.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use super::refresh::Refresh;
use super::{Committed, Tx};
use crate::cache::Cache;
use crate::cache::watchers::{Invalidation, Watcher};
use crate::cell::{CellRef, LockCell};
use crate::error::Error;

/// Records that one watched transaction may read.
pub const WATCHED_RECORDS_MAX: usize = 1_000;

/// Reports when the result of [`Db::watch`](crate::Db::watch) may be outdated. It delays no writer.
pub struct Watch {
    cache: Arc<Cache>,
    cells: Vec<CellRef>,
    watcher: Arc<Watcher>,
    /// The session at the global cache in which the records were read.
    term: u64,
    refresh: Refresh,
}

impl std::fmt::Debug for Watch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Watch").field("invalidation", &self.invalidation()).finish_non_exhaustive()
    }
}

impl Watch {
    /// Waits until one of the records may have changed. Cancel-safe.
    pub async fn invalidated(&self) -> Invalidation {
        loop {
            let notified = self.watcher.notify.notified();
            if let Some(cause) = self.invalidation() {
                return cause;
            }
            notified.await;
        }
    }

    /// Returns the result of [`invalidated`](Self::invalidated), if it is known.
    pub fn invalidation(&self) -> Option<Invalidation> {
        self.watcher.cause.get().copied()
    }

    /// Returns the moment that the transaction has named with [`Tx::refresh_at`]. It causes no invalidation.
    pub fn refresh_at(&self) -> Option<SystemTime> {
        self.refresh.at
    }

    /// Returns whether the transaction has read a page of an index. A record that enters it causes no invalidation.
    pub fn has_index_page(&self) -> bool {
        self.refresh.index_pages > 0
    }

    /// Returns whether no provider has changed the records, and no refresh is due. Without a valid lease, or with a page of
    /// an index, that is unknown, and it returns false.
    pub fn is_current(&self) -> bool {
        let is_due = |at| at <= SystemTime::UNIX_EPOCH + Duration::from_micros(self.cache.game_unix_micros());
        if self.has_index_page() || self.refresh.at.is_some_and(is_due) {
            return false;
        }

        self.cache.lease.term(self.cache.now()) == Some(self.term) && self.invalidation().is_none()
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.cells.iter().for_each(|cell| self.cache.watchers.remove(cell, &self.watcher));
    }
}

impl Tx {
    /// Watches the records that this attempt has read. Also returns the commit that makes their values durable.
    ///
    /// Call it before the validation, which then detects the earlier changes; the watch gets the later ones.
    pub(crate) fn watch(&mut self) -> Result<(Watch, Committed), Error> {
        if let Err(error) = self.check_watchable() {
            // More records would not help.
            self.wants.clear();
            return Err(self.refuse(error));
        }
        self.all_cached()?;
        self.is_watched = true;
        let cache = self.cache.cache().clone();
        let losses = cache.pipeline.losses();
        let term = cache.lease.current();
        let watcher = cache.watchers.new_watcher();
        let cells: Vec<CellRef> = self.set.entries.iter().map(|entry| entry.cell.clone()).collect();
        let mut batch = 0;
        for cell in &cells {
            let locked = cell.locked();
            batch = batch.max(locked.cut);
            cache.watchers.add(cell, &watcher);
        }
        let committed = Committed { cut: batch, losses, waits: batch > cache.pipeline.durable() };
        let refresh = self.inputs.get().map(|inputs| inputs.refresh).unwrap_or_default();
        Ok((Watch { cache, cells, watcher, term, refresh }, committed))
    }

    fn check_watchable(&self) -> Result<(), Error> {
        if self.set.len() > WATCHED_RECORDS_MAX {
            return Err(Error::TooMany { max: WATCHED_RECORDS_MAX });
        }
        for entry in &self.set.entries {
            let cell = entry.cell.locked();
            let table = cell.shelf.meta().name;
            if entry.written {
                return Err(Error::ReadOnly { table });
            }
            if cell.own {
                let what = "a view sends only durable values, so it cannot read a `memory` table";
                return Err(Error::Unfit { table, what });
            }
        }
        Ok(())
    }
}
