//! A client's connection: read, decode in place, hand to the router, write.

use std::io;
use std::net::SocketAddr;
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

use base::{LinkSid, Mono};
use net::Outbox;
use net::inbox::{Inbox, SharedScratch};
use net::outbox;
use net::ws::PingWatch;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::Notify;
use tokio::time::{Instant, Interval, MissedTickBehavior};
use wire::Frame;
use wire::code::{self, Code};
use wire::frame::{self, BadFrame, Decoded};
use wire::handshake;
use wire::link::Dispatch;
use wire::payload::{self, Family};

use super::Transport;
use super::state::{Client, State, Worker};
use crate::admission::Admission;
use crate::router::{Action, Event, Weight};

/// Capacity that a client's drained send buffer retains.
const KEEP_BYTES: usize = 2 * 1024;
/// Time allowed for the final frames to be sent and the client to close.
const LINGER: Duration = Duration::from_secs(2);
/// Maximum backpressure pause for a client that floods a backlogged provider. Its next frames are then
/// checked again.
const HOLD: Duration = Duration::from_millis(500);

/// A connection that has completed its transport handshakes.
pub struct Arrival {
    pub addr: SocketAddr,
    pub admission: Admission,
    pub transport: Transport,
    /// When it was accepted.
    pub since: Mono,
    /// Reports a WebSocket's pings.
    pub pulse: Option<PingWatch>,
}

/// Opens a session: assigns a sid, sends the handshake and starts the connection's task.
pub fn open<S>(worker: &Rc<Worker>, stream: S, arrival: Arrival)
where
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    let (read, write) = tokio::io::split(stream);
    let outbox = Outbox::new(write, worker.settings.out_bytes_max, KEEP_BYTES);
    let ended = Rc::new(Notify::new());
    let now = worker.now();
    let Arrival { addr, admission, transport, since, pulse } = arrival;
    let handshaken = transport != Transport::Tcp;

    // A QUIC client learns of its stream from the first bytes.
    let greets = transport == Transport::Quic || (worker.settings.greet && !handshaken);
    let sid = worker.with(|state| {
        let mut actions = Vec::new();
        let opened = Event::ClientOpened { token: 0, addr, since, handshaken };
        state.router.step(now, opened, &mut actions);
        match actions.first() {
            Some(Action::Accept { sid, .. }) => {
                let (outbox, ended) = (outbox.clone(), ended.clone());
                let (touched, traces) = (false, None);
                state.add_client(Client { sid: *sid, outbox, ended, admission, transport, touched, traces });
                if transport == Transport::Quic {
                    // Its handshake may have outlasted the start of a stop.
                    state.router.drain_early(*sid);
                }
                Ok(*sid)
            }
            Some(Action::RefuseClient { code, .. }) => Err(*code),
            _ => Err(&code::BUSY),
        }
    });

    match sid {
        Ok(sid) => {
            if greets {
                // A new outbox has room.
                let _ = outbox.push(32, handshake::server_hello);
                outbox.flush();
            }
            tokio::task::spawn_local(serve(worker.clone(), sid, read, outbox, ended, pulse));
        }
        Err(code) => {
            outbox.close_with(|out| {
                wire::report::encode(out, wire::report::From::Link, code.number, code.name)
            });
            tokio::task::spawn_local(linger(read, outbox, worker.scratch.clone()));
        }
    }
}

/// Why the reading ended.
enum End {
    /// The client is gone.
    Gone,
    /// The router ended the session; its final frames may still be queued.
    Ended,
}

async fn serve<R>(
    worker: Rc<Worker>,
    sid: LinkSid,
    mut read: R,
    outbox: Outbox,
    ended: Rc<Notify>,
    pulse: Option<PingWatch>,
) where
    R: AsyncRead + Unpin,
{
    let end = {
        let drive = outbox::drive_within(outbox.clone(), worker.settings.write_timeout);
        tokio::pin!(drive);
        tokio::select! {
            biased;
            written = &mut drive => match written {
                Err(error) if error.kind() == io::ErrorKind::TimedOut => {
                    violate(&worker, sid, &code::SLOW_READER)
                }
                _ => End::Gone,
            },
            () = ended.notified() => {
                let words = async { tokio::join!(&mut drive, discard(&mut read, &worker.scratch)) };
                // A slower client loses the final frames.
                let _ = tokio::time::timeout(LINGER, words).await;
                End::Ended
            }
            end = receive(&worker, sid, &mut read, pulse) => {
                if let End::Ended = end {
                    let words = async { tokio::join!(&mut drive, discard(&mut read, &worker.scratch)) };
                    let _ = tokio::time::timeout(LINGER, words).await;
                }
                end
            }
        }
    };

    outbox.abandon();
    let now = worker.now();
    worker.with(|state| {
        if let End::Gone = end {
            state.step(now, Event::ClientClosed { sid }, &[]);
        }
        state.remove_client(sid);
        state.flush();
    });
}

/// Reads until the client or the router ends it.
async fn receive(
    worker: &Worker,
    sid: LinkSid,
    read: &mut (impl AsyncRead + Unpin),
    pulse: Option<PingWatch>,
) -> End {
    let mut inbox = Inbox::default();
    let mut scratch = worker.scratch.clone();
    let mut partial_since: Option<Instant> = None;
    let mut pings = pulse.as_ref().and(worker.options.ping_every).map(|every| {
        let mut pings = tokio::time::interval_at(Instant::now() + every, every);
        pings.set_missed_tick_behavior(MissedTickBehavior::Delay);
        pings
    });

    loop {
        let next = inbox.receive(read, &mut scratch, |bytes| decode(worker, sid, bytes));
        let input = next_input(next, pulse.as_ref(), pings.as_mut());
        let input = match partial_since {
            None => input.await,
            Some(since) => {
                match tokio::time::timeout_at(since + worker.settings.frame_timeout, input).await {
                    Ok(input) => input,
                    Err(_) => return violate(worker, sid, &code::FRAME_TIMEOUT),
                }
            }
        };

        let Batch { frames, congested } = match input {
            Input::Bytes(Ok(Some(Ok(batch)))) => batch,
            Input::Bytes(Ok(Some(Err(SessionEnded)))) => return End::Ended,
            Input::Bytes(Ok(None)) => return End::Gone,
            Input::Bytes(Err(error)) => return broken(worker, sid, &error),
            Input::Beats(beats) => {
                worker.step(Event::ClientBeats { sid, beats });
                if worker.with(|state| state.client(sid).is_none()) {
                    return End::Ended;
                }
                continue;
            }
        };

        // Later bytes of the same frame do not extend its deadline.
        partial_since = match partial_since {
            _ if !inbox.is_partial() => None,
            Some(since) if frames == 0 => Some(since),
            _ => Some(Instant::now()),
        };

        if let Some(congested) = congested {
            // Only the sender that fills the buffer waits. A provider that never drains is disconnected,
            // which also ends the wait.
            let _ = tokio::time::timeout(
                HOLD,
                congested.below(worker.settings.bounds.backlog_bytes_max as usize / 2),
            )
            .await;
        }
    }
}

type Read = io::Result<Option<Result<Batch, SessionEnded>>>;

/// Input from a client.
enum Input {
    Bytes(Read),
    Beats(u32),
}

/// Waits for input, and pings a WebSocket meanwhile. A browser responds even if it throttles the page's timers.
async fn next_input(
    next: impl Future<Output = Read>,
    pulse: Option<&PingWatch>,
    mut pings: Option<&mut Interval>,
) -> Input {
    let Some(pulse) = pulse else { return Input::Bytes(next.await) };
    // It never finishes, and comes first because polling the read sends the ping.
    let pinging = std::future::poll_fn(|cx| {
        while pings.as_mut().is_some_and(|pings| pings.poll_tick(cx).is_ready()) {
            pulse.ping();
        }
        Poll::Pending
    });

    tokio::select! {
        biased;
        never = pinging => never,
        read = next => Input::Bytes(read),
        beats = pulse.beats() => Input::Beats(beats),
    }
}

/// Handles a read error: a disconnect, or a transport violation that is reported to the client.
fn broken(worker: &Worker, sid: LinkSid, error: &io::Error) -> End {
    match net::ws::violation(error) {
        None => End::Gone,
        Some(net::ws::Violation::TooLarge { .. }) => violate(worker, sid, &code::FRAME_TOO_LARGE),
        Some(_) => violate(worker, sid, &code::BAD_WEBSOCKET),
    }
}

struct SessionEnded;

/// The result of one read.
struct Batch {
    frames: usize,
    /// A provider that this read has filled beyond the high-water mark.
    congested: Option<Outbox>,
}

/// Decodes the bytes of one read and routes each frame.
fn decode(worker: &Worker, sid: LinkSid, bytes: &[u8]) -> (usize, Result<Batch, SessionEnded>) {
    let now = worker.now();
    let limit = worker.settings.frame_bytes_max;
    worker.with(|state| {
        let (mut used, mut frames) = (0, 0);
        let result = loop {
            match frame::decode(&bytes[used..], limit) {
                Ok(Decoded::Incomplete { .. }) => {
                    break Ok(Batch { frames, congested: state.congested() });
                }
                Ok(Decoded::Frame(frame)) => {
                    used += frame.whole.len();
                    frames += 1;
                    state.client_frame(now, sid, frame);
                }
                Err(bad) => {
                    let code = match bad {
                        BadFrame::TooLarge { .. } => &code::FRAME_TOO_LARGE,
                        BadFrame::Empty => &code::EMPTY_FRAME,
                    };
                    state.step(now, Event::ClientViolation { sid, code }, &[]);
                    break Err(SessionEnded);
                }
            }
            if state.client(sid).is_none() {
                break Err(SessionEnded);
            }
        };
        state.flush();
        (if result.is_ok() { used } else { bytes.len() }, result)
    })
}

fn violate(worker: &Worker, sid: LinkSid, code: &'static Code) -> End {
    worker.step(Event::ClientViolation { sid, code });
    End::Ended
}

impl State {
    /// One frame of a client. The usual case is one Dispatch.
    fn client_frame(&mut self, now: base::Mono, sid: LinkSid, frame: Frame<'_>) {
        self.counters.frame_in();
        if frame.type_id == wire::auth::AUTH || frame.type_id == self.router.auth_alias {
            self.trace_login(sid, frame.payload);
        }

        let mut actions = std::mem::take(&mut self.actions);
        self.router.step(now, Event::ClientFrame { sid, frame }, &mut actions);
        self.perform_routed(now, sid, frame, &mut actions);
        self.actions = actions;
        if self.router.has_session_actions() {
            self.perform_session_actions(now);
        }

        while let Some(slow) = self.slow.pop() {
            self.step(now, Event::ClientViolation { sid: slow, code: &code::SLOW_READER }, &[]);
        }

        self.deliver_auth_results(now);
    }

    /// Performs the router's actions for a client's frame.
    #[inline]
    pub(super) fn perform_routed(
        &mut self,
        now: Mono,
        sid: LinkSid,
        frame: Frame<'_>,
        actions: &mut Vec<Action>,
    ) {
        let mut not_sent = None;
        for action in actions.drain(..) {
            match action {
                Action::Dispatch { to, sid, type_id, level } => {
                    let dispatch = Dispatch { link_sid: sid, type_id };
                    // The router dispatches only frames with a valid head.
                    let family = payload::family(frame.payload).unwrap_or(Family::Protocol);
                    let weight = Weight { family, level, bytes: frame.whole.len() };
                    let sent = match self.sampler.sample() {
                        false => self.dispatch(now, to, dispatch, weight, frame.payload, None),
                        true => self.dispatch_traced(now, to, dispatch, weight, frame.payload),
                    };
                    if let Err(why) = sent {
                        not_sent = Some((to, why));
                    }
                }
                other => self.perform(other, &[]),
            }
        }

        if let Some((to, why)) = not_sent {
            // The step reuses the buffer, so that shedding does not allocate.
            std::mem::swap(&mut self.actions, actions);
            self.step(now, Event::NotSent { to, sid, frame, why }, &[]);
            std::mem::swap(&mut self.actions, actions);
        }
    }

    /// Of the providers that this batch has sent to, one that fills up faster than it drains.
    fn congested(&self) -> Option<Outbox> {
        let provider = |&slot: &u32| self.providers.get(slot as usize)?.as_ref();
        let high = self.bounds.backlog_bytes_max;
        let full = |outbox: &&Outbox| outbox.queued() as u64 > high;
        self.touched_providers.iter().filter_map(provider).map(|p| &p.link.outbox).find(full).cloned()
    }
}

/// Discards input until the client closes. Closing with unread bytes would reset the connection and lose the
/// final frames.
async fn discard(read: &mut (impl AsyncRead + Unpin), scratch: &SharedScratch) {
    let (mut inbox, mut scratch) = (Inbox::default(), scratch.clone());
    while let Ok(Some(_)) = inbox.receive(read, &mut scratch, |bytes| (bytes.len(), Ok::<_, ()>(()))).await {}
}

async fn linger(mut read: impl AsyncRead + Unpin, outbox: Outbox, scratch: SharedScratch) {
    let words = async { tokio::join!(outbox::drive(outbox), discard(&mut read, &scratch)) };
    let _ = tokio::time::timeout(LINGER, words).await;
}
