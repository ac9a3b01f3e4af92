//! One global cache shard across leader changes: its current leader, its committed state and its events.

use std::collections::VecDeque;

use base::{Mono, Span};
use global_cache::lock_manager::{self, Action, Saves};
use prost::Message;
use tables::TableId;
use wire::cache::message::PassedValue;

use super::cache_server::{CacheServer, Sends};
use super::invariants::Seen;
use super::item::Item;
use super::link::Direction;
use super::messages::{ConnId, Down, Up};
use super::plan::Plan;
use super::provider::Clock;
use super::raft_log::RaftLog;
use super::stale_leader::StaleLeader;
use super::world::World;

/// The shard that owns the sessions. `FURTHER` follows it.
pub const FIRST: usize = 0;
pub const FURTHER: usize = 1;
pub const NAMES: [&str; 2] = [global_cache::slots::FIRST, "b"];
const TICK: Span = Span::millis(50);

/// One global cache shard.
pub struct Shard {
    pub server: Option<CacheServer>,
    /// A former leader that has not noticed that it was replaced.
    pub stale_leader: Option<StaleLeader>,
    pub log: RaftLog,
    pub life: u64,
    pub clock: Clock,
    pub paused: bool,
    backlog: VecDeque<Event>,
}

/// An event for a shard.
pub enum Event {
    /// A message from a provider.
    Up { conn: ConnId, up: Up },
    /// A connection has closed.
    Disconnected { conn: ConnId },
    /// A message from the other shard or an operator.
    Command(lock_manager::Event),
    /// The timer.
    Tick { life: u64 },
    /// A majority has persisted the leader's next entry.
    Saved { life: u64 },
    /// A new leader succeeds this one.
    Start { life: u64 },
    /// This leader resumes from a pause.
    Resume { life: u64 },
    /// The stale leader learns of its successor.
    StaleLeaderEnds,
}

impl Event {
    pub fn at(self, group: usize) -> Item {
        Item::At { group, event: self }
    }
}

impl Shard {
    pub fn new(plan: &Plan) -> Self {
        let (log, clock) = (RaftLog::new(plan.saves), Clock { rate: plan.cache_rate, offset: 77 });
        Self {
            server: None,
            stale_leader: None,
            log,
            life: 0,
            clock,
            paused: false,
            backlog: VecDeque::new(),
        }
    }

    fn closed(&mut self, conn: ConnId) {
        if let Some(server) = &mut self.server {
            server.closed(conn);
        }
    }
}

impl World {
    pub fn at_shard(&mut self, group: usize, event: Event) {
        let shard = &mut self.shards[group];
        match event {
            Event::Up { .. } | Event::Disconnected { .. } | Event::Command(_) | Event::Tick { .. }
                if shard.paused =>
            {
                shard.backlog.push_back(event);
            }
            Event::Up { conn, up } => {
                if self.links.carries(conn, Direction::Up) && !self.send_to_stale_leader(group, conn, &up) {
                    self.step_leader(group, |server, now, sends| server.receive(now, conn, up, sends));
                }
            }
            Event::Disconnected { conn } => shard.closed(conn),
            Event::Command(event) => {
                self.step_leader(group, |server, now, sends| server.on_command(now, event, sends))
            }
            Event::Tick { life } if life == shard.life && shard.server.is_some() => {
                self.at_shard(group, Event::Command(lock_manager::Event::Tick));
                self.after(TICK, Event::Tick { life }.at(group));
            }
            Event::Saved { life } if life == shard.life => {
                if let Some(turn) = shard.log.written() {
                    self.publish(group, turn.sends);
                }
            }
            Event::Start { life } if life == shard.life => self.start_leader(group),
            Event::Resume { life } if life == shard.life => self.resume_leader(group),
            Event::StaleLeaderEnds => self.end_stale_leader(group),
            // Addressed to a former leader.
            Event::Tick { .. } | Event::Saved { .. } | Event::Start { .. } | Event::Resume { .. } => {}
        }
    }

    /// Steps the global cache, and sends its output at once or after it has committed.
    fn step_leader(&mut self, group: usize, ask: impl FnOnce(&mut CacheServer, Mono, &mut Sends)) {
        let shard = &mut self.shards[group];
        let here = shard.clock.here(self.now);
        let Some(server) = &mut shard.server else { return };
        let warming = server.core.status().warming;
        let mut sends = Sends { epoch: server.epoch, at: here, ..Sends::default() };
        ask(server, here, &mut sends);
        sends.opens = warming && !server.core.status().warming;
        if self.steps.is_multiple_of(64) {
            server.core.check();
        }
        for (_, down) in &sends.down {
            let Down::Received(_, Some(value)) = down else { continue };
            let passed = PassedValue::decode(&value[..]).expect("the simulated network corrupts nothing");
            let stored = self.storage.get(TableId(passed.table), &passed.key);
            self.watch.see(self.now, &Seen::Passed { passed: &passed, stored });
        }
        let silent = sends.core_step.iter().all(|core_step| core_step.actions.is_empty()) && !sends.opens;
        if shard.log.saves == Saves::Nothing || silent {
            return self.publish(group, sends);
        }
        let at = shard.log.write(self.now, sends, &mut self.rng);
        self.queue.push(at, Event::Saved { life: shard.life }.at(group));
    }

    fn publish(&mut self, group: usize, sends: Sends) {
        let (epoch, here, name) = (sends.epoch, sends.at, NAMES[group]);
        // In a replicated group, session numbers continue and surviving sessions keep their fencing tokens.
        let several = self.plan.saves != Saves::Nothing;
        if sends.opens && group == FIRST {
            self.watch.ledger.evicted(|fence| fence.epoch < epoch);
        }
        for core_step in &sends.core_step {
            if core_step.event != lock_manager::Event::Tick {
                self.say(|| format!("{name}: {:?}", core_step.event));
            }
            for action in &core_step.actions {
                self.say(|| format!("{name}:   {action:?}"));
                if let Action::Lost { session } = action {
                    self.watch.ledger.evicted(|fence| {
                        fence.session == session.number && (several || fence.epoch == epoch)
                    });
                }
                self.pass_on(group, &core_step.event, action);
            }
            self.watch.see(self.now, &Seen::CoreStep { core_step, group, epoch, here });
        }
        for (conn, down) in sends.down {
            self.send_down(conn, down);
        }
        for conn in sends.closed {
            self.shards[group].closed(conn);
        }
    }

    /// Starts a leader unless there is one.
    pub fn start_leader(&mut self, group: usize) {
        let shard = &mut self.shards[group];
        if shard.server.is_some() {
            return;
        }
        shard.life += 1;
        let life = shard.life;
        shard.server = Some(CacheServer::new(life, shard.clock.here(self.now), group != FIRST, &shard.log));
        shard.paused = false;
        shard.backlog.clear();
        self.say(|| format!("{} starts as {life}", NAMES[group]));
        self.after(TICK, Event::Tick { life }.at(group));
    }

    pub fn resume_leader(&mut self, group: usize) {
        self.shards[group].paused = false;
        for event in std::mem::take(&mut self.shards[group].backlog) {
            self.at_shard(group, event);
        }
    }
}
