//! Core: which entries of one outbox are delivered now.
//!
//! Each sender has a lane, in which one entry is delivered after another. One that fails leaves its lane and is tried again
//! later, while those behind it go on. What there is no room for waits at the storage, where it is found again.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use base::{Mono, NodeId, Span};

/// Entries that wait in memory. Others wait at the storage.
pub const WAITING_MAX: usize = 4_096;
/// Entries that are tried again by what is known of their failures. Others are tried when they are found at the storage.
const FAILING_MAX: usize = 1_024;
/// Deliveries at a time.
pub const RUNNING_MAX: usize = 16;
/// Entries of other senders that are watched.
const WATCHED_MAX: usize = 16_384;
/// Looks at the storage by which an entry of another sender is taken over.
const LOOKS: u32 = 3;
/// The waits after a failure.
const AGAIN_FIRST: Span = Span::millis(100);
const AGAIN_MAX: Span = Span::secs(30);

/// Who has sent an entry, and its number.
pub type Name = (NodeId, u64);

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// A transaction of this provider has committed an entry.
    Committed(u64),
    /// It has committed more than could be said.
    Behind,
    /// All entries that are at the storage, of one sender or, as far as they are looked at, of all.
    Found {
        entries: Vec<Name>,
        all: bool,
    },
    /// It is not there any more.
    Delivered(Name),
    /// It is there, and its delivery has failed.
    Failed(Name),
    Wake,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Deliver it; say [`Event::Delivered`] or [`Event::Failed`].
    Deliver(Name),
    /// Look which entries of this provider are at the storage; say [`Event::Found`].
    Look,
    /// Say [`Event::Wake`] then.
    WakeAt(Mono),
}

#[derive(Debug, Clone, Copy)]
struct Failing {
    tries: u32,
    at: Mono,
}

/// See the module.
#[derive(Debug)]
pub struct Lanes {
    me: NodeId,
    waiting: BTreeMap<NodeId, VecDeque<u64>>,
    /// The same entries, to be found.
    queued: BTreeSet<Name>,
    running: BTreeSet<Name>,
    failing: BTreeMap<Name, Failing>,
    /// Those of others, and how often they were seen.
    watched: BTreeMap<Name, u32>,
    /// There are more at the storage.
    behind: bool,
    looking: bool,
}

impl Lanes {
    pub fn new(me: NodeId) -> Self {
        let (waiting, failing, watched) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        let (queued, running) = (BTreeSet::new(), BTreeSet::new());
        // What an earlier start has left is looked for at once.
        Self { me, waiting, queued, running, failing, watched, behind: true, looking: false }
    }

    /// Entries that wait or are being delivered, and those that have failed.
    pub fn counts(&self) -> (usize, usize) {
        (self.queued.len() + self.running.len(), self.failing.len())
    }

    /// Nothing is left to be done that is known, and the storage was looked at.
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
            }
            Event::Failed(name) => self.failed(now, name),
            Event::Wake => {}
        }
        self.begin(now, actions);
        if self.behind && self.queued.is_empty() && !self.looking {
            (self.behind, self.looking) = (false, true);
            actions.push(Action::Look);
        }
        let next = self.failing.iter().filter(|(name, _)| !self.running.contains(*name));
        if let Some(at) = next.map(|(_, failing)| failing.at).min() {
            actions.push(Action::WakeAt(at.max(now)));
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

    fn failed(&mut self, now: Mono, name: Name) {
        self.running.remove(&name);
        let tries = self.failing.get(&name).map_or(0, |failing| failing.tries);
        if self.failing.len() >= FAILING_MAX && tries == 0 {
            // It is found again with the next look at everything.
            return;
        }
        let wait = AGAIN_FIRST.times(1 << tries.min(16)).min(AGAIN_MAX);
        self.failing.insert(name, Failing { tries: tries + 1, at: now + wait });
    }

    /// Begins what may begin: those whose time has come again, then the first of each lane.
    fn begin(&mut self, now: Mono, actions: &mut Vec<Action>) {
        let due: Vec<Name> = self
            .failing
            .iter()
            .filter(|(name, failing)| failing.at <= now && !self.running.contains(*name))
            .map(|(name, _)| name.clone())
            .collect();
        // Half of the places at most: those that fail keep no others from being delivered.
        for name in due {
            let failing = self.running.iter().filter(|name| self.failing.contains_key(*name)).count();
            if failing >= RUNNING_MAX / 2 || self.running.len() >= RUNNING_MAX {
                break;
            }
            self.deliver(name, actions);
        }
        let senders: Vec<NodeId> = self.waiting.keys().cloned().collect();
        for sender in senders {
            let mut of_lane = self.running.range((sender.clone(), 0)..=(sender.clone(), u64::MAX));
            if self.running.len() >= RUNNING_MAX || of_lane.any(|name| !self.failing.contains_key(name)) {
                continue;
            }
            let Some(lane) = self.waiting.get_mut(&sender) else { continue };
            let number = lane.pop_front();
            if lane.is_empty() {
                self.waiting.remove(&sender);
            }
            let Some(number) = number else { continue };
            let name = (sender, number);
            self.queued.remove(&name);
            self.deliver(name, actions);
        }
    }

    fn deliver(&mut self, name: Name, actions: &mut Vec<Action>) {
        self.running.insert(name.clone());
        actions.push(Action::Deliver(name));
    }

    /// What it promises itself.
    fn check(&self) {
        assert!(self.running.len() <= RUNNING_MAX, "more is delivered at a time than may be");
        assert!(self.queued.len() <= WAITING_MAX, "more waits than may");
        assert!(self.queued.is_disjoint(&self.running), "what waits is not delivered");
    }
}

#[cfg(test)]
mod tests;
