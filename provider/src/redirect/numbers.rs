//! Sequence numbers: one sequence for all calls of this incarnation, and one per module group for
//! transactions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use node::lock::Mutex;

/// Results stored per calling node and module group.
pub const CALLS_KEPT: u64 = 256;

/// Both kinds of sequence. Clones share the counters.
#[derive(Debug, Clone, Default)]
pub struct Numbers(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    calls: AtomicU64,
    groups: Mutex<BTreeMap<(i32, u32), Group>>,
}

#[derive(Debug, Default)]
struct Group {
    last: u64,
    /// Numbers that await a response.
    flying: BTreeSet<u64>,
}

/// A transaction's number, reserved until its response arrives, so that no later result overwrites its stored
/// one.
#[derive(Debug)]
pub struct Number {
    /// The sequence number.
    pub number: u64,
    group: (i32, u32),
    numbers: Numbers,
}

impl Numbers {
    /// Returns the next call number.
    pub fn call(&self) -> u64 {
        self.0.calls.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Reserves the next transaction number; `None` if too many are pending for this group.
    pub fn transaction(&self, module: i32, group: u32) -> Option<Number> {
        let mut groups = self.0.groups.lock();
        let entry = groups.entry((module, group)).or_default();
        let number = entry.last + 1;
        if entry.flying.first().is_some_and(|first| number - first >= CALLS_KEPT) {
            return None;
        }
        entry.last = number;
        entry.flying.insert(number);
        drop(groups);
        Some(Number { number, group: (module, group), numbers: self.clone() })
    }
}

impl Drop for Number {
    fn drop(&mut self) {
        if let Some(group) = self.numbers.0.groups.lock().get_mut(&self.group) {
            group.flying.remove(&self.number);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pending_number_keeps_its_result_slot() {
        let numbers = Numbers::default();
        let first = numbers.transaction(7, 1).unwrap();
        let second = numbers.transaction(7, 1).unwrap();
        drop(second);
        for _ in 2..CALLS_KEPT {
            drop(numbers.transaction(7, 1).unwrap());
        }
        assert!(numbers.transaction(7, 1).is_none(), "its result would overwrite the first one's");
        assert!(numbers.transaction(7, 2).is_some(), "another group");
        drop(first);
        let next = numbers.transaction(7, 1).unwrap();
        assert_eq!(next.number, CALLS_KEPT + 1);
    }
}
