//! The durability of commits, for a caller that queues many of them and waits only for the oldest, or that can wait
//! for a later batch.

use std::time::Duration;

use tokio::time::{Instant, timeout};

use super::Db;
use crate::error::Error;
use crate::tx::{Committed, Options, Tx};

/// Longer than any flush interval.
const LATER_BATCH_WAIT: Duration = Duration::from_millis(100);

impl Db {
    /// Like [`run_with`](Self::run_with), but starts no flush. Its result and effects wait for the batch of another
    /// commit, or for the flush interval.
    #[doc(hidden)]
    pub async fn run_in_later_batch<T, E: From<Error>>(
        &self,
        options: Options,
        mut code: impl FnMut(&mut Tx) -> Result<T, E>,
    ) -> Result<T, E> {
        let code = |tx: &mut Tx| {
            tx.join_later_batch();
            code(tx)
        };
        let (committed, result) = self.attempt(options).run_to_commit(code).await?;

        if committed.waits {
            // The ordinary wait below returns the outcome.
            let _ =
                timeout(LATER_BATCH_WAIT, self.shared.cache.pipeline.wait(committed.cut, committed.losses))
                    .await;
        }
        self.durable(committed).await?;
        result
    }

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
