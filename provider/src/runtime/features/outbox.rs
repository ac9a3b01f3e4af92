//! Setup of transactional outboxes: effects that are guaranteed to follow a commit.

use std::fmt::Display;
use std::future::Future;

use tables::raw::RawMessage;
use tables::{EntryId, OpenError, Outbox};
use wire::code;

use crate::runtime::building::setup::Setup;
use crate::shared::error::{Error, Result};

impl Setup {
    /// Opens an outbox whose entries are passed to `handler` in the transaction that removes them, so its
    /// changes to records happen exactly once. See [`Db::outbox`](crate::transactions::Db::outbox).
    ///
    /// # Errors
    ///
    /// Fails if the storage cannot be opened or the name is taken.
    pub fn outbox<T, E>(
        &self,
        name: &str,
        handler: impl Fn(&mut tables::Tx, EntryId, &T) -> Result<(), E> + Send + Sync + 'static,
    ) -> Result<Outbox<T>>
    where
        T: prost::Message + Default + 'static,
        E: From<tables::Error> + Display + Send + 'static,
    {
        let db = self.db()?;
        let _there = self.parts.common.pool().enter();
        db.outbox(name, handler).map_err(refused)
    }

    /// Opens an outbox whose entries are passed to `handler` at least once, always with the same id. See
    /// [`Db::outbox_to`](crate::transactions::Db::outbox_to).
    ///
    /// # Errors
    ///
    /// Same as [`outbox`](Self::outbox).
    pub fn outbox_to<T, E, F>(
        &self,
        name: &str,
        handler: impl Fn(EntryId, T) -> F + Send + Sync + 'static,
    ) -> Result<Outbox<T>>
    where
        T: prost::Message + Default + 'static,
        E: Display + Send + 'static,
        F: Future<Output = Result<(), E>> + Send + 'static,
    {
        let db = self.db()?;
        let _there = self.parts.common.pool().enter();
        db.outbox_to(name, handler).map_err(refused)
    }

    /// Like [`outbox_to`](Self::outbox_to), for a binding; it is opened as a [`raw_timer`](Self::raw_timer) is.
    ///
    /// # Errors
    ///
    /// Fails if the storage cannot be opened, or the name is not 1 to 64 bytes long.
    pub fn raw_outbox<E, F>(
        &self,
        name: &str,
        handler: impl Fn(EntryId, RawMessage) -> F + Send + Sync + 'static,
    ) -> Result<Option<Outbox<RawMessage>>>
    where
        E: Display + Send + 'static,
        F: Future<Output = Result<(), E>> + Send + 'static,
    {
        self.db()?.raw_outbox(name, handler).map_err(refused)
    }
}

#[expect(clippy::needless_pass_by_value, reason = "`map_err` passes it by value")]
fn refused(error: OpenError) -> Error {
    Error::framework(&code::EXCEPTION, error.to_string())
}
