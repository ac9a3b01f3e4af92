//! Typed data of a session, in the memory of one provider.

use std::sync::Arc;

use wire::code;

use super::cx::Cx;
use crate::shared::error::{Error, Result};

impl Cx {
    /// Returns the session's value of type `T`, or `None` if none is set or this is a redirect call.
    ///
    /// A session has one value per type, which all modules of this provider share. Other providers do not see
    /// it, and it is dropped after the `#[on_broken]` hooks.
    ///
    /// ```
    /// # use linkstead::prelude::*;
    /// struct Language(String);
    ///
    /// fn choose(cx: &Cx) -> Result<()> {
    ///     cx.set_data(Language("fr".into()))?;
    ///     assert!(cx.data::<Language>().is_some_and(|language| language.0 == "fr"));
    ///     Ok(())
    /// }
    /// ```
    pub fn data<T: Send + Sync + 'static>(&self) -> Option<Arc<T>> {
        self.session()?.data.get()
    }

    /// Returns the session's value of type `T`, and first sets the default if there is none. Change it through a
    /// lock or an atomic inside `T`.
    ///
    /// # Errors
    ///
    /// As [`set_data`](Self::set_data).
    pub fn data_or_default<T: Default + Send + Sync + 'static>(&self) -> Result<Arc<T>> {
        let inserted = || self.session()?.data.get_or_insert(&Arc::default());
        self.data().or_else(inserted).ok_or_else(no_session)
    }

    /// Sets the session's value of type `T`.
    ///
    /// # Errors
    ///
    /// `UNKNOWN_SESSION` in a redirect call, and after the session's `#[on_broken]` hooks.
    pub fn set_data<T: Send + Sync + 'static>(&self, value: T) -> Result<()> {
        let previous = self.session().and_then(|session| session.data.replace(Some(Arc::new(value))));
        previous.map(drop).ok_or_else(no_session)
    }

    /// Removes and returns the session's value of type `T`.
    pub fn remove_data<T: Send + Sync + 'static>(&self) -> Option<Arc<T>> {
        self.session()?.data.replace(None)?
    }
}

fn no_session() -> Error {
    let text = "failed to set session data: the session has ended, or this is not a client's request";
    Error::framework(&code::UNKNOWN_SESSION, text)
}
