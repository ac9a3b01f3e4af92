//! What calls are numbered by: every call of this start of the node, and each transaction among those for one group of a
//! module.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;

/// Results that are kept of what one node asks of one group of a module.
pub const CALLS_KEPT: u64 = 256;

/// Both kinds of numbers. A clone counts on.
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
    /// Those without an answer.
    flying: BTreeSet<u64>,
}

/// One transaction's number, until its answer is here: the results of those that are further on are kept in other places
/// than its own.
#[derive(Debug)]
pub struct Number {
    pub number: u64,
    group: (i32, u32),
    numbers: Numbers,
}

impl Numbers {
    /// Of a call.
    pub fn call(&self) -> u64 {
        self.0.calls.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Of a transaction; `None`: too many for this group have no answer yet.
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

    /// Holds: D105.
    #[test]
    fn no_number_takes_the_place_of_one_without_an_answer() {
        let numbers = Numbers::default();
        let first = numbers.transaction(7, 1).unwrap();
        let second = numbers.transaction(7, 1).unwrap();
        drop(second);
        for _ in 2..CALLS_KEPT {
            drop(numbers.transaction(7, 1).unwrap());
        }
        assert!(numbers.transaction(7, 1).is_none(), "its result would stand where the first one's does");
        assert!(numbers.transaction(7, 2).is_some(), "another group");
        drop(first);
        let next = numbers.transaction(7, 1).unwrap();
        assert_eq!(next.number, CALLS_KEPT + 1);
    }
}
