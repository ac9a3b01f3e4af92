//! How a database gives its outboxes.

use std::fmt::Display;

use super::{EntryId, Outbox};
use crate::db::{Db, OpenError};
use crate::error::Error;
use crate::tx::Tx;

impl Db {
    /// An outbox whose entries are delivered to `handler`, in a transaction together with the end of the entry: what it does to
    /// records happens exactly once. It may run again, as the code of every transaction. It runs on the tokio runtime that is
    /// current now.
    ///
    /// Each provider that has an outbox of this name delivers what it has sent, what its earlier start has left, and what another
    /// one has left that does not come back.
    ///
    /// Errors: [`OpenError::Outbox`].
    pub fn outbox<T, E>(
        &self,
        name: &str,
        handler: impl Fn(&mut Tx, EntryId, &T) -> Result<(), E> + Send + Sync + 'static,
    ) -> Result<Outbox<T>, OpenError>
    where
        T: prost::Message + Default + 'static,
        E: From<Error> + Display + Send + 'static,
    {
        self.outboxes().within(name, handler)
    }

    /// An outbox whose entries are delivered to `handler`, which may do anything: at least once, and more often around a crash,
    /// under the same [`EntryId`], by which the receiver knows what it has. Otherwise as [`outbox`](Self::outbox).
    ///
    /// Errors: [`OpenError::Outbox`].
    pub fn outbox_to<T, E, F>(
        &self,
        name: &str,
        handler: impl Fn(EntryId, T) -> F + Send + Sync + 'static,
    ) -> Result<Outbox<T>, OpenError>
    where
        T: prost::Message + Default + 'static,
        E: Display + Send + 'static,
        F: Future<Output = Result<(), E>> + Send + 'static,
    {
        self.outboxes().to(name, handler)
    }
}
