//! Sends kicks to linkds: performs the actions of the kick tracker.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use net::calls::CallError;
use node::lock::Mutex;
use prost::Message;
use tokio::sync::oneshot;
use wire::code;
use wire::link::{self, message};
use wire::node::Meta;

use super::kick_tracker::{Action, Event, Kicks, LEASE};
use super::link_ref::LinkRef;
use super::request_queue;
use super::state::Gateways;
use crate::shared::ban::Ban;
use crate::shared::error::{Error, Result};

/// Timeout of one attempt.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a caller waits; the kick continues afterwards.
const CALLER_TIMEOUT: Duration = Duration::from_micros(LEASE.0);

/// The pending kicks of a provider.
pub(crate) struct KickSender {
    state: Mutex<State>,
    /// Lock-free fast path for the usual case that no kick is pending.
    none: AtomicBool,
}

#[derive(Default)]
struct State {
    core: Kicks,
    /// One entry per kick in the tracker.
    orders: BTreeMap<LinkRef, Order>,
}

struct Order {
    notice: Notice,
    /// Bounded by the handlers and tasks that wait.
    waiters: Vec<oneshot::Sender<Result<()>>>,
}

/// The report that a kicked client receives.
#[derive(Clone)]
pub(crate) struct Notice {
    code: i32,
    text: String,
    ban: Option<message::Ban>,
}

impl Notice {
    pub fn new(code: i32, text: impl Into<String>) -> Self {
        Self { code, text: text.into(), ban: None }
    }

    pub fn of_ban(ban: &Ban) -> Self {
        let fields = message::Ban::new(&ban.reason, ban.until_s());
        Self { code: code::KICKED.number, text: ban.notice(), ban: Some(fields) }
    }

    /// Returns a Kick, followed by its options.
    fn encode(self, link: &LinkRef) -> Vec<u8> {
        let kick =
            message::Kick { link_sid: link.sid.0, code: self.code, text: self.text, report_only: false };
        let mut options = message::KickOptions::default();
        options.ban = self.ban;
        [kick.encode_to_vec(), options.encode_to_vec()].concat()
    }
}

impl KickSender {
    pub fn new() -> Self {
        Self { none: AtomicBool::new(true), state: Mutex::default() }
    }

    /// Returns whether this session is being kicked, so that none of its requests may run.
    pub fn contains(&self, link: &LinkRef) -> bool {
        !self.none.load(Ordering::Acquire) && self.state.lock().core.contains(link)
    }
}

/// Ends a session, and waits for its linkd.
pub(crate) async fn kick(gateways: &Arc<Gateways>, link: &LinkRef, code: i32, text: &str) -> Result<()> {
    kick_with(gateways, link, Notice::new(code, text)).await
}

/// Like [`kick`], with a notice that may have a ban.
pub(crate) async fn kick_with(gateways: &Arc<Gateways>, link: &LinkRef, notice: Notice) -> Result<()> {
    let (waiter, done) = oneshot::channel();
    let to_send = {
        let mut state = gateways.kicks.state.lock();
        let order = state.orders.entry(link.clone()).or_insert_with(|| Order { notice, waiters: Vec::new() });
        order.waiters.push(waiter);
        state.step(gateways, Event::Begin(link.clone()))
    };
    to_send.into_iter().for_each(|(link, notice)| send_kick(gateways, link, notice));
    let late = || {
        Error::framework(
            &code::UNAVAILABLE,
            format!("timed out waiting for {} to confirm the kick", link.linkd),
        )
    };
    let stopped =
        || Error::framework(&code::SHUTTING_DOWN, "the provider stopped before the linkd responded");
    tokio::select! {
        biased;
        done = done => done.unwrap_or_else(|_| Err(stopped())),
        () = gateways.goodbye.cancelled() => Err(stopped()),
        () = tokio::time::sleep(CALLER_TIMEOUT) => Err(late()),
    }
}

/// Steps the tracker and performs its actions.
pub(crate) fn step(gateways: &Arc<Gateways>, event: Event<'_>) {
    let to_send = gateways.kicks.state.lock().step(gateways, event);
    to_send.into_iter().for_each(|(link, notice)| send_kick(gateways, link, notice));
}

impl State {
    /// Returns the kicks to send after the lock is released.
    fn step(&mut self, gateways: &Gateways, event: Event<'_>) -> Vec<(LinkRef, Notice)> {
        let (mut actions, mut to_send) = (Vec::new(), Vec::new());
        self.core.step(gateways.common.clock.now(), event, &mut actions);
        gateways.kicks.none.store(self.core.is_empty(), Ordering::Release);
        if !self.core.is_empty() {
            gateways.load_ticker.wake();
        }
        for action in actions {
            match action {
                Action::Ask(link) => {
                    let notice = self.orders.get(&link).map(|order| order.notice.clone());
                    to_send.extend(notice.map(|notice| (link, notice)));
                }
                Action::Done(link) => self.notify_waiters(&link, Ok(())),
                Action::Refused(link) => {
                    let text = "too many pending kicks";
                    self.notify_waiters(&link, Err(Error::framework(&code::BUSY, text)));
                }
            }
        }
        // The tracker drops already reported kicks without an action.
        if self.orders.len() > self.core.len() {
            self.orders.retain(|link, _| self.core.contains(link));
        }
        debug_assert_eq!(self.orders.len(), self.core.len(), "the orders and the tracker's kicks differ");
        to_send
    }

    fn notify_waiters(&mut self, link: &LinkRef, outcome: Result<()>) {
        let Some(order) = self.orders.get_mut(link) else { return };
        for waiter in order.waiters.drain(..) {
            // The waiter may have given up.
            let _ = waiter.send(outcome.clone());
        }
    }
}

/// Makes one attempt, after stopping the session locally.
fn send_kick(gateways: &Arc<Gateways>, link: LinkRef, notice: Notice) {
    let conn = match gateways.conns.find(&link) {
        Ok(conn) => conn,
        Err(Error::Framework { code, .. }) if code.number == code::UNKNOWN_SESSION.number => {
            return step(gateways, Event::Confirmed(link));
        }
        Err(_) => return step(gateways, Event::Unreachable(link)),
    };
    conn.step(request_queue::Event::Kicked { sid: link.sid });
    let there = gateways.clone();
    gateways.common.spawn(async move {
        let body = notice.encode(&link);
        let event =
            match conn.link.call_with::<()>(Meta::notice(link::KICK), &[], &body, ATTEMPT_TIMEOUT).await {
                Ok(()) => Event::Confirmed(link),
                // The session is already gone, which is the goal.
                Err(CallError::Refused(refusal)) if refusal.code == code::UNKNOWN_SESSION.number => {
                    Event::Confirmed(link)
                }
                Err(_) => Event::Failed(link),
            };
        step(&there, event);
    });
}
