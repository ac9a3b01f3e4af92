//! Connections between providers and the global cache, ordered in each direction. A break loses the messages
//! in flight, and either end may take a long time to notice it.

use std::collections::BTreeMap;

use base::{Mono, Span};
use servers::Rng;

use super::messages::{ConnId, ProcessId};

/// The direction: `Up` is towards the global cache.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    Up,
    Down,
}

/// One connection.
#[derive(Debug)]
pub struct Link {
    pub pid: ProcessId,
    /// The global cache shard.
    pub group: usize,
    /// Whether each direction drops messages.
    broken: [bool; 2],
    /// Arrival time of the last message in each direction.
    last: [Mono; 2],
}

/// Network faults between a provider and the global cache.
#[derive(Debug, Clone, Copy, Default)]
pub struct LinkFaults {
    /// Maximum extra latency, and until when it applies.
    pub slow: Option<(Span, Mono)>,
    /// New connections fail until this time.
    pub shut: Mono,
}

/// All global cache connections.
#[derive(Debug, Default)]
pub struct Links {
    links: BTreeMap<ConnId, Link>,
    faults: BTreeMap<usize, LinkFaults>,
    made: ConnId,
}

impl Links {
    pub fn open(&mut self, pid: ProcessId, group: usize) -> ConnId {
        self.made += 1;
        let link = Link { pid, group, broken: [false; 2], last: [Mono::ZERO; 2] };
        self.links.insert(self.made, link);
        self.made
    }

    pub fn get(&self, conn: ConnId) -> Option<&Link> {
        self.links.get(&conn)
    }

    /// Returns whether this direction still delivers messages.
    pub fn carries(&self, conn: ConnId, way: Direction) -> bool {
        self.links.get(&conn).is_some_and(|link| !link.broken[way as usize])
    }

    /// Drops all further messages in this direction, without notifying either end.
    pub fn silence(&mut self, conn: ConnId, way: Direction) {
        if let Some(link) = self.links.get_mut(&conn) {
            link.broken[way as usize] = true;
        }
    }

    pub fn close(&mut self, conn: ConnId) -> Option<Link> {
        self.links.remove(&conn)
    }

    /// When a message that is sent now arrives: never before an earlier one.
    pub fn arrives(&mut self, conn: ConnId, way: Direction, now: Mono, rng: &mut Rng) -> Option<Mono> {
        let link = self.links.get_mut(&conn)?;
        let slow = self.faults.get(&link.pid.who).and_then(|faults| faults.slow);
        let more = slow.filter(|(_, until)| *until > now).map_or(0, |(most, _)| rng.below(most.0));
        // Occasionally a packet is lost and retransmitted.
        let lost = if rng.one_in(200) { rng.between(20_000, 250_000) } else { 0 };
        let at = now + Span(rng.between(100, 2_000) + more + lost);
        let last = &mut link.last[way as usize];
        *last = (*last).max(at);
        Some(*last)
    }

    pub fn faults(&mut self, who: usize) -> &mut LinkFaults {
        self.faults.entry(who).or_default()
    }

    pub fn is_shut(&self, who: usize, now: Mono) -> bool {
        self.faults.get(&who).is_some_and(|faults| faults.shut > now)
    }

    pub fn heal(&mut self) {
        self.faults.clear();
    }
}
