//! Core: status snapshots of the peers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use base::{Epoch, Generation, Mono, NodeId, Span};

use super::{Peers, State};

/// The status of one node.
#[derive(Debug, Clone, PartialEq)]
pub struct ShownPeer {
    pub node: NodeId,
    pub state: State,
    pub epoch: Epoch,
    /// Its listed address; empty if it is no longer listed.
    pub address: String,
    /// The last dial failed.
    pub failed: bool,
    /// The connection to it.
    pub generation: Option<Generation>,
    pub connections: u64,
    /// Heartbeats sent, and those acknowledged.
    pub beats: u64,
    pub echoes: u64,
    /// The round-trip time of the last acknowledged heartbeat, and the smoothed one.
    pub rtt: Option<(Span, Span)>,
    /// The time since the last acknowledgement.
    pub echo_age: Option<Span>,
    /// Its services; `None` until its table arrives.
    pub names: Option<Arc<BTreeSet<String>>>,
}

/// An address with no known node behind it, or one that is skipped.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EndpointStatus {
    pub address: String,
    /// It is this node's own.
    pub ourselves: bool,
    /// The last dial failed.
    pub failed: bool,
}

impl Peers {
    /// Returns the nodes in id order, and the addresses without a known node.
    pub fn show(&self, now: Mono) -> (Vec<ShownPeer>, Vec<EndpointStatus>) {
        let endpoints = self.endpoints.values().filter(|endpoint| endpoint.node().is_none());
        let endpoint = |endpoint: &super::Endpoint| EndpointStatus {
            address: endpoint.address.clone(),
            ourselves: endpoint.ourselves,
            failed: endpoint.failed,
        };
        let mut listed = BTreeMap::new();
        for endpoint in self.endpoints.values().filter(|endpoint| endpoint.is_listed) {
            listed.entry(endpoint.node()).or_insert(endpoint);
        }
        let nodes = self.nodes.iter().map(|(node, peer)| {
            let endpoint = listed.get(&Some(node));
            ShownPeer {
                node: node.clone(),
                state: peer.state,
                epoch: peer.epoch,
                address: endpoint.map(|endpoint| endpoint.address.clone()).unwrap_or_default(),
                failed: endpoint.is_some_and(|endpoint| endpoint.failed),
                generation: peer.generation(),
                connections: peer.stats.connections,
                beats: peer.stats.beats,
                echoes: peer.stats.echoes,
                rtt: peer.stats.rtt,
                echo_age: peer.stats.echo_at.map(|at| now.since(at)),
                names: (peer.version != 0).then(|| peer.names.clone()),
            }
        });
        (nodes.collect(), endpoints.map(endpoint).collect())
    }

    /// Returns the nodes that are no longer listed.
    pub fn removed(&self) -> impl Iterator<Item = &NodeId> {
        self.removed.iter()
    }

    /// Returns the number of addresses that should have a connection but whose node is not online.
    pub fn not_online(&self) -> usize {
        let online = |node: &NodeId| self.nodes.get(node).is_some_and(|peer| peer.state == State::Online);
        let endpoints = self.endpoints.values().filter(|endpoint| endpoint.is_listed && !endpoint.ourselves);
        let endpoints = endpoints.filter(|endpoint| !self.rules.lazy || endpoint.wanted);
        endpoints.filter(|endpoint| !endpoint.node().is_some_and(online)).count()
    }

    /// How often `node` was connected to.
    pub fn connections(&self, node: &NodeId) -> u64 {
        self.nodes.get(node).map_or(0, |peer| peer.stats.connections)
    }

    /// Returns the number of nodes with an inbound connection.
    pub fn callers(&self) -> usize {
        self.callers.len()
    }
}
