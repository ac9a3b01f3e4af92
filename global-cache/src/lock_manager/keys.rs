//! Core: the table of held and awaited records. Entries live in chunks that never move, with a hash index for
//! lookups.

use hashbrown::HashTable;

use super::event::Key;
use super::holders::Holders;

/// The state of one record.
#[derive(Debug, Default)]
pub(super) struct Entry {
    key: [u64; 2],
    /// The newest version that is known to be in the storage.
    pub flushed: u64,
    pub holders: Holders,
    /// The ID of the pending operation, or 0.
    pub op: u32,
    used: bool,
}

impl Entry {
    pub fn key(&self) -> Key {
        Key(u128::from(self.key[0]) << 64 | u128::from(self.key[1]))
    }
}

/// Entries in a chunk.
const CHUNK: usize = if cfg!(test) { 64 } else { 4_096 };
/// The index has one partition per slot, so that no single step rehashes all of it.
const PARTS: usize = crate::slots::SLOTS;

/// An entry's position and part of its key, so that rehashing reads no entries.
#[derive(Debug, Clone, Copy)]
struct IndexEntry {
    at: u32,
    hash: u32,
}

#[derive(Debug)]
pub(super) struct Keys {
    parts: Vec<HashTable<IndexEntry>>,
    chunks: Vec<Box<[Entry]>>,
    free: Vec<u32>,
    len: usize,
}

/// A key is already a hash. These bits are independent of those that select the partition.
fn hash_of(key: Key) -> u32 {
    (key.0 >> 32) as u32
}

/// Spreads the hash over 64 bits, since the table uses the lowest and highest.
fn spread(hash: u32) -> u64 {
    base::hash::mix(u64::from(hash))
}

impl Default for Keys {
    fn default() -> Self {
        let parts = (0..PARTS).map(|_| HashTable::new()).collect();
        Self { parts, chunks: Vec::new(), free: Vec::new(), len: 0 }
    }
}

impl Keys {
    pub fn len(&self) -> usize {
        self.len
    }

    fn part(key: Key) -> usize {
        usize::from(crate::slots::of(key.0))
    }

    pub fn find(&self, key: Key) -> Option<u32> {
        let hash = hash_of(key);
        let same = |indexed: &IndexEntry| indexed.hash == hash && self.at(indexed.at).key() == key;
        self.parts[Self::part(key)].find(spread(hash), same).map(|indexed| indexed.at)
    }

    /// Reads the memory that entering `key` will touch. A search for an absent key does not reach the buckets.
    pub fn prefetch(&self, key: Key) -> u32 {
        let part = &self.parts[Self::part(key)];
        // hashbrown probes from the low bits of the hash. If that changes, this only loses its effect.
        let first = spread(hash_of(key)) as usize & (part.num_buckets() - 1);
        let near = part.get_bucket(first).or_else(|| part.get_bucket(first ^ 1));
        near.map_or(0, |indexed| if indexed.hash == hash_of(key) { self.at(indexed.at).op } else { 0 })
    }

    /// Finds or creates the entry of `key`.
    pub fn enter(&mut self, key: Key) -> u32 {
        if let Some(at) = self.find(key) {
            return at;
        }
        if self.free.is_empty() {
            let first = (self.chunks.len() * CHUNK) as u32;
            self.chunks.push((0..CHUNK).map(|_| Entry::default()).collect());
            self.free.extend((first..first + CHUNK as u32).rev());
        }
        // Just filled if it was empty.
        let at = self.free.pop().unwrap_or_default();
        let hash = hash_of(key);
        self.parts[Self::part(key)]
            .insert_unique(spread(hash), IndexEntry { at, hash }, |indexed| spread(indexed.hash));
        self.len += 1;
        let entry = self.at_mut(at);
        *entry = Entry { key: [(key.0 >> 64) as u64, key.0 as u64], used: true, ..Entry::default() };
        at
    }

    pub fn at(&self, at: u32) -> &Entry {
        &self.chunks[at as usize / CHUNK][at as usize % CHUNK]
    }

    pub fn at_mut(&mut self, at: u32) -> &mut Entry {
        &mut self.chunks[at as usize / CHUNK][at as usize % CHUNK]
    }

    /// Removes an entry without holders or waiters.
    pub fn forget(&mut self, at: u32) {
        let key = self.at(at).key();
        let hash = hash_of(key);
        let part = &mut self.parts[Self::part(key)];
        if let Ok(found) = part.find_entry(spread(hash), |indexed| indexed.at == at) {
            found.remove();
        }
        *self.at_mut(at) = Entry::default();
        self.free.push(at);
        self.len -= 1;
    }

    /// The positions of a slot's records, in a deterministic order.
    pub fn of_slot(&self, slot: u8) -> Vec<u32> {
        let mut positions: Vec<u32> =
            self.parts[usize::from(slot)].iter().map(|indexed| indexed.at).collect();
        positions.sort_unstable();
        positions
    }

    /// The number of positions, used or not.
    pub fn position_count(&self) -> u32 {
        (self.chunks.len() * CHUNK) as u32
    }

    pub fn is_used(&self, at: u32) -> bool {
        self.at(at).used
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(n: u64) -> Key {
        Key(u128::from(base::hash::mix(n)) << 64 | u128::from(base::hash::mix(n + 1)))
    }

    #[test]
    fn entries_are_found_until_removed() {
        let mut keys = Keys::default();
        let at: Vec<u32> = (0..20_000).map(|n| keys.enter(key(n))).collect();
        assert_eq!((keys.len(), keys.enter(key(7))), (20_000, at[7]));
        for n in (0..20_000).step_by(2) {
            keys.forget(at[n]);
        }
        for (n, at) in at.iter().enumerate() {
            assert_eq!(keys.find(key(n as u64)), (n % 2 == 1).then_some(*at));
        }
        assert_eq!(keys.len(), 10_000);
        // Freed positions are reused.
        let positions = keys.position_count();
        for n in 20_000..30_000 {
            keys.enter(key(n));
        }
        assert_eq!(keys.position_count(), positions);
    }

    #[test]
    fn entry_size_is_small() {
        assert_eq!((size_of::<Entry>(), size_of::<IndexEntry>()), (56, 8));
    }
}
