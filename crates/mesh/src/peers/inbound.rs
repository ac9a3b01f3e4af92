//! Core: the inbound connections, of which each node has one, the newest.

use std::collections::BTreeMap;

use base::generation::Owned;
use base::{Epoch, Generation, NodeId};

#[derive(Debug, Default)]
pub struct Callers {
    nodes: Owned<NodeId, Epoch>,
    /// The node of each connection, while it is that node's newest.
    connections: BTreeMap<Generation, NodeId>,
}

impl Callers {
    /// Returns the connection that this one replaced.
    pub fn insert(&mut self, node: NodeId, generation: Generation, epoch: Epoch) -> Option<Generation> {
        let old = self.nodes.insert(node.clone(), generation, epoch).map(|(old, _)| old);
        if let Some(old) = old {
            self.connections.remove(&old);
        }
        self.connections.insert(generation, node);
        old
    }

    pub fn remove(&mut self, generation: Generation) {
        if let Some(node) = self.connections.remove(&generation) {
            self.nodes.remove(&node, generation);
        }
    }

    pub fn epoch(&self, node: &NodeId) -> Option<Epoch> {
        self.nodes.get(node).copied()
    }

    pub fn epoch_of(&self, generation: Generation) -> Option<Epoch> {
        self.epoch(self.connections.get(&generation)?)
    }

    /// In the order of their nodes.
    pub fn all(&self) -> impl Iterator<Item = Generation> {
        self.nodes.iter().map(|(_, generation, _)| generation)
    }

    pub fn len(&self) -> usize {
        self.nodes.len()
    }

    pub fn check(&self) {
        assert_eq!(self.nodes.len(), self.connections.len());
        for (node, generation, _) in self.nodes.iter() {
            assert_eq!(self.connections.get(&generation), Some(node));
        }
    }
}
