//! Steps a provider's workers through their transactions.

use base::Span;

use super::invariants::Seen;
use super::item::{Event, Item};
use super::phase::Phase;
use super::plan::Setting;
use super::provider::Process;
use super::reservations::Reserving;
use super::views;
use super::work::{Ended, Op, State, Worker};
use super::world::World;

impl World {
    pub fn work(&mut self, process: &mut Process, at: usize, ticket: u64) {
        if process.workers[at].ticket != ticket {
            return;
        }
        let mut worker = std::mem::replace(&mut process.workers[at], Worker::new());
        worker.called = false;
        let over = self.step(process, &mut worker, at);
        let (call, before) = (worker.call, worker.before);
        process.workers[at] = worker;
        if let Some((ticket, ended)) = call.zip(over) {
            self.transacted(process, ticket, &ended, before);
        }
    }

    /// Performs one step and returns the transaction's outcome if it has ended.
    fn step(&mut self, process: &mut Process, worker: &mut Worker, at: usize) -> Option<Ended> {
        let pid = process.pid;
        let mut ended = None;
        if worker.call.is_some_and(|call| !self.may_go_on(process, call)) {
            ended = Some(Ended::Late);
        } else if worker.is_idle() {
            if process.is_of_calls(at) {
                return None;
            }
            let op = if at >= self.plan.views {
                self.next_op(pid)
            } else {
                (!self.view_waits(process, worker, at)).then(|| views::op(&self.keys, at))
            };
            let op = op.filter(|_| !process.stopping)?;
            let is_sync = self.rng.one_in(if self.plan.setting == Setting::Unseen { 2 } else { 6 });
            worker.begin(op, is_sync, self.now);
            worker.reserving = (self.plan.setting == Setting::Reservations).then(Reserving::default);
        } else if matches!(worker.state, State::Ran { .. }) {
            let (committed, over) = worker.finish(process, &self.keys);
            ended = over;
            if let Some((run, notes)) = committed {
                self.say(|| format!("{pid}: commits {run:?}"));
                if let Op::Called { once, .. } = &worker.op
                    && !run.writes.is_empty()
                {
                    self.watch.ledger.book.committed(once.call, run.id);
                }
                self.see(&Seen::Committed { run: &run });
                self.watch.ledger.committed(run);
                self.watch.tally.commits += 1;
                if let Some(count) = notes.scratch {
                    process.scratch += 1;
                    let known = process.scratch;
                    self.see(&Seen::Scratch { pid, count, known });
                }
            }
        } else {
            ended = worker.look(process);
        }
        if ended.is_none()
            && !worker.is_idle()
            && !matches!(worker.state, State::Ran { .. })
            && self.now >= worker.until
        {
            ended = Some(Ended::Late);
        }
        match &ended {
            Some(ended) => self.end(process, worker, at, ended),
            None => self.go_on(process, worker, at),
        }
        ended
    }

    /// Schedules the next step of an unfinished transaction.
    fn go_on(&mut self, process: &mut Process, worker: &mut Worker, at: usize) {
        let (pid, ticket) = (process.pid, worker.ticket);
        let event = Event::Work { worker: at, ticket };
        if worker.waits() {
            let until = worker.until.max(self.now + Span::millis(1));
            return self.queue.push(until, Item::In { pid, event });
        }
        if let State::Denied(after) = worker.state {
            self.watch.tally.denied += 1;
            worker.leave(process);
            worker.state = State::Again;
            return self.later(pid, after.max(Span::millis(5)), event);
        }
        if matches!(worker.state, State::Yielding) {
            self.watch.tally.yielded += 1;
            worker.state = State::Again;
            return self.later(pid, Span::millis(20), event);
        }
        if matches!(worker.state, State::Again | State::Lease) {
            self.ids += 1;
            worker.run(process, self.ids);
        }
        let slow = match &worker.reserving {
            // It may outlast the time for which writers yield.
            Some(reserving) if reserving.is_holding() && self.rng.one_in(4) => 200_000,
            _ if self.rng.one_in(40) => 60_000,
            _ => 800,
        };
        let wait = Span::micros(self.rng.between(0, slow));
        self.after(wait, Item::In { pid, event });
    }

    fn end(&mut self, process: &mut Process, worker: &mut Worker, at: usize, ended: &Ended) {
        let pid = process.pid;
        worker.end(process);
        self.watch.count(ended);
        if let Ended::Acked(id) = ended {
            self.see(&Seen::Acked { id: *id });
            if self.phase == Phase::Healed
                && let Some(run) = self.watch.ledger.runs.get(id)
            {
                run.writes.iter().for_each(|(key, _)| self.changed[pid.who][*key] = true);
            }
        } else {
            self.say(|| format!("{pid}: {ended:?}"));
        }
        if at < self.plan.views {
            if let Ended::Acked(id) = ended {
                worker.view.sent = Some(*id);
                self.watch.tally.views_sent += 1;
                return self.see(&Seen::ViewSent { id: *id });
            }
            worker.view.watch = None;
        }
        if worker.call.is_some() {
            return;
        }
        let wait = Span(self.rng.between(500, self.plan.think.0));
        let event = Event::Work { worker: at, ticket: worker.ticket };
        self.after(wait, Item::In { pid, event });
    }
}
