//! Core: a heartbeat failure detector with a service table per node.
//!
//! All knowledge of a node comes from the outbound connection to it: identity from its hello, liveness from
//! heartbeat acknowledgements, services from its tables. An inbound connection only determines where this
//! node's table is sent.

mod inbound;
mod listed;
mod peer;
mod show;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use base::{Epoch, Generation, Mono, NodeId, Span};
use wire::code::{self, Code};
use wire::mesh::{Heartbeat, HeartbeatAck, Table};

use inbound::Callers;
use listed::Endpoint;
use peer::{Conn, Peer};
pub use show::{EndpointStatus, ShownPeer};

/// Maximum number of tombstones of removed nodes. The oldest is dropped first.
pub const REMOVED_MAX: usize = 1_024;
/// Missed heartbeats that make a node suspect, and offline.
const SUSPECT_BEATS: u64 = 2;
const OFFLINE_BEATS: u64 = 3;
/// Maximum ticks that send heartbeats in one interval. A tick visits every node, so a tick for each node would
/// take quadratic time.
const ROUNDS_MAX: u64 = 16;

/// A node's state, as this node sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum State {
    /// Never reached so far.
    Connecting,
    Online,
    /// It missed two heartbeats.
    Suspect,
    /// It missed three heartbeats, or its connection closed.
    Offline,
    /// It is no longer listed and was not online.
    Removed,
}

impl State {
    /// Its name in lower case.
    pub const fn as_str(self) -> &'static str {
        match self {
            State::Connecting => "connecting",
            State::Online => "online",
            State::Suspect => "suspect",
            State::Offline => "offline",
            State::Removed => "removed",
        }
    }

    /// Returns whether a connection is established.
    pub const fn is_live(self) -> bool {
        matches!(self, State::Online | State::Suspect)
    }
}

/// Identifies one dialled address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Slot(pub u64);

/// A node as it is listed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listed {
    /// The node and its minimum epoch, according to the service manager. A static address list has neither.
    pub node: Option<(NodeId, Epoch)>,
    /// `host:port`.
    pub address: String,
}

/// An input.
#[derive(Debug, Clone, PartialEq)]
pub enum Event {
    /// All nodes that are listed now.
    Listed(Vec<Listed>),
    /// A caller wants to reach this node.
    Wanted { node: NodeId },
    /// A dial succeeded and the peer identified itself.
    Dialled { slot: Slot, generation: Generation, node: NodeId, epoch: Epoch },
    /// A dial failed.
    DialFailed { slot: Slot },
    /// A node connected to this one.
    Accepted { generation: Generation, node: NodeId, epoch: Epoch },
    /// A connection ended, in either direction.
    Closed { generation: Generation },
    /// A heartbeat on an inbound connection.
    Beat { generation: Generation, beat: Heartbeat },
    /// A heartbeat acknowledgement on an outbound connection.
    Echo { generation: Generation, echo: HeartbeatAck },
    /// A service table on an outbound connection.
    Table { generation: Generation, table: Table, names: Arc<BTreeSet<String>> },
    /// This node's services changed; the new version of its table.
    Published { version: u64 },
    /// Time has passed.
    Tick,
}

/// The reason a received message has no effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Ignored {
    /// The connection is no longer the node's current one, or has the wrong direction.
    Connection,
    /// The epoch differs from the one adopted on this connection.
    Epoch,
    /// The table is not newer than the current one.
    OldTable,
    /// The acknowledgement matches no pending heartbeat.
    Echo,
}

impl Ignored {
    /// The value of a counter's label.
    pub const fn label(self) -> &'static str {
        match self {
            Ignored::Connection => "connection",
            Ignored::Epoch => "epoch",
            Ignored::OldTable => "old_table",
            Ignored::Echo => "echo",
        }
    }
}

/// An output for the I/O shell.
#[derive(Debug, Clone, PartialEq)]
pub enum Action {
    /// Answered with [`Event::Dialled`] or [`Event::DialFailed`], within the limit of a dial.
    Dial {
        slot: Slot,
        address: String,
    },
    /// Send a goodbye and close.
    Close {
        generation: Generation,
        code: &'static Code,
        why: &'static str,
    },
    Beat {
        generation: Generation,
        beat: Heartbeat,
    },
    Echo {
        generation: Generation,
        echo: HeartbeatAck,
    },
    /// Send the whole table of this node.
    SendTable {
        generation: Generation,
    },
    /// A node's state changed.
    Changed {
        node: NodeId,
        from: State,
        to: State,
    },
    /// This address has been unreachable since it was listed or its node was lost. Reported once.
    NotReached {
        address: String,
    },
    /// A node's services changed.
    Offers {
        node: NodeId,
    },
    /// Two addresses belong to one node; this one is skipped.
    SameNode {
        address: String,
        node: NodeId,
    },
    /// An address is this node's own and is skipped.
    Ourselves {
        address: String,
    },
    /// A node other than the listed one answered.
    OtherNode {
        address: String,
        listed: NodeId,
        is: NodeId,
    },
    /// A message had no effect.
    Ignored(Ignored),
}

/// This node's identity and its heartbeat settings.
#[derive(Debug, Clone)]
pub struct Rules {
    pub node: NodeId,
    pub epoch: Epoch,
    pub heartbeat: Span,
    /// Dial a node only when a caller needs it.
    pub lazy: bool,
}

/// The nodes that are known.
#[derive(Debug)]
pub struct Peers {
    rules: Rules,
    endpoints: BTreeMap<Slot, Endpoint>,
    next_slot: u64,
    nodes: BTreeMap<NodeId, Peer>,
    /// Open outbound connections and their nodes. Some are no longer in use.
    dialled: BTreeMap<Generation, NodeId>,
    callers: Callers,
    removed: VecDeque<NodeId>,
    /// The version of this node's table.
    version: u64,
    /// The time of the last step.
    stepped: Mono,
}

impl Peers {
    pub fn new(rules: Rules) -> Self {
        Self {
            rules,
            endpoints: BTreeMap::new(),
            next_slot: 1,
            nodes: BTreeMap::new(),
            dialled: BTreeMap::new(),
            callers: Callers::default(),
            removed: VecDeque::new(),
            version: 1,
            stepped: Mono::ZERO,
        }
    }

    /// Handles one event.
    pub fn step(&mut self, now: Mono, event: Event, actions: &mut Vec<Action>) {
        self.discount_pause(now);
        match event {
            Event::Listed(listed) => self.listed(&listed),
            Event::Wanted { node } => self.wanted(&node),
            Event::Dialled { slot, generation, node, epoch } => {
                self.dialled(now, slot, (generation, node, epoch), actions);
            }
            Event::DialFailed { slot } => self.dial_failed(slot, actions),
            Event::Accepted { generation, node, epoch } => self.accepted(generation, node, epoch, actions),
            Event::Closed { generation } => self.closed(generation, actions),
            // Heartbeats add or remove no connection, so they skip the passes over all nodes below.
            Event::Beat { generation, beat } => return self.heartbeat_received(generation, beat, actions),
            Event::Echo { generation, echo } => return self.echoed(now, generation, echo, actions),
            Event::Table { generation, table, names } => {
                self.table_received(generation, table, names, actions)
            }
            Event::Published { version } => {
                self.version = version;
                actions.extend(self.callers.all().map(|generation| Action::SendTable { generation }));
            }
            Event::Tick => self.tick(now, actions),
        }
        self.tidy(actions);
        self.dial(now, actions);
    }

    /// When the next tick is due, if nothing else happens.
    pub fn due(&self) -> Option<Mono> {
        let heartbeat = self.rules.heartbeat;
        let nodes = self.nodes.values().filter_map(|peer| Some(peer.due(peer.conn.as_ref()?, heartbeat)));
        let endpoints = self
            .endpoints
            .values()
            .filter(|endpoint| self.is_dialled(endpoint))
            .map(|endpoint| endpoint.dial_at);
        nodes.chain(endpoints).min()
    }

    fn dialled(
        &mut self,
        now: Mono,
        slot: Slot,
        (generation, node, epoch): (Generation, NodeId, Epoch),
        actions: &mut Vec<Action>,
    ) {
        let close = |code, why| Action::Close { generation, code, why };
        let Some(endpoint) = self.endpoints.get_mut(&slot) else {
            return actions.push(close(&code::SUPERSEDED, "this node is no longer listed"));
        };
        (endpoint.dialling, endpoint.failed) = (false, false);
        let address = endpoint.address.clone();
        if node == self.rules.node {
            endpoint.ourselves = true;
            actions.push(Action::Ourselves { address });
            return actions.push(close(&code::IDENTITY_MISMATCH, "a node does not connect to itself"));
        }
        if let Some((listed, at_least)) = endpoint.listed.clone() {
            if listed != node {
                actions.push(Action::OtherNode { address, listed, is: node });
                return actions.push(close(&code::IDENTITY_MISMATCH, "another node is listed here"));
            }
            if epoch < at_least {
                return actions.push(close(&code::STALE_EPOCH, "a newer epoch of this node is listed"));
            }
        }
        endpoint.found = Some(node.clone());
        let peer = self.nodes.entry(node.clone()).or_default();
        if epoch < peer.epoch {
            return actions
                .push(close(&code::STALE_EPOCH, "a newer epoch of this node has already connected"));
        }
        if let Some(conn) = &peer.conn
            && conn.slot != slot
            && conn.epoch == epoch
        {
            actions.push(Action::SameNode { address, node });
            return actions.push(close(&code::SUPERSEDED, "this node has a connection already"));
        }
        self.dialled.insert(generation, node.clone());
        self.removed.retain(|removed| *removed != node);
        let peer = self.nodes.entry(node.clone()).or_default();
        if let Some(old) = peer.conn.take() {
            let (generation, code) = (old.generation, &code::SUPERSEDED);
            actions.push(Action::Close { generation, code, why: "a newer connection replaced this one" });
        }
        peer.adopt(Conn::new(slot, generation, epoch, now));
        peer.enter(&node, State::Online, actions);
        actions.push(Action::Offers { node: node.clone() });
        beat(&self.rules, now, peer, actions);
    }

    /// Returns the epoch that the service manager lists for an address. A configured address has none.
    pub(crate) fn epoch_listed_at(&self, slot: Slot) -> Option<Epoch> {
        self.endpoints.get(&slot)?.listed.as_ref().map(|(_, epoch)| *epoch)
    }

    /// Returns whether `address` is still dialled and its last dial failed.
    pub(crate) fn is_failing(&self, address: &str) -> bool {
        self.endpoints.values().any(|endpoint| endpoint.failed && endpoint.address == address)
    }

    fn dial_failed(&mut self, slot: Slot, actions: &mut Vec<Action>) {
        let Some(endpoint) = self.endpoints.get_mut(&slot) else { return };
        endpoint.dialling = false;
        if !std::mem::replace(&mut endpoint.failed, true) {
            actions.push(Action::NotReached { address: endpoint.address.clone() });
        }
    }

    fn closed(&mut self, generation: Generation, actions: &mut Vec<Action>) {
        self.callers.remove(generation);
        let Some(node) = self.dialled.remove(&generation) else { return };
        let Some(peer) = self.nodes.get_mut(&node) else { return };
        let its_own = peer.conn.as_ref().is_some_and(|conn| conn.generation == generation);
        if its_own {
            peer.lose(&node, actions);
        }
    }

    fn accepted(&mut self, generation: Generation, node: NodeId, epoch: Epoch, actions: &mut Vec<Action>) {
        let close = |generation, code, why| Action::Close { generation, code, why };
        if node == self.rules.node {
            let why = "this is the id of the node that was dialled";
            return actions.push(close(generation, &code::IDENTITY_MISMATCH, why));
        }
        let adopted = self.nodes.get(&node).map(|peer| peer.epoch);
        let known = adopted.max(self.callers.epoch(&node)).max(self.listed_epoch(&node));
        if known.is_some_and(|known| epoch < known) {
            let why = "a newer epoch of this node has already connected";
            return actions.push(close(generation, &code::STALE_EPOCH, why));
        }
        if let Some(old) = self.callers.insert(node, generation, epoch) {
            actions.push(close(old, &code::SUPERSEDED, "a newer connection replaced this one"));
        }
        actions.push(Action::SendTable { generation });
    }

    fn heartbeat_received(&mut self, generation: Generation, beat: Heartbeat, actions: &mut Vec<Action>) {
        match self.callers.epoch_of(generation) {
            None => return actions.push(Action::Ignored(Ignored::Connection)),
            Some(epoch) if epoch.0 != beat.epoch => return actions.push(Action::Ignored(Ignored::Epoch)),
            Some(_) => {}
        }
        let echo = HeartbeatAck { seq: beat.seq, epoch: self.rules.epoch.0 };
        actions.push(Action::Echo { generation, echo });
        if beat.known != self.version {
            actions.push(Action::SendTable { generation });
        }
    }

    /// The node whose connection this is.
    fn owner(&mut self, generation: Generation) -> Option<(&NodeId, &mut Peer)> {
        let node = self.dialled.get(&generation)?;
        let peer = self.nodes.get_mut(node)?;
        let its_own = peer.conn.as_ref().is_some_and(|conn| conn.generation == generation);
        its_own.then_some((node, peer))
    }

    fn echoed(&mut self, now: Mono, generation: Generation, echo: HeartbeatAck, actions: &mut Vec<Action>) {
        let heartbeat = self.rules.heartbeat;
        let Some((node, peer)) = self.owner(generation) else {
            return actions.push(Action::Ignored(Ignored::Connection));
        };
        let node = node.clone();
        match peer.echoed(now, echo) {
            Err(ignored) => actions.push(Action::Ignored(ignored)),
            Ok(()) if peer.silence(now) < heartbeat.times(SUSPECT_BEATS) => {
                peer.enter(&node, State::Online, actions);
            }
            Ok(()) => {}
        }
    }

    fn table_received(
        &mut self,
        generation: Generation,
        table: Table,
        names: Arc<BTreeSet<String>>,
        actions: &mut Vec<Action>,
    ) {
        let Some((node, peer)) = self.owner(generation) else {
            return actions.push(Action::Ignored(Ignored::Connection));
        };
        let node = node.clone();
        if table.epoch != peer.epoch.0 {
            actions.push(Action::Ignored(Ignored::Epoch));
        } else if table.version <= peer.version {
            actions.push(Action::Ignored(Ignored::OldTable));
        } else {
            (peer.version, peer.names) = (table.version, names);
            actions.push(Action::Offers { node });
        }
    }

    /// Discounts a pause of this process, which must not make peers look dead. While a connection exists, a
    /// step happens at every heartbeat, so a longer gap is such a pause.
    fn discount_pause(&mut self, now: Mono) {
        let gap = now.since(self.stepped);
        self.stepped = now;
        if gap > self.rules.heartbeat.times(2) {
            for conn in self.nodes.values_mut().filter_map(|peer| peer.conn.as_mut()) {
                conn.answered = (conn.answered + gap).min(now);
            }
        }
    }

    fn tick(&mut self, now: Mono, actions: &mut Vec<Action>) {
        let heartbeat = self.rules.heartbeat;
        let is_large = self.nodes.len() as u64 > ROUNDS_MAX;
        let round_end = if is_large { now + Span(heartbeat.0 / ROUNDS_MAX) } else { now };
        for (node, peer) in &mut self.nodes {
            if peer.conn.is_none() {
                continue;
            }
            let (silent, generation) = (peer.silence(now), peer.generation());
            if silent >= heartbeat.times(SUSPECT_BEATS) {
                peer.enter(node, State::Suspect, actions);
            }
            if silent >= heartbeat.times(OFFLINE_BEATS) {
                let why = "the node missed three heartbeats";
                actions.extend(generation.map(|generation| Action::Close {
                    generation,
                    code: &code::UNAVAILABLE,
                    why,
                }));
                peer.lose(node, actions);
            }
            if peer.conn.as_ref().is_some_and(|conn| conn.beat_at <= round_end) {
                beat(&self.rules, now, peer, actions);
            }
        }
    }

    /// Returns the state of `node`, or `None` if it is unknown.
    pub fn node(&self, node: &NodeId) -> Option<State> {
        let removed = || self.removed.contains(node).then_some(State::Removed);
        self.nodes.get(node).map(|peer| peer.state).or_else(removed)
    }

    /// Returns the services in `node`'s last table, or `None` if no table has arrived on its connection.
    pub fn names(&self, node: &NodeId) -> Option<&Arc<BTreeSet<String>>> {
        self.nodes.get(node).filter(|peer| peer.version != 0).map(|peer| &peer.names)
    }

    /// Asserts the invariants.
    pub fn check(&self) {
        for (node, peer) in &self.nodes {
            assert_eq!(
                peer.conn.is_some(),
                peer.state.is_live(),
                "{node} is {:?} with {:?}",
                peer.state,
                peer.conn
            );
            assert!(*node != self.rules.node, "{node} is a peer of itself");
            assert!(!self.removed.contains(node), "{node} is here and removed");
            if let Some(conn) = &peer.conn {
                assert_eq!(conn.epoch, peer.epoch, "{node} is connected under another epoch than its own");
                assert_eq!(
                    self.dialled.get(&conn.generation),
                    Some(node),
                    "{node}'s connection is another's"
                );
            } else {
                assert!(peer.names.is_empty() && peer.version == 0, "{node} has services but no connection");
            }
        }
        for endpoint in self.endpoints.values() {
            assert!(
                endpoint.is_listed || endpoint.node().is_some_and(|node| self.is_live(node)),
                "{endpoint:?} is left over"
            );
        }
        assert!(self.removed.len() <= REMOVED_MAX);
        self.callers.check();
    }

    fn is_live(&self, node: &NodeId) -> bool {
        self.nodes.get(node).is_some_and(|peer| peer.state.is_live())
    }
}

/// Sends a heartbeat on the connection of `peer`.
fn beat(rules: &Rules, now: Mono, peer: &mut Peer, actions: &mut Vec<Action>) {
    let known = peer.version;
    if let Some(conn) = &mut peer.conn {
        let seq = conn.beat(now, rules.heartbeat);
        peer.stats.beats += 1;
        let beat = Heartbeat { seq, epoch: rules.epoch.0, known };
        actions.push(Action::Beat { generation: conn.generation, beat });
    }
}

#[cfg(test)]
mod tests;
