//! The reconnect loop for the first global-cache shard, and delivery of its messages.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use base::Generation;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use global_cache::slots::FIRST;
use net::InOrder;
use net::dial::Backoff;
use net::hello::{self, HelloError, Role};
use net::inbox::SCRATCH_BYTES;
use net::link::{self, Closed, Handler, Link};
use net::machine::Stream;
use net::{Network, Peer, Secured};
use node::Services;
use prost::Message;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use wire::cache::{self, message};
use wire::code;
use wire::node::Frame;

use super::discovery::MEMBER_SERVICE;
use super::session_task::{Conn, SessionTask};
use super::{Addresses, codec};
use crate::global_cache_client::FromArbiter;
use crate::global_cache_client::session::Event;

/// Dial backoff. A restarted global cache is found well within one lease.
const DIAL_FIRST: Duration = Duration::from_millis(50);
const DIAL_MAX: Duration = Duration::from_secs(1);
/// With a replicated global cache, the next member is dialled after this long without a response, since a lost or
/// frozen machine does not respond at all. Earlier dials continue, up to these limits.
const NEXT_MEMBER_AFTER: Duration = Duration::from_millis(500);
const DIALS_PER_MEMBER_MAX: usize = 3;
const MEMBER_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a login waits for the service manager to list the global cache that has responded.
const LISTING_WAIT: Duration = Duration::from_millis(250);
/// Maximum number of messages buffered before the login completes. It covers everything sent to a resumed
/// session.
pub(super) const EARLY_MESSAGES_MAX: usize = 1024 * 1024;

impl SessionTask {
    /// Connects and reconnects forever.
    pub async fn connections(self: &Rc<Self>, mut endpoints: Addresses) {
        let seed = base::hash::hash32(self.identity.node.as_str()) as u64;
        let mut backoff = Backoff::new(DIAL_FIRST, DIAL_MAX, seed);
        let mut turn = 0;
        for generation in 0..u64::MAX {
            let (stream, peer) = self.connect(&mut endpoints, &mut turn, &mut backoff).await;
            // After a redirect, the leader is known or about to be elected.
            if self.serve(stream, peer, Generation(generation)).await || self.redirect.borrow().is_some() {
                backoff.reset();
            }
            tokio::time::sleep(backoff.wait().max(self.redial_delay.take().into())).await;
        }
    }

    /// Dials the members in rotation, starting with the target of a redirect, until one completes its handshake.
    async fn connect(
        &self,
        endpoints: &mut Addresses,
        turn: &mut usize,
        backoff: &mut Backoff,
    ) -> (Secured<Stream>, Peer) {
        let (mut dials, mut dialling) = (FuturesUnordered::new(), BTreeMap::<String, usize>::new());
        let mut due = Instant::now();
        loop {
            let next = async {
                tokio::time::sleep_until(due).await;
                self.next_address(endpoints, turn).await
            };
            tokio::select! {
                biased;
                Some((address, dialled)) = dials.next() => {
                    let error: HelloError = match dialled {
                        Ok(connected) => return connected,
                        Err(error) => error,
                    };
                    metrics::counter!("linkstead_tables_arbiter_dials_failed_total", "cause" => error.label())
                        .increment(1);
                    tracing::warn!(%address, %error, "failed to connect to the global cache; retrying");
                    dialling.entry(address).and_modify(|count| *count -= 1);
                    // The backoff applies to a whole round of members.
                    due = Instant::now() + backoff.wait() / self.member_count.get().max(1) as u32;
                }
                address = next => {
                    due = Instant::now() + NEXT_MEMBER_AFTER;
                    let (count_max, timeout) = match self.member_count.get() {
                        0 | 1 => (1, Duration::MAX),
                        _ => (DIALS_PER_MEMBER_MAX, MEMBER_TIMEOUT),
                    };
                    let count = dialling.entry(address.clone()).or_default();
                    if *count < count_max {
                        *count += 1;
                        dials.push(async move {
                            let dialled = tokio::time::timeout(timeout, self.dial(&address)).await;
                            (address, dialled.unwrap_or(Err(HelloError::Timeout)))
                        });
                    }
                }
            }
        }
    }

    async fn next_address(&self, endpoints: &mut Addresses, turn: &mut usize) -> String {
        if let Some(address) = self.redirect.take().filter(|address| !address.is_empty()) {
            return address;
        }
        let (address, members) = address(endpoints, *turn).await;
        self.member_count.set(members);
        *turn += 1;
        address
    }

    pub async fn dial(&self, address: &str) -> Result<(Secured<Stream>, Peer), HelloError> {
        let (stream, peer) =
            hello::dial(&Network::machine(), &self.security, address, &self.identity, Role::Arbiter).await?;
        if let Some(mut services) = self.listed_global_caches() {
            // A global cache listens a moment before it registers.
            let listed = services.wait_for(|services| !lists_another(services, address, &peer)).in_order();
            let is_unlisted = tokio::time::timeout(LISTING_WAIT, listed).await.is_err();
            self.unlisted.borrow_mut().insert(peer.node.clone(), is_unlisted);
        }
        Ok((stream, peer))
    }

    /// Returns the encoded [`message::Listing`] for a login at `peer`.
    pub fn listing(&self, peer: &Peer) -> Vec<u8> {
        let unlisted = self.unlisted.borrow().get(&peer.node) == Some(&true);
        message::Listing { unlisted }.encode_to_vec()
    }

    fn listed_global_caches(&self) -> Option<watch::Receiver<Arc<Services>>> {
        Some(self.shared.guard.get()?.service_manager.subscribe(MEMBER_SERVICE))
    }

    /// Runs one connection. Returns whether a login succeeded on it.
    async fn serve<S>(self: &Rc<Self>, stream: S, peer: Peer, generation: Generation) -> bool
    where
        S: tokio::io::AsyncRead + tokio::io::AsyncWrite + Send + Unpin + 'static,
    {
        let (mut read, write) = tokio::io::split(stream);
        let conn = Conn { link: Link::new(peer, generation, write), disconnect: CancellationToken::new() };
        let (link, disconnect) = (conn.link.clone(), conn.disconnect.clone());
        self.conn.replace(Some(conn));
        self.received.borrow_mut().clear();
        link.probe_path();
        self.step(Event::Connected);
        let mut scratch = vec![0; SCRATCH_BYTES];
        let mut inbound = Inbound { task: self.clone(), logged_in: false };
        let closed = tokio::select! {
            biased;
            () = disconnect.cancelled() => None,
            closed = link::serve(&link, &mut read, &mut scratch, &mut inbound) => Some(closed),
        };
        disconnect.cancel();
        link.calls.close();
        link.outbox.abandon();
        let logged_in = inbound.logged_in || self.shared.inside.read().is_some();
        self.outside();
        self.conn.replace(None);
        if let Some(closed) = closed {
            tracing::info!(arbiter = %link.peer.node, %closed, "connection to the global cache closed");
            if let Closed::Goodbye(refusal) = &closed
                && refusal.code == code::NOT_LEADER.number
            {
                self.redirect.replace(Some(refusal.text.clone()));
            }
            self.step(match &closed {
                Closed::Goodbye(refusal) => Event::Refused { code: refusal.code },
                _ => Event::Closed,
            });
        }
        logged_in
    }

    /// Delivers buffered messages, once the login on this connection has completed.
    pub fn deliver(self: &Rc<Self>) {
        if self.shared.inside.read().is_none() {
            return;
        }
        let mut received = self.received.take();
        if received.messages.is_empty() {
            return;
        }
        let answered = received
            .messages
            .iter()
            .filter(|message| matches!(message, FromArbiter::Reasserted { .. }))
            .count();
        self.shared.shards.learn(FIRST, &received.messages);
        received.deliver(&*self.listener);
        self.received.replace(received);
        if answered > 0 && self.unanswered.get() > 0 {
            self.unanswered.set(self.unanswered.get().saturating_sub(answered));
            if self.unanswered.get() == 0 {
                self.step(Event::Reasserted);
            }
        }
        if let Some(conn) = &*self.conn.borrow() {
            conn.link.outbox.flush();
        }
    }
}

/// Returns whether another process than `peer` is listed at its address. An address without an entry comes from a
/// member's redirect, to a leader that may be cut off from the service manager.
fn lists_another(services: &Services, address: &str, peer: &Peer) -> bool {
    let is_listed = services.values().any(|one| one.node == peer.node && one.epoch == peer.epoch);
    !is_listed && services.values().any(|one| one.service.address == address)
}

/// Returns the next address to dial and the number of addresses.
async fn address(endpoints: &mut Addresses, turn: usize) -> (String, usize) {
    let one = |list: &[String]| (list[turn % list.len()].clone(), list.len());
    match endpoints {
        Addresses::Listed(list) if !list.is_empty() => one(list),
        Addresses::Listed(_) => std::future::pending().await,
        Addresses::Watched(watched) => match watched.wait_for(|list| !list.is_empty()).in_order().await {
            Ok(list) => one(&list),
            // No address will ever arrive.
            Err(_) => std::future::pending().await,
        },
    }
}

struct Inbound {
    task: Rc<SessionTask>,
    logged_in: bool,
}

impl Handler for Inbound {
    fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        if frame.meta.kind == cache::FIND_MARKS {
            let request = message::FindMarks::decode(frame.body).map_err(codec::unreadable)?;
            self.task.find_marks(frame.meta.call, request);
            return Ok(());
        }
        let mut received = self.task.received.borrow_mut();
        if received.messages.len() >= EARLY_MESSAGES_MAX {
            let text = "too many undelivered messages for one session".to_owned();
            return Err(Closed::Refused { code: &code::LIMIT, text });
        }
        codec::read(&frame, &mut received)
    }

    fn batch_end(&mut self) {
        self.logged_in |= self.task.shared.inside.read().is_some();
        self.task.deliver();
    }

    fn stray_reply(&mut self) {
        self.task.shared.dropped("late", 1);
    }
}

#[cfg(test)]
mod tests {
    use base::{Epoch, NodeId};
    use node::{Instance, Service};

    use super::*;

    #[test]
    fn leader_without_an_entry_is_no_foreign_cache() {
        let node = |name| NodeId::new(name).unwrap();
        let service = Service { address: "follower:1".to_owned(), ..Service::default() };
        let follower = Instance { node: node("follower"), epoch: Epoch(1), service, unreachable: false };
        let services = Services::from([((MEMBER_SERVICE.to_owned(), node("follower")), follower)]);
        let peer = |name, epoch| Peer {
            node: node(name),
            role: Role::Arbiter,
            epoch: Epoch(epoch),
            features: 0,
            worker: 0,
        };

        assert!(!lists_another(&services, "leader:1", &peer("leader", 1)));
        assert!(!lists_another(&services, "follower:1", &peer("follower", 1)));
        assert!(lists_another(&services, "follower:1", &peer("follower", 2)));
    }
}
