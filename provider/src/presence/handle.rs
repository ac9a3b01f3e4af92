//! [`Presence`]: the operations on cluster-wide sessions inside a transaction.

use std::sync::Arc;

use base::{Account, Role};
use bytes::BytesMut;
use tables::Tx;
use wire::session::CHANNELS_MAX;
use wire::{Level, Push, code};

use super::delivery::{self, check_channel};
use super::hooks::{LogoutReason, SessionInfo};
use super::queue::Outgoing;
use super::records::{Membership, Session, StoredPush};
use super::service::{Service, count, kick_with};
use crate::api::cx::Cx;
use crate::api::links::Links;
use crate::gateway::kick_sender::Notice;
use crate::gateway::link_ref::LinkRef;
use crate::gateway::state::Gateways;
use crate::gateway::{send, size_limits};
use crate::shared::error::{Error, Result};

/// Finds and reaches players anywhere in the cluster, inside any transaction: a handler's, a hook's or one of
/// [`Db::run`](crate::transactions::Db::run). Messages are sent when the transaction commits. Cheap to clone; get it from
/// [`Setup::presence`](crate::Setup::presence).
///
/// Every method fails unless the game has called [`Builder::sessions`](crate::Builder::sessions). Propagate errors
/// with `?`, like those of a table.
///
/// ```
/// use linkstead::prelude::*;
/// use linkstead::requests::Push;
///
/// fn invite(presence: &Presence, tx: &mut DbTx, friend: &Account, welcome: &impl Push) -> Result<bool> {
///     presence.join(tx, friend, "party/7")?;
///     Ok(presence.push_reliable(tx, friend, welcome)? > 0)
/// }
/// ```
#[derive(Clone)]
pub struct Presence(pub(crate) Arc<Gateways>);

/// Selects sessions. Methods accept anything that converts to it:
///
/// | from | selects |
/// |---|---|
/// | [`Account`], `&Account` | all sessions of the account |
/// | [`Role`], `&Role` | the session on which the role is logged in |
/// | [`&SessionInfo`](SessionInfo), [`&ChannelMember`](ChannelMember) | that session |
/// | [`&Cx`](Cx) | the session that sent the request |
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recipient(Selector);

#[derive(Debug, Clone, PartialEq, Eq)]
enum Selector {
    Account(Account),
    Role(Role),
    Session(Account, u64),
    Link(Account, LinkRef),
}

/// A session in a channel. It may be in its protection period.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ChannelMember {
    /// The session's [`id`](SessionInfo::id).
    pub session: u64,
    /// The session's account.
    pub account: Account,
}

macro_rules! recipient {
    ($($from:ty: |$value:ident| $selector:expr;)*) => {$(
        impl From<$from> for Recipient {
            fn from($value: $from) -> Self {
                Self($selector)
            }
        }
    )*};
}

recipient! {
    Account: |account| Selector::Account(account);
    &Account: |account| Selector::Account(account.clone());
    Role: |role| Selector::Role(role);
    &Role: |role| Selector::Role(*role);
    &SessionInfo: |session| Selector::Session(session.account.clone(), session.id);
    &ChannelMember: |member| Selector::Session(member.account.clone(), member.session);
    &Cx: |cx| Selector::Link(cx.account().clone(), cx.link());
}

impl Presence {
    /// Returns the selected sessions, oldest first, including those in their protection period.
    pub fn sessions(&self, tx: &mut Tx, of: impl Into<Recipient>) -> Result<Vec<SessionInfo>> {
        let found = Service::of(&self.0)?.resolve(tx, &[of.into()])?;
        Ok(found.iter().map(|(account, session)| SessionInfo::new(account, session)).collect())
    }

    /// Returns whether a selected session is connected. After a restart or the loss of a linkd, that stays true for
    /// some seconds. Confirm it with [`Links::check`] before you discard anything.
    pub fn is_online(&self, tx: &mut Tx, who: impl Into<Recipient>) -> Result<bool> {
        Ok(!Service::of(&self.0)?.links(tx, &[who.into()])?.is_empty())
    }

    /// Pushes to the selected sessions that are connected, and returns their number. It writes no record.
    pub fn push<P: Push>(&self, tx: &mut Tx, to: impl Into<Recipient>, push: &P) -> Result<usize> {
        self.push_all(tx, [to], push)
    }

    /// Like [`push`](Self::push), for many recipients, encoding once. Each adds one or two records to the
    /// transaction, which may read 10,000.
    pub fn push_all<P: Push>(
        &self,
        tx: &mut Tx,
        to: impl IntoIterator<Item: Into<Recipient>>,
        push: &P,
    ) -> Result<usize> {
        size_limits::check_push(push.encoded_len())?;

        let to: Vec<_> = to.into_iter().map(Into::into).collect();
        let links = Service::of(&self.0)?.links(tx, &to)?;
        Links(self.0.clone()).push_all_at_commit(tx, &links, push);
        Ok(links.len())
    }

    /// Pushes to the selected sessions, connected or not, and returns their number. A client that resumes receives
    /// its reliable pushes once and in order; any other gets an ordinary push. The transaction becomes `sync`.
    ///
    /// If a session's queue is full, the earlier pushes are dropped and the client must resynchronise.
    ///
    /// # Errors
    ///
    /// `LIMIT` if the push is larger than `provider.sessions.reliable_bytes_max`.
    pub fn push_reliable<P: Push>(&self, tx: &mut Tx, to: impl Into<Recipient>, push: &P) -> Result<usize> {
        let (service, bytes) = (Service::of(&self.0)?, push.encoded_len());
        if bytes > service.limits.bytes {
            let text =
                format!("{} has {bytes} bytes, more than provider.sessions.reliable_bytes_max", P::NAME);
            return Err(Error::framework(&code::LIMIT, text));
        }
        let found = service.resolve(tx, &[to.into()])?;
        for (account, session) in &found {
            if !session.is_resumable() {
                Links(self.0.clone()).push_all_at_commit(tx, session.connection().as_slice(), push);
                continue;
            }
            let stored = StoredPush { type_id: P::TYPE_ID.0 as u64, body: push.encode_to_vec() };
            service.note_sender(tx, account, session)?;
            let queue = service.queues.get_or_default(tx, &session.id)?;
            if let Some(kept) =
                session.link().and_then(|link| service.acknowledged.lock().get(&link).copied())
            {
                queue.acknowledge(kept.received);
            }

            let outgoing = queue.push(stored, service.limits);
            if matches!(outgoing.first(), Some(Outgoing::Resync(_))) {
                tx.on_commit(|| count("overflow"));
            }
            service.send_reliable(tx, account, session, outgoing);
        }
        Ok(found.len())
    }

    /// Adds the selected sessions to a channel, and returns their number. A session stays in its channels until it
    /// ends. A channel exists while it has members.
    ///
    /// # Errors
    ///
    /// `LIMIT` unless the name has 1 to 128 bytes, or if a session is in 64 channels.
    pub fn join(&self, tx: &mut Tx, who: impl Into<Recipient>, channel: &str) -> Result<usize> {
        tx.nested(|tx| Service::of(&self.0)?.set_member(tx, who.into(), channel, true))
    }

    /// Removes the selected sessions from a channel, if they are in it, and returns the number of selected sessions.
    pub fn leave(&self, tx: &mut Tx, who: impl Into<Recipient>, channel: &str) -> Result<usize> {
        Service::of(&self.0)?.set_member(tx, who.into(), channel, false)
    }

    /// Pushes to the connected members of a channel. See [`Links::publish`].
    pub fn publish<P: Push>(&self, tx: &mut Tx, channel: &str, push: &P) -> Result<()> {
        size_limits::check_broadcast(&self.0, push.encoded_len())?;
        self.publish_frame(tx, channel, P::LEVEL, send::whole(P::TYPE_ID, push))
    }

    pub(crate) fn publish_frame(
        &self,
        tx: &mut Tx,
        channel: &str,
        level: Level,
        frame: BytesMut,
    ) -> Result<()> {
        Service::of(&self.0)?;
        check_channel(channel)?;

        let gateways = self.0.clone();
        let channel = channel.to_owned();
        tx.add_effect(move || {
            delivery::publish(&gateways, &channel, level, &frame);
        });
        Ok(())
    }

    /// Returns up to `count` members of a channel, at most 10,000, ordered by session id and beginning after `after`.
    /// It runs outside transactions, and sees a change on another provider once that is durable.
    pub async fn members(
        &self,
        channel: &str,
        after: Option<&ChannelMember>,
        count: usize,
    ) -> Result<Vec<ChannelMember>> {
        check_channel(channel)?;
        let after = after.map(|member| (channel.to_owned(), member.session));
        let service = Service::of(&self.0)?;
        let page = service.members.scan_prefix(&(channel.to_owned(),), after.as_ref(), count).await?;
        let member = |((_, session), row): (_, Arc<Membership>)| {
            Some(ChannelMember { session, account: Account::new(&row.account).ok()? })
        };
        Ok(page.into_iter().filter_map(member).collect())
    }

    /// Ends the selected sessions without a protection period, and returns their number. Their hooks run in this
    /// transaction, and their clients receive `code` and `text`.
    pub fn log_out(&self, tx: &mut Tx, who: impl Into<Recipient>, code: i32, text: &str) -> Result<usize> {
        self.log_out_with(tx, who.into(), &Notice::new(code, text))
    }

    /// Like [`log_out`](Self::log_out), with a notice that may have a ban.
    pub(crate) fn log_out_with(&self, tx: &mut Tx, who: Recipient, notice: &Notice) -> Result<usize> {
        let service = Service::of(&self.0)?;
        let found = service.resolve(tx, &[who])?;
        tx.require(tables::Durability::Sync);

        for (account, session) in &found {
            service.machine(tx).end(account, session.id, LogoutReason::Kicked)?;
            if let Some(link) = session.connection() {
                let gateways = self.0.clone();
                let notice = notice.clone();
                tx.add_effect(move || kick_with(&gateways, link, notice));
            }
        }
        Ok(found.len())
    }
}

impl Service {
    /// Returns the connections of the selected sessions, each once.
    pub(crate) fn links(&self, tx: &mut Tx, to: &[Recipient]) -> Result<Vec<LinkRef>> {
        let mut links: Vec<_> = self.resolve(tx, to)?.iter().filter_map(|(_, it)| it.connection()).collect();
        links.sort();
        links.dedup();
        Ok(links)
    }

    /// Returns each session of these accounts, oldest first, with its connection.
    pub(crate) fn connections(
        &self,
        tx: &mut Tx,
        accounts: &[Account],
    ) -> Result<Vec<(Account, Option<LinkRef>)>, tables::Error> {
        let to: Vec<_> = accounts.iter().map(Recipient::from).collect();
        Ok(self.resolve(tx, &to)?.into_iter().map(|(account, it)| (account, it.connection())).collect())
    }

    /// Returns the selected sessions. Cache misses are fetched in two batches: roles, then accounts.
    fn resolve(&self, tx: &mut Tx, to: &[Recipient]) -> Result<Vec<(Account, Session)>, tables::Error> {
        let role = |to: &Recipient| if let Selector::Role(role) = to.0 { Some(role.0) } else { None };
        self.roles.prefetch(tx, &to.iter().filter_map(role).collect::<Vec<_>>())?;
        let (mut selectors, mut accounts) = (Vec::new(), Vec::new());
        for Recipient(selector) in to {
            let account = match selector {
                Selector::Role(role) => {
                    self.roles.get(tx, &role.0)?.and_then(|it| Account::new(&it.account).ok())
                }
                Selector::Account(it) | Selector::Session(it, _) | Selector::Link(it, _) => Some(it.clone()),
            };
            selectors.extend(account.is_some().then_some(selector));
            accounts.extend(account);
        }
        self.accounts.prefetch(tx, &accounts)?;
        let mut found = Vec::new();
        for (selector, account) in selectors.into_iter().zip(accounts) {
            let Some(record) = self.accounts.get(tx, &account)? else { continue };
            let selected = record.sessions.iter().filter(|session| match selector {
                Selector::Account(_) => true,
                Selector::Role(role) => session.role == Some(role.0),
                Selector::Session(_, id) => session.id == *id,
                Selector::Link(_, link) => session.is_on(link),
            });
            found.extend(selected.map(|session| (account.clone(), session.clone())));
        }
        Ok(found)
    }

    fn set_member(
        self: &Arc<Self>,
        tx: &mut Tx,
        who: Recipient,
        channel: &str,
        joins: bool,
    ) -> Result<usize> {
        check_channel(channel)?;
        let mut found = self.resolve(tx, &[who])?;
        for (account, session) in &mut found {
            if session.channels.iter().any(|it| it == channel) == joins {
                continue;
            }
            let key = (channel.to_owned(), session.id);
            if !joins {
                session.channels.retain(|it| it != channel);
                self.members.remove(tx, &key)?;
            } else if session.channels.len() < CHANNELS_MAX {
                session.channels.push(channel.to_owned());
                self.members.put(tx, &key, Membership { account: account.to_string() })?;
            } else {
                let text = format!("a session of {account} is in {CHANNELS_MAX} channels; leave one first");
                return Err(Error::framework(&code::LIMIT, text));
            }
            self.machine(tx).save(account, session)?;
            self.send_membership(tx, account, session, channel);
        }
        Ok(found.len())
    }
}
