//! Maps record ids to cells. A cell stays in the index while it represents a record, so that messages from
//! the global cache can find it.

use hashbrown::HashTable;
use node::lock::Mutex;

use crate::cell::CellRef;

/// Number of shards, each with its own lock.
const PARTS: usize = 64;

/// A sharded hash map from record id to cell.
pub(super) struct Index {
    parts: Box<[Mutex<HashTable<Entry>>]>,
}

/// Packed, since the alignment of `u128` would add a third to its size.
#[repr(Rust, packed(8))]
struct Entry {
    record: u128,
    cell: CellRef,
}

impl Default for Index {
    fn default() -> Self {
        Self { parts: (0..PARTS).map(|_| Mutex::default()).collect() }
    }
}

/// A record id is already a hash.
fn hash(record: u128) -> u64 {
    record as u64
}

impl Index {
    fn part(&self, record: u128) -> &Mutex<HashTable<Entry>> {
        &self.parts[(record >> 64) as usize % PARTS]
    }

    pub fn get(&self, record: u128) -> Option<CellRef> {
        let part = self.part(record).lock();
        part.find(hash(record), |entry| { entry.record } == record).map(|entry| entry.cell.clone())
    }

    /// The cell of a record, and whether it is new.
    pub fn get_or_insert(&self, record: u128, new: impl FnOnce() -> CellRef) -> (CellRef, bool) {
        let mut part = self.part(record).lock();
        if let Some(entry) = part.find(hash(record), |entry| { entry.record } == record) {
            return (entry.cell.clone(), false);
        }
        let cell = new();
        let entry = Entry { record, cell: cell.clone() };
        part.insert_unique(hash(record), entry, |entry| hash(entry.record));
        (cell, true)
    }

    /// Removes this cell, but not one that has replaced it.
    pub fn remove(&self, record: u128, cell: &CellRef) {
        let mut part = self.part(record).lock();
        let same = |entry: &Entry| { entry.record } == record && std::sync::Arc::ptr_eq(&entry.cell, cell);
        if let Ok(entry) = part.find_entry(hash(record), same) {
            entry.remove();
        }
    }

    pub fn len(&self) -> usize {
        self.parts.iter().map(|part| part.lock().len()).sum()
    }

    /// All cells, in the order of their records.
    pub fn all(&self) -> Vec<CellRef> {
        let mut all: Vec<(u128, CellRef)> = Vec::new();
        for part in &self.parts {
            all.extend(part.lock().iter().map(|entry| (entry.record, entry.cell.clone())));
        }
        all.sort_unstable_by_key(|(record, _)| *record);
        all.into_iter().map(|(_, cell)| cell).collect()
    }
}
