//! Transactions outside handlers, with a handler's error type. `Db` is in a lower crate, which cannot name it.

use tables::{Db, Options, Tx};

use crate::shared::error::Result;

/// Forms of [`Db::run`] that need no type annotation, because their error is always [`Error`](crate::Error).
///
/// ```
/// use linkstead::prelude::*;
/// # #[derive(Clone, PartialEq, prost::Message, Record)]
/// # #[record(table = "purse", id = 1, key = u64)]
/// # struct Purse { #[prost(uint64, tag = "1")] coins: u64 }
///
/// async fn reward(db: &Db, purses: &Table<u64, Purse>) -> Result<()> {
///     db.transact(|tx| {
///         purses.get_or_default(tx, &7)?.coins += 10;
///         Ok(())
///     })
///     .await?;
///     Ok(())
/// }
/// ```
pub trait DbExt {
    /// Runs `code` as a transaction, retrying on conflict until it commits or returns an error.
    ///
    /// # Errors
    ///
    /// The error of `code`, or the reason why the transaction did not commit.
    fn transact<T>(&self, code: impl FnMut(&mut Tx) -> Result<T>) -> impl Future<Output = Result<T>>;

    /// Like [`transact`](Self::transact), with options.
    fn transact_with<T>(
        &self,
        options: Options,
        code: impl FnMut(&mut Tx) -> Result<T>,
    ) -> impl Future<Output = Result<T>>;
}

impl DbExt for Db {
    fn transact<T>(&self, code: impl FnMut(&mut Tx) -> Result<T>) -> impl Future<Output = Result<T>> {
        self.run_with(Options::default(), code)
    }

    fn transact_with<T>(
        &self,
        options: Options,
        code: impl FnMut(&mut Tx) -> Result<T>,
    ) -> impl Future<Output = Result<T>> {
        self.run_with(options, code)
    }
}
