//! Outgoing connections: one to each other member, redialled when lost.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use base::{Generation, hash};
use net::calls::CallError;
use net::dial::{Backoff, keep};
use net::hello::{self, LocalIdentity};
use net::inbox::SCRATCH_BYTES;
use net::link::{Closed, Handler, Link};
use net::machine::Stream;
use net::{Network, Security};
use parking_lot::Mutex;
use prost::Message;
use tokio::sync::Notify;
use tokio::time::Instant;
use tokio_util::sync::{CancellationToken, DropGuard};
use wire::code;
use wire::node::{Frame, Kind, Meta};

use crate::types::Member;

/// Minimum and maximum redial backoff. Short, because an election may be waiting for a restarted member.
const REDIAL: (Duration, Duration) = (Duration::from_millis(50), Duration::from_millis(250));
/// How long a connection may go without any response to pending calls before it is redialled. The address or
/// route may have changed.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// A member that restarts is briefly unreachable, so that is a warning only after this long.
const ABSENCE_EXPECTED: Duration = Duration::from_secs(5);

/// A cloneable handle to all outgoing connections of a member.
#[derive(Debug, Clone)]
pub(crate) struct PeerConnections(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    net: Network,
    security: Security,
    ours: LocalIdentity,
    peer_conns: Mutex<BTreeMap<u64, Arc<PeerConnection>>>,
    connections: AtomicU64,
}

/// The connection to one member.
#[derive(Debug)]
pub(crate) struct PeerConnection {
    member: Member,
    link: Mutex<Option<Link>>,
    /// Wakes waiters in FIFO order, which keeps simulations deterministic.
    linked: Notify,
    /// Since when calls have been pending without any response.
    unanswered: Mutex<Option<Instant>>,
    /// Covers all calls, connected or not.
    failing: FailureSpan,
    /// Covers only the calls that carry entries or a snapshot. A member with a full or hung disk still accepts
    /// heartbeats.
    pub(super) failing_writes: FailureSpan,
    retire: Notify,
    _dial_task: DropGuard,
}

impl PeerConnections {
    pub fn new(net: Network, security: Security, ours: LocalIdentity) -> Self {
        let (peer_conns, connections) = (Mutex::default(), AtomicU64::new(1));
        Self(Arc::new(Shared { net, security, ours, peer_conns, connections }))
    }

    /// Returns the connection to `member`, replacing it if the address has changed.
    pub fn to(&self, id: u64, member: &Member) -> Arc<PeerConnection> {
        let mut peer_conns = self.0.peer_conns.lock();
        if let Some(peer_conn) = peer_conns.get(&id).filter(|peer_conn| peer_conn.member == *member) {
            return peer_conn.clone();
        }
        let peer_conn = self.begin(member.clone(), CancellationToken::new());
        peer_conns.insert(id, peer_conn.clone());
        peer_conn
    }

    /// Whether all calls to that member, or all that it must write to disk, have failed for [`RESPONSE_TIMEOUT`].
    pub fn is_silent(&self, id: u64) -> bool {
        let peer_conns = self.0.peer_conns.lock();
        peer_conns.get(&id).is_some_and(|it| it.failing.is_long() || it.failing_writes.is_long())
    }

    /// Drops the connections for which `keep` returns false.
    pub fn retain(&self, keep: impl Fn(u64) -> bool) {
        self.0.peer_conns.lock().retain(|id, _| keep(*id));
    }

    /// A temporary connection to a future member, closed with its guard.
    pub fn visit(&self, member: Member) -> (Arc<PeerConnection>, DropGuard) {
        let cancel = CancellationToken::new();
        (self.begin(member, cancel.clone()), cancel.drop_guard())
    }

    fn begin(&self, member: Member, cancel: CancellationToken) -> Arc<PeerConnection> {
        let peer_conn = Arc::new(PeerConnection {
            member: member.clone(),
            link: Mutex::default(),
            linked: Notify::new(),
            unanswered: Mutex::default(),
            failing: FailureSpan::default(),
            failing_writes: FailureSpan::default(),
            retire: Notify::new(),
            _dial_task: cancel.clone().drop_guard(),
        });
        if let Err(error) = self.0.security.may_dial(&member.address) {
            tracing::error!(node = member.node, %error, "cannot dial a Raft member");
            return peer_conn;
        }
        let seed = hash::parts([self.0.ours.node.as_str().as_bytes(), member.node.as_bytes()]);
        let (hub, weak) = (self.0.clone(), Arc::downgrade(&peer_conn));
        tokio::spawn(keep(
            hub.net.clone(),
            member.address,
            Backoff::new(REDIAL.0, REDIAL.1, seed),
            cancel,
            move |stream, cancel| {
                let (hub, peer_conn) = (hub.clone(), weak.upgrade());
                async move {
                    if let Some(peer_conn) = peer_conn {
                        hub.session(stream, &peer_conn, cancel).await;
                    }
                }
            },
        ));
        peer_conn
    }
}

impl Shared {
    async fn session(&self, stream: Stream, peer_conn: &Arc<PeerConnection>, cancel: CancellationToken) {
        let (address, wanted) = (&peer_conn.member.address, &peer_conn.member.node);
        let greeted = hello::introduce(stream, &self.security, address, &self.ours, self.ours.role);
        let (stream, peer) = match greeted.await {
            Ok((_, peer)) if peer.node.as_str() != wanted => {
                return tracing::warn!(%address, %wanted, found = %peer.node, "found a different node at a Raft member's address; redialling");
            }
            Ok(greeted) => greeted,
            Err(error) => {
                return tracing::debug!(%address, %error, "failed to connect to a Raft member; retrying");
            }
        };
        let (mut read, write) = tokio::io::split(stream);
        let generation = Generation(self.connections.fetch_add(1, Ordering::Relaxed));
        let link = Link::new(peer, generation, write);
        *peer_conn.unanswered.lock() = None;
        *peer_conn.link.lock() = Some(link.clone());
        peer_conn.linked.notify_waiters();
        tracing::info!(node = %wanted, %address, "connected to a Raft member");
        let (mut scratch, mut handler) = (vec![0; SCRATCH_BYTES], ResponsesOnly);
        let closed = tokio::select! {
            biased;
            () = cancel.cancelled() => Closed::ByPeer,
            () = peer_conn.retire.notified() => Closed::Silent,
            closed = net::link::serve(&link, &mut read, &mut scratch, &mut handler) => closed,
        };
        *peer_conn.link.lock() = None;
        link.calls.close();
        link.outbox.abandon();
        if !cancel.is_cancelled() {
            tracing::info!(node = %wanted, %address, %closed, "lost the connection to a Raft member; reconnecting");
            tokio::spawn(cancel.run_until_cancelled_owned(warn_if_absent(Arc::downgrade(peer_conn), closed)));
        }
    }
}

async fn warn_if_absent(peer_conn: Weak<PeerConnection>, closed: Closed) {
    tokio::time::sleep(ABSENCE_EXPECTED).await;
    if let Some(absent) = peer_conn.upgrade().filter(|peer_conn| peer_conn.link.lock().is_none()) {
        let Member { node, address } = &absent.member;
        tracing::warn!(%node, %address, %closed, "lost the connection to a Raft member; reconnecting");
    }
}

/// The handler of an outgoing connection, which expects only responses.
struct ResponsesOnly;

impl Handler for ResponsesOnly {
    fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        let text = format!("unexpected message kind {} on an outgoing connection", frame.meta.kind.0);
        Err(Closed::Refused { code: &code::BAD_MESSAGE, text })
    }
}

impl PeerConnection {
    /// Waits for a connection and calls the member. Dropping the future cancels the call and discards its
    /// response.
    pub async fn call<A: Message + Default>(
        &self,
        kind: Kind,
        head: &[u8],
        body: &[u8],
        timeout: Duration,
    ) -> Result<A, CallError> {
        self.failing.extend();
        let called = async {
            let link = self.linked().await;
            let waiting = Waiting::begin(self);
            let answer = link.call_with(Meta::notice(kind), head, body, timeout).await;
            if !matches!(answer, Err(CallError::Timeout | CallError::Broken)) {
                waiting.answered();
            }
            answer.inspect(|_| self.failing.clear())
        };
        tokio::time::timeout(timeout, called).await.unwrap_or(Err(CallError::Timeout))
    }

    /// Waits for a connection.
    async fn linked(&self) -> Link {
        loop {
            let linked = self.linked.notified();
            if let Some(link) = &*self.link.lock() {
                return link.clone();
            }
            linked.await;
        }
    }

    pub fn node(&self) -> &str {
        &self.member.node
    }
}

/// The start times of the first and the latest call since the last success.
#[derive(Debug, Default)]
pub(super) struct FailureSpan(Mutex<Option<(Instant, Instant)>>);

impl FailureSpan {
    /// Records the start of a call.
    pub fn extend(&self) {
        let now = Instant::now();
        self.0.lock().get_or_insert((now, now)).1 = now;
    }

    /// Records a success.
    pub fn clear(&self) {
        *self.0.lock() = None;
    }

    fn is_long(&self) -> bool {
        self.0.lock().is_some_and(|(first, latest)| latest - first >= RESPONSE_TIMEOUT)
    }
}

/// A call awaiting its response.
struct Waiting<'a>(&'a PeerConnection);

impl<'a> Waiting<'a> {
    fn begin(peer_conn: &'a PeerConnection) -> Self {
        peer_conn.unanswered.lock().get_or_insert_with(Instant::now);
        Self(peer_conn)
    }

    fn answered(&self) {
        *self.0.unanswered.lock() = None;
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        let silent = self.0.unanswered.lock().is_some_and(|since| since.elapsed() >= RESPONSE_TIMEOUT);
        if silent && self.0.link.lock().is_some() {
            self.0.retire.notify_one();
        }
    }
}
