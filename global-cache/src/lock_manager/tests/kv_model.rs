//! A model of the replicated key-value state.

use std::collections::BTreeMap;

use super::*;

#[derive(Debug, Default)]
pub struct SavedState {
    single: BTreeMap<u8, Save>,
    sessions: BTreeMap<u64, Save>,
    evicted: BTreeMap<Option<NodeId>, Save>,
    slots: BTreeMap<u8, Save>,
    pub holds: BTreeMap<(Key, u64), Save>,
    /// The number of saves.
    pub count: usize,
}

impl SavedState {
    pub fn keep(&mut self, save: Save) {
        self.count += 1;
        match &save {
            Save::Numbers { .. } => drop(self.single.insert(0, save)),
            Save::Opened { .. } => drop(self.single.insert(1, save)),
            Save::Session(known) => drop(self.sessions.insert(known.number, save)),
            Save::Over { session } => drop(self.sessions.remove(session)),
            Save::Slot { slot, .. } => drop(self.slots.insert(*slot, save)),
            Save::Evicted(evicted) => drop(self.evicted.insert(evicted.node.clone(), save)),
            Save::Holds { key, session, mode: Mode::Invalid, .. } => {
                drop(self.holds.remove(&(*key, *session)))
            }
            Save::Holds { key, session, .. } => drop(self.holds.insert((*key, *session), save)),
        }
    }

    /// All saves in restore order.
    pub fn all(&self) -> Vec<Save> {
        let first = self.single.values().chain(self.sessions.values()).chain(self.evicted.values());
        first.chain(self.holds.values()).chain(self.slots.values()).cloned().collect()
    }
}
