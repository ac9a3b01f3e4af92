//! Read-only transactions whose records stay watched, for live views.

use super::Db;
use crate::error::Error;
use crate::tx::{Options, Tx, Watch};

impl Db {
    /// Stores something that a first read decides, such as a player's variant. `write` runs in `tx`, unless that is a
    /// view's: it then commits by itself, and the view runs again. Call it only while the result of `write` is absent.
    ///
    /// # Errors
    ///
    /// Fails if `write` does. In a view it always returns an error, which the caller propagates like a cache miss.
    pub fn write_on_read<E: From<Error> + std::fmt::Display>(
        &self,
        tx: &mut Tx,
        write: impl Fn(&mut Tx) -> Result<(), E> + Send + Sync + 'static,
    ) -> Result<(), E> {
        if !tx.is_watched {
            return write(tx);
        }

        let db = self.clone();
        let write = move |tx: &mut Tx| write(tx).map_err(|error| Error::Schema(error.to_string()));
        Err(tx.wait_for(Box::pin(async move { db.run(write).await })).into())
    }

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
