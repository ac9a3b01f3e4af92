//! One instance's part in the cluster of control instances. Each agent is connected to one instance, its owner, and
//! the others reach it by forwarding. Nothing here checks permissions.
//!
//! | module | purpose |
//! |---|---|
//! | `start` | identity, ports and the check of the advertised address |
//! | `membership`, `staleness` | the leases of instances |
//! | `agent_port`, `sessions` | the agents of this instance |
//! | `registry` | the claims and functions of all agents |
//! | `calls`, `dispatch`, `forward` | a call: validation, choice of the agent, delivery |
//! | `health` | the rank of an agent in that choice |
//! | `idempotency` | idempotency keys across instances |
//! | `tasks` | long-running calls |
//! | `topology` | the view for operators, with ownership drift |
//! | `maintenance` | the periodic jobs |

mod agent_port;
mod calls;
mod dispatch;
mod error;
mod forward;
mod health;
mod idempotency;
mod maintenance;
mod membership;
mod registry;
mod sessions;
mod staleness;
mod start;
mod tasks;
#[cfg(test)]
mod tests;
mod topology;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::time::Duration;

use agent::Scope;
use agent::protocol::Generation;
use control_store::Store;
use futures_util::future::join_all;
use mesh::Mesh;
use net::Security;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::config::Config;
pub use crate::start_error::StartError;
pub use calls::{AgentFailure, Broadcast, Invocation, Offered, Reply};
pub use error::{CallError, ErrorKind};
pub use forward::Delivery;
use forward::Peers;
use health::Health;
use membership::Member;
use registry::{AgentKey, Owner, Registry};
use sessions::Session;
pub use start::{Env, fresh_id};
pub use tasks::{Cancellation, Task, TaskEvent, TaskState};
pub use topology::{AgentInfo, InstanceInfo, Topology};

/// The time that a call waits for the registry before it proceeds with the cached one.
const RESOLVE_BUDGET: Duration = Duration::from_secs(1);
/// The time that a drain waits for calls in flight.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);

/// A running instance. Clones share it, and it runs until it is [stopped](Cluster::stop).
#[derive(Clone)]
pub struct Cluster(Arc<State>);

struct Ports {
    agents: SocketAddr,
    mesh: Option<Mesh>,
    security: Security,
}

struct State {
    config: Config,
    member: Member,
    ports: Ports,
    store: Store,
    /// Whether the last membership poll failed. Calls then do not wait for the store.
    store_down: AtomicBool,
    lease_error: Mutex<Option<control_store::Error>>,
    members: Mutex<BTreeMap<String, Member>>,
    peers: Peers,
    registry: Registry,
    sessions: Mutex<BTreeMap<AgentKey, Arc<Session>>>,
    sessions_changed: Notify,
    /// The health of each connection of an agent, as the instances' reports last showed it.
    reported_health: Mutex<BTreeMap<(AgentKey, Generation), Health>>,
    task_started: Notify,
    next_candidate: AtomicUsize,
    address_warning: Mutex<Option<String>>,
    on_delivery: Arc<dyn Fn(Delivery) + Send + Sync>,
    /// The agent port and the work that it or the mesh has started.
    connections: TaskTracker,
    jobs: TaskTracker,
    superseded: CancellationToken,
    /// The stages of a stop, in order.
    draining: CancellationToken,
    disconnected: CancellationToken,
    stopped: CancellationToken,
}

impl Cluster {
    fn new(
        config: &Config,
        member: Member,
        store: Store,
        peers: Peers,
        on_delivery: Arc<dyn Fn(Delivery) + Send + Sync>,
        ports: Ports,
    ) -> Self {
        Self(Arc::new(State {
            config: config.clone(),
            member,
            ports,
            registry: Registry::new(store.clone()),
            store,
            store_down: AtomicBool::new(false),
            lease_error: Mutex::default(),
            members: Mutex::default(),
            peers,
            sessions: Mutex::default(),
            sessions_changed: Notify::new(),
            reported_health: Mutex::default(),
            task_started: Notify::new(),
            next_candidate: AtomicUsize::new(0),
            address_warning: Mutex::default(),
            on_delivery,
            connections: TaskTracker::new(),
            jobs: TaskTracker::new(),
            superseded: CancellationToken::new(),
            draining: CancellationToken::new(),
            disconnected: CancellationToken::new(),
            stopped: CancellationToken::new(),
        }))
    }

    /// Returns this instance's id.
    pub fn instance(&self) -> &str {
        &self.0.member.id
    }

    pub fn agent_addr(&self) -> SocketAddr {
        self.0.ports.agents
    }

    pub fn mesh_addr(&self) -> Option<SocketAddr> {
        self.0.ports.mesh.as_ref().map(Mesh::addr)
    }

    pub(crate) fn store(&self) -> &Store {
        &self.0.store
    }

    pub fn security(&self) -> &Security {
        &self.0.ports.security
    }

    /// Returns the problems that were found after the start, such as an unreachable advertised address.
    pub fn warnings(&self) -> Vec<String> {
        self.0.store.warnings().into_iter().chain(self.0.address_warning.lock().clone()).collect()
    }

    /// Waits until another instance has started with this id. This one then delivers no more calls.
    pub async fn superseded(&self) {
        self.0.superseded.cancelled().await;
    }

    /// Closes the agent port, and disconnects each agent when it has no call in flight, so that it moves to another
    /// instance. This instance can still forward calls.
    pub async fn drain(&self) {
        self.0.draining.cancel();
        let sessions = self.sessions();
        let idle = sessions.iter().map(|session| async {
            session.calls.close();
            session.calls.wait().await;
            self.remove(session);
        });
        if timeout(DRAIN_TIMEOUT, join_all(idle)).await.is_err() {
            tracing::warn!(
                "failed to finish all game-master calls before the stop; their outcome is unknown"
            );
        }
        self.0.disconnected.cancel();
        self.0.connections.close();
        // Claims that are not released in time end with the lease.
        let _ = timeout(RESOLVE_BUDGET * 2, self.0.connections.wait()).await;
    }

    /// Drains the instance, gives up its lease and closes the mesh.
    pub async fn stop(&self) {
        self.drain().await;
        self.0.stopped.cancel();
        self.0.jobs.close();
        self.0.jobs.wait().await;
        // Otherwise the lease expires.
        self.within_budget(self.release_lease()).await;
        self.stop_mesh().await;
    }

    async fn stop_mesh(&self) {
        if let Some(mesh) = &self.0.ports.mesh {
            mesh.stop().await;
        }
    }

    /// Reads the claims of one scope or of all, and returns whether that succeeded in time.
    async fn resolve(&self, scope: Option<&Scope>) -> bool {
        let resolve = async {
            self.0.registry.refresh(scope).await?;
            // The owner may have started after the last poll.
            let listings = self.0.registry.cached(scope);
            if listings.iter().filter_map(|listing| listing.owner.as_ref()).any(|owner| !self.is_live(owner))
            {
                self.refresh_members().await?;
            }
            Ok(())
        };
        self.within_budget(resolve).await.is_some()
    }

    /// Returns whether the instance of a claim holds its lease.
    fn is_live(&self, claim: &Owner) -> bool {
        self.is_own(claim) || self.is_member(&claim.instance, claim.epoch)
    }

    async fn within_budget<T>(
        &self,
        query: impl Future<Output = Result<T, control_store::Error>>,
    ) -> Option<T> {
        if !self.has_store() {
            return None;
        }
        timeout(RESOLVE_BUDGET, query).await.ok()?.ok()
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
