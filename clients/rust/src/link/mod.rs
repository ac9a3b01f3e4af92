//! The lifecycle of one connection.

mod handover;
mod login;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use base::TypeId;
use bytes::BytesMut;
use net::inbox::Inbox;
use net::outbox::{self, NotQueued, Outbox};
use prost::Message;
use tokio::io::{AsyncRead, AsyncWrite, ReadHalf};
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep_until, timeout};
use wire::handshake;
use wire::payload::{self, Family, Head};

pub(crate) use self::login::Accepted;
use crate::calls::Calls;
use crate::client::{Counters, Shared};
use crate::once::Ranges;
use crate::probe::Activity;
use crate::reader::Reader;
use crate::session::Session;
use crate::transport::Unreliable;
use crate::{Cause, Error, Event};

/// A keep-alive is sent when either direction has been idle for this long.
pub const KEEP_ALIVE_EVERY: Duration = Duration::from_secs(25);
/// A server that sends nothing for this long, despite keep-alives, is considered dead.
pub const SILENCE_MAX: Duration = Duration::from_secs(60);
/// A final report this recent is taken as the reason for the server's close.
const LAST_REPORT_AGE_MAX: Duration = Duration::from_secs(5);
/// How long a close waits for queued data to be sent, and then again for the server's close.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
/// Read buffer size. Small, because a process may hold a thousand clients.
const READ_BYTES: usize = 8 * 1024;
/// Capacity that an empty send buffer retains.
const OUTBOX_KEEP_BYTES: usize = 16 * 1024;
/// Maximum size of a payload head: family, code and session.
const HEAD_BYTES_MAX: usize = 1 + 9 + 9;

/// The sending side of one connection.
#[derive(Debug)]
pub(crate) struct Link {
    pub outbox: Outbox,
    pub calls: Calls,
    pub ranges: Ranges,
    pub activity: Activity,
    /// Set over QUIC.
    pub unreliable: Option<Unreliable>,
    /// The game has requested a new connection.
    pub abandoned: Notify,
    /// The client has tried to resume elsewhere, so `SESSION_REPLACED` here may be the result of that.
    pub ticket_used: AtomicBool,
    has_notified: AtomicBool,
    since: Instant,
    /// Microseconds after `since`.
    last_sent: AtomicU64,
}

impl Link {
    /// Queues a frame. It is flushed immediately if it is the only request, and batched with others
    /// otherwise.
    pub fn send(
        &self,
        type_id: TypeId,
        head: Head,
        message: &impl Message,
        payload_bytes_max: u32,
    ) -> Result<(), Error> {
        let whole = checked_len(message, payload_bytes_max)?;
        self.activity.sent(whole);
        if head.family == Family::Request {
            self.activity.expect_data();
        }
        let write = |out: &mut BytesMut| {
            payload::encode_frame(out, type_id, head, |out| {
                // `BytesMut` grows as needed, so encoding cannot fail.
                let _ = message.encode(out);
            });
        };
        self.outbox.push(whole, write).map_err(|error| match error {
            NotQueued::Full { queued, .. } => Error::Busy { waiting: queued },
            NotQueued::Closed => Error::Closed(Cause::ByUs),
        })?;
        self.last_sent.store(self.since.elapsed().as_micros() as u64, Ordering::Relaxed);
        if self.calls.in_flight() <= 1 {
            self.outbox.flush()
        } else {
            self.outbox.wake()
        }
        Ok(())
    }

    /// Queues a message that gets no reply.
    pub fn notify(&self, type_id: TypeId, body: &impl Message, payload_bytes_max: u32) -> Result<(), Error> {
        self.has_notified.store(true, Ordering::Relaxed);
        self.send(type_id, Head::PROTOCOL, body, payload_bytes_max)
    }

    fn last_sent(&self) -> Instant {
        self.since + Duration::from_micros(self.last_sent.load(Ordering::Relaxed))
    }

    pub fn keep_alive(&self) {
        let session = self.calls.number();
        // A full send buffer needs no keep-alive: its data shows that the client is alive.
        if self.outbox.push(64, |out| handshake::keep_alive(out, session)).is_ok() {
            self.outbox.wake();
        }
    }
}

/// Returns the largest size of the message's frame, or an error if its payload is too large.
pub(crate) fn checked_len(message: &impl Message, payload_bytes_max: u32) -> Result<usize, Error> {
    let bytes = message.encoded_len() + HEAD_BYTES_MAX;
    if bytes > payload_bytes_max as usize {
        return Err(Error::TooLarge { bytes, bytes_max: payload_bytes_max });
    }
    Ok(wire::frame::HEADER_BYTES + bytes)
}

/// The receiving side, held by the task that serves the connection.
pub(crate) struct Connection<S> {
    pub link: Arc<Link>,
    read: ReadHalf<S>,
    inbox: Inbox,
    scratch: Vec<u8>,
    reader: Reader,
    writer: JoinHandle<std::io::Result<()>>,
    last_received: Instant,
    last_keep_alive: Instant,
    keep_alive_every: Duration,
    hint: oneshot::Receiver<Duration>,
    /// Set if it has ended during a move.
    end_cause: Option<Cause>,
}

impl<S> Drop for Connection<S> {
    fn drop(&mut self) {
        self.link.outbox.abandon();
        self.link.calls.close(&Cause::ByUs);
    }
}

impl<S: AsyncRead + AsyncWrite + Send + Unpin + 'static> Connection<S> {
    fn new(stream: S, unreliable: Option<Unreliable>, shared: &Shared) -> Self {
        let options = &shared.options;
        let (read, write) = tokio::io::split(stream);
        let outbox = Outbox::new(write, options.outbox_bytes_max, OUTBOX_KEEP_BYTES);
        let writer = tokio::spawn(outbox::drive(outbox.clone()));
        let now = Instant::now();
        let link = Arc::new(Link {
            outbox,
            calls: Calls::default(),
            ranges: Ranges::default(),
            activity: Activity::default(),
            unreliable,
            abandoned: Notify::new(),
            ticket_used: AtomicBool::new(false),
            has_notified: AtomicBool::new(false),
            since: now,
            last_sent: AtomicU64::new(0),
        });
        let (hinted, hint) = oneshot::channel();
        let reader = Reader::new(link.clone(), shared, options.takes_hints().then_some(hinted));
        let (inbox, scratch) = (Inbox::default(), vec![0; READ_BYTES]);
        let (last_received, last_keep_alive) = (now, now);
        Self {
            keep_alive_every: shared.options.login.keep_alive.unwrap_or(KEEP_ALIVE_EVERY),
            link,
            read,
            inbox,
            scratch,
            reader,
            writer,
            last_received,
            last_keep_alive,
            hint,
            end_cause: None,
        }
    }

    /// Reads once and decodes everything received.
    async fn receive(&mut self) -> Result<(), Cause> {
        let Self { inbox, read, scratch, reader, .. } = self;
        let received = inbox.receive(read, scratch, |bytes| reader.decode(bytes)).await;
        match received {
            Ok(Some(Ok(()))) => {
                self.last_received = Instant::now();
                Ok(())
            }
            Ok(Some(Err(cause))) => Err(cause),
            Ok(None) => Err(self.ended(Cause::ByServer)),
            Err(error) => Err(self.ended(Cause::Broken(error.to_string()))),
        }
    }

    /// Returns the close cause: a report immediately before the close, or else `otherwise`.
    fn ended(&mut self, otherwise: Cause) -> Cause {
        let fresh = self.last_received.elapsed() <= LAST_REPORT_AGE_MAX;
        self.reader.last_report.take().filter(|_| fresh).map_or(otherwise, Cause::Reported)
    }

    /// Restarts the server's timeout, after a time in which the connection was not read.
    pub fn restart_silence(&mut self) {
        self.last_received = Instant::now();
    }

    /// Ends the connection, and returns the cause to report. Every request still in flight fails.
    pub async fn end(mut self, mut cause: Cause, has_session: bool) -> Cause {
        if self.reader.replaced && cause.retry() != base::Retry::Never {
            cause = Cause::replaced();
        }
        self.link.calls.close(&cause);
        if cause == Cause::ByUs {
            if has_session {
                self.log_out().await;
            }
            self.close_gracefully().await;
        }
        cause
    }

    /// Serves the connection until `work` is done. Fails if the connection ends first.
    pub async fn serve<T>(
        &mut self,
        events: &Outgoing,
        mut session: Option<&mut Session>,
        work: impl Future<Output = T>,
    ) -> Result<T, Cause> {
        let mut work = std::pin::pin!(work);
        let link = self.link.clone();
        let mut abandoned = std::pin::pin!(link.abandoned.notified());
        let mut timer = std::pin::pin!(sleep_until(self.next_keep_alive()));
        loop {
            self.deliver(events, session.as_deref_mut()).await;
            self.check_open()?;
            let sync_at = session.as_deref_mut().and_then(|session| self.sync_if_due(session));
            tokio::select! {
                biased;
                done = &mut work => return Ok(done),
                () = &mut abandoned => return Err(Cause::Broken("the game requested a new connection".into())),
                () = &mut timer => {
                    if self.last_received.elapsed() >= self.silence_max() {
                        return Err(Cause::Silent(self.silence_max()));
                    }
                    self.keep_alive_if_due();
                    timer.as_mut().reset(self.next_keep_alive());
                }
                received = self.receive() => {
                    if let Err(cause) = received {
                        self.deliver(events, session).await;
                        return Err(cause);
                    }
                }
                () = async { sleep_until(sync_at.unwrap_or_else(Instant::now)).await }, if sync_at.is_some() => {}
            }
        }
    }

    /// Sends a Sync if one is due. Returns when the next is due.
    fn sync_if_due(&self, session: &mut Session) -> Option<Instant> {
        let now = Instant::now();
        if session.sync_at()? <= now {
            let request = self.link.calls.number();
            let sync = session.sync(request, now);
            // If the send buffer is full, the Sync times out and is repeated.
            let _ = self.link.send(wire::session::SYNC.type_id, Head::request(request), &sync, u32::MAX);
        }
        session.sync_at()
    }

    /// Takes the decoded events, with reliable pushes unwrapped, ordered and deduplicated.
    fn take_events(&mut self, session: Option<&mut Session>) -> Vec<Event> {
        let decoded = std::mem::take(&mut self.reader.events);
        let replies = std::mem::take(&mut self.reader.session_replies);
        let Some(session) = session else { return decoded };
        let (mut events, now) = (Vec::with_capacity(decoded.len()), Instant::now());
        for (request, code) in replies {
            session.synced(request, code, now);
        }
        for event in decoded {
            match event {
                Event::Push(push) => {
                    if let Err(error) = session.receive(push, now, &mut events) {
                        tracing::warn!(target: "client", %error, "failed to decode a reliable push; ignoring it");
                    }
                }
                other => events.push(other),
            }
        }
        events
    }

    /// Delivers the decoded events. While the queue is full the connection is not read, but keep-alives are
    /// still sent, and the server is not timed out.
    async fn deliver(&mut self, events: &Outgoing, session: Option<&mut Session>) {
        for event in self.take_events(session) {
            if matches!(event, Event::Push(_)) {
                events.counters.pushes.fetch_add(1, Ordering::Relaxed);
            }
            let Some(event) = events.offer(event) else { continue };
            let mut waiting = std::pin::pin!(events.put(event));
            loop {
                let due = self.next_keep_alive();
                tokio::select! {
                    biased;
                    () = &mut waiting => break,
                    () = sleep_until(due) => self.keep_alive_if_due(),
                }
                self.last_received = Instant::now();
            }
            self.last_received = Instant::now();
        }
    }

    /// Returns when to next check for a due keep-alive or a server timeout.
    fn next_keep_alive(&self) -> Instant {
        let idle_since = self.link.last_sent().min(self.last_received).max(self.last_keep_alive);
        (idle_since + self.keep_alive_every).min(self.last_received + self.silence_max())
    }

    /// Scales [`SILENCE_MAX`] with the keep-alive interval.
    fn silence_max(&self) -> Duration {
        self.keep_alive_every * SILENCE_MAX.as_secs() as u32 / KEEP_ALIVE_EVERY.as_secs() as u32
    }

    /// Sends a keep-alive unless recent traffic has postponed it.
    fn keep_alive_if_due(&mut self) {
        if Instant::now() < self.next_keep_alive() {
            return;
        }
        self.last_keep_alive = Instant::now();
        self.link.keep_alive();
    }

    /// Flushes queued data and waits for the server to close too. Closing a socket with unread data would
    /// make the kernel discard the last frames.
    async fn close_gracefully(&mut self) {
        self.link.outbox.close();
        let _ = timeout(CLOSE_TIMEOUT, &mut self.writer).await;
        let drained = async { while self.receive().await.is_ok() {} };
        let _ = timeout(CLOSE_TIMEOUT, drained).await;
    }
}

/// The sending end of the event queue.
#[derive(Debug, Clone)]
pub(crate) struct Outgoing {
    sender: Option<mpsc::Sender<Event>>,
    counters: Arc<Counters>,
}

impl Outgoing {
    pub fn new(sender: Option<mpsc::Sender<Event>>, counters: Arc<Counters>) -> Self {
        Self { sender, counters }
    }

    /// Queues the event, or returns it if the queue is full.
    pub fn offer(&self, event: Event) -> Option<Event> {
        let Some(sender) = &self.sender else {
            self.counters.ignored.fetch_add(1, Ordering::Relaxed);
            return None;
        };
        match sender.try_send(event) {
            Ok(()) => None,
            Err(mpsc::error::TrySendError::Full(event)) => {
                if self.counters.stalls.fetch_add(1, Ordering::Relaxed) == 0 {
                    let bound = sender.max_capacity();
                    tracing::warn!(target: "client", bound, "the event queue is full; pausing reads until an event is taken");
                }
                Some(event)
            }
            Err(mpsc::error::TrySendError::Closed(_)) => {
                self.counters.ignored.fetch_add(1, Ordering::Relaxed);
                None
            }
        }
    }

    /// Queues the event, waiting for capacity.
    pub async fn put(&self, event: Event) {
        if let Some(sender) = &self.sender {
            // Closed: the client and all its event handles are gone.
            let _ = sender.send(event).await;
        }
    }
}
