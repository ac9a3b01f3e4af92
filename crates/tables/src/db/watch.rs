//! Read-only transactions whose records stay watched, for live views.

use super::Db;
use crate::error::Error;
use crate::tx::{Options, Tx, Watch};

impl Db {
    /// Runs `code` as a serializable read-only transaction, and waits until the values that it has read are durable.
    /// The [`Watch`] reports the next change to one of them, by any provider, including the creation of a record
    /// that was absent. A result from a cache miss or an inconsistent read is discarded, and `code` runs again.
    ///
    /// # Errors
    ///
    /// Fails if `code` writes, reads a `memory` table or more than 1,000 records, or if a record is unavailable.
    pub async fn watch<T>(&self, mut code: impl FnMut(&mut Tx) -> T) -> Result<(T, Watch), Error> {
        let watched = |tx: &mut Tx| {
            tx.is_watched = true;
            let result = code(tx);
            tx.watch().map(|(watch, committed)| (result, watch, committed))
        };
        let (_, ran) = self.attempt(Options::default()).run_to_commit(watched).await?;
        let (result, watch, committed) = ran?;
        self.durable(committed).await?;
        Ok((result, watch))
    }
}
