//! The methods of [`Links`] and [`Cx`] for cluster-wide sessions. Each runs a transaction of its own, if it needs one.

use base::{Account, Role};
use wire::{Push, code};

use super::delivery::{self, check_channel};
use super::handle::{Presence, Recipient};
use super::service::Service;
use crate::api::cx::Cx;
use crate::api::links::Links;
use crate::gateway::link_ref::LinkRef;
use crate::gateway::{send, size_limits};
use crate::shared::error::{Error, Result};

/// Recipients per transaction.
const BATCH: usize = 1_000;

/// These methods need [`Builder::sessions`](crate::Builder::sessions).
impl Links {
    /// Returns the operations on sessions for use inside a transaction.
    pub fn presence(&self) -> Presence {
        Presence(self.0.clone())
    }

    /// Returns whether an account or role is connected anywhere in the cluster.
    pub async fn is_online(&self, who: impl Into<Recipient>) -> Result<bool> {
        Ok(!self.resolve(vec![who.into()]).await?.is_empty())
    }

    /// Pushes to every connected session of an account, wherever it is. `Ok` means queued.
    ///
    /// # Errors
    ///
    /// `PLAYER_OFFLINE`; `LIMIT` if it is too large; `UNAVAILABLE` if its linkd is unreachable or reads too slowly.
    pub async fn push_to_account<P: Push>(&self, account: &Account, push: &P) -> Result<()> {
        self.push_to_one(account.into(), push).await
    }

    /// Like [`push_to_account`](Self::push_to_account), for the session on which a role is logged in.
    pub async fn push_to_role<P: Push>(&self, role: Role, push: &P) -> Result<()> {
        self.push_to_one(role.into(), push).await
    }

    /// Pushes to the connected sessions of many accounts, encoding once. Returns the number it was queued for.
    pub async fn push_to_accounts<P: Push>(&self, accounts: &[Account], push: &P) -> Result<usize> {
        size_limits::check_push(push.encoded_len())?;
        Ok(self.push_all(&self.resolve(accounts.iter().map(Into::into).collect()).await?, push))
    }

    /// Like [`push_to_accounts`](Self::push_to_accounts), for roles.
    pub async fn push_to_roles<P: Push>(&self, roles: &[Role], push: &P) -> Result<usize> {
        size_limits::check_push(push.encoded_len())?;
        Ok(self.push_all(&self.resolve(roles.iter().map(Into::into).collect()).await?, push))
    }

    /// Runs [`Presence::push_reliable`], and waits until the push is stored.
    pub async fn push_reliable<P: Push>(&self, to: impl Into<Recipient>, push: &P) -> Result<usize> {
        let (to, presence) = (to.into(), self.presence());
        Service::of(&self.0)?.db.run(|tx| presence.push_reliable(tx, to.clone(), push)).await
    }

    /// Pushes to the connected members of a channel. It is encoded once, sent once per linkd, and reads no record.
    /// Returns the number of linkds it was queued for.
    ///
    /// # Errors
    ///
    /// `LIMIT` unless the name has 1 to 128 bytes, or if the push exceeds `linkd.broadcast_max`.
    pub fn publish<P: Push>(&self, channel: &str, push: &P) -> Result<usize> {
        Service::of(&self.0)?;
        check_channel(channel)?;
        size_limits::check_broadcast(&self.0, push.encoded_len())?;
        Ok(delivery::publish(&self.0, channel, P::LEVEL, &send::whole(P::TYPE_ID, push)))
    }

    async fn push_to_one<P: Push>(&self, to: Recipient, push: &P) -> Result<()> {
        size_limits::check_push(push.encoded_len())?;
        let links = self.resolve(vec![to]).await?;
        if links.is_empty() {
            return Err(Error::framework(&code::PLAYER_OFFLINE, format!("failed to push {}", P::NAME)));
        }
        match self.push_all(&links, push) {
            0 => Err(Error::framework(
                &code::UNAVAILABLE,
                "the player's linkd is unreachable or reads too slowly",
            )),
            _ => Ok(()),
        }
    }

    async fn resolve(&self, to: Vec<Recipient>) -> Result<Vec<LinkRef>> {
        let (service, mut links) = (Service::of(&self.0)?, Vec::new());
        for batch in to.chunks(BATCH) {
            links.extend(service.db.run(tables::tx::in_background(|tx| service.links(tx, batch))).await?);
        }
        links.sort();
        links.dedup();
        Ok(links)
    }
}

/// These methods need [`Builder::sessions`](crate::Builder::sessions).
impl Cx {
    /// See [`Links::presence`].
    pub fn presence(&self) -> Presence {
        Presence(self.gateways().clone())
    }

    /// Returns whether this provider has sessions; see
    /// [`Builder::sessions_if_shared`](crate::Builder::sessions_if_shared).
    pub fn has_sessions(&self) -> bool {
        self.gateways().presence.get().is_some()
    }

    /// Runs [`Presence::log_out`], and waits until that is durable.
    pub async fn log_out(&self, who: impl Into<Recipient>, code: i32, text: &str) -> Result<usize> {
        let (who, presence) = (who.into(), self.presence());
        Service::of(self.gateways())?.db.run(|tx| presence.log_out(tx, who.clone(), code, text)).await
    }

    /// See [`Links::is_online`].
    pub async fn is_online(&self, who: impl Into<Recipient>) -> Result<bool> {
        self.links().is_online(who).await
    }

    /// See [`Links::push_to_account`].
    pub async fn push_to_account<P: Push>(&self, account: &Account, push: &P) -> Result<()> {
        self.links().push_to_account(account, push).await
    }

    /// See [`Links::push_to_role`].
    pub async fn push_to_role<P: Push>(&self, role: Role, push: &P) -> Result<()> {
        self.links().push_to_role(role, push).await
    }

    /// See [`Links::push_to_accounts`].
    pub async fn push_to_accounts<P: Push>(&self, accounts: &[Account], push: &P) -> Result<usize> {
        self.links().push_to_accounts(accounts, push).await
    }

    /// See [`Links::push_to_roles`].
    pub async fn push_to_roles<P: Push>(&self, roles: &[Role], push: &P) -> Result<usize> {
        self.links().push_to_roles(roles, push).await
    }

    /// See [`Links::push_reliable`].
    pub async fn push_reliable<P: Push>(&self, to: impl Into<Recipient>, push: &P) -> Result<usize> {
        self.links().push_reliable(to, push).await
    }

    /// See [`Links::publish`].
    pub fn publish<P: Push>(&self, channel: &str, push: &P) -> Result<usize> {
        self.links().publish(channel, push)
    }

    /// Adds this session to a channel. See [`Presence::join`].
    pub async fn join(&self, channel: &str) -> Result<()> {
        self.in_session(|_, tx| self.presence().join(tx, self, channel).map(drop)).await
    }

    /// Removes this session from a channel.
    pub async fn leave(&self, channel: &str) -> Result<()> {
        self.in_session(|_, tx| self.presence().leave(tx, self, channel).map(drop)).await
    }

    /// Logs a role in on this session, or out with `None`, and runs the role hooks. Another session that has the
    /// role ends. Without cluster-wide sessions, it is the same as [`set_role`](Self::set_role).
    ///
    /// # Errors
    ///
    /// The error of the `role_login` hook; `SESSION_REPLACED` or `SESSION_ENDED`; `UNKNOWN_SESSION` in a call.
    pub async fn change_role(&self, role: Option<Role>) -> Result<()> {
        let Some(session) = self.session().filter(|_| self.has_sessions()) else {
            return self.send_role(role);
        };
        self.in_session(|service, tx| service.set_role(tx, &session.account, &session.link(), role)).await?;
        session.set_role(role)
    }

    /// Runs a transaction behind this session's fence.
    async fn in_session(&self, code: impl Fn(&Service, &mut tables::Tx) -> Result<()>) -> Result<()> {
        let (service, link) = (Service::of(self.gateways())?, self.link());
        service.db.run(|tx| service.fence(tx, self.account(), &link).and_then(|()| code(&service, tx))).await
    }
}
