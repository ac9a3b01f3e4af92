//! Incoming connections: authenticates peers, and validates their calls before passing them to openraft.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use base::Generation;
use bytes::Bytes;
use net::admission::{HandshakeLimit, HandshakeSlot};
use net::hello::{self, HELLO_TIMEOUT, HelloError, LocalIdentity};
use net::inbox::SCRATCH_BYTES;
use net::link::{Closed, Handler, Link};
use net::machine::Listener;
use net::tls::HANDSHAKE_TIMEOUT;
use net::{Network, Peer, Secured, Security};
use openraft::Instant;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::Fatal;
use prost::Message;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::Mutex;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use wire::code;
use wire::node::Frame;
use wire::raft as message;

use super::admit::{AuthorizationState, Refused};
use super::handlers;
use super::receive::Receiver;
use super::view::{View, since_quorum_ack};
use crate::disk_space::DiskSpace;
use crate::election::ElectionState;
use crate::log::Log;
use crate::types::{Ballot, Raft, Types};

/// Maximum pending handshakes, in total and per address.
const HANDSHAKES_MAX: usize = 64;
const HANDSHAKES_PER_ADDRESS_MAX: usize = 16;
/// Maximum concurrent calls per connection. A member normally has two or three.
const RUNNING_MAX: usize = 16;
/// Backoff after an accept error.
const BACKOFF: Duration = Duration::from_millis(50);
/// Interval of the check for idle snapshot transfers.
const TICK: Duration = Duration::from_secs(5);

/// State shared by all connections.
pub(crate) struct Server {
    pub raft: Raft,
    pub log: Log,
    pub view: View,
    pub security: Security,
    pub ours: LocalIdentity,
    pub room: DiskSpace,
    pub(super) receiver: Mutex<Receiver>,
    connections: AtomicU64,
}

impl Server {
    pub fn new(
        raft: Raft,
        log: Log,
        view: View,
        security: Security,
        ours: LocalIdentity,
        room: DiskSpace,
        receiver: Receiver,
    ) -> Arc<Self> {
        let (receiver, connections) = (Mutex::new(receiver), AtomicU64::new(1));
        Arc::new(Self { raft, log, view, security, ours, room, receiver, connections })
    }

    /// Returns the member's election state, or an error if it has stopped.
    pub async fn election_state(&self) -> Result<ElectionState, Fatal<Types>> {
        let looked = self.raft.with_raft_state(|state| {
            (*state.vote_ref(), state.vote_last_modified(), state.server_state.is_leader())
        });
        let (vote, last_contact, leads) = looked.await?;
        Ok(ElectionState {
            member: self.view.member,
            vote,
            quiet: last_contact.map_or(Duration::MAX, |last_contact| last_contact.elapsed()),
            last: self.log.last(),
            owed: self.log.owed(),
            membership: self.view.membership(),
            leads,
            unanswered: since_quorum_ack(&self.raft.metrics().borrow_watched()),
            cannot_write: self.room.is_short() || self.log.is_hung(),
            transfer: self.view.transfer(),
        })
    }

    /// Authorizes a message from `peer`.
    pub(super) fn admit(
        &self,
        peer: &Peer,
        sender: &Option<message::Sender>,
        vote: &Ballot,
    ) -> Result<(), Refused> {
        let missing = || (&code::BAD_MESSAGE, "the message has no sender".to_owned());
        let sender = sender.as_ref().ok_or_else(missing)?;
        let membership = self.view.membership();
        let known = AuthorizationState {
            group: &self.view.group,
            membership: &membership,
            following: self.view.following(),
        };
        known.admit(&peer.node, sender, vote)
    }

    /// Accepts connections until stopped.
    pub async fn run(self: Arc<Self>, listener: Listener, stop: CancellationToken) {
        let mut connections = JoinSet::new();
        let strangers = HandshakeLimit::new(HANDSHAKES_MAX, HANDSHAKES_PER_ADDRESS_MAX);
        let mut tick = tokio::time::interval(TICK);
        loop {
            tokio::select! {
                biased;
                () = stop.cancelled() => return,
                _ = tick.tick() => self.receiver.lock().await.tick(),
                Some(joined) = connections.join_next(), if !connections.is_empty() => {
                    if let Err(error) = joined {
                        tracing::error!(%error, "Raft connection task panicked");
                    }
                }
                accepted = listener.accept() => match accepted {
                    Ok((stream, addr)) => match strangers.enter(addr.ip()) {
                        Ok(slot) => drop(connections.spawn(self.clone().serve(stream, addr, slot))),
                        Err(full) => tracing::debug!(%addr, cause = full.label(), "rejected a Raft connection"),
                    },
                    Err(error) => {
                        node::listen::accept_failed("raft", &error);
                        tokio::time::sleep(BACKOFF).await;
                    }
                },
            }
        }
    }

    async fn serve<S>(self: Arc<Self>, stream: S, addr: SocketAddr, slot: HandshakeSlot)
    where
        S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
    {
        let log = slot.log();
        let greeted = tokio::time::timeout(HANDSHAKE_TIMEOUT + HELLO_TIMEOUT, self.greet(stream, addr, slot));
        let (stream, peer) = match greeted.await.unwrap_or(Err(HelloError::Timeout)) {
            Ok(greeted) => greeted,
            Err(error) => {
                if error.is_disconnect() {
                    tracing::debug!(%addr, %error, "connection closed before its hello");
                } else if let Some(not_logged) = log.turn() {
                    tracing::warn!(%addr, %error, not_logged, "rejected a Raft peer: handshake failed");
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
        tracing::debug!(node = %link.peer.node, %closed, "Raft connection closed");
    }

    /// Runs TLS and hello, then frees the handshake slot.
    async fn greet<S>(
        &self,
        stream: S,
        addr: SocketAddr,
        _slot: HandshakeSlot,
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

/// The handler of one incoming connection.
struct Member {
    server: Arc<Server>,
    link: Link,
    running: Arc<AtomicUsize>,
}

/// Counts a call in progress until dropped.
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
            let text = format!("unexpected message kind {} on a Raft connection", kind.0);
            return Err(Closed::Refused { code: &code::BAD_MESSAGE, text });
        }
        let running = Running(self.running.clone());
        if running.0.fetch_add(1, Ordering::Relaxed) >= RUNNING_MAX {
            // If the send buffer is full, the caller times out.
            let _ = self.link.refuse(call, &code::BUSY, "too many concurrent calls");
            return Ok(());
        }
        let (head, body) = (Bytes::copy_from_slice(frame.head), Bytes::copy_from_slice(frame.body));
        let (server, link) = (self.server.clone(), self.link.clone());
        tokio::spawn(async move {
            let _running = running;
            let answered = handlers::answer(&server, &link.peer, kind, head, body).await;
            let queued = match answered {
                Ok(answer) => link.reply_bytes(call, &answer),
                Err((code, text)) => {
                    tracing::debug!(node = %link.peer.node, code = code.name, text, "rejected a Raft message");
                    link.refuse(call, code, text)
                }
            };
            if queued.is_err() {
                // The caller will time out.
                tracing::debug!(node = %link.peer.node, "failed to queue a Raft response");
            }
        });
        Ok(())
    }
}

/// Binds the Raft listener and returns its address.
pub(crate) async fn bind(net: &Network, addr: SocketAddr) -> io::Result<(Listener, SocketAddr)> {
    let listener = net.bind(addr).await?;
    let addr = listener.local_addr()?;
    Ok((listener, addr))
}

/// Encodes any message.
pub(super) fn encode(message: &impl Message) -> Vec<u8> {
    message.encode_to_vec()
}
