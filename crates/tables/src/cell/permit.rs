//! Core: the state of one record's grant at a provider, from acquire to release.
//!
//! ```text
//!          want           granted          loaded
//! nothing ----> acquiring --------> loading ------> held <---- pinned until its waiters have run
//!    ^                                                |
//!    +----- reduced (once all commits are flushed) <--+ reduce request
//! ```
//!
//! Waiters are only counted here; the cell stores them.

mod shortcuts;

use base::{Mono, Span};

use crate::global_cache_client::Mode;

/// Maximum time that waiters pin a record once it is available.
pub(crate) const PIN: Span = Span::millis(100);
/// The longer pin for a transaction that acquires its records in the global order, and so cannot deadlock.
pub(crate) const PIN_ORDERED: Span = Span::secs(1);
/// Maximum pin time while the record is loading.
pub(crate) const PIN_LOADING: Span = Span::secs(1);

/// An input to the state machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Event {
    /// A waiter needs the record in this mode. `request` is the id to use if an acquire is needed.
    Want {
        mode: Mode,
        request: u64,
    },
    /// A pinning transaction acquires its records in order; extend the pin.
    Keep,
    /// A waiter stopped waiting.
    GaveUp,
    Granted {
        request: u64,
        mode: Mode,
        seq: u64,
        must_reload: bool,
        version_min: u64,
    },
    Denied {
        request: u64,
    },
    /// [`Action::Load`] succeeded.
    Loaded {
        seq: u64,
    },
    /// [`Action::Load`] failed.
    NotLoaded {
        seq: u64,
    },
    /// The global cache requests a reduce.
    Reduce {
        seq: u64,
        to: Mode,
    },
    /// A waiter released its pin.
    Unpinned,
    /// A hold was taken on an exclusive record. The grant is not reduced until the hold ends.
    Held,
    /// A hold was dropped.
    Released,
    /// Recheck: commits may have become durable, or time has passed.
    Look,
    /// The new grant number after a global-cache restart, or `None` if the record is not held.
    Renumbered {
        seq: Option<u64>,
    },
    /// Resend the unanswered acquire, if any.
    AskAgain,
    /// The session has ended, and all grants with it.
    Lost,
    /// Evict the record if it is idle.
    LetGo,
}

/// Context that the cell supplies with each event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Facts {
    pub now: Mono,
    /// Whether the record has commits that are not yet durable.
    pub dirty: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    Ask {
        request: u64,
        want: Mode,
        have: u64,
    },
    /// Load the record, at this version or later. `seq` identifies the load; it is usually the grant's number.
    Load {
        seq: u64,
        version_min: u64,
    },
    /// Invalidate the cached value.
    Drop,
    /// Wake all waiters.
    Wake,
    /// Fail all waiters.
    Fail,
    /// Flush the record's commits soon.
    Flush,
    /// Recheck at this time.
    LookAt {
        at: Mono,
    },
    /// Confirm a reduce to the global cache.
    Reduced {
        seq: u64,
        to: Mode,
    },
    /// The cell is idle and has no grant, so it can be evicted.
    Forget,
}

/// The operation in progress.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum Operation {
    #[default]
    Nothing,
    Acquiring {
        request: u64,
        want: Mode,
    },
    /// It keeps its own number, since a reduce request or a restart can change the grant's meanwhile.
    Loading {
        seq: u64,
    },
}

/// The reason why a record is not available to its waiters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Obstacle {
    Grant,
    Load,
    /// A reduce waits for a hold, and new waiters wait for the reduce.
    Hold,
    /// A reduce waits for the record's commits.
    Flush,
}

/// The state machine of one record's grant.
#[derive(Debug, Clone, Default)]
pub struct Permit {
    mode: Mode,
    /// Whether the cached value is valid for the grant.
    loaded: bool,
    operation: Operation,
    /// A reduce request that is not yet confirmed.
    reduce: Option<Mode>,
    /// The grant number, or 0 if there is none.
    seq: u64,
    /// The highest grant number confirmed as reduced. A grant up to this number that arrives later is void:
    /// its reduce request overtook it on another shard's connection.
    confirmed: u64,
    version_min: u64,
    /// Above the number of every abandoned load. A restarted global cache can repeat a grant's number while the load of
    /// the earlier grant is still in flight.
    load_min: u64,
    /// The strongest mode that a waiter needs.
    want: Mode,
    waiting: u32,
    pins: u32,
    pinned_until: Mono,
    /// Number of holds.
    holds: u32,
    /// Its parent's grant covers it, so `mode` is always Modify, and `seq` identifies that grant.
    is_dependent: bool,
    /// The storage has never had the record, so the next grant needs no load.
    is_new: bool,
    /// Its commits in the latest batch have left the stored bytes as they are.
    is_unchanged: bool,
    /// Whether a batch has had the record's row with a grant of the current global-cache epoch.
    pub(crate) has_row_of_epoch: bool,
    /// A batch that must be durable before the grant is reduced, although it does not have the record.
    awaited_batch: u64,
    /// The number of the record's last commit in its batch, or 0 if that commit is known to be seen.
    pub(crate) unseen_commit: u32,
}

impl Permit {
    /// The permit of a provider-local record, which is always usable.
    pub fn own() -> Self {
        Self { mode: Mode::Modify, loaded: true, ..Self::default() }
    }

    /// The mode in which the cached value may be used.
    pub fn usable(&self) -> Mode {
        if self.loaded { self.mode } else { Mode::Invalid }
    }

    /// The granted mode.
    pub fn held(&self) -> Mode {
        self.mode
    }

    pub fn seq(&self) -> u64 {
        self.seq
    }

    /// Whether a hold may be taken: the record is exclusive and no reduce is pending.
    pub fn may_hold(&self) -> bool {
        self.usable() == Mode::Modify && self.reduce.is_none()
    }

    /// Whether the record has holds, waiters, pins or an operation in progress.
    pub fn is_busy(&self) -> bool {
        self.holds > 0
            || self.operation != Operation::Nothing
            || self.reduce.is_some()
            || self.waiting > 0
            || self.pins > 0
    }

    pub(crate) fn obstacle(&self) -> Option<Obstacle> {
        match self.operation {
            Operation::Acquiring { .. } => Some(Obstacle::Grant),
            Operation::Loading { .. } => Some(Obstacle::Load),
            Operation::Nothing if self.holds > 0 => self.reduce.map(|_| Obstacle::Hold),
            Operation::Nothing => self.reduce.map(|_| Obstacle::Flush),
        }
    }

    /// Whether this load is in progress, and its result is still needed.
    pub fn is_loading(&self, seq: u64) -> bool {
        self.operation == Operation::Loading { seq }
    }

    /// The id of the unanswered acquire.
    pub fn asked(&self) -> Option<u64> {
        match self.operation {
            Operation::Acquiring { request, .. } => Some(request),
            _ => None,
        }
    }

    pub fn step(&mut self, facts: Facts, event: Event, actions: &mut Vec<Action>) {
        match event {
            Event::Want { mode, request } => self.want(facts, mode, request, actions),
            Event::Keep => {
                if self.pins > 0 {
                    self.pinned_until = self.pinned_until.max(facts.now + PIN_ORDERED);
                }
            }
            Event::GaveUp => {
                self.waiting = self.waiting.saturating_sub(1);
                if self.waiting == 0 {
                    self.want = Mode::Invalid;
                }
            }
            Event::Granted { request, mode, seq, must_reload, version_min } => {
                self.granted(facts, request, (mode, seq, must_reload, version_min), actions);
            }
            Event::Denied { request } => {
                if self.asked() == Some(request) {
                    self.operation = Operation::Nothing;
                    self.nobody_waits();
                    actions.push(Action::Fail);
                }
            }
            Event::Loaded { seq } => self.loaded(facts, seq, actions),
            Event::NotLoaded { seq } => {
                if self.is_loading(seq) {
                    self.operation = Operation::Nothing;
                    self.nobody_waits();
                    actions.push(Action::Fail);
                    self.try_reduce(facts, actions);
                }
            }
            Event::Reduce { seq, to } => self.asked_to_reduce(facts, seq, to, actions),
            Event::Unpinned => {
                self.pins = self.pins.saturating_sub(1);
                self.try_reduce(facts, actions);
            }
            Event::Held => self.holds += 1,
            Event::Released => {
                self.holds = self.holds.saturating_sub(1);
                self.try_reduce(facts, actions);
            }
            Event::Look => self.try_reduce(facts, actions),
            Event::Renumbered { seq: Some(seq) } => {
                // The restarted global cache has its own numbering.
                (self.seq, self.confirmed) = (seq, 0);
            }
            Event::Renumbered { seq: None } => {
                self.release(actions);
                // The next grant number comes from the restarted global cache, which starts over.
                (self.seq, self.confirmed, self.version_min, self.reduce) = (0, 0, 0, None);
                self.ask_for_who_waits(actions);
            }
            Event::AskAgain => {
                if let Operation::Acquiring { request, want } = self.operation {
                    actions.push(Action::Ask { request, want, have: self.have() });
                }
            }
            Event::Lost => self.lost(actions),
            Event::LetGo => self.let_go(facts, actions),
        }
        self.check();
    }

    fn want(&mut self, facts: Facts, mode: Mode, request: u64, actions: &mut Vec<Action>) {
        if self.usable() >= mode && self.reduce.is_none() {
            // It became available in the meantime.
            self.waiting += 1;
            return self.wake_pinned(facts, actions);
        }
        self.waiting += 1;
        self.want = self.want.max(mode);
        match self.operation {
            Operation::Nothing if self.reduce.is_some() => {}
            Operation::Nothing if self.mode >= mode => self.load(actions),
            Operation::Nothing => {
                self.operation = Operation::Acquiring { request, want: mode };
                actions.push(Action::Ask { request, want: mode, have: self.have() });
            }
            // The operation in progress may suffice; otherwise the waiter acquires again.
            Operation::Acquiring { .. } | Operation::Loading { .. } => {}
        }
    }

    fn have(&self) -> u64 {
        if self.loaded { self.seq } else { 0 }
    }

    fn load(&mut self, actions: &mut Vec<Action>) {
        let seq = self.seq.max(self.load_min);
        self.operation = Operation::Loading { seq };
        actions.push(Action::Load { seq, version_min: self.version_min });
    }

    fn granted(
        &mut self,
        facts: Facts,
        request: u64,
        (mode, seq, must_reload, version_min): (Mode, u64, bool, u64),
        actions: &mut Vec<Action>,
    ) {
        // Ignore a duplicate grant.
        let Operation::Acquiring { request: asked, want } = self.operation else { return };
        if asked != request {
            return;
        }
        if seq < self.seq || seq <= self.confirmed {
            // Claim no cached copy, or the same grant could be returned forever.
            return actions.push(Action::Ask { request, want, have: 0 });
        }
        (self.mode, self.seq, self.version_min) = (mode, seq, version_min);
        self.operation = Operation::Nothing;
        if must_reload || !self.loaded {
            if std::mem::take(&mut self.loaded) {
                actions.push(Action::Drop);
            }
            self.pin_for(facts.now, PIN_LOADING);
            self.load(actions);
        } else {
            self.wake_pinned(facts, actions);
        }
    }

    fn loaded(&mut self, facts: Facts, seq: u64, actions: &mut Vec<Action>) {
        if !self.is_loading(seq) {
            return;
        }
        self.operation = Operation::Nothing;
        self.loaded = true;
        self.wake_pinned(facts, actions);
        self.try_reduce(facts, actions);
    }

    /// Discards the result of the load in progress, if there is one.
    fn abandon_load(&mut self) {
        if let Operation::Loading { seq } = self.operation {
            self.operation = Operation::Nothing;
            self.load_min = seq.saturating_add(1);
        }
    }

    /// Wakes the waiters and pins the record, so that they run before the next reduce.
    fn wake_pinned(&mut self, facts: Facts, actions: &mut Vec<Action>) {
        self.pin_for(facts.now, PIN);
        self.wake(actions);
    }

    fn pin_for(&mut self, now: Mono, span: Span) {
        self.pinned_until = now + span;
    }

    fn wake(&mut self, actions: &mut Vec<Action>) {
        self.pins += self.waiting;
        self.nobody_waits();
        actions.push(Action::Wake);
    }

    fn nobody_waits(&mut self) {
        self.waiting = 0;
        self.want = Mode::Invalid;
    }

    fn asked_to_reduce(&mut self, facts: Facts, seq: u64, to: Mode, actions: &mut Vec<Action>) {
        if seq < self.seq {
            // It refers to a released or replaced grant.
            return;
        }
        if self.mode <= to && self.reduce.is_none() {
            // Either the confirmation was lost, or the grant was lost and never used.
            self.confirmed = self.confirmed.max(seq);
            actions.push(Action::Reduced { seq, to: self.mode });
            return;
        }
        self.seq = seq;
        self.reduce = Some(self.reduce.map_or(to, |before| before.min(to)));
        self.try_reduce(facts, actions);
    }

    /// Performs a pending reduce unless the record is pinned. Commits stop at once, and the reduce is
    /// confirmed when earlier commits are durable.
    fn try_reduce(&mut self, facts: Facts, actions: &mut Vec<Action>) {
        let Some(to) = self.reduce else { return };
        if self.mode > to {
            if self.holds > 0 {
                // Dropping the last hold retries this.
                return;
            }
            let turn = self.pins > 0 || (self.obstacle() == Some(Obstacle::Load) && self.waiting > 0);
            if turn && facts.now < self.pinned_until {
                actions.push(Action::LookAt { at: self.pinned_until });
                return;
            }
            self.mode = to;
            if to == Mode::Invalid {
                self.abandon_load();
            }
        }
        if facts.dirty {
            actions.push(Action::Flush);
            return;
        }
        (self.reduce, self.confirmed) = (None, self.confirmed.max(self.seq));
        if to == Mode::Invalid {
            self.release(actions);
        }
        actions.push(Action::Reduced { seq: self.seq, to });
        self.ask_for_who_waits(actions);
    }

    /// Wakes waiters that the last operation did not serve.
    fn ask_for_who_waits(&mut self, actions: &mut Vec<Action>) {
        if self.waiting > 0 && self.operation == Operation::Nothing {
            // They recheck and acquire for themselves.
            self.wake(actions);
        }
    }

    fn release(&mut self, actions: &mut Vec<Action>) {
        if !self.is_dependent {
            self.mode = Mode::Invalid;
        }
        self.abandon_load();
        if std::mem::take(&mut self.loaded) {
            actions.push(Action::Drop);
        }
    }

    fn lost(&mut self, actions: &mut Vec<Action>) {
        let asked = self.operation;
        self.release(actions);
        self.awaited_batch = 0;
        (self.seq, self.confirmed, self.version_min, self.reduce) = (0, 0, 0, None);
        if let Operation::Acquiring { .. } = asked {
            // The acquire is resent in the next session.
            self.operation = asked;
        } else {
            self.ask_for_who_waits(actions);
        }
    }

    fn let_go(&mut self, facts: Facts, actions: &mut Vec<Action>) {
        if self.is_busy() || facts.dirty {
            return;
        }
        let (held, seq) = (self.mode, self.seq);
        self.release(actions);
        if held > Mode::Invalid && !self.is_dependent {
            actions.push(Action::Reduced { seq, to: Mode::Invalid });
        }
        actions.push(Action::Forget);
    }

    fn check(&self) {
        debug_assert!(self.mode > Mode::Invalid || !matches!(self.operation, Operation::Loading { .. }));
        debug_assert!(self.waiting > 0 || self.want == Mode::Invalid);
        debug_assert!(!matches!(self.operation, Operation::Acquiring { want: Mode::Invalid, .. }));
    }
}

#[cfg(test)]
mod tests;
