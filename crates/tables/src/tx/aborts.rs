//! The abort callbacks of a transaction that is between two attempts.

use std::sync::Arc;

use node::lock::Mutex;

use crate::cache::Cache;
use crate::cache::calls::Call;

/// Runs the abort callbacks on drop, including when the transaction's future is cancelled.
pub(super) struct Aborts {
    cache: Arc<Cache>,
    calls: Mutex<Vec<Call>>,
}

impl Aborts {
    pub fn new(cache: Arc<Cache>, calls: Vec<Call>) -> Self {
        Self { cache, calls: Mutex::new(calls) }
    }

    pub fn discard(mut self) {
        self.calls.get_mut().clear();
    }
}

impl Drop for Aborts {
    fn drop(&mut self) {
        let calls = std::mem::take(self.calls.get_mut());
        if !calls.is_empty() {
            self.cache.calls.push(calls);
            self.cache.calls.run();
        }
    }
}
