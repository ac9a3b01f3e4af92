//! Core: the slots that this shard owns, and slot migration between shards.
//!
//! ```text
//! here ---Give---> leaving ---Given---> elsewhere        on the source shard
//!                     |  SlotTransfer
//!                     v
//! elsewhere ------> Adopt ------------> here             on the target shard
//! ```
//!
//! A leaving slot is frozen: acquires are denied and holders' messages are ignored. The next shard repeats a
//! Reduce when needed. Moves are counted, so a duplicated or stale transfer has no effect.

use std::collections::{BTreeMap, BTreeSet};

use base::Mono;

use super::event::{Action, Denied, Evicted, Key, Mode, Seq};
use super::holders::Holder;
use super::save::{Save, Saves, SessionInfo};
use super::{Arbiter, MOVED_RETRY_DELAY};
use crate::slots::{self, SLOTS};

/// A slot's state in one shard.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum SlotState {
    #[default]
    Elsewhere,
    Here,
    /// Moving to the named shard, which may already have it.
    Leaving(String),
}

/// The state of one slot, as sent to its next shard.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SlotTransfer {
    pub slot: u8,
    /// The slot's move count, including this move.
    pub moves: u32,
    /// An upper bound of its grant numbers.
    pub seq: u64,
    /// Its holders' sessions, its grants, and the evictions.
    pub facts: Vec<Save>,
}

#[derive(Debug)]
pub(super) struct Slots {
    here: [bool; SLOTS],
    /// Each slot's state, with the move count known to this shard.
    states: Vec<(u32, SlotState)>,
    moved: bool,
    /// Changes since this state machine was created.
    pub changes: u32,
}

impl Slots {
    /// `first`: this is the first shard, which initially owns all slots.
    pub fn new(first: bool) -> Self {
        let state = if first { (1, SlotState::Here) } else { (0, SlotState::Elsewhere) };
        Self { here: [first; SLOTS], states: vec![state; SLOTS], moved: !first, changes: 1 }
    }

    pub fn has(&self, key: Key) -> bool {
        self.here[usize::from(slots::of(key.0))]
    }

    /// Whether another shard owns the record and this one has no transfer pending for it.
    pub fn is_elsewhere(&self, key: Key) -> bool {
        self.at(slots::of(key.0)).1 == SlotState::Elsewhere
    }

    pub fn put(&mut self, slot: u8, moves: u32, state: SlotState) {
        self.here[usize::from(slot)] = state == SlotState::Here;
        self.states[usize::from(slot)] = (moves, state);
        self.moved = true;
        self.changes += 1;
    }

    /// Whether any slot has ever moved, as far as this shard knows.
    pub fn move_about(&self) -> bool {
        self.moved
    }

    fn at(&self, slot: u8) -> &(u32, SlotState) {
        &self.states[usize::from(slot)]
    }

    fn all(&self) -> impl Iterator<Item = (u8, &(u32, SlotState))> {
        (0..=u8::MAX).zip(&self.states)
    }
}

impl Arbiter {
    /// Whether this is an additional shard, which follows the first shard's sessions.
    pub fn is_further(&self) -> bool {
        self.settings.follows
    }

    /// The slots that this shard owns.
    pub fn slots(&self) -> slots::Slots {
        let here = self.slots.all().filter(|(_, (_, state))| *state == SlotState::Here);
        slots::Slots(here.map(|(slot, (moves, _))| (slot, *moves)).collect())
    }

    /// The slots in migration, with their target shards.
    pub fn leaving(&self) -> Vec<(u8, String)> {
        let leaving = |(slot, (_, state)): (u8, &(u32, SlotState))| match state {
            SlotState::Leaving(to) => Some((slot, to.clone())),
            _ => None,
        };
        self.slots.all().filter_map(leaving).collect()
    }

    /// Starts moving a slot, unless the grace period is still running. For a slot that is already leaving,
    /// emits the transfer again.
    pub(super) fn give(&mut self, slot: u8, to: &str, actions: &mut Vec<Action>) {
        let (moves, state) = self.slots.at(slot).clone();
        match state {
            _ if !self.open => return,
            SlotState::Here => {
                let state = SlotState::Leaving(to.to_owned());
                self.save(Save::Slot { slot, moves, place: state.clone() }, actions);
                self.slots.put(slot, moves, state);
                self.redirect_waiters(slot, actions);
            }
            SlotState::Leaving(there) if there == to => {}
            SlotState::Leaving(_) | SlotState::Elsewhere => return,
        }
        let parcel = SlotTransfer { slot, moves: moves + 1, seq: self.seq, facts: self.state_of(slot) };
        actions.push(Action::Parcel(Box::new(parcel)));
    }

    /// Redirects the slot's waiters to its next shard.
    fn redirect_waiters(&mut self, slot: u8, actions: &mut Vec<Action>) {
        for name in self.ops.names() {
            let at = self.ops.at(name).map(|op| op.entry);
            let Some(at) = at.filter(|at| slots::of(self.keys.at(*at).key().0) == slot) else { continue };
            let Some(op) = self.ops.end(name) else { continue };
            self.keys.at_mut(at).op = 0;
            for waiter in op.waiters() {
                self.deny(waiter.session, waiter.ask.request, Denied::Moved, MOVED_RETRY_DELAY, actions);
            }
            self.forget_if_empty(at);
        }
    }

    fn state_of(&self, slot: u8) -> Vec<Save> {
        let (mut holders, mut holds) = (BTreeSet::new(), Vec::new());
        for at in self.keys.of_slot(slot) {
            let entry = self.keys.at(at);
            for holder in entry.holders.as_slice() {
                let Some(session) = self.sessions.living(holder.slot()) else { continue };
                holders.insert(holder.slot());
                let (key, mode) = (entry.key(), entry.holders.mode(holder.slot()));
                let (session, seq, flushed) = (session.number, holder.seq(), entry.flushed);
                holds.push(Save::Holds { key, session, mode, seq, flushed });
            }
        }
        let known = holders.into_iter().filter_map(|slot| self.sessions.living(slot));
        let sessions = known.map(|session| Save::Session(session.known()));
        sessions.chain(self.sessions.evicted().into_iter().map(Save::Evicted)).chain(holds).collect()
    }

    /// Drops a slot that its next shard has acknowledged.
    pub(super) fn given(&mut self, slot: u8, moves: u32, actions: &mut Vec<Action>) {
        let (before, SlotState::Leaving(_)) = self.slots.at(slot) else { return };
        // It may have returned since and be leaving again.
        if *before + 1 != moves {
            return;
        }
        let state = SlotState::Elsewhere;
        self.save(Save::Slot { slot, moves, place: state.clone() }, actions);
        self.slots.put(slot, moves, state);
        self.empty(slot, actions);
    }

    /// Drops a slot's grants, including leftovers of an earlier leader.
    fn empty(&mut self, slot: u8, actions: &mut Vec<Action>) {
        let (mode, seq, flushed) = (Mode::Invalid, Seq::default(), 0);
        for (key, session) in self.take_left(slot) {
            actions.push(Action::Save(Save::Holds { key, session, mode, seq, flushed }));
        }
        for at in self.keys.of_slot(slot) {
            let key = self.keys.at(at).key();
            for holder in std::mem::take(&mut self.keys.at_mut(at).holders).as_slice() {
                self.holds_one_less(holder.slot());
                let Some(session) = self.sessions.number(holder.slot()) else { continue };
                if self.settings.saves == Saves::Grants {
                    actions.push(Action::Save(Save::Holds { key, session, mode, seq, flushed }));
                }
            }
            self.keys.forget(at);
        }
    }

    /// Takes over a slot from another shard.
    pub(super) fn adopt(&mut self, now: Mono, parcel: SlotTransfer, actions: &mut Vec<Action>) {
        let SlotTransfer { slot, moves, seq, facts } = parcel;
        if moves > self.slots.at(slot).0 {
            if seq > self.seq {
                self.count_on(seq, actions);
            }
            // The slot may still be leaving this shard, with older state.
            self.empty(slot, actions);
            let mut sessions = BTreeMap::new();
            for fact in facts {
                self.adopt_fact(now, slot, fact, &mut sessions, actions);
            }
            // Save this last: until then, a new leader ignores the partial state.
            self.save(Save::Slot { slot, moves, place: SlotState::Here }, actions);
            self.slots.put(slot, moves, SlotState::Here);
        }
        actions.push(Action::Adopted { slot });
    }

    fn adopt_fact(
        &mut self,
        now: Mono,
        slot: u8,
        fact: Save,
        sessions: &mut BTreeMap<u64, u16>,
        actions: &mut Vec<Action>,
    ) {
        match fact {
            Save::Session(known) => {
                let number = known.number;
                if let Some(slot) = self.adopt_session(now, known, actions) {
                    sessions.insert(number, slot);
                }
            }
            Save::Evicted(evicted) => self.remember_later(evicted, actions),
            Save::Holds { key, session, mode, seq, flushed } if slots::of(key.0) == slot => {
                let Some(&holds) = sessions.get(&session) else { return };
                let at = self.keys.enter(key);
                let holders = &self.keys.at(at).holders;
                let free = holders.is_empty()
                    || mode == Mode::Share && holders.modifier().is_none() && holders.get(holds).is_none();
                if free && mode != Mode::Invalid {
                    self.hold_on(key, Holder::new(holds, seq), mode, flushed);
                    self.save_hold(at, holds, actions);
                }
                self.forget_if_empty(at);
            }
            _ => {}
        }
    }

    /// Records an eviction, unless a later one of that node is known.
    fn remember_later(&mut self, evicted: Evicted, actions: &mut Vec<Action>) {
        if self.sessions.below(&evicted.node).is_none_or(|below| below < evicted.below) {
            self.save(Save::Evicted(evicted.clone()), actions);
            self.sessions.remember(evicted);
        }
    }

    /// Finds or restores a transferred session. `None` if it has ended.
    fn adopt_session(&mut self, now: Mono, known: SessionInfo, actions: &mut Vec<Action>) -> Option<u16> {
        if let Some(slot) = self.sessions.slot(&known.node) {
            let number = self.sessions.living(slot)?.number;
            if number == known.number {
                return Some(slot);
            }
            if number > known.number || !self.settings.follows {
                let (node, below) = (Some(known.node), known.fence.next());
                self.remember_later(Evicted { node, below }, actions);
                return None;
            }
            self.evict(slot, actions);
        }
        if !self.settings.follows || self.sessions.is_fenced(&known.node, known.fence) {
            return None;
        }
        self.save(Save::Session(known.clone()), actions);
        self.sessions.restore(now, self.settings.terms.eviction, known)
    }
}
