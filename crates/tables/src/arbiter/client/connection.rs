//! The reconnect loop for the first global-cache shard, and delivery of its messages.

use std::rc::Rc;
use std::time::Duration;

use base::Generation;
use global_cache::slots::FIRST;
use net::dial::Backoff;
use net::hello::{self, HelloError, Role};
use net::inbox::SCRATCH_BYTES;
use net::link::{self, Closed, Handler, Link};
use net::{NetIo, Peer, Secured};
use tokio_util::sync::CancellationToken;
use wire::code;
use wire::node::Frame;

use super::session_task::{Conn, SessionTask};
use super::{Addresses, codec};
use crate::arbiter::FromArbiter;
use crate::arbiter::session::Event;

/// Dial backoff. A restarted global cache is found well within one lease.
const DIAL_FIRST: Duration = Duration::from_millis(50);
const DIAL_MAX: Duration = Duration::from_secs(1);
/// Initial connect and handshake timeout with a replicated global cache, since a lost or frozen machine does
/// not respond at all. It doubles after each failed round.
const DIAL_TIMEOUT_FIRST: Duration = Duration::from_secs(1);
/// Maximum number of messages buffered before the login completes. It covers everything sent to a resumed
/// session.
pub(super) const EARLY_MESSAGES_MAX: usize = 1024 * 1024;

impl SessionTask {
    /// Connects and reconnects forever.
    pub async fn connections<N: NetIo>(self: &Rc<Self>, net: N, mut place: Addresses) {
        let seed = base::hash::hash32(self.identity.node.as_str()) as u64;
        let mut backoff = Backoff::new(DIAL_FIRST, DIAL_MAX, seed);
        let mut failures = 0;
        for turn in 0.. {
            let redirect = self.redirect.take().filter(|address| !address.is_empty());
            let address = match redirect {
                Some(address) => address,
                None => {
                    let (address, arbiters) = address(&mut place, turn).await;
                    self.arbiters.set(arbiters);
                    address
                }
            };
            let patience = match self.arbiters.get() {
                0 | 1 => Duration::MAX,
                arbiters => DIAL_TIMEOUT_FIRST.saturating_mul(1 << (failures / arbiters).min(3)),
            };
            let dialled = tokio::time::timeout(patience, self.dial(&net, &address)).await;
            match dialled.unwrap_or(Err(HelloError::Timeout)) {
                Ok((stream, peer)) => {
                    failures = 0;
                    if self.serve(stream, peer, Generation(turn as u64)).await {
                        backoff.reset();
                    }
                }
                Err(error) => {
                    failures += 1;
                    let cause = error.label();
                    metrics::counter!("linkstead_tables_arbiter_dials_failed_total", "cause" => cause)
                        .increment(1);
                    tracing::warn!(%address, %error, "failed to connect to the global cache; retrying");
                }
            }
            if self.redirect.borrow().is_some() {
                // The leader is known or about to be elected.
                backoff.reset();
            }
            let wait = backoff.wait().max(self.redial_delay.take().into());
            tokio::time::sleep(wait).await;
        }
    }

    pub async fn dial<N: NetIo>(
        &self,
        net: &N,
        address: &str,
    ) -> Result<(Secured<N::Stream>, Peer), HelloError> {
        hello::dial(net, &self.security, address, &self.identity, Role::Arbiter).await
    }

    /// Runs one connection. Returns whether a login succeeded on it.
    async fn serve<S>(self: &Rc<Self>, stream: S, peer: Peer, generation: Generation) -> bool
    where
        S: tokio::io::AsyncRead + tokio::io::AsyncWrite + Send + Unpin + 'static,
    {
        let (mut read, write) = tokio::io::split(stream);
        let conn = Conn { link: Link::new(peer, generation, write), cut: CancellationToken::new() };
        let (link, cut) = (conn.link.clone(), conn.cut.clone());
        self.conn.replace(Some(conn));
        self.heard.borrow_mut().clear();
        self.step(Event::Connected);
        let mut scratch = vec![0; SCRATCH_BYTES];
        let mut inbound = Inbound { task: self.clone(), logged_in: false };
        let closed = tokio::select! {
            biased;
            () = cut.cancelled() => None,
            closed = link::serve(&link, &mut read, &mut scratch, &mut inbound) => Some(closed),
        };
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
        let mut heard = self.heard.take();
        if heard.is_empty() {
            return;
        }
        let answered =
            heard.iter().filter(|message| matches!(message, FromArbiter::Reasserted { .. })).count();
        self.shared.shards.learn(FIRST, &heard);
        self.listener.heard(&mut heard);
        heard.clear();
        self.heard.replace(heard);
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

/// Returns the next address to dial and the number of addresses.
async fn address(place: &mut Addresses, turn: usize) -> (String, usize) {
    let one = |list: &[String]| (list[turn % list.len()].clone(), list.len());
    match place {
        Addresses::Listed(list) if !list.is_empty() => one(list),
        Addresses::Listed(_) => std::future::pending().await,
        Addresses::Watched(watched) => match watched.wait_for(|list| !list.is_empty()).await {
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
        let mut heard = self.task.heard.borrow_mut();
        if heard.len() >= EARLY_MESSAGES_MAX {
            let text = "too many undelivered messages for one session".to_owned();
            return Err(Closed::Refused { code: &code::LIMIT, text });
        }
        codec::read(&frame, &mut heard)
    }

    fn batch_end(&mut self) {
        self.logged_in |= self.task.shared.inside.read().is_some();
        self.task.deliver();
    }

    fn stray_reply(&mut self) {
        self.task.shared.dropped("late", 1);
    }
}
