//! Core: what must outlive an arbiter that is one of several: said as facts, and taken over by the next one.

use std::collections::BTreeMap;

use base::{Epoch, Fence, Mono, NodeId, Span};

use super::event::{Action, Evicted, Key, Mode, Seq, SessionId, Storage};
use super::holders::{Holder, Holders};
use super::slots::Place;
use super::{Arbiter, SWEEP};
use crate::slots;

/// How much is said to outlive this arbiter.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Saves {
    /// Nothing. The next one grants nothing until nobody can use any more what was granted before.
    #[default]
    Nothing,
    /// Who has a session. The next one waits until each of them has said again what it holds.
    Sessions,
    /// Each grant too. The next one goes on.
    Grants,
}

/// One fact. What it says holds until another one says otherwise of the same session, node or record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Save {
    /// No grant has a larger number, and no session.
    Numbers {
        seq: u64,
        session: u64,
    },
    /// All who hold anything are among the sessions. `grants`: and what they hold is saved.
    Opened {
        grants: bool,
    },
    Session(Known),
    /// A session is over.
    Over {
        session: u64,
    },
    /// Storages refuse its late writes.
    Evicted(Evicted),
    /// What a session holds of one record, and the version that was in the storage then; [`Mode::Invalid`]: nothing.
    Holds {
        key: Key,
        session: u64,
        mode: Mode,
        seq: Seq,
        flushed: u64,
    },
    /// Where a slot is, as far as this group is concerned, and how often it was moved by then.
    Slot {
        slot: u8,
        moves: u32,
        place: Place,
    },
}

/// A session as others know it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Known {
    pub number: u64,
    pub node: NodeId,
    pub epoch: Epoch,
    pub fence: Fence,
    pub storages: Vec<Storage>,
    /// For how many eighths of the eviction time it was not heard of, from [`MARKED`] on: who takes over goes on counting
    /// there. 0: it was heard of.
    pub silent: u8,
}

/// A silence is saved from so many eighths of the eviction time on, and at each further one: changes of the lead give who is
/// gone a quarter of that time once and an eighth more each, not the whole of it again and again. Who is there is never
/// silent for so long.
pub(super) const MARKED: u8 = 2;
/// Numbers of grants that are saved at once.
const SEQS: u64 = 1 << 20;
/// Places that a tick sweeps when what it finds is saved.
const SWEEP_SAVED: u32 = 4_096;

/// A session of an earlier lead that has not said yet what it holds.
#[derive(Debug, Clone, Copy)]
pub(super) struct Former {
    number: u64,
    epoch: Epoch,
    /// It is given up then. `None`: it has logged in since, and its lease decides.
    until: Option<Mono>,
}

/// What an arbiter has taken over and is not done with.
#[derive(Debug, Default)]
pub(super) struct Taken {
    /// All who may hold anything are known.
    complete: bool,
    former: BTreeMap<NodeId, Former>,
    /// Facts about what sessions held that are over.
    left: Vec<(Key, u64)>,
    /// No number of a grant above this was saved.
    seq: u64,
}

pub(super) fn eighths(eviction: Span, count: u8) -> Span {
    Span(eviction.0 / 8).times(count.into())
}

impl Arbiter {
    /// Takes over what earlier leads have saved, before the first event: sessions before what they hold.
    pub fn restore(&mut self, now: Mono, saved: impl IntoIterator<Item = Save>) {
        let (mut slots, mut goes_on) = (BTreeMap::new(), false);
        let (moved, saved): (Vec<Save>, Vec<Save>) =
            saved.into_iter().partition(|save| matches!(save, Save::Slot { .. }));
        for save in moved.into_iter().chain(saved) {
            match save {
                Save::Numbers { seq, session } => {
                    (self.seq, self.taken.seq) = (seq, seq);
                    self.sessions.count_from(session);
                }
                Save::Opened { grants } => {
                    self.taken.complete = true;
                    goes_on = grants && self.settings.saves == Saves::Grants;
                }
                Save::Session(known) if goes_on => {
                    let number = known.number;
                    if let Some(slot) = self.sessions.restore(now, self.settings.terms.eviction, known) {
                        slots.insert(number, slot);
                    }
                }
                Save::Session(Known { number, node, epoch, silent, .. }) => {
                    let until = Some(now + eighths(self.settings.terms.eviction, 8 - silent.min(8)));
                    self.taken.former.insert(node, Former { number, epoch, until });
                }
                Save::Evicted(evicted) => self.sessions.remember(evicted),
                Save::Slot { slot, moves, place } => self.slots.put(slot, moves, place),
                // What a slot's last move has left half done.
                Save::Holds { key, session, .. } if self.slots.is_elsewhere(key) => {
                    self.taken.left.push((key, session));
                }
                Save::Holds { key, session, mode, seq, flushed } => match slots.get(&session) {
                    Some(&slot) => self.hold_on(key, Holder::new(slot, seq), mode, flushed),
                    None => self.taken.left.push((key, session)),
                },
                Save::Over { .. } => {}
            }
        }
        if goes_on {
            (self.open, self.opens) = (true, now);
            // Storages order the grants of a record by their holder's epoch first. Were later sessions given a later one, earlier
            // sessions could never write again what one of those has written.
            if let Some(opened) = self.sessions.below(&None) {
                self.settings.epoch = opened.epoch;
            }
        } else if self.taken.complete {
            // Those who had a session may use what they hold, whatever grace a first start was given.
            self.opens = now + self.settings.terms.eviction;
        }
    }

    pub(super) fn hold_on(&mut self, key: Key, holder: Holder, mode: Mode, flushed: u64) {
        let at = self.keys.enter(key);
        if let Some(session) = self.sessions.living_mut(holder.slot()) {
            session.held += 1;
        }
        let entry = self.keys.at_mut(at);
        // All who hold one record have it as it was when the last one wrote it.
        entry.flushed = flushed;
        match mode {
            Mode::Modify => entry.holders = Holders::Modify(holder),
            _ => entry.holders.share(holder),
        }
    }

    /// Whether the grace of a start is over before its time: everybody who may hold something has said so or is gone.
    pub(super) fn all_have_said(&self) -> bool {
        self.taken.complete && self.taken.former.is_empty()
    }

    /// Whether somebody who holds something may still come: requests are worth asking again soon.
    pub(super) fn waits_for_few(&self) -> bool {
        self.taken.complete
    }

    /// The later start of a node than `epoch` that had a session.
    pub(super) fn later_former(&self, node: &NodeId, epoch: Epoch) -> Option<Epoch> {
        self.taken.former.get(node).map(|former| former.epoch).filter(|newest| *newest > epoch)
    }

    /// A node has a session again: the one that it had is not saved any more.
    pub(super) fn replaces_former(&mut self, node: &NodeId, epoch: Epoch, actions: &mut Vec<Action>) {
        let Some(former) = self.taken.former.get_mut(node) else { return };
        let (over, same) = (Save::Over { session: former.number }, former.epoch == epoch);
        let saved = former.until.take().is_some();
        if !same {
            // What an earlier start of it held is void.
            self.taken.former.remove(node);
        }
        if saved {
            self.save(over, actions);
        }
    }

    /// A session has said all that it holds.
    pub(super) fn settled(&mut self, session: SessionId) {
        if let Some(living) =
            self.sessions.living(session.slot).filter(|living| living.number == session.number)
        {
            self.taken.former.remove(&living.node);
        }
    }

    /// Nothing that a node holds is waited for any more.
    pub(super) fn forget_former(&mut self, node: &NodeId) {
        self.taken.former.remove(node);
    }

    /// Those of an earlier lead that did not come in time are given up, all of them once the grace is over.
    pub(super) fn give_up_formers(&mut self, now: Mono, all: bool, actions: &mut Vec<Action>) {
        let late = |former: &Former| all || former.until.is_some_and(|until| until <= now);
        let gone: Vec<_> = self.taken.former.extract_if(.., |_, former| late(former)).collect();
        for (_, former) in gone.into_iter().filter(|(_, former)| former.until.is_some()) {
            self.save(Save::Over { session: former.number }, actions);
        }
    }

    pub(super) fn save(&self, save: Save, actions: &mut Vec<Action>) {
        if self.settings.saves != Saves::Nothing {
            actions.push(Action::Save(save));
        }
    }

    /// What the session in this slot holds now of the record at `at`.
    pub(super) fn save_hold(&self, at: u32, slot: u16, actions: &mut Vec<Action>) {
        if self.settings.saves != Saves::Grants {
            return;
        }
        let (entry, Some(session)) = (self.keys.at(at), self.sessions.number(slot)) else { return };
        let (mode, flushed) = (entry.holders.mode(slot), entry.flushed);
        let seq = entry.holders.get(slot).map_or(Seq::default(), Holder::seq);
        actions.push(Action::Save(Save::Holds { key: entry.key(), session, mode, seq, flushed }));
    }

    /// The next number of a grant; numbers are saved many at a time.
    pub(super) fn next_seq(&mut self, actions: &mut Vec<Action>) -> Seq {
        self.seq += 1;
        if self.seq > self.taken.seq && self.settings.saves == Saves::Grants {
            self.taken.seq = self.seq + SEQS;
            self.save_numbers(actions);
        }
        Seq(self.seq)
    }

    /// Numbers of grants go on above those of another group.
    pub(super) fn count_on(&mut self, seq: u64, actions: &mut Vec<Action>) {
        (self.seq, self.taken.seq) = (seq, seq + SEQS);
        self.save_numbers(actions);
    }

    pub(super) fn save_numbers(&self, actions: &mut Vec<Action>) {
        let (seq, session) = (self.taken.seq, self.sessions.count());
        self.save(Save::Numbers { seq, session }, actions);
    }

    /// How many places a tick sweeps.
    pub(super) fn sweeps(&self) -> u32 {
        if self.settings.saves == Saves::Grants { SWEEP_SAVED } else { SWEEP }
    }

    /// Facts about one slot among them, which are taken back at once.
    pub(super) fn take_left(&mut self, slot: u8) -> Vec<(Key, u64)> {
        self.taken.left.extract_if(.., |(key, _)| slots::of(key.0) == slot).collect()
    }

    /// Takes back some of the facts about sessions that were over before this arbiter began.
    pub(super) fn tidy(&mut self, actions: &mut Vec<Action>) {
        let some = self.taken.left.len().saturating_sub(SWEEP_SAVED as usize);
        for (key, session) in self.taken.left.split_off(some) {
            let (mode, seq, flushed) = (Mode::Invalid, Seq::default(), 0);
            actions.push(Action::Save(Save::Holds { key, session, mode, seq, flushed }));
        }
    }
}
