//! What two groups of arbiters do with each other: the further one follows the sessions of the first, and slots go back and forth
//! all the time. What they say is lost, doubled and late, also past a change of the lead.

use base::{Generation, Span};
use global_cache::arbiter::{Action, Event};
use global_cache::slots;

use super::item::Item;
use super::phase::Phase;
use super::seat::{self, FIRST, FURTHER, NAMES};
use super::world::World;

const EVERY: Span = Span::millis(250);

fn other(group: usize) -> usize {
    if group == FIRST { FURTHER } else { FIRST }
}

impl World {
    /// Each leader lists what it has, offers again what has not arrived, and now and then gives a record away.
    pub fn carry(&mut self) {
        self.after(EVERY, Item::Carry);
        self.tell_group(FIRST, &Event::AskLiving { conn: Generation(0) });
        for group in [FIRST, FURTHER] {
            let Some(court) = &self.seats[group].court else { continue };
            self.routes.learn(NAMES[group], &court.core.slots());
            let mut leaving = court.core.leaving();
            if self.phase == Phase::Faults && self.rng.one_in(3) {
                let key = self.rng.below(self.keys.all.len() as u64) as usize;
                leaving.push((slots::of(self.keys.all[key].record), NAMES[other(group)].to_owned()));
            }
            for (slot, to) in leaving {
                self.at_seat(group, seat::Event::Told(Event::Give { slot, to }));
            }
        }
    }

    /// What a group has decided goes to the other one, if it is for that.
    pub fn pass_on(&mut self, group: usize, cause: &Event, action: &Action) {
        let event = match (cause, action) {
            (_, Action::Living { last, living, .. }) => {
                Event::Living { last: *last, living: living.iter().copied().collect() }
            }
            (_, Action::Parcel(parcel)) => Event::Adopt(parcel.clone()),
            (Event::Adopt(parcel), Action::Adopted { slot }) => {
                Event::Given { slot: *slot, moves: parcel.moves }
            }
            _ => return,
        };
        self.tell_group(other(group), &event);
    }

    fn tell_group(&mut self, group: usize, event: &Event) {
        let troubled = self.phase == Phase::Faults && self.rng.one_in(5);
        for _ in 0..if troubled { self.rng.below(3) } else { 1 } {
            let takes = self.rng.millis(1, if troubled { 3_000 } else { 5 });
            self.after(takes, seat::Event::Told(event.clone()).at(group));
        }
    }
}
