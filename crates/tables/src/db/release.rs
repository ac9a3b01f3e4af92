//! Gives records back to the global cache before other providers request them.

use super::Db;

impl Db {
    /// Examines the next `count` cached records, and releases those that are written and were not used since they
    /// were last examined. Repeated calls empty the cache of an idle provider.
    pub fn release_unused(&self, count: usize) {
        self.shared.cache.evict_unused(count);
    }
}
