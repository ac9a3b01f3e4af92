//! A worker's shared state: the router and the sending halves of its connections.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::task::{Context, Waker};

use arc_swap::ArcSwapOption;
use base::{Generation, LinkSid, ModuleId, Mono};
use bytes::Bytes;
use net::Outbox;
use net::inbox::SharedScratch;
use net::link::Link;
use net::shortcuts::{Shortcut, Shortcuts};
use node::ticker::Ticker;
use node::trace::Sampler;
use tokio::sync::Notify;
use tokio::task::coop;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use wire::code;

use super::bursts::Bursts;
use super::trace::PendingTraces;
use super::{Options, Settings, Shared, Transport};
use crate::admission::Admission;
use crate::auth::{AuthResult, Authenticator};
use crate::counters::Counters;
use crate::login_queue::SharedLoginQueue;
use crate::router::{
    Action, Bounds, Event, Found, Guard, ProviderRef, Router, SessionSelector, Summary, give_back_room, slot,
};

/// One worker. Its tasks hold it by `Rc` and borrow the state only between awaits.
pub struct Worker {
    pub settings: Settings,
    pub options: Options,
    pub scratch: SharedScratch,
    /// Cancelled when the worker stops, which aborts pending handshakes.
    pub closing: CancellationToken,
    /// Connections between accept and session. Bounded by admission control.
    entering: Cell<usize>,
    zero: Instant,
    /// Every access to the state wakes it.
    pub ticker: Ticker,
    pub shortcuts: Shortcuts,
    /// The modules at the service manager, and the list that the router has.
    registered: Arc<ArcSwapOption<BTreeSet<ModuleId>>>,
    applied: RefCell<Option<Arc<BTreeSet<ModuleId>>>>,
    state: RefCell<State>,
}

/// Counts a pending handshake until dropped.
pub struct Entering<'a>(&'a Cell<usize>);

impl Drop for Entering<'_> {
    fn drop(&mut self) {
        self.0.set(self.0.get() - 1);
    }
}

/// A client's sending half.
pub struct Client {
    pub sid: LinkSid,
    pub outbox: Outbox,
    /// Notified when linkd ends the session.
    pub ended: Rc<Notify>,
    /// Its admission slot.
    pub admission: Admission,
    pub transport: Transport,
    /// Has bytes that this batch has not flushed yet.
    pub touched: bool,
    /// `None` unless a sampled request awaits its reply.
    pub traces: Option<Box<PendingTraces>>,
}

/// A provider's connection.
pub struct Provider {
    pub conn: Generation,
    pub link: Link,
    /// Load shedding for this provider.
    pub guard: Guard,
    /// The number of its Announce call, whose reply lists this linkd's features.
    pub announce_call: Option<u64>,
    /// A provider in this process takes the inputs of its matches without a wake-up.
    pub shortcut: Option<Shortcut>,
    pub touched: bool,
}

/// Everything that tasks of the worker share.
pub struct State {
    pub router: Router,
    /// Indexed by [`slot`] of the sid.
    pub clients: Vec<Option<Client>>,
    /// Clients whose session has ended but whose final frames are still queued. Their slots may have been
    /// reused.
    pub ending: BTreeMap<LinkSid, Client>,
    /// Indexed by [`ProviderRef::slot`].
    pub providers: Vec<Option<Provider>>,
    pub actions: Vec<Action>,
    pub touched_clients: Vec<LinkSid>,
    pub touched_providers: Vec<u32>,
    /// Clients whose outbox refused a frame.
    pub slow: Vec<LinkSid>,
    pub bursts: Bursts,
    /// The frames of broadcasts in progress.
    pub kept: BTreeMap<u64, Bytes>,
    /// Notified while a broadcast has batches left.
    pub fan: Rc<Notify>,
    pub bounds: Bounds,
    pub sampler: Sampler,
    pub counters: Arc<Counters>,
    /// Authenticates logins.
    pub gate: Arc<Authenticator>,
    /// Authentication results produced while performing the router's actions.
    pub judged: Vec<(LinkSid, AuthResult)>,
    /// For delivering asynchronous authentication results.
    pub worker: Weak<Worker>,
    pub(super) login_queue: Option<Arc<SharedLoginQueue>>,
    /// A task polls the login queue.
    pub polls_login_queue: bool,
}

impl Worker {
    pub fn new(settings: Settings, options: Options, counters: Arc<Counters>, shared: &Shared) -> Rc<Self> {
        Rc::new_cyclic(|worker| {
            let state = State::new(&settings, &options, counters, shared.gate.clone(), worker.clone());
            let (scratch, zero) = (SharedScratch::default(), Instant::now());
            let (closing, entering) = (CancellationToken::new(), Cell::new(0));
            Self {
                settings,
                options,
                scratch,
                closing,
                entering,
                zero,
                ticker: Ticker::default(),
                shortcuts: shared.shortcuts.clone(),
                registered: shared.registered.clone(),
                applied: RefCell::default(),
                state: RefCell::new(state),
            }
        })
    }

    pub fn now(&self) -> Mono {
        Mono(u64::try_from(self.zero.elapsed().as_micros()).unwrap_or(u64::MAX))
    }

    /// Lends the state to a closure that must not await.
    pub fn with<R>(&self, f: impl FnOnce(&mut State) -> R) -> R {
        if self.ticker.wake() {
            // The list may have changed while no tick ran.
            self.apply_registered();
        }
        f(&mut self.state.borrow_mut())
    }

    /// Passes the registered modules to the router, if they have changed.
    #[cold]
    pub fn apply_registered(&self) {
        let modules = self.registered.load_full();
        let before = self.applied.replace(modules.clone());
        if modules.as_ref().map(Arc::as_ptr) != before.as_ref().map(Arc::as_ptr) {
            self.step(Event::Registered { modules });
        }
    }

    /// Counts a connection that is not a session yet, until the guard is dropped.
    pub fn entering(&self) -> Entering<'_> {
        self.entering.set(self.entering.get() + 1);
        Entering(&self.entering)
    }

    /// One event that brings no bytes of its own, performed and flushed.
    pub fn step(&self, event: Event<'_>) {
        let now = self.now();
        self.with(|state| {
            state.step(now, event, &[]);
            state.flush();
        });
    }

    /// Which of the linkd's workers this is.
    pub fn index(&self) -> usize {
        self.settings.rules.worker.into()
    }

    pub fn sessions(&self) -> usize {
        self.with(|state| state.router.sessions())
    }

    pub(super) fn publish_refusals(&self) {
        if let Some(snapshot) = self.options.refusals.get(self.index()) {
            snapshot.store(Arc::new(self.with(|state| state.router.refusals())));
        }
    }

    pub fn summary(&self) -> Summary {
        self.with(|state| state.router.summary())
    }

    pub fn lookup(&self, who: &SessionSelector) -> Vec<Found> {
        self.with(|state| state.router.lookup(who))
    }

    /// Returns whether every client is gone and its final frames are written.
    pub fn is_empty(&self) -> bool {
        self.entering.get() == 0
            && self.with(|state| state.ending.is_empty() && state.clients.iter().all(Option::is_none))
    }

    /// Sends every provider a goodbye before the worker exits.
    pub fn part(&self) {
        self.with(|state| {
            for provider in state.providers.iter_mut().filter_map(Option::take) {
                provider.link.goodbye(&code::SHUTTING_DOWN, "this linkd stops");
            }
        });
    }
}

impl State {
    fn new(
        settings: &Settings,
        options: &Options,
        counters: Arc<Counters>,
        gate: Arc<Authenticator>,
        worker: Weak<Worker>,
    ) -> Self {
        let mut router = Router::new(settings.rules.clone());
        router.auth_alias = options.auth_alias;
        if options.login_queue.is_some() {
            router.enable_login_queue();
        }
        Self {
            router,
            clients: Vec::new(),
            ending: BTreeMap::new(),
            providers: Vec::new(),
            actions: Vec::new(),
            touched_clients: Vec::new(),
            touched_providers: Vec::new(),
            slow: Vec::new(),
            bursts: Bursts::new(
                settings.out_bytes_max,
                options.out_burst_bytes_max,
                options.out_burst_total_bytes_max,
            ),
            kept: BTreeMap::new(),
            fan: Rc::default(),
            bounds: settings.bounds,
            sampler: Sampler::default(),
            counters,
            gate,
            judged: Vec::new(),
            worker,
            login_queue: options.login_queue.clone(),
            polls_login_queue: false,
        }
    }

    /// Runs one event through the router and performs its actions. `bytes` is the current frame: a client's
    /// payload for Dispatch, a whole frame for Forward.
    pub fn step(&mut self, now: Mono, event: Event<'_>, bytes: &[u8]) {
        let mut actions = std::mem::take(&mut self.actions);
        self.router.step(now, event, &mut actions);
        for action in actions.drain(..) {
            self.perform(action, bytes);
        }
        self.actions = actions;
        if self.router.has_session_actions() {
            self.perform_session_actions(now);
        }
        while let Some(sid) = self.slow.pop() {
            self.step(now, Event::ClientViolation { sid, code: &code::SLOW_READER }, &[]);
        }
        if self.router.fans_out() {
            self.fan.notify_one();
        }
        self.deliver_auth_results(now);
    }

    /// Passes immediate authentication results to the router.
    pub fn deliver_auth_results(&mut self, now: Mono) {
        while let Some((sid, result)) = self.judged.pop() {
            self.step(now, Event::Authenticated { sid, result }, &[]);
        }
    }

    pub fn client(&mut self, sid: LinkSid) -> Option<&mut Client> {
        self.clients.get_mut(slot(sid))?.as_mut().filter(|client| client.sid == sid)
    }

    pub fn provider(&mut self, to: ProviderRef) -> Option<&mut Provider> {
        self.providers.get_mut(to.slot as usize)?.as_mut().filter(|provider| provider.conn == to.conn)
    }

    pub fn add_client(&mut self, client: Client) {
        let index = slot(client.sid);
        if self.clients.len() <= index {
            self.clients.resize_with(index + 1, || None);
        }
        self.counters.opened(client.transport);
        debug_assert!(self.clients[index].is_none());
        self.clients[index] = Some(client);
    }

    /// Frees the slot of an ended session. Its connection stays open until the final frames are written.
    pub fn end_client(&mut self, sid: LinkSid) -> Option<&Client> {
        self.client(sid)?;
        let client = self.clients.get_mut(slot(sid))?.take()?;
        // Trim trailing free slots, as the router does.
        while self.clients.pop_if(|client| client.is_none()).is_some() {}
        give_back_room(&mut self.clients);
        Some(self.ending.entry(sid).or_insert(client))
    }

    /// The connection of exactly this sid is gone.
    pub fn remove_client(&mut self, sid: LinkSid) {
        self.end_client(sid);
        self.bursts.remove(sid);
        if let Some(client) = self.ending.remove(&sid) {
            self.counters.ended(client.transport);
        }
    }

    pub fn add_provider(&mut self, at: ProviderRef, link: Link) {
        let index = at.slot as usize;
        if self.providers.len() <= index {
            self.providers.resize_with(index + 1, || None);
        }
        self.providers[index] = Some(Provider {
            conn: at.conn,
            link,
            guard: Guard::default(),
            announce_call: None,
            shortcut: None,
            touched: false,
        });
    }

    /// Removes exactly this connection, wherever it is.
    pub fn remove_provider(&mut self, conn: Generation) -> Option<Provider> {
        self.providers.iter_mut().find(|p| p.as_ref().is_some_and(|p| p.conn == conn))?.take()
    }

    /// Flushes this batch: to clients immediately, to providers after the other ready readers have added
    /// their frames.
    pub fn flush(&mut self) {
        while let Some(sid) = self.touched_clients.pop() {
            if let Some(client) = self.client(sid) {
                client.touched = false;
                flush_now(&client.outbox);
            }
        }
        while let Some(slot) = self.touched_providers.pop() {
            if let Some(provider) = self.providers.get_mut(slot as usize).and_then(Option::as_mut) {
                provider.touched = false;
                provider.link.outbox.flush_or_wake();
            }
        }
    }
}

/// Writes even if this task has used up tokio's budget of 128 operations. The socket would appear full, and each
/// further client of the batch would need two turns of its own task, while the provider's link is not read.
fn flush_now(outbox: &Outbox) {
    if coop::has_budget_remaining() {
        return outbox.flush();
    }
    let flush = pin!(coop::unconstrained(async { outbox.flush() }));
    // It has no await, so one poll completes it.
    let _ = flush.poll(&mut Context::from_waker(Waker::noop()));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn large_batch_is_written_without_other_tasks() {
        let (near, _far) = tokio::io::duplex(1_000);
        let outbox = Outbox::new(near, 1_000, 0);
        for _ in 0..1_000 {
            outbox.push(1, |out| out.extend_from_slice(b"x")).unwrap();
            flush_now(&outbox);
        }
        assert_eq!(outbox.written(), 1_000);
    }
}
