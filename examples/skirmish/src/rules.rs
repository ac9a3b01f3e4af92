//! The match type `Skirmish`: its state and its rules. It does no I/O and reads no clock.

use std::time::Duration;

use linkstead::arena::{Context, Match, Rejection, Seat, SeatChange, View, Viewer, match_defaults};
use linkstead::crates::base::hash;
use linkstead::prelude::*;
use linkstead::requests::GameCode;
use prost::Message;

use crate::codes::Refusal;
use crate::entities::MOTION;
use crate::map::{self, CRATES, Point, RADIUS, SPAWNS};
use crate::messages::entity::Kind;
use crate::messages::input::Action;
use crate::messages::{
    Aim, Direction, Entity, Input, MatchSetup, Motion, Reply, Reward, Shot, Standing, Summary,
};
use crate::tactics::Situation;

pub const FIGHTERS_MAX: u32 = 10;
pub const SECONDS_MAX: u32 = 1_800;
/// The most bullets of a setup.
pub const AMMUNITION_MAX: u32 = 1_000;
pub const HEALTH: u32 = 3;
pub const RELOAD_TICKS: u32 = 4;
pub const RESPAWN_TICKS: u32 = 40;
pub const CRATE_BULLETS: u32 = 10;
/// A fighter with this many bullets leaves the crates to the others.
const AMMUNITION_FULL: u32 = 30;
const CRATE_RETURN_TICKS: u32 = 100;
pub const HIT_COINS: u32 = 1;
/// Paid in addition to the hit.
pub const KILL_COINS: u32 = 5;
/// Paid at the end to each remaining player, with `OUTRANK_COINS` for each fighter in a lower place.
pub const FINISH_COINS: u32 = 5;
pub const OUTRANK_COINS: u32 = 10;
/// Ticks between two actions of a computer opponent.
const COMPUTER_TICKS: u32 = 6;

/// The state of a match. It is a protobuf message, so the snapshot cannot omit a field.
#[derive(Clone, PartialEq, Message)]
pub struct Skirmish {
    #[prost(uint32, tag = "1")]
    pub(crate) end_tick: u32,
    #[prost(uint32, tag = "2")]
    pub(crate) kills_max: u32,
    /// Indexed by seat.
    #[prost(message, repeated, tag = "3")]
    pub(crate) fighters: Vec<Fighter>,
    /// For each crate, the ticks until it returns; 0 while it is there.
    #[prost(uint32, repeated, tag = "4")]
    pub(crate) crate_waits: Vec<u32>,
    /// One bit for each seat whose player is not connected. Only the view may depend on it; see `hash`.
    #[prost(uint32, tag = "5")]
    pub(crate) away_seats: u32,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct Fighter {
    /// Empty while the seat is open.
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(bool, tag = "2")]
    pub computer: bool,
    #[prost(bool, tag = "3")]
    pub left: bool,
    /// `None` while the fighter is not on the map.
    #[prost(message, optional, tag = "4")]
    pub motion: Option<Motion>,
    /// The direction of the last `walk`, which a wall may block.
    #[prost(enumeration = "Direction", tag = "5")]
    pub heading: i32,
    #[prost(uint32, tag = "6")]
    pub health: u32,
    #[prost(uint32, tag = "7")]
    pub respawn_tick: u32,
    #[prost(uint32, tag = "8")]
    pub ammunition: u32,
    #[prost(message, optional, tag = "9")]
    pub last_shot: Option<Shot>,
    #[prost(uint32, tag = "10")]
    pub shots: u32,
    #[prost(uint32, tag = "11")]
    pub hits: u32,
    #[prost(uint32, tag = "12")]
    pub kills: u32,
    #[prost(uint32, tag = "13")]
    pub deaths: u32,
    #[prost(uint32, tag = "14")]
    pub crates: u32,
    #[prost(uint32, tag = "15")]
    pub coins: u32,
}

#[match_defaults]
impl Match for Skirmish {
    const MODULE: i32 = 32;
    const NAME: &'static str = "Skirmish";
    const BUILD: &'static str = "1";
    /// A round trip of 250 ms, the page's interpolation delay of 100 ms, and the wait for a tick.
    const REWIND_MAX: Duration = Duration::from_millis(400);
    const REJECTIONS: &'static [GameCode] = Refusal::CODES;

    type Setup = MatchSetup;
    type Input = Input;
    type Reply = Reply;
    type Entity = Entity;
    type Event = Reward;
    type Summary = Summary;

    fn init(_cx: &mut Context<Self>, setup: MatchSetup, seats: &[Seat]) -> Result<Self, String> {
        if !is_playable(&setup, seats.len()) {
            return Err(format!("{setup:?} with {} seats is outside the limits of a skirmish", seats.len()));
        }
        let players = seats.iter().map(|seat| (seat.account.clone().unwrap_or_default(), false));
        let computers = (1..=setup.computers).map(|number| (format!("Computer {number}"), true));
        let fighter = |((name, computer), spawn): ((String, bool), Point)| {
            let mut fighter = Fighter { name, computer, ammunition: setup.ammunition, ..Fighter::default() };
            if !fighter.name.is_empty() {
                fighter.spawn(spawn, 0);
            }
            fighter
        };
        Ok(Self {
            end_tick: setup.seconds * Self::TICK_RATE,
            kills_max: setup.kills_max,
            fighters: players.chain(computers).zip(SPAWNS).map(fighter).collect(),
            crate_waits: vec![0; CRATES.len()],
            away_seats: (1 << seats.len()) - 1,
        })
    }

    fn apply(&mut self, cx: &mut Context<Self>, seat: u32, input: Input) -> Result<Reply, Rejection> {
        Ok(self.act(cx, seat as usize, input)?)
    }

    fn tick(&mut self, cx: &mut Context<Self>) {
        let now = now(cx);
        self.crate_waits.iter_mut().for_each(|wait| *wait = wait.saturating_sub(1));
        for seat in 0..self.fighters.len() {
            self.advance(cx, seat);
            if self.fighters[seat].computer && (now + seat as u32).is_multiple_of(COMPUTER_TICKS) {
                self.play_computer(cx, seat);
            }
        }
        let has_winner = self.kills_max > 0 && self.fighters.iter().any(|it| it.kills >= self.kills_max);
        let players = || self.fighters.iter().filter(|it| !it.computer && !it.name.is_empty());
        let is_deserted = players().next().is_some() && players().all(|it| it.left);
        if now >= self.end_tick || has_winner || is_deserted {
            self.finish(cx);
        }
    }

    fn seat_changed(&mut self, cx: &mut Context<Self>, seat: u32, change: SeatChange<'_>) {
        let fighter = &mut self.fighters[seat as usize];
        match change {
            SeatChange::Connected(account) => {
                self.away_seats &= !(1 << seat);
                if fighter.name.is_empty() {
                    account.clone_into(&mut fighter.name);
                    fighter.spawn(SPAWNS[seat as usize], now(cx));
                }
            }
            SeatChange::Disconnected => {
                self.away_seats |= 1 << seat;
                fighter.walk(Direction::Still, now(cx));
            }
            SeatChange::Left => (fighter.left, fighter.motion) = (true, None),
            _ => {}
        }
    }

    fn view(&self, view: &mut View<Entity>) {
        crate::entities::add_all(self, view);
    }

    /// Leaves `away_seats` out, so that the matches of releases without it replay unchanged.
    fn hash(&self) -> u64 {
        let snapshot = match self.away_seats {
            0 => self.snapshot(),
            _ => Self { away_seats: 0, ..self.clone() }.snapshot(),
        };
        hash::wide(&snapshot) as u64
    }

    fn winners(summary: &Summary) -> Vec<u32> {
        let winners = summary.standings.iter().filter(|it| !it.computer && it.name == summary.winner);
        winners.map(|it| it.seat).collect()
    }
}

/// Returns whether a match with this setup and this many seats for players is within the limits.
pub fn is_playable(setup: &MatchSetup, seats: usize) -> bool {
    (2..=u64::from(FIGHTERS_MAX)).contains(&(seats as u64 + u64::from(setup.computers)))
        && (1..=SECONDS_MAX).contains(&setup.seconds)
        && setup.ammunition <= AMMUNITION_MAX
}

/// The time limit keeps the tick far below `u32::MAX`.
fn now(cx: &Context<Skirmish>) -> u32 {
    cx.tick() as u32
}

impl Skirmish {
    /// Returns the crates that can be collected, with their numbers.
    pub(crate) fn crates(&self) -> impl Iterator<Item = (usize, Point)> {
        CRATES.into_iter().enumerate().filter(|(number, _)| self.crate_waits[*number] == 0)
    }

    /// Returns the seats and positions of the other fighters on the map.
    fn enemies(&self, seat: usize, now: u32) -> Vec<(usize, Point)> {
        let others = self.fighters.iter().enumerate().filter(|(other, _)| *other != seat);
        others.filter_map(|(other, fighter)| Some((other, fighter.motion?.at(now)))).collect()
    }

    /// Returns the living enemies where the shooter saw them. One that has appeared since then is where it is now.
    fn targets(&self, cx: &Context<Self>, seat: usize) -> Vec<(usize, Point)> {
        let mut targets = self.enemies(seat, now(cx));
        let seen = cx.seen_tick();
        // The logs of release 0.1.1 have no seen ticks, and must replay unchanged.
        if seen + 1 == cx.tick() {
            return targets;
        }
        for (enemy, position) in &mut targets {
            let entity = cx.entity_at(seen, Viewer::Seat(seat as u32), MOTION + *enemy as u32);
            if let Some(Kind::Motion(motion)) = entity.and_then(|it| it.kind) {
                *position = motion.at(seen as u32);
            }
        }
        targets
    }

    fn act(&mut self, cx: &mut Context<Self>, seat: usize, input: Input) -> Result<Reply, Refusal> {
        let mut reply = Reply::default();
        match input.action.ok_or(Refusal::BadInput)? {
            Action::Walk(direction) => {
                let direction = Direction::try_from(direction).map_err(|_| Refusal::BadInput)?;
                self.fighters[seat].walk(direction, now(cx));
            }
            Action::Shoot(aim) => {
                if let Some(target) = self.shoot(cx, seat, aim)? {
                    (reply.hit, reply.kill) = (true, self.hit(cx, seat, target));
                }
            }
        }
        let Fighter { ammunition, crates, .. } = self.fighters[seat];
        Ok(Reply { ammunition, crates, ..reply })
    }

    /// Fires a bullet, and returns the seat that it hits. A rejected shot changes nothing.
    fn shoot(&mut self, cx: &Context<Self>, seat: usize, aim: Aim) -> Result<Option<usize>, Refusal> {
        let now = now(cx);
        let enemies = self.targets(cx, seat);
        let shooter = &mut self.fighters[seat];
        let from = shooter.motion.ok_or(Refusal::Dead)?.at(now);
        let path = map::bullet_path(from, aim).ok_or(Refusal::BadInput)?;
        if shooter.ammunition == 0 {
            return Err(Refusal::NoAmmunition);
        }
        if shooter.last_shot.is_some_and(|last| now < last.tick + RELOAD_TICKS) {
            return Err(Refusal::Reloading);
        }
        let (mut to, mut target) = (from, None);
        for point in path {
            (to, target) = (point, enemies.iter().find(|(_, enemy)| point.is_within(RADIUS, *enemy)));
            if target.is_some() {
                break;
            }
        }
        shooter.ammunition -= 1;
        shooter.shots += 1;
        shooter.last_shot = Some(Shot { from_x: from.0, from_y: from.1, to_x: to.0, to_y: to.1, tick: now });
        Ok(target.map(|(seat, _)| *seat))
    }

    /// Applies a hit, and returns whether it was fatal.
    fn hit(&mut self, cx: &mut Context<Self>, seat: usize, target: usize) -> bool {
        let victim = &mut self.fighters[target];
        victim.health -= 1;
        let is_fatal = victim.health == 0;
        if is_fatal {
            victim.deaths += 1;
            (victim.motion, victim.respawn_tick) = (None, now(cx) + RESPAWN_TICKS);
        }
        let shooter = &mut self.fighters[seat];
        shooter.hits += 1;
        shooter.kills += u32::from(is_fatal);
        shooter.earn(cx, HIT_COINS + if is_fatal { KILL_COINS } else { 0 });
        is_fatal
    }

    /// Respawns a fighter, turns it at a wall, and lets it collect a crate.
    fn advance(&mut self, cx: &mut Context<Self>, seat: usize) {
        let (fighter, now) = (&mut self.fighters[seat], now(cx));
        let Some(motion) = fighter.motion else {
            if fighter.respawn_tick == now && !fighter.left {
                fighter.spawn(SPAWNS[cx.random_below(FIGHTERS_MAX) as usize], now);
            }
            return;
        };
        if motion.until == now && motion.since < now {
            fighter.walk(fighter.heading(), now);
        }
        let position = motion.at(now);
        let reached = self.crates().find(|(_, at)| position.is_within(2 * RADIUS, *at));
        let fighter = &mut self.fighters[seat];
        if let Some((number, _)) = reached.filter(|_| fighter.ammunition < AMMUNITION_FULL) {
            fighter.ammunition += CRATE_BULLETS;
            fighter.crates += 1;
            self.crate_waits[number] = CRATE_RETURN_TICKS;
        }
    }

    fn play_computer(&mut self, cx: &mut Context<Self>, seat: usize) {
        let Fighter { motion: Some(motion), ammunition, .. } = self.fighters[seat] else { return };
        let situation = Situation {
            position: motion.at(now(cx)),
            ammunition,
            enemies: self.enemies(seat, now(cx)).into_iter().map(|(_, at)| at).collect(),
            crates: self.crates().map(|(_, at)| at).collect(),
        };
        let input = situation.choose(cx.random());
        // After a rejection the computer just waits for its next turn.
        let _ = self.act(cx, seat, input);
    }

    fn finish(&mut self, cx: &mut Context<Self>) {
        let seated = |fighter: &&Fighter| !fighter.name.is_empty();
        let scores: Vec<_> = self.fighters.iter().filter(seated).map(|it| (it.kills, it.hits)).collect();
        let mut summary = Summary::default();
        for (seat, fighter) in (0..).zip(&mut self.fighters).filter(|(_, it)| !it.name.is_empty()) {
            let own = (fighter.kills, fighter.hits);
            let place = 1 + scores.iter().filter(|other| **other > own).count() as u32;
            let outranked = scores.iter().filter(|other| **other < own).count();
            if !fighter.left {
                fighter.earn(cx, FINISH_COINS + OUTRANK_COINS * outranked as u32);
            }
            if !fighter.left && !fighter.computer && outranked > 0 && outranked + 1 == scores.len() {
                summary.winner.clone_from(&fighter.name);
            }
            let Fighter { computer, kills, deaths, hits, shots, crates, coins, .. } = *fighter;
            let name = fighter.name.clone();
            let standing =
                Standing { seat, name, computer, place, kills, deaths, hits, shots, crates, coins };
            summary.standings.push(standing);
        }
        summary.standings.sort_by_key(|it| it.place);
        cx.finish(summary);
    }
}

impl Fighter {
    fn spawn(&mut self, at: Point, now: u32) {
        (self.health, self.motion) = (HEALTH, Some(Motion::start(at, self.heading(), now)));
    }

    fn walk(&mut self, heading: Direction, now: u32) {
        self.set_heading(heading);
        let Some(motion) = &mut self.motion else { return };
        let next = Motion::start(motion.at(now), heading, now);
        // An unchanged entity costs clients no bytes.
        if next.direction != motion.direction {
            *motion = next;
        }
    }

    /// The event commits with the tick, so the purse gets the coins exactly if the player sees them.
    fn earn(&mut self, cx: &mut Context<Skirmish>, coins: u32) {
        if !self.computer {
            self.coins += coins;
            cx.emit(Reward { account: self.name.clone(), coins });
        }
    }
}
