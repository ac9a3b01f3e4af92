//! Selects the tables whose rows are deferred. The log itself is in `commit_log`.

use std::collections::BTreeSet;

use node::lock::Mutex;
use storage::{Backend, TableId};

use super::Db;
use crate::commit_log::Status;
use crate::record::Durability;

pub(super) struct Selection {
    is_supported: bool,
    /// The names that no stored table has been opened under yet.
    names: Mutex<BTreeSet<String>>,
}

impl Selection {
    pub fn new(backend: &dyn Backend) -> Self {
        Self { is_supported: backend.supports_write_back(), names: Mutex::default() }
    }
}

impl Db {
    /// Treats the tables with these names as if they had `write_back = true`. Call it before they are opened.
    pub fn set_write_back(&self, tables: &[String]) {
        *self.shared.write_back.names.lock() = tables.iter().cloned().collect();
    }

    /// Returns the names from [`set_write_back`](Self::set_write_back) that match no open, stored table.
    pub fn unmatched_write_back(&self) -> Vec<String> {
        self.shared.write_back.names.lock().iter().cloned().collect()
    }

    /// Sets whether every provider of the storage can apply a commit log. While that is false, all rows are written
    /// directly. It is initially true with an in-process global cache. A remote one sets it with each lease renewal.
    pub fn allow_commit_log(&self, allowed: bool) {
        self.shared.cache.log.with(|log| log.allow(allowed));
    }

    /// Returns the state of the commit log, or `None` if no table is deferred.
    pub fn commit_log(&self) -> Option<Status> {
        let log = &self.shared.cache.log;
        log.is_used().then(|| log.with(|log| log.status()))
    }

    pub(super) fn supports_write_back(&self) -> bool {
        self.shared.write_back.is_supported
    }

    pub(super) fn select_write_back(&self, id: TableId, name: &str, durability: Durability, declared: bool) {
        let Selection { is_supported, names } = &self.shared.write_back;
        if durability != Durability::Memory && (names.lock().remove(name) || declared) && *is_supported {
            self.shared.cache.log.defer(id);
        }
    }
}
