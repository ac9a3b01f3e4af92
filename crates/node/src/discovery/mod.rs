//! Service discovery: the client of the service manager. One task maintains the session, and a cheap handle
//! registers this node's services and watches those of others.
//!
//! Services, subscriptions and claims are replayed in every new session. The cached service list survives the
//! loss of the service manager, and an empty list from one that is warming up after a restart removes
//! nothing.

mod claims;
mod dial;
mod error;
mod exit_report;
mod ids;
mod load;
mod offline;
mod pending;
mod service;
mod session;
pub mod view;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use base::{Epoch, NodeId};
use net::InOrder;
use net::Security;
use net::dial::Backoff;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;

#[doc(inline)]
pub use base::error::chain;
pub use claims::{CLAIMS_KEPT_MAX, Claim, ClaimError};
pub use error::JoinError;
pub use exit_report::{PROTO_EXITED, report_exit};
pub use ids::IdsError;
pub use load::{Load, Loads};
pub use offline::Offline;
pub use service::{EXTRA_HOST, EXTRA_ROLE, Instance, NODE_SERVICE, NodeInfo, Service, Services, by_node};
pub use session::{End, PROTO, session};

use crate::clock::Clock;
use crate::config::NodeConfig;
use view::View;

/// How long [`Directory::nodes`] waits for its first list, and [`Directory::leave`] for its Bye to be sent.
const PATIENCE: Duration = Duration::from_secs(2);

/// The identity and settings with which a node joins.
#[derive(Debug, Clone)]
pub struct Join {
    /// Must match the service manager's cluster name.
    pub cluster: String,
    pub node: NodeId,
    /// "linkd", "provider", "arbiter", "directory" or "control".
    pub role: String,
    /// This node's host. The rejection of a duplicate node id names both hosts.
    pub host: String,
    /// `host:port` of each service manager, tried in turn.
    pub directory: Vec<String>,
    /// Where this node's ops HTTP listens.
    pub ops_address: String,
    /// The backoff between sessions.
    pub reconnect: Backoff,
    /// How this node and the service manager authenticate each other.
    pub security: Security,
}

impl Join {
    /// Takes the cluster, the host, the service managers and the backoff from `config`.
    pub fn new(
        config: &NodeConfig,
        node: NodeId,
        role: &str,
        ops_address: String,
        security: Security,
    ) -> Self {
        Self {
            cluster: config.cluster.clone(),
            role: role.to_owned(),
            host: config.host.clone(),
            directory: config.service_manager.clone(),
            reconnect: config.backoff(&node),
            node,
            ops_address,
            security,
        }
    }
}

/// The number that distinguishes a cluster from others of the same name.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Identity {
    /// 0 if the service manager has none.
    pub number: u64,
    /// Whether it survives a restart of the service manager.
    pub is_lasting: bool,
}

/// A handle to this node's session with the service manager. Clones share the session.
#[derive(Debug, Clone)]
pub struct Directory {
    shared: Arc<Shared>,
}

/// State shared by the handle and the session task. Locks are held briefly and never across an await.
#[derive(Debug)]
pub(crate) struct Shared {
    join: Join,
    clock: Clock,
    wanted: Mutex<DesiredState>,
    /// Something in `wanted` changed.
    changed: Notify,
    known: Mutex<ServiceCache>,
    claims: Mutex<claims::Claims>,
    ids: Mutex<ids::Ids>,
    loads: Mutex<load::LoadTable>,
    takeovers: Mutex<offline::Takeovers>,
    epoch: watch::Sender<Epoch>,
    state: watch::Sender<State>,
    /// Makes the task send Bye and end.
    leave: CancellationToken,
    /// The task has ended.
    ended: CancellationToken,
}

/// The registrations and subscriptions that persist across sessions.
#[derive(Debug, Default)]
struct DesiredState {
    /// The services from the last [`Directory::register`].
    own: Vec<Service>,
    /// Additional services, by the component that registered them.
    parts: BTreeMap<&'static str, Vec<Service>>,
    /// All of them.
    services: Arc<Vec<Service>>,
    /// Counts calls of register; 0 before the first.
    seq: u64,
    names: Vec<String>,
}

impl DesiredState {
    fn registration(&self) -> wire::directory::Register {
        wire::directory::Register { seq: self.seq, services: self.services.iter().map(Into::into).collect() }
    }
}

#[derive(Debug, Default)]
struct ServiceCache {
    view: View,
    watches: BTreeMap<String, watch::Sender<Arc<Services>>>,
}

#[derive(Debug, Clone, Default)]
struct State {
    connected: bool,
    warming: bool,
    identity: Identity,
    /// How many sessions were admitted.
    admitted: u64,
    /// Why the task ended before it was ever admitted.
    refused: Option<JoinError>,
}

/// Spawns the session task, which runs until `cancel` or [`Directory::leave`]. Cancelling sends no Bye, so
/// the node stays listed until its lease expires, as after a crash.
pub fn join(join: Join, cancel: CancellationToken) -> Directory {
    let service_manager = Directory::alone(join);
    let maintaining = dial::maintain(service_manager.clone(), cancel);
    crate::task::spawn_essential("the session with the service manager", maintaining);
    service_manager
}

impl Directory {
    /// Creates a handle without a task, for a caller that runs each [`session`] over its own transport.
    pub fn alone(join: Join) -> Self {
        let shared = Shared {
            join,
            clock: Clock::start(),
            wanted: Mutex::default(),
            changed: Notify::new(),
            known: Mutex::default(),
            claims: Mutex::default(),
            ids: Mutex::default(),
            loads: Mutex::default(),
            takeovers: Mutex::default(),
            epoch: watch::Sender::new(Epoch::NONE),
            state: watch::Sender::default(),
            leave: CancellationToken::new(),
            ended: CancellationToken::new(),
        };
        Self { shared: Arc::new(shared) }
    }

    /// Returns this process's epoch. Waits for the first session without a timeout.
    pub async fn epoch(&self) -> Result<Epoch, JoinError> {
        let mut state = self.shared.state.subscribe();
        loop {
            if let Some(refused) = state.borrow_and_update().refused.clone() {
                return Err(refused);
            }
            let epoch = self.current_epoch();
            if epoch.is_given() {
                return Ok(epoch);
            }
            tokio::select! {
                biased;
                changed = state.changed().in_order() => if changed.is_err() { return Err(JoinError::Ended) },
                () = self.shared.ended.cancelled() => {
                    return Err(state.borrow().refused.clone().unwrap_or(JoinError::Ended));
                }
            }
        }
    }

    /// Returns the address at which others dial a port of this node: `addr`, or this node's host if `addr` is
    /// unspecified.
    pub fn reachable(&self, addr: SocketAddr) -> String {
        crate::startup::advertised(&self.shared.join.host, addr)
    }

    /// [`Epoch::NONE`] before the first session.
    pub fn current_epoch(&self) -> Epoch {
        *self.shared.epoch.borrow()
    }

    /// Watches this node's epoch. After the first, it changes only if another incarnation of this node was
    /// admitted meanwhile; work under the old epoch is then stale.
    pub fn epoch_changes(&self) -> watch::Receiver<Epoch> {
        self.shared.epoch.subscribe()
    }

    /// Waits until this process is superseded: another incarnation was admitted, and peers reject the first
    /// epoch. The process must then exit and be restarted.
    pub async fn outlived(&self) {
        let mut epochs = self.epoch_changes();
        let Ok(first) = epochs.wait_for(|epoch| epoch.is_given()).in_order().await.map(|epoch| *epoch) else {
            return std::future::pending().await;
        };
        if epochs.wait_for(|epoch| *epoch != first).in_order().await.is_err() {
            std::future::pending().await
        }
    }

    /// Records the epoch from a peer's hello. The next session reports it, so that a service manager that
    /// lost its state and whose clock went back cannot assign it again, even if it was never listed.
    pub fn met(&self, epoch: Epoch) {
        let mut known = self.shared.known.lock();
        // This event changes no list, so there are no actions.
        known.view.step(self.shared.clock.now(), view::Event::Met { epoch }, &mut Vec::new());
    }

    /// Replaces the services that this node offers, now and in every later session. A rejection is logged and
    /// counted, and leaves the previous set registered.
    pub fn register(&self, services: Vec<Service>) {
        self.offer(|wanted| wanted.own = services);
    }

    /// Like [`register`](Self::register), for one component of the node: replaces only that component's
    /// services.
    pub fn register_part(&self, part: &'static str, services: Vec<Service>) {
        self.offer(|wanted| drop(wanted.parts.insert(part, services)));
    }

    fn offer(&self, change: impl FnOnce(&mut DesiredState)) {
        let mut wanted = self.shared.wanted.lock();
        change(&mut wanted);
        let parts = wanted.parts.values().flatten();
        wanted.services = Arc::new(wanted.own.iter().chain(parts).cloned().collect());
        wanted.seq += 1;
        drop(wanted);
        self.shared.changed.notify_one();
    }

    /// Subscribes to a name, or to every name under a prefix that ends in '/'; "/" matches everything. The
    /// receiver shows an empty list until the first snapshot arrives. A subscription lasts as long as the
    /// process.
    pub fn subscribe(&self, name: &str) -> watch::Receiver<Arc<Services>> {
        let mut known = self.shared.known.lock();
        if let Some(watch) = known.watches.get(name) {
            return watch.subscribe();
        }
        let (sender, receiver) = watch::channel(Arc::default());
        known.watches.insert(name.to_owned(), sender);
        drop(known);
        self.shared.wanted.lock().names.push(name.to_owned());
        self.shared.changed.notify_one();
        receiver
    }

    /// Completes when a subscribed list, [`connected`](Self::connected) or [`warming`](Self::warming) changes after
    /// this call.
    pub fn next_change(&self) -> impl Future<Output = ()> + '_ {
        let mut state = self.shared.state.subscribe();
        // The sender lives as long as `self`.
        async move { _ = state.changed().in_order().await }
    }

    /// Returns the settings with which this node joins.
    pub fn join(&self) -> &Join {
        &self.shared.join
    }

    /// Returns the cluster's identity as of the last session.
    pub fn identity(&self) -> Identity {
        self.shared.state.borrow().identity
    }

    /// Returns whether a session is established.
    pub fn connected(&self) -> bool {
        self.shared.state.borrow().connected
    }

    /// Returns whether the service manager is warming up after a restart. Earlier entries are kept meanwhile.
    pub fn warming(&self) -> bool {
        self.shared.state.borrow().warming
    }

    /// Returns every listed node with its services. The first call waits up to 2 s for the list; without a
    /// session it returns the cached one.
    pub async fn nodes(&self) -> Vec<NodeInfo> {
        let mut everything = self.subscribe("/");
        let listed = async {
            while !self.shared.known.lock().view.listed("/") && everything.changed().in_order().await.is_ok()
            {
            }
        };
        let _ = tokio::time::timeout(PATIENCE, listed).await;
        let services = everything.borrow().clone();
        by_node(&services)
    }

    /// Sends Bye, which ends the lease immediately, and ends the session permanently. Returns once it is
    /// sent, or after 2 s.
    pub async fn leave(&self) {
        self.shared.leave.cancel();
        let _ = tokio::time::timeout(PATIENCE, self.shared.ended.cancelled()).await;
    }
}
