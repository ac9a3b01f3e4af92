//! Runs incoming calls and tracks where other modules run. One per provider.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Waker};

use arc_swap::ArcSwap;
use base::{Generation, Mono, NodeId, RequestId, Span, TypeId};
use bytes::Bytes;
use net::InOrder;
use net::calls::{CallError, Calls as Waiting};
use net::link::Link;
use net::outbox::NotQueued;
use node::lock::{Mutex, RwLock};
use node::trace;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use wire::redirect::{Head, Held};
use wire::{Level, code};

use super::Redirects;
use super::codec::CallInfo;
use super::members::Members;
use super::method::{MethodExt, MethodTable};
use super::numbers::Numbers;
use super::outcome::{Outcome, digest, push, refusal, to_refusal};
use super::outgoing::Request;
use super::owners::Owners;
use super::pooled::{LocalCall, Pooled, poll, traced};
use super::scheduler::{Action, Arrival, CallScheduler, Caller, Event, Origin, Ticket};
use crate::api::call_context::{CallContext, CallOrigin, CallScope};
use crate::api::cx::Cx;
use crate::gateway::backpressure;
use crate::shared::error::{Error, Result};
use crate::shared::fast_map::FastMap;
use crate::shared::lock_order;
use crate::shared::method::Method;
use crate::shared::overload::level;
use crate::shared::overload::policy::Class;

type Scheduler = CallScheduler<Box<Job>, Outcome>;
type Todo = VecDeque<Action<Box<Job>, Outcome>>;

/// The connection of calls that this provider makes to itself.
pub(super) const HERE: Generation = Generation(0);

/// A call that is to be run.
pub(super) struct Job {
    pub from: Arc<CallOrigin>,
    pub method: TypeId,
    pub scope: CallScope,
    pub body: Bytes,
    pub info: CallInfo,
    pub until: Instant,
    pub level: Level,
    pub arrived: Mono,
    pub trace: Option<trace::Context>,
}

impl Job {
    /// A local call is part of work that this provider has accepted, so it is never shed.
    pub fn class(&self, method: &Method) -> Class {
        Class { level: self.level, transaction: method.transaction, exempt: !self.info.elsewhere }
    }
}

/// Provides connections to other nodes.
pub(crate) trait PeerLinks: Send + Sync + 'static {
    /// Returns the connection to a node, or why it is unreachable.
    fn reach(&self, node: &NodeId) -> Result<Arc<Link>>;
}

/// Runs the scheduler's jobs and sends their responses.
#[derive(Default)]
pub(crate) struct Executor {
    scheduler: Mutex<Scheduler, { lock_order::RUN_QUEUE }>,
    methods: OnceLock<MethodTable>,
    pub(super) numbers: Numbers,
    /// Pending responses of local calls.
    waiting: Waiting,
    members: ArcSwap<BTreeMap<i32, Arc<Members>>>,
    /// Notified when `members` changes.
    changes: watch::Sender<u64>,
    links: RwLock<FastMap<Generation, Link>>,
    /// Cancellation tokens of the calls on the pool.
    stops: Mutex<FastMap<Ticket, CancellationToken>>,
    owners: OnceLock<Owners>,
    peers: OnceLock<Box<dyn PeerLinks>>,
    /// This provider's own caller id.
    us: OnceLock<Option<Caller>>,
}

/// Per-thread buffers for scheduler actions, reused between steps.
#[derive(Default)]
struct Scratch {
    actions: Vec<Action<Box<Job>, Outcome>>,
    todo: Todo,
}

thread_local! {
    static SCRATCH: RefCell<Scratch> = RefCell::default();
}

/// Limits how much work is done inline.
#[derive(Debug, Clone, Copy)]
pub(super) struct Budget {
    /// The current time, if the caller has read the clock.
    pub now: Option<Mono>,
    /// After this time calls go to the pool instead of starting inline.
    pub until: Mono,
    /// Responses are flushed at the end of the batch.
    pub batch: bool,
}

impl Budget {
    pub const NOTHING: Self = Self { now: None, until: Mono::ZERO, batch: false };
}

impl Executor {
    /// Installs the methods once all modules are built.
    pub fn open(&self, methods: MethodTable, owners: Option<Owners>) {
        // Called once, at startup.
        let _ = self.methods.set(methods);
        if let Some(owners) = owners {
            let _ = self.owners.set(owners);
        }
    }

    pub(super) fn methods(&self) -> Option<&MethodTable> {
        self.methods.get()
    }

    /// Returns the group locks, if other providers can own groups too.
    pub(super) fn owners(&self) -> Option<&Owners> {
        self.owners.get()
    }

    /// Removes the cancellation token of a finished call.
    pub(super) fn remove_stop(&self, ticket: Ticket) {
        self.stops.lock().remove(&ticket);
    }

    /// Returns the number of pending incoming calls.
    pub fn len(&self) -> usize {
        self.scheduler.lock().count()
    }

    /// Updates the providers of a module.
    pub fn set_members(&self, module: i32, members: Members) {
        let members = Arc::new(members);
        self.members.rcu(|all| {
            let mut all = BTreeMap::clone(all);
            all.insert(module, members.clone());
            all
        });
        self.changes.send_modify(|count| *count += 1);
    }

    pub(super) fn members(&self, module: i32) -> Arc<Members> {
        self.members.load().get(&module).cloned().unwrap_or_default()
    }

    /// Waits for the next change of any module's providers.
    pub(super) async fn changed(&self) {
        let mut changes = self.changes.subscribe();
        // The sender lives as long as this.
        let _ = changes.changed().in_order().await;
    }

    /// Installs the connections to other nodes.
    #[cfg(feature = "cluster")]
    pub fn join(&self, peers: impl PeerLinks) {
        // Called once, at startup.
        let _ = self.peers.set(Box::new(peers));
    }

    /// Returns the connection to another node, or why it is unreachable.
    pub(super) fn reach(&self, node: &NodeId) -> Result<Arc<Link>> {
        if let Some(peers) = self.peers.get() {
            return peers.reach(node);
        }
        let text = format!("{node} is another provider, and this one has no mesh: set provider.mesh.listen");
        Err(Error::framework(&code::SERVER_NOT_FOUND, text))
    }

    pub(super) fn is_reached(&self, redirects: &Redirects, node: &NodeId) -> bool {
        *node == redirects.common.identity.node || self.reach(node).is_ok()
    }

    /// Registers an incoming connection and returns its caller id.
    #[cfg(feature = "cluster")]
    pub(super) fn met(&self, link: &Link) -> Option<Caller> {
        let caller = self.scheduler.lock().caller(&link.peer.node, link.peer.epoch)?;
        self.links.write().insert(link.generation, link.clone());
        Some(caller)
    }

    #[cfg(feature = "cluster")]
    pub(super) fn left(&self, link: &Link) {
        self.links.write().remove(&link.generation);
    }

    /// Starts a call from this provider to itself.
    pub(super) fn call_local(
        &self,
        from: Arc<CallOrigin>,
        head: &Head<'_>,
        request: &Request,
        until: Instant,
        (level, trace): (Level, Option<trace::Context>),
        at_once: bool,
    ) -> Result<LocalCall> {
        let redirects = request.redirects.clone();
        let pending = self.waiting.begin()?;
        let (identity, origin) =
            (&redirects.common.identity, Origin { connection: HERE, call: pending.call });
        let scope = CallScope {
            session: head.on_behalf.cloned(),
            depth: head.depth,
            chain: head.chain,
            until: Some(until),
        };
        let info = CallInfo {
            route_key: request.route_key,
            module: request.module.id,
            caller: (identity.node.clone(), identity.epoch),
            once: head.once,
            digest: digest(head.method, &request.body),
            elsewhere: false,
        };
        let (body, arrived) = (request.body.clone(), redirects.common.clock.now());
        let job =
            Box::new(Job { from, method: head.method, scope, body, info, until, level, arrived, trace });
        let us = self.us.get_or_init(|| self.scheduler.lock().caller(&identity.node, identity.epoch));
        let budget = if at_once { inline(arrived) } else { Budget::NOTHING };
        match *us {
            Some(caller) => self.arrived(&redirects, caller, origin, RequestId(head.request), job, budget),
            None => self.answer(
                &redirects,
                origin,
                Err(refusal(&code::STALE_EPOCH, "a newer process of this node has connected")),
                budget,
            ),
        }
        let timeout = Box::pin(tokio::time::sleep_until(until));
        Ok(LocalCall { redirects, pending, timeout })
    }

    /// Accepts or rejects an incoming call.
    pub(super) fn arrived(
        &self,
        redirects: &Arc<Redirects>,
        caller: Caller,
        origin: Origin,
        request: RequestId,
        job: Box<Job>,
        budget: Budget,
    ) {
        let method = match self.admit(redirects, &job) {
            Ok(method) => method,
            Err(refusal) => return self.answer(redirects, origin, Err(refusal), budget),
        };
        let lane =
            method.held(job.info.module, job.info.route_key).map(|Held { module, hash }| (module, hash));
        let arrival = Arrival { origin, caller, request, digest: job.info.digest, lane, job };
        self.step(redirects, Event::Arrived(arrival), budget);
    }

    /// Steps the scheduler and performs its actions.
    pub(super) fn step(&self, redirects: &Arc<Redirects>, event: Event<Box<Job>, Outcome>, budget: Budget) {
        let mut scratch = SCRATCH.take();
        self.step_scheduler(redirects, event, budget, &mut scratch);
        while let Some(action) = scratch.todo.pop_front() {
            match action {
                Action::Run { ticket, job } => {
                    if let Some(result) = self.run(redirects, ticket, job, budget) {
                        self.step_scheduler(redirects, Event::Ended { ticket, result }, budget, &mut scratch);
                    }
                }
                Action::Answer { origin, result } => self.answer(redirects, origin, result, budget),
                Action::Refuse { origin, code } => {
                    self.answer(redirects, origin, Err(refusal(code, code.what)), budget);
                }
                Action::Stop { ticket } => {
                    if let Some(stop) = self.stops.lock().get(&ticket) {
                        stop.cancel();
                    }
                }
            }
        }
        SCRATCH.set(scratch);
    }

    fn step_scheduler(
        &self,
        redirects: &Redirects,
        event: Event<Box<Job>, Outcome>,
        budget: Budget,
        scratch: &mut Scratch,
    ) {
        let now = budget.now.unwrap_or_else(|| redirects.common.clock.now());
        self.scheduler.lock().step(now, event, &mut scratch.actions);
        scratch.todo.extend(scratch.actions.drain(..));
    }

    /// Starts a call. Returns its result if it finishes immediately; otherwise moves it to the pool.
    fn run(
        &self,
        redirects: &Arc<Redirects>,
        ticket: Ticket,
        job: Box<Job>,
        budget: Budget,
    ) -> Option<Outcome> {
        let Some(entry) = self.methods().and_then(|methods| methods.get(job.method)) else {
            return Some(Err(refusal(&code::METHOD_NOT_FOUND, "the method is no longer registered")));
        };
        let (class, arrived) = (job.class(entry.method), job.arrived);
        let owned = entry.method.owned(job.info.module, job.info.route_key);
        let held = self.owners.get().is_some();
        let owned = owned.filter(|_| held);
        let hold = owned.and_then(|partition| self.owners.get()?.try_hold(partition));
        let waits = owned.filter(|_| hold.is_none());
        let (until, method) = (job.until, entry.method.name);
        let (log_scope, mut scope) = (job.scope.for_logs(), job.scope);
        if let Some(held) = entry.method.held(job.info.module, job.info.route_key) {
            scope.chain = scope.chain.with(held);
        }
        let cx = Cx::of_call(Arc::new(CallContext { from: job.from, scope }));
        let mut running = match (entry.start)(cx, &job.body, job.info) {
            Ok(running) => level::scoped(class.level, traced(&redirects.common, job.trace, method, running)),
            Err(error) => return Some(Err(to_refusal(&redirects.common, method, &error))),
        };
        let now = budget.now.unwrap_or_else(|| redirects.common.clock.now());
        let starts =
            now < budget.until && (class.exempt || redirects.common.scheduler.allows_inline(now, class));
        redirects.common.metrics.calls_served.add(u64::from(starts));
        if starts && waits.is_none() {
            let _scope = log_scope.enter();
            let polled =
                poll(&redirects.common, method, &mut running, &mut Context::from_waker(Waker::noop()));
            if let Poll::Ready(result) = polled {
                return Some(result.map_err(|error| to_refusal(&redirects.common, method, &error)));
            }
        }
        let stop = CancellationToken::new();
        self.stops.lock().insert(ticket, stop.clone());
        if self.scheduler.lock().is_unwanted(ticket) {
            // It was cancelled before its token existed.
            stop.cancel();
        }
        let pooled = Pooled { ticket, method, running, hold, waits, until, stop, log_scope };
        if starts {
            redirects.common.spawn_unboxed(pooled.run(redirects.clone()));
        } else {
            pooled.enqueue(redirects, class, arrived, now);
        }
        None
    }

    fn answer(&self, redirects: &Arc<Redirects>, origin: Origin, outcome: Outcome, budget: Budget) {
        if origin.connection == HERE {
            // A cancelled call has no waiter.
            self.waiting.answer(origin.call, outcome.map_err(CallError::Refused));
            return;
        }
        let Some(link) = self.links.read().get(&origin.connection).cloned() else {
            redirects.common.metrics.results_undelivered.add(1);
            return;
        };
        match push(&link, origin.call, &outcome) {
            Ok(()) if budget.batch => {}
            Ok(()) => link.outbox.wake(),
            Err(NotQueued::Closed) => redirects.common.metrics.results_undelivered.add(1),
            Err(NotQueued::Full { .. }) => {
                let there = redirects.clone();
                redirects.common.spawn_unboxed(async move {
                    let sent = backpressure::retry(&link.outbox, || push(&link, origin.call, &outcome)).await;
                    link.outbox.wake();
                    sent.unwrap_or_else(|_| there.common.metrics.results_undelivered.add(1));
                });
            }
        }
    }
}

/// Returns the inline budget of a local call.
fn inline(now: Mono) -> Budget {
    Budget { now: None, until: now + Span::micros(200), batch: false }
}
