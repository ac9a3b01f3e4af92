//! Core: the order in which sessions and calls get a worker, and the delay of that queue.
//!
//! An entry is one turn. A session has one turn at a time and queues again at the back, so sessions are served
//! round-robin however many requests each has. The queue sheds nothing itself: each turn comes with a
//! [`Policy`].

use std::collections::VecDeque;

use base::{Mono, Span};

use super::policy::{Policy, Stage, Thresholds};

/// Consecutive turns of one urgency before one less urgent turn, so that no session starves.
const URGENT_RUN_MAX: u32 = 4;
/// The number of turns over which the delay is averaged.
const SMOOTHING: u64 = 8;

/// How a turn relates to `critical_plus` work, from the first to be served to the last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Urgency {
    /// It starts a `critical_plus` request or call.
    Direct = 0,
    /// It starts a request that a `critical_plus` request of the same session waits for. There may be many.
    Inherited = 1,
    Ordinary = 2,
}

/// The inputs that place a turn in the queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Priority {
    pub urgency: Urgency,
    pub transaction: bool,
    /// The delay that its request has collected in the session's earlier turns.
    pub carried: Span,
}

/// The state of the limit on transactions that wait for the storage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Storage {
    Unlimited,
    BelowLimit,
    Full,
}

#[derive(Debug)]
struct Entry<T> {
    since: Mono,
    carried: Span,
    turn: T,
}

/// A FIFO queue and its delay.
#[derive(Debug)]
struct Fifo<T> {
    entries: VecDeque<Entry<T>>,
    /// The average delay of the last turns; zero while the queue is empty.
    smoothed: Span,
    overloaded_since: Option<Mono>,
    stage: Stage,
}

impl<T> Fifo<T> {
    fn new() -> Self {
        Self { entries: VecDeque::new(), smoothed: Span::ZERO, overloaded_since: None, stage: Stage::Fine }
    }

    fn oldest(&self) -> Option<Mono> {
        self.entries.front().map(|entry| entry.since)
    }

    fn delay(&self, now: Mono) -> Span {
        self.oldest().map_or(Span::ZERO, |since| now.since(since).max(self.smoothed))
    }

    fn update(&mut self, now: Mono, thresholds: &Thresholds) {
        let delay = self.delay(now);
        if self.entries.is_empty() || delay.times(4) < thresholds.target_delay() {
            self.overloaded_since = None;
        } else if delay >= thresholds.overload {
            self.overloaded_since.get_or_insert(now);
        }
        let is_high = delay.times(2) >= thresholds.threshold + thresholds.overload;
        let sheds_from =
            if self.stage == Stage::Fine { thresholds.threshold } else { thresholds.target_delay() };
        self.stage = match self.overloaded_since {
            Some(since) if now.since(since) >= thresholds.threshold && is_high => Stage::Sustained,
            Some(_) => Stage::Overload,
            None if delay >= sheds_from && !self.entries.is_empty() => Stage::Threshold,
            None => Stage::Fine,
        };
    }

    fn pop(&mut self, now: Mono) -> Option<T> {
        let Entry { since, carried, turn } = self.entries.pop_front()?;
        let sum = self.smoothed.times(SMOOTHING - 1) + carried + now.since(since);
        self.smoothed = if self.entries.is_empty() { Span::ZERO } else { Span(sum.0 / SMOOTHING) };
        Some(turn)
    }
}

/// The turns that wait for a worker or for the storage. The limits on sessions and calls bound it.
#[derive(Debug)]
pub(crate) struct RunQueue<T> {
    pub thresholds: Thresholds,
    /// The direct and the inherited turns, each with its count of consecutive turns.
    urgent: [(VecDeque<(Mono, T)>, u32); 2],
    workers: Fifo<T>,
    /// Transactions that were queued while the storage had a limit.
    storage: Fifo<T>,
}

impl<T> RunQueue<T> {
    pub fn new(thresholds: Thresholds) -> Self {
        Self { thresholds, urgent: Default::default(), workers: Fifo::new(), storage: Fifo::new() }
    }

    pub fn push(&mut self, now: Mono, priority: Priority, storage: Storage, turn: T) {
        if let Some((urgent, _)) = self.urgent.get_mut(priority.urgency as usize) {
            return urgent.push_back((now, turn));
        }
        let held = priority.transaction && storage != Storage::Unlimited;
        let fifo = if held { &mut self.storage } else { &mut self.workers };
        fifo.entries.push_back(Entry { since: now, carried: priority.carried, turn });
        self.update(now);
    }

    /// Returns the next turn for a free worker.
    pub fn pop(&mut self, now: Mono, storage: Storage) -> Option<(T, Policy)> {
        let mut policy = self.policy(now, storage);
        let held = self.storage.oldest().filter(|_| storage != Storage::Full);
        let other = held.is_some() || !self.workers.entries.is_empty();
        let less_urgent = [other || !self.urgent[1].0.is_empty(), other];
        for ((turns, run), is_contended) in self.urgent.iter_mut().zip(less_urgent) {
            if (!is_contended || *run < URGENT_RUN_MAX)
                && let Some((_, turn)) = turns.pop_front()
            {
                *run = if is_contended { *run + 1 } else { 0 };
                return Some((turn, policy));
            }
            *run = 0;
        }
        let turn = if held.is_some_and(|held| self.workers.oldest().is_none_or(|other| held <= other)) {
            policy.holds_transactions = false;
            self.storage.pop(now)
        } else {
            self.workers.pop(now)
        };
        self.update(now);
        Some((turn?, policy))
    }

    /// Removes the turns that have waited for `overload` or the maximum age, so that their requests get a reply
    /// even if every worker or the storage is stuck.
    pub fn overdue(&mut self, now: Mono) -> (Vec<T>, Policy) {
        let policy = Policy { starts: false, ..self.policy(now, Storage::Full) };
        let Thresholds { overload, request_age_max, .. } = self.thresholds;
        let wait_max = request_age_max.map_or(overload, |max| max.min(overload));
        let mut turns = Vec::new();
        for fifo in [&mut self.workers, &mut self.storage] {
            while fifo.oldest().is_some_and(|since| now.since(since) >= wait_max) {
                turns.extend(fifo.pop(now));
            }
        }
        self.update(now);
        (turns, policy)
    }

    fn policy(&mut self, now: Mono, storage: Storage) -> Policy {
        self.update(now);
        Policy {
            thresholds: self.thresholds,
            workers: self.workers.stage,
            storage: self.storage.stage,
            starts: true,
            holds_transactions: storage != Storage::Unlimited,
        }
    }

    fn update(&mut self, now: Mono) {
        self.workers.update(now, &self.thresholds);
        self.storage.update(now, &self.thresholds);
    }

    /// Returns whether [`pop`](Self::pop) has a turn.
    pub fn has_runnable(&self, storage: Storage) -> bool {
        self.oldest().is_some() || storage != Storage::Full && !self.storage.entries.is_empty()
    }

    /// Returns when the oldest turn that needs only a worker was queued.
    pub fn oldest(&self) -> Option<Mono> {
        let urgent = self.urgent.iter().filter_map(|(turns, _)| Some(turns.front()?.0));
        urgent.chain(self.workers.oldest()).min()
    }

    /// Returns the state of the queue for workers, and of the queue for the storage.
    pub fn stages(&self) -> [Stage; 2] {
        [self.workers.stage, self.storage.stage]
    }

    /// Returns the longer delay of the two queues.
    pub fn delay(&self, now: Mono) -> Span {
        self.workers.delay(now).max(self.storage.delay(now))
    }
}
