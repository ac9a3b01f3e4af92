//! Core: drains a worker of its clients, at a limited rate and without losing a reply.
//!
//! In its turn, a client that understands reconnect hints gets one and is served until it leaves. Any other is
//! closed at the first moment without a request in flight. When a client outstays `patience`, its new requests are
//! refused, so that such a moment comes.

use std::collections::{BTreeSet, VecDeque};

use base::{LinkSid, Mono, Span, hash};
use wire::code;
use wire::payload::Family;

use super::attach::SessionAction;
use super::client::Inbound;
use super::{Action, RequestKey, Router};

/// A connection that has not begun its login is closed once it has been idle for this long.
const LOGIN_WITHIN: Span = Span::secs(1);

/// The limits of one worker's drain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct DrainRules {
    /// Every client has its turn within the first half. In the last quarter, all new requests are refused.
    pub budget: Span,
    /// Connections that outlast the budget are closed, even with requests in flight.
    pub aborts: bool,
    /// False if the clients have no other linkd to go to. They then all have their turn at once.
    pub has_alternative: bool,
    /// Turns per second, unless the budget needs more.
    pub per_second: u64,
    /// The maximum delay in a hint.
    pub jitter: Span,
    pub patience: Span,
}

/// The progress of one worker.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct DrainCounts {
    pub sessions: u64,
    pub in_flight: u64,
    /// The remaining fields count since the worker started.
    pub hinted: u64,
    pub closed: u64,
    pub rejected: u64,
    /// Requests that were still in flight when their connection was closed.
    pub aborted: u64,
}

/// A drain in progress.
#[derive(Debug)]
pub(super) struct Drain {
    rules: DrainRules,
    began: Mono,
    /// Turns to give within the first half of the budget, and those given so far.
    turns: u64,
    taken: u64,
    waiting: VecDeque<LinkSid>,
    /// Set while only these clients are drained, ahead of the others.
    early: Option<BTreeSet<LinkSid>>,
    /// Clients that get their turn in the next tick: early ones, and those that were not logged in when it came.
    due: Vec<LinkSid>,
    /// Clients that had their turn, in the order in which their patience ends.
    leaving: VecDeque<(Mono, LinkSid)>,
    /// Clients to close once nothing is in flight, and those of them whose new requests are refused.
    closing: BTreeSet<LinkSid>,
    refusing: BTreeSet<LinkSid>,
}

impl Drain {
    /// Creates an early drain without clients.
    fn new(now: Mono, rules: DrainRules) -> Self {
        Self {
            rules,
            began: now,
            turns: 0,
            taken: 0,
            waiting: VecDeque::new(),
            early: Some(BTreeSet::new()),
            due: Vec::new(),
            leaving: VecDeque::new(),
            closing: BTreeSet::new(),
            refusing: BTreeSet::new(),
        }
    }

    /// Adds a connection that was accepted before the port closed.
    pub fn add(&mut self, sid: LinkSid) {
        if self.early.is_none() {
            self.waiting.push_back(sid);
        }
    }

    fn turns_due(&self, elapsed: Span) -> u64 {
        let by_budget = self.turns.saturating_mul(elapsed.0 * 2).checked_div(self.rules.budget.0);
        match by_budget {
            Some(by_budget) if self.rules.has_alternative && elapsed.0 * 2 < self.rules.budget.0 => {
                by_budget.max(self.rules.per_second.saturating_mul(elapsed.0) / 1_000_000) + 1
            }
            _ => u64::MAX,
        }
    }
}

impl Router {
    /// Begins a drain, or gives the one in progress a new budget. Idle clients go first.
    pub(crate) fn begin_drain(&mut self, now: Mono, rules: DrainRules) {
        let drain = self.drain.get_or_insert_with(|| Drain::new(now, rules));
        if let Some(early) = drain.early.take() {
            let others = self.sessions.iter().filter(|session| !early.contains(&session.sid));
            let mut all: Vec<_> = others.map(|s| (s.owed.len() > 0, s.last_received, s.sid)).collect();
            all.sort_unstable();
            drain.waiting = all.into_iter().map(|(.., sid)| sid).collect();
        }

        (drain.rules, drain.began) = (rules, now);
        (drain.turns, drain.taken) = (drain.waiting.len() as u64, 0);
    }

    /// Begins a drain of only the clients that are passed to [`drain_early`](Self::drain_early).
    pub(crate) fn begin_early_drain(&mut self, now: Mono, rules: DrainRules) {
        self.drain = Some(Drain::new(now, rules));
    }

    /// Gives a client its turn in the next tick, if an early drain is in progress.
    pub(crate) fn drain_early(&mut self, sid: LinkSid) {
        if let Some(Drain { early: Some(early), due, .. }) = &mut self.drain
            && early.insert(sid)
        {
            due.push(sid);
        }
    }

    /// Serves the remaining clients as before. Those that have a hint still leave.
    pub(crate) fn cancel_drain(&mut self) {
        self.drain = None;
    }

    /// Scans all sessions.
    pub(crate) fn drain_counts(&self) -> DrainCounts {
        let in_flight = self.sessions.iter().map(|session| session.owed.len() as u64).sum();
        DrainCounts { sessions: self.sessions.len() as u64, in_flight, ..self.drained }
    }

    /// Gives the turns that are due, and closes the clients that can be closed.
    pub(super) fn tick_drain(&mut self, now: Mono, actions: &mut Vec<Action>) {
        let Some(mut drain) = self.drain.take() else { return };

        let (elapsed, budget) = (now.since(drain.began), drain.rules.budget);
        let is_late = elapsed.0 >= budget.0 - budget.0 / 4;
        for sid in std::mem::take(&mut drain.due) {
            self.give_turn(now, &mut drain, sid, is_late);
        }

        while drain.taken < drain.turns_due(elapsed)
            && let Some(sid) = drain.waiting.pop_front()
        {
            drain.taken += u64::from(self.sessions.get(sid).is_some());
            self.give_turn(now, &mut drain, sid, is_late);
        }

        while let Some(&(_, sid)) = drain.leaving.front().filter(|(until, _)| is_late || *until <= now) {
            drain.leaving.pop_front();
            drain.closing.insert(sid);
            drain.refusing.insert(sid);
        }

        drain.refusing.retain(|&sid| self.sessions.get(sid).is_some());
        drain.closing.retain(|&sid| self.sessions.get_mut(sid).map(|it| it.is_diverted = true).is_some());
        let (closing, aborts) = (drain.closing.clone(), drain.rules.aborts && elapsed >= budget);
        self.drain = Some(drain);

        for sid in closing {
            if aborts { self.close_for_stop(sid, actions) } else { self.close_if_idle(sid, actions) }
        }
    }

    fn give_turn(&mut self, now: Mono, drain: &mut Drain, sid: LinkSid, is_late: bool) {
        let Some(session) = self.sessions.get(sid) else { return };

        let DrainRules { has_alternative, jitter, patience, .. } = drain.rules;
        let is_logging_in = session.account.is_none()
            && !self.attachments.queued.contains_key(&sid)
            && (session.authing.is_some() || now.since(session.last_received) < LOGIN_WITHIN);
        if is_logging_in && !is_late {
            return drain.due.push(sid);
        }

        drain.leaving.push_back((now + jitter + patience, sid));
        if session.account.is_some() && session.wants_hint && has_alternative {
            // A short budget shortens the delay, which must leave time for the move.
            let jitter = jitter.0.min(drain.rules.budget.0 / 8);
            let delay = Span(hash::mix(self.rules.seed ^ sid.0).checked_rem(jitter).unwrap_or(0));
            self.drained.hinted += 1;
            self.emit(SessionAction::Hint { sid, delay });
        } else {
            drain.closing.insert(sid);
        }
    }

    pub(super) fn is_closing(&self, sid: LinkSid) -> bool {
        self.drain.as_ref().is_some_and(|drain| drain.closing.contains(&sid))
    }

    /// Refuses a new request of a client that must leave now, and returns whether it did. One-way messages pass.
    pub(super) fn refuse_for_drain(&mut self, frame: Inbound<'_>, actions: &mut Vec<Action>) -> bool {
        let refuses = frame.head.family == Family::Request
            && self.drain.as_ref().is_some_and(|drain| drain.refusing.contains(&frame.sid));
        if refuses {
            self.drained.rejected += 1;
            self.refuse(frame, &code::SHUTTING_DOWN, actions);
        }
        refuses
    }

    /// Closes a client whose turn has come, if it waits for no reply from a provider.
    pub(super) fn close_if_idle(&mut self, sid: LinkSid, actions: &mut Vec<Action>) {
        let Some(session) = self.sessions.get(sid).filter(|_| self.is_closing(sid)) else { return };

        let is_verified = session.authing.is_none() || self.attachments.queued.contains_key(&sid);
        // A move that has just ended still has its frames among the session actions.
        let is_holding =
            self.moves.contains(sid) || self.attachments.calls.contains_key(&sid) || self.has_routes_for(sid);
        if session.owed.len() == 0 && is_verified && !is_holding {
            self.close_for_stop(sid, actions);
        }
    }

    /// Responds to every open request of a client, and closes it with SHUTTING_DOWN.
    pub(super) fn close_for_stop(&mut self, sid: LinkSid, actions: &mut Vec<Action>) {
        let mut held = self.moves.remove(sid);
        held.extend(
            self.attachments.calls.get_mut(&sid).into_iter().flat_map(|call| call.held.take_requests()),
        );
        let Some(session) = self.sessions.get_mut(sid) else { return };

        let (now, login) = (session.last_received, session.authing.map(|authing| authing.session));
        for RequestKey { type_id, session } in session.owed.take_all() {
            // The provider may still run it, so the code must mean an unknown outcome.
            actions.push(Action::Refuse { sid, type_id, session, result: code::TIMEOUT.result() });
            self.drained.aborted += 1;
        }

        if let Some(session) = login {
            actions.push(Action::Refuse {
                sid,
                type_id: self.auth_id(sid),
                session,
                result: code::SHUTTING_DOWN.result(),
            });
        }

        self.drained.rejected += held.len() as u64 + u64::from(login.is_some());
        for frame in held {
            self.refuse_held(now, sid, &frame, &code::SHUTTING_DOWN, actions);
        }

        self.drained.closed += 1;
        self.close(sid, &code::SHUTTING_DOWN, actions);
    }
}
