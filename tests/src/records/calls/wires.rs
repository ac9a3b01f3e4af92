//! Connections between providers, ordered in each direction. As in TCP, lost frames are retransmitted: a
//! blocked direction delays its frames and delivers them all when it reopens.

use std::collections::BTreeMap;

use base::{Mono, Span};
use servers::Rng;

use super::super::messages::ProcessId;

/// A connection; a later one has a larger number.
pub type WireId = u64;
/// 0 has dialled, 1 has accepted.
pub type Side = usize;

#[derive(Debug)]
struct Wire {
    ends: [ProcessId; 2],
    open: [bool; 2],
    /// Arrival time of each side's last frame.
    last: [Mono; 2],
}

/// All mesh connections.
#[derive(Debug, Default)]
pub struct Wires {
    wires: BTreeMap<WireId, Wire>,
    made: WireId,
    /// Blocked directions (from, to), and until when.
    shut: BTreeMap<(usize, usize), Mono>,
    /// Pairs of providers whose frames are duplicated, and until when.
    double: BTreeMap<(usize, usize), Mono>,
}

impl Wires {
    pub fn open(&mut self, from: ProcessId, to: ProcessId) -> WireId {
        self.made += 1;
        self.wires.insert(self.made, Wire { ends: [from, to], open: [true; 2], last: [Mono::ZERO; 2] });
        self.made
    }

    /// Returns the receiver and arrival time of a frame sent now, and whether it is duplicated. Returns
    /// `None` if the other end is closed.
    pub fn arrives(
        &mut self,
        wire: WireId,
        side: Side,
        now: Mono,
        rng: &mut Rng,
    ) -> Option<(ProcessId, Mono, bool)> {
        let there = self.wires.get_mut(&wire)?;
        let (from, to) = (there.ends[side], there.ends[1 - side]);
        if !there.open[1 - side] {
            return None;
        }
        let free = self.shut.get(&(from.who, to.who)).copied().unwrap_or_default();
        let lost = if rng.one_in(200) { rng.between(20_000, 250_000) } else { 0 };
        let at = now.max(free) + Span(rng.between(100, 2_000) + lost);
        there.last[side] = there.last[side].max(at);
        let pair = (from.who.min(to.who), from.who.max(to.who));
        let twice = self.double.get(&pair).is_some_and(|until| *until > now) && rng.one_in(2);
        Some((to, there.last[side], twice))
    }

    /// Closes one end.
    pub fn close(&mut self, wire: WireId, side: Side) {
        if let Some(there) = self.wires.get_mut(&wire) {
            there.open[side] = false;
            if !there.open[1 - side] {
                self.wires.remove(&wire);
            }
        }
    }

    /// Returns a provider's open ends.
    pub fn of(&self, pid: ProcessId) -> Vec<(WireId, Side)> {
        let ends = self.wires.iter().flat_map(|(wire, there)| {
            (0..2).filter(|side| there.ends[*side] == pid && there.open[*side]).map(|side| (*wire, side))
        });
        ends.collect()
    }

    /// Returns the connections between two providers, with the incarnation at each end.
    pub fn between(&self, one: usize, other: usize) -> Vec<(WireId, [ProcessId; 2])> {
        let joins = |there: &Wire| {
            let ends = there.ends.map(|end| end.who);
            ends == [one, other] || ends == [other, one]
        };
        self.wires.iter().filter(|(_, there)| joins(there)).map(|(wire, there)| (*wire, there.ends)).collect()
    }

    pub fn shut(&mut self, from: usize, to: usize, until: Mono) {
        let shut = self.shut.entry((from, to)).or_default();
        *shut = until.max(*shut);
    }

    pub fn double(&mut self, one: usize, other: usize, until: Mono) {
        self.double.insert((one.min(other), one.max(other)), until);
    }

    /// Stops blocking and duplicating new frames.
    pub fn heal(&mut self) {
        self.shut.clear();
        self.double.clear();
    }
}
