//! Client for a global cache in another process: one reconnecting connection and the session on it.
//!
//! The [`Client`] and the record cache refer to each other, so call `new`, create the cache, then call
//! `start` with the listener. Until then, and whenever there is no session, messages are dropped and counted.

mod codec;
mod connection;
mod discovery;
mod exit_report;
mod groups;
mod guard;
mod login;
mod session_task;
mod storage_check;

use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use base::{Epoch, Fence, Mono, NodeId, Span};
use bytes::Bytes;
use net::InOrder;
use net::Security;
use net::hello::{LocalIdentity, Role};
use net::link::Link;
use net::outbox::Outbox;
use node::lock::{Mutex, RwLock};
use node::{Clock, Directory, Placement};
use storage::{Backend, StoreId};
use tokio::sync::{Notify, oneshot, watch};
use tokio_util::sync::CancellationToken;
use wire::cache::KEY_BYTES_MAX;

use super::{Arbiter, ArbiterListener, ToArbiter};
pub use discovery::groups;
pub use exit_report::report_exit;
pub use groups::Groups;
use groups::Shards;
use guard::{Guard, GuardedBackend};
use session_task::SessionTask;

use crate::lock_order;

/// The addresses of the global cache.
#[derive(Debug, Clone)]
pub enum Addresses {
    /// A fixed list, tried in rotation.
    Listed(Vec<String>),
    /// A list from the service manager, tried in rotation. Empty until one is known.
    Watched(watch::Receiver<Vec<String>>),
}

/// Client configuration.
#[derive(Debug, Clone)]
pub struct Env {
    pub cluster: String,
    pub node: NodeId,
    /// This node's epoch, assigned by the service manager.
    pub epoch: Epoch,
    /// Mutual authentication between the node and the global cache.
    pub security: Security,
    /// The clock, shared with the record cache.
    pub clock: Clock,
    /// Storages that only this process can open, by backend name.
    pub storages: Vec<(String, StoreId)>,
    pub place: Addresses,
}

/// Connection and session status.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Status {
    /// Whether the client is connected and logged in.
    pub connected: bool,
    /// The current session, connected or not.
    pub fence: Option<Fence>,
    /// Remaining lease time during which commits are allowed.
    pub left: Span,
    /// Messages dropped before sending. The record cache resends them.
    pub words_dropped: u64,
    /// Error code of the last rejected login or server-side close.
    pub refused: Option<i32>,
    /// Whether a newer instance of this node has superseded this one.
    pub outlived: bool,
}

/// A client of a remote global cache.
#[derive(Debug)]
pub struct Client {
    shared: Arc<Shared>,
    env: Mutex<Option<Env>>,
    groups: Mutex<Option<watch::Receiver<Arc<Groups>>>>,
    ended: Mutex<Option<oneshot::Receiver<()>>>,
}

/// State shared between callers and the session task.
#[derive(Debug)]
struct Shared {
    clock: Clock,
    /// The logged-in connection.
    inside: RwLock<Option<Link>, { lock_order::CACHE_SESSION }>,
    shards: Shards,
    shown: Mutex<(Option<Fence>, Mono)>,
    words_dropped: AtomicU64,
    refused: Mutex<Option<i32>>,
    /// The session that the storage has fenced out.
    abandoned: Mutex<Option<Fence>>,
    guard: OnceLock<Arc<Guard>>,
    /// Whether the global cache was last seen in its grace period, and when that ends at the latest.
    warming: AtomicBool,
    opens: Mutex<Mono>,
    changed: Notify,
    leaving: CancellationToken,
    outlived: CancellationToken,
    /// Cancelled on drop without a logout. The global cache evicts the session when its lease expires.
    stop: CancellationToken,
}

impl Client {
    pub fn new(env: Env) -> Self {
        let shared = Shared {
            clock: env.clock,
            inside: RwLock::new(None),
            shards: Shards::default(),
            shown: Mutex::new((None, Mono::ZERO)),
            words_dropped: AtomicU64::new(0),
            refused: Mutex::new(None),
            abandoned: Mutex::new(None),
            guard: OnceLock::new(),
            warming: AtomicBool::new(false),
            opens: Mutex::new(Mono::ZERO),
            changed: Notify::new(),
            leaving: CancellationToken::new(),
            outlived: CancellationToken::new(),
            stop: CancellationToken::new(),
        };
        let (env, groups, ended) = (Mutex::new(Some(env)), Mutex::default(), Mutex::default());
        Self { shared: Arc::new(shared), env, groups, ended }
    }

    /// Enables sharding; [`Env::place`] is the first shard. Call this before starting.
    pub fn with_groups(self, groups: watch::Receiver<Arc<Groups>>) -> Self {
        *self.groups.lock() = Some(groups);
        self
    }

    /// Returns the backend to give to the database. It acknowledges no write until the global cache has confirmed
    /// that `backend` is the cluster's storage and not a copy of it; see [`diverged`](Self::diverged). A global
    /// cache whose epoch is too low for the storage is asked to raise it. Call this once, before starting.
    pub fn guard_storage(&self, backend: Arc<dyn Backend>, service_manager: &Directory) -> Arc<dyn Backend> {
        let guard = self.shared.guard.get_or_init(|| Arc::new(Guard::new(&backend, service_manager.clone())));
        Arc::new(GuardedBackend { inner: backend, guard: guard.clone() })
    }

    /// Waits until the storage is found to be a diverged copy, and returns the evidence.
    pub async fn diverged(&self) -> String {
        if let Some(guard) = self.shared.guard.get()
            && let Ok(state) =
                guard.state.subscribe().wait_for(|state| state.diverged.is_some()).in_order().await
        {
            return state.diverged.clone().unwrap_or_default();
        }
        std::future::pending().await
    }

    /// Returns why a session cannot load records yet: the grace period, or the storage check.
    pub fn unavailable(&self) -> Option<String> {
        let shared = &self.shared;
        let state = shared.guard.get().map(|guard| guard.state.borrow().clone());
        if let Some(error) = state.as_ref().and_then(|state| state.error.as_ref()) {
            return Some(error.to_string());
        }
        if shared.warming.load(Ordering::Acquire) && shared.clock.now() < *shared.opens.lock() {
            return Some("the global cache is in its grace period after a start".to_owned());
        }
        state.filter(|state| !state.is_admitted()).map(|_| "the storage has not passed its check".to_owned())
    }

    /// Starts connecting, on a dedicated thread.
    ///
    /// # Errors
    ///
    /// Fails if the thread cannot be spawned or the client is already started.
    pub fn start(&self, listener: Arc<dyn ArbiterListener>) -> io::Result<()> {
        self.begin(Placement::current(), listener)
    }

    /// As [`start`](Self::start), on the caller's current-thread runtime, inside its `LocalSet`.
    pub fn start_here(&self, listener: Arc<dyn ArbiterListener>) -> io::Result<()> {
        self.begin(Placement::Here, listener)
    }

    fn begin(&self, placement: Placement, listener: Arc<dyn ArbiterListener>) -> io::Result<()> {
        let env = self
            .env
            .lock()
            .take()
            .ok_or_else(|| io::Error::other("the global-cache client is already started"))?;
        let Env { cluster, node, epoch, security, storages, place: addresses, .. } = env;
        let identity = LocalIdentity { cluster, node, role: Role::Provider, epoch, worker: 0 };
        let shared = self.shared.clone();
        let groups = self.groups.lock().take();
        let work =
            move || SessionTask::new(shared, listener, identity, security, storages).run(addresses, groups);
        let (done, ended) = oneshot::channel();
        let after = |()| {
            // The receiver is gone if the client was dropped.
            let _ = done.send(());
        };
        placement.run_watched("arbiter-client", node::watchdog::Runs::Framework, work, after)?;
        *self.ended.lock() = Some(ended);
        Ok(())
    }

    /// Logs out, which makes all held records available to others at once. Call it after all writes are
    /// flushed. Returns when the global cache acknowledges or the request times out.
    pub async fn leave(&self) {
        self.shared.leaving.cancel();
        let ended = self.ended.lock().take();
        if let Some(ended) = ended
            && ended.await.is_err()
        {
            tracing::error!("global-cache session task panicked");
        }
    }

    /// Waits until a newer instance of this node supersedes this one.
    pub async fn outlived(&self) {
        self.shared.outlived.cancelled().await;
    }

    pub fn status(&self) -> Status {
        let (fence, until) = *self.shared.shown.lock();
        Status {
            connected: self.shared.inside.read().is_some(),
            fence,
            left: until.since(self.shared.clock.now()),
            words_dropped: self.shared.words_dropped.load(Ordering::Relaxed),
            refused: *self.shared.refused.lock(),
            outlived: self.shared.outlived.is_cancelled(),
        }
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        self.shared.stop.cancel();
    }
}

impl Arbiter for Client {
    fn say(&self, messages: &mut Vec<ToArbiter>) {
        let sized = |message: &ToArbiter| !matches!(message, ToArbiter::Ask { key, .. } if !(1..=KEY_BYTES_MAX).contains(&key.len()));
        let said = messages.len();
        messages.retain(sized);
        self.shared.dropped("key", said - messages.len());
        self.shared.route(messages, &[]);
    }

    fn queue_with_value(&self, reduced: ToArbiter, value: Bytes) {
        self.shared.route(&mut vec![reduced], &value);
    }

    fn send(&self) {
        self.shared.flush(Outbox::flush);
    }

    fn send_soon(&self) {
        self.shared.flush(Outbox::flush_after_turn);
    }

    fn abandon(&self) {
        let fence = self.shared.shown.lock().0;
        *self.shared.abandoned.lock() = fence;
        self.shared.changed.notify_one();
    }
}

impl Shared {
    /// Queues each message for its shard. See [`codec::push`] for `value`.
    fn route(&self, messages: &mut Vec<ToArbiter>, value: &[u8]) {
        let inside = self.inside.read();
        let inside = inside.as_ref();
        if !self.shards.is_sharded() {
            return self.say(inside, messages, value);
        }
        self.shards.split(messages, |link, messages| self.say(link.or(inside), messages, value));
    }

    fn say(&self, link: Option<&Link>, messages: &mut Vec<ToArbiter>, value: &[u8]) {
        let Some(link) = link else {
            self.dropped("no_session", messages.len());
            return messages.clear();
        };
        let said = messages.len();
        if codec::push(link, messages, value).is_err() {
            // It is unknown which messages got through; the next connection resends all of them.
            self.dropped("slow", said);
            link.outbox.abandon();
        }
    }

    fn flush(&self, flush: fn(&Outbox)) {
        if let Some(link) = &*self.inside.read() {
            flush(&link.outbox);
        }
        self.shards.flush(flush);
    }

    fn dropped(&self, cause: &'static str, messages: usize) {
        self.words_dropped.fetch_add(messages as u64, Ordering::Relaxed);
        lost(cause, messages);
    }
}

fn lost(cause: &'static str, messages: usize) {
    if messages > 0 {
        metrics::counter!("linkstead_tables_arbiter_words_dropped_total", "cause" => cause)
            .increment(messages as u64);
    }
}
