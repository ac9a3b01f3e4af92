//! The client for which a view is computed or authorised.

use base::{Account, AppVersion, Role};

use crate::gateway::session::Session;

/// The client of a [view](macro@crate::view).
///
/// ```
/// use linkstead::prelude::*;
///
/// pub struct Hall;
///
/// #[module(id = 7)]
/// impl Hall {
///     #[view]
///     fn name(&self, _tx: &mut DbTx, subscriber: &Subscriber, _arguments: ()) -> Result<String> {
///         Ok(subscriber.account().to_string())
///     }
/// }
/// ```
#[derive(Debug, Clone)]
pub struct Subscriber {
    account: Account,
    role: Option<Role>,
    app_version: AppVersion,
}

impl Subscriber {
    pub(crate) fn of(session: &Session) -> Self {
        Self { account: session.account.clone(), role: session.role(), app_version: session.app_version }
    }

    /// Returns the account logged in on the session.
    pub fn account(&self) -> &Account {
        &self.account
    }

    /// Returns the session's role. The view runs again when it changes.
    pub fn role(&self) -> Option<Role> {
        self.role
    }

    /// Returns the client's version; 0.0.0.0 if it sent none.
    pub fn app_version(&self) -> AppVersion {
        self.app_version
    }
}
