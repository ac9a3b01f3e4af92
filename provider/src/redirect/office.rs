//! What runs the calls that are here, and knows where others run: one per provider.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Waker};

use arc_swap::ArcSwap;
use base::{Generation, Mono, NodeId, RequestId, Span, TypeId};
use bytes::Bytes;
use net::calls::{CallError, Calls as Waiting};
use net::link::Link;
use net::outbox::NotQueued;
use parking_lot::{Mutex, RwLock};
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use wire::code;
use wire::redirect::{Head, Held};

use super::Redirects;
use super::ask::Request;
use super::desk::{Action, Arrival, Caller, Desk, Event, Origin, Ticket};
use super::members::Members;
use super::method::MethodTable;
use super::numbers::Numbers;
use super::outcome::{Outcome, digest, push, refusal, told};
use super::owners::Owners;
use super::pooled::{Here, Pooled, poll};
use super::run::Ask;
use crate::api::call_context::{Called, Neighbour, Within};
use crate::api::cx::Cx;
use crate::gateway::backpressure;
use crate::shared::common::Common;
use crate::shared::error::{Error, Result};
use crate::shared::fast_map::FastMap;

type Desks = Desk<Box<Job>, Outcome>;
type Todo = VecDeque<Action<Box<Job>, Outcome>>;

/// The connection of calls that this provider makes to itself.
pub(super) const HERE: Generation = Generation(0);

/// A call that is to be run.
pub(super) struct Job {
    pub from: Arc<Neighbour>,
    pub method: TypeId,
    pub within: Within,
    pub body: Bytes,
    pub ask: Ask,
    pub until: Instant,
}

/// What reaches other nodes.
pub(crate) trait Web: Send + Sync + 'static {
    /// The connection to one of them. Errors: it can't be reached now, and why.
    fn reach(&self, node: &NodeId) -> Result<Arc<Link>>;
}

/// See the module.
#[derive(Default)]
pub(crate) struct Office {
    desk: Mutex<Desks>,
    methods: OnceLock<MethodTable>,
    pub(super) numbers: Numbers,
    /// Answers that somebody here waits for.
    waiting: Waiting,
    members: ArcSwap<BTreeMap<i32, Arc<Members>>>,
    /// Told when those have changed.
    changes: watch::Sender<u64>,
    links: RwLock<FastMap<Generation, Link>>,
    /// What ends calls that run on the pool.
    stops: Mutex<FastMap<Ticket, CancellationToken>>,
    owners: OnceLock<Owners>,
    web: OnceLock<Box<dyn Web>>,
    /// This start of this provider, which calls itself.
    us: OnceLock<Option<Caller>>,
}

/// What a thread does with the actions of the desk; kept for the next step.
#[derive(Default)]
struct Room {
    actions: Vec<Action<Box<Job>, Outcome>>,
    todo: Todo,
}

thread_local! {
    static ROOM: RefCell<Room> = RefCell::default();
}

/// How much of what there is to do is done here and now.
#[derive(Debug, Clone, Copy)]
pub(super) struct Budget {
    /// When that is, if whoever has it has looked at the clock.
    pub now: Option<Mono>,
    /// Nothing is begun here after this; the pool does it.
    pub until: Mono,
    /// Answers are sent by whoever ends the batch.
    pub batch: bool,
}

impl Budget {
    pub const NOTHING: Self = Self { now: None, until: Mono::ZERO, batch: false };
}

impl Office {
    /// What others call here, once all modules are built.
    pub fn open(&self, methods: MethodTable, owners: Option<Owners>) {
        // It is opened once, by the start.
        let _ = self.methods.set(methods);
        if let Some(owners) = owners {
            let _ = self.owners.set(owners);
        }
    }

    pub(super) fn methods(&self) -> Option<&MethodTable> {
        self.methods.get()
    }

    /// What holds groups, if others may have them.
    pub(super) fn owners(&self) -> Option<&Owners> {
        self.owners.get()
    }

    /// A call on the pool is over.
    pub(super) fn no_more_stops(&self, ticket: Ticket) {
        self.stops.lock().remove(&ticket);
    }

    /// Calls that are here.
    pub fn len(&self) -> usize {
        self.desk.lock().count()
    }

    /// Who offers a module now.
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

    /// Waits for the next change of who offers what.
    pub(super) async fn changed(&self) {
        let mut changes = self.changes.subscribe();
        // The sender lives as long as this.
        let _ = changes.changed().await;
    }

    /// Other nodes can be reached by this from now on.
    #[cfg(feature = "cluster")]
    pub fn join(&self, web: impl Web) {
        // It is joined once, by the start.
        let _ = self.web.set(Box::new(web));
    }

    /// The connection to another node.
    ///
    /// Errors: it can't be reached now, and why.
    pub(super) fn reach(&self, node: &NodeId) -> Result<Arc<Link>> {
        if let Some(web) = self.web.get() {
            return web.reach(node);
        }
        let text = format!("{node} is another provider, and this one has no mesh: set provider.mesh.listen");
        Err(Error::framework(&code::SERVER_NOT_FOUND, text))
    }

    pub(super) fn is_reached(&self, redirects: &Redirects, node: &NodeId) -> bool {
        *node == redirects.common.identity.node || self.reach(node).is_ok()
    }

    /// One start of a node that calls over a connection.
    #[cfg(feature = "cluster")]
    pub(super) fn met(&self, link: &Link) -> Option<Caller> {
        let caller = self.desk.lock().caller(&link.peer.node, link.peer.epoch)?;
        self.links.write().insert(link.generation, link.clone());
        Some(caller)
    }

    #[cfg(feature = "cluster")]
    pub(super) fn left(&self, link: &Link) {
        self.links.write().remove(&link.generation);
    }

    /// A call of this provider's own.
    pub(super) fn call_here(
        &self,
        from: Arc<Neighbour>,
        head: &Head<'_>,
        request: &Request,
        until: Instant,
        at_once: bool,
    ) -> Result<Here> {
        let redirects = request.redirects.clone();
        let pending = self.waiting.begin()?;
        let (identity, origin) =
            (&redirects.common.identity, Origin { connection: HERE, call: pending.call });
        let within = Within {
            session: head.on_behalf.cloned(),
            depth: head.depth,
            chain: head.chain,
            until: Some(until),
        };
        let ask = Ask {
            place: request.place,
            module: request.module.id,
            caller: (identity.node.clone(), identity.epoch),
            once: head.once,
            digest: digest(head.method, &request.body),
            elsewhere: false,
        };
        let job = Box::new(Job { from, method: head.method, within, body: request.body.clone(), ask, until });
        let us = self.us.get_or_init(|| self.desk.lock().caller(&identity.node, identity.epoch));
        let budget = if at_once { inline(&redirects.common) } else { Budget::NOTHING };
        match *us {
            Some(caller) => self.arrived(&redirects, caller, origin, RequestId(head.request), job, budget),
            None => self.answer(
                &redirects,
                origin,
                Err(refusal(&code::STALE_EPOCH, "this start is over")),
                budget,
            ),
        }
        let timeout = Box::pin(tokio::time::sleep_until(until));
        Ok(Here { redirects, pending, timeout })
    }

    /// Takes a call in, or refuses it.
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
        let lane = method.held(job.ask.module, job.ask.place).map(|Held { module, hash }| (module, hash));
        let arrival = Arrival { origin, caller, request, digest: job.ask.digest, lane, job };
        self.step(redirects, Event::Arrived(arrival), budget);
    }

    /// Lets something happen at the desk, and does what comes of it.
    pub(super) fn step(&self, redirects: &Arc<Redirects>, event: Event<Box<Job>, Outcome>, budget: Budget) {
        let mut room = ROOM.take();
        self.desk_step(redirects, event, budget, &mut room);
        while let Some(action) = room.todo.pop_front() {
            match action {
                Action::Run { ticket, job } => {
                    if let Some(result) = self.run(redirects, ticket, job, budget) {
                        self.desk_step(redirects, Event::Ended { ticket, result }, budget, &mut room);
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
        ROOM.set(room);
    }

    fn desk_step(
        &self,
        redirects: &Redirects,
        event: Event<Box<Job>, Outcome>,
        budget: Budget,
        room: &mut Room,
    ) {
        let now = budget.now.unwrap_or_else(|| redirects.common.clock.now());
        self.desk.lock().step(now, event, &mut room.actions);
        room.todo.extend(room.actions.drain(..));
    }

    /// Runs a call; its result, if it is there at once. What does not end at once goes to the pool.
    fn run(
        &self,
        redirects: &Arc<Redirects>,
        ticket: Ticket,
        job: Box<Job>,
        budget: Budget,
    ) -> Option<Outcome> {
        let Some(entry) = self.methods().and_then(|methods| methods.get(job.method)) else {
            return Some(Err(refusal(&code::METHOD_NOT_FOUND, "it was here before")));
        };
        redirects.common.meters.calls_served.add(1);
        let owned = entry.method.owned(job.ask.module, job.ask.place);
        let held = self.owners.get().is_some();
        let owned = owned.filter(|_| held);
        let hold = owned.and_then(|place| self.owners.get()?.try_hold(place));
        let waits = owned.filter(|_| hold.is_none());
        let (until, method) = (job.until, entry.method.name);
        let mut within = job.within;
        if let Some(held) = entry.method.held(job.ask.module, job.ask.place) {
            within.chain = within.chain.with(held);
        }
        let cx = Cx::of_call(Arc::new(Called { from: job.from, within }));
        let mut running = match (entry.start)(cx, &job.body, job.ask) {
            Ok(running) => running,
            Err(error) => return Some(Err(told(&redirects.common, method, &error))),
        };
        if waits.is_none() && budget.now.unwrap_or_else(|| redirects.common.clock.now()) < budget.until {
            let polled =
                poll(&redirects.common, method, &mut running, &mut Context::from_waker(Waker::noop()));
            if let Poll::Ready(result) = polled {
                return Some(result.map_err(|error| told(&redirects.common, method, &error)));
            }
        }
        let stop = CancellationToken::new();
        self.stops.lock().insert(ticket, stop.clone());
        if self.desk.lock().is_unwanted(ticket) {
            // It was given up before there was anything to stop.
            stop.cancel();
        }
        let pooled = Pooled { ticket, method, running, hold, waits, until, stop };
        redirects.common.spawn(pooled.run(redirects.clone()));
        None
    }

    fn answer(&self, redirects: &Arc<Redirects>, origin: Origin, outcome: Outcome, budget: Budget) {
        if origin.connection == HERE {
            // Nobody waits for a call that was given up.
            self.waiting.answer(origin.call, outcome.map_err(CallError::Refused));
            return;
        }
        let Some(link) = self.links.read().get(&origin.connection).cloned() else {
            redirects.common.meters.calls_unheard.add(1);
            return;
        };
        match push(&link, origin.call, &outcome) {
            Ok(()) if budget.batch => {}
            Ok(()) => link.outbox.wake(),
            Err(NotQueued::Closed) => redirects.common.meters.calls_unheard.add(1),
            Err(NotQueued::Full { .. }) => {
                let there = redirects.clone();
                redirects.common.spawn(async move {
                    let sent = backpressure::retry(&link.outbox, || push(&link, origin.call, &outcome)).await;
                    link.outbox.wake();
                    sent.unwrap_or_else(|_| there.common.meters.calls_unheard.add(1));
                });
            }
        }
    }
}

/// What may be done at once for a call that begins here.
fn inline(common: &Common) -> Budget {
    Budget { now: None, until: common.clock.now() + Span::micros(200), batch: false }
}
