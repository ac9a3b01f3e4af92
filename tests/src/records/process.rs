//! Event handling inside a provider process. Mirrors the I/O shell of `tables` and its global cache session
//! task.

use base::backoff::Exponential;
use base::lease::Terms;
use base::{Fence, Mono, Span};
use tables::backend::{Applied, BackendError};
use tables::flush::pipeline::SealedBatch;
use tables::global_cache_client::session::{self, Welcome};
use tables::{ArbiterListener, FromArbiter, sim};

use super::calls;
use super::invariants::Seen;
use super::item::{Event, Item};
use super::ledger::Ledger;
use super::link::Direction;
use super::messages::{ConnId, Down, ProcessId, Up};
use super::provider::{Process, Writing};
use super::shard::{FIRST, NAMES};
use super::world::World;

/// Group commit delay, unless a transaction is waiting for the flush.
const FLUSH: Span = Span::millis(20);
const BEAT: Span = Span::millis(50);
const WRITE_AGAIN: Exponential = Exponential::new(Span::millis(10), Span::secs(1));
const STALE: Span = Span::millis(5);

impl World {
    /// Handles an event in a running process.
    pub fn inside(&mut self, pid: ProcessId, event: Event) {
        let provider = &mut self.providers[pid.who];
        let clock = provider.clock;
        let Some(mut process) = provider.process.take() else { return };
        process.set_clock(clock.here(self.now));
        // A stuck record shows at the latest when its result is discarded.
        let is_load_result = matches!(event, Event::Loaded { .. });
        self.perform(&mut process, event);
        self.run_tasks(&mut process);
        self.settle(&mut process);
        self.plan_ahead(&mut process);
        self.watch.ledger.local_states.insert(pid.who, process.local_state(&self.keys, clock));
        self.watch.ledger.book.executing.insert(pid.who, process.rpc.executing());
        if std::mem::take(&mut process.rpc.looks) {
            self.watch.ledger.book.looks(process.rpc.view(pid, clock.here(self.now)));
        }
        self.see(&Seen::LocalStates);
        self.check_quiet_views(&process);
        if is_load_result {
            self.check_loads(&process);
        }
        if process.left {
            return self.left(pid);
        }
        self.providers[pid.who].process = Some(process);
    }

    pub fn here(&self, pid: ProcessId) -> Mono {
        self.providers[pid.who].clock.here(self.now)
    }

    /// Schedules an event after `span` on this process's clock.
    pub fn later(&mut self, pid: ProcessId, span: Span, event: Event) {
        let clock = self.providers[pid.who].clock;
        let at = clock.there(clock.here(self.now) + span);
        self.queue.push(at.max(self.now), Item::In { pid, event });
    }

    fn perform(&mut self, process: &mut Process, event: Event) {
        let pid = process.pid;
        match event {
            Event::Dial => self.dial(process),
            Event::Down { conn, .. } if !self.links.carries(conn, Direction::Down) => {}
            Event::Down { conn, down } if process.further.conn == Some(conn) => {
                self.receive_from_second_shard(process, down)
            }
            Event::Closed { conn } if process.further.conn == Some(conn) => self.leave_second_shard(process),
            Event::Down { conn, down } => {
                if process.conn == Some(conn) {
                    self.receive(process, conn, down);
                }
            }
            Event::Closed { conn } => {
                if process.conn == Some(conn) {
                    self.session(process, session::Event::Closed);
                    // A provider that has sent its goodbye does not reconnect for the acknowledgement.
                    process.left |= process.bye;
                }
            }
            Event::Loaded { load, result } => {
                process.end_load(&load);
                let result = if self.storage.refuses(self.now, pid.who) {
                    Err(super::storage::failure())
                } else {
                    result
                };
                if let Ok(stored) = &result
                    && tables::sim::is_waited_for(&load)
                {
                    let version = stored.as_ref().map_or(0, |stored| stored.version);
                    let (key, version_min) = (self.keys.of_bytes(load.table, &load.key), load.version_min);
                    self.see(&Seen::Loaded { pid, key, version, version_min });
                }
                process.cache.loaded(load, result);
            }
            Event::Raised(evicted) => self.recover(process, evicted),
            Event::Responded => {}
            Event::Applied { result } => self.applied(process, result),
            Event::WriteAgain => {
                if let Some(writing) = &process.writing {
                    let batch = writing.batch.clone();
                    let takes = self.storage.takes(self.now, &mut self.rng);
                    self.after(takes, Item::Apply { pid, batch });
                }
            }
            Event::Flush => self.write(process),
            Event::Look => process.cache.look(),
            Event::Beat => self.beat(process),
            Event::Tick => {
                if process.tick.is_some_and(|tick| tick <= process.cache.now()) {
                    process.tick = None;
                    self.session(process, session::Event::Tick);
                }
            }
            Event::Abandon { fence: Some(fence) } => self.session(process, session::Event::Abandon { fence }),
            Event::Abandon { fence: None } => {}
            Event::Work { worker, ticket } => self.work(process, worker, ticket),
            Event::Stop => {
                process.stopping = true;
                process.cache.stop();
                self.after(Span::ZERO, Item::List { who: pid.who, life: pid.life, listed: false });
            }
            Event::Unseen(step) => self.unseen_step(process, step),
            Event::Calls(event) => self.calls(process, event),
        }
    }

    fn beat(&mut self, process: &mut Process) {
        process.cache.look();
        process.cache.evict();
        self.poll_second_shard(process);
        self.scan_sometimes(process);
        self.later(process.pid, BEAT, Event::Beat);
    }

    fn dial(&mut self, process: &mut Process) {
        let pid = process.pid;
        if process.conn.is_some() {
            return;
        }
        let Some(conn) = self.connect(pid, FIRST) else {
            let wait = self.rng.millis(30, 200);
            return self.after(wait, Item::In { pid, event: Event::Dial });
        };
        process.conn = Some(conn);
        self.session(process, session::Event::Connected);
    }

    fn receive(&mut self, process: &mut Process, conn: ConnId, down: Down) {
        match down {
            Down::Welcome { sent, fence } => {
                let welcome = Welcome { sent, fence, terms: Terms::DEFAULT };
                self.session(process, session::Event::Welcome(welcome));
            }
            Down::Renewed { sent } => self.session(process, session::Event::Renewed { sent }),
            Down::Received(received, value) => {
                let reasserted = matches!(received, FromArbiter::Reasserted { .. });
                process.routing.heard(NAMES[FIRST], &received);
                process.cache.receive(&mut vec![received], value.into_iter().enumerate().collect());
                if reasserted {
                    process.asserting = process.asserting.saturating_sub(1);
                    if process.asserting == 0 {
                        self.session(process, session::Event::Reasserted);
                    }
                }
            }
            Down::Goodbye(code) => {
                self.session(process, session::Event::Refused { code });
                self.links.close(conn);
            }
            Down::Done => process.left |= process.stopping,
        }
    }

    fn session(&mut self, process: &mut Process, event: session::Event) {
        let mut actions = Vec::new();
        process.session.step(self.here(process.pid), event, &mut actions);
        process.session.check();
        for action in actions {
            self.obey(process, action);
        }
    }

    fn obey(&mut self, process: &mut Process, action: session::Action) {
        use session::Action;
        let (pid, here) = (process.pid, self.here(process.pid));
        self.say(|| format!("{pid}: {action:?}"));
        match action {
            Action::Login => {
                let up = Up::Login { pid, sent: here };
                self.up(process, up);
            }
            Action::Renew => self.up(process, Up::Renew { sent: here }),
            Action::Open { fence, until } => {
                process.inside = true;
                self.watch.ledger.opened(pid, fence);
                self.up(process, Up::Settled);
                process.cache.opened(fence.epoch, fence, until);
            }
            Action::Reopen { fence } => self.reopen(process, fence),
            Action::Resume => {
                process.inside = true;
                process.cache.resumed();
            }
            Action::Extend { until } => process.cache.extended(until),
            Action::Release => process.cache.released(),
            Action::Lose => {
                process.inside = false;
                self.leave_second_shard(process);
                process.cache.lost();
            }
            Action::Redial { after, .. } => {
                process.inside = false;
                if let Some(conn) = process.conn.take() {
                    self.hang_up(conn);
                }
                let wait = after + self.rng.millis(1, 30);
                self.later(pid, wait, Event::Dial);
            }
            Action::Bye => {
                process.bye = true;
                self.up(process, Up::Bye);
            }
            Action::End | Action::Outlived => process.left = true,
        }
    }

    fn reopen(&mut self, process: &mut Process, fence: Fence) {
        process.inside = true;
        self.watch.ledger.opened(process.pid, fence);
        let words = process.cache.reopened(fence.epoch, fence);
        // Send the cache's own pending messages before the reassertions.
        self.settle(process);
        process.asserting = words.len();
        for word in words {
            self.up(process, Up::Word(word, None));
        }
        self.up(process, Up::Settled);
        if process.asserting == 0 {
            self.session(process, session::Event::Reasserted);
        }
    }

    fn up(&mut self, process: &Process, up: Up) {
        if let Some(conn) = process.conn {
            self.send_up(conn, up);
        }
    }

    /// Performs the cache's I/O requests until there are none left.
    fn settle(&mut self, process: &mut Process) {
        let pid = process.pid;
        loop {
            let said = process.io.take();
            self.notice_drop(process);
            let lost = sim::counts(&process.cache).losses.get();
            if lost != process.losses {
                process.losses = lost;
                self.watch.ledger.lost(pid);
            }
            let mut quiet = said.raises.is_empty() && said.loads.is_empty();
            for (word, value) in said.words {
                quiet = false;
                self.see(&Seen::Said { pid, word: &word });
                self.check_reduced_row(pid, &word);
                self.route(process, word, value);
            }
            for load in said.loads {
                process.loads.push(load.clone());
                let wait = if load.stale > 0 { STALE } else { Span::ZERO };
                let takes = wait + self.storage.takes(self.now, &mut self.rng);
                self.after(takes, Item::Load { pid, load });
            }
            for evicted in said.raises {
                let takes = self.storage.takes(self.now, &mut self.rng);
                self.after(takes, Item::Raise { pid, evicted });
            }
            for at in said.looks {
                let at = self.providers[pid.who].clock.there(at);
                self.queue.push(at.max(self.now), Item::In { pid, event: Event::Look });
            }
            if let Some(soon) = said.flush {
                self.write_soon(process, soon);
            }
            if said.abandoned {
                let fence = process.session.fence();
                let wait = Span::micros(self.rng.between(0, 3_000));
                self.after(wait, Item::In { pid, event: Event::Abandon { fence } });
            }
            if quiet {
                return;
            }
        }
    }

    /// Schedules the session's next tick and the workers that are ready, and completes a shutdown.
    fn plan_ahead(&mut self, process: &mut Process) {
        let pid = process.pid;
        if let Some(next) = process.session.next()
            && process.tick.is_none_or(|tick| next < tick)
        {
            process.tick = Some(next);
            let at = self.providers[pid.who].clock.there(next);
            self.queue.push(at.max(self.now), Item::In { pid, event: Event::Tick });
        }
        for worker in 0..process.workers.len() {
            if !process.workers[worker].called && process.workers[worker].is_ready(process) {
                process.workers[worker].called = true;
                let ticket = process.workers[worker].ticket;
                let wait = Span::micros(self.rng.between(0, 300));
                self.after(wait, Item::In { pid, event: Event::Work { worker, ticket } });
            }
        }
        for ticket in process.rpc.ready(process.cache.is_leased()) {
            let wait = Span::micros(self.rng.between(0, 300));
            self.after(wait, calls::Event::Look { ticket }.at(pid));
        }
        if process.stopping
            && !process.left
            && process.is_written()
            && process.workers.iter().all(|one| one.is_idle())
            && sim::close_log(&process.cache)
        {
            self.session(process, session::Event::Leave);
        }
    }

    /// Schedules a flush; `soon` means that a transaction is waiting for it.
    fn write_soon(&mut self, process: &mut Process, soon: bool) {
        if process.writing.is_some() {
            process.more = Some(soon || process.more.unwrap_or_default());
            return;
        }
        let wait = if soon { Span::ZERO } else { FLUSH };
        self.later(process.pid, wait, Event::Flush);
    }

    pub fn write(&mut self, process: &mut Process) {
        if process.writing.is_some() {
            return;
        }
        let Some(sealed) = process.unadmitted.take().or_else(|| self.seal(process)) else { return };
        let pid = process.pid;
        let mut batch = sealed.batch(0);
        match sim::admit(&process.cache, &sealed, &mut batch) {
            sim::Admission::Write => {}
            sim::Admission::Wait => {
                process.unadmitted = Some(sealed);
                return;
            }
            _ => return self.write_soon(process, true),
        }
        process.writing = Some(Writing { sealed, batch: batch.clone(), backoff: WRITE_AGAIN });
        let takes = self.storage.takes(self.now, &mut self.rng);
        self.after(takes, Item::Apply { pid, batch });
    }

    fn seal(&mut self, process: &Process) -> Option<SealedBatch> {
        let sealed = process.cache.take()?;
        let batch = sealed.batch(0);
        self.watch.ledger.taken(process.pid, batch.first.0, sealed.commits);
        self.contents.insert((process.pid, batch.first.0), Ledger::contents(&self.keys, &batch));
        Some(sealed)
    }

    fn applied(&mut self, process: &mut Process, result: Result<Applied, BackendError>) {
        let Some(mut writing) = process.writing.take() else { return };
        match result {
            Ok(_) => process.cache.applied(writing.sealed.cut),
            Err(BackendError::Busy { .. } | BackendError::Storage(_)) => {
                let wait = writing.backoff.next_delay();
                process.writing = Some(writing);
                return self.later(process.pid, wait, Event::WriteAgain);
            }
            Err(error) => {
                self.watch.tally.refused += 1;
                process.cache.refused(&writing.sealed, &error);
            }
        }
        let more = process.more.take();
        if sim::unwritten(&process.cache) > 0 || more.is_some() {
            self.write_soon(process, more.unwrap_or_default());
        }
    }
}
