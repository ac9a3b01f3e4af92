//! Maps sessions to slots. Lookup only; iterate over the slots for a stable order.

use base::LinkSid;

use crate::shared::fast_map::FastMap;

/// Slots by link sid. Caches the last lookup, because each frame needs three.
#[derive(Debug, Default)]
pub struct Index {
    slots: FastMap<LinkSid, usize>,
    last: std::cell::Cell<Option<(LinkSid, usize)>>,
}

impl Index {
    pub fn get(&self, sid: LinkSid) -> Option<usize> {
        if let Some((_, slot)) = self.last.get().filter(|(last, _)| *last == sid) {
            return Some(slot);
        }
        let slot = *self.slots.get(&sid)?;
        self.last.set(Some((sid, slot)));
        Some(slot)
    }

    pub fn insert(&mut self, sid: LinkSid, slot: usize) {
        self.slots.insert(sid, slot);
    }

    pub fn remove(&mut self, sid: LinkSid) {
        self.slots.remove(&sid);
        self.last.set(None);
    }

    pub fn len(&self) -> usize {
        self.slots.len()
    }
}
