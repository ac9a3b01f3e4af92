//! Ties commits to a claim on the storage, because an embedded global cache never ends a lease.

use std::sync::Arc;

use net::InOrder;
use storage::{Backend, Claim};
use tokio::runtime::Handle;
use tokio::time::Instant;

use super::Db;

impl Db {
    /// Allows transactions only while `claim` is being renewed. A process that was frozen during a takeover then
    /// acknowledges nothing from its cache. Call it before the first transaction.
    pub fn follow_claim(&self, claim: &Claim, backend: &dyn Backend) {
        let mut lease = claim.lease();
        let cache = Arc::downgrade(&self.shared.cache);
        let set_limit = move |until: Option<Instant>| {
            let Some(cache) = cache.upgrade() else { return };
            // In this order, a pause between the two clock readings shortens the lease.
            let now = cache.now();
            let left = until.map(|until| until.saturating_duration_since(Instant::now())).unwrap_or_default();
            cache.lease.set_limit(now + base::Span::from(left));
            cache.changed.notify_waiters();
        };

        set_limit(lease.borrow_and_update().clone().ok());
        backend.runtime().unwrap_or_else(Handle::current).spawn(async move {
            while lease.changed().in_order().await.is_ok() {
                let until = lease.borrow_and_update().clone().ok();
                set_limit(until);
            }
        });
    }
}
