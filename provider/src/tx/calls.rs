//! Redirect calls and changes of session data in a transaction, which are queued until it commits.

use std::sync::Arc;

use super::Tx;
use crate::redirect::{Argument, Caller, Queued, Request, sealed};
use crate::shared::error::Result;

impl sealed::Sealed for Tx {}

impl Caller for Tx {
    type Answer<A: Argument> = Result<()>;
    type Answers<A: Argument> = Result<()>;

    fn one<A: Argument>(&self, request: Result<Request>) -> Result<()> {
        self.queue(Queued::new(request?));
        Ok(())
    }

    fn each<A: Argument>(&self, request: Result<Request>) -> Result<()> {
        let request = request?;
        for route_key in 0..request.method.groups().unwrap_or(0) {
            self.one::<A>(Ok(Request { route_key, ..request.clone() }))?;
        }
        Ok(())
    }
}

impl Tx {
    /// Returns the session's value of type `T`; see [`Cx::data`](crate::Cx::data). It does not include a pending
    /// [`set_data`](Self::set_data). Only read it: a change through a lock inside `T` would be repeated by every
    /// retry, and would survive a rollback.
    pub fn data<T: Send + Sync + 'static>(&self) -> Option<Arc<T>> {
        self.cx.data()
    }

    /// Sets the session's value of type `T` after the commit and before the reply. Does nothing if the transaction
    /// fails, or in a redirect call.
    pub fn set_data<T: Send + Sync + 'static>(&mut self, value: T) {
        // The closure runs before the reply; only its future is detached.
        self.after(move |cx| {
            if let Err(error) = cx.set_data(value) {
                tracing::debug!(%error, "failed to set session data after a commit");
            }
            std::future::ready(())
        });
    }

    /// Removes the session's value of type `T` after the commit and before the reply.
    pub fn remove_data<T: Send + Sync + 'static>(&mut self) {
        self.after(|cx| {
            cx.remove_data::<T>();
            std::future::ready(())
        });
    }
}
