//! The session task: drives the session state machine, performs its actions and runs its timers.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use base::{Fence, Mono, Span};
use net::Security;
use net::calls::CallError;
use net::hello::LocalIdentity;
use net::link::Link;
use storage::{Csn, StoreId};
use tokio::sync::watch;
use tokio::task::spawn_local;
use tokio_util::sync::CancellationToken;
use wire::Code;
use wire::cache::{self, message};
use wire::code;
use wire::node::Meta;

use super::{Addresses, Groups, Shared, codec, storage_check};
use crate::global_cache_client::session::{Action, Event, RedialReason, Session};
use crate::global_cache_client::{ArbiterListener, ToArbiter};

/// A later response to a renewal is of little use, since the lease counts from the send time.
const RENEW_TIMEOUT: Duration = Duration::from_secs(4);
/// Renewal timeout with a replicated global cache: fail over to the next member well before the lease
/// expires.
pub(super) const OVERDUE: Duration = Duration::from_millis(1_500);
/// Timeout for the logout request.
const BYE_TIMEOUT: Duration = Duration::from_secs(1);
/// Reassertions are queued only while the send buffer is below this size.
const REASSERT_BYTES: usize = 1024 * 1024;

pub(super) struct SessionTask {
    pub shared: Arc<Shared>,
    pub listener: Arc<dyn ArbiterListener>,
    pub identity: LocalIdentity,
    pub security: Security,
    pub storages: Vec<message::Storage>,
    pub session: RefCell<Session>,
    /// The number of this provider's last mark, locked while one is written.
    pub last_mark: tokio::sync::Mutex<Csn>,
    pub conn: RefCell<Option<Conn>>,
    /// Messages received but not yet delivered.
    pub received: RefCell<codec::Received>,
    /// Number of unanswered reassertions.
    pub unanswered: Cell<usize>,
    /// Minimum delay before the next dial.
    pub redial_delay: Cell<Span>,
    /// Number of members that could be the leader.
    pub member_count: Cell<usize>,
    /// The leader address from the last redirect.
    pub redirect: RefCell<Option<String>>,
    /// For each global cache, whether the service manager listed another process at its address at the last dial.
    pub unlisted: RefCell<std::collections::BTreeMap<base::NodeId, bool>>,
    /// The current session, watched by the shard connections.
    held: watch::Sender<Option<Fence>>,
    goodbye: Cell<Option<Goodbye>>,
}

#[derive(Debug, Clone, Copy)]
enum Goodbye {
    Say,
    Spare,
}

/// A connection that has completed its handshake.
#[derive(Clone)]
pub(super) struct Conn {
    pub link: Link,
    pub disconnect: CancellationToken,
}

impl SessionTask {
    pub fn new(
        shared: Arc<Shared>,
        listener: Arc<dyn ArbiterListener>,
        identity: LocalIdentity,
        security: Security,
        storages: Vec<(String, StoreId)>,
    ) -> Rc<Self> {
        let storage = |(backend, id): (String, StoreId)| message::Storage {
            backend,
            id: id.0.to_be_bytes().to_vec().into(),
        };
        Rc::new(Self {
            shared,
            listener,
            identity,
            security,
            storages: storages.into_iter().map(storage).collect(),
            session: RefCell::default(),
            last_mark: tokio::sync::Mutex::default(),
            conn: RefCell::default(),
            received: RefCell::default(),
            unanswered: Cell::new(0),
            redial_delay: Cell::new(Span::ZERO),
            member_count: Cell::new(0),
            redirect: RefCell::default(),
            unlisted: RefCell::default(),
            held: watch::Sender::default(),
            goodbye: Cell::new(None),
        })
    }

    /// Runs until the client leaves, is superseded or is dropped.
    pub async fn run(self: Rc<Self>, endpoints: Addresses, groups: Option<watch::Receiver<Arc<Groups>>>) {
        let shards = async {
            match groups {
                Some(groups) => self.shards(groups).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            biased;
            () = self.watch() => {}
            () = shards => {}
            () = self.connections(endpoints) => {}
        }
        // A client that is dropped without logging out also loses its session.
        self.outside();
        self.held.send_replace(None);
        let fence = self.shared.shown.lock().0;
        if fence.is_some() {
            self.shared.shown.lock().0 = None;
            self.listener.lost();
        }
    }

    /// Watches the current session.
    pub fn session_changes(&self) -> watch::Receiver<Option<Fence>> {
        self.held.subscribe()
    }

    pub fn holds(&self, fence: Fence) -> bool {
        *self.held.borrow() == Some(fence)
    }

    /// Handles timers and requests from callers.
    async fn watch(self: &Rc<Self>) {
        let shared = &self.shared;
        loop {
            match self.goodbye.get() {
                Some(Goodbye::Say) => return self.bye().await,
                Some(Goodbye::Spare) => return,
                None => {}
            }
            let next = self.session.borrow().next();
            let tick = async {
                match next {
                    Some(next) => tokio::time::sleep_until(shared.clock.instant(next)).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                biased;
                () = shared.stop.cancelled() => return,
                () = shared.leaving.cancelled() => self.step(Event::Leave),
                // Also notified after each step, since the next deadline may have changed.
                () = shared.changed.notified() => {
                    let abandoned = shared.abandoned.lock().take();
                    self.step(abandoned.map_or(Event::Tick, |fence| Event::Abandon { fence }));
                }
                () = tick => self.step(Event::Tick),
            }
        }
    }

    async fn bye(&self) {
        let Some(Conn { link, .. }) = self.conn.borrow().clone() else { return };
        let guard = self.shared.guard.get();
        if let Some(guard) = guard.filter(|guard| guard.state.borrow().is_admitted()) {
            let written = guard.written.lock().clone();
            storage_check::report(&link, written.as_ref()).await;
        }
        if let Err(error) = link.call::<message::Done>(cache::BYE, &message::Done {}, BYE_TIMEOUT).await {
            tracing::warn!(%error, "failed to log out of the global cache; it will evict the session when the lease expires");
        }
    }

    pub fn step(self: &Rc<Self>, event: Event) {
        let mut actions = Vec::new();
        self.session.borrow_mut().step(self.shared.clock.now(), event, &mut actions);
        for action in actions {
            self.perform(action);
        }
        // Flush messages queued by the actions.
        if let Some(conn) = &*self.conn.borrow() {
            conn.link.outbox.flush();
        }
        let next = self.session.borrow().next();
        if event != Event::Tick && next.is_some() {
            self.shared.changed.notify_one();
        }
    }

    fn perform(self: &Rc<Self>, action: Action) {
        match action {
            Action::Login => self.ask(Self::login),
            Action::Renew => self.ask(Self::renew),
            Action::Open { fence, until } => {
                self.inside("opened", fence, until);
                if let Some(Conn { link, .. }) = &*self.conn.borrow() {
                    end_reassertions(link);
                }
                self.listener.opened(fence.epoch, fence, until);
                self.held.send_replace(Some(fence));
            }
            // Grants of additional shards cannot be reasserted: those shards identify the session by its
            // fence.
            Action::Reopen { fence } if self.shared.shards.is_sharded() => {
                tracing::error!(
                    "the first global-cache shard lost its sessions; starting a new session; run that \
                         shard with replicated grants"
                );
                self.step(Event::Abandon { fence });
            }
            Action::Reopen { fence } => {
                self.held.send_replace(Some(fence));
                self.inside("reopened", fence, self.shared.clock.now());
                let messages = self.listener.reopened(fence.epoch, fence);
                self.reassert(messages);
            }
            Action::Resume => {
                let (fence, until) = *self.shared.shown.lock();
                self.inside("resumed", fence.unwrap_or_default(), until);
                self.listener.resumed();
            }
            Action::Extend { until } => {
                self.shared.shown.lock().1 = until;
                self.listener.extended(until);
            }
            Action::Release => {
                count("released");
                self.listener.released();
            }
            Action::Lose => {
                count("lost");
                self.outside();
                *self.shared.shown.lock() = (None, self.shared.clock.now());
                self.held.send_replace(None);
                self.listener.lost();
            }
            Action::Redial { after, why } => self.redial(after, why),
            Action::Bye => self.goodbye.set(Some(Goodbye::Say)),
            Action::End => self.goodbye.set(Some(Goodbye::Spare)),
            Action::Outlived => {
                tracing::error!(node = %self.identity.node, "a newer instance of this node has logged in to the global cache; this instance is \
                     superseded");
                self.goodbye.set(Some(Goodbye::Spare));
                self.shared.outlived.cancel();
            }
        }
        if self.goodbye.get().is_some() {
            self.shared.changed.notify_one();
        }
    }

    /// Marks the current connection as logged in. Messages are sent from now on.
    fn inside(self: &Rc<Self>, how: &'static str, fence: Fence, until: Mono) {
        count(how);
        let link = self.conn.borrow().as_ref().map(|conn| conn.link.clone());
        if std::mem::replace(&mut *self.shared.inside.write(), link).is_none() {
            metrics::gauge!("linkstead_tables_arbiter_connected").increment(1.0);
        }
        *self.shared.refused.lock() = None;
        *self.shared.shown.lock() = (Some(fence), until);
        self.check_storage();
    }

    pub fn outside(&self) {
        if let Some(guard) = self.shared.guard.get() {
            guard.state.send_modify(|state| (state.can_check, state.error) = (false, None));
        }
        if self.shared.inside.write().take().is_some() {
            metrics::gauge!("linkstead_tables_arbiter_connected").decrement(1.0);
        }
    }

    fn redial(&self, after: Span, why: RedialReason) {
        // The next login requests the eviction.
        let after = if why == RedialReason::Kept { Span::ZERO } else { after };
        match why {
            RedialReason::Refused(number) => {
                *self.shared.refused.lock() = Some(number);
                let code = Code::find(number).map_or("UNKNOWN", |code| code.name);
                if number == code::NOT_LEADER.number {
                    tracing::debug!("global-cache member is not the leader; reconnecting");
                } else if number == code::SHUTTING_DOWN.number {
                    tracing::info!("global cache is shutting down; reconnecting until it is back");
                } else {
                    tracing::error!(code, %after, "global cache rejected the session; retrying");
                }
            }
            RedialReason::Closed => {}
            why => {
                tracing::error!(cause = why.description(), %after, "cannot use the global-cache session; reconnecting")
            }
        }
        self.outside();
        self.redial_delay.set(after);
        if let Some(conn) = &*self.conn.borrow() {
            conn.disconnect.cancel();
        }
    }

    /// Makes a call on the current connection and feeds the result to the state machine, unless the
    /// connection has closed by then.
    pub fn ask<F: Future<Output = Option<Event>> + 'static>(
        self: &Rc<Self>,
        call: impl FnOnce(Rc<Self>, Link, Mono) -> F,
    ) {
        let Some(Conn { link, disconnect }) = self.conn.borrow().clone() else { return };
        let call = call(self.clone(), link, self.shared.clock.now());
        let task = self.clone();
        spawn_local(async move {
            let event = tokio::select! {
                biased;
                () = disconnect.cancelled() => None,
                event = call => event,
            };
            if let Some(event) = event {
                task.step(event);
                task.deliver();
            }
        });
    }

    async fn renew(self: Rc<Self>, link: Link, sent: Mono) -> Option<Event> {
        let several = self.member_count.get() > 1;
        let timeout = if several { OVERDUE } else { RENEW_TIMEOUT };
        let renewal = message::Renewal { applies_logs: true, schema: Some(self.listener.report_schema()) };
        match link.call(cache::RENEW, &renewal, timeout).await {
            Ok(support) => {
                self.listener.receive_log_support(sent, &support);
                self.listener.receive_survey(&support);
                Some(Event::Renewed { sent })
            }
            Err(CallError::Refused(refusal)) if refusal.code == code::NOT_LOGGED_IN.number => {
                Some(Event::Refused { code: refusal.code })
            }
            Err(CallError::Timeout) if several => Some(Event::Closed),
            // The lease is extended only by acknowledged renewals.
            Err(_) => None,
        }
    }

    /// Sends reassertions, with backpressure from the send buffer.
    fn reassert(self: &Rc<Self>, mut messages: Vec<ToArbiter>) {
        let Some(Conn { link, .. }) = self.conn.borrow().clone() else { return };
        self.unanswered
            .set(messages.iter().filter(|message| matches!(message, ToArbiter::Reassert { .. })).count());
        if self.unanswered.get() == 0 {
            end_reassertions(&link);
            return self.step(Event::Reasserted);
        }
        spawn_local(async move {
            while !messages.is_empty() {
                link.outbox.below(REASSERT_BYTES).await;
                let mut some: Vec<ToArbiter> =
                    messages.drain(..messages.len().min(cache::RECORDS_MAX)).collect();
                if codec::push(&link, &mut some, &[]).is_err() {
                    // Close the connection, or the unsent reassertions would be awaited forever.
                    link.outbox.abandon();
                    return;
                }
                link.outbox.wake();
            }
            end_reassertions(&link);
            link.outbox.wake();
        });
    }
}

/// Sends the end marker of the reassertions, so that the global cache stops waiting for more.
fn end_reassertions(link: &Link) {
    // A full connection is closed by the next sender, and the next connection resends everything.
    let _ = link.push(&Meta::notice(cache::REASSERT), &[], &[]);
}

fn count(how: &'static str) {
    metrics::counter!("linkstead_tables_arbiter_sessions_total", "how" => how).increment(1);
}
