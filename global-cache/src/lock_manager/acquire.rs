//! Core: Acquire. A record is granted at once, or after its conflicting holders have reduced.

use std::collections::VecDeque;

use base::{Mono, RequestId, Span};

use super::event::{AcquireRequest, Action, Denied, Grant, Mode, Seq, SessionId};
use super::holders::{Holder, Holders};
use super::op::{Op, Target, Waiter};
use super::{ACQUIRE, Arbiter, MOVED_RETRY_DELAY, REDUCE, REDUCE_RESEND, RETRY_DELAY};

impl Arbiter {
    pub(super) fn acquire(
        &mut self,
        now: Mono,
        session: SessionId,
        ask: AcquireRequest,
        actions: &mut Vec<Action>,
    ) {
        if !self.sessions.is_living(session) {
            return actions.push(Action::Lost { session });
        }
        if ask.want == Mode::Invalid {
            return self.deny(session, ask.request, Denied::Mode, Span::ZERO, actions);
        }
        if !self.open {
            let after = if self.waits_for_few() { RETRY_DELAY } else { self.opens.since(now) };
            return self.deny(session, ask.request, Denied::Warming, after, actions);
        }
        if !self.slots.has(ask.key) {
            return self.deny(session, ask.request, Denied::Moved, MOVED_RETRY_DELAY, actions);
        }
        let at = self.keys.enter(ask.key);
        let waiter = Waiter { session, ask, until: now + ACQUIRE };
        let op = self.keys.at(at).op;
        if op != 0 {
            return self.wait(op, waiter, actions);
        }
        self.prune(at, actions);
        // Check the quota first, so that no holder reduces in vain.
        if !self.within_quota(at, session.slot) {
            self.deny(session, ask.request, Denied::Quota, Span::ZERO, actions);
        } else if !self.serve(at, waiter, actions) {
            self.begin(at, waiter, actions);
        }
        self.forget_if_empty(at);
    }

    /// Queues a request behind the record's other waiters.
    fn wait(&mut self, name: u32, waiter: Waiter, actions: &mut Vec<Action>) {
        let waiting_max = self.settings.waiting_max;
        let Some(op) = self.ops.at_mut(name) else { return };
        let (session, request) = (waiter.session, waiter.ask.request);
        let same =
            op.waiters().find(|other| (other.session, other.ask.request) == (session, request)).copied();
        match same {
            // A retransmission of a pending request.
            Some(same) if same.ask == waiter.ask => {}
            Some(_) => self.deny(session, request, Denied::Conflict, Span::ZERO, actions),
            None if op.waiting.len() >= waiting_max => {
                self.deny(session, request, Denied::Busy, RETRY_DELAY, actions);
            }
            None => op.waiting.push_back(waiter),
        }
    }

    /// Responds to the request unless a holder conflicts with it. Returns whether it did.
    fn serve(&mut self, at: u32, waiter: Waiter, actions: &mut Vec<Action>) -> bool {
        let Waiter { session, ask, .. } = waiter;
        let slot = session.slot;
        let entry = self.keys.at(at);
        let holders = &entry.holders;
        let mine = holders.get(slot);
        // A Modify holder may have removed the record since, which restarts its versions.
        let outdated = holders.modifier().is_some();
        let version_min = if outdated { 0 } else { entry.flushed };
        // A provider that does not know its grant may have released it in a lost or delayed message. The
        // grant then gets a new number, which makes that message stale.
        let known = |mine: Holder| {
            let same = ask.have == Some(mine.seq());
            same.then_some(mine.seq())
        };
        let (mode, seq) = match (ask.want, mine, holders) {
            // Its current mode suffices.
            (_, Some(mine), Holders::Modify(_)) => (Mode::Modify, known(mine)),
            (Mode::Share, Some(mine), _) => (Mode::Share, known(mine)),
            (Mode::Share, None, Holders::Modify(_)) => return false,
            (Mode::Share, None, _) => (Mode::Share, None),
            (_, _, Holders::None) | (_, Some(_), Holders::One(_)) => (Mode::Modify, None),
            _ => return false,
        };
        let Some(seq) = seq.or_else(|| self.hold(at, slot, mode, actions)) else {
            self.deny(session, ask.request, Denied::Quota, Span::ZERO, actions);
            return true;
        };
        // A holder that was never reduced has the current value.
        let current = mine.is_some_and(|mine| ask.have == Some(mine.seq()));
        let must_reload = !current;
        self.counts.granted += 1;
        let evicted = self.sessions.unreported_evictions(slot);
        let grant = Grant { key: ask.key, mode, seq, must_reload, version_min, evicted };
        actions.push(Action::Grant { session, request: ask.request, grant });
        true
    }

    /// Records a grant, which must not conflict. `None` if the session is at its quota.
    pub(super) fn hold(&mut self, at: u32, slot: u16, mode: Mode, actions: &mut Vec<Action>) -> Option<Seq> {
        if !self.within_quota(at, slot) {
            return None;
        }
        let new = self.keys.at(at).holders.get(slot).is_none();
        self.sessions.living_mut(slot)?.held += usize::from(new);
        let seq = self.next_seq(actions);
        let holders = &mut self.keys.at_mut(at).holders;
        match mode {
            Mode::Modify => *holders = Holders::Modify(Holder::new(slot, seq)),
            _ => {
                holders.retain(|holder| holder.slot() != slot);
                holders.share(Holder::new(slot, seq));
            }
        }
        self.save_hold(at, slot, actions);
        Some(seq)
    }

    /// Whether the session's quota allows it to hold the record.
    fn within_quota(&self, at: u32, slot: u16) -> bool {
        let held = self.sessions.living(slot).map_or(0, |session| session.held);
        held < self.settings.held_max || self.keys.at(at).holders.get(slot).is_some()
    }

    /// The holders that conflict with a request, and the mode each must reduce to.
    fn conflicting(&self, at: u32, waiter: &Waiter) -> Vec<Target> {
        let to = if waiter.ask.want == Mode::Share { Mode::Share } else { Mode::Invalid };
        let others = self.keys.at(at).holders.as_slice().iter();
        let others = others.filter(|holder| holder.slot() != waiter.session.slot);
        let again = self.resend_at();
        others.map(|&holder| Target { holder, to, again }).collect()
    }

    /// Sends Reduce to the conflicting holders and parks the request.
    fn begin(&mut self, at: u32, serving: Waiter, actions: &mut Vec<Action>) {
        if self.ops.len() >= self.settings.ops_max {
            return self.deny(serving.session, serving.ask.request, Denied::Busy, RETRY_DELAY, actions);
        }
        let targets = self.conflicting(at, &serving);
        for target in &targets {
            self.send_reduce(at, *target, actions);
        }
        let name = self.ops.begin(Op { entry: at, serving, targets, waiting: VecDeque::new() });
        self.keys.at_mut(at).op = name;
    }

    /// When to resend an unanswered Reduce. Needed only once slots move, since the response may have gone to
    /// the previous shard. Within one connection nothing is lost.
    pub(super) fn resend_at(&self) -> Option<Mono> {
        self.slots.move_about().then(|| self.now + REDUCE_RESEND)
    }

    pub(super) fn send_reduce(&mut self, at: u32, target: Target, actions: &mut Vec<Action>) {
        let Some(session) = self.sessions.id(target.holder.slot()) else { return };
        self.counts.reduces += 1;
        let (key, seq) = (self.keys.at(at).key(), target.holder.seq());
        actions.push(Action::Reduce { session, key, seq, to: target.to, within: REDUCE });
    }

    /// After a record's holders or waiters change, serves the waiters in order until one conflicts.
    pub(super) fn advance(&mut self, at: u32, actions: &mut Vec<Action>) {
        let name = self.keys.at(at).op;
        let Some(mut op) = self.ops.end(name) else { return };
        self.keys.at_mut(at).op = 0;
        loop {
            self.prune(at, actions);
            let there = self.sessions.is_living(op.serving.session);
            if there && !self.serve(at, op.serving, actions) {
                // Do not repeat a Reduce that was already sent.
                let targets = self.conflicting(at, &op.serving);
                let asked =
                    |new: &Target| op.targets.iter().find(|old| (old.holder, old.to) == (new.holder, new.to));
                let targets: Vec<Target> =
                    targets.into_iter().map(|new| asked(&new).copied().unwrap_or(new)).collect();
                for target in &targets {
                    if asked(target).is_none() {
                        self.send_reduce(at, *target, actions);
                    }
                }
                op.targets = targets;
                self.keys.at_mut(at).op = self.ops.begin(op);
                return;
            }
            match op.waiting.pop_front() {
                Some(next) => op.serving = next,
                None => return self.forget_if_empty(at),
            }
        }
    }

    pub(super) fn deny(
        &mut self,
        session: SessionId,
        request: RequestId,
        why: Denied,
        retry_after: Span,
        actions: &mut Vec<Action>,
    ) {
        self.counts.denied += 1;
        actions.push(Action::Deny { session, request, why, retry_after });
    }

    /// Denies expired requests and resends the Reduces that are due.
    pub(super) fn wake(&mut self, now: Mono, actions: &mut Vec<Action>) {
        let later = self.resend_at();
        for name in self.ops.names() {
            let Some(op) = self.ops.at_mut(name) else { continue };
            let at = op.entry;
            let due = |target: &&mut Target| target.again.is_some_and(|again| again <= now);
            let again: Vec<Target> = op
                .targets
                .iter_mut()
                .filter(due)
                .map(|target| {
                    target.again = later;
                    *target
                })
                .collect();
            let late = |waiter: &&Waiter| waiter.until <= now;
            let late: Vec<Waiter> = op.waiters().filter(late).copied().collect();
            for target in again {
                self.send_reduce(at, target, actions);
            }
            if !late.is_empty() {
                self.give_up(name, &late, actions);
            }
        }
    }

    /// Denies these waiters and serves the rest.
    fn give_up(&mut self, name: u32, late: &[Waiter], actions: &mut Vec<Action>) {
        for waiter in late {
            self.deny(waiter.session, waiter.ask.request, Denied::Timeout, RETRY_DELAY, actions);
        }
        self.leave(name, |waiter| late.iter().any(|late| is_same(late, waiter)), actions);
    }

    /// Removes waiters from an operation and serves the rest.
    pub(super) fn leave(&mut self, name: u32, leaves: impl Fn(&Waiter) -> bool, actions: &mut Vec<Action>) {
        let Some(op) = self.ops.at_mut(name) else { return };
        let at = op.entry;
        op.waiting.retain(|waiter| !leaves(waiter));
        if leaves(&op.serving) {
            match op.waiting.pop_front() {
                Some(next) => op.serving = next,
                None => {
                    self.ops.end(name);
                    self.keys.at_mut(at).op = 0;
                    return self.forget_if_empty(at);
                }
            }
        }
        self.advance(at, actions);
    }
}

fn is_same(one: &Waiter, other: &Waiter) -> bool {
    (one.session, one.ask.request) == (other.session, other.ask.request)
}
