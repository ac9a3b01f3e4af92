//! Traffic between two global cache shards. The second follows the sessions of the first, and slots migrate
//! continuously. Messages are lost, duplicated and delayed, even across a leader change.

use base::{Generation, Span};
use global_cache::lock_manager::{Action, Event};
use global_cache::slots;

use super::item::Item;
use super::phase::Phase;
use super::shard::{self, FIRST, FURTHER, NAMES};
use super::world::World;

const EVERY: Span = Span::millis(250);

fn other(group: usize) -> usize {
    if group == FIRST { FURTHER } else { FIRST }
}

impl World {
    /// Each leader publishes its slots, resends unfinished migrations, and occasionally starts a new one.
    pub fn carry(&mut self) {
        self.after(EVERY, Item::Carry);
        self.send_to_group(FIRST, &Event::AskLiving { conn: Generation(0) });
        for group in [FIRST, FURTHER] {
            let Some(server) = &self.shards[group].server else { continue };
            self.routes.learn(NAMES[group], &server.core.slots());
            let mut leaving = server.core.leaving();
            if self.phase == Phase::Faults && self.rng.one_in(3) {
                let key = self.rng.below(self.keys.all.len() as u64) as usize;
                leaving.push((slots::of(self.keys.all[key].record), NAMES[other(group)].to_owned()));
            }
            for (slot, to) in leaving {
                self.at_shard(group, shard::Event::Command(Event::Give { slot, to }));
            }
        }
    }

    /// Forwards a shard's action to the other shard, if it is addressed to it.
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
        self.send_to_group(other(group), &event);
    }

    fn send_to_group(&mut self, group: usize, event: &Event) {
        let troubled = self.phase == Phase::Faults && self.rng.one_in(5);
        for _ in 0..if troubled { self.rng.below(3) } else { 1 } {
            let takes = self.rng.millis(1, if troubled { 3_000 } else { 5 });
            self.after(takes, shard::Event::Command(event.clone()).at(group));
        }
    }
}
