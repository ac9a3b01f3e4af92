//! Fault injection and recovery.

use base::Span;
use global_cache::lock_manager::Saves;

use super::calls;
use super::item::{Event, Item};
use super::link::Direction;
use super::messages::{ProcessId, Up};
use super::phase::Phase;
use super::plan::Fault;
use super::shard::{self, FIRST};
use super::world::World;

impl World {
    pub fn fault(&mut self, fault: Fault) {
        if self.phase != Phase::Faults {
            return;
        }
        self.say(|| format!("! {fault:?}"));
        self.watch.tally.faults += 1;
        let group = if self.shards.len() > 1 { self.rng.below(2) as usize } else { FIRST };
        match fault {
            Fault::Pause { who, span } => {
                self.providers[who].paused = true;
                let pid = self.providers[who].pid();
                self.watch.ledger.book.paused(pid, self.now);
                let life = self.providers[who].life;
                self.after(span, Item::Resume { who, life });
            }
            Fault::Crash { who, span } => {
                self.crash(who);
                self.after(span, Item::Start { who });
            }
            Fault::Stop { who } => {
                let pid = self.providers[who].pid();
                self.after(Span::ZERO, Item::In { pid, event: Event::Stop });
            }
            Fault::Disconnect { who } => self.disconnect(who, group),
            Fault::Silence { who, up, down, span } => {
                self.links.faults(who).shut = self.now + span;
                if let Some(conn) = self.conn(who, group) {
                    for (way, silent) in [(Direction::Up, up), (Direction::Down, down)] {
                        if silent {
                            self.links.silence(conn, way);
                        }
                    }
                }
            }
            Fault::Slow { who, span, most } => {
                self.links.faults(who).slow = Some((most, self.now + span));
            }
            Fault::Ghost { who } => self.ghost(who),
            Fault::CacheCrash { span } => self.crash_leader(group, span),
            Fault::CachePause { span } => {
                self.shards[group].paused = true;
                let life = self.shards[group].life;
                self.after(span, shard::Event::Resume { life }.at(group));
            }
            Fault::Storage { trouble, span } => self.storage.trouble(trouble, self.now + span),
            Fault::Sick { who, span } => self.cut_from_storage(who, span),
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
                // Batches in flight are either applied without a response, or fail without being applied.
                let trouble =
                    [super::storage::StorageFault::Forgets, super::storage::StorageFault::Refuses(None)];
                let which = trouble[self.rng.below(2) as usize];
                let span = self.rng.millis(2, 40);
                self.storage.trouble(which, self.now + span);
            }
        }
    }

    pub(super) fn conn(&self, who: usize, group: usize) -> Option<u64> {
        self.providers[who]
            .process
            .as_ref()
            .and_then(|process| if group == FIRST { process.conn } else { process.further.conn })
    }

    /// Breaks a provider's global cache connection. Each end notices after a random delay.
    pub(super) fn disconnect(&mut self, who: usize, group: usize) {
        let Some(conn) = self.conn(who, group) else { return };
        self.links.silence(conn, Direction::Up);
        self.links.silence(conn, Direction::Down);
        let pid = self.providers[who].pid();
        let (up, down) = (self.rng.millis(0, 400), self.rng.millis(0, 400));
        self.over(conn, up, shard::Event::Disconnected { conn });
        self.after(down, Item::In { pid, event: Event::Closed { conn } });
    }

    /// Breaks the connections between two providers. Each end notices after a random delay.
    fn break_wires(&mut self, who: usize, other: usize) {
        for (wire, ends) in self.wires.between(who, other) {
            for (side, pid) in ends.into_iter().enumerate() {
                self.wires.close(wire, side);
                let wait = self.rng.millis(0, 400);
                self.after(wait, calls::Event::Closed { wire }.at(pid));
            }
        }
    }

    /// Closes a dead provider's connections. If `said` is set, its operating system notifies the peers.
    fn drop_wires(&mut self, pid: ProcessId, said: bool) {
        self.watch.ledger.book.gone(pid, self.now);
        for (wire, side) in self.wires.of(pid) {
            if said {
                self.notify_closed(wire, side);
            }
            self.wires.close(wire, side);
        }
    }

    /// Adds an incarnation to the service manager's list, or removes it.
    pub fn list(&mut self, who: usize, life: u64, listed: bool) {
        let known = self.registry.get(&who).copied();
        let there = self.providers[who].life == life && self.providers[who].process.is_some();
        if listed && there && known < Some(life) {
            self.registry.insert(who, life);
        } else if !listed && known == Some(life) {
            self.registry.remove(&who);
        } else {
            return;
        }
        self.relist();
    }

    /// Delivers a delayed login from an abandoned connection.
    fn ghost(&mut self, who: usize) {
        let provider = &self.providers[who];
        let (pid, sent) = (provider.pid(), provider.clock.here(self.now));
        if provider.process.is_none() {
            return;
        }
        let Some(server) = &mut self.shards[FIRST].server else { return };
        let conn = self.links.open(pid, FIRST);
        server.opened(conn);
        self.links.silence(conn, Direction::Down);
        let late = self.rng.millis(0, 1_500);
        self.over(conn, late, shard::Event::Up { conn, up: Up::Login { pid, sent } });
        let over = late + self.rng.millis(0, 800);
        self.over(conn, over, shard::Event::Disconnected { conn });
    }

    fn crash(&mut self, who: usize) {
        let provider = &mut self.providers[who];
        let pid = provider.pid();
        let Some(process) = provider.process.take() else { return };
        provider.backlog.clear();
        provider.paused = false;
        self.watch.ledger.lost(pid);
        self.watch.ledger.local_states.remove(&who);
        let said = self.rng.one_in(2);
        self.drop_wires(pid, said);
        let noticed = self.rng.millis(200, 6_000);
        self.after(noticed, Item::List { who, life: pid.life, listed: false });
        for conn in process.conn.into_iter().chain(process.further.conn) {
            self.links.silence(conn, Direction::Up);
            self.links.silence(conn, Direction::Down);
            let wait = self.rng.millis(0, 300);
            self.over(conn, wait, shard::Event::Disconnected { conn });
        }
    }

    fn crash_leader(&mut self, group: usize, span: Span) {
        let Some(server) = self.shards[group].server.take() else { return };
        self.shards[group].log.dies(&mut self.rng);
        let several = self.shards[group].log.saves != Saves::Nothing;
        if several
            && self.shards[group].stale_leader.is_none()
            && !self.shards[group].paused
            && self.rng.one_in(2)
        {
            self.isolate_leader(group, server);
        } else {
            for who in 0..self.providers.len() {
                if self.conn(who, group).is_some_and(|conn| server.has(conn)) {
                    self.disconnect(who, group);
                }
            }
        }
        let life = self.shards[group].life;
        self.after(span, shard::Event::Start { life }.at(group));
    }

    /// Handles a provider's clean exit. It restarts unless the run is ending.
    pub fn left(&mut self, pid: ProcessId) {
        self.say(|| format!("{pid} has left"));
        self.drop_wires(pid, true);
        self.watch.ledger.local_states.remove(&pid.who);
        self.watch.ledger.lost(pid);
        if !matches!(self.phase, Phase::Leaving(_)) {
            let wait = self.rng.millis(1, 1_000);
            self.after(wait, Item::Start { who: pid.who });
        }
    }

    /// Ends all faults.
    pub fn heal(&mut self) {
        self.say(|| "all faults end".to_owned());
        self.storage.heal();
        self.links.heal();
        self.wires.heal();
        for group in 0..self.shards.len() {
            self.end_stale_leader(group);
            self.start_leader(group);
            self.resume_leader(group);
        }
        for who in 0..self.providers.len() {
            let (pid, life) = (self.providers[who].pid(), self.providers[who].life);
            if self.providers[who].process.is_none() {
                self.after(Span::ZERO, Item::Start { who });
            }
            for group in 0..self.shards.len() {
                let whole = |conn| {
                    self.links.carries(conn, Direction::Up) && self.links.carries(conn, Direction::Down)
                };
                if let Some(conn) = self.conn(who, group).filter(|conn| !whole(*conn)) {
                    self.after(Span::ZERO, Item::In { pid, event: Event::Closed { conn } });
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
