//! Connections, one after another: dialled, served, and what is heard over them.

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

use super::keeper::{Conn, Keeper};
use super::{Place, words};
use crate::arbiter::Heard;
use crate::arbiter::session::Event;

/// The waits between dials: an arbiter that restarts is found again well within a lease.
const DIAL_FIRST: Duration = Duration::from_millis(50);
const DIAL_MAX: Duration = Duration::from_secs(1);
/// Of several arbiters one is given so long from the dial to its hello, at first: a machine that is gone or frozen answers nothing
/// at all. It doubles with each round in vain.
const DIAL_TIMEOUT_FIRST: Duration = Duration::from_secs(1);
/// What may be heard before the login is answered: at most what an arbiter says to a session that comes back.
pub(super) const EARLY_WORDS_MAX: usize = 1024 * 1024;

impl Keeper {
    /// Keeps a connection, for ever.
    pub async fn connections<N: NetIo>(self: &Rc<Self>, net: N, mut place: Place) {
        let seed = base::hash::hash32(self.ours.node.as_str()) as u64;
        let mut backoff = Backoff::new(DIAL_FIRST, DIAL_MAX, seed);
        let mut in_vain = 0;
        for turn in 0.. {
            let sent_on = self.sent_on.take().filter(|address| !address.is_empty());
            let address = match sent_on {
                Some(address) => address,
                None => {
                    let (address, arbiters) = address(&mut place, turn).await;
                    self.arbiters.set(arbiters);
                    address
                }
            };
            let patience = match self.arbiters.get() {
                0 | 1 => Duration::MAX,
                arbiters => DIAL_TIMEOUT_FIRST.saturating_mul(1 << (in_vain / arbiters).min(3)),
            };
            let dialled = tokio::time::timeout(patience, self.dial(&net, &address)).await;
            match dialled.unwrap_or(Err(HelloError::Timeout)) {
                Ok((stream, peer)) => {
                    in_vain = 0;
                    if self.serve(stream, peer, Generation(turn as u64)).await {
                        backoff.reset();
                    }
                }
                Err(error) => {
                    in_vain += 1;
                    let cause = error.label();
                    metrics::counter!("linkstead_tables_arbiter_dials_failed_total", "cause" => cause)
                        .increment(1);
                    tracing::warn!(%address, %error, "no connection to the arbiter");
                }
            }
            if self.sent_on.borrow().is_some() {
                // Whoever leads was found, or will be elected in a moment.
                backoff.reset();
            }
            let wait = backoff.wait().max(self.stay_away.take().into());
            tokio::time::sleep(wait).await;
        }
    }

    pub async fn dial<N: NetIo>(
        &self,
        net: &N,
        address: &str,
    ) -> Result<(Secured<N::Stream>, Peer), HelloError> {
        hello::dial(net, &self.security, address, &self.ours, Role::Arbiter).await
    }

    /// The life of one connection. Whether the arbiter has let us in over it.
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
        let mut inbound = Inbound { keeper: self.clone(), let_in: false };
        let closed = tokio::select! {
            biased;
            () = cut.cancelled() => None,
            closed = link::serve(&link, &mut read, &mut scratch, &mut inbound) => Some(closed),
        };
        link.calls.close();
        link.outbox.abandon();
        let let_in = inbound.let_in || self.shared.inside.read().is_some();
        self.outside();
        self.conn.replace(None);
        if let Some(closed) = closed {
            tracing::info!(arbiter = %link.peer.node, %closed, "the connection to the arbiter is over");
            if let Closed::Goodbye(refusal) = &closed
                && refusal.code == code::NOT_LEADER.number
            {
                self.sent_on.replace(Some(refusal.text.clone()));
            }
            self.step(match &closed {
                Closed::Goodbye(refusal) => Event::Refused { code: refusal.code },
                _ => Event::Closed,
            });
        }
        let_in
    }

    /// Hands over what was heard, once the login over this connection is answered.
    pub fn deliver(self: &Rc<Self>) {
        if self.shared.inside.read().is_none() {
            return;
        }
        let mut heard = self.heard.take();
        if heard.is_empty() {
            return;
        }
        let answered = heard.iter().filter(|word| matches!(word, Heard::Reasserted { .. })).count();
        self.shared.others.learn(FIRST, &heard);
        self.hear.heard(&mut heard);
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

/// The next one to dial, and how many there are.
async fn address(place: &mut Place, turn: usize) -> (String, usize) {
    let one = |list: &[String]| (list[turn % list.len()].clone(), list.len());
    match place {
        Place::Listed(list) if !list.is_empty() => one(list),
        Place::Listed(_) => std::future::pending().await,
        Place::Watched(watched) => match watched.wait_for(|list| !list.is_empty()).await {
            Ok(list) => one(&list),
            // Nobody will ever say.
            Err(_) => std::future::pending().await,
        },
    }
}

struct Inbound {
    keeper: Rc<Keeper>,
    let_in: bool,
}

impl Handler for Inbound {
    fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        let mut heard = self.keeper.heard.borrow_mut();
        if heard.len() >= EARLY_WORDS_MAX {
            let text = "more is said than a session can hear at once".to_owned();
            return Err(Closed::Refused { code: &code::LIMIT, text });
        }
        words::read(&frame, &mut heard)
    }

    fn batch_end(&mut self) {
        self.let_in |= self.keeper.shared.inside.read().is_some();
        self.keeper.deliver();
    }

    fn stray_reply(&mut self) {
        self.keeper.shared.dropped("late", 1);
    }
}
