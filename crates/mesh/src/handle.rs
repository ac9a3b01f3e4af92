//! The public handle of a mesh.

use std::net::SocketAddr;
use std::sync::Arc;

use arc_swap::ArcSwap;
use base::{Epoch, NodeId};
use net::Network;
use net::link::Link;
use node::lock::Mutex;
use node::{Clock, Placement};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::sync::CancellationToken;

use crate::config::{Config, Dial, Env};
use crate::error::{StartError, Unreachable};
use crate::meters::Metrics;
use crate::peers::{Listed, Peers, Rules, State};
use crate::services::Services;
use crate::shell::{self, Inbound};
use crate::snapshot::Snapshot;

/// Size of the queue of nodes to dial lazily. When it is full, further callers get an unreachable error.
const WANTED_MAX: usize = 256;

/// This node's connections to its peers. Clones share the mesh, which runs until it is [stopped](Mesh::stop).
#[derive(Debug, Clone)]
pub struct Mesh {
    pub(crate) hub: Arc<Hub>,
}

/// State shared by the handle and the mesh thread.
#[derive(Debug)]
pub(crate) struct Hub {
    pub env: Env,
    pub config: Config,
    pub clock: Clock,
    pub services: Services,
    pub snapshot: ArcSwap<Snapshot>,
    /// Only the mesh thread steps it; other threads read it.
    pub peers: Mutex<Peers>,
    pub changes: watch::Sender<u64>,
    pub wanted: mpsc::Sender<NodeId>,
    /// The latest argument of [`Mesh::set_peers`].
    pub assigned: watch::Sender<Vec<Listed>>,
    pub meters: Metrics,
    /// Where methods run.
    pub runtime: Handle,
    pub stop: CancellationToken,
    pub ended: CancellationToken,
    pub addr: SocketAddr,
}

/// A node, as this node sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Node {
    pub node: NodeId,
    pub state: State,
    /// 0 before it was reached for the first time.
    pub epoch: Epoch,
}

impl Mesh {
    /// Listens and begins to connect. Methods of services run in the runtime that this is called in. Frames of kinds that
    /// are not the mesh's own, on connections that others dialled, go to `inbound`; `()` refuses them.
    pub async fn start<I: Inbound>(
        net: Network,
        home: Placement,
        config: &Config,
        env: Env,
        inbound: I,
    ) -> Result<Mesh, StartError> {
        config.check("mesh")?;
        let listen = config.listen.ok_or(StartError::Off)?;
        if !env.security.may_listen(listen) {
            return Err(StartError::NotLoopback(listen));
        }
        if !env.epoch.is_given() {
            return Err(StartError::NoEpoch);
        }
        let runtime = Handle::current();
        let (config, (started, start)) = (config.clone(), oneshot::channel());
        let ended = CancellationToken::new();
        let (over, after) = (ended.clone(), ended.drop_guard());
        let work = move || {
            shell::run(net, listen, inbound, started, move |addr| hub(config, env, runtime, over, addr))
        };
        home.run_watched("linkstead-mesh", node::watchdog::Runs::Framework, work, move |()| drop(after))
            .map_err(|error| StartError::Thread(error.to_string()))?;
        let started = start.await.map_err(|_| StartError::Thread("it exited immediately".to_owned()))?;
        let hub = started.map_err(|error| StartError::Listen(error.to_string()))?;
        Ok(Mesh { hub })
    }

    /// Where it listens.
    pub fn addr(&self) -> SocketAddr {
        self.hub.addr
    }

    /// This node.
    pub fn node(&self) -> &NodeId {
        &self.hub.env.node
    }

    /// The connection to `node`, on which it may be called. No lock is taken.
    pub fn reach(&self, node: &NodeId) -> Result<Arc<Link>, Unreachable> {
        self.hub.snapshot.load().reach(node).map(|(_, link)| link.clone())
    }

    /// The nodes that are known, without this one and in the order of their ids; removed ones among them.
    pub fn nodes(&self) -> Vec<Node> {
        let snapshot = self.hub.snapshot.load();
        let node = |(node, seen): (&NodeId, &crate::snapshot::PeerView)| Node {
            node: node.clone(),
            state: seen.state,
            epoch: seen.epoch,
        };
        snapshot.nodes.iter().map(node).collect()
    }

    /// The nodes that offer the service `name`, in the order of their ids; this one among them.
    pub fn query(&self, name: &str) -> Vec<NodeId> {
        let snapshot = self.hub.snapshot.load();
        let offers = snapshot
            .nodes
            .iter()
            .filter(|(_, seen)| seen.names.as_ref().is_some_and(|names| names.contains(name)));
        let mut nodes: Vec<NodeId> = offers.map(|(node, _)| node.clone()).collect();
        if self.hub.services.find(name).is_some() {
            nodes.push(self.node().clone());
            nodes.sort();
        }
        nodes
    }

    /// Replaces the list of nodes, each with its minimum epoch and its address. It is for a mesh whose members come
    /// from neither the service manager nor the configuration.
    pub fn set_peers(&self, peers: impl IntoIterator<Item = (NodeId, Epoch, String)>) {
        let listed =
            peers.into_iter().map(|(node, epoch, address)| Listed { node: Some((node, epoch)), address });
        self.hub.assigned.send_replace(listed.collect());
    }

    /// Returns this node's services.
    pub fn services(&self) -> &Services {
        &self.hub.services
    }

    /// Returns a counter that grows whenever a node's state or services change.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.hub.changes.subscribe()
    }

    /// Stops the mesh: it no longer dials or accepts, peers are notified, and waiting callers get
    /// [`Error::Stopped`](crate::Error::Stopped). Returns when everything has ended. Idempotent.
    pub async fn stop(&self) {
        self.hub.stop.cancel();
        self.hub.ended.cancelled().await;
    }
}

/// Builds the shared state once the port is known, and the receiver of nodes to dial.
fn hub(
    config: Config,
    env: Env,
    runtime: Handle,
    ended: CancellationToken,
    addr: SocketAddr,
) -> (Arc<Hub>, mpsc::Receiver<NodeId>) {
    let (wanted, wants) = mpsc::channel(WANTED_MAX);
    let rules = Rules {
        node: env.node.clone(),
        epoch: env.epoch,
        heartbeat: config.heartbeat.span(),
        lazy: config.dial == Dial::Lazy,
    };
    let hub = Hub {
        env,
        config,
        clock: Clock::start(),
        services: Services::default(),
        snapshot: ArcSwap::default(),
        peers: Mutex::new(Peers::new(rules)),
        changes: watch::Sender::new(0),
        wanted,
        assigned: watch::Sender::default(),
        meters: Metrics::new(),
        runtime,
        stop: CancellationToken::new(),
        ended,
        addr,
    };
    (Arc::new(hub), wants)
}
