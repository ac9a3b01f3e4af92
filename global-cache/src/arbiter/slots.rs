//! Core: which slots of the records this group decides over, and how one is moved to another group.
//!
//! ```text
//! here ---Give---> leaving ---Given---> elsewhere        at the group that has it
//!                     |  Parcel
//!                     v
//! elsewhere ------> Adopt ------------> here             at the group that gets it
//! ```
//!
//! While a slot leaves, nothing in it changes: what is asked for is denied, and what holders say is passed over. The next group
//! asks them again when it matters. A parcel that comes twice, or after a later move, changes nothing: moves are counted.

use std::collections::{BTreeMap, BTreeSet};

use base::Mono;

use super::event::{Action, Denied, Evicted, Key, Mode, Seq};
use super::holders::Holder;
use super::save::{Known, Save, Saves};
use super::{Arbiter, MOVED_AGAIN};
use crate::slots::{self, SLOTS};

/// Where a slot is, for one group.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Place {
    #[default]
    Elsewhere,
    Here,
    /// On its way to the group of this name, which may have it already.
    Leaving(String),
}

/// Everything about one slot that its next group must know.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Parcel {
    pub slot: u8,
    /// How often the slot was moved, this time included.
    pub moves: u32,
    /// No grant in it has a larger number.
    pub seq: u64,
    /// Who holds something, what is held, and who was evicted.
    pub facts: Vec<Save>,
}

#[derive(Debug)]
pub(super) struct Slots {
    here: [bool; SLOTS],
    /// With how often each was moved, as far as it concerned this group.
    places: Vec<(u32, Place)>,
    moved: bool,
    /// Changes since this arbiter began.
    pub changes: u32,
}

impl Slots {
    /// `first`: of the group that has every slot before any is moved.
    pub fn new(first: bool) -> Self {
        let place = if first { (1, Place::Here) } else { (0, Place::Elsewhere) };
        Self { here: [first; SLOTS], places: vec![place; SLOTS], moved: !first, changes: 1 }
    }

    pub fn has(&self, key: Key) -> bool {
        self.here[usize::from(slots::of(key.0))]
    }

    /// Somebody else decides over it, and nobody asks this group for what it knows.
    pub fn is_elsewhere(&self, key: Key) -> bool {
        self.at(slots::of(key.0)).1 == Place::Elsewhere
    }

    pub fn put(&mut self, slot: u8, moves: u32, place: Place) {
        self.here[usize::from(slot)] = place == Place::Here;
        self.places[usize::from(slot)] = (moves, place);
        self.moved = true;
        self.changes += 1;
    }

    /// Whether any slot was ever moved, as far as this group knows.
    pub fn move_about(&self) -> bool {
        self.moved
    }

    fn at(&self, slot: u8) -> &(u32, Place) {
        &self.places[usize::from(slot)]
    }

    fn all(&self) -> impl Iterator<Item = (u8, &(u32, Place))> {
        (0..=u8::MAX).zip(&self.places)
    }
}

impl Arbiter {
    /// It is of a further group, which follows the sessions of the first.
    pub fn is_further(&self) -> bool {
        self.settings.follows
    }

    /// The slots that it decides over.
    pub fn slots(&self) -> slots::Slots {
        let here = self.slots.all().filter(|(_, (_, place))| *place == Place::Here);
        slots::Slots(here.map(|(slot, (moves, _))| (slot, *moves)).collect())
    }

    /// Those that are on their way to another group, and its name.
    pub fn leaving(&self) -> Vec<(u8, String)> {
        let leaving = |(slot, (_, place)): (u8, &(u32, Place))| match place {
            Place::Leaving(to) => Some((slot, to.clone())),
            _ => None,
        };
        self.slots.all().filter_map(leaving).collect()
    }

    /// A slot is to go to another group; not before it is known who holds what. Said again for one that leaves already, it says the parcel again.
    pub(super) fn give(&mut self, slot: u8, to: &str, actions: &mut Vec<Action>) {
        let (moves, place) = self.slots.at(slot).clone();
        match place {
            _ if !self.open => return,
            Place::Here => {
                let place = Place::Leaving(to.to_owned());
                self.save(Save::Slot { slot, moves, place: place.clone() }, actions);
                self.slots.put(slot, moves, place);
                self.send_on(slot, actions);
            }
            Place::Leaving(there) if there == to => {}
            Place::Leaving(_) | Place::Elsewhere => return,
        }
        let parcel = Parcel { slot, moves: moves + 1, seq: self.seq, facts: self.facts_of(slot) };
        actions.push(Action::Parcel(Box::new(parcel)));
    }

    /// Who waits for a record of it asks its next group.
    fn send_on(&mut self, slot: u8, actions: &mut Vec<Action>) {
        for name in self.ops.names() {
            let at = self.ops.at(name).map(|op| op.entry);
            let Some(at) = at.filter(|at| slots::of(self.keys.at(*at).key().0) == slot) else { continue };
            let Some(op) = self.ops.end(name) else { continue };
            self.keys.at_mut(at).op = 0;
            for waiter in op.waiters() {
                self.deny(waiter.session, waiter.ask.request, Denied::Moved, MOVED_AGAIN, actions);
            }
            self.forget_if_empty(at);
        }
    }

    fn facts_of(&self, slot: u8) -> Vec<Save> {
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

    /// The next group has it: here it is forgotten.
    pub(super) fn given(&mut self, slot: u8, moves: u32, actions: &mut Vec<Action>) {
        let (before, Place::Leaving(_)) = self.slots.at(slot) else { return };
        // It may have come back since, and leave once more.
        if *before + 1 != moves {
            return;
        }
        let place = Place::Elsewhere;
        self.save(Save::Slot { slot, moves, place: place.clone() }, actions);
        self.slots.put(slot, moves, place);
        self.empty(slot, actions);
    }

    /// Forgets what was held in a slot, also what an earlier lead has left of it.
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

    /// Goes on with a slot as another group has left it.
    pub(super) fn adopt(&mut self, now: Mono, parcel: Parcel, actions: &mut Vec<Action>) {
        let Parcel { slot, moves, seq, facts } = parcel;
        if moves > self.slots.at(slot).0 {
            if seq > self.seq {
                self.count_on(seq, actions);
            }
            // It may still be leaving from here, and what is here is older.
            self.empty(slot, actions);
            let mut sessions = BTreeMap::new();
            for fact in facts {
                self.adopt_fact(now, slot, fact, &mut sessions, actions);
            }
            // Last: until this is saved, whoever takes over takes nothing of it for true.
            self.save(Save::Slot { slot, moves, place: Place::Here }, actions);
            self.slots.put(slot, moves, Place::Here);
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

    /// Grants name it from now on, unless they name somebody's later end already.
    fn remember_later(&mut self, evicted: Evicted, actions: &mut Vec<Action>) {
        if self.sessions.below(&evicted.node).is_none_or(|below| below < evicted.below) {
            self.save(Save::Evicted(evicted.clone()), actions);
            self.sessions.remember(evicted);
        }
    }

    /// Where a session of the parcel is here. `None`: it is over.
    fn adopt_session(&mut self, now: Mono, known: Known, actions: &mut Vec<Action>) -> Option<u16> {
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
        if !self.settings.follows || self.sessions.is_shut_out(&known.node, known.fence) {
            return None;
        }
        self.save(Save::Session(known.clone()), actions);
        self.sessions.restore(now, self.settings.terms.eviction, known)
    }
}
