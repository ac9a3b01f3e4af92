//! A hash map for numeric keys that uses one multiplication instead of a keyed hash. Only trusted peers
//! choose the keys, so hash flooding is not a concern.

use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hasher};

/// Must not be iterated where the order could affect an action.
pub type FastMap<K, V> = HashMap<K, V, BuildHasherDefault<Mixed>>;

/// Mixes one number. Other input is folded in eight bytes at a time.
#[derive(Debug, Default, Clone, Copy)]
pub struct Mixed(u64);

impl Hasher for Mixed {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        self.0 = base::hash::mix(self.0 ^ base::hash::bytes(bytes));
    }

    fn write_u64(&mut self, n: u64) {
        self.0 = base::hash::mix(self.0 ^ n);
    }
}
