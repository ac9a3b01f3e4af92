//! Outboxes of modules: effects that follow a transaction for certain.

use std::fmt::Display;
use std::future::Future;

use tables::{EntryId, OpenError, Outbox};
use wire::code;

use super::setup::Setup;
use crate::shared::error::{Error, Result};

impl Setup {
    /// An outbox whose entries are delivered to `handler` in a transaction together with the end of the entry: what it does to
    /// records happens exactly once. See [`Db::outbox`](crate::Db::outbox).
    ///
    /// Errors: the storage can't be opened; there is another one of this name.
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

    /// An outbox whose entries are delivered to `handler` at least once, under the same id each time. See
    /// [`Db::outbox_to`](crate::Db::outbox_to).
    ///
    /// Errors: as of [`outbox`](Self::outbox).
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
}

#[expect(clippy::needless_pass_by_value, reason = "it is what `map_err` gives")]
fn refused(error: OpenError) -> Error {
    Error::framework(&code::EXCEPTION, error.to_string())
}
