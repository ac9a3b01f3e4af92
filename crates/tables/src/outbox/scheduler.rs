//! Core: schedules the deliveries of one outbox.
//!
//! Each sender has a serial queue (a lane), unless the outbox is unordered. A failed entry leaves its queue and is retried with backoff while
//! later entries proceed. Entries that do not fit in memory stay in the storage and are found by a scan.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use base::backoff::Exponential;
use base::{Mono, NodeId, Span};

/// Maximum number of entries queued in memory.
pub const WAITING_MAX: usize = 4_096;
/// Maximum number of failed entries with a retry timer. Others are retried when a scan finds them.
const FAILING_MAX: usize = 1_024;
/// Maximum number of concurrent deliveries.
pub const RUNNING_MAX: usize = 16;
/// The same in an unordered outbox, whose deliveries mostly wait.
const UNORDERED_RUNNING_MAX: usize = 256;
/// Maximum number of tracked entries of other senders.
const WATCHED_MAX: usize = 16_384;
/// Number of scans that must find another sender's entry, and no progress of that sender, before it is taken over.
const LOOKS: u32 = 3;
/// Retry backoff after a failure.
const BACKOFF: Exponential = Exponential::new(Span::millis(100), Span::secs(30));

/// An entry's sender and number.
pub type Name = (NodeId, u64);

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// A transaction of this provider has committed an entry.
    Committed(u64),
    /// Commit notifications were dropped because their channel was full.
    Behind,
    /// The result of a scan: this provider's entries, or with `all` those of every sender.
    Found {
        entries: Vec<Name>,
        all: bool,
    },
    /// The entry was delivered and removed.
    Delivered(Name),
    /// Delivery failed and the entry remains.
    Failed(Name),
    Wake,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Deliver the entry; respond with [`Event::Delivered`] or [`Event::Failed`].
    Deliver(Name),
    /// Scan for this provider's entries; respond with [`Event::Found`].
    Look,
    /// Send [`Event::Wake`] at this time.
    WakeAt(Mono),
}

#[derive(Debug, Clone, Copy)]
struct Failing {
    tries: u32,
    at: Mono,
}

/// The delivery scheduler of one outbox.
#[derive(Debug)]
pub struct Scheduler {
    me: NodeId,
    waiting: BTreeMap<NodeId, VecDeque<u64>>,
    /// The same entries as a set, for lookup.
    queued: BTreeSet<Name>,
    running: BTreeSet<Name>,
    failing: BTreeMap<Name, Failing>,
    /// Entries of other senders, with the number of scans that found them since their sender's last progress.
    watched: BTreeMap<Name, u32>,
    /// Whether the storage has entries that are not queued.
    behind: bool,
    looking: bool,
    /// A sender's entry waits for its predecessor.
    is_ordered: bool,
}

impl Scheduler {
    pub fn new(me: NodeId) -> Self {
        let (waiting, failing, watched) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        let (queued, running) = (BTreeSet::new(), BTreeSet::new());
        // Scan at once for entries left by an earlier instance.
        Self {
            me,
            waiting,
            queued,
            running,
            failing,
            watched,
            behind: true,
            looking: false,
            is_ordered: true,
        }
    }

    /// Returns a scheduler that delivers the entries of one sender concurrently.
    pub fn unordered(me: NodeId) -> Self {
        Self { is_ordered: false, ..Self::new(me) }
    }

    /// Entries that wait or are being delivered, and those that have failed.
    pub fn counts(&self) -> (usize, usize) {
        (self.queued.len() + self.running.len(), self.failing.len())
    }

    /// Whether the storage has been scanned and no known work remains.
    pub fn is_idle(&self) -> bool {
        self.counts() == (0, 0) && !self.behind && !self.looking
    }

    pub fn step(&mut self, now: Mono, event: Event, actions: &mut Vec<Action>) {
        match event {
            Event::Committed(number) => self.enter((self.me.clone(), number)),
            Event::Behind => self.behind = true,
            Event::Found { entries, all } => self.found(entries, all),
            Event::Delivered(name) => {
                self.running.remove(&name);
                self.failing.remove(&name);
                // Its absence from the next scan is not its sender's progress.
                self.watched.remove(&name);
            }
            Event::Failed(name) => self.failed(now, name),
            Event::Wake => {}
        }
        self.begin(now, actions);
        if self.behind && self.queued.is_empty() && !self.looking {
            (self.behind, self.looking) = (false, true);
            actions.push(Action::Look);
        }
        // A retry that is due waits for a delivery to end. Waking for it would spin until then.
        if let Some(at) = self.failing.values().map(|failing| failing.at).filter(|at| *at > now).min() {
            actions.push(Action::WakeAt(at));
        }
        self.check();
    }

    fn enter(&mut self, name: Name) {
        if self.queued.contains(&name) || self.running.contains(&name) || self.failing.contains_key(&name) {
            return;
        }
        if self.queued.len() >= WAITING_MAX {
            self.behind = true;
            return;
        }
        self.waiting.entry(name.0.clone()).or_default().push_back(name.1);
        self.queued.insert(name);
    }

    fn found(&mut self, entries: Vec<Name>, all: bool) {
        self.looking &= all;
        if all {
            self.forget_working_senders(&entries);
        }

        let mut watched = BTreeMap::new();
        for name in entries {
            if name.0 == self.me {
                self.enter(name);
                continue;
            }
            let looks = self.watched.get(&name).copied().unwrap_or(0) + 1;
            if looks >= LOOKS {
                self.enter(name.clone());
            }
            if watched.len() < WATCHED_MAX {
                watched.insert(name, looks);
            }
        }
        if all {
            self.watched = watched;
        }
    }

    /// Restarts the count for each sender of which another provider has delivered an entry since the previous scan.
    fn forget_working_senders(&mut self, entries: &[Name]) {
        let stored: BTreeSet<&Name> = entries.iter().collect();
        let delivered = self.watched.keys().filter(|name| !stored.contains(name));
        let working: BTreeSet<NodeId> = delivered.map(|(sender, _)| sender.clone()).collect();
        self.watched.retain(|(sender, _), _| !working.contains(sender));
    }

    fn failed(&mut self, now: Mono, name: Name) {
        self.running.remove(&name);
        let tries = self.failing.get(&name).map_or(0, |failing| failing.tries);
        if self.failing.len() >= FAILING_MAX && tries == 0 {
            // The next full scan finds it again.
            return;
        }
        let wait = BACKOFF.delay(tries);
        self.failing.insert(name, Failing { tries: tries + 1, at: now + wait });
    }

    /// Starts due retries, then the first entry of each queue.
    fn begin(&mut self, now: Mono, actions: &mut Vec<Action>) {
        let due: Vec<Name> = self
            .failing
            .iter()
            .filter(|(name, failing)| failing.at <= now && !self.running.contains(*name))
            .map(|(name, _)| name.clone())
            .collect();
        // Retries use at most half of the slots, so that they cannot starve other entries.
        for name in due {
            let failing = self.running.iter().filter(|name| self.failing.contains_key(*name)).count();
            if failing >= RUNNING_MAX / 2 || self.running.len() >= self.running_max() {
                break;
            }
            self.deliver(name, actions);
        }
        let senders: Vec<NodeId> = self.waiting.keys().cloned().collect();
        for sender in senders {
            while self.may_begin(&sender)
                && let Some(number) = self.next_of(&sender)
            {
                let name = (sender.clone(), number);
                self.queued.remove(&name);
                self.deliver(name, actions);
            }
        }
    }

    fn may_begin(&self, sender: &NodeId) -> bool {
        let mut of_lane = self.running.range((sender.clone(), 0)..=(sender.clone(), u64::MAX));
        let is_lane_free = !self.is_ordered || of_lane.all(|name| self.failing.contains_key(name));
        is_lane_free && self.running.len() < self.running_max()
    }

    fn next_of(&mut self, sender: &NodeId) -> Option<u64> {
        let lane = self.waiting.get_mut(sender)?;
        let number = lane.pop_front();
        if lane.is_empty() {
            self.waiting.remove(sender);
        }
        number
    }

    fn running_max(&self) -> usize {
        if self.is_ordered { RUNNING_MAX } else { UNORDERED_RUNNING_MAX }
    }

    fn deliver(&mut self, name: Name, actions: &mut Vec<Action>) {
        self.running.insert(name.clone());
        actions.push(Action::Deliver(name));
    }

    /// Asserts the invariants.
    fn check(&self) {
        assert!(self.running.len() <= self.running_max(), "too many concurrent deliveries");
        assert!(self.queued.len() <= WAITING_MAX, "too many queued entries");
        assert!(self.queued.is_disjoint(&self.running), "an entry is both queued and running");
    }
}

#[cfg(test)]
mod tests;
