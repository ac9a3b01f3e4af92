//! Core: pending operations, one for each record with waiters.

use std::collections::VecDeque;

use base::Mono;

use super::event::{AcquireRequest, Mode, SessionId};
use super::holders::Holder;

/// A waiting acquire.
#[derive(Debug, Clone, Copy)]
pub(super) struct Waiter {
    pub session: SessionId,
    pub ask: AcquireRequest,
    /// The deadline, after which it is denied.
    pub until: Mono,
}

/// A holder that was sent Reduce.
#[derive(Debug, Clone, Copy)]
pub(super) struct Target {
    pub holder: Holder,
    pub to: Mode,
    /// When to resend the Reduce.
    pub again: Option<Mono>,
}

/// One record's current request, the holders it waits for, and the queue behind it.
#[derive(Debug)]
pub(super) struct Op {
    pub entry: u32,
    pub serving: Waiter,
    pub targets: Vec<Target>,
    pub waiting: VecDeque<Waiter>,
}

impl Op {
    /// All waiters, starting with the current request.
    pub fn waiters(&self) -> impl Iterator<Item = &Waiter> {
        std::iter::once(&self.serving).chain(&self.waiting)
    }
}

/// All pending operations. An ID is the position plus one, so 0 means none.
#[derive(Debug, Default)]
pub(super) struct Ops {
    entries: Vec<Option<Op>>,
    free: Vec<u32>,
}

impl Ops {
    pub fn len(&self) -> usize {
        self.entries.len() - self.free.len()
    }

    pub fn at(&self, name: u32) -> Option<&Op> {
        self.entries.get((name as usize).checked_sub(1)?)?.as_ref()
    }

    pub fn at_mut(&mut self, name: u32) -> Option<&mut Op> {
        self.entries.get_mut((name as usize).checked_sub(1)?)?.as_mut()
    }

    pub fn begin(&mut self, op: Op) -> u32 {
        if let Some(index) = self.free.pop() {
            self.entries[index as usize] = Some(op);
            return index + 1;
        }
        self.entries.push(Some(op));
        self.entries.len() as u32
    }

    pub fn end(&mut self, name: u32) -> Option<Op> {
        let index = name.checked_sub(1)?;
        let op = self.entries.get_mut(index as usize)?.take()?;
        self.free.push(index);
        Some(op)
    }

    /// All IDs, in a deterministic order.
    pub fn names(&self) -> Vec<u32> {
        (1..=self.entries.len() as u32).filter(|name| self.at(*name).is_some()).collect()
    }

    pub fn check(&self) {
        for op in self.entries.iter().flatten() {
            assert!(!op.targets.is_empty(), "an operation has no holder to wait for");
            let mut asked: Vec<_> = op.waiters().map(|waiter| (waiter.session, waiter.ask.request)).collect();
            asked.sort_unstable();
            asked.dedup();
            assert_eq!(asked.len(), op.waiters().count(), "a request waits once");
        }
    }
}
