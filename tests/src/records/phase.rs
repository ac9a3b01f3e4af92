//! How a run goes from faults to rest: what workers do in each phase, and when it is over.

use base::{Mono, Span};

use super::invariants::Seen;
use super::item::{Event, Item};
use super::plan::HEAL;
use super::talk::Place;
use super::work::Op;
use super::world::World;

/// So long after healing everybody has changed every record.
pub const PROGRESS: Span = Span::secs(60);
/// From the last transaction to the last look.
const REST: Span = Span::secs(8);

/// Where the run stands.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// Things go wrong.
    Faults,
    /// Nothing does any more, and everybody is to change every record.
    Healed,
    /// Nothing is begun any more; what is under way ends, by then.
    Rest(Mono),
    /// Everybody leaves, by then.
    Leaving(Mono),
}

impl World {
    /// What a worker does next.
    pub fn next_op(&mut self, place: Place) -> Option<Op> {
        match self.phase {
            Phase::Faults => {}
            Phase::Healed => {
                let missing = self.changed[place.who].iter().position(|changed| !changed);
                if let Some(key) = missing.filter(|_| self.rng.one_in(2)) {
                    return Some(Op::change(&self.keys, key));
                }
            }
            Phase::Rest(_) | Phase::Leaving(_) => return None,
        }
        Some(Op::draw(&self.keys, &mut self.rng))
    }

    /// Goes from phase to phase; true: it is over.
    pub fn is_over(&mut self) -> bool {
        match self.phase {
            Phase::Faults => false,
            Phase::Healed => {
                if self.changed.iter().chain(&self.called).flatten().all(|done| *done) {
                    self.phase = Phase::Rest(self.now + REST);
                } else if self.now.since(HEAL) > PROGRESS {
                    let (changed, called) = (&self.changed, &self.called);
                    let why = format!("who has changed what: {changed:?}, and called what: {called:?}");
                    self.watch.fail("progress", self.now, why);
                }
                false
            }
            Phase::Rest(until) if self.now >= until => {
                self.look_around();
                self.see(&Seen::Rests);
                self.phase = Phase::Leaving(self.now + REST);
                for who in 0..self.providers.len() {
                    let place = self.providers[who].place();
                    self.after(Span::ZERO, Item::In { place, event: Event::Stop });
                }
                false
            }
            Phase::Leaving(until) if self.now >= until => {
                for court in self.seats.iter().filter_map(|seat| seat.court.as_ref()) {
                    let status = court.core.status();
                    court.core.check();
                    self.watch.see(self.now, &Seen::Left { status });
                }
                true
            }
            Phase::Rest(_) | Phase::Leaving(_) => false,
        }
    }
}
