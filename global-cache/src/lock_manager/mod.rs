//! Core: the lock manager of the global cache (Zeze's GlobalCacheManager).
//!
//! A record has Share holders or one Modify holder. A conflicting Acquire waits while the holders are sent
//! Reduce. Each grant has a sequence number, so late, duplicated or reordered messages have no effect. A
//! session whose lease is not renewed within the eviction time (Zeze's AchillesHeel) loses all its grants at
//! once. Later grants report the eviction, so that storages fence its late writes.

mod acquire;
mod event;
mod follow;
mod holders;
mod keys;
mod op;
mod reduce;
mod save;
mod sessions;
mod slots;

use base::lease::Terms;
use base::{Epoch, Fence, Mono, Span};

pub use event::{
    AcquireRequest, Action, Denied, Event, Evicted, Grant, Key, Mode, Refused, Seq, SessionId, Storage,
};
use holders::Holder;
use keys::Keys;
use op::Ops;
use save::Restored;
pub use save::{Save, Saves, SessionInfo};
use sessions::Sessions;
use slots::Slots;
pub use slots::{SlotState, SlotTransfer};

/// The deadline for responding to a Reduce.
pub const REDUCE: Span = Span::secs(2);
/// The deadline for responding to an Acquire.
pub const ACQUIRE: Span = Span::secs(3);
/// The default retry delay after a denial.
const RETRY_DELAY: Span = Span::millis(50);
/// The retry delay for a record whose slot has moved or is moving.
const MOVED_RETRY_DELAY: Span = Span::millis(10);
/// The resend interval of a Reduce whose response may have gone to another shard.
const REDUCE_RESEND: Span = Span::millis(250);
/// Entries scanned per tick for grants of ended sessions.
const SWEEP: u32 = 65_536;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Settings {
    /// This incarnation's epoch: the high part of every fencing token, unless it continues replicated grants.
    pub epoch: Epoch,
    pub terms: Terms,
    /// How long nothing is granted after a start, because earlier grants may still be in use.
    pub grace: Span,
    /// Maximum records held by one session.
    pub held_max: usize,
    /// Maximum sessions, at most 65,535.
    pub sessions_max: usize,
    /// Maximum waiters per record.
    pub waiting_max: usize,
    /// Maximum records with waiters.
    pub ops_max: usize,
    pub saves: Saves,
    /// Whether this is an additional shard, which follows the first shard's sessions.
    pub follows: bool,
}

impl Settings {
    pub fn new(epoch: Epoch) -> Self {
        Self {
            epoch,
            terms: Terms::DEFAULT,
            grace: Terms::DEFAULT.eviction,
            held_max: 20_000_000,
            sessions_max: 4_096,
            waiting_max: 1_024,
            ops_max: 1_000_000,
            saves: Saves::Nothing,
            follows: false,
        }
    }
}

/// Counters since the start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counts {
    pub granted: u64,
    pub denied: u64,
    pub reduces: u64,
    /// Stale messages about ended grants.
    pub late: u64,
    pub evicted: u64,
}

/// Statistics of the lock manager.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Status {
    pub sessions: usize,
    pub keys: usize,
    pub waited_for: usize,
    pub warming: bool,
    /// A version counter of the owned slots; 0 on a node that is not serving.
    pub slots: u32,
    pub counts: Counts,
}

/// The lock manager's state machine.
#[derive(Debug)]
pub struct Arbiter {
    settings: Settings,
    /// The time of the current event.
    now: Mono,
    opens: Mono,
    open: bool,
    seq: u64,
    keys: Keys,
    sessions: Sessions,
    ops: Ops,
    counts: Counts,
    restored: Restored,
    slots: Slots,
}

impl Arbiter {
    pub fn new(settings: Settings, now: Mono) -> Self {
        let sessions = Sessions::new(settings.sessions_max.min(usize::from(u16::MAX)));
        let opens = now + settings.grace;
        let (keys, ops) = (Keys::default(), Ops::default());
        let (counts, restored) = (Counts::default(), Restored::default());
        let slots = Slots::new(!settings.follows);
        let mut core =
            Self { settings, now, opens, open: false, seq: 0, keys, sessions, ops, counts, restored, slots };
        if settings.saves == Saves::Nothing {
            core.open(now, &mut Vec::new());
        }
        core
    }

    pub fn step(&mut self, now: Mono, event: Event, actions: &mut Vec<Action>) {
        self.now = now;
        self.open(now, actions);
        match event {
            Event::Login { conn, node, epoch, storages } => {
                self.login(now, conn, node, epoch, storages, actions);
            }
            Event::Renew { session } => self.renew(now, session, actions),
            Event::Acquire { session, ask } => self.acquire(now, session, ask, actions),
            Event::AcquireMany { session, asks } => {
                for ask in asks {
                    self.acquire(now, session, ask, actions);
                }
            }
            Event::Release { session, key, seq, flushed } => {
                self.reduced(session, key, (seq, Mode::Invalid, flushed), actions);
            }
            Event::Reduced { session, key, seq, to, flushed } => {
                self.reduced(session, key, (seq, to, flushed), actions);
            }
            Event::Refused { session, key, seq, until } => {
                self.refused(now, session, key, (seq, until), actions)
            }
            Event::Reassert { session, key, mode } => self.reassert(session, key, mode, actions),
            Event::Settled { session } => {
                self.settled(session);
                self.open(now, actions);
            }
            Event::Bye { session } => self.bye(session, actions),
            Event::Join { conn, node, epoch, fence } => self.join(now, conn, node, (epoch, fence), actions),
            Event::Living { last, living } => self.living(last, &living, actions),
            Event::AskLiving { conn } => self.report_living(conn, actions),
            Event::Give { slot, to } => self.give(slot, &to, actions),
            Event::Given { slot, moves } => self.given(slot, moves, actions),
            Event::Adopt(parcel) => self.adopt(now, *parcel, actions),
            Event::Tick => self.tick(now, actions),
        }
    }

    /// Prefetches the entries of `keys`, so that their CPU cache misses overlap. Changes nothing.
    pub fn expect(&self, keys: &[Key]) {
        std::hint::black_box(keys.iter().fold(0, |read, key| read ^ self.keys.prefetch(*key)));
    }

    #[cfg(feature = "server")]
    pub(crate) fn is_live(&self, session: SessionId) -> bool {
        self.sessions.is_living(session)
    }

    /// Returns whether ticks have no work until `at`, unless another event comes. A core that saves its state or
    /// follows another shard is never idle.
    pub fn is_idle_until(&self, at: Mono) -> bool {
        let is_standalone = self.settings.saves == Saves::Nothing && !self.settings.follows;
        let has_waiters = self.status().waited_for > 0;
        is_standalone && self.open && !has_waiters && self.sessions.is_idle_until(at)
    }

    pub fn status(&self) -> Status {
        Status {
            sessions: self.sessions.alive(),
            keys: self.keys.len(),
            waited_for: self.ops.len(),
            warming: !self.open,
            slots: self.slots.changes,
            counts: self.counts,
        }
    }

    /// Returns a record's holders.
    pub fn lookup(&self, key: Key) -> Vec<(&base::NodeId, Mode, Seq)> {
        let Some(at) = self.keys.find(key) else { return Vec::new() };
        let holders = &self.keys.at(at).holders;
        let holder = |holder: &Holder| {
            let session = self.sessions.living(holder.slot())?;
            Some((&session.node, holders.mode(holder.slot()), holder.seq()))
        };
        holders.as_slice().iter().filter_map(holder).collect()
    }

    /// Returns a record's waiters in queue order.
    pub fn waiting(&self, key: Key) -> Vec<(&base::NodeId, Mode)> {
        let op = self.keys.find(key).and_then(|at| self.ops.at(self.keys.at(at).op));
        let waiters = op.into_iter().flat_map(|op| op.waiters());
        let waiter = |waiter: &op::Waiter| {
            let session = self.sessions.living(waiter.session.slot)?;
            Some((&session.node, waiter.ask.want))
        };
        waiters.filter_map(waiter).collect()
    }

    /// The end of the grace period.
    pub fn opens(&self) -> Mono {
        self.opens
    }

    /// The epoch of the fencing tokens that this node issues. `None` on an additional shard, which issues none.
    pub fn fencing_epoch(&self) -> Option<Epoch> {
        (!self.settings.follows).then_some(self.settings.epoch)
    }

    /// Ends the grace period early, because no provider has ever used `storages`. Has no effect, and returns false,
    /// if a session uses other storages.
    pub fn skip_grace(&mut self, now: Mono, storages: &[Storage], actions: &mut Vec<Action>) -> bool {
        if self.open || !self.sessions.all_use(storages) {
            return false;
        }
        (self.now, self.opens) = (now, now);
        self.open(now, actions);
        true
    }

    /// The full state as text, for model checkers: equal images behave alike. Scans every record.
    #[doc(hidden)]
    pub fn image(&self) -> String {
        let used = (0..self.keys.position_count()).filter(|at| self.keys.is_used(*at));
        let records: Vec<_> = used.map(|at| self.keys.at(at)).collect();
        format!("{} {} {records:?} {:?} {:?}", self.open, self.seq, self.sessions, self.ops)
    }

    /// Ends the grace period if it is due, and fences all grants of earlier incarnations.
    fn open(&mut self, now: Mono, actions: &mut Vec<Action>) {
        // An additional shard needs no grace period: it starts without slots.
        let first = !self.settings.follows;
        if self.open || first && now < self.opens && !self.all_reasserted() {
            return;
        }
        self.open = true;
        self.give_up_formers(now, true, actions);
        if first {
            let everybody = Evicted { node: None, below: Fence::new(self.settings.epoch, 0) };
            self.save(Save::Evicted(everybody.clone()), actions);
            self.sessions.remember(everybody);
        }
        self.save(Save::Opened { grants: self.settings.saves == Saves::Grants }, actions);
    }

    /// Expires leases and requests, and sweeps the grants of ended sessions.
    fn tick(&mut self, now: Mono, actions: &mut Vec<Action>) {
        let expired = if self.settings.follows { Vec::new() } else { self.sessions.expired(now) };
        for slot in expired {
            self.evict(slot, actions);
        }
        self.save_elapsed_leases(now, actions);
        self.give_up_formers(now, false, actions);
        self.wake(now, actions);
        for _ in 0..self.sweeps() {
            let Some(at) = self.sessions.sweep_next(self.keys.position_count()) else { break };
            if self.keys.is_used(at) {
                self.prune(at, actions);
                self.forget_if_empty(at);
            }
        }
        self.tidy(actions);
    }

    /// Removes holders whose sessions have ended.
    fn prune(&mut self, at: u32, actions: &mut Vec<Action>) {
        if self.settings.saves == Saves::Grants {
            let entry = self.keys.at(at);
            let dead = entry.holders.as_slice().iter().map(|holder| holder.slot());
            for session in dead.filter_map(|slot| self.sessions.dead_number(slot)) {
                let (key, mode, seq, flushed) = (entry.key(), Mode::Invalid, Seq::default(), 0);
                actions.push(Action::Save(Save::Holds { key, session, mode, seq, flushed }));
            }
        }
        let (sessions, entry) = (&self.sessions, self.keys.at_mut(at));
        let modifier = entry.holders.modifier();
        entry.holders.retain(|holder| sessions.living(holder.slot()).is_some());
        if modifier.is_some() && entry.holders.is_empty() {
            // Its last write is unknown. It may have removed the record, which restarts its versions.
            entry.flushed = 0;
        }
    }

    fn forget_if_empty(&mut self, at: u32) {
        let entry = self.keys.at(at);
        if entry.holders.is_empty() && entry.op == 0 {
            self.keys.forget(at);
        }
    }

    /// Asserts the invariants. Scans every record.
    pub fn check(&self) {
        let mut used = 0;
        for at in (0..self.keys.position_count()).filter(|at| self.keys.is_used(*at)) {
            used += 1;
            let entry = self.keys.at(at);
            assert_eq!(self.keys.find(entry.key()), Some(at), "a record is found by its key");
            assert!(
                entry.op != 0 || !entry.holders.is_empty(),
                "a record without holders or waiters was not removed"
            );
            if entry.op != 0 {
                assert_eq!(
                    self.ops.at(entry.op).map(|op| op.entry),
                    Some(at),
                    "an operation is of its record"
                );
            }
            let slots: std::collections::BTreeSet<_> =
                entry.holders.as_slice().iter().map(|holder| holder.slot()).collect();
            assert_eq!(slots.len(), entry.holders.as_slice().len(), "a session holds a record once");
            assert!(
                entry.holders.as_slice().iter().all(|holder| holder.seq().0 <= self.seq),
                "a grant number was never issued"
            );
        }
        assert_eq!(used, self.keys.len(), "records are counted");
        self.sessions.check();
        self.ops.check();
    }
}

#[cfg(test)]
mod tests;
