//! Sends reliable pushes, membership changes and publishes to linkds. The first two are sent again from the records
//! if the connection to the linkd breaks, because a client cannot notice that the last message is missing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use base::{Account, Generation};
use prost::Message;
use tables::Tx;
use wire::node::Meta;
use wire::payload::Head;
use wire::session::{self, CHANNEL_BYTES_MAX, CHANNELS_MAX, message};
use wire::{Level, Push, code};

use super::queue::Outgoing;
use super::records::Session;
use super::service::Service;
use crate::gateway::connection::Conn;
use crate::gateway::link_ref::LinkRef;
use crate::gateway::send::{self, Body};
use crate::gateway::state::Gateways;
use crate::shared::error::{Error, Result};
use crate::shared::metrics::Drop;

/// A connection that is still open this long after a send has delivered it.
const CONFIRMED_AFTER_MS: u64 = 15_000;
/// How long a linkd may be unreachable before resending stops. Its clients have another link or home by then.
const RESEND_FOR_MS: u64 = 120_000;

/// Recent sends, at most one entry per client connection.
pub(crate) type Unconfirmed = BTreeMap<(LinkRef, Account), Sent>;

pub(crate) struct Sent {
    /// The connections that carried the pushes and the membership changes.
    via: [Option<Generation>; 2],
    failed: bool,
    at: u64,
    /// The channels whose membership changed, oldest first.
    channels: Vec<String>,
}

impl Service {
    /// Sends these messages of a session's queue after the commit, if it is connected.
    pub(super) fn send_reliable(
        self: &Arc<Self>,
        tx: &mut Tx,
        account: &Account,
        to: &Session,
        all: Vec<Outgoing>,
    ) {
        let Some(link) = to.connection().filter(|_| !all.is_empty()) else { return };
        let (service, account) = (self.clone(), account.clone());
        tx.add_effect(move || {
            let send = |conn: &Arc<Conn>| {
                all.iter().all(|outgoing| match outgoing {
                    Outgoing::Push(push) => push_on(conn, &link, push),
                    Outgoing::Resync(resync) => push_on(conn, &link, resync),
                })
            };
            let conn = service.gateways.conns.find(&link).ok().filter(send);
            service.note((link, account), 0, conn.as_deref(), None);
        });
    }

    /// Sends everything that the session has not acknowledged.
    pub(super) fn replay(self: &Arc<Self>, tx: &mut Tx, account: &Account, session: &Session) -> Result<()> {
        if let Some(queue) = self.queues.get(tx, &session.id)? {
            self.send_reliable(tx, account, session, queue.replay());
        }
        Ok(())
    }

    /// Sends after the commit whether the session is in `channel`, if it is connected.
    pub(super) fn send_membership(
        self: &Arc<Self>,
        tx: &mut Tx,
        account: &Account,
        of: &Session,
        channel: &str,
    ) {
        let Some(link) = of.connection() else { return };
        let (service, account, channel) = (self.clone(), account.clone(), channel.to_owned());
        let mut change = message::Membership { link_sid: link.sid.0, ..message::Membership::default() };
        if of.channels.contains(&channel) { &mut change.join } else { &mut change.leave }
            .push(channel.clone());
        tx.add_effect(move || {
            let meta = Meta::notice(session::MEMBERSHIP);
            let conn = first_worker(&service.gateways, &link)
                .filter(|conn| conn.link.push(&meta, &[], &change.encode_to_vec()).is_ok())
                .inspect(|conn| conn.pushed());
            service.note((link, account), 1, conn.as_deref(), Some(channel));
        });
    }

    /// Schedules a replay for a connection.
    pub(super) fn resend_soon(&self, account: Account, link: LinkRef) {
        self.note((link, account), 0, None, None);
    }

    /// Records a send on `conn`, or a failed one.
    fn note(&self, key: (LinkRef, Account), kind: usize, conn: Option<&Conn>, channel: Option<String>) {
        let (at, via) = (self.now(), conn.map(|conn| conn.link.generation));
        let mut unconfirmed = self.unconfirmed.lock();
        let new = || Sent { via: [None; 2], failed: false, at, channels: Vec::new() };
        let sent = unconfirmed.entry(key).or_insert_with(new);
        if let Some(channel) = channel {
            sent.channels.retain(|earlier| *earlier != channel);
            // The oldest change has almost certainly arrived.
            if sent.channels.len() == 2 * CHANNELS_MAX {
                sent.channels.remove(0);
            }
            sent.channels.push(channel);
        }
        sent.failed |= via.is_none() || sent.via[kind].is_some_and(|before| Some(before) != via);
        (sent.via[kind], sent.at) = (via, at);
    }

    /// Forgets the confirmed sends, and returns the failed ones whose linkd is reachable again.
    pub(super) fn take_failed(&self) -> Vec<((LinkRef, Account), Sent)> {
        let open: BTreeSet<_> =
            self.gateways.conns.announced().iter().map(|conn| conn.link.generation).collect();
        let now = self.now();
        let mut unconfirmed = self.unconfirmed.lock();
        unconfirmed.retain(|_, sent| {
            sent.failed |= sent.via.iter().flatten().any(|via| !open.contains(via));
            now.saturating_sub(sent.at) < if sent.failed { RESEND_FOR_MS } else { CONFIRMED_AFTER_MS }
        });
        unconfirmed
            .extract_if(.., |(link, _), sent| sent.failed && self.gateways.conns.find(link).is_ok())
            .collect()
    }

    /// Sends the current state again. A session that has another connection by now got it when it attached.
    pub(super) async fn resend(self: &Arc<Self>, (link, account): (LinkRef, Account), sent: Sent) {
        let resend = |tx: &mut Tx| {
            tx.set_background();
            let Some(record) = self.accounts.get(tx, &account)? else { return Ok(()) };
            for session in record.sessions.iter().filter(|session| session.is_on(&link)) {
                // Leaves come first, so that the linkd's limit does not refuse a join.
                let mut channels: Vec<_> = sent.channels.iter().collect();
                channels.sort_by_key(|channel| session.channels.contains(channel));
                channels.into_iter().for_each(|channel| self.send_membership(tx, &account, session, channel));
                if session.is_resumable() {
                    self.replay(tx, &account, session)?;
                }
            }
            Ok::<_, Error>(())
        };
        if self.db.run(resend).await.is_err() {
            let key = (link, account);
            self.note(key.clone(), 0, None, None);
            sent.channels.into_iter().for_each(|channel| self.note(key.clone(), 1, None, Some(channel)));
        }
    }
}

fn push_on<P: Push>(conn: &Conn, link: &LinkRef, push: &P) -> bool {
    let sent =
        send::to_one(conn, link.sid, P::TYPE_ID, Head::PROTOCOL, P::LEVEL, Body::Message(push)).is_ok();
    conn.metrics().pushes.add(sent.into());
    sent
}

/// Membership changes and publishes use the same connection, so that a publish follows an earlier join.
fn first_worker(gateways: &Gateways, link: &LinkRef) -> Option<Arc<Conn>> {
    gateways.conns.first_announced(link)
}

/// Sends a client frame to a channel. Returns the number of linkds that it was queued for.
pub(super) fn publish(gateways: &Gateways, channel: &str, level: Level, frame: &[u8]) -> usize {
    let mut conns = gateways.conns.announced();
    conns.dedup_by_key(|conn| (conn.link.peer.node.clone(), conn.link.peer.epoch));
    let meta = Meta::notice(session::PUBLISH).at(level);
    let send = |conn: &&Arc<Conn>| {
        let sent = conn.link.push(&meta, channel.as_bytes(), frame).is_ok();
        if sent {
            conn.pushed()
        } else {
            gateways.common.metrics.dropped(Drop::PushFull)
        }
        sent
    };
    conns.iter().filter(send).count()
}

pub(super) fn check_channel(channel: &str) -> Result<()> {
    if (1..=CHANNEL_BYTES_MAX).contains(&channel.len()) {
        return Ok(());
    }
    let text = format!("a channel's name has {} bytes; it must have 1 to {CHANNEL_BYTES_MAX}", channel.len());
    Err(Error::framework(&code::LIMIT, text))
}
