//! The methods of [`Db`] that open outboxes.

use std::fmt::Display;

use super::Db;
use crate::error::{Error, OpenError};
use crate::outbox::{EntryId, Outbox};
use crate::raw::RawMessage;
use crate::tx::Tx;

impl Db {
    /// Opens an outbox whose `handler` runs in the transaction that removes the entry, so its record changes
    /// happen exactly once. Like any transaction code it may be retried. It runs on the current tokio
    /// runtime.
    ///
    /// Each provider with an outbox of this name delivers its own entries, those of its earlier instances,
    /// and those of providers that have stopped delivering.
    ///
    /// # Errors
    ///
    /// [`OpenError::Outbox`].
    pub fn outbox<T, E>(
        &self,
        name: &str,
        handler: impl Fn(&mut Tx, EntryId, &T) -> Result<(), E> + Send + Sync + 'static,
    ) -> Result<Outbox<T>, OpenError>
    where
        T: prost::Message + Default + 'static,
        E: From<Error> + Display + Send + 'static,
    {
        self.shared.outboxes.within(name, handler)
    }

    /// Opens an outbox whose `handler` may have external effects. Delivery is at least once: a crash can
    /// repeat it with the same [`EntryId`], which the receiver can use to deduplicate. Otherwise like
    /// [`outbox`](Self::outbox).
    ///
    /// # Errors
    ///
    /// [`OpenError::Outbox`].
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
        self.shared.outboxes.to(name, handler)
    }

    /// Like [`outbox_to`](Self::outbox_to), but its entries stay stored unless
    /// [`run_raw_outboxes`](Self::run_raw_outboxes) lists it. While a handle of this name exists, it returns that one and
    /// drops `handler`. Returns `None` if an ordinary outbox has the name.
    ///
    /// # Errors
    ///
    /// [`OpenError::Outbox`].
    pub fn raw_outbox<E, F>(
        &self,
        name: &str,
        handler: impl Fn(EntryId, RawMessage) -> F + Send + Sync + 'static,
    ) -> Result<Option<Outbox<RawMessage>>, OpenError>
    where
        E: Display + Send + 'static,
        F: Future<Output = Result<(), E>> + Send + 'static,
    {
        self.shared.outboxes.raw(name, handler)
    }

    /// Delivers the entries of these raw outboxes on `runtime`, and stops the other raw ones.
    pub fn run_raw_outboxes(&self, outboxes: &[Outbox<RawMessage>], runtime: &tokio::runtime::Handle) {
        self.shared.outboxes.run_raw(outboxes, runtime);
    }
}
