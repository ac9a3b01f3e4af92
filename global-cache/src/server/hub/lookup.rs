//! The hub's responses to operator queries about records.

use wire::cache;

use super::Hub;
use crate::lock_manager::Key;
use crate::server::query::{Lock, Record};

impl Hub {
    /// The most contended records.
    pub fn locks(&self, most: usize) -> Vec<Lock> {
        let mut inner = self.inner.borrow_mut();
        let hottest = inner.hot.top(self.clock.now(), most);
        let core = &inner.core;
        let lock = |one: crate::hot::Hottest| {
            let record = Record::of(core, Key(cache::record(&one.key)), Lock::NAMES_MAX);
            Lock { key: one.key, per_second: one.per_second, record }
        };
        hottest.into_iter().map(lock).collect()
    }

    pub fn record(&self, key: &[u8]) -> Record {
        Record::of(&self.inner.borrow().core, Key(cache::record(key)), Record::NAMES_MAX)
    }
}
