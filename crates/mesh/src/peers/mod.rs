//! Core: which nodes are known, how each of them is, and what it offers. Everything that is known of a node comes from the
//! connection that we dialled to it: who it is from its hello there, how it is from the echoes of our beats, what it offers
//! from its tables. A connection that it dialled to us says only where to send our table.

mod inbound;
mod listed;
mod peer;
mod show;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use base::{Epoch, Generation, Mono, NodeId, Span};
use wire::code::{self, Code};
use wire::mesh::{Beat, Echo, Table};

use inbound::Callers;
use listed::Place;
use peer::{Conn, Peer};
pub use show::{ShownPeer, ShownPlace};

/// Nodes that are remembered as removed; beyond that the one removed first is forgotten.
pub const REMOVED_MAX: usize = 1_024;
/// Missed beats that make a node suspect, and that make it offline.
const SUSPECT_BEATS: u64 = 2;
const OFFLINE_BEATS: u64 = 3;

/// How a node is, as this node sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum State {
    /// Never reached so far.
    Connecting,
    Online,
    /// It missed two beats.
    Suspect,
    /// It missed three beats, or its connection closed.
    Offline,
    /// It is not listed any more and was not online.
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

    /// A connection stands.
    pub const fn is_live(self) -> bool {
        matches!(self, State::Online | State::Suspect)
    }
}

/// One place that is dialled.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Slot(pub u64);

/// A node as it is listed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listed {
    /// Who is there and under which epoch at least, as the directory says. A list of addresses does not know.
    pub node: Option<(NodeId, Epoch)>,
    /// `host:port`.
    pub address: String,
}

/// What happened.
#[derive(Debug, Clone, PartialEq)]
pub enum Event {
    /// All nodes that are listed now.
    Listed(Vec<Listed>),
    /// Somebody wants to call this node.
    Wanted { node: NodeId },
    /// A dial has become a connection, and its other end said who it is.
    Dialled { slot: Slot, generation: Generation, node: NodeId, epoch: Epoch },
    /// A dial came to nothing.
    DialFailed { slot: Slot },
    /// A node has connected to us.
    Accepted { generation: Generation, node: NodeId, epoch: Epoch },
    /// A connection is over, whoever dialled it.
    Closed { generation: Generation },
    /// On a connection that was dialled to us.
    Beat { generation: Generation, beat: Beat },
    /// On a connection that we dialled.
    Echo { generation: Generation, echo: Echo },
    /// On a connection that we dialled.
    Table { generation: Generation, table: Table, names: Arc<BTreeSet<String>> },
    /// What this node offers has changed: the version of its table.
    Published { version: u64 },
    /// Time has passed.
    Tick,
}

/// Why something that came changes nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Ignored {
    /// A connection that is not the node's any more, or one of the other direction.
    Connection,
    /// It speaks of another epoch than the one adopted on this connection.
    Epoch,
    /// A table that is not newer than the one that is there.
    OldTable,
    /// An echo of no beat that waits for one.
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

/// What is to be done.
#[derive(Debug, Clone, PartialEq)]
pub enum Action {
    /// Answered with [`Event::Dialled`] or [`Event::DialFailed`], within the limit of a dial.
    Dial {
        slot: Slot,
        address: String,
    },
    /// Say goodbye and close.
    Close {
        generation: Generation,
        code: &'static Code,
        why: &'static str,
    },
    Beat {
        generation: Generation,
        beat: Beat,
    },
    Echo {
        generation: Generation,
        echo: Echo,
    },
    /// Send the whole table of this node.
    SendTable {
        generation: Generation,
    },
    /// A node is in another state.
    Changed {
        node: NodeId,
        from: State,
        to: State,
    },
    /// Nobody has answered at this address since it is listed, or since its node was lost. Said once.
    NotReached {
        address: String,
    },
    /// What a node offers is another thing now.
    Offers {
        node: NodeId,
    },
    /// Two addresses are of one node; this one is left.
    SameNode {
        address: String,
        node: NodeId,
    },
    /// An address is this node's own; it is left.
    Ourselves {
        address: String,
    },
    /// Another node answers than the one that is listed.
    OtherNode {
        address: String,
        listed: NodeId,
        is: NodeId,
    },
    /// Something changed nothing.
    Ignored(Ignored),
}

/// What this node is, and how it looks after others.
#[derive(Debug, Clone)]
pub struct Rules {
    pub node: NodeId,
    pub epoch: Epoch,
    pub heartbeat: Span,
    /// Dial a node only once somebody wants to call it.
    pub lazy: bool,
}

/// The nodes that are known.
#[derive(Debug)]
pub struct Peers {
    rules: Rules,
    places: BTreeMap<Slot, Place>,
    next_slot: u64,
    nodes: BTreeMap<NodeId, Peer>,
    /// Connections that we dialled and that are not over, with whose they are. Some are not in use any more.
    dialled: BTreeMap<Generation, NodeId>,
    callers: Callers,
    removed: VecDeque<NodeId>,
    /// The version of our own table.
    version: u64,
    /// When something happened last.
    stepped: Mono,
}

impl Peers {
    pub fn new(rules: Rules) -> Self {
        Self {
            rules,
            places: BTreeMap::new(),
            next_slot: 1,
            nodes: BTreeMap::new(),
            dialled: BTreeMap::new(),
            callers: Callers::default(),
            removed: VecDeque::new(),
            version: 1,
            stepped: Mono::ZERO,
        }
    }

    /// What `event` leads to.
    pub fn step(&mut self, now: Mono, event: Event, actions: &mut Vec<Action>) {
        self.forgive(now);
        match event {
            Event::Listed(listed) => self.listed(&listed),
            Event::Wanted { node } => self.wanted(&node),
            Event::Dialled { slot, generation, node, epoch } => {
                self.dialled(now, slot, (generation, node, epoch), actions);
            }
            Event::DialFailed { slot } => self.dial_failed(slot, actions),
            Event::Accepted { generation, node, epoch } => self.accepted(generation, node, epoch, actions),
            Event::Closed { generation } => self.closed(generation, actions),
            Event::Beat { generation, beat } => self.beaten(generation, beat, actions),
            Event::Echo { generation, echo } => self.echoed(now, generation, echo, actions),
            Event::Table { generation, table, names } => self.told(generation, table, names, actions),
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
        let places = self.places.values().filter(|place| self.is_dialled(place)).map(|place| place.dial_at);
        nodes.chain(places).min()
    }

    fn dialled(
        &mut self,
        now: Mono,
        slot: Slot,
        (generation, node, epoch): (Generation, NodeId, Epoch),
        actions: &mut Vec<Action>,
    ) {
        let close = |code, why| Action::Close { generation, code, why };
        let Some(place) = self.places.get_mut(&slot) else {
            return actions.push(close(&code::SUPERSEDED, "this node is not listed any more"));
        };
        (place.dialling, place.failed) = (false, false);
        let address = place.address.clone();
        if node == self.rules.node {
            place.ourselves = true;
            actions.push(Action::Ourselves { address });
            return actions.push(close(&code::IDENTITY_MISMATCH, "a node does not connect to itself"));
        }
        if let Some((listed, at_least)) = place.listed.clone() {
            if listed != node {
                actions.push(Action::OtherNode { address, listed, is: node });
                return actions.push(close(&code::IDENTITY_MISMATCH, "another node is listed here"));
            }
            if epoch < at_least {
                return actions.push(close(&code::STALE_EPOCH, "a later start of this node is listed"));
            }
        }
        place.found = Some(node.clone());
        let peer = self.nodes.entry(node.clone()).or_default();
        if epoch < peer.epoch {
            return actions.push(close(&code::STALE_EPOCH, "a later start of this node was here"));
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
            actions.push(Action::Close { generation, code, why: "a newer connection took this one's place" });
        }
        peer.adopt(Conn::new(slot, generation, epoch, now));
        peer.enter(&node, State::Online, actions);
        actions.push(Action::Offers { node: node.clone() });
        beat(&self.rules, now, peer, actions);
    }

    fn dial_failed(&mut self, slot: Slot, actions: &mut Vec<Action>) {
        let Some(place) = self.places.get_mut(&slot) else { return };
        place.dialling = false;
        if !std::mem::replace(&mut place.failed, true) {
            actions.push(Action::NotReached { address: place.address.clone() });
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
            let why = "a later start of this node was here";
            return actions.push(close(generation, &code::STALE_EPOCH, why));
        }
        if let Some(old) = self.callers.insert(node, generation, epoch) {
            actions.push(close(old, &code::SUPERSEDED, "a newer connection took this one's place"));
        }
        actions.push(Action::SendTable { generation });
    }

    fn beaten(&mut self, generation: Generation, beat: Beat, actions: &mut Vec<Action>) {
        match self.callers.epoch_of(generation) {
            None => return actions.push(Action::Ignored(Ignored::Connection)),
            Some(epoch) if epoch.0 != beat.epoch => return actions.push(Action::Ignored(Ignored::Epoch)),
            Some(_) => {}
        }
        let echo = Echo { seq: beat.seq, epoch: self.rules.epoch.0 };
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

    fn echoed(&mut self, now: Mono, generation: Generation, echo: Echo, actions: &mut Vec<Action>) {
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

    fn told(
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
        } else if table.version <= peer.version && table.epoch == peer.epoch.0 {
            actions.push(Action::Ignored(Ignored::OldTable));
        } else {
            (peer.version, peer.names) = (table.version, names);
            actions.push(Action::Offers { node });
        }
    }

    /// Who was stopped for a while heard nobody meanwhile, and that is nobody's silence: while there is a connection,
    /// something happens at each heartbeat.
    fn forgive(&mut self, now: Mono) {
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
        for (node, peer) in &mut self.nodes {
            if peer.conn.is_none() {
                continue;
            }
            let (silent, generation) = (peer.silence(now), peer.generation());
            if silent >= heartbeat.times(SUSPECT_BEATS) {
                peer.enter(node, State::Suspect, actions);
            }
            if silent >= heartbeat.times(OFFLINE_BEATS) {
                let why = "the node does not answer";
                actions.extend(generation.map(|generation| Action::Close {
                    generation,
                    code: &code::UNAVAILABLE,
                    why,
                }));
                peer.lose(node, actions);
            }
            if peer.conn.as_ref().is_some_and(|conn| now >= conn.beat_at) {
                beat(&self.rules, now, peer, actions);
            }
        }
    }

    /// How `node` is; `None`: nobody knows it.
    pub fn node(&self, node: &NodeId) -> Option<State> {
        let removed = || self.removed.contains(node).then_some(State::Removed);
        self.nodes.get(node).map(|peer| peer.state).or_else(removed)
    }

    /// What `node` offers, as its last table said; `None`: nothing was said since it was connected to.
    pub fn names(&self, node: &NodeId) -> Option<&Arc<BTreeSet<String>>> {
        self.nodes.get(node).filter(|peer| peer.version != 0).map(|peer| &peer.names)
    }

    /// What always holds between two steps.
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
                assert!(
                    peer.names.is_empty() && peer.version == 0,
                    "{node} offers something and is not here"
                );
            }
        }
        for place in self.places.values() {
            assert!(
                place.is_listed || place.node().is_some_and(|node| self.is_live(node)),
                "{place:?} is left over"
            );
        }
        assert!(self.removed.len() <= REMOVED_MAX);
        self.callers.check();
    }

    fn is_live(&self, node: &NodeId) -> bool {
        self.nodes.get(node).is_some_and(|peer| peer.state.is_live())
    }
}

/// Beats on the connection of `peer`.
fn beat(rules: &Rules, now: Mono, peer: &mut Peer, actions: &mut Vec<Action>) {
    let known = peer.version;
    if let Some(conn) = &mut peer.conn {
        let seq = conn.beat(now, rules.heartbeat);
        peer.stats.beats += 1;
        let beat = Beat { seq, epoch: rules.epoch.0, known };
        actions.push(Action::Beat { generation: conn.generation, beat });
    }
}

#[cfg(test)]
mod tests;
