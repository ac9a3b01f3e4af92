//! Core: orders the requests of one linkd connection's sessions, and ensures that none runs after its session
//! ends.
//!
//! Each session is one queue. Its requests run sequentially, `parallel` ones overlap, and the end of the
//! session comes after all earlier requests. A transaction may start while earlier ones only wait to reply. The request payload is opaque to this module.

use std::collections::VecDeque;

use base::{LinkSid, Mono, Span};
use slab::Slab;

mod index;
mod schedule;
#[cfg(test)]
mod tests;

use index::Index;
use schedule::{Pending, Schedule};
pub(crate) use schedule::{Request, Ticket};

use crate::shared::overload::policy::Class;

/// An input. `S` is the shell's per-session state, `J` is one request.
#[derive(Debug)]
pub enum Event<S, J> {
    /// A session may send requests from now on.
    Opened {
        /// The session.
        sid: LinkSid,
        /// The shell's state for it.
        state: S,
    },
    /// A request arrived.
    Dispatch {
        /// The session.
        sid: LinkSid,
        /// The request.
        job: J,
        /// Whether the request may overlap with others.
        parallel: bool,
    },
    /// A running request finished. Sent exactly once per `Run`.
    Done {
        /// The session.
        sid: LinkSid,
        /// Whether the request may overlap with others.
        parallel: bool,
    },
    /// The session is being kicked: queued and new requests are dropped; running ones may finish.
    Kicked {
        /// The session.
        sid: LinkSid,
    },
    /// The linkd reported the end of the session.
    Broken {
        /// The session.
        sid: LinkSid,
        /// The code of the cause.
        cause: i32,
    },
    /// The provider is stopping: accepted requests may finish, new ones are rejected.
    Drain,
    /// The connection is gone, and with it every session.
    Closed {
        /// The code of the cause.
        cause: i32,
    },
}

/// An output. The shell performs actions in order.
#[derive(Debug, PartialEq, Eq)]
pub enum Action<S, J> {
    /// Run the request, then send `Done`.
    Run {
        /// The session.
        sid: LinkSid,
        /// The request.
        job: J,
        /// Whether the request may overlap with others.
        parallel: bool,
        /// How long it was queued.
        waited: Span,
    },
    /// Reply with this error, and count it.
    Refuse {
        /// The session.
        sid: LinkSid,
        /// The request.
        job: J,
        /// The reason.
        why: Refused,
    },
    /// Count the request; no reply is possible.
    Drop {
        /// The session.
        sid: LinkSid,
        /// The request.
        job: J,
        /// The reason.
        why: Dropped,
    },
    /// The session has ended and has no requests left. Emitted exactly once per `Opened`.
    Gone {
        /// The session.
        sid: LinkSid,
        /// The shell's state for it.
        state: S,
        /// The code of the cause.
        cause: i32,
    },
    /// The peer sent a message with no effect: a second `Opened`, or the end of an unknown session.
    Ignored {
        /// The session.
        sid: LinkSid,
    },
    /// Draining, and the last request has ended.
    Idle,
}

/// Why a request is rejected with an error reply.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Refused {
    /// The session has reached its in-flight limit, or the provider is overloaded.
    Busy,
    /// The provider is draining.
    ShuttingDown,
}

/// Why a request is dropped without a reply.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Dropped {
    /// The session was never opened, or is gone.
    NotOpen,
    /// The request arrived after the session ended.
    Late,
    /// The request was queued or arrived while the session was being kicked.
    Kicked,
    /// The request was queued when the connection closed.
    Closed,
}

/// The sessions of one linkd connection.
#[derive(Debug)]
pub struct Sessions<S, J> {
    index: Index,
    slots: Slab<Session<S, J>>,
    /// Limit on running and queued requests per session.
    in_flight_max: usize,
    /// Running and queued requests of all sessions.
    in_flight: usize,
    /// The part of `in_flight` that the provider's total includes.
    reported: usize,
    /// The id of the last ticket.
    tickets: u64,
    draining: bool,
    closed: bool,
}

#[derive(Debug)]
struct Session<S, J> {
    sid: LinkSid,
    state: S,
    waiting: VecDeque<Pending<J>>,
    schedule: Schedule<J>,
    /// A non-parallel request is running, or ready for its turn.
    running: bool,
    /// Number of running or ready parallel requests.
    overlapping: usize,
    /// Number of non-parallel transactions that have committed and not replied.
    committing: usize,
    kicked: bool,
    /// The cause code, once the session has ended.
    end: Option<i32>,
}

impl<S, J> Session<S, J> {
    fn in_flight(&self) -> usize {
        self.waiting.len() + usize::from(self.running) + self.overlapping + self.committing
    }
}

impl<S, J> Sessions<S, J> {
    /// Creates empty queues. `in_flight_max` limits running and queued requests per session; at least 1.
    pub fn new(in_flight_max: usize) -> Self {
        Self {
            index: Index::default(),
            slots: Slab::new(),
            in_flight_max: in_flight_max.max(1),
            in_flight: 0,
            reported: 0,
            tickets: 0,
            draining: false,
            closed: false,
        }
    }

    /// Returns the state of an active session, or why its requests are dropped.
    pub fn state(&self, sid: LinkSid) -> Result<&S, Dropped> {
        let slot = self.index.get(sid).ok_or(Dropped::NotOpen)?;
        match &self.slots[slot] {
            session if session.end.is_some() => Err(Dropped::Late),
            session if session.kicked => Err(Dropped::Kicked),
            session => Ok(&session.state),
        }
    }

    /// Returns the states of all sessions.
    pub(crate) fn states(&self) -> Vec<S>
    where
        S: Clone,
    {
        self.slots.iter().map(|(_, session)| session.state.clone()).collect()
    }

    /// Returns the number of sessions.
    pub fn len(&self) -> usize {
        self.slots.len()
    }

    /// Returns whether there are no sessions.
    pub fn is_empty(&self) -> bool {
        self.slots.is_empty()
    }

    /// Returns whether new requests are rejected.
    pub fn is_draining(&self) -> bool {
        self.draining
    }

    /// Returns the number of running and queued requests.
    pub fn in_flight(&self) -> usize {
        self.in_flight
    }

    /// Applies an event and appends the resulting actions.
    pub fn step(&mut self, now: Mono, event: Event<S, J>, actions: &mut Vec<Action<S, J>>) {
        match event {
            Event::Opened { sid, state } => self.opened(sid, state, actions),
            Event::Dispatch { sid, job, parallel } => self.dispatch(now, sid, job, parallel, actions),
            Event::Done { sid, parallel } => self.done(now, sid, parallel, actions),
            Event::Kicked { sid } => self.kicked(sid, actions),
            Event::Broken { sid, cause } => self.broken(sid, cause, actions),
            Event::Drain => self.drain(actions),
            Event::Closed { cause } => self.close(cause, actions),
        }
    }

    fn opened(&mut self, sid: LinkSid, state: S, actions: &mut Vec<Action<S, J>>) {
        if self.closed || self.index.get(sid).is_some() {
            return actions.push(Action::Ignored { sid });
        }

        let (waiting, schedule, running, overlapping) = (VecDeque::new(), Schedule::new(), false, 0);
        let session = Session {
            sid,
            state,
            waiting,
            schedule,
            running,
            overlapping,
            committing: 0,
            kicked: false,
            end: None,
        };

        let slot = self.slots.insert(session);
        self.index.insert(sid, slot);
    }

    fn dispatch(&mut self, now: Mono, sid: LinkSid, job: J, parallel: bool, actions: &mut Vec<Action<S, J>>) {
        // It starts without a turn or waits behind other requests, so it needs no ticket.
        self.submit(now, sid, Request { job, class: Class::INTERNAL, parallel }, true, actions);
    }

    fn done(&mut self, now: Mono, sid: LinkSid, parallel: bool, actions: &mut Vec<Action<S, J>>) {
        // A session stays until its last request is done, so an unknown one is a bug in the shell.
        let Some(slot) = self.index.get(sid) else {
            debug_assert!(false, "done without a session");
            return;
        };

        let session = &mut self.slots[slot];
        self.in_flight = self.in_flight.saturating_sub(1);
        if parallel {
            session.overlapping = session.overlapping.saturating_sub(1);
        } else {
            session.running = false;
            if let Some(Pending { since, request: Request { job, .. }, .. }) = session.waiting.pop_front() {
                session.running = true;
                actions.push(Action::Run { sid, job, parallel: false, waited: now.since(since) });
            }
        }

        self.settle(slot, actions);
        self.report_idle(actions);
    }

    fn kicked(&mut self, sid: LinkSid, actions: &mut Vec<Action<S, J>>) {
        let Some(slot) = self.index.get(sid) else { return };
        let session = &mut self.slots[slot];
        session.kicked = true;
        self.drop_waiting(slot, Dropped::Kicked, actions);
        self.settle(slot, actions);
        self.report_idle(actions);
    }

    fn broken(&mut self, sid: LinkSid, cause: i32, actions: &mut Vec<Action<S, J>>) {
        let Some(slot) = self.index.get(sid) else {
            return actions.push(Action::Ignored { sid });
        };

        let session = &mut self.slots[slot];
        if session.end.is_some() {
            return actions.push(Action::Ignored { sid });
        }

        session.end = Some(cause);
        self.settle(slot, actions);
    }

    fn drain(&mut self, actions: &mut Vec<Action<S, J>>) {
        self.draining = true;
        self.report_idle(actions);
    }

    /// Queued requests have not started, so another provider can take over the session without running any
    /// twice.
    fn close(&mut self, cause: i32, actions: &mut Vec<Action<S, J>>) {
        self.closed = true;
        let slots: Vec<usize> = self.slots.iter().map(|(slot, _)| slot).collect();
        for slot in slots {
            self.drop_waiting(slot, Dropped::Closed, actions);
            self.slots[slot].end.get_or_insert(cause);
            self.settle(slot, actions);
        }

        self.report_idle(actions);
    }

    fn drop_waiting(&mut self, slot: usize, why: Dropped, actions: &mut Vec<Action<S, J>>) {
        let session = &mut self.slots[slot];
        for ready in &session.schedule.ready {
            session.running &= ready.request.parallel;
            session.overlapping -= usize::from(ready.request.parallel);
        }

        for Pending { request, .. } in session.schedule.ready.drain(..).chain(session.waiting.drain(..)) {
            self.in_flight -= 1;
            session.schedule.urgent -= usize::from(request.class.is_urgent());
            actions.push(Action::Drop { sid: session.sid, job: request.job, why });
        }
    }

    /// Removes an ended session that has no requests left.
    fn settle(&mut self, slot: usize, actions: &mut Vec<Action<S, J>>) {
        let session = &self.slots[slot];
        let Some(cause) = session.end.filter(|_| session.in_flight() == 0) else { return };
        let Session { sid, state, .. } = self.slots.remove(slot);
        self.index.remove(sid);
        actions.push(Action::Gone { sid, state, cause });
    }

    fn report_idle(&self, actions: &mut Vec<Action<S, J>>) {
        if self.draining && self.in_flight == 0 {
            actions.push(Action::Idle);
        }
    }

    /// Asserts the invariants.
    pub fn check(&self) {
        assert_eq!(self.index.len(), self.slots.len(), "each session has one slot");
        let in_flight: usize = self.slots.iter().map(|(_, session)| session.in_flight()).sum();
        assert_eq!(self.in_flight, in_flight, "the total matches the sessions");

        for (slot, session) in &self.slots {
            let sid = session.sid;
            assert_eq!(self.index.get(sid), Some(slot), "{sid} is found");

            // Only `critical_plus` requests raise a session above its limit.
            assert!(session.in_flight() <= self.in_flight_max.saturating_mul(2), "{sid} keeps its bound");
            let is_busy = session.running || session.committing > 0;
            assert!(is_busy || session.waiting.is_empty(), "{sid} waits only for a started request");
            assert!(session.end.is_none() || session.in_flight() > 0, "{sid} is over and must be gone");
            assert!(!self.closed || session.end.is_some(), "{sid} outlives its connection");
            assert!(!session.kicked || session.waiting.is_empty(), "{sid} is kicked and runs no more");
        }

        self.check_turns();
    }
}
