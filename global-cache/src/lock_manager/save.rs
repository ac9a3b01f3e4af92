//! Core: the state that must survive a failover, and how the next leader restores it.

use std::collections::BTreeMap;

use base::{Epoch, Fence, Mono, NodeId, Span};

use super::event::{Action, Evicted, Key, Mode, Seq, SessionId, Storage};
use super::holders::{Holder, Holders};
use super::slots::SlotState;
use super::{Arbiter, SWEEP};
use crate::slots;

/// How much state is replicated.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Saves {
    /// None. The next incarnation grants nothing until all earlier grants have expired.
    #[default]
    Nothing,
    /// Sessions. The next leader waits until each has reasserted its grants.
    Sessions,
    /// Sessions and grants. The next leader continues at once.
    Grants,
}

/// One state change. It replaces the previous one for the same session, node or record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Save {
    /// Upper bounds of the grant and session numbers issued.
    Numbers {
        seq: u64,
        session: u64,
    },
    /// The saved sessions include every holder. `grants`: their grants are saved too.
    Opened {
        grants: bool,
    },
    Session(SessionInfo),
    /// A session has ended.
    Over {
        session: u64,
    },
    /// An eviction, for fencing.
    Evicted(Evicted),
    /// A session's grant on a record, with the stored version at that time. [`Mode::Invalid`] removes it.
    Holds {
        key: Key,
        session: u64,
        mode: Mode,
        seq: Seq,
        flushed: u64,
    },
    /// A slot's state in this shard, and its move count.
    Slot {
        slot: u8,
        moves: u32,
        place: SlotState,
    },
}

/// A session's replicated state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SessionInfo {
    pub number: u64,
    pub node: NodeId,
    pub epoch: Epoch,
    pub fence: Fence,
    pub storages: Vec<Storage>,
    /// Time since the last renewal in eighths of the eviction time, from `MARKED` on, else 0. The next
    /// leader continues from there.
    pub silent: u8,
}

/// The elapsed lease is saved from this many eighths on, and at each further one. Failovers thus extend a
/// dead session's lease by a quarter once and an eighth each time after, instead of restarting it. Live
/// sessions never get this far.
pub(super) const MARKED: u8 = 2;
/// Grant numbers reserved per save.
const SEQS: u64 = 1 << 20;
/// Entries swept per tick when removals must be saved.
const SWEEP_SAVED: u32 = 4_096;

/// A session of an earlier leader that has not yet reasserted its grants.
#[derive(Debug, Clone, Copy)]
pub(super) struct PreviousSession {
    number: u64,
    epoch: Epoch,
    /// When to stop waiting. `None` once it has logged in, since its lease then applies.
    until: Option<Mono>,
}

/// Unfinished work from restoring an earlier leader's state.
#[derive(Debug, Default)]
pub(super) struct Restored {
    /// All possible holders are known.
    complete: bool,
    former: BTreeMap<NodeId, PreviousSession>,
    /// Saved sessions of nodes that also have a later one, still to be removed.
    replaced: Vec<u64>,
    /// Saved grants of ended sessions, still to be removed.
    left: Vec<(Key, u64)>,
    /// The highest reserved grant number.
    seq: u64,
}

pub(super) fn eighths(eviction: Span, count: u8) -> Span {
    Span(eviction.0 / 8).times(count.into())
}

impl Arbiter {
    /// Restores saved state before the first event. Sessions must be in the order of their numbers, and precede
    /// their grants.
    pub fn restore(&mut self, now: Mono, saved: impl IntoIterator<Item = Save>) {
        let (mut slots, mut goes_on) = (BTreeMap::new(), false);
        let (moved, saved): (Vec<Save>, Vec<Save>) =
            saved.into_iter().partition(|save| matches!(save, Save::Slot { .. }));
        for save in moved.into_iter().chain(saved) {
            match save {
                Save::Numbers { seq, session } => {
                    (self.seq, self.restored.seq) = (seq, seq);
                    self.sessions.count_from(session);
                }
                Save::Opened { grants } => {
                    self.restored.complete = true;
                    goes_on = grants && self.settings.saves == Saves::Grants;
                }
                Save::Session(known) if goes_on => {
                    let number = known.number;
                    if let Some(slot) = self.sessions.restore(now, self.settings.terms.eviction, known) {
                        slots.insert(number, slot);
                    }
                }
                Save::Session(SessionInfo { number, node, epoch, silent, .. }) => {
                    let until = Some(now + eighths(self.settings.terms.eviction, 8 - silent.min(8)));
                    let earlier = self.restored.former.insert(node, PreviousSession { number, epoch, until });
                    self.restored.replaced.extend(earlier.map(|earlier| earlier.number));
                }
                Save::Evicted(evicted) => self.sessions.remember(evicted),
                Save::Slot { slot, moves, place: state } => self.slots.put(slot, moves, state),
                // Left over from an interrupted slot move.
                Save::Holds { key, session, .. } if self.slots.is_elsewhere(key) => {
                    self.restored.left.push((key, session));
                }
                Save::Holds { key, session, mode, seq, flushed } => match slots.get(&session) {
                    Some(&slot) => self.hold_on(key, Holder::new(slot, seq), mode, flushed),
                    None => self.restored.left.push((key, session)),
                },
                Save::Over { .. } => {}
            }
        }
        if goes_on {
            (self.open, self.opens) = (true, now);
            // Storages order a record's grants by the holder's epoch first. If new sessions got a newer
            // epoch, older sessions could never again write what those had written.
            if let Some(opened) = self.sessions.below(&None) {
                self.settings.epoch = opened.epoch;
            }
        } else if self.restored.complete {
            // Earlier sessions may still use their grants, whatever the configured grace period.
            self.opens = now + self.settings.terms.eviction;
        }
    }

    pub(super) fn hold_on(&mut self, key: Key, holder: Holder, mode: Mode, flushed: u64) {
        let at = self.keys.enter(key);
        if let Some(session) = self.sessions.living_mut(holder.slot()) {
            session.held += 1;
        }
        let entry = self.keys.at_mut(at);
        // All holders of a record have the same version.
        entry.flushed = flushed;
        match mode {
            Mode::Modify => entry.holders = Holders::Modify(holder),
            _ => entry.holders.share(holder),
        }
    }

    /// Whether the grace period can end early, because every possible holder has reasserted or is gone.
    pub(super) fn all_reasserted(&self) -> bool {
        self.restored.complete && self.restored.former.is_empty()
    }

    /// Whether the grace period may end early, so that a quick retry is worthwhile.
    pub(super) fn waits_for_few(&self) -> bool {
        self.restored.complete
    }

    /// The epoch of the node's former session, if it is newer than `epoch`.
    pub(super) fn later_former(&self, node: &NodeId, epoch: Epoch) -> Option<Epoch> {
        self.restored.former.get(node).map(|former| former.epoch).filter(|newest| *newest > epoch)
    }

    /// Removes a node's former session from the saved state when it logs in again.
    pub(super) fn replaces_former(&mut self, node: &NodeId, epoch: Epoch, actions: &mut Vec<Action>) {
        let Some(former) = self.restored.former.get_mut(node) else { return };
        let (over, same) = (Save::Over { session: former.number }, former.epoch == epoch);
        let saved = former.until.take().is_some();
        if !same {
            // The grants of its earlier incarnation are void.
            self.restored.former.remove(node);
        }
        if saved {
            self.save(over, actions);
        }
    }

    /// Notes that a session has reasserted all its grants.
    pub(super) fn settled(&mut self, session: SessionId) {
        if let Some(living) =
            self.sessions.living(session.slot).filter(|living| living.number == session.number)
        {
            self.restored.former.remove(&living.node);
        }
    }

    /// Stops waiting for a node's reasserts.
    pub(super) fn forget_former(&mut self, node: &NodeId) {
        self.restored.former.remove(node);
    }

    /// Drops former sessions that did not return in time, or `all` of them when the grace period ends.
    pub(super) fn give_up_formers(&mut self, now: Mono, all: bool, actions: &mut Vec<Action>) {
        for session in std::mem::take(&mut self.restored.replaced) {
            self.save(Save::Over { session }, actions);
        }

        let late = |former: &PreviousSession| all || former.until.is_some_and(|until| until <= now);
        let gone: Vec<_> = self.restored.former.extract_if(.., |_, former| late(former)).collect();
        for (_, former) in gone.into_iter().filter(|(_, former)| former.until.is_some()) {
            self.save(Save::Over { session: former.number }, actions);
        }
    }

    pub(super) fn save(&self, save: Save, actions: &mut Vec<Action>) {
        if self.settings.saves != Saves::Nothing {
            actions.push(Action::Save(save));
        }
    }

    /// Saves the grant of the session in `slot` on the record at `at`.
    pub(super) fn save_hold(&self, at: u32, slot: u16, actions: &mut Vec<Action>) {
        if self.settings.saves != Saves::Grants {
            return;
        }
        let (entry, Some(session)) = (self.keys.at(at), self.sessions.number(slot)) else { return };
        let (mode, flushed) = (entry.holders.mode(slot), entry.flushed);
        let seq = entry.holders.get(slot).map_or(Seq::default(), Holder::seq);
        actions.push(Action::Save(Save::Holds { key: entry.key(), session, mode, seq, flushed }));
    }

    /// Issues a grant number. Numbers are reserved in blocks.
    pub(super) fn next_seq(&mut self, actions: &mut Vec<Action>) -> Seq {
        self.seq += 1;
        if self.seq > self.restored.seq && self.settings.saves == Saves::Grants {
            self.restored.seq = self.seq + SEQS;
            self.save_numbers(actions);
        }
        Seq(self.seq)
    }

    /// Continues grant numbers above those of another shard.
    pub(super) fn count_on(&mut self, seq: u64, actions: &mut Vec<Action>) {
        (self.seq, self.restored.seq) = (seq, seq + SEQS);
        self.save_numbers(actions);
    }

    pub(super) fn save_numbers(&self, actions: &mut Vec<Action>) {
        let (seq, session) = (self.restored.seq, self.sessions.count());
        self.save(Save::Numbers { seq, session }, actions);
    }

    /// Entries to sweep per tick.
    pub(super) fn sweeps(&self) -> u32 {
        if self.settings.saves == Saves::Grants { SWEEP_SAVED } else { SWEEP }
    }

    /// Takes the leftover grants of one slot, for immediate removal.
    pub(super) fn take_left(&mut self, slot: u8) -> Vec<(Key, u64)> {
        self.restored.left.extract_if(.., |(key, _)| slots::of(key.0) == slot).collect()
    }

    /// Removes a batch of saved grants whose sessions ended before this leadership.
    pub(super) fn tidy(&mut self, actions: &mut Vec<Action>) {
        let some = self.restored.left.len().saturating_sub(SWEEP_SAVED as usize);
        for (key, session) in self.restored.left.split_off(some) {
            let (mode, seq, flushed) = (Mode::Invalid, Seq::default(), 0);
            actions.push(Action::Save(Save::Holds { key, session, mode, seq, flushed }));
        }
    }
}
