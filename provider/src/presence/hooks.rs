//! The hooks that a game runs inside the transitions of a session, and the view of a session that it gets.

use base::{Account, AppVersion, NodeId, Role};

use super::records::Session;
use crate::gateway::link_ref::LinkRef;
use crate::shared::error::Result;

/// A session as one transaction saw it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct SessionInfo {
    /// Unique in the cluster, never reused, and the same after a resume.
    pub id: u64,
    /// The account that is logged in.
    pub account: Account,
    /// The client's name for its device; may be empty.
    pub device: String,
    /// The role that is logged in.
    pub role: Option<Role>,
    /// The connection; `None` during the protection period.
    pub link: Option<LinkRef>,
    /// The provider that the connection is attached to; `None` during the protection period.
    pub home: Option<NodeId>,
    /// The channels that the session has joined.
    pub channels: Vec<String>,
    /// In the hooks of a lost connection: whether its provider had stopped or crashed. The connection then ended at an
    /// unknown earlier time, possibly before a long downtime.
    pub is_orphaned: bool,
}

impl SessionInfo {
    pub(super) fn new(account: &Account, session: &Session) -> Self {
        Self {
            id: session.id,
            account: account.clone(),
            device: session.device.clone(),
            role: session.role.map(Role),
            link: session.connection(),
            home: session.home().filter(|_| session.is_connected()).map(|home| home.node),
            channels: session.channels.clone(),
            is_orphaned: false,
        }
    }
}

/// Why a session ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum LogoutReason {
    /// The client logged out.
    Requested,
    /// Another login took its account, device or role.
    Replaced,
    /// Its connection ended, and its client does not resume.
    Disconnected,
    /// Its protection period ended.
    Expired,
    /// The game or an operator ended it.
    Kicked,
}

/// The events of cluster-wide sessions. Register the hooks with [`Builder::sessions`](crate::Builder::sessions);
/// `()` has none.
///
/// A hook runs inside the transaction that changes the session, on any provider, so its changes commit exactly once.
/// Like every transaction it may be retried: propagate table errors with `?`, and cause effects only through `tx`.
///
/// An error or panic in `login`, `login_version`, `reconnect` or `role_login` refuses the change. In the other hooks it
/// is logged and undoes only the hook's own changes.
///
/// ```
/// use linkstead::players::{SessionHooks, SessionInfo};
/// use linkstead::prelude::*;
///
/// struct Lobby { presence: Presence }
///
/// impl SessionHooks for Lobby {
///     fn login(&self, tx: &mut DbTx, session: &SessionInfo) -> Result<()> {
///         self.presence.join(tx, session, "world").map(drop)
///     }
/// }
///
/// linkstead::provider("game").sessions(|setup| Ok(Lobby { presence: setup.presence() }));
/// ```
#[expect(unused_variables, reason = "the names document the parameters")]
pub trait SessionHooks: Send + Sync + 'static {
    /// A session begins. Sessions that it replaces have been logged out.
    fn login(&self, tx: &mut tables::Tx, session: &SessionInfo) -> Result<()> {
        Ok(())
    }

    /// Follows `login` with the version that the client has stated, which it can choose freely.
    fn login_version(&self, tx: &mut tables::Tx, session: &SessionInfo, version: AppVersion) -> Result<()> {
        Ok(())
    }

    /// A session has ended and left its channels. `session` is its last state.
    fn logout(&self, tx: &mut tables::Tx, session: &SessionInfo, reason: LogoutReason) -> Result<()> {
        Ok(())
    }

    /// A session has lost its connection, and its protection period begins. `reconnect` or `logout` follows.
    fn disconnect(&self, tx: &mut tables::Tx, session: &SessionInfo) -> Result<()> {
        Ok(())
    }

    /// A disconnected session has a connection again.
    fn reconnect(&self, tx: &mut tables::Tx, session: &SessionInfo) -> Result<()> {
        Ok(())
    }

    /// A role logs in. Another session that had it has been logged out.
    fn role_login(&self, tx: &mut tables::Tx, session: &SessionInfo, role: Role) -> Result<()> {
        Ok(())
    }

    /// A role logs out, because its session changes the role or ends.
    fn role_logout(&self, tx: &mut tables::Tx, session: &SessionInfo, role: Role) -> Result<()> {
        Ok(())
    }

    /// An operator has banned an account, whose sessions have ended, or has lifted its ban.
    /// [`PersonalData::ban`](crate::players::PersonalData::ban) returns the result. It does not run when a ban expires.
    fn ban_changed(&self, tx: &mut tables::Tx, account: &Account) -> Result<()> {
        Ok(())
    }
}

impl SessionHooks for () {}
