//! Core: Reduce and release, the end of a session's grants, and reasserting grants after a restart.

use base::{Mono, Span};

use super::event::{Action, Key, Mode, Seq, SessionId};
use super::holders::Holder;
use super::{Arbiter, REDUCE, RETRY_DELAY};

impl Arbiter {
    /// A holder has reduced. Ignored unless `seq` is its current grant.
    pub(super) fn reduced(
        &mut self,
        session: SessionId,
        key: Key,
        (seq, to, flushed): (Seq, Mode, u64),
        actions: &mut Vec<Action>,
    ) {
        if !self.sessions.is_living(session) {
            return actions.push(Action::Lost { session });
        }
        // A migrating slot is frozen; its next shard repeats the Reduce.
        let at = self.keys.find(key).filter(|_| self.slots.has(key));
        let current = at.and_then(|at| self.keys.at(at).holders.get(session.slot));
        let known = current.is_some_and(|holder| holder.seq() == seq);
        let (Some(at), true) = (at, known) else {
            self.counts.late += 1;
            return;
        };
        let entry = self.keys.at_mut(at);
        let before = entry.holders.mode(session.slot);
        if to >= before {
            self.counts.late += 1;
            return;
        }
        if before == Mode::Modify {
            // The Modify holder knows the stored version. A removed record restarts at 0.
            entry.flushed = flushed;
        }
        match to {
            Mode::Invalid => {
                entry.holders.retain(|holder| holder.slot() != session.slot);
                self.holds_one_less(session.slot);
            }
            _ => entry.holders.downgrade(),
        }
        self.save_hold(at, session.slot, actions);
        let Some(op) = self.ops.at_mut(self.keys.at(at).op) else { return self.forget_if_empty(at) };
        op.targets.retain(|target| target.holder.slot() != session.slot);
        if op.targets.is_empty() {
            self.advance(at, actions);
        }
    }

    /// A holder cannot reduce yet; schedules a resend.
    pub(super) fn refused(
        &mut self,
        now: Mono,
        session: SessionId,
        key: Key,
        (seq, until): (Seq, Span),
        actions: &mut Vec<Action>,
    ) {
        if !self.sessions.is_living(session) {
            return actions.push(Action::Lost { session });
        }
        let op = self.keys.find(key).map(|at| self.keys.at(at).op);
        let op = op.and_then(|name| self.ops.at_mut(name));
        let asked = Holder::new(session.slot, seq);
        let target = op.and_then(|op| op.targets.iter_mut().find(|target| target.holder == asked));
        match target {
            // Not immediately, but before the waiters time out.
            Some(target) => target.again = Some(now + until.clamp(RETRY_DELAY, REDUCE)),
            None => self.counts.late += 1,
        }
    }

    /// Restores a grant of an earlier incarnation, unless it conflicts.
    pub(super) fn reassert(&mut self, session: SessionId, key: Key, mode: Mode, actions: &mut Vec<Action>) {
        if !self.sessions.is_living(session) {
            return actions.push(Action::Lost { session });
        }
        let slot = session.slot;
        let may = !self.open && mode != Mode::Invalid && self.slots.has(key);
        let at = may.then(|| self.keys.enter(key));
        let seq = at.and_then(|at| {
            self.prune(at, actions);
            let holders = &self.keys.at(at).holders;
            if holders.mode(slot) != Mode::Invalid {
                // A retransmission after a lost response.
                return (holders.mode(slot) == mode).then(|| holders.get(slot).map(Holder::seq)).flatten();
            }
            let free = holders.is_empty() || (mode == Mode::Share && holders.modifier().is_none());
            if free { self.hold(at, slot, mode, actions) } else { None }
        });
        if let Some(at) = at {
            self.forget_if_empty(at);
        }
        actions.push(Action::Reasserted { session, key, seq });
    }

    /// Resends the pending Reduces to a holder that has reconnected.
    pub(super) fn resend_reduces(&mut self, slot: u16, actions: &mut Vec<Action>) {
        let again = self.resend_at();
        for name in self.ops.names() {
            let Some(op) = self.ops.at_mut(name) else { continue };
            let at = op.entry;
            let target = op.targets.iter_mut().find(|target| target.holder.slot() == slot);
            let target = target.map(|target| {
                target.again = again;
                *target
            });
            if let Some(target) = target {
                self.send_reduce(at, target, actions);
            }
        }
    }

    /// Cancels an ended session's requests and unblocks those that waited for it.
    pub(super) fn drop_session(&mut self, slot: u16, actions: &mut Vec<Action>) {
        for name in self.ops.names() {
            let Some(op) = self.ops.at(name) else { continue };
            let concerned = op.targets.iter().any(|target| target.holder.slot() == slot)
                || op.waiters().any(|waiter| waiter.session.slot == slot);
            if concerned {
                // The slot identifies the session, since it is not reused before a sweep.
                self.leave(name, |waiter| waiter.session.slot == slot, actions);
            }
        }
    }
}
