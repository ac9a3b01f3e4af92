//! An in-process global cache: the same state machine, called directly. For development, and for games whose
//! providers all run in one process.

use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use base::{Epoch, Fence, Generation, Mono, NodeId, Span};
use global_cache::Arbiter as Core;
use global_cache::lock_manager::{Action, Event, SessionId, Settings};
use node::lock::Mutex;
use wire::cache::message::{LogSupport, SchemaSurvey};

use super::convert::{event, heard};
use super::{Arbiter, ArbiterListener, FromArbiter, ToArbiter};
use crate::lock_order;

/// An in-process global cache.
pub struct Embedded {
    epoch: Epoch,
    clock: Box<dyn Fn() -> Mono + Send + Sync>,
    inner: Mutex<Inner>,
    /// Whether a thread is currently dispatching responses.
    dispatching: AtomicBool,
}

struct Inner {
    core: Core,
    queued: VecDeque<(SessionId, ToArbiter)>,
    listeners: BTreeMap<SessionId, Weak<dyn ArbiterListener>>,
    welcomed: Option<(SessionId, Fence)>,
    joined: u64,
    actions: Vec<Action>,
    /// The sessions to replace, at most one per provider.
    abandoned: Vec<Weak<EmbeddedSession>>,
}

impl std::fmt::Debug for Embedded {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Embedded").finish_non_exhaustive()
    }
}

/// A provider's registration at an embedded global cache. It is created before its listener.
#[derive(Debug)]
pub struct EmbeddedSession {
    this: Weak<Self>,
    global_cache: Arc<Embedded>,
    node: NodeId,
    epoch: Epoch,
    login: Mutex<Login, { lock_order::CACHE_SESSION }>,
}

#[derive(Debug, Default)]
enum Login {
    #[default]
    Closed,
    /// Messages wait until the listener knows the session's epoch, which it stores with each grant.
    Opening(Vec<ToArbiter>),
    Open(SessionId),
}

impl Embedded {
    /// `epoch` must increase with each process start, since it fences out writes of earlier epochs.
    pub fn new(epoch: Epoch, clock: Box<dyn Fn() -> Mono + Send + Sync>) -> Arc<Self> {
        let mut settings = Settings::new(epoch);
        // No grace period: in-process providers cannot be unreachable, and earlier instances have exited.
        settings.grace = Span::ZERO;
        let core = Core::new(settings, clock());
        let (queued, listeners, actions) = (VecDeque::new(), BTreeMap::new(), Vec::new());
        let inner =
            Inner { core, queued, listeners, welcomed: None, joined: 0, actions, abandoned: Vec::new() };
        Arc::new(Self { epoch, clock, inner: Mutex::new(inner), dispatching: AtomicBool::new(false) })
    }

    /// Registers a provider.
    pub fn register(self: &Arc<Self>, node: NodeId, epoch: Epoch) -> Arc<EmbeddedSession> {
        Arc::new_cyclic(|this| EmbeddedSession {
            this: this.clone(),
            global_cache: self.clone(),
            node,
            epoch,
            login: Mutex::default(),
        })
    }

    /// Denies requests that have timed out. Call it periodically.
    pub fn tick(&self) {
        {
            let mut inner = self.inner.lock();
            let now = (self.clock)();
            let sessions: Vec<SessionId> = inner.listeners.keys().copied().collect();
            for session in sessions {
                inner.step(now, Event::Renew { session });
            }
            inner.step(now, Event::Tick);
        }
        self.dispatch();
    }

    /// Processes queued messages and dispatches the responses, unless another thread is doing so.
    fn dispatch(&self) {
        loop {
            if self.dispatching.swap(true, Ordering::Acquire) {
                return;
            }
            while let Some((listener, mut messages)) = self.next() {
                listener.receive(&mut messages, Default::default());
            }
            // Only the dispatching thread replaces a session, so no grant of the old one arrives in the new one.
            let abandoned = std::mem::take(&mut self.inner.lock().abandoned);
            abandoned.iter().filter_map(Weak::upgrade).for_each(|session| session.reopen());
            self.dispatching.store(false, Ordering::Release);
            let inner = self.inner.lock();
            if inner.queued.is_empty() && inner.actions.is_empty() && inner.abandoned.is_empty() {
                return;
            }
        }
    }

    /// Returns the next response and its recipient.
    fn next(&self) -> Option<(Arc<dyn ArbiterListener>, Vec<FromArbiter>)> {
        let mut inner = self.inner.lock();
        loop {
            if inner.actions.is_empty() {
                let (session, message) = inner.queued.pop_front()?;
                let now = (self.clock)();
                inner.step(now, event(session, message));
                continue;
            }
            let action = inner.actions.remove(0);
            let Some((session, message)) = heard(&action) else { continue };
            if let Some(listener) = inner.listeners.get(&session).and_then(Weak::upgrade) {
                return Some((listener, vec![message]));
            }
        }
    }
}

impl Inner {
    fn step(&mut self, now: Mono, event: Event) {
        let mut actions = std::mem::take(&mut self.actions);
        self.core.step(now, event, &mut actions);
        for action in &actions {
            if let Action::Welcome { session, fence, .. } = action {
                self.welcomed = Some((*session, *fence));
            }
        }
        self.actions = actions;
    }
}

impl EmbeddedSession {
    /// Logs in and starts delivering messages to `listener`.
    pub fn open(&self, listener: &Arc<dyn ArbiterListener>) {
        let global_cache = &self.global_cache;
        let welcomed = {
            let mut inner = global_cache.inner.lock();
            inner.joined += 1;
            let (conn, node, epoch) = (Generation(inner.joined), self.node.clone(), self.epoch);
            inner.welcomed = None;
            inner.step((global_cache.clock)(), Event::Login { conn, node, epoch, storages: Vec::new() });
            let welcomed = inner.welcomed.take();
            if let Some((session, _)) = welcomed {
                inner.listeners.insert(session, Arc::downgrade(listener));
            }
            welcomed
        };
        let Some((session, fence)) = welcomed else {
            return tracing::error!(node = %self.node, "failed to log in to the embedded global cache: too many providers");
        };
        *self.login.lock() = Login::Opening(Vec::new());
        listener.opened(fence.epoch, fence, Mono(u64::MAX));
        let mut login = self.login.lock();
        if let Login::Opening(early) = std::mem::replace(&mut *login, Login::Open(session)) {
            global_cache.inner.lock().queued.extend(early.into_iter().map(|message| (session, message)));
        }
        drop(login);
        global_cache.dispatch();
    }

    /// Logs out and releases all records.
    pub fn leave(&self) {
        let Login::Open(session) = std::mem::take(&mut *self.login.lock()) else { return };
        let mut inner = self.global_cache.inner.lock();
        inner.listeners.remove(&session);
        inner.step((self.global_cache.clock)(), Event::Bye { session });
        drop(inner);
        self.global_cache.dispatch();
    }

    /// Replaces an open session with a new one, which has a higher fencing token and no records.
    fn reopen(&self) {
        let Login::Open(session) = *self.login.lock() else { return };
        let listener = self.global_cache.inner.lock().listeners.get(&session).and_then(Weak::upgrade);
        {
            // Unlike a logout, an eviction makes the next holders apply the session's commit log.
            let Inner { core, actions, .. } = &mut *self.global_cache.inner.lock();
            let fence = Fence::new(self.global_cache.epoch, session.number);
            core.abandon((self.global_cache.clock)(), &self.node, fence, actions);
        }
        self.leave();
        if let Some(listener) = listener {
            // Grants may have arrived since the provider dropped its records.
            listener.lost();
            self.open(&listener);
        }
    }
}

impl Arbiter for EmbeddedSession {
    fn say(&self, messages: &mut Vec<ToArbiter>) {
        let session = match &mut *self.login.lock() {
            Login::Closed => return messages.clear(),
            Login::Opening(early) => return early.append(messages),
            Login::Open(session) => *session,
        };
        let mut inner = self.global_cache.inner.lock();
        inner.queued.extend(messages.drain(..).map(|message| (session, message)));
    }

    fn send(&self) {
        self.global_cache.dispatch();
    }

    fn run_survey(&self) {
        let listeners: Vec<_> =
            self.global_cache.inner.lock().listeners.values().filter_map(Weak::upgrade).collect();
        let reports: Vec<_> = listeners.iter().map(|listener| listener.report_schema()).collect();
        let reply = LogSupport { all_apply: true, schema: Some(SchemaSurvey::merged(&reports)) };
        listeners.iter().for_each(|listener| listener.receive_survey(&reply));
    }

    fn abandon(&self) {
        self.global_cache.inner.lock().abandoned.push(self.this.clone());
        self.global_cache.dispatch();
    }

    fn handle_fenced(&self, below: Fence) {
        // A new session would acknowledge grouped commits that can never be written.
        if below.epoch > self.global_cache.epoch {
            tracing::error!(node = %self.node, "failed to start a new session: a later process has taken over the storage; stop this one");
            self.leave();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::global_cache_client::Mode;

    /// Acquires a record while it is still learning of its session, as another thread may.
    struct Early {
        session: Arc<EmbeddedSession>,
        events: Mutex<Vec<&'static str>>,
    }

    impl ArbiterListener for Early {
        fn opened(&self, _: Epoch, _: Fence, _: Mono) {
            self.session.say(&mut vec![ToArbiter::Ask {
                request: 1,
                want: Mode::Modify,
                have: 0,
                key: "a".into(),
            }]);
            self.session.send();
            self.events.lock().push("opened");
        }

        fn receive(&self, _: &mut Vec<FromArbiter>, _: std::collections::BTreeMap<usize, bytes::Bytes>) {
            self.events.lock().push("granted");
        }

        fn reopened(&self, _: Epoch, _: Fence) -> Vec<ToArbiter> {
            Vec::new()
        }

        fn resumed(&self) {}

        fn extended(&self, _: Mono) {}

        fn released(&self) {}

        fn lost(&self) {}
    }

    #[test]
    fn no_grant_precedes_the_start_of_its_session() {
        let global_cache = Embedded::new(Epoch(1), Box::new(|| Mono::ZERO));
        let session = global_cache.register(NodeId::new("game-1").unwrap(), Epoch(1));
        let early = Arc::new(Early { session: session.clone(), events: Mutex::default() });
        session.open(&(early.clone() as Arc<dyn ArbiterListener>));
        assert_eq!(*early.events.lock(), ["opened", "granted"]);
    }
}
