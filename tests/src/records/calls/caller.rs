//! The caller side: a call is numbered, sent to the owner of its hash and retried when that is safe. The
//! caller gets exactly one result.

use base::{Epoch, Span};
use linkstead::sim::{Next, Origin, RetryState, Unsent};
use net::calls::CallError;
use wire::code;

use super::super::cache_server::node;
use super::super::phase::Phase;
use super::super::provider::Process;
use super::super::world::World;
use super::book::CallEnd;
use super::callee::HERE;
use super::messages::{Event, Frame, Outcome, Sent};
use super::runtime::{AGREE, Asking, State};
use super::wires::WireId;
use super::{GROUPS, HASHES, MODULE, TIMEOUT};

impl World {
    /// Starts a call and schedules the next one.
    pub fn begin_call(&mut self, process: &mut Process) {
        let pid = process.pid;
        let wait = Span(self.rng.between(50_000, 500_000));
        self.after(wait, Event::Begin.at(pid));
        let over = !matches!(self.phase, Phase::Faults | Phase::Healed);
        if over || process.stopping || process.rpc.asking.len() >= 8 {
            return;
        }
        let missing = self.called[pid.who].iter().position(|called| !called);
        let missing = missing.filter(|_| self.phase == Phase::Healed);
        let drawn = self.rng.below(u64::from(HASHES)) as u32;
        let hash = missing.and_then(|hash| u32::try_from(hash).ok()).unwrap_or(drawn);
        let kept = missing.is_some() || !self.rng.one_in(3);
        let once = if kept {
            let Some(number) = process.rpc.numbers.transaction(MODULE, hash % GROUPS) else { return };
            Some(number)
        } else {
            None
        };
        self.ids += 1;
        let (id, until) = (self.ids, self.now + Span(self.rng.between(1_000_000, TIMEOUT.0)));
        self.say(|| {
            format!("{pid}: call {id} of hash {hash}, {}", if kept { "once" } else { "at most once" })
        });
        self.watch.ledger.book.begun(id, pid, kept, until);
        let asking =
            Asking { hash, tries: RetryState::new(kept), number: None, once, until, state: State::New };
        process.rpc.asking.insert(id, asking);
        self.at(until, pid, Event::GaveUp { id, late: true });
        if self.rng.one_in(12) {
            let wait = self.rng.millis(1, 600);
            self.after(wait, Event::GaveUp { id, late: false }.at(pid));
        }
        self.send_call(process, id);
    }

    /// Sends an unsent call to the current owner of its hash.
    pub fn send_call(&mut self, process: &mut Process, id: u64) {
        let (now, here) = (self.now, self.here(process.pid));
        let Some(asking) = process.rpc.asking.get(&id).filter(|asking| asking.state == State::New) else {
            return;
        };
        let (hash, left) = (asking.hash, asking.until.since(now));
        let once = asking.once.as_ref().map_or(0, |once| once.number);
        let owner = process.rpc.members.owner(super::group(hash)).cloned();
        let Some(owner) = owner else { return self.unsent(process, id) };
        let pid = process.pid;
        let to = if owner == node(pid.who) {
            Some((None, pid))
        } else {
            let who = (0..self.providers.len()).find(|who| node(*who) == owner);
            who.and_then(|who| process.rpc.reach(who, here)).map(|(wire, peer)| (Some(wire), peer))
        };
        let Some((wire, peer)) = to else { return self.unsent(process, id) };
        let rpc = &mut process.rpc;
        let Some(asking) = rpc.asking.get_mut(&id) else { return };
        if !asking.tries.may_go(&node(peer.who), Epoch(peer.life)) {
            return self.unsent(process, id);
        }
        rpc.sent += 1;
        let number = rpc.sent;
        let mut request = 0;
        if wire.is_some() {
            request = *asking.number.get_or_insert_with(|| rpc.numbers.call());
            asking.tries.went(&node(peer.who), Epoch(peer.life));
        }
        asking.state = State::Sent(wire, number);
        rpc.waiting.insert((wire, number), id);
        let sent = Sent { id, hash, request, once, left };
        match wire {
            Some(wire) => self.frame(process, wire, Frame::Call { number, sent }),
            None => self.call_here(process, number, sent),
        }
    }

    fn unsent(&mut self, process: &mut Process, id: u64) {
        let here = self.here(process.pid);
        let Some(asking) = process.rpc.asking.get(&id) else { return };
        match asking.tries.unsent(here) {
            Unsent::Told => self.end_call(process, id, CallEnd::NotDone(code::SERVER_NOT_FOUND.number)),
            Unsent::Unknown => self.end_call(process, id, CallEnd::Unknown(code::UNAVAILABLE.number)),
            Unsent::Waits => self.try_again(process, id),
        }
    }

    fn try_again(&mut self, process: &mut Process, id: u64) {
        let wait = Span(self.rng.between(1_000, AGREE.0));
        self.after(wait, Event::Again { id }.at(process.pid));
    }

    /// Handles a reply from a connection or from the local scheduler.
    pub fn answered(&mut self, process: &mut Process, wire: Option<WireId>, number: u64, outcome: Outcome) {
        // Ignore a reply to a cancelled call, or a duplicate.
        let Some(id) = process.rpc.waiting.remove(&(wire, number)) else { return };
        match outcome {
            Ok(reply) => self.end_call(process, id, CallEnd::Done(reply)),
            Err(refusal) => self.failed(process, id, CallError::Refused(refusal)),
        }
    }

    /// Fails all calls that are in flight on a closed connection.
    pub fn broken(&mut self, process: &mut Process, wire: WireId) {
        let on = |at: &(Option<WireId>, u64)| at.0 == Some(wire);
        let lost: Vec<_> =
            process.rpc.waiting.iter().filter(|(at, _)| on(at)).map(|(at, id)| (*at, *id)).collect();
        for (at, id) in lost {
            process.rpc.waiting.remove(&at);
            self.failed(process, id, CallError::Broken);
        }
    }

    fn failed(&mut self, process: &mut Process, id: u64, failed: CallError) {
        let (now, here) = (self.now, self.here(process.pid));
        let Some(asking) = process.rpc.asking.get_mut(&id) else { return };
        asking.state = State::New;
        let call_end = match asking.tries.failed(here, asking.until.since(now), failed) {
            Next::Again => return self.try_again(process, id),
            Next::Told(CallError::Refused(refusal)) if is_clean(refusal.code) => {
                CallEnd::NotDone(refusal.code)
            }
            Next::Told(failed) => CallEnd::Unknown(failed.code().number),
        };
        self.end_call(process, id, call_end);
    }

    /// Cancels a call.
    pub fn gave_up(&mut self, process: &mut Process, id: u64, late: bool) {
        let Some(asking) = process.rpc.asking.get(&id) else { return };
        if let State::Sent(wire, number) = asking.state
            && process.rpc.waiting.remove(&(wire, number)).is_some()
        {
            match wire {
                Some(wire) => self.frame(process, wire, Frame::Cancel { number }),
                None => {
                    let origin = Origin { connection: HERE, call: number };
                    self.desk(process, linkstead::sim::Event::Cancelled(origin));
                }
            }
        }
        self.end_call(
            process,
            id,
            if late { CallEnd::Unknown(code::TIMEOUT.number) } else { CallEnd::GaveUp },
        );
    }

    fn end_call(&mut self, process: &mut Process, id: u64, call_end: CallEnd) {
        let pid = process.pid;
        let Some(asking) = process.rpc.asking.remove(&id) else { return };
        self.say(|| format!("{pid}: call {id}: {call_end:?}"));
        self.watch.ledger.book.record_end(id, self.now, call_end);
        self.watch.record_end(&call_end);
        self.see(&super::super::invariants::Seen::CallEnd { call: id });
        if matches!(call_end, CallEnd::Done(_)) && self.phase == Phase::Healed {
            self.called[pid.who][asking.hash as usize] = true;
        }
    }
}

/// Returns whether the code guarantees that the call did not execute.
fn is_clean(code: i32) -> bool {
    [&code::NOT_OWNER, &code::BUSY, &code::STALE_EPOCH].iter().any(|clean| clean.number == code)
}
