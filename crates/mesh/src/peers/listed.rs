//! Core: the listed addresses, and when each is dialled.

use std::collections::BTreeSet;

use base::{Epoch, Mono, NodeId};

use super::peer::Peer;
use super::{Action, Listed, Peers, REMOVED_MAX, Slot, State};

/// An address that is listed, or was when its connection began.
#[derive(Debug)]
pub struct Endpoint {
    pub address: String,
    /// The node listed at this address, and its minimum epoch.
    pub listed: Option<(NodeId, Epoch)>,
    /// The node that last answered here.
    pub found: Option<NodeId>,
    pub is_listed: bool,
    /// It is this node's own address.
    pub ourselves: bool,
    /// A caller is waiting for its node.
    pub wanted: bool,
    /// A dial is under way.
    pub dialling: bool,
    /// The last dial failed.
    pub failed: bool,
    /// The earliest time of the next dial.
    pub dial_at: Mono,
}

impl Endpoint {
    fn new(listed: &Listed) -> Self {
        Self {
            address: listed.address.clone(),
            listed: listed.node.clone(),
            found: None,
            is_listed: true,
            ourselves: false,
            wanted: false,
            dialling: false,
            failed: false,
            dial_at: Mono::ZERO,
        }
    }

    /// Returns the node at this address, if it is known.
    pub fn node(&self) -> Option<&NodeId> {
        self.listed.as_ref().map(|(node, _)| node).or(self.found.as_ref())
    }

    fn is(&self, listed: &Listed) -> bool {
        match (&self.listed, &listed.node) {
            (Some((ours, _)), Some((theirs, _))) => ours == theirs,
            (None, None) => self.address == listed.address,
            _ => false,
        }
    }
}

impl Peers {
    pub(super) fn listed(&mut self, listed: &[Listed]) {
        for endpoint in self.endpoints.values_mut() {
            endpoint.is_listed = false;
        }
        for one in listed {
            if one.node.as_ref().is_some_and(|(node, _)| *node == self.rules.node) {
                continue;
            }
            if let Some(endpoint) = self.endpoints.values_mut().find(|endpoint| endpoint.is(one)) {
                endpoint.is_listed = true;
                if endpoint.address != one.address || endpoint.listed != one.node {
                    endpoint.address.clone_from(&one.address);
                    endpoint.listed.clone_from(&one.node);
                    // The node may have restarted, so dial now instead of waiting for the old connection to
                    // time out.
                    endpoint.dial_at = Mono::ZERO;
                }
            } else {
                self.endpoints.insert(Slot(self.next_slot), Endpoint::new(one));
                self.next_slot += 1;
            }
            if let Some((node, _)) = &one.node {
                self.removed.retain(|removed| removed != node);
                self.nodes.entry(node.clone()).or_default();
            }
        }
    }

    /// Returns the minimum epoch of `node` according to the list.
    pub(super) fn listed_epoch(&self, node: &NodeId) -> Option<Epoch> {
        let listed = self.endpoints.values().filter_map(|endpoint| endpoint.listed.as_ref());
        listed.filter(|(listed, _)| listed == node).map(|(_, epoch)| *epoch).max()
    }

    pub(super) fn wanted(&mut self, node: &NodeId) {
        for endpoint in self.endpoints.values_mut() {
            // An address that was never reached may belong to any node.
            if endpoint.node().is_none_or(|known| known == node) {
                endpoint.wanted = true;
            }
        }
    }

    /// Returns whether an address needs a connection, or a newer one.
    pub(super) fn is_dialled(&self, endpoint: &Endpoint) -> bool {
        let peer = endpoint.node().and_then(|node| self.nodes.get(node));
        let outdated = |peer: &Peer| endpoint.listed.as_ref().is_some_and(|(_, epoch)| *epoch > peer.epoch);
        let needed = peer.is_none_or(|peer| !peer.state.is_live() || outdated(peer));
        let asked_for = !self.rules.lazy || endpoint.wanted;
        endpoint.is_listed && !endpoint.ourselves && !endpoint.dialling && asked_for && needed
    }

    pub(super) fn dial(&mut self, now: Mono, actions: &mut Vec<Action>) {
        let due = |(_, endpoint): &(&Slot, &Endpoint)| self.is_dialled(endpoint) && endpoint.dial_at <= now;
        let slots: Vec<Slot> = self.endpoints.iter().filter(due).map(|(slot, _)| *slot).collect();
        for slot in slots {
            if let Some(endpoint) = self.endpoints.get_mut(&slot) {
                endpoint.dialling = true;
                endpoint.dial_at = now + self.rules.heartbeat;
                actions.push(Action::Dial { slot, address: endpoint.address.clone() });
            }
        }
    }

    /// Removes unlisted addresses that are not in use, and nodes that no longer have an address.
    pub(super) fn tidy(&mut self, actions: &mut Vec<Action>) {
        let live: BTreeSet<&NodeId> =
            self.nodes.iter().filter(|(_, peer)| peer.state.is_live()).map(|(node, _)| node).collect();
        if self.endpoints.values().any(|endpoint| !endpoint.is_listed) {
            self.endpoints.retain(|_, endpoint| {
                endpoint.is_listed || endpoint.node().is_some_and(|node| live.contains(node))
            });
        }
        let addressed: BTreeSet<&NodeId> = self.endpoints.values().filter_map(Endpoint::node).collect();
        let gone =
            self.nodes.iter().filter(|(node, peer)| !peer.state.is_live() && !addressed.contains(node));
        let gone: Vec<(NodeId, State)> = gone.map(|(node, peer)| (node.clone(), peer.state)).collect();
        for (node, from) in gone {
            self.nodes.remove(&node);
            if self.removed.len() >= REMOVED_MAX {
                self.removed.pop_front();
            }
            self.removed.push_back(node.clone());
            actions.push(Action::Changed { node, from, to: State::Removed });
        }
    }
}
