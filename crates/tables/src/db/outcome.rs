//! The durability of commits, for a caller that queues many of them and waits only for the oldest.

use tokio::time::Instant;

use super::Db;
use crate::error::Error;
use crate::tx::Committed;

impl Db {
    /// Returns whether a commit is durable or lost, or `None` while it is pending.
    #[doc(hidden)]
    pub fn outcome(&self, committed: Committed) -> Option<Result<(), Error>> {
        self.shared.cache.pipeline.outcome(committed.cut, committed.losses)
    }

    /// Waits until a commit has an [`outcome`](Self::outcome), at most until the deadline.
    #[doc(hidden)]
    pub async fn wait_for_outcome(&self, committed: Committed, deadline: Instant) {
        // The caller reads the outcome itself.
        let _ = self.shared.cache.durable_by(committed, deadline).await;
    }
}
