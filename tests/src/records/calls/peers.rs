//! A provider's mesh: dials, accepts and loses connections, and derives ownership from the service manager's
//! list.

use std::collections::BTreeSet;
use std::sync::Arc;

use base::{Epoch, Mono, ServerId, Span};
use linkstead::sim::{Members, Offer, Origin};
use mesh::peers::{Action, Event as Peers, Listed, Slot};
use wire::mesh::Table;

use super::super::cache_server::node;
use super::super::item::Item;
use super::super::messages::ProcessId;
use super::super::phase::Phase;
use super::super::provider::Process;
use super::super::world::World;
use super::messages::{Event, Frame};
use super::runtime::Conn;
use super::wires::WireId;

/// Dial timeout.
const DIAL_MAX: Span = Span::secs(2);

impl Event {
    /// Addresses the event to a provider.
    pub fn at(self, pid: ProcessId) -> Item {
        Item::In { pid, event: self.into() }
    }
}

impl From<Event> for super::super::item::Event {
    fn from(event: Event) -> Self {
        Self::Calls(event)
    }
}

impl World {
    /// Schedules an event for a provider.
    pub fn at(&mut self, at: Mono, pid: ProcessId, event: Event) {
        self.queue.push(at, event.at(pid));
    }

    pub fn calls(&mut self, process: &mut Process, event: Event) {
        let pid = process.pid;
        match event {
            Event::Listed { version, all } => self.listed(process, version, &all),
            Event::Accepted { wire, from } => {
                let (generation, epoch) = (process.rpc.generation(), Epoch(from.life));
                let caller = process.rpc.desk.caller(&node(from.who), epoch);
                let conn = Conn { generation, side: 1, peer: from, dialling: None, caller };
                process.rpc.conns.insert(wire, conn);
                self.frame(process, wire, Frame::Hello);
                self.peers(process, Peers::Accepted { generation, node: node(from.who), epoch });
            }
            Event::DialLate { wire, slot } => {
                if process.rpc.conns.get(&wire).is_some_and(|conn| conn.dialling == Some(slot)) {
                    self.hang_up_wire(process, wire);
                    self.peers(process, Peers::DialFailed { slot });
                }
            }
            Event::DialFailed { slot } => self.peers(process, Peers::DialFailed { slot }),
            Event::Received { wire, frame } => self.on_frame(process, wire, frame),
            Event::Closed { wire } => self.closed(process, wire),
            Event::Tick => {
                let now = self.here(pid);
                if process.rpc.tick.is_some_and(|tick| tick <= now) {
                    process.rpc.tick = None;
                    self.peers(process, Peers::Tick);
                }
            }
            Event::Publish if matches!(self.phase, Phase::Rest(_) | Phase::Leaving(_)) => {}
            Event::Publish => {
                process.rpc.version += 1;
                let version = process.rpc.version;
                self.peers(process, Peers::Published { version });
                let wait = self.rng.millis(200, 6_000);
                self.after(wait, Event::Publish.at(pid));
            }
            Event::Begin => self.begin_call(process),
            Event::Again { id } => self.send_call(process, id),
            Event::GaveUp { id, late } => self.gave_up(process, id, late),
            Event::Look { ticket } => self.look_at_run(process, ticket),
            Event::Worked { ticket } => self.worked(process, ticket),
            Event::Late { ticket } => self.run_late(process, ticket),
        }
    }

    fn listed(&mut self, process: &mut Process, version: u64, all: &[ProcessId]) {
        if version <= process.rpc.listed {
            return;
        }
        process.rpc.listed = version;
        let offer = |pid: &ProcessId| Offer { node: node(pid.who), server: ServerId(pid.who as u32) };
        process.rpc.members = Members::new(all.iter().map(offer).collect());
        let listed = |pid: &ProcessId| Listed {
            node: Some((node(pid.who), Epoch(pid.life))),
            address: pid.who.to_string(),
        };
        self.peers(process, Peers::Listed(all.iter().map(listed).collect()));
    }

    fn on_frame(&mut self, process: &mut Process, wire: WireId, frame: Frame) {
        let Some(conn) = process.rpc.conns.get_mut(&wire) else { return };
        let (generation, peer) = (conn.generation, conn.peer);
        match frame {
            Frame::Hello => {
                if let Some(slot) = conn.dialling.take() {
                    self.watch.ledger.book.dialled(process.pid.who, peer, self.now);
                    let (node, epoch) = (node(peer.who), Epoch(peer.life));
                    self.peers(process, Peers::Dialled { slot, generation, node, epoch });
                }
            }
            Frame::Beat(beat) => self.peers(process, Peers::Beat { generation, beat }),
            Frame::Echo(echo) => self.peers(process, Peers::Echo { generation, echo }),
            Frame::Table { table, names } => self.peers(process, Peers::Table { generation, table, names }),
            Frame::Call { number, sent } => self.call_arrived(process, wire, number, sent),
            Frame::Cancel { number } => {
                let origin = Origin { connection: generation, call: number };
                self.desk(process, linkstead::sim::Event::Cancelled(origin));
            }
            Frame::Answer { number, outcome } => self.answered(process, Some(wire), number, outcome),
        }
    }

    fn closed(&mut self, process: &mut Process, wire: WireId) {
        let Some(conn) = process.rpc.conns.remove(&wire) else { return };
        self.wires.close(wire, conn.side);
        match conn.dialling {
            Some(slot) => self.peers(process, Peers::DialFailed { slot }),
            None => self.peers(process, Peers::Closed { generation: conn.generation }),
        }
        self.broken(process, wire);
    }

    /// Closes a connection. The peer sees the close after the frames already sent.
    fn hang_up_wire(&mut self, process: &mut Process, wire: WireId) {
        let Some(conn) = process.rpc.conns.remove(&wire) else { return };
        self.notify_closed(wire, conn.side);
        self.wires.close(wire, conn.side);
        self.broken(process, wire);
    }

    /// Notifies the other end that this end has closed.
    pub fn notify_closed(&mut self, wire: WireId, side: usize) {
        if let Some((pid, at, _)) = self.wires.arrives(wire, side, self.now, &mut self.rng) {
            self.at(at, pid, Event::Closed { wire });
        }
    }

    /// Sends a frame.
    pub fn frame(&mut self, process: &Process, wire: WireId, frame: Frame) {
        let Some(conn) = process.rpc.conns.get(&wire) else { return };
        let Some((pid, at, twice)) = self.wires.arrives(wire, conn.side, self.now, &mut self.rng) else {
            return;
        };
        if self.providers[pid.who].pid() != pid {
            // A new incarnation has the port and resets the connection.
            return self.at(at, process.pid, Event::Closed { wire });
        }
        if twice {
            let again = frame.clone();
            self.at(at, pid, Event::Received { wire, frame: again });
        }
        self.at(at, pid, Event::Received { wire, frame });
    }

    fn peers(&mut self, process: &mut Process, event: Peers) {
        let mut actions = Vec::new();
        let here = self.here(process.pid);
        process.rpc.peers.step(here, event, &mut actions);
        process.rpc.peers.check();
        process.rpc.looks = true;
        for action in actions {
            self.obey_peers(process, action);
        }
        let due = process.rpc.peers.due();
        if let Some(due) = due.filter(|due| process.rpc.tick.is_none_or(|tick| *due < tick)) {
            process.rpc.tick = Some(due);
            let at = self.providers[process.pid.who].clock.there(due).max(self.now);
            self.at(at, process.pid, Event::Tick);
        }
    }

    fn obey_peers(&mut self, process: &mut Process, action: Action) {
        let pid = process.pid;
        match action {
            Action::Dial { slot, address } => self.dial_peer(process, slot, &address),
            Action::Close { generation, .. } => {
                let Some(wire) = process.rpc.wire(generation) else { return };
                self.hang_up_wire(process, wire);
                self.peers(process, Peers::Closed { generation });
            }
            Action::Beat { generation, beat } => self.frame_on(process, generation, Frame::Beat(beat)),
            Action::Echo { generation, echo } => self.frame_on(process, generation, Frame::Echo(echo)),
            Action::SendTable { generation } => {
                let table = Table { epoch: pid.life, version: process.rpc.version };
                let names = Arc::new(BTreeSet::from([process.rpc.offers(pid)]));
                self.frame_on(process, generation, Frame::Table { table, names });
            }
            Action::Changed { node, from, to } => {
                self.say(|| format!("{pid}: {node} was {} and is {}", from.as_str(), to.as_str()));
            }
            Action::Ignored(_) => self.watch.tally.ignored += 1,
            Action::NotReached { .. } | Action::Offers { .. } => {}
            Action::SameNode { .. } | Action::Ourselves { .. } | Action::OtherNode { .. } => {
                panic!("the service manager lists each provider once, at its real address: {action:?}")
            }
        }
    }

    fn frame_on(&mut self, process: &Process, generation: base::Generation, frame: Frame) {
        if let Some(wire) = process.rpc.wire(generation) {
            self.frame(process, wire, frame);
        }
    }

    fn dial_peer(&mut self, process: &mut Process, slot: Slot, address: &str) {
        let (pid, who) = (process.pid, address.parse::<usize>().unwrap_or_default());
        let there = &self.providers[who];
        let peer = there.pid();
        if there.process.is_none() {
            let wait = self.rng.millis(1, 20);
            return self.after(wait, Event::DialFailed { slot }.at(pid));
        }
        let wire = self.wires.open(pid, peer);
        let generation = process.rpc.generation();
        let conn = Conn { generation, side: 0, peer, dialling: Some(slot), caller: None };
        process.rpc.conns.insert(wire, conn);
        if let Some((peer, at, _)) = self.wires.arrives(wire, 0, self.now, &mut self.rng) {
            self.at(at, peer, Event::Accepted { wire, from: pid });
        }
        self.after(DIAL_MAX, Event::DialLate { wire, slot }.at(pid));
    }

    /// Records every provider's view of its peers.
    pub fn look_around(&mut self) {
        for who in 0..self.providers.len() {
            let (pid, here) = (self.providers[who].pid(), self.here(self.providers[who].pid()));
            if let Some(process) = self.providers[who].process.as_ref().filter(|_| self.plan.calls) {
                self.watch.ledger.book.looks(process.rpc.view(pid, here));
            }
        }
    }

    /// Publishes a new service list, which each provider receives after a random delay.
    pub fn relist(&mut self) {
        self.registry_version += 1;
        let version = self.registry_version;
        let all: Vec<ProcessId> =
            self.registry.iter().map(|(who, life)| ProcessId { who: *who, life: *life }).collect();
        self.say(|| format!("the service manager lists {all:?}"));
        for who in 0..self.providers.len() {
            let pid = self.providers[who].pid();
            let wait = if self.rng.one_in(3) { self.rng.millis(1, 1_500) } else { self.rng.millis(1, 30) };
            self.after(wait, Event::Listed { version, all: all.clone() }.at(pid));
        }
    }
}
