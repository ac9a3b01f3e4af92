//! The methods of [`Tx`] for cluster-wide sessions.

use base::{Account, Role};
use wire::Push;

use super::Tx;
use crate::presence::handle::{Presence, Recipient};
use crate::shared::error::Result;

/// These methods need [`Builder::sessions`](crate::Builder::sessions). Messages are sent after the commit.
impl Tx {
    /// Returns all operations on sessions, such as adding another player to a channel.
    pub fn presence(&self) -> Presence {
        self.cx.presence()
    }

    /// Returns whether an account or role is connected anywhere in the cluster.
    pub fn is_online(&mut self, who: impl Into<Recipient>) -> Result<bool> {
        self.presence().is_online(self, who)
    }

    /// Pushes to the connected sessions of an account, and returns their number: 0 if it is offline.
    pub fn push_to_account<P: Push>(&mut self, account: &Account, push: &P) -> Result<usize> {
        self.presence().push(self, account, push)
    }

    /// Like [`push_to_account`](Self::push_to_account), for the session on which a role is logged in.
    pub fn push_to_role<P: Push>(&mut self, role: Role, push: &P) -> Result<usize> {
        self.presence().push(self, role, push)
    }

    /// See [`Presence::push_all`].
    pub fn push_to_accounts<P: Push>(&mut self, accounts: &[Account], push: &P) -> Result<usize> {
        self.presence().push_all(self, accounts, push)
    }

    /// See [`Presence::push_all`].
    pub fn push_to_roles<P: Push>(&mut self, roles: &[Role], push: &P) -> Result<usize> {
        self.presence().push_all(self, roles, push)
    }

    /// See [`Presence::push_reliable`].
    pub fn push_reliable<P: Push>(&mut self, to: impl Into<Recipient>, push: &P) -> Result<usize> {
        self.presence().push_reliable(self, to, push)
    }

    /// Adds this session to a channel. See [`Presence::join`].
    pub fn join(&mut self, channel: &str) -> Result<()> {
        let session = Recipient::from(&self.cx);
        self.presence().join(self, session, channel).map(drop)
    }

    /// Removes this session from a channel.
    pub fn leave(&mut self, channel: &str) -> Result<()> {
        let session = Recipient::from(&self.cx);
        self.presence().leave(self, session, channel).map(drop)
    }

    /// See [`Presence::publish`].
    pub fn publish<P: Push>(&mut self, channel: &str, push: &P) -> Result<()> {
        self.presence().publish(self, channel, push)
    }
}
