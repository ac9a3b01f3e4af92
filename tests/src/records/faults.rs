//! What goes wrong, and how it ends.

use base::Span;
use global_cache::arbiter::Saves;

use super::calls;
use super::item::{Event, Item};
use super::link::Way;
use super::phase::Phase;
use super::plan::Fault;
use super::seat::{self, FIRST};
use super::talk::{Place, Up};
use super::world::World;

impl World {
    pub fn fault(&mut self, fault: Fault) {
        if self.phase != Phase::Faults {
            return;
        }
        self.say(|| format!("! {fault:?}"));
        self.watch.tally.faults += 1;
        let group = if self.seats.len() > 1 { self.rng.below(2) as usize } else { FIRST };
        match fault {
            Fault::Pause { who, span } => {
                self.providers[who].paused = true;
                let place = self.providers[who].place();
                self.watch.ledger.book.stands_still(place, self.now);
                let life = self.providers[who].life;
                self.after(span, Item::Resume { who, life });
            }
            Fault::Crash { who, span } => {
                self.crash(who);
                self.after(span, Item::Start { who });
            }
            Fault::Stop { who } => {
                let place = self.providers[who].place();
                self.after(Span::ZERO, Item::In { place, event: Event::Stop });
            }
            Fault::Cut { who } => self.cut(who, group),
            Fault::Silence { who, up, down, span } => {
                self.links.weather(who).shut = self.now + span;
                if let Some(conn) = self.conn(who, group) {
                    for (way, silent) in [(Way::Up, up), (Way::Down, down)] {
                        if silent {
                            self.links.silence(conn, way);
                        }
                    }
                }
            }
            Fault::Slow { who, span, most } => {
                self.links.weather(who).slow = Some((most, self.now + span));
            }
            Fault::Ghost { who } => self.ghost(who),
            Fault::ArbiterCrash { span } => self.court_crash(group, span),
            Fault::ArbiterPause { span } => {
                self.seats[group].paused = true;
                let life = self.seats[group].life;
                self.after(span, seat::Event::Resume { life }.at(group));
            }
            Fault::Storage { trouble, span } => self.storage.trouble(trouble, self.now + span),
            Fault::Unlist { who, span } => {
                let life = self.providers[who].life;
                self.list(who, life, false);
                self.after(span, Item::List { who, life, listed: true });
            }
            Fault::Break { who, other } => self.break_wires(who, other),
            Fault::Shut { who, other, both, span } => {
                let until = self.now + span;
                self.wires.shut(who, other, until);
                if both {
                    self.wires.shut(other, who, until);
                }
            }
            Fault::Double { who, other, span } => self.wires.double(who, other, self.now + span),
            Fault::StorageCrash => {
                // What was on its way is made and not answered, or answered as a failure and not made.
                let trouble = [super::storage::Trouble::Forgets, super::storage::Trouble::Refuses(None)];
                let which = trouble[self.rng.below(2) as usize];
                let span = self.rng.millis(2, 40);
                self.storage.trouble(which, self.now + span);
            }
        }
    }

    pub(super) fn conn(&self, who: usize, group: usize) -> Option<u64> {
        self.providers[who]
            .body
            .as_ref()
            .and_then(|body| if group == FIRST { body.conn } else { body.further.conn })
    }

    /// Both ends learn of it, each in its time.
    pub(super) fn cut(&mut self, who: usize, group: usize) {
        let Some(conn) = self.conn(who, group) else { return };
        self.links.silence(conn, Way::Up);
        self.links.silence(conn, Way::Down);
        let place = self.providers[who].place();
        let (up, down) = (self.rng.millis(0, 400), self.rng.millis(0, 400));
        self.over(conn, up, seat::Event::Hung { conn });
        self.after(down, Item::In { place, event: Event::Closed { conn } });
    }

    /// The connections between two providers break; each end learns of it in its time.
    fn break_wires(&mut self, who: usize, other: usize) {
        for (wire, ends) in self.wires.between(who, other) {
            for (side, place) in ends.into_iter().enumerate() {
                self.wires.close(wire, side);
                let wait = self.rng.millis(0, 400);
                self.after(wait, calls::Event::Closed { wire }.at(place));
            }
        }
    }

    /// A provider is no more, and with it its ends of connections. Others hear of that from its system, or from nobody.
    fn drop_wires(&mut self, place: Place, said: bool) {
        self.watch.ledger.book.gone(place, self.now);
        for (wire, side) in self.wires.of(place) {
            if said {
                self.tell_closed(wire, side);
            }
            self.wires.close(wire, side);
        }
    }

    /// The directory lists a start of a provider, or no longer does.
    pub fn list(&mut self, who: usize, life: u64, listed: bool) {
        let known = self.directory.get(&who).copied();
        let there = self.providers[who].life == life && self.providers[who].body.is_some();
        if listed && there && known < Some(life) {
            self.directory.insert(who, life);
        } else if !listed && known == Some(life) {
            self.directory.remove(&who);
        } else {
            return;
        }
        self.relist();
    }

    /// A login of an earlier connection arrives late, from somebody who no longer listens.
    fn ghost(&mut self, who: usize) {
        let provider = &self.providers[who];
        let (place, sent) = (provider.place(), provider.clock.here(self.now));
        if provider.body.is_none() {
            return;
        }
        let Some(court) = &mut self.seats[FIRST].court else { return };
        let conn = self.links.open(place, FIRST);
        court.opened(conn);
        self.links.silence(conn, Way::Down);
        let late = self.rng.millis(0, 1_500);
        self.over(conn, late, seat::Event::Up { conn, up: Up::Login { place, sent } });
        let over = late + self.rng.millis(0, 800);
        self.over(conn, over, seat::Event::Hung { conn });
    }

    fn crash(&mut self, who: usize) {
        let provider = &mut self.providers[who];
        let place = provider.place();
        let Some(body) = provider.body.take() else { return };
        provider.backlog.clear();
        provider.paused = false;
        self.watch.ledger.lost(place);
        self.watch.ledger.minds.remove(&who);
        let said = self.rng.one_in(2);
        self.drop_wires(place, said);
        let noticed = self.rng.millis(200, 6_000);
        self.after(noticed, Item::List { who, life: place.life, listed: false });
        for conn in body.conn.into_iter().chain(body.further.conn) {
            self.links.silence(conn, Way::Up);
            self.links.silence(conn, Way::Down);
            let wait = self.rng.millis(0, 300);
            self.over(conn, wait, seat::Event::Hung { conn });
        }
    }

    fn court_crash(&mut self, group: usize, span: Span) {
        let Some(court) = self.seats[group].court.take() else { return };
        self.seats[group].archive.dies(&mut self.rng);
        let several = self.seats[group].archive.saves != Saves::Nothing;
        if several && self.seats[group].exile.is_none() && !self.seats[group].paused && self.rng.one_in(2) {
            self.banish(group, court);
        } else {
            for who in 0..self.providers.len() {
                if self.conn(who, group).is_some_and(|conn| court.has(conn)) {
                    self.cut(who, group);
                }
            }
        }
        let life = self.seats[group].life;
        self.after(span, seat::Event::Start { life }.at(group));
    }

    /// A provider has written everything and is gone. It starts again, unless the run is about to end.
    pub fn left(&mut self, place: Place) {
        self.say(|| format!("{place} has left"));
        self.drop_wires(place, true);
        self.watch.ledger.minds.remove(&place.who);
        self.watch.ledger.lost(place);
        if !matches!(self.phase, Phase::Leaving(_)) {
            let wait = self.rng.millis(1, 1_000);
            self.after(wait, Item::Start { who: place.who });
        }
    }

    /// Nothing goes wrong from now on.
    pub fn heal(&mut self) {
        self.say(|| "all heals".to_owned());
        self.storage.heal();
        self.links.heal();
        self.wires.heal();
        for group in 0..self.seats.len() {
            self.end_exile(group);
            self.court_start(group);
            self.court_resume(group);
        }
        for who in 0..self.providers.len() {
            let (place, life) = (self.providers[who].place(), self.providers[who].life);
            if self.providers[who].body.is_none() {
                self.after(Span::ZERO, Item::Start { who });
            }
            for group in 0..self.seats.len() {
                let whole = |conn| self.links.carries(conn, Way::Up) && self.links.carries(conn, Way::Down);
                if let Some(conn) = self.conn(who, group).filter(|conn| !whole(*conn)) {
                    self.after(Span::ZERO, Item::In { place, event: Event::Closed { conn } });
                }
            }
            self.after(Span::ZERO, Item::Resume { who, life });
            if self.plan.calls {
                self.after(Span::ZERO, Item::List { who, life, listed: true });
            }
        }
        self.phase = Phase::Healed;
    }
}
