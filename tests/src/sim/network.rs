//! The simulated network. Each connection is an ordered stream in each direction with its own delays; there
//! is no ordering across connections. The plan cuts, stalls and half-opens connections.

use std::collections::BTreeMap;
use std::fmt;

use base::{Mono, Span};

use super::env::Env;
use super::queue::Item;
use super::talk::{Packet, Syn};

/// Maximum latency of a connection that is not blocked.
pub const DELAY_MS_MAX: u64 = 300;

/// One connection, counted over the whole run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ConnId(pub u64);

impl fmt::Display for ConnId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "~{}", self.0)
    }
}

/// One incarnation of the process in a slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ProcessId {
    pub slot: usize,
    pub life: u32,
}

impl fmt::Display for ProcessId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "@{}.{}", self.slot, self.life)
    }
}

/// 0 dialled, 1 accepted.
pub type Side = usize;

/// Placeholder incarnation for a connection that has not been accepted yet.
const NOBODY: u32 = u32::MAX;

#[derive(Debug)]
struct Wire {
    ends: [End; 2],
    /// All messages are dropped, including those in flight, and neither end is notified.
    is_broken: bool,
    /// The service manager's next notification is lost.
    loses_notice: bool,
    /// The next notification is duplicated.
    doubles_notice: bool,
}

#[derive(Debug)]
struct End {
    pid: ProcessId,
    open: bool,
    /// The earliest arrival time of the next message.
    due: Mono,
    received_at: Mono,
    asked: bool,
}

#[derive(Debug, Default)]
pub struct Network {
    wires: BTreeMap<ConnId, Wire>,
    /// From slot, to slot: what is sent before then arrives after then.
    blocked: BTreeMap<(usize, usize), Mono>,
    /// When the last fault that touched a slot is over.
    disturbed: BTreeMap<usize, Mono>,
    dialled: u64,
}

impl Network {
    /// Returns the receiver at this end, or `None` if the end is closed or the connection is cut.
    pub fn receiver(&self, conn: ConnId, to: Side) -> Option<ProcessId> {
        let wire = self.wires.get(&conn).filter(|wire| !wire.is_broken)?;
        wire.ends[to].open.then_some(wire.ends[to].pid)
    }

    /// Returns the process at this end, even if the connection is cut.
    pub fn end(&self, conn: ConnId, to: Side) -> Option<ProcessId> {
        let wire = self.wires.get(&conn)?;
        wire.ends[to].open.then_some(wire.ends[to].pid)
    }

    pub fn peer(&self, conn: ConnId, of: Side) -> Option<ProcessId> {
        Some(self.wires.get(&conn)?.ends[1 - of].pid)
    }

    pub fn accept(&mut self, conn: ConnId, life: u32) {
        if let Some(wire) = self.wires.get_mut(&conn) {
            wire.ends[1].pid.life = life;
        }
    }

    pub fn record_receipt(&mut self, conn: ConnId, at: Side, now: Mono) {
        if let Some(wire) = self.wires.get_mut(&conn) {
            (wire.ends[at].received_at, wire.ends[at].asked) = (now, false);
        }
    }

    /// Closes this end without telling the other; a connection without ends is forgotten.
    pub fn shut(&mut self, conn: ConnId, at: Side) {
        if let Some(wire) = self.wires.get_mut(&conn) {
            wire.ends[at].open = false;
            if !wire.ends[1 - at].open {
                self.wires.remove(&conn);
            }
        }
    }

    /// Every connection between two slots.
    pub fn between(&self, a: usize, b: usize) -> Vec<ConnId> {
        let joins = |wire: &Wire| {
            let slots = wire.ends.each_ref().map(|end| end.pid.slot);
            slots == [a, b] || slots == [b, a]
        };
        self.wires.iter().filter(|(_, wire)| joins(wire)).map(|(&conn, _)| conn).collect()
    }

    pub fn disconnect(&mut self, conn: ConnId) {
        if let Some(wire) = self.wires.get_mut(&conn) {
            wire.is_broken = true;
        }
    }

    pub fn lose_notice(&mut self, conn: ConnId) {
        if let Some(wire) = self.wires.get_mut(&conn) {
            wire.loses_notice = true;
        }
    }

    pub fn double_notice(&mut self, conn: ConnId) {
        if let Some(wire) = self.wires.get_mut(&conn) {
            wire.doubles_notice = true;
        }
    }

    pub fn block(&mut self, from: usize, to: usize, until: Mono) {
        self.blocked.insert((from, to), until);
    }

    /// Ends blocking and loss. Cut connections stay cut: their ends must detect that.
    pub fn heal(&mut self) {
        self.blocked.clear();
        self.wires.values_mut().for_each(|wire| (wire.loses_notice, wire.doubles_notice) = (false, false));
    }

    /// A fault touches this slot until then.
    pub fn disturb(&mut self, slot: usize, until: Mono) {
        let known = self.disturbed.entry(slot).or_default();
        *known = until.max(*known);
    }

    /// Returns whether the connection and its ends have been free of faults long enough to respond.
    pub fn is_healthy(&self, conn: ConnId, now: Mono) -> bool {
        let Some(wire) = self.wires.get(&conn).filter(|wire| !wire.is_broken) else { return false };
        wire.ends.iter().all(|end| end.open && self.is_calm(end.pid.slot, now))
    }

    /// Returns whether this incarnation is running and has been free of faults for a while.
    pub fn could_speak(&self, pid: ProcessId, now: Mono) -> bool {
        let mine = |wire: &Wire| wire.ends.iter().any(|end| end.pid == pid && end.open);
        self.is_calm(pid.slot, now) && self.wires.values().any(mine)
    }

    fn is_calm(&self, slot: usize, now: Mono) -> bool {
        self.disturbed.get(&slot).is_none_or(|&over| over + Span::secs(3) < now)
    }

    fn side(&self, conn: ConnId, pid: ProcessId) -> Option<Side> {
        let wire = self.wires.get(&conn)?;
        (0..2).find(|&side| wire.ends[side].pid == pid && wire.ends[side].open)
    }
}

impl Env {
    /// Dials; what is sent at once waits behind the hello.
    pub fn dial(&mut self, from: ProcessId, to: usize, syn: Syn) -> ConnId {
        self.network.dialled += 1;
        let conn = ConnId(self.network.dialled);
        let end = |pid| End { pid, open: true, due: Mono::ZERO, received_at: self.now, asked: false };
        let ends = [end(from), end(ProcessId { slot: to, life: NOBODY })];
        self.network
            .wires
            .insert(conn, Wire { ends, is_broken: false, loses_notice: false, doubles_notice: false });
        self.send(from, conn, Packet::Syn(syn));
        conn
    }

    pub fn send(&mut self, from: ProcessId, conn: ConnId, talk: Packet) {
        let Some(side) = self.network.side(conn, from) else { return };
        let Some(wire) = self.network.wires.get_mut(&conn).filter(|wire| !wire.is_broken) else { return };
        if wire.loses_notice && talk.is_notice() {
            wire.loses_notice = false;
            self.trace.say(self.now, || format!("{conn} loses {talk}"));
            return;
        }
        let to = 1 - side;
        if wire.doubles_notice
            && let Some(again) = talk.again()
        {
            wire.doubles_notice = false;
            self.trace.say(self.now, || format!("{conn} doubles {talk}"));
            if let Some(at) = self.due(conn, to) {
                self.queue.push(at, Item::Deliver { conn, to, talk: again });
            }
        }
        if let Some(at) = self.due(conn, to) {
            self.queue.push(at, Item::Deliver { conn, to, talk });
        }
    }

    /// Closes this end; the other learns it behind what was sent before.
    pub fn close(&mut self, from: ProcessId, conn: ConnId) {
        let Some(side) = self.network.side(conn, from) else { return };
        self.notify_end(conn, 1 - side);
        self.network.shut(conn, side);
    }

    /// Closes only the sending half. Messages are received until the peer closes.
    pub fn finish(&mut self, from: ProcessId, conn: ConnId) {
        if let Some(side) = self.network.side(conn, from) {
            self.notify_end(conn, 1 - side);
        }
    }

    /// Tells the end `to` that the connection is over, in order, unless the connection is cut.
    pub fn notify_end(&mut self, conn: ConnId, to: Side) {
        if self.network.receiver(conn, to).is_some()
            && let Some(at) = self.due(conn, to)
        {
            self.queue.push(at, Item::Gone { conn, to });
        }
    }

    /// Closes a dead process's connections. Peers are notified unless `hard` is set.
    pub fn hang_up(&mut self, pid: ProcessId, hard: bool) {
        let ends = |(&conn, wire): (&ConnId, &Wire)| {
            (0..2).find(|&side| wire.ends[side].pid == pid && wire.ends[side].open).map(|side| (conn, side))
        };
        let mine: Vec<_> = self.network.wires.iter().filter_map(ends).collect();
        for (conn, side) in mine {
            if !hard {
                self.notify_end(conn, 1 - side);
            }
            self.network.shut(conn, side);
        }
    }

    /// Refuses a connection.
    pub fn refuse(&mut self, conn: ConnId) {
        self.notify_end(conn, 0);
        self.network.shut(conn, 1);
    }

    /// Returns this end's idle time, or `None` if it is closed. Pings once when it has been idle too long.
    pub fn silence(&mut self, me: ProcessId, conn: ConnId) -> Option<Span> {
        let side = self.network.side(conn, me)?;
        let end = &mut self.network.wires.get_mut(&conn)?.ends[side];
        let silent = self.now.since(end.received_at);
        if silent >= self.beat && !end.asked {
            end.asked = true;
            self.send(me, conn, Packet::Ping);
        }
        Some(silent)
    }

    /// When the next message reaches the end `to`: never before one sent earlier.
    fn due(&mut self, conn: ConnId, to: Side) -> Option<Mono> {
        let delay = match self.rng.below(400) {
            0 => self.rng.millis(80, DELAY_MS_MAX),
            1..20 => self.rng.millis(3, 80),
            _ => Span::micros(self.rng.between(150, 3_000)),
        };
        let wire = self.network.wires.get_mut(&conn)?;
        let (from, slot) = (wire.ends[1 - to].pid.slot, wire.ends[to].pid.slot);
        let free = self.network.blocked.get(&(from, slot)).copied().unwrap_or_default();
        let end = &mut wire.ends[to];
        end.due = end.due.max(self.now.max(free) + delay);
        Some(end.due)
    }
}
