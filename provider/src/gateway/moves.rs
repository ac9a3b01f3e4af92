//! The provider's side of session moves: the request to the linkds, their progress, and the release of one session.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use base::LinkSid;
use net::link::Closed;
use net::outbox::NotQueued;
use node::lock::Mutex;
use prost::Message;
use tokio::sync::{Notify, watch};
use wire::link::{self, message};
use wire::{Level, code, report};

use super::connection::Conn;
use super::request_queue::Event;
use super::session::Session;
use super::state::Gateways;
use super::{backpressure, send};

/// How long the queue of a released session waits for unavailable records. A failover takes less.
const RECOVERY_WAIT: Duration = Duration::from_secs(1);
/// How long its running requests may still commit. The linkd fails them a second later, and sends the next ones elsewhere.
const COMMIT_WAIT: Duration = Duration::from_secs(5);

/// Which sessions the linkds should move away from this provider.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Scope {
    #[default]
    None,
    /// The binds of movable modules.
    Movable,
    All,
}

/// The moves away from this provider.
#[derive(Default)]
pub(crate) struct Moves {
    /// The ids of the movable modules in Rust.
    pub movable: Vec<i32>,
    /// Requested by an operator or by the stop. A stop always implies [`Scope::Movable`].
    pub scope: watch::Sender<Scope>,
}

/// The moves at one linkd worker.
#[derive(Default)]
pub(crate) struct LinkMoves {
    /// The linkd's release can move sessions.
    pub is_supported: AtomicBool,
    /// Its reply to the last Move.
    pub progress: Mutex<Option<message::MoveResult>>,
}

/// The sum over all linkds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Progress {
    pub moving: usize,
    pub staying: usize,
}

impl Gateways {
    pub fn move_scope(&self) -> Scope {
        let least = if self.stopping.load(Ordering::SeqCst) { Scope::Movable } else { Scope::None };
        least.max(*self.moves.scope.borrow())
    }

    /// A script keeps no state of a session in memory.
    fn movable_modules(&self) -> Vec<i32> {
        let released = self.released.borrow();
        let of_scripts = released.list.iter().filter(|module| !module.dynamic).map(|module| module.id);
        self.moves.movable.iter().copied().chain(of_scripts).collect()
    }

    /// Returns whether this provider passes its work to the others.
    pub fn is_leaving(&self) -> bool {
        self.move_scope() != Scope::None
    }

    /// Returns the progress as of the linkds' last replies.
    pub fn move_progress(&self) -> Progress {
        let mut sum = Progress::default();
        for conn in self.conns.announced() {
            let progress = *conn.moves.progress.lock();
            match progress {
                Some(progress) => {
                    sum.moving += progress.moving as usize;
                    sum.staying += progress.staying as usize;
                }
                None if conn.move_request().is_some() => sum.moving += conn.session_count(),
                None => sum.staying += conn.session_count(),
            }
        }
        sum
    }

    /// Sends every session that this provider knows the report SHUTTING_DOWN. They stay connected.
    pub fn notify_players(&self) {
        // Clients look a code up in the registry only if the report is marked as the linkd's.
        let mut frame = bytes::BytesMut::new();
        report::encode(
            &mut frame,
            report::From::Link,
            code::SHUTTING_DOWN.number,
            "the game is shutting down",
        );
        for conn in self.conns.announced() {
            let sids: Vec<_> = conn.sessions().states().iter().map(|session| session.sid).collect();
            send::to_many(&conn, &sids, Level::Critical, &frame);
        }
    }
}

impl Conn {
    /// Returns the Move to send in place of a Disable, if sessions should move and this linkd can move them.
    pub fn move_request(&self) -> Option<message::Move> {
        let scope = self.gateways.move_scope();
        (scope != Scope::None
            && self.gateways.is_disabled()
            && self.moves.is_supported.load(Ordering::SeqCst))
        .then(|| message::Move {
            movable: self.gateways.movable_modules(),
            all: scope == Scope::All,
            closed: self.gateways.goodbye.is_cancelled(),
        })
    }

    /// Handles a Release. The linkd itself waits for the replies to requests.
    pub fn release(self: &Arc<Self>, body: &[u8]) -> Result<(), Closed> {
        let message::Release { link_sid, close } = message::Release::decode(body).map_err(|error| {
            Closed::Refused { code: &code::BAD_MESSAGE, text: format!("failed to decode a Release: {error}") }
        })?;
        let sid = LinkSid(link_sid);
        let released = Released { conn: Arc::downgrade(self), sid };
        let session = self.session(sid).ok();
        if let Some(session) = session.clone().filter(|_| self.gateways.obstacle.borrow().is_some()) {
            self.pool().spawn(give_up_running(Arc::downgrade(&session)));
        }
        if close {
            // A session's data is dropped after its last request and its hooks.
            session.inspect(|session| drop(session.data.replace(Some(Arc::new(released)))));
            // As when the connection to the linkd closes: the session ends here, but its client may be connected.
            self.step(Event::Broken { sid, cause: code::UNAVAILABLE.number });
        } else if let Some(session) = session {
            self.spawn(async move {
                session.one_way.finished().await;
                drop(released);
            });
        }
        if self.gateways.obstacle.borrow().is_some() && !self.gateways.is_leaving() {
            self.pool().spawn(self.clone().give_up_queue(sid));
        }
        Ok(())
    }

    /// Refuses the queued requests of a session that waits to leave, since each would take its full time limit.
    async fn give_up_queue(self: Arc<Self>, sid: LinkSid) {
        tokio::time::sleep(RECOVERY_WAIT).await;
        if self.gateways.obstacle.borrow().is_some() {
            let mut actions = Vec::new();
            self.sessions().refuse_waiting(sid, &mut actions);
            self.report_in_flight();
            actions.into_iter().for_each(|action| self.perform(action));
        }
    }
}

/// Keeps the slow transactions of a session that has left from committing after its later requests.
async fn give_up_running(session: Weak<Session>) {
    tokio::time::sleep(COMMIT_WAIT).await;
    if let Some(session) = session.upgrade()
        && session.conn.gateways.obstacle.borrow().is_some()
    {
        session.give_ups.fetch_add(1, Ordering::SeqCst);
    }
}

/// Sends Released when it is dropped.
struct Released {
    conn: Weak<Conn>,
    sid: LinkSid,
}

impl Drop for Released {
    fn drop(&mut self) {
        let Some(conn) = self.conn.upgrade() else { return };
        let body = message::Released { link_sid: self.sid.0 }.encode_to_vec();
        // On a closed connection, the linkd ends the move by itself.
        if let Err(NotQueued::Full { .. }) = conn.link.notice(link::RELEASED, &[], &body) {
            conn.clone().spawn(async move {
                backpressure::retry(&conn.link.outbox, || conn.link.notice(link::RELEASED, &[], &body)).await
            });
        }
    }
}

/// Counts a session's unfinished one-way messages, whose end the linkd cannot see.
#[derive(Default)]
pub(crate) struct OneWayCount {
    count: AtomicUsize,
    zero: Notify,
}

impl OneWayCount {
    async fn finished(&self) {
        loop {
            let zero = self.zero.notified();
            if self.count.load(Ordering::SeqCst) == 0 {
                return;
            }
            zero.await;
        }
    }
}

/// A one-way message that is unfinished until this is dropped.
pub(crate) struct OneWay(Arc<Session>);

impl OneWay {
    pub fn begin(session: &Arc<Session>) -> Self {
        session.one_way.count.fetch_add(1, Ordering::SeqCst);
        Self(session.clone())
    }
}

impl Drop for OneWay {
    fn drop(&mut self) {
        if self.0.one_way.count.fetch_sub(1, Ordering::SeqCst) == 1 {
            self.0.one_way.zero.notify_waiters();
        }
    }
}
