//! The connections that this member dials: one to each other one, kept and dialled anew. Calls go out on them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use base::{Generation, hash};
use net::calls::CallError;
use net::dial::{Backoff, keep};
use net::hello::{self, Ours};
use net::inbox::SCRATCH_BYTES;
use net::link::{Closed, Handler, Link};
use net::{NetIo, Security};
use parking_lot::Mutex;
use prost::Message;
use tokio::sync::Notify;
use tokio::time::Instant;
use tokio_util::sync::{CancellationToken, DropGuard};
use wire::code;
use wire::node::{Frame, Kind, Meta};

use crate::types::Member;

/// The first wait between two dials, and the longest: an election waits for whoever has just come back.
const REDIAL: (Duration, Duration) = (Duration::from_millis(50), Duration::from_millis(250));
/// How long a connection may leave calls unanswered while it answers none: then it is dialled anew. Its other end may be
/// another machine by now, or the way to it another way.
const SILENCE: Duration = Duration::from_secs(1);

/// All of one member. A clone is the same.
#[derive(Debug)]
pub(crate) struct Lines<N>(Arc<Hub<N>>);

#[derive(Debug)]
struct Hub<N> {
    net: N,
    security: Security,
    ours: Ours,
    lines: Mutex<BTreeMap<u64, Arc<Line>>>,
    connections: AtomicU64,
}

/// The way to one member.
#[derive(Debug)]
pub(crate) struct Line {
    member: Member,
    link: Mutex<Option<Link>>,
    /// Who waits for a connection is woken in the order in which it came, so that a simulated run repeats.
    linked: Notify,
    /// Since when calls are unanswered of which none was answered.
    unanswered: Mutex<Option<Instant>>,
    /// When the first and the latest of the calls began of which none has succeeded, with or without a connection.
    failing: Mutex<Option<(Instant, Instant)>>,
    retire: Notify,
    _keeper: DropGuard,
}

impl<N> Clone for Lines<N> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<N: NetIo> Lines<N> {
    pub fn new(net: N, security: Security, ours: Ours) -> Self {
        let (lines, connections) = (Mutex::default(), AtomicU64::new(1));
        Self(Arc::new(Hub { net, security, ours, lines, connections }))
    }

    /// The line to a member where it is now.
    pub fn to(&self, id: u64, member: &Member) -> Arc<Line> {
        let mut lines = self.0.lines.lock();
        if let Some(line) = lines.get(&id).filter(|line| line.member == *member) {
            return line.clone();
        }
        let line = self.begin(member.clone(), CancellationToken::new());
        lines.insert(id, line.clone());
        line
    }

    /// Whether that member has not answered, or only refused, for as long as a connection may be silent.
    pub fn is_silent(&self, id: u64) -> bool {
        let failing = self.0.lines.lock().get(&id).and_then(|line| *line.failing.lock());
        failing.is_some_and(|(first, latest)| latest - first >= SILENCE)
    }

    /// Lets go of all but these.
    pub fn retain(&self, keep: impl Fn(u64) -> bool) {
        self.0.lines.lock().retain(|id, _| keep(*id));
    }

    /// A line to somebody who is no member yet, which ends with its guard.
    pub fn visit(&self, member: Member) -> (Arc<Line>, DropGuard) {
        let cancel = CancellationToken::new();
        (self.begin(member, cancel.clone()), cancel.drop_guard())
    }

    fn begin(&self, member: Member, cancel: CancellationToken) -> Arc<Line> {
        let line = Arc::new(Line {
            member: member.clone(),
            link: Mutex::default(),
            linked: Notify::new(),
            unanswered: Mutex::default(),
            failing: Mutex::default(),
            retire: Notify::new(),
            _keeper: cancel.clone().drop_guard(),
        });
        if let Err(error) = self.0.security.may_dial(&member.address) {
            tracing::error!(node = member.node, %error, "a member can't be dialled");
            return line;
        }
        let seed = hash::parts([self.0.ours.node.as_str().as_bytes(), member.node.as_bytes()]);
        let (hub, weak) = (self.0.clone(), Arc::downgrade(&line));
        tokio::spawn(keep(
            hub.net.clone(),
            member.address,
            Backoff::new(REDIAL.0, REDIAL.1, seed),
            cancel,
            move |stream, cancel| {
                let (hub, line) = (hub.clone(), weak.upgrade());
                async move {
                    if let Some(line) = line {
                        hub.session(stream, &line, cancel).await;
                    }
                }
            },
        ));
        line
    }
}

impl<N: NetIo> Hub<N> {
    async fn session(&self, stream: N::Stream, line: &Line, cancel: CancellationToken) {
        let (address, wanted) = (&line.member.address, &line.member.node);
        let greeted = hello::introduce(stream, &self.security, address, &self.ours, self.ours.role);
        let (stream, peer) = match greeted.await {
            Ok((_, peer)) if peer.node.as_str() != wanted => {
                return tracing::warn!(%address, %wanted, found = %peer.node, "another node answers for a member");
            }
            Ok(greeted) => greeted,
            Err(error) => return tracing::debug!(%address, %error, "a member can't be reached"),
        };
        let (mut read, write) = tokio::io::split(stream);
        let generation = Generation(self.connections.fetch_add(1, Ordering::Relaxed));
        let link = Link::new(peer, generation, write);
        *line.unanswered.lock() = None;
        *line.link.lock() = Some(link.clone());
        line.linked.notify_waiters();
        tracing::info!(node = %wanted, %address, "connected to a member of the group");
        let (mut scratch, mut deaf) = (vec![0; SCRATCH_BYTES], Deaf);
        let closed = tokio::select! {
            biased;
            () = cancel.cancelled() => Closed::ByPeer,
            () = line.retire.notified() => Closed::Silent,
            closed = net::link::serve(&link, &mut read, &mut scratch, &mut deaf) => closed,
        };
        *line.link.lock() = None;
        link.calls.close();
        link.outbox.abandon();
        if !cancel.is_cancelled() {
            tracing::warn!(node = %wanted, %address, %closed, "lost a member of the group; dialling it until it is back");
        }
    }
}

/// Who was dialled only answers.
struct Deaf;

impl Handler for Deaf {
    fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        let text = format!("kind {} is not for who dialled to hear", frame.meta.kind.0);
        Err(Closed::Refused { code: &code::BAD_MESSAGE, text })
    }
}

impl Line {
    /// Calls the member, once there is a connection. Dropping the future gives the call up; its answer is then dropped by its
    /// number.
    pub async fn call<A: Message + Default>(
        &self,
        kind: Kind,
        head: &[u8],
        body: &[u8],
        timeout: Duration,
    ) -> Result<A, CallError> {
        let now = Instant::now();
        self.failing.lock().get_or_insert((now, now)).1 = now;
        let called = async {
            let link = self.linked().await;
            let waiting = Waiting::begin(self);
            let answer = link.call_with(Meta::notice(kind), head, body, timeout).await;
            if !matches!(answer, Err(CallError::Timeout | CallError::Broken)) {
                waiting.answered();
            }
            answer.inspect(|_| *self.failing.lock() = None)
        };
        tokio::time::timeout(timeout, called).await.unwrap_or(Err(CallError::Timeout))
    }

    /// The connection, once there is one.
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

/// A call that is not answered yet.
struct Waiting<'a>(&'a Line);

impl<'a> Waiting<'a> {
    fn begin(line: &'a Line) -> Self {
        line.unanswered.lock().get_or_insert_with(Instant::now);
        Self(line)
    }

    fn answered(&self) {
        *self.0.unanswered.lock() = None;
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        let silent = self.0.unanswered.lock().is_some_and(|since| since.elapsed() >= SILENCE);
        if silent && self.0.link.lock().is_some() {
            self.0.retire.notify_one();
        }
    }
}
