//! The stored slots. Their data is apart from their list, so that a list loads one small record.

use linkstead::prelude::*;

use crate::messages::SaveSlot;

/// A player's slots. It stays when the last one is removed, so that no version is used twice.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_save_list", id = 0xF100_0100, key = Account, durability = "sync")]
pub(super) struct SlotList {
    /// Ordered by name.
    #[prost(message, repeated, tag = "1")]
    pub slots: Vec<SaveSlot>,
    #[prost(uint64, tag = "2")]
    pub last_version: u64,
}

/// The key is the owner and the slot's name.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_save", id = 0xF100_0101, key = (Account, String), durability = "sync")]
pub(super) struct Content {
    #[prost(bytes = "vec", tag = "1")]
    pub data: Vec<u8>,
}

impl SlotList {
    pub fn find(&self, name: &str) -> Option<&SaveSlot> {
        self.slots.iter().find(|slot| slot.name == name)
    }

    /// Gives a slot a new version, and creates it if necessary.
    pub fn next_version(&mut self, name: &str) -> &mut SaveSlot {
        let at = self.slots.partition_point(|slot| slot.name.as_str() < name);
        if self.find(name).is_none() {
            self.slots.insert(at, SaveSlot::default().with_name(name));
        }

        self.last_version += 1;
        self.slots[at].version = self.last_version;
        &mut self.slots[at]
    }
}
