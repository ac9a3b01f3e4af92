//! The I/O shell of the global cache: one thread runs the core and the provider connections. Messages are
//! handled as they are read, and responses are flushed after each read.

mod conn;
mod groups;
mod hub;
mod lead;
mod pending;
mod query;
pub mod saved_state;
mod stats;
mod storage_check;

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::rc::Rc;
use std::time::Duration;

use base::{Epoch, Mono, NodeId, Span};
use consensus::{Group, KvState};
use net::admission::HandshakeLimit;
use net::hello::{LocalIdentity, Role};
use net::{Network, Security};
use node::config::BadSetting;
use node::ops::Readiness;
use node::{Clock, Directory, Placement, Service};
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::sync::CancellationToken;

use crate::config::{Config, Mode, RAFT_PORT};
use crate::lock_manager::{Arbiter, Status};
use crate::slots::{EXTRA_GROUP, Slots};
use groups::{MoveRequest, ShardAddresses, ShardClients};
pub use groups::{Moved, NotMoved};
use hub::Hub;
pub use hub::takes_value;
use lead::LeaderState;
pub use pending::needs_the_lead;
pub use query::{Lock, NoAnswer, Record};
use query::{QUERIES_MAX, Query};
use stats::Metrics;
use wire::code;

/// The name under which the global cache registers with the service manager.
pub const SERVICE: &str = "arbiter";
/// The check interval of leases and waiting requests.
const TICK: Duration = Duration::from_millis(50);
/// The same while no request waits and no lease is about to expire. Any message ends it.
const IDLE_TICK: Duration = Duration::from_secs(2);
/// Backoff after an accept error.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(50);

/// The node's identity and security settings.
#[derive(Debug, Clone)]
pub struct Env {
    pub cluster: String,
    pub node: NodeId,
    /// This incarnation's epoch, issued by the service manager.
    pub epoch: Epoch,
    /// How providers authenticate.
    pub security: Security,
}

/// Why the global cache failed to start. Nothing is left open.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error("{}", .0.iter().map(BadSetting::to_string).collect::<Vec<_>>().join("\n"))]
    Config(Vec<BadSetting>),
    #[error("global_cache.listen: {0}")]
    Listen(io::Error),
    #[error("failed to spawn the global cache thread: {0}")]
    Thread(io::Error),
    #[error("global_cache.raft: {0}")]
    Group(#[from] consensus::StartError),
}

/// A running global cache node.
#[derive(Debug)]
pub struct Server {
    pub addr: SocketAddr,
    pub epoch: Epoch,
    status: watch::Receiver<Status>,
    /// The clock and the end of the grace period.
    opens: (Clock, Mono),
    queries: mpsc::Sender<Query>,
    /// The member addresses of all shards, supplied from outside.
    addresses: watch::Sender<ShardAddresses>,
    slots: watch::Receiver<Option<Slots>>,
    /// `None` in memory mode.
    group: Option<Group<KvState>>,
    stop: CancellationToken,
    /// Cancelled when the server has ended, for any reason.
    over: CancellationToken,
    ended: Mutex<Option<oneshot::Receiver<()>>>,
}

/// Starts the global cache on its own thread.
pub async fn start(config: &Config, env: Env) -> Result<Server, StartError> {
    start_boxed(config, env).await
}

/// Boxed and never inlined, so that the server is compiled once, in this crate and with its optimisation level.
#[inline(never)]
fn start_boxed(
    config: &Config,
    env: Env,
) -> Pin<Box<dyn Future<Output = Result<Server, StartError>> + Send + '_>> {
    Box::pin(begin(Placement::current(), config, env))
}

async fn begin(home: Placement, config: &Config, env: Env) -> Result<Server, StartError> {
    config.check().map_err(StartError::Config)?;
    if !env.security.may_listen(config.listen) {
        let why = "providers must authenticate on a non-loopback address; give this node certificates";
        return Err(StartError::Config(vec![BadSetting::new("global_cache", "listen", why)]));
    }
    let group = match config.mode {
        Mode::Memory => None,
        Mode::Raft => Some(join(home, config, &env).await?),
    };
    let ((shown, status), stop) = (watch::channel(Status::default()), CancellationToken::new());
    let ((bound, at), (done, ended)) = (oneshot::channel(), oneshot::channel());
    let (queries, asked) = mpsc::channel(QUERIES_MAX);
    let ((addresses, known), (has, slots)) = (watch::channel(ShardAddresses::new()), watch::channel(None));
    let (node, epoch, config) = (env.node.clone(), env.epoch, config.clone());
    let (clock, over) = (Clock::start(), CancellationToken::new());
    let parts =
        Parts { clock, bound, shown, asked, addresses: known, has, group: group.clone(), stop: stop.clone() };
    let ending = over.clone().drop_guard();
    let work = move || run(config, env, parts);
    let after = move |()| {
        drop(ending);
        // The receiver is gone if the server was dropped without a stop.
        let _ = done.send(());
    };
    home.run_watched("arbiter", node::watchdog::Runs::Framework, work, after).map_err(StartError::Thread)?;
    let gone = || io::Error::other("the server thread has exited");
    let (addr, opens) = at.await.unwrap_or_else(|_| Err(gone())).map_err(StartError::Listen)?;
    tracing::info!(%node, %epoch, %addr, "global cache listening");
    let ended = Mutex::new(Some(ended));
    let opens = (clock, opens);
    Ok(Server { addr, epoch, status, opens, queries, addresses, slots, group, stop, over, ended })
}

/// Starts this node's Raft member.
async fn join(home: Placement, config: &Config, env: &Env) -> Result<Group<KvState>, StartError> {
    let service = consensus::Service {
        group: config.group.clone(),
        port: RAFT_PORT,
        role: Role::Arbiter,
        cluster: env.cluster.clone(),
        node: env.node.clone(),
        security: env.security.clone(),
    };
    Ok(consensus::join(home, config.raft.clone(), service).await?)
}

impl Server {
    /// The core's statistics, at most 50 ms old.
    pub fn status(&self) -> Status {
        *self.status.borrow()
    }

    /// Subscribes to the statistics.
    pub fn statuses(&self) -> watch::Receiver<Status> {
        self.status.clone()
    }

    /// Registers with the service manager, so that providers find this node, and discovers other shards.
    /// Every Raft member registers; followers redirect to the leader. Needs a runtime.
    pub fn announce(&self, service_manager: &Directory) {
        let address = service_manager.reachable(self.addr);
        let group = self.group.as_ref().map(|group| group.status().group);
        let extra = group.iter().map(|group| (EXTRA_GROUP.to_owned(), group.clone())).collect();
        service_manager.register(vec![Service {
            name: SERVICE.into(),
            address,
            extra,
            ..Service::default()
        }]);
        if let Some(group) = group {
            let (addresses, slots) = (self.addresses.clone(), self.slots.clone());
            tokio::spawn(groups::meet(service_manager.clone(), group, addresses, slots));
        }
    }

    /// In Raft mode, makes the node ready only while its member has caught up. Needs a runtime.
    pub fn show_readiness_in(&self, readiness: &Readiness) {
        if let Some(group) = &self.group {
            group.show_readiness_in(readiness.clone());
        }
    }

    /// Sets the other shards' addresses, for use without a service manager.
    pub fn meet(&self, addresses: ShardAddresses) {
        self.addresses.send_replace(addresses);
    }

    /// Subscribes to this shard's slots, which are `None` on a follower.
    pub fn slots(&self) -> watch::Receiver<Option<Slots>> {
        self.slots.clone()
    }

    /// Moves slots to another shard, one at a time. Each is briefly unavailable: its acquires are denied with
    /// MOVED and retried. Dropping the future does not cancel the move.
    pub async fn move_slots(&self, slots: &Slots, to: &str) -> Result<Moved, NotMoved> {
        if self.group.is_none() {
            return Err(NotMoved::Alone);
        }
        let (slots, to) = (slots.0.keys().copied().collect(), to.to_owned());
        let (answer, answered) = oneshot::channel();
        let order = Query::Move(MoveRequest { slots, to, answer });
        self.queries.try_send(order).map_err(|_| NotMoved::Busy)?;
        answered.await.unwrap_or(Err(NotMoved::Ended))
    }

    /// The Raft group, or `None` in memory mode.
    pub fn group(&self) -> Option<&Group<KvState>> {
        self.group.as_ref()
    }

    /// Returns when the server has ended, whether by a stop or a fatal error such as a failed disk.
    pub async fn over(&self) {
        self.over.cancelled().await;
    }

    /// The remaining grace period.
    pub fn opens_after(&self) -> Span {
        let (clock, opens) = &self.opens;
        opens.since(clock.now())
    }

    /// The most contended records, at most [`Lock::COUNT_MAX`].
    pub async fn locks(&self, most: usize) -> Result<Vec<Lock>, NoAnswer> {
        let most = most.min(Lock::COUNT_MAX);
        self.ask(|answer| Query::Locks { most, answer }).await
    }

    /// Returns a record's holders and waiters.
    pub async fn record(&self, key: Vec<u8>) -> Result<Record, NoAnswer> {
        self.ask(|answer| Query::Record { key, answer }).await
    }

    async fn ask<T>(&self, query: impl FnOnce(oneshot::Sender<T>) -> Query) -> Result<T, NoAnswer> {
        let (answer, answered) = oneshot::channel();
        self.queries.try_send(query(answer)).map_err(|error| match error {
            mpsc::error::TrySendError::Full(_) => NoAnswer::Full,
            mpsc::error::TrySendError::Closed(_) => NoAnswer::Stopping,
        })?;
        answered.await.map_err(|_| NoAnswer::Stopping)
    }

    /// Disconnects all providers and stops. They reassert their grants after the next start.
    pub async fn stop(&self) {
        self.stop.cancel();
        let ended = self.ended.lock().take();
        if let Some(ended) = ended
            && ended.await.is_err()
        {
            tracing::error!("the global cache thread panicked");
        }
        if let Some(group) = &self.group {
            group.stop().await;
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

/// State shared by the server thread and its handle.
struct Parts {
    clock: Clock,
    /// Receives the bound address and the end of the grace period.
    bound: oneshot::Sender<io::Result<(SocketAddr, Mono)>>,
    shown: watch::Sender<Status>,
    asked: mpsc::Receiver<Query>,
    addresses: watch::Receiver<ShardAddresses>,
    has: watch::Sender<Option<Slots>>,
    group: Option<Group<KvState>>,
    stop: CancellationToken,
}

async fn run(config: Config, env: Env, parts: Parts) {
    let Parts { clock, bound, shown, mut asked, addresses, has, group, stop } = parts;
    let listening =
        Network::listen(config.listen).and_then(|listener| Ok((listener.local_addr()?, listener)));
    let (addr, listener) = match listening {
        Ok(listening) => listening,
        // Report the error to the caller.
        Err(error) => return drop(bound.send(Err(error))),
    };
    let Env { cluster, node, epoch, security } = env;
    let (opens, state) = match &group {
        None => {
            let core = Arbiter::new(config.settings(epoch), clock.now());
            let opens = core.opens();
            (opens, LeaderState::serving(Rc::new(Hub::new(core, clock, config.terms(), false))))
        }
        Some(_) => (clock.now(), LeaderState::default()),
    };
    let ours = LocalIdentity { cluster, node, role: Role::Arbiter, epoch, worker: 0 };
    let strangers =
        HandshakeLimit::new(config.pending_handshakes_max, config.pending_handshakes_per_address_max);
    let admission = conn::Admission::new(ours, security, strangers, group.is_some().then_some(&config.group));
    let shards = ShardClients::new(&admission, addresses);
    if bound.send(Ok((addr, opens))).is_err() {
        return;
    }
    let leading = async {
        match &group {
            Some(group) => lead::lead(&state, group, &config, clock, (epoch, addr), &shards).await,
            None => match lead::serve_alone(&state, &config, clock).await {},
        }
    };
    tokio::pin!(leading);
    let mut exported = Metrics::default();
    let mut tick = node::task::boxed_local(async {});
    loop {
        tokio::select! {
            biased;
            () = stop.cancelled() => break,
            () = &mut tick => {
                tick = node::task::boxed_local(state.next_tick(group.is_some()));
                let now = state.tick();
                show_slots(&state, shown.borrow().slots != now.slots, &has);
                if shown.send_if_modified(|last| std::mem::replace(last, now) != now) {
                    exported.carry(now);
                }
            }
            Some(query) = asked.recv() => state.answer(query, group.as_ref()),
            why = &mut leading => {
                tracing::error!(%why, "the Raft member has failed; stopping the global cache");
                break;
            }
            accepted = listener.accept() => match accepted {
                Ok((stream, addr)) => state.take(&admission, stream, addr, group.as_ref()),
                Err(error) => {
                    node::listen::accept_failed("arbiter", &error);
                    tokio::time::sleep(ACCEPT_BACKOFF).await;
                }
            },
        }
    }
    drop(listener);
    if let Some(hub) = state.hub() {
        hub.goodbye(&code::SHUTTING_DOWN, "the global cache is shutting down").await;
    }
}

/// Publishes the owned slots if they have changed.
fn show_slots(state: &LeaderState, changed: bool, has: &watch::Sender<Option<Slots>>) {
    if changed {
        has.send_replace(state.slots());
    }
}
