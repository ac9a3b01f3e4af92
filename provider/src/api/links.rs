//! Sends to client sessions through the connected gateways.

use std::sync::Arc;
use std::time::Duration;

use wire::Push;

use crate::gateway::broadcast::{self, Audience, BroadcastReport};
use crate::gateway::delivery::{self, LinkCheck};
use crate::gateway::disable::{self, Acknowledged};
use crate::gateway::link_ref::LinkRef;
use crate::gateway::state::Gateways;
use crate::gateway::{kick_sender, send, size_limits};
use crate::shared::error::Result;
use crate::shared::metrics::Drop;

/// Reaches sessions from outside a handler: timers, tasks, other threads. Cheap to clone; get it from
/// [`Setup::links`](crate::Setup::links) or [`Cx::links`](crate::Cx::links).
///
/// ```no_run
/// # #[derive(Clone, PartialEq, prost::Message)] struct Tick {}
/// # impl linkstead::requests::Push for Tick {
/// #     const TYPE_ID: linkstead::private::TypeId = linkstead::private::type_id(1, 1);
/// #     const NAME: &'static str = "Clock.Tick";
/// # }
/// # async fn example(links: linkstead::players::Links, guest: linkstead::players::LinkRef) -> linkstead::Result<()> {
/// links.push_to(&guest, &Tick {})?;
/// links.kick(&guest, 3, "closing time").await?;
/// links.broadcast(&Tick {});
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Links(pub(crate) Arc<Gateways>);

impl Links {
    /// Pushes to one session. `Ok` means queued on its linkd's connection.
    ///
    /// # Errors
    ///
    /// `UNAVAILABLE` (no connection to that linkd), `UNKNOWN_SESSION` (that linkd has restarted), `BUSY` (it
    /// reads too slowly), `LIMIT` (the push is too large). Nothing is sent in these cases.
    pub fn push_to<P: Push>(&self, link: &LinkRef, push: &P) -> Result<()> {
        self.send_to(link, (P::TYPE_ID, P::LEVEL), push)
    }

    /// Like [`push_to`](Self::push_to), for a message whose type id is not a constant.
    pub(crate) fn send_to(
        &self,
        link: &LinkRef,
        (type_id, level): (base::TypeId, wire::Level),
        push: &impl prost::Message,
    ) -> Result<()> {
        size_limits::check_push(push.encoded_len())?;

        let metrics = &self.0.common.metrics;
        let conn = self.0.conns.find(link).inspect_err(|_| metrics.dropped(Drop::PushNoLink))?;
        let head = wire::payload::Head::PROTOCOL;
        send::to_one(&conn, link.sid, type_id, head, level, send::Body::Message(push))
            .inspect_err(|_| metrics.dropped(Drop::PushFull))?;
        metrics.pushes.add(1);
        Ok(())
    }

    /// Pushes to many sessions, encoding once. Returns the number it was queued for; the rest are counted in
    /// `linkstead_provider_dropped_total`. A push that is too large is logged, and queued for none.
    pub fn push_all<P: Push>(&self, links: &[LinkRef], push: &P) -> usize {
        if let Err(error) = size_limits::check_push(push.encoded_len()) {
            error.discard(&self.0, links.len());
            return 0;
        }

        self.send_all(links, P::LEVEL, &send::whole(P::TYPE_ID, push))
    }

    /// Like [`push_all`](Self::push_all), for an encoded client frame.
    pub(crate) fn send_all(&self, links: &[LinkRef], level: wire::Level, frame: &[u8]) -> usize {
        let mut queued = 0;
        let (groups, lost) = self.0.conns.group(links);
        for (conn, sids) in groups.values() {
            let sent = send::to_many(conn, sids, level, frame);
            self.0.common.metrics.dropped_many(Drop::PushFull, (sids.len() - sent) as u64);
            queued += sent;
        }
        self.0.common.metrics.dropped_many(Drop::PushNoLink, lost.len() as u64);
        self.0.common.metrics.pushes.add(queued as u64);
        queued
    }

    /// Pushes to every client of every connected linkd, whichever provider serves it. Returns the number of
    /// linkd workers it was queued for; a linkd has at least one. A push that exceeds `linkd.broadcast_max` is
    /// logged, and queued for none.
    pub fn broadcast<P: Push>(&self, push: &P) -> usize {
        self.broadcast_to(Audience::Everybody, push)
    }

    /// Like [`broadcast`](Self::broadcast), limited to an audience.
    pub fn broadcast_to<P: Push>(&self, audience: Audience, push: &P) -> usize {
        if let Err(error) = size_limits::check_broadcast(&self.0, push.encoded_len()) {
            error.discard(&self.0, 1);
            return 0;
        }

        broadcast::cast(&self.0, audience, P::LEVEL, &send::whole(P::TYPE_ID, push))
    }

    /// Like [`broadcast_to`](Self::broadcast_to), but waits for the result from each linkd worker.
    pub async fn broadcast_counted<P: Push>(&self, audience: Audience, push: &P) -> BroadcastReport {
        broadcast::count(&self.0, audience, P::LEVEL, send::whole(P::TYPE_ID, push)).await
    }

    /// Like [`push_all`](Self::push_all), but waits for the linkds and returns the sessions it missed: those
    /// that are gone, or whose linkd is unreachable or full. A client that reads too slowly is disconnected
    /// instead, which is reported as the end of its session.
    pub async fn push_counted<P: Push>(&self, links: &[LinkRef], push: &P) -> Vec<LinkRef> {
        if let Err(error) = size_limits::check_push(push.encoded_len()) {
            error.discard(&self.0, links.len());
            return links.to_vec();
        }

        delivery::push(&self.0, links, P::LEVEL, send::whole(P::TYPE_ID, push)).await
    }

    /// Checks with the linkds whether these sessions still exist, so that the game can clean up after ended
    /// ones.
    pub async fn check(&self, links: &[LinkRef]) -> LinkCheck {
        delivery::check(&self.0, links).await
    }

    /// Disables this provider for new players, or enables it again. After acknowledging, a linkd routes no
    /// new sessions here; existing ones stay. Waits for all connected linkds for at most `timeout` (capped at
    /// 5 s) and reports those that did not respond; call again in that case.
    pub async fn set_disabled(&self, disabled: bool, timeout: Duration) -> Acknowledged {
        disable::set(&self.0, disabled, timeout.min(Duration::from_secs(5))).await
    }

    /// Ends a session: the client receives `code` and `text`, and no more of its requests run here. The kick
    /// is retried until the linkd confirms it or can no longer hold the session (it restarted, or its lease
    /// at the service manager expired). It continues even if this future is dropped or times out.
    ///
    /// # Errors
    ///
    /// `UNAVAILABLE` after 15 s; `BUSY` if too many kicks are pending.
    pub async fn kick(&self, link: &LinkRef, code: i32, text: &str) -> Result<()> {
        kick_sender::kick(&self.0, link, code, text).await
    }
}
