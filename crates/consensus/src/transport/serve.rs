//! The connections that other members dial: who they are is proved, what they say is judged and given to openraft.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use base::Generation;
use bytes::Bytes;
use net::hello::{self, HELLO_TIMEOUT, HelloError, Ours};
use net::inbox::SCRATCH_BYTES;
use net::io::is_transient;
use net::link::{Closed, Handler, Link};
use net::strangers::{Place, Strangers};
use net::tls::HANDSHAKE_TIMEOUT;
use net::{NetIo, Peer, Secured, Security};
use openraft::Raft;
use openraft::error::Fatal;
use prost::Message;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::Mutex;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use wire::code;
use wire::node::Frame;
use wire::raft as message;

use super::admit::{Known, Refused};
use super::answer;
use super::receive::Receiver;
use super::view::View;
use crate::election::Standing;
use crate::log::Log;
use crate::room::Room;
use crate::types::{Ballot, Types};

/// Connections that have not said yet who they are, in all and from one address.
const STRANGERS_MAX: usize = 64;
const STRANGERS_PER_ADDRESS_MAX: usize = 16;
/// Calls of one connection that are worked on; more are refused. A member has two or three.
const RUNNING_MAX: usize = 16;
/// How long accepting rests when the system has no room for another connection.
const REST: Duration = Duration::from_millis(50);
/// How often what has stopped coming is looked for.
const TICK: Duration = Duration::from_secs(5);

/// What all connections share.
pub(crate) struct Server {
    pub raft: Raft<Types>,
    pub log: Log,
    pub view: View,
    pub security: Security,
    pub ours: Ours,
    pub room: Room,
    pub(super) receiver: Mutex<Receiver>,
    connections: AtomicU64,
}

impl Server {
    pub fn new(
        raft: Raft<Types>,
        log: Log,
        view: View,
        security: Security,
        ours: Ours,
        room: Room,
        receiver: Receiver,
    ) -> Arc<Self> {
        let (receiver, connections) = (Mutex::new(receiver), AtomicU64::new(1));
        Arc::new(Self { raft, log, view, security, ours, room, receiver, connections })
    }

    /// Where the member stands now. Errors: it has stopped.
    pub async fn standing(&self) -> Result<Standing, Fatal<u64>> {
        let looked = self.raft.with_raft_state(|state| {
            (*state.vote_ref(), state.vote_last_modified(), state.server_state.is_leader())
        });
        let (vote, heard, leads) = looked.await?;
        Ok(Standing {
            member: self.view.member,
            vote,
            quiet: heard.map_or(Duration::MAX, |heard| heard.elapsed()),
            last: self.log.last(),
            owed: self.log.owed(),
            membership: self.view.membership(),
            leads,
            unanswered: self.raft.metrics().borrow().millis_since_quorum_ack.map(Duration::from_millis),
            full: self.room.is_short(),
        })
    }

    /// Whether what `peer` says is taken.
    pub(super) fn admit(
        &self,
        peer: &Peer,
        sender: &Option<message::Sender>,
        vote: &Ballot,
    ) -> Result<(), Refused> {
        let missing = || (&code::BAD_MESSAGE, "a message does not say who sent it".to_owned());
        let sender = sender.as_ref().ok_or_else(missing)?;
        let membership = self.view.membership();
        let known =
            Known { group: &self.view.group, membership: &membership, following: self.view.following() };
        known.admit(&peer.node, sender, vote)
    }

    /// Takes connections until it is stopped.
    pub async fn run<N: NetIo>(self: Arc<Self>, net: N, listener: N::Listener, stop: CancellationToken) {
        let mut connections = JoinSet::new();
        let strangers = Strangers::new(STRANGERS_MAX, STRANGERS_PER_ADDRESS_MAX);
        let mut tick = tokio::time::interval(TICK);
        loop {
            tokio::select! {
                biased;
                () = stop.cancelled() => return,
                _ = tick.tick() => self.receiver.lock().await.tick(),
                Some(joined) = connections.join_next(), if !connections.is_empty() => {
                    if let Err(error) = joined {
                        tracing::error!(%error, "a member's connection panicked");
                    }
                }
                accepted = net.accept(&listener) => match accepted {
                    Ok((stream, addr)) => match strangers.enter(addr.ip()) {
                        Ok(place) => drop(connections.spawn(self.clone().serve(stream, addr, place))),
                        Err(full) => tracing::debug!(%addr, cause = full.label(), "a connection was refused"),
                    },
                    Err(error) => {
                        if !is_transient(&error) {
                            tracing::error!(%error, "accepting fails");
                        }
                        tokio::time::sleep(REST).await;
                    }
                },
            }
        }
    }

    async fn serve<S>(self: Arc<Self>, stream: S, addr: SocketAddr, place: Place)
    where
        S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
    {
        let log = place.log();
        let greeted =
            tokio::time::timeout(HANDSHAKE_TIMEOUT + HELLO_TIMEOUT, self.greet(stream, addr, place));
        let (stream, peer) = match greeted.await.unwrap_or(Err(HelloError::Timeout)) {
            Ok(greeted) => greeted,
            Err(error) => {
                if let Some(not_logged) = log.turn() {
                    tracing::warn!(%addr, %error, not_logged, "a node was not let into the group");
                }
                return;
            }
        };
        let (mut read, write) = tokio::io::split(stream);
        let generation = Generation(self.connections.fetch_add(1, Ordering::Relaxed));
        let link = Link::new(peer, generation, write);
        let mut handler = Member { server: self, link: link.clone(), running: Arc::default() };
        let mut scratch = vec![0; SCRATCH_BYTES];
        let closed = net::link::serve(&link, &mut read, &mut scratch, &mut handler).await;
        tracing::debug!(node = %link.peer.node, %closed, "a connection from a member is over");
    }

    /// TLS and hello. The place among the strangers is free when it ends.
    async fn greet<S>(
        &self,
        stream: S,
        addr: SocketAddr,
        _place: Place,
    ) -> Result<(Secured<S>, Peer), HelloError>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let secured = self.security.accept(stream, addr, HANDSHAKE_TIMEOUT).await;
        let (mut stream, proof) = secured.map_err(HelloError::Tls)?;
        let peer = hello::accept(&mut stream, &proof, &self.ours, &[self.ours.role]).await?;
        Ok((stream, peer))
    }
}

/// One connection of a member, or of who would like to be one.
struct Member {
    server: Arc<Server>,
    link: Link,
    running: Arc<AtomicUsize>,
}

/// One more call that is worked on, until it is dropped.
struct Running(Arc<AtomicUsize>);

impl Drop for Running {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Handler for Member {
    fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        let (kind, call) = (frame.meta.kind, frame.meta.call);
        if !(message::VOTE..=message::POLL).contains(&kind) {
            let text = format!("kind {} is not said to a member of a group", kind.0);
            return Err(Closed::Refused { code: &code::BAD_MESSAGE, text });
        }
        let running = Running(self.running.clone());
        if running.0.fetch_add(1, Ordering::Relaxed) >= RUNNING_MAX {
            // A full outbox of refusals is no use to anybody; the caller's deadline ends the call.
            let _ = self.link.refuse(call, &code::BUSY, "too many calls are worked on");
            return Ok(());
        }
        let (head, body) = (Bytes::copy_from_slice(frame.head), Bytes::copy_from_slice(frame.body));
        let (server, link) = (self.server.clone(), self.link.clone());
        tokio::spawn(async move {
            let _running = running;
            let answered = answer::answer(&server, &link.peer, kind, head, body).await;
            let queued = match answered {
                Ok(answer) => link.reply_bytes(call, &answer),
                Err((code, text)) => {
                    tracing::debug!(node = %link.peer.node, code = code.name, text, "a message was refused");
                    link.refuse(call, code, text)
                }
            };
            if queued.is_err() {
                // The caller learns it by its deadline.
                tracing::debug!(node = %link.peer.node, "an answer could not be queued");
            }
        });
        Ok(())
    }
}

/// Binds where the group listens. Errors: the system's, with the address.
pub(crate) async fn bind<N: NetIo>(net: &N, addr: SocketAddr) -> io::Result<(N::Listener, SocketAddr)> {
    let listener = net.bind(addr).await?;
    let addr = net.local_addr(&listener)?;
    Ok((listener, addr))
}

/// As bytes, whichever it is.
pub(super) fn encode(message: &impl Message) -> Vec<u8> {
    message.encode_to_vec()
}
