//! A connection to one linkd worker: owns its request queues and performs their actions.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};

use base::{LinkSid, TypeId};
use net::link::Link;
use node::lock::{Mutex, MutexGuard};
use node::trace::{self, Scope};
use prost::Message;
use wire::code;
use wire::link::{self, message};

use super::commit_queue::CommitQueue;
use super::dial_plan::Key;
use super::job::Job;
use super::link_ref::LinkRef;
use super::load::Report;
use super::moves::LinkMoves;
use super::reply::Answer;
use super::request_queue::{Action, Dropped, Event, Refused, Sessions};
use super::session::Session;
use super::state::Gateways;
use super::window::Window;
use super::{kick_sender, kick_tracker};
use crate::shared::lock_order;
use crate::shared::metrics::Drop;

/// The event and action types of this connection's request queues.
pub(crate) type ConnEvent = Event<Arc<Session>, Job>;
pub(crate) type ConnAction = Action<Arc<Session>, Job>;

/// Calls from a connection into the game's modules. Neither is on the path of an ordinary request.
pub(crate) trait ModuleHooks: Send + Sync {
    /// Returns the name of a protocol for logs, or "" if it is unknown.
    fn protocol_name(&self, type_id: TypeId) -> &'static str;

    /// Starts the modules' `#[on_broken]` hooks for a session that has ended.
    fn session_ended(self: Arc<Self>, session: Arc<Session>);
}

pub(crate) struct Conn {
    pub link: Link,
    pub gateways: Arc<Gateways>,
    hooks: Arc<dyn ModuleHooks>,
    sessions: Mutex<Sessions<Arc<Session>, Job>, { lock_order::SESSIONS }>,
    pub(super) commits: CommitQueue,
    /// The index of the linkd worker.
    worker: u8,
    /// The linkd's name, for log lines.
    linkd: &'static str,
    /// The linkd has accepted our Announce and accepts other messages.
    announced: AtomicBool,
    /// Announce, Bind and Subscribe are done, so requests arrive.
    introduced: AtomicBool,
    closed: AtomicBool,
    load_seq: AtomicU64,
    /// The disabled state that the linkd has acknowledged; `None` while a call is in flight.
    pub acked_disabled: tokio::sync::Mutex<Option<bool>>,
    /// The linkd's `broadcast_max`; 0 if its release does not report that.
    pub broadcast_bytes_max: AtomicU32,
    pub moves: LinkMoves,
    /// The linkd's last response to the modules of the scripts.
    pub(super) released: tokio::sync::watch::Sender<super::released::Response>,
    pub window: Window,
}

std::thread_local! {
    /// The generation of the connection whose batch this thread is handling; its reader flushes after the
    /// batch.
    static BATCH: std::cell::Cell<u64> = const { std::cell::Cell::new(0) };
}

/// The value of [`BATCH`] while no connection is flushed.
const ALL_CONNECTIONS: u64 = u64::MAX;

/// Runs `send` without scheduling a flush for its writes. The caller flushes every connection later.
pub(crate) fn without_flush(send: &mut dyn FnMut()) {
    let outer = BATCH.replace(ALL_CONNECTIONS);
    send();
    BATCH.set(outer);
}

impl Conn {
    pub fn new(link: Link, worker: u8, gateways: Arc<Gateways>, hooks: Arc<dyn ModuleHooks>) -> Arc<Self> {
        let mut sessions = Sessions::new(gateways.common.config.in_flight_max);
        if gateways.common.draining.load(Ordering::Acquire) {
            sessions.step(gateways.common.clock.now(), Event::Drain, &mut Vec::new());
        }

        Arc::new(Self {
            linkd: trace::intern(&link.peer.node),
            window: Window::new(link.clone()),
            link,
            gateways,
            hooks,
            sessions: Mutex::new(sessions),
            commits: CommitQueue::default(),
            worker,
            announced: AtomicBool::new(false),
            introduced: AtomicBool::new(false),
            closed: AtomicBool::new(false),
            load_seq: AtomicU64::new(0),
            acked_disabled: tokio::sync::Mutex::default(),
            broadcast_bytes_max: AtomicU32::new(0),
            moves: LinkMoves::default(),
            released: tokio::sync::watch::Sender::default(),
        })
    }

    pub fn key(&self) -> Key {
        let peer = &self.link.peer;
        Key { node: peer.node.clone(), epoch: peer.epoch, worker: self.worker }
    }

    pub fn is_announced(&self) -> bool {
        self.announced.load(Ordering::SeqCst)
    }

    /// Marks the connection as announced and sends the kicks that waited for it.
    pub fn set_announced(&self) {
        self.announced.store(true, Ordering::SeqCst);
        let peer = &self.link.peer;
        kick_sender::step(
            &self.gateways,
            kick_tracker::Event::Connected { linkd: &peer.node, epoch: peer.epoch },
        );
    }

    /// Returns the address of a session on this connection.
    pub fn link_ref(&self, sid: LinkSid) -> LinkRef {
        LinkRef { linkd: self.link.peer.node.clone(), epoch: self.link.peer.epoch, sid }
    }

    /// Returns the scope in which a session's handlers run.
    pub fn scope(&self, sid: LinkSid) -> Scope {
        Scope {
            session: Some(trace::Session { linkd: self.linkd, epoch: self.link.peer.epoch, sid }),
            ..Scope::NONE
        }
    }

    pub fn is_introduced(&self) -> bool {
        self.introduced.load(Ordering::Acquire)
    }

    pub fn set_introduced(&self) {
        self.introduced.store(true, Ordering::Release);
        self.gateways.connections_changed();
    }

    pub fn is_closed(&self) -> bool {
        self.closed.load(Ordering::SeqCst)
    }

    /// Returns whether a request must be dropped instead of polled.
    pub fn is_cut_off(&self) -> bool {
        self.gateways.is_cut_off.load(Ordering::Acquire)
    }

    pub fn in_flight(&self) -> usize {
        self.sessions.lock().in_flight()
    }

    pub fn is_draining(&self) -> bool {
        self.sessions.lock().is_draining()
    }

    pub fn session_count(&self) -> usize {
        self.sessions.lock().len()
    }

    /// Returns the session of a frame, or the reason to drop the frame.
    pub fn session(&self, sid: LinkSid) -> Result<Arc<Session>, Dropped> {
        self.sessions.lock().state(sid).cloned()
    }

    /// Schedules a flush after a write, unless this thread's reader flushes at the end of its batch.
    pub fn pushed(&self) {
        if ![self.link.generation.0, ALL_CONNECTIONS].contains(&BATCH.get()) {
            self.link.outbox.wake();
        }
    }

    /// This thread handles a batch of this connection until [`batch_end`](Self::batch_end).
    pub fn batch_begin(&self) {
        BATCH.set(self.link.generation.0);
    }

    pub fn batch_end(&self) {
        BATCH.set(0);
        self.link.outbox.flush();
    }

    /// Locks the request queues. The reader holds the lock for one decision at a time.
    pub fn sessions(&self) -> MutexGuard<'_, Sessions<Arc<Session>, Job>> {
        self.sessions.lock()
    }

    /// Steps the request queues and leaves the actions to the caller.
    pub fn step_into(&self, now: base::Mono, event: ConnEvent, actions: &mut Vec<ConnAction>) {
        self.sessions.lock().step(now, event, actions);
    }

    /// Steps the request queues and performs the actions; requests go to the pool.
    pub fn step(self: &Arc<Self>, event: ConnEvent) {
        let mut actions = Vec::new();
        self.step_into(self.now(), event, &mut actions);
        for action in actions {
            self.perform(action);
        }
    }

    /// Performs one action. A request goes to the pool.
    pub fn perform(self: &Arc<Self>, action: ConnAction) {
        match action {
            Action::Run { sid, job, parallel, waited } => self.hand_over(sid, job, parallel, waited),
            Action::Refuse { sid, job, why } => {
                let code = match why {
                    Refused::Busy => &code::BUSY,
                    Refused::ShuttingDown => &code::SHUTTING_DOWN,
                };
                job.answer.refuse(self, sid, code);
            }
            Action::Drop { why, .. } => self.metrics().dropped(why.into()),
            Action::Gone { state, cause, .. } => self.gone(state, cause),
            Action::Ignored { .. } => self.metrics().dropped(Drop::Ignored),
            Action::Idle => self.gateways.idle.notify_waiters(),
        }
    }

    pub fn protocol_name(&self, answer: Answer) -> &'static str {
        self.hooks.protocol_name(answer.type_id)
    }

    /// Reports a handler panic. The request still gets one reply.
    pub fn broke(self: &Arc<Self>, sid: LinkSid, answer: Answer, text: &str) {
        self.metrics().panics.add(1);
        self.metrics().handled(answer.handler, true);
        let protocol = self.protocol_name(answer);
        let _scope = self.scope(sid).enter();
        tracing::error!(protocol, "handler panicked: {text}; replying EXCEPTION");
        answer.fail(self, sid, &code::EXCEPTION);
    }

    /// Unregisters an ended session that has no running requests, then runs the modules' hooks.
    fn gone(self: &Arc<Self>, session: Arc<Session>, cause: i32) {
        session.close(cause);
        self.hooks.clone().session_ended(session);
    }

    /// Ends all sessions of a closed connection.
    pub fn close(self: &Arc<Self>) {
        self.closed.store(true, Ordering::SeqCst);
        let bytes = self.link.outbox.abandon();
        if bytes != 0 {
            tracing::debug!(linkd = %self.link.peer.node, bytes, "unsent bytes dropped with the connection");
        }
        self.step(Event::Closed { cause: code::UNAVAILABLE.number });
        self.gateways.connections_changed();
    }

    /// Sends a load report. It is skipped if the send buffer is full; the next one supersedes it.
    pub fn report(&self, report: &Report) {
        let seq = self.load_seq.fetch_add(1, Ordering::AcqRel) + 1;
        let config = &self.provider().config;
        let load = message::Load {
            seq,
            online: report.online,
            online_new: report.online_new,
            propose_max_online: config.propose_max_online,
            max_online_new: config.max_online_new,
            overload: report.overload,
        };

        // The borrow orders concurrent reports, so that the last one has the current state.
        let unavailable = self.gateways.obstacle.borrow();
        let options =
            message::LoadOptions { records_unavailable: unavailable.is_some(), sheds_requests: true };
        let _ = self.link.notice(link::LOAD, &[], &[load.encode_to_vec(), options.encode_to_vec()].concat());
    }
}

impl From<Dropped> for Drop {
    fn from(why: Dropped) -> Self {
        match why {
            Dropped::NotOpen => Drop::NotOpen,
            Dropped::Late => Drop::Late,
            Dropped::Kicked => Drop::Kicked,
            Dropped::Closed => Drop::LinkClosed,
        }
    }
}
