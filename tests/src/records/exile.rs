//! A leader of several arbiters who is cut off from the others and has not heard of it. The providers that are cut off with him
//! still ask him; what he may say without a majority he says, and anything else he waits for in vain, until he is told.

use global_cache::arbiter::Action;
use global_cache::server::needs_the_lead;

use super::court::{Court, Sends};
use super::seat::Event;
use super::talk::{ConnId, Up};
use super::world::World;

/// See the module.
#[derive(Debug)]
pub struct Exile {
    court: Court,
    /// He waits for a majority, and says nothing more.
    waits: bool,
}

impl World {
    /// He who led goes on, as he believes, with some of the providers; the others lose him at once.
    pub(super) fn banish(&mut self, group: usize, court: Court) {
        self.say(|| "the arbiter that led is cut off from the others".to_owned());
        for who in 0..self.providers.len() {
            if self.rng.one_in(2) {
                self.cut(who, group);
            }
        }
        self.seats[group].exile = Some(Exile { court, waits: false });
        // A proposal waits two seconds; until one is made nobody tells him.
        let span = self.rng.millis(300, 9_000);
        self.after(span, Event::ExileOver.at(group));
    }

    /// Hears a provider whose connection is his; false: it is not.
    pub(super) fn ask_exile(&mut self, group: usize, conn: ConnId, up: &Up) -> bool {
        let Some(mut exile) = self.seats[group].exile.take() else { return false };
        let his = exile.court.has(conn);
        if his && !exile.waits {
            let here = self.seats[group].clock.here(self.now);
            let mut sends = Sends { epoch: exile.court.epoch, at: here, ..Sends::default() };
            exile.court.hear(here, conn, up.clone(), &mut sends);
            let actions = || sends.judged.iter().flat_map(|judged| &judged.actions);
            exile.waits = actions().any(|action| matches!(action, Action::Save(_)) || needs_the_lead(action));
            if !exile.waits {
                self.say(|| format!("the one cut off: {} words", sends.down.len()));
                self.watch.tally.exile += sends.down.len() as u64;
                for (conn, down) in sends.down {
                    self.send_down(conn, down);
                }
            }
        }
        self.seats[group].exile = Some(exile);
        his
    }

    /// He has heard of the other leader, and lets go of everybody.
    pub(super) fn end_exile(&mut self, group: usize) {
        let Some(exile) = self.seats[group].exile.take() else { return };
        for who in 0..self.providers.len() {
            if self.conn(who, group).is_some_and(|conn| exile.court.has(conn)) {
                self.cut(who, group);
            }
        }
    }
}
