//! The callee side: calls arrive at the scheduler, wait for their partition, run and reply.

use std::collections::VecDeque;

use base::{Epoch, Generation, RequestId, Span};
use linkstead::sim::{Action, Arrival, Event as Desk, Origin, Ticket};
use tables::{Error, sim};
use wire::code::{self, Code};
use wire::hello::Refusal;

use super::super::cache_server::node;
use super::super::keys::Once;
use super::super::provider::Process;
use super::super::work::{Ended, Op, Worker};
use super::super::world::World;
use super::messages::{Event, Frame, Outcome, Reply, Sent};
use super::runtime::{Job, Run, Stage};
use super::wires::WireId;
use super::{MODULE, group};

/// The connection of calls that a provider makes to itself.
pub const HERE: Generation = Generation(0);
/// Minimum retry delay after a denied acquire.
const AGAIN: Span = Span::millis(20);

pub fn refusal(code: &'static Code) -> Refusal {
    net::link::refusal(code, code.name)
}

impl World {
    /// Handles a call from another provider, on a connection that it dialled.
    pub fn call_arrived(&mut self, process: &mut Process, wire: WireId, number: u64, sent: Sent) {
        let Some(conn) = process.rpc.conns.get(&wire) else { return };
        let origin = Origin { connection: conn.generation, call: number };
        let (from, caller) = (conn.peer, conn.caller);
        let Some(caller) = caller else {
            return self.reply(process, origin, Err(refusal(&code::STALE_EPOCH)));
        };
        let Sent { id, hash, once, left, .. } = sent;
        let job = Job { id, hash, once, from, until: self.now + left, elsewhere: true };
        self.arrive(process, caller, origin, RequestId(sent.request), job);
    }

    /// Handles a local call.
    pub fn call_here(&mut self, process: &mut Process, number: u64, sent: Sent) {
        let pid = process.pid;
        let origin = Origin { connection: HERE, call: number };
        let Some(caller) = process.rpc.desk.caller(&node(pid.who), Epoch(pid.life)) else {
            return self.reply(process, origin, Err(refusal(&code::STALE_EPOCH)));
        };
        let Sent { id, hash, once, left, .. } = sent;
        let job = Job { id, hash, once, from: pid, until: self.now + left, elsewhere: false };
        self.arrive(process, caller, origin, RequestId(0), job);
    }

    fn arrive(&mut self, process: &mut Process, caller: u64, origin: Origin, request: RequestId, job: Job) {
        let owner = process.rpc.members.owner(group(job.hash));
        if owner != Some(&node(process.pid.who)) {
            return self.reply(process, origin, Err(refusal(&code::NOT_OWNER)));
        }
        // The digest differs between calls, so transactional and plain methods never match.
        let digest = base::hash::mix(job.id);
        let lane = Some((MODULE, job.hash));
        let arrival = Arrival { origin, caller, request, digest, lane, job };
        self.desk(process, Desk::Arrived(arrival));
    }

    /// Feeds an event to the call scheduler and performs the resulting actions.
    pub fn desk(&mut self, process: &mut Process, event: Desk<Job, Outcome>) {
        let (mut todo, mut actions) = (VecDeque::new(), Vec::new());
        let now = self.here(process.pid);
        process.rpc.desk.step(now, event, &mut actions);
        todo.extend(actions.drain(..));
        while let Some(action) = todo.pop_front() {
            let over = match action {
                Action::Run { ticket, job } => {
                    self.begin_run(process, ticket, job).err().map(|why| (ticket, why))
                }
                Action::Answer { origin, result } => {
                    self.reply(process, origin, result);
                    None
                }
                Action::Refuse { origin, code } => {
                    self.reply(process, origin, Err(refusal(code)));
                    None
                }
                Action::Stop { ticket } => {
                    let ran = process.rpc.runs.remove(&ticket);
                    ran.map(|run| {
                        self.release(process, run);
                        (ticket, refusal(&code::TIMEOUT))
                    })
                }
            };
            if let Some((ticket, why)) = over {
                process.rpc.desk.step(now, Desk::Ended { ticket, result: Err(why) }, &mut actions);
                todo.extend(actions.drain(..));
            }
        }
        process.rpc.desk.check();
    }

    fn begin_run(&mut self, process: &mut Process, ticket: Ticket, job: Job) -> Result<(), Refusal> {
        let pid = process.pid;
        self.say(|| format!("{pid}: call {} of hash {} starts", job.id, job.hash));
        let late = job.until.max(self.now + Span::micros(1));
        self.at(late, pid, Event::Late { ticket });
        let held = process.tables.try_hold(job.hash);
        let run = Run { job, stage: Stage::Denied, called: true };
        process.rpc.runs.insert(ticket, run);
        match held {
            Some(hold) => self.go_to_work(process, ticket, hold),
            None => self.ask_to_hold(process, ticket),
        }
        Ok(())
    }

    fn ask_to_hold(&mut self, process: &mut Process, ticket: Ticket) {
        let Some(run) = process.rpc.runs.get_mut(&ticket) else { return };
        run.called = false;
        if process.stopping {
            return self.end_run(process, ticket, Err(refusal(&code::UNAVAILABLE)));
        }
        let mut wants = process.tables.want_hold(run.job.hash);
        let waiter = sim::want(&process.cache, &mut wants);
        run.stage = Stage::Holding { wants, waiter };
    }

    /// Continues a call whose wait has succeeded or failed.
    pub fn look_at_run(&mut self, process: &mut Process, ticket: Ticket) {
        let Some(run) = process.rpc.runs.get_mut(&ticket) else { return };
        let hash = run.job.hash;
        match std::mem::replace(&mut run.stage, Stage::Denied) {
            Stage::Holding { wants, waiter } => {
                let outcome = waiter.outcome();
                // Take the hold before the record is unpinned, so that no other provider gets it in between.
                let hold = outcome.as_ref().is_some_and(Result::is_ok).then(|| process.tables.try_hold(hash));
                sim::done(&process.cache, &wants, &waiter);
                match (outcome, hold.flatten()) {
                    (_, Some(hold)) => self.go_to_work(process, ticket, hold),
                    (Some(Err(Error::Denied { retry_after, .. })), _) => {
                        let pid = process.pid;
                        self.later(pid, retry_after.max(AGAIN), Event::Look { ticket }.into());
                    }
                    (Some(Err(_)), None) => self.end_run(process, ticket, Err(refusal(&code::EXCEPTION))),
                    // The global cache requested the record back, or the lease has expired.
                    (_, None) => {
                        run_of(process, ticket).stage = Stage::Lease;
                        run_of(process, ticket).called = false;
                    }
                }
            }
            Stage::Lease | Stage::Denied => self.ask_to_hold(process, ticket),
            working => run.stage = working,
        }
    }

    fn go_to_work(&mut self, process: &mut Process, ticket: Ticket, hold: tables::Hold) {
        let (pid, run) = (process.pid, run_of(process, ticket));
        run.called = true;
        let Job { id, hash, once, from, elsewhere, .. } = run.job;
        if once == 0 {
            run.stage = Stage::Working { hold, worker: None };
            self.watch.ledger.book.executes(id);
            let wait = self.rng.millis(1, 400);
            return self.later(pid, wait, Event::Worked { ticket }.into());
        }
        let worker = process.free_worker();
        run_of(process, ticket).stage = Stage::Working { hold, worker: Some(worker) };
        let once = Once { call: id, request: once, from, group: group(hash).group };
        let op = Op::Called { once, key: self.keys.called(hash) };
        process.workers[worker].begin(op, elsewhere, self.now);
        process.workers[worker].call = Some(ticket);
        let step = process.workers[worker].ticket;
        self.after(
            Span::ZERO,
            super::super::item::Item::In {
                pid,
                event: super::super::item::Event::Work { worker, ticket: step },
            },
        );
    }

    /// Returns whether this provider still holds the call's partition.
    pub fn may_go_on(&self, process: &Process, ticket: Ticket) -> bool {
        match process.rpc.runs.get(&ticket).map(|run| &run.stage) {
            Some(Stage::Working { hold, .. }) => hold.stands(),
            _ => false,
        }
    }

    /// Finishes a non-transactional call.
    pub fn worked(&mut self, process: &mut Process, ticket: Ticket) {
        let Some(run) = process.rpc.runs.get(&ticket) else { return };
        let call = run.job.id;
        let ended = if self.may_go_on(process, ticket) {
            Ok(Reply { call, run: 0 })
        } else {
            // The lease expired during the call.
            Err(refusal(&code::TIMEOUT))
        };
        self.end_run(process, ticket, ended);
    }

    /// Finishes a transactional call. `before` is the transaction that already executed it, if any.
    pub fn transacted(&mut self, process: &mut Process, ticket: Ticket, ended: &Ended, before: Option<u64>) {
        let Some(run) = process.rpc.runs.get(&ticket) else { return };
        let call = run.job.id;
        let outcome = match ended {
            Ended::Acked(run) => Ok(Reply { call, run: before.unwrap_or(*run) }),
            Ended::Failed(_) => Err(refusal(&code::EXCEPTION)),
            Ended::Late => Err(refusal(&code::TIMEOUT)),
        };
        self.end_run(process, ticket, outcome);
    }

    /// Ends a call whose deadline has passed.
    pub fn run_late(&mut self, process: &mut Process, ticket: Ticket) {
        self.end_run(process, ticket, Err(refusal(&code::TIMEOUT)));
    }

    pub fn end_run(&mut self, process: &mut Process, ticket: Ticket, result: Outcome) {
        let Some(run) = process.rpc.runs.remove(&ticket) else { return };
        let pid = process.pid;
        self.say(|| format!("{pid}: call {} ends with {result:?}", run.job.id));
        self.release(process, run);
        self.desk(process, Desk::Ended { ticket, result });
    }

    /// Releases the worker or pending acquire of a call.
    fn release(&mut self, process: &mut Process, run: Run) {
        match run.stage {
            Stage::Holding { wants, waiter } => sim::done(&process.cache, &wants, &waiter),
            Stage::Working { worker: Some(at), .. } => {
                let mut worker = std::mem::replace(&mut process.workers[at], Worker::new());
                worker.end(process);
                worker.call = None;
                process.workers[at] = worker;
            }
            _ => {}
        }
    }

    fn reply(&mut self, process: &mut Process, origin: Origin, outcome: Outcome) {
        let number = origin.call;
        if origin.connection == HERE {
            return self.answered(process, None, number, outcome);
        }
        // If the connection has closed, the caller retries or has already failed.
        if let Some(wire) = process.rpc.wire(origin.connection) {
            self.frame(process, wire, Frame::Answer { number, outcome });
        }
    }
}

fn run_of(process: &mut Process, ticket: Ticket) -> &mut Run {
    process.rpc.runs.get_mut(&ticket).unwrap_or_else(|| panic!("call {ticket} is not here"))
}
