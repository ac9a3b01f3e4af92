//! The handle on a mesh.

use std::net::SocketAddr;
use std::sync::Arc;

use arc_swap::ArcSwap;
use base::{Epoch, NodeId};
use net::NetIo;
use net::link::Link;
use node::{Clock, Home};
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::sync::CancellationToken;

use crate::board::Board;
use crate::config::{Config, Dial, Env};
use crate::error::{StartError, Unreachable};
use crate::meters::Meters;
use crate::peers::{Peers, Rules, State};
use crate::services::Services;
use crate::shell::{self, Inbound};

/// Nodes that somebody waits for and that are still to be dialled. When it is full, whoever comes next is answered that the
/// node can't be reached.
const WANTED_MAX: usize = 256;

/// The links of this node to others. A clone is the same mesh. It works until it is [stopped](Mesh::stop).
#[derive(Debug, Clone)]
pub struct Mesh {
    pub(crate) hub: Arc<Hub>,
}

/// What the handle and the thread both touch.
#[derive(Debug)]
pub(crate) struct Hub {
    pub env: Env,
    pub config: Config,
    pub clock: Clock,
    pub services: Services,
    pub board: ArcSwap<Board>,
    /// Stepped by the mesh's thread alone; others only look.
    pub peers: Mutex<Peers>,
    pub changes: watch::Sender<u64>,
    pub wanted: mpsc::Sender<NodeId>,
    pub meters: Meters,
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
    pub async fn start<N: NetIo, I: Inbound>(
        net: N,
        home: Home,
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
        home.run("linkstead-mesh", work, move |()| drop(after))
            .map_err(|error| StartError::Thread(error.to_string()))?;
        let started = start.await.map_err(|_| StartError::Thread("it ended at once".to_owned()))?;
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
        self.hub.board.load().reach(node).map(|(_, link)| link.clone())
    }

    /// The nodes that are known, without this one and in the order of their ids; removed ones among them.
    pub fn nodes(&self) -> Vec<Node> {
        let board = self.hub.board.load();
        let node = |(node, seen): (&NodeId, &crate::board::Seen)| Node {
            node: node.clone(),
            state: seen.state,
            epoch: seen.epoch,
        };
        board.nodes.iter().map(node).collect()
    }

    /// The nodes that offer the service `name`, in the order of their ids; this one among them.
    pub fn query(&self, name: &str) -> Vec<NodeId> {
        let board = self.hub.board.load();
        let offers = board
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

    /// What this node offers.
    pub fn services(&self) -> &Services {
        &self.hub.services
    }

    /// Shows a number that grows whenever a node is in another state or offers something else.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.hub.changes.subscribe()
    }

    /// Ends it: nobody is dialled or let in any more, other nodes are told, and whoever waits for an answer gets
    /// [`Error::Stopped`](crate::Error::Stopped). Returns when nothing of it runs any more; may be called again.
    pub async fn stop(&self) {
        self.hub.stop.cancel();
        self.hub.ended.cancelled().await;
    }
}

/// Everything but the thread, once the port is known; and where nodes come that are to be dialled.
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
        board: ArcSwap::default(),
        peers: Mutex::new(Peers::new(rules)),
        changes: watch::Sender::new(0),
        wanted,
        meters: Meters::new(),
        runtime,
        stop: CancellationToken::new(),
        ended,
        addr,
    };
    (Arc::new(hub), wants)
}
