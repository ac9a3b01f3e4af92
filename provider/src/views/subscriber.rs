//! The client for which a view is computed or authorised.

use std::sync::OnceLock;
use std::time::Duration;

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
    pub(super) interval: OnceLock<Duration>,
}

impl Subscriber {
    pub(crate) fn of(session: &Session) -> Self {
        Self {
            account: session.account.clone(),
            role: session.role(),
            app_version: session.app_version,
            interval: OnceLock::new(),
        }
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

    /// Makes a view that is not shared wait at least this long before it runs again, up to one minute. Use it for a value
    /// that changes more often than the player needs to see, such as a count of unread messages.
    pub fn limit_rate(&self, interval: Duration) {
        self.interval.get_or_init(|| interval.min(Duration::from_secs(60)));
    }
}
