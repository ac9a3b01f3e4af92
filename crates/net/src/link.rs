//! A node connection after its hello: sends notices, calls and replies, receives frames, and detects a dead
//! peer with pings.

mod called;
mod refusal;

use std::io;
use std::time::Duration;

use base::Generation;
use bytes::Bytes;
use prost::Message;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::{Instant, MissedTickBehavior};
use wire::code::Code;
use wire::hello::Refusal;
use wire::node::{self, Decoded, Frame, Kind, Meta};

use crate::Peer;
use crate::calls::{CallError, Calls, Pending};
use crate::inbox::{Inbox, Scratch};
use crate::outbox::{self, NotQueued, Outbox};
use called::LONG;

pub use called::Called;
pub use refusal::{describe, refusal};

/// Limit of the send buffer, beyond which senders are rejected.
pub const OUTBOX_BYTES_MAX: usize = 16 * 1024 * 1024;
/// Capacity that a drained outbox keeps.
const OUTBOX_KEEP_BYTES: usize = 256 * 1024;
/// More than one jumbo frame.
const PATH_PROBE_BYTES: usize = 10_000;
/// The ping interval. A peer that sends nothing for two intervals after a ping is considered dead.
pub const PING_INTERVAL: Duration = Duration::from_secs(3);

/// The sending side of a node connection, and its peer. Clones share the connection.
#[derive(Debug, Clone)]
pub struct Link {
    pub peer: Peer,
    pub generation: Generation,
    pub outbox: Outbox,
    pub calls: Calls,
}

/// Why a connection ended.
#[derive(Debug, thiserror::Error)]
pub enum Closed {
    #[error("the peer closed the connection")]
    ByPeer,
    #[error("the peer closed the connection with {}", describe(.0))]
    Goodbye(Refusal),
    #[error("the peer stopped responding to pings")]
    Silent,
    #[error("connection lost: {0}")]
    Broken(#[from] io::Error),
    #[error("the peer sent an invalid frame: {0}")]
    BadFrame(#[from] node::BadFrame),
    #[error("closed by this node with {}: {text}", .code.name)]
    Refused { code: &'static Code, text: String },
}

/// The handler of a connection on which only replies and the close matter.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct IgnoreFrames;

impl Handler for IgnoreFrames {
    fn frame(&mut self, _: Frame<'_>) -> Result<(), Closed> {
        Ok(())
    }
}

/// Receives the frames that are not the transport's own.
pub trait Handler {
    /// One frame, in place. An error closes the connection with that code.
    fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed>;
    /// Runs `batch`, which handles all frames of one read. Override it to set up state that they share.
    /// `part` finds this handler in `whole`, the connection's handler, which is this one or contains it.
    fn around<W, R>(whole: &mut W, _part: impl Fn(&mut W) -> &mut Self, batch: impl FnOnce(&mut W) -> R) -> R
    where
        Self: Sized,
    {
        batch(whole)
    }
    /// Called after all frames of one read, to send their output.
    fn batch_end(&mut self) {}
    /// Called for a reply without a waiting caller: late, or to an unknown call.
    fn stray_reply(&mut self) {}
    /// The caller of `call` no longer waits.
    fn cancelled(&mut self, _call: u64) {}
}

impl Link {
    pub fn new(peer: Peer, generation: Generation, write: impl AsyncWrite + Send + Unpin + 'static) -> Self {
        let outbox = Outbox::new(write, OUTBOX_BYTES_MAX, OUTBOX_KEEP_BYTES);
        Self { peer, generation, outbox, calls: Calls::default() }
    }

    /// Queues a frame; [`Outbox::flush`] or [`Outbox::wake`] sends it.
    pub fn push(&self, meta: &Meta, head: &[u8], body: &[u8]) -> Result<(), NotQueued> {
        let size = node::size(meta, head.len(), body.len());
        self.outbox.push(size, |out| node::encode(out, meta, head, body))
    }

    /// Like [`push`](Self::push), with `bytes_max` as the limit of the send buffer.
    pub fn push_within(
        &self,
        bytes_max: usize,
        meta: &Meta,
        head: &[u8],
        body: &[u8],
    ) -> Result<(), NotQueued> {
        let size = node::size(meta, head.len(), body.len());
        self.outbox.push_within(size, bytes_max, |out| node::encode(out, meta, head, body))
    }

    /// Queues a frame with a protobuf body.
    pub fn push_message(&self, meta: &Meta, message: &impl Message) -> Result<(), NotQueued> {
        let size = node::size(meta, 0, message.encoded_len());
        self.outbox.push(size, |out| node::encode_message(out, meta, message))
    }

    /// Sends a one-way frame.
    pub fn notice(&self, kind: Kind, head: &[u8], body: &[u8]) -> Result<(), NotQueued> {
        self.push(&Meta::notice(kind), head, body)?;
        self.outbox.wake();
        Ok(())
    }

    /// Sends a ping that fills several packets. Sent first on a connection, it stalls everything behind it on a
    /// path that drops large packets, which small heartbeats would cross.
    pub fn probe_path(&self) {
        // A closed connection needs no probe.
        let _ = self.notice(Kind::PING, &[], &[0; PATH_PROBE_BYTES]);
    }

    /// Calls the peer and waits at most `timeout` for the reply. Dropping the future sends a cancellation to
    /// the callee.
    pub async fn call<A: Message + Default>(
        &self,
        kind: Kind,
        message: &impl Message,
        timeout: Duration,
    ) -> Result<A, CallError> {
        let bytes = self.call_raw(kind, message, timeout).await?;
        A::decode(bytes).map_err(|_| CallError::BadAnswer)
    }

    async fn call_raw(
        &self,
        kind: Kind,
        message: &impl Message,
        timeout: Duration,
    ) -> Result<Bytes, CallError> {
        let pending = self.pending(timeout)?;
        let deadline_ms = u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX);
        let meta = Meta::call(kind, pending.call, deadline_ms);
        self.push_message(&meta, message)?;
        self.outbox.wake();
        Called::new(self, pending, timeout).answer().await
    }

    /// Like [`call`](Self::call), with a custom head and a raw body.
    pub async fn call_with<A: Message + Default>(
        &self,
        meta: Meta,
        head: &[u8],
        body: &[u8],
        timeout: Duration,
    ) -> Result<A, CallError> {
        let bytes = self.call_for_bytes(meta, head, body, timeout).await?;
        A::decode(bytes).map_err(|_| CallError::BadAnswer)
    }

    /// Like [`call_with`](Self::call_with), and returns the raw reply.
    pub async fn call_for_bytes(
        &self,
        meta: Meta,
        head: &[u8],
        body: &[u8],
        timeout: Duration,
    ) -> Result<Bytes, CallError> {
        self.begin_call(meta, &mut head.to_vec(), |_| {}, body, timeout)?.answer().await
    }

    /// Queues a call and returns a handle for its raw reply. The call is batched with others from this
    /// scheduler turn, or sent immediately if few calls are in flight. `stamp` edits the head in send order.
    pub fn begin_call(
        &self,
        meta: Meta,
        head: &mut [u8],
        stamp: impl FnOnce(&mut [u8]),
        body: &[u8],
        timeout: Duration,
    ) -> Result<Called, CallError> {
        let pending = self.pending(timeout)?;
        let alone = self.calls.in_flight() <= FEW;
        let deadline_ms = u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX);
        let meta = Meta { call: pending.call, deadline_ms, ..meta };
        let size = node::size(&meta, head.len(), body.len());
        self.outbox.push(size, |out| {
            stamp(head);
            node::encode(out, &meta, head, body);
        })?;
        if alone {
            self.outbox.flush();
        } else {
            self.outbox.flush_after_turn();
        }
        Ok(Called::new(self, pending, timeout))
    }

    fn pending(&self, timeout: Duration) -> Result<Pending, CallError> {
        let until = (timeout >= LONG).then(|| Instant::now() + timeout);
        self.calls.begin_until(until)
    }

    /// Replies to a call with its result.
    pub fn reply(&self, call: u64, message: &impl Message) -> Result<(), NotQueued> {
        self.push_message(&Meta::call(Kind::REPLY, call, 0), message)?;
        self.outbox.wake();
        Ok(())
    }

    /// Replies to a call with a raw result.
    pub fn reply_bytes(&self, call: u64, body: &[u8]) -> Result<(), NotQueued> {
        self.queue_reply(call, body)?;
        self.outbox.wake();
        Ok(())
    }

    /// Like [`reply_bytes`](Self::reply_bytes), but only queues it; [`Outbox::wake`] or [`Outbox::flush`]
    /// sends it.
    pub fn queue_reply(&self, call: u64, body: &[u8]) -> Result<(), NotQueued> {
        self.push(&Meta::call(Kind::REPLY, call, 0), &[], body)
    }

    /// Queues a rejection of a call, to be sent with the batch.
    pub fn queue_refusal(&self, call: u64, refusal: &Refusal) -> Result<(), NotQueued> {
        self.push(&Meta::call(Kind::REPLY, call, 0), REFUSED, &refusal.encode_to_vec())
    }

    /// Rejects a call.
    pub fn refuse(&self, call: u64, code: &Code, text: impl Into<String>) -> Result<(), NotQueued> {
        self.refuse_with(call, &refusal(code, text))
    }

    /// Rejects a call with a refusal whose code need not be in the registry.
    pub fn refuse_with(&self, call: u64, refusal: &Refusal) -> Result<(), NotQueued> {
        self.queue_refusal(call, refusal)?;
        self.outbox.wake();
        Ok(())
    }

    /// Sends the reason, immediately if the socket accepts it, and closes.
    pub fn goodbye(&self, code: &Code, text: impl Into<String>) {
        let refusal = refusal(code, text);
        self.outbox.close_with(|out| node::encode_message(out, &Meta::notice(Kind::GOODBYE), &refusal));
        self.outbox.flush();
    }

    /// Decodes the bytes of one read and returns how many were consumed.
    fn decode<H: Handler>(&self, bytes: &[u8], handler: &mut H) -> (usize, Result<(), Closed>) {
        let decoded = H::around(handler, |handler| handler, |handler| self.decode_all(bytes, handler));
        handler.batch_end();
        decoded
    }

    fn decode_all(&self, bytes: &[u8], handler: &mut impl Handler) -> (usize, Result<(), Closed>) {
        let mut used = 0;
        loop {
            match node::decode(&bytes[used..], node::FRAME_BYTES_MAX) {
                Ok(Decoded::Incomplete { .. }) => return (used, Ok(())),
                Ok(Decoded::Frame(frame)) => {
                    used += frame.size;
                    if let Err(closed) = self.handle(frame, handler) {
                        return (used, Err(closed));
                    }
                }
                Err(error) => return (used, Err(error.into())),
            }
        }
    }

    #[inline]
    fn handle(&self, frame: Frame<'_>, handler: &mut impl Handler) -> Result<(), Closed> {
        match frame.meta.kind {
            Kind::REPLY => {
                let answer = if frame.head.is_empty() {
                    Ok(Bytes::copy_from_slice(frame.body))
                } else {
                    Refusal::decode(frame.body)
                        .map_or(Err(CallError::BadAnswer), |r| Err(CallError::Refused(r)))
                };
                if !self.calls.answer(frame.meta.call, answer) {
                    tracing::debug!(peer = %self.peer.node, call = frame.meta.call, "dropped a reply without a waiting call");
                    handler.stray_reply();
                }
            }
            Kind::PING => {
                // A full outbox needs no pong: its bytes already show that this node is alive.
                let _ = self.push(&Meta::call(Kind::PONG, frame.meta.call, 0), &[], &[]);
                self.outbox.wake();
            }
            Kind::PONG => {}
            Kind::CANCEL => handler.cancelled(frame.meta.call),
            Kind::GOODBYE => {
                let refusal = Refusal::decode(frame.body).unwrap_or_default();
                return Err(Closed::Goodbye(refusal));
            }
            _ => return handler.frame(frame),
        }
        Ok(())
    }
}

/// The head of a REPLY that refuses.
const REFUSED: &[u8] = &[1];

/// With at most this many calls in flight, each is sent immediately, since there is nothing to batch it with.
const FEW: usize = 4;

impl Link {
    fn notice_call(&self, kind: Kind, call: u64) -> Result<(), NotQueued> {
        self.push(&Meta::call(kind, call, 0), &[], &[])?;
        self.outbox.wake();
        Ok(())
    }
}

/// Receives until the connection ends, and returns the reason. Run it together with [`crate::outbox::drive`].
/// Every in-flight call fails when it ends.
pub async fn run<R, H>(link: &Link, read: &mut R, scratch: &mut impl Scratch, handler: &mut H) -> Closed
where
    R: AsyncRead + Unpin,
    H: Handler,
{
    let closed = receive(link, read, scratch, handler).await;
    if let Closed::Refused { code, text } = &closed {
        link.goodbye(code, text.clone());
    }
    link.calls.close();
    closed
}

/// Like [`run`], and also drives the outbox, for the accepting side. The connection ends when either half
/// does, and queued bytes are dropped.
pub async fn serve<R, H>(link: &Link, read: &mut R, scratch: &mut impl Scratch, handler: &mut H) -> Closed
where
    R: AsyncRead + Unpin,
    H: Handler,
{
    let closed = tokio::select! {
        biased;
        written = outbox::drive(link.outbox.clone()) => match written {
            Ok(()) => Closed::ByPeer,
            Err(error) => Closed::Broken(error),
        },
        closed = run(link, read, scratch, handler) => closed,
    };
    link.calls.close();
    link.outbox.abandon();
    closed
}

async fn receive<R, H>(link: &Link, read: &mut R, scratch: &mut impl Scratch, handler: &mut H) -> Closed
where
    R: AsyncRead + Unpin,
    H: Handler,
{
    let mut inbox = Inbox::default();
    let mut beat = tokio::time::interval_at(Instant::now() + PING_INTERVAL, PING_INTERVAL);
    beat.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut missed_pings = 0;
    loop {
        tokio::select! {
            biased;
            received = inbox.receive(read, scratch, |bytes| link.decode(bytes, handler)) => {
                missed_pings = 0;
                match received {
                    Ok(Some(Ok(()))) => {}
                    Ok(Some(Err(closed))) => return closed,
                    Ok(None) => return Closed::ByPeer,
                    Err(error) => return Closed::Broken(error),
                }
            }
            _ = beat.tick() => {
                for call in link.calls.expire(Instant::now()) {
                    // When the outbox is full the callee's own deadline ends the call.
                    let _ = link.notice_call(Kind::CANCEL, call);
                }
                missed_pings += 1;
                if missed_pings > 2 {
                    return Closed::Silent;
                }
                let _ = link.notice_call(Kind::PING, 0);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hello::Role;
    use base::{Epoch, NodeId};
    use wire::code;
    use wire::hello::Hello;
    use wire::node::Owned;

    #[derive(Default)]
    struct Collect(Vec<Owned>, Vec<u64>);

    impl Handler for Collect {
        fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
            self.0.push(frame.into());
            Ok(())
        }
        fn cancelled(&mut self, call: u64) {
            self.1.push(call);
        }
    }

    /// Answers every call of kind 100 with its own message and refuses the others.
    struct Echo(Link);

    impl Handler for Echo {
        fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
            let hello = Hello::decode(frame.body).unwrap();
            let sent = match frame.meta.kind {
                Kind(100) => self.0.reply(frame.meta.call, &hello),
                _ => self.0.refuse(frame.meta.call, &code::BUSY, "later"),
            };
            sent.map_err(|error| Closed::Broken(io::Error::other(error)))
        }
    }

    fn link(io: tokio::io::DuplexStream) -> (Link, tokio::io::ReadHalf<tokio::io::DuplexStream>) {
        let (read, write) = tokio::io::split(io);
        let node = NodeId::new("n").unwrap();
        let peer = Peer { node, role: Role::Linkd, epoch: Epoch(1), features: 0, worker: 0 };
        let link = Link::new(peer, Generation(1), write);
        tokio::spawn(crate::outbox::drive(link.outbox.clone()));
        (link, read)
    }

    #[tokio::test]
    async fn calls_are_answered_or_rejected() {
        let (a, b) = tokio::io::duplex(64);
        let ((near, mut near_read), (far, mut far_read)) = (link(a), link(b));
        let (n, f) = (near.clone(), far.clone());
        tokio::spawn(
            async move { run(&n, &mut near_read, &mut vec![0; 256], &mut Collect::default()).await },
        );
        tokio::spawn(async move { run(&f.clone(), &mut far_read, &mut vec![0; 256], &mut Echo(f)).await });
        let hello = Hello { node: "x".repeat(100), ..Hello::default() };
        let answer: Hello = near.call(Kind(100), &hello, PING_INTERVAL).await.unwrap();
        assert_eq!(answer, hello);
        let refused = near.call::<Hello>(Kind(101), &hello, PING_INTERVAL).await.unwrap_err();
        assert_eq!((refused.code(), near.calls.in_flight()), (&code::BUSY, 0));
    }

    #[tokio::test(start_paused = true)]
    async fn timed_out_call_is_cancelled_at_the_callee() {
        let (a, b) = tokio::io::duplex(4096);
        let ((near, _near_read), (far, mut far_read)) = (link(a), link(b));
        let timed_out = near.call::<Hello>(Kind(100), &Hello::default(), Duration::from_millis(50)).await;
        assert_eq!(timed_out.unwrap_err(), CallError::Timeout);
        near.outbox.close();
        let mut seen = Collect::default();
        let closed = run(&far, &mut far_read, &mut vec![0; 256], &mut seen).await;
        assert!(matches!(closed, Closed::ByPeer), "{closed}");
        assert_eq!((seen.0.len(), seen.0[0].meta.deadline_ms, seen.1), (1, 50, vec![1]));
    }

    #[tokio::test(start_paused = true)]
    async fn unresponsive_peer_is_detected_and_calls_fail() {
        let (a, _b) = tokio::io::duplex(4096);
        let (near, mut read) = link(a);
        let caller = near.clone();
        let call = tokio::spawn(async move {
            caller.call::<Hello>(Kind(100), &Hello::default(), Duration::from_secs(60)).await
        });
        let started = Instant::now();
        let closed = run(&near, &mut read, &mut vec![0; 256], &mut Collect::default()).await;
        assert!(matches!(closed, Closed::Silent), "{closed}");
        assert!(started.elapsed() <= 3 * PING_INTERVAL);
        assert_eq!(call.await.unwrap().unwrap_err(), CallError::Broken);
    }
}
