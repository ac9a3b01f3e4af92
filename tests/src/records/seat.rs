//! One group of arbiters through all who lead it: who does now, what a majority has written down, and what happens to it.

use std::collections::VecDeque;

use base::{Mono, Span};
use global_cache::arbiter::{self, Action, Saves};

use super::archive::Archive;
use super::court::{Court, Sends};
use super::exile::Exile;
use super::invariants::Seen;
use super::item::Item;
use super::link::Way;
use super::plan::Plan;
use super::provider::Clock;
use super::talk::{ConnId, Up};
use super::world::World;

/// The group that keeps the sessions, and the one that follows it.
pub const FIRST: usize = 0;
pub const FURTHER: usize = 1;
pub const NAMES: [&str; 2] = [global_cache::slots::FIRST, "b"];
const TICK: Span = Span::millis(50);

/// See the module.
pub struct Seat {
    pub court: Option<Court>,
    /// Who led before, and does not know that he leads no more.
    pub exile: Option<Exile>,
    pub archive: Archive,
    pub life: u64,
    pub clock: Clock,
    pub paused: bool,
    backlog: VecDeque<Event>,
}

/// What happens to a group.
pub enum Event {
    /// A provider's word reaches it.
    Up { conn: ConnId, up: Up },
    /// It learns that a connection is over.
    Hung { conn: ConnId },
    /// A word of the other group reaches it, or of an operator.
    Told(arbiter::Event),
    /// It looks at its clock.
    Tick { life: u64 },
    /// A majority has written down what its leader has decided.
    Saved { life: u64 },
    /// The next one leads after this one.
    Start { life: u64 },
    /// This one stands still no longer.
    Resume { life: u64 },
    /// Whoever led and was cut off hears of it.
    ExileOver,
}

impl Event {
    pub fn at(self, group: usize) -> Item {
        Item::At { group, event: self }
    }
}

impl Seat {
    pub fn new(plan: &Plan) -> Self {
        let (archive, clock) = (Archive::new(plan.saves), Clock { rate: plan.arbiter_rate, offset: 77 });
        Self { court: None, exile: None, archive, life: 0, clock, paused: false, backlog: VecDeque::new() }
    }

    fn closed(&mut self, conn: ConnId) {
        if let Some(court) = &mut self.court {
            court.closed(conn);
        }
    }
}

impl World {
    pub fn at_seat(&mut self, group: usize, event: Event) {
        let seat = &mut self.seats[group];
        match event {
            Event::Up { .. } | Event::Hung { .. } | Event::Told(_) | Event::Tick { .. } if seat.paused => {
                seat.backlog.push_back(event);
            }
            Event::Up { conn, up } => {
                if self.links.carries(conn, Way::Up) && !self.ask_exile(group, conn, &up) {
                    self.judge(group, |court, now, sends| court.hear(now, conn, up, sends));
                }
            }
            Event::Hung { conn } => seat.closed(conn),
            Event::Told(event) => self.judge(group, |court, now, sends| court.told(now, event, sends)),
            Event::Tick { life } if life == seat.life && seat.court.is_some() => {
                self.at_seat(group, Event::Told(arbiter::Event::Tick));
                self.after(TICK, Event::Tick { life }.at(group));
            }
            Event::Saved { life } if life == seat.life => {
                if let Some(turn) = seat.archive.written() {
                    self.pronounce(group, turn.sends);
                }
            }
            Event::Start { life } if life == seat.life => self.court_start(group),
            Event::Resume { life } if life == seat.life => self.court_resume(group),
            Event::ExileOver => self.end_exile(group),
            // Of one who leads no more.
            Event::Tick { .. } | Event::Saved { .. } | Event::Start { .. } | Event::Resume { .. } => {}
        }
    }

    /// Lets the arbiter judge something, and sends what it says, at once or when it is written down.
    fn judge(&mut self, group: usize, ask: impl FnOnce(&mut Court, Mono, &mut Sends)) {
        let seat = &mut self.seats[group];
        let here = seat.clock.here(self.now);
        let Some(court) = &mut seat.court else { return };
        let warming = court.core.status().warming;
        let mut sends = Sends { epoch: court.epoch, at: here, ..Sends::default() };
        ask(court, here, &mut sends);
        sends.opens = warming && !court.core.status().warming;
        if self.steps.is_multiple_of(64) {
            court.core.check();
        }
        let silent = sends.judged.iter().all(|judged| judged.actions.is_empty()) && !sends.opens;
        if seat.archive.saves == Saves::Nothing || silent {
            return self.pronounce(group, sends);
        }
        let at = seat.archive.write(self.now, sends, &mut self.rng);
        self.queue.push(at, Event::Saved { life: seat.life }.at(group));
    }

    fn pronounce(&mut self, group: usize, sends: Sends) {
        let (epoch, here, name) = (sends.epoch, sends.at, NAMES[group]);
        // One of several counts its sessions on, and those that it goes on with keep their fences.
        let several = self.plan.saves != Saves::Nothing;
        if sends.opens && group == FIRST {
            self.watch.ledger.evicted(|fence| fence.epoch < epoch);
        }
        for judged in &sends.judged {
            if judged.event != arbiter::Event::Tick {
                self.say(|| format!("{name}: {:?}", judged.event));
            }
            for action in &judged.actions {
                self.say(|| format!("{name}:   {action:?}"));
                if let Action::Lost { session } = action {
                    self.watch.ledger.evicted(|fence| {
                        fence.session == session.number && (several || fence.epoch == epoch)
                    });
                }
                self.pass_on(group, &judged.event, action);
            }
            self.watch.see(self.now, &Seen::Judged { judged, group, epoch, here });
        }
        for (conn, down) in sends.down {
            self.send_down(conn, down);
        }
        for conn in sends.closed {
            self.seats[group].closed(conn);
        }
    }

    /// Somebody leads, unless somebody does already.
    pub fn court_start(&mut self, group: usize) {
        let seat = &mut self.seats[group];
        if seat.court.is_some() {
            return;
        }
        seat.life += 1;
        let life = seat.life;
        seat.court = Some(Court::new(life, seat.clock.here(self.now), group != FIRST, &seat.archive));
        seat.paused = false;
        seat.backlog.clear();
        self.say(|| format!("{} starts as {life}", NAMES[group]));
        self.after(TICK, Event::Tick { life }.at(group));
    }

    pub fn court_resume(&mut self, group: usize) {
        self.seats[group].paused = false;
        for event in std::mem::take(&mut self.seats[group].backlog) {
            self.at_seat(group, event);
        }
    }
}
