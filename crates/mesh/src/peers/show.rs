//! Core: what there is to see of the nodes, as values.

use std::collections::BTreeSet;
use std::sync::Arc;

use base::{Epoch, Generation, Mono, NodeId, Span};

use super::{Peers, State};

/// A node, to be shown.
#[derive(Debug, Clone, PartialEq)]
pub struct ShownPeer {
    pub node: NodeId,
    pub state: State,
    pub epoch: Epoch,
    /// Where it is listed; empty when it is not any more.
    pub address: String,
    /// The last dial of it came to nothing.
    pub failed: bool,
    /// The connection to it.
    pub generation: Option<Generation>,
    pub connections: u64,
    /// Beats sent, and those answered.
    pub beats: u64,
    pub echoes: u64,
    /// Of the last beat that was answered, and smoothed.
    pub rtt: Option<(Span, Span)>,
    /// Since an echo came last.
    pub echo_age: Option<Span>,
    /// `None`: it has not said yet.
    pub names: Option<Arc<BTreeSet<String>>>,
}

/// An address that nobody has answered from so far, or that is left for a reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShownPlace {
    pub address: String,
    /// It is this node's own.
    pub ourselves: bool,
    /// The last dial came to nothing.
    pub failed: bool,
}

impl Peers {
    /// The nodes in the order of their ids; then addresses behind which nobody is known.
    pub fn show(&self, now: Mono) -> (Vec<ShownPeer>, Vec<ShownPlace>) {
        let places = self.places.values().filter(|place| place.node().is_none());
        let place = |place: &super::Place| ShownPlace {
            address: place.address.clone(),
            ourselves: place.ourselves,
            failed: place.failed,
        };
        let nodes = self.nodes.iter().map(|(node, peer)| {
            let place = self.places.values().find(|place| place.node() == Some(node) && place.is_listed);
            ShownPeer {
                node: node.clone(),
                state: peer.state,
                epoch: peer.epoch,
                address: place.map(|place| place.address.clone()).unwrap_or_default(),
                failed: place.is_some_and(|place| place.failed),
                generation: peer.generation(),
                connections: peer.stats.connections,
                beats: peer.stats.beats,
                echoes: peer.stats.echoes,
                rtt: peer.stats.rtt,
                echo_age: peer.stats.echo_at.map(|at| now.since(at)),
                names: (peer.version != 0).then(|| peer.names.clone()),
            }
        });
        (nodes.collect(), places.map(place).collect())
    }

    /// Nodes that were there once and are listed no more.
    pub fn removed(&self) -> impl Iterator<Item = &NodeId> {
        self.removed.iter()
    }

    /// Places that should have a connection and whose node is not online.
    pub fn not_online(&self) -> usize {
        let online = |node: &NodeId| self.nodes.get(node).is_some_and(|peer| peer.state == State::Online);
        let places = self.places.values().filter(|place| place.is_listed && !place.ourselves);
        let places = places.filter(|place| !self.rules.lazy || place.wanted);
        places.filter(|place| !place.node().is_some_and(online)).count()
    }

    /// How often `node` was connected to.
    pub fn connections(&self, node: &NodeId) -> u64 {
        self.nodes.get(node).map_or(0, |peer| peer.stats.connections)
    }

    /// Nodes that have a connection to us.
    pub fn callers(&self) -> usize {
        self.callers.len()
    }
}
