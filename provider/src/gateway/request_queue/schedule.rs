//! Core: a session's part in the provider's run queue. Requests stay with their session until its turn, so a
//! kick or a closed connection drops them, and a `critical_plus` request can move the whole session forward.

use std::collections::VecDeque;

use base::{LinkSid, Mono, Span};

use super::{Action, Dropped, Refused, Session, Sessions};
use crate::shared::overload::policy::{Class, Policy};
use crate::shared::overload::run_queue::{Priority, Urgency};

/// A request as it arrives.
#[derive(Debug)]
pub(crate) struct Request<J> {
    pub job: J,
    pub class: Class,
    /// Whether the request may overlap with others.
    pub parallel: bool,
}

/// A request that has not started.
#[derive(Debug)]
pub(super) struct Pending<J> {
    pub request: Request<J>,
    pub since: Mono,
    /// The session's [`Schedule::delayed`] at the arrival.
    delayed: Span,
}

/// Asks the shell to queue a turn, and to call [`Sessions::take_turn`] when it comes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Ticket {
    pub sid: LinkSid,
    pub priority: Priority,
    id: u64,
}

#[derive(Debug, Clone, Copy)]
struct Turn {
    /// A ticket with another id has been superseded.
    id: u64,
    urgency: Urgency,
    since: Mono,
}

/// The scheduling state of one session.
#[derive(Debug)]
pub(super) struct Schedule<J> {
    /// Requests that wait only for a turn. They already count as running.
    pub ready: VecDeque<Pending<J>>,
    turn: Option<Turn>,
    /// The total wait of its earlier turns. A wait for the session's own running request is no sign of overload.
    delayed: Span,
    /// Its `critical_plus` requests in flight.
    pub urgent: usize,
}

impl<J> Schedule<J> {
    pub fn new() -> Self {
        Self { ready: VecDeque::new(), turn: None, delayed: Span::ZERO, urgent: 0 }
    }

    fn delayed(&self, now: Mono) -> Span {
        self.delayed + self.turn.map_or(Span::ZERO, |turn| now.since(turn.since))
    }

    fn end_turn(&mut self, now: Mono) {
        (self.delayed, self.turn) = (self.delayed(now), None);
    }

    /// Returns the time that a request has spent in the run queue. Valid between turns.
    fn delay_of(&self, pending: &Pending<J>) -> Span {
        Span(self.delayed.0.saturating_sub(pending.delayed.0))
    }
}

impl<S, J> Session<S, J> {
    /// Returns the position of the ready request to start next, and the urgency of its turn.
    fn next(&self) -> Option<(usize, Urgency)> {
        let ready = &self.schedule.ready;
        if self.schedule.urgent > 0 {
            let is_urgent = |pending: &Pending<J>| pending.request.class.is_urgent();
            let ahead = || ready.iter().position(|pending| !pending.request.parallel);
            let blocked = || ahead().filter(|_| self.waiting.iter().any(is_urgent));
            if let Some(at) = ready.iter().position(is_urgent) {
                return Some((at, Urgency::Direct));
            }

            if let Some(at) = blocked() {
                return Some((at, Urgency::Inherited));
            }
        }

        (!ready.is_empty()).then_some((0, Urgency::Ordinary))
    }

    /// Accounts for a ready or running request that has ended.
    fn release(&mut self, parallel: bool) {
        if parallel {
            self.overlapping = self.overlapping.saturating_sub(1);
        } else {
            self.running = false;
            self.promote();
        }
    }

    /// Returns whether a non-parallel request at the head of the queue may start. Only a transaction holds its
    /// effects back, so any other request waits for all earlier replies.
    fn admits(&self, class: Class) -> bool {
        !self.running && (self.committing == 0 || class.transaction)
    }

    /// Makes the next non-parallel request ready, if it may start.
    fn promote(&mut self) {
        if self.waiting.front().is_some_and(|next| self.admits(next.request.class)) {
            self.schedule.ready.extend(self.waiting.pop_front());
            self.running = true;
        }
    }

    /// Removes the newest request of the lowest level below `class`, unless all such requests have started.
    fn evict_below(&mut self, class: Class) -> Option<J> {
        let queued = self.schedule.ready.iter().chain(&self.waiting).map(|pending| pending.request.class);
        let lower = queued.enumerate().filter(|(_, other)| other.level > class.level && !other.exempt);
        let (at, _) = lower.max_by_key(|(_, other)| other.level)?;
        if let Some(at) = at.checked_sub(self.schedule.ready.len()) {
            return Some(self.waiting.remove(at)?.request.job);
        }

        let Request { job, parallel, .. } = self.schedule.ready.remove(at)?.request;
        self.release(parallel);
        Some(job)
    }

    fn rejection(&self) -> Option<Dropped> {
        self.end.map(|_| Dropped::Late).or(self.kicked.then_some(Dropped::Kicked))
    }
}

impl<S, J> Sessions<S, J> {
    /// Accepts or rejects a request. With `inline`, a request that waits for no other gets `Run`.
    pub(crate) fn submit(
        &mut self,
        now: Mono,
        sid: LinkSid,
        request: Request<J>,
        inline: bool,
        actions: &mut Vec<Action<S, J>>,
    ) -> Option<Ticket> {
        let Request { class, parallel, .. } = request;
        let slot = self.index.get(sid).ok_or(Dropped::NotOpen);
        let slot = match slot.and_then(|slot| self.slots[slot].rejection().map_or(Ok(slot), Err)) {
            Ok(slot) => slot,
            Err(why) => {
                actions.push(Action::Drop { sid, job: request.job, why });
                return None;
            }
        };

        if self.draining || !self.make_space(slot, class, actions) {
            let why = if self.draining { Refused::ShuttingDown } else { Refused::Busy };
            actions.push(Action::Refuse { sid, job: request.job, why });
            return None;
        }

        self.in_flight += 1;
        let session = &mut self.slots[slot];
        session.schedule.urgent += usize::from(class.is_urgent());
        session.overlapping += usize::from(parallel);
        let starts = session.waiting.is_empty() && session.admits(class);
        let waits = !parallel && !starts;
        session.running |= !parallel && starts;
        if inline && !waits && (class.exempt || session.schedule.ready.is_empty()) {
            actions.push(Action::Run { sid, job: request.job, parallel, waited: Span::ZERO });
            return None;
        }

        let pending = Pending { request, since: now, delayed: session.schedule.delayed(now) };
        if waits { &mut session.waiting } else { &mut session.schedule.ready }.push_back(pending);
        self.ticket(now, slot)
    }

    /// Starts a parallel request that needs no turn and is not `critical_plus`. Returns false, and changes nothing, if
    /// [`submit`](Self::submit) must decide.
    pub(crate) fn begin_parallel(&mut self, sid: LinkSid) -> bool {
        let Some(slot) = self.index.get(sid).filter(|_| !self.draining) else { return false };
        let session = &mut self.slots[slot];
        if session.rejection().is_some()
            || session.in_flight() >= self.in_flight_max
            || !session.schedule.ready.is_empty()
        {
            return false;
        }

        session.overlapping += 1;
        self.in_flight += 1;
        true
    }

    /// Applies the session's limit. Only other `critical_plus` requests count against a `critical_plus` request,
    /// and any request displaces a queued one of a lower level.
    fn make_space(&mut self, slot: usize, class: Class, actions: &mut Vec<Action<S, J>>) -> bool {
        let session = &mut self.slots[slot];
        let (all, max) = (session.in_flight(), self.in_flight_max);
        if all < max || class.is_urgent() && session.schedule.urgent < max && all < max.saturating_mul(2) {
            return true;
        }
        let Some(job) = session.evict_below(class) else { return false };

        self.in_flight -= 1;
        actions.push(Action::Refuse { sid: session.sid, job, why: Refused::Busy });
        true
    }

    /// Refuses the requests that wait behind a running one.
    pub(crate) fn refuse_waiting(&mut self, sid: LinkSid, actions: &mut Vec<Action<S, J>>) {
        let Some(slot) = self.index.get(sid) else { return };
        let session = &mut self.slots[slot];
        for Pending { request, .. } in session.waiting.drain(..) {
            self.in_flight -= 1;
            session.schedule.urgent -= usize::from(request.class.is_urgent());
            actions.push(Action::Refuse { sid, job: request.job, why: Refused::Busy });
        }
    }

    /// As `Done`, but the session's next request waits for a turn. `urgent`: the request was `critical_plus`.
    pub(crate) fn finish(
        &mut self,
        now: Mono,
        sid: LinkSid,
        (parallel, urgent): (bool, bool),
        actions: &mut Vec<Action<S, J>>,
    ) -> Option<Ticket> {
        self.end_request(now, sid, urgent, actions, |session| session.release(parallel))
    }

    /// The running non-parallel request has committed, so the session's next transaction may start.
    pub(crate) fn begin_committing(&mut self, now: Mono, sid: LinkSid) -> Option<Ticket> {
        let slot = self.index.get(sid)?;
        self.slots[slot].committing += 1;
        self.slots[slot].release(false);
        self.ticket(now, slot)
    }

    /// Returns whether a committed request of the session has yet to reply.
    pub(crate) fn is_committing(&self, sid: LinkSid) -> bool {
        self.index.get(sid).is_some_and(|slot| self.slots[slot].committing > 0)
    }

    /// As [`finish`](Self::finish), for a request after [`begin_committing`](Self::begin_committing).
    pub(crate) fn finish_committing(
        &mut self,
        now: Mono,
        sid: LinkSid,
        urgent: bool,
        actions: &mut Vec<Action<S, J>>,
    ) -> Option<Ticket> {
        self.end_request(now, sid, urgent, actions, |session| {
            session.committing -= 1;
            session.promote();
        })
    }

    fn end_request(
        &mut self,
        now: Mono,
        sid: LinkSid,
        urgent: bool,
        actions: &mut Vec<Action<S, J>>,
        release: impl FnOnce(&mut Session<S, J>),
    ) -> Option<Ticket> {
        // A session stays until its last request is done, so an unknown one is a bug in the shell.
        let Some(slot) = self.index.get(sid) else {
            debug_assert!(false, "finished without a session");
            return None;
        };

        let session = &mut self.slots[slot];
        session.schedule.urgent = session.schedule.urgent.saturating_sub(usize::from(urgent));
        release(session);
        self.in_flight = self.in_flight.saturating_sub(1);
        let ticket = self.ticket(now, slot);
        self.settle(slot, actions);
        self.report_idle(actions);
        ticket
    }

    /// Sheds the requests that `policy` rejects, up to the first that it accepts, and emits `Run` for that one.
    pub(crate) fn take_turn(
        &mut self,
        now: Mono,
        Ticket { sid, id, .. }: Ticket,
        policy: &Policy,
        actions: &mut Vec<Action<S, J>>,
    ) -> Option<Ticket> {
        let slot = self.index.get(sid)?;
        let session = &mut self.slots[slot];
        session.schedule.turn.filter(|turn| turn.id == id)?;
        session.schedule.end_turn(now);

        while let Some((at, urgency)) = session.next() {
            let urgent = urgency != Urgency::Ordinary;
            let pending = &session.schedule.ready[at];
            let (class, waited) = (pending.request.class, session.schedule.delay_of(pending));
            let is_shed = policy.sheds(class, waited, now.since(pending.since), urgent);
            if !is_shed && !policy.may_start(class, urgent) {
                break;
            }

            let Request { job, parallel, .. } = session.schedule.ready.remove(at)?.request;
            if !is_shed {
                actions.push(Action::Run { sid, job, parallel, waited });
                break;
            }

            actions.push(Action::Refuse { sid, job, why: Refused::Busy });
            session.release(parallel);
            self.in_flight -= 1;
        }

        let ticket = self.ticket(now, slot);
        self.settle(slot, actions);
        self.report_idle(actions);
        ticket
    }

    /// Returns a ticket if the session needs a turn and has none, or needs an earlier one.
    fn ticket(&mut self, now: Mono, slot: usize) -> Option<Ticket> {
        let session = &mut self.slots[slot];
        let (at, urgency) = session.next()?;
        let schedule = &mut session.schedule;
        if schedule.turn.is_some_and(|turn| turn.urgency <= urgency) {
            return None;
        }

        schedule.end_turn(now);
        self.tickets += 1;
        schedule.turn = Some(Turn { id: self.tickets, urgency, since: now });
        let next = &schedule.ready[at];
        let (transaction, carried) = (next.request.class.transaction, schedule.delay_of(next));
        Some(Ticket {
            sid: session.sid,
            priority: Priority { urgency, transaction, carried },
            id: self.tickets,
        })
    }

    /// Returns the change of [`in_flight`](Self::in_flight) since the last [`report`](Self::report).
    pub(crate) fn unreported(&self) -> isize {
        self.in_flight as isize - self.reported as isize
    }

    /// Returns that change, for the provider's total.
    pub(crate) fn report(&mut self) -> isize {
        let change = self.unreported();
        self.reported = self.in_flight;
        change
    }

    /// Asserts the invariants of the turns.
    pub(super) fn check_turns(&self) {
        for (_, Session { sid, schedule, kicked, .. }) in &self.slots {
            assert!(schedule.ready.is_empty() || schedule.turn.is_some(), "{sid} has a request and no turn");
            assert!(!kicked || schedule.ready.is_empty(), "{sid} is kicked and starts no more");
            let serial = schedule.ready.iter().filter(|pending| !pending.request.parallel).count();
            assert!(serial <= 1, "{sid} starts its requests one at a time");
        }
    }
}

#[cfg(test)]
mod tests;
