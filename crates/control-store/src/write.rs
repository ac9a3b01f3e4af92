//! One atomic change, and the key parts that sort as numbers.

use std::collections::BTreeSet;

use bytes::Bytes;
use serde::Serialize;

use crate::Error;

/// Maximum size of a key.
pub const KEY_BYTES_MAX: usize = 1_000;
/// Maximum size of a value as JSON.
pub const VALUE_BYTES_MAX: usize = 1024 * 1024;

/// Changes that apply together, and only if the first key, the guard, has the expected version.
#[derive(Debug, Clone)]
#[must_use]
pub struct Write {
    pub(crate) guard: Change,
    pub(crate) expected: u64,
    pub(crate) others: Vec<Change>,
}

#[derive(Debug, Clone)]
pub(crate) struct Change {
    pub key: String,
    /// `None` removes the key. A value that cannot be encoded is empty.
    pub value: Option<Bytes>,
}

impl Write {
    /// `expected` is 0 if the key must not exist.
    pub fn put(key: &str, expected: u64, value: &impl Serialize) -> Self {
        Self { guard: Change::put(key, value), expected, others: Vec::new() }
    }

    pub fn delete(key: &str, expected: u64) -> Self {
        Self { guard: Change { key: key.to_owned(), value: None }, expected, others: Vec::new() }
    }

    pub fn and_put(mut self, key: &str, value: &impl Serialize) -> Self {
        self.others.push(Change::put(key, value));
        self
    }

    pub fn and_delete(mut self, key: &str) -> Self {
        self.others.push(Change { key: key.to_owned(), value: None });
        self
    }

    pub(crate) fn changes(&self) -> impl Iterator<Item = &Change> {
        std::iter::once(&self.guard).chain(&self.others)
    }

    /// Checks the limits, and returns the version for the written keys. It is random, so that a writer recognizes
    /// its own write, and a removed and recreated key does not get its old version back.
    pub(crate) fn validate(&self) -> Result<u64, Error> {
        let mut keys = BTreeSet::new();
        for Change { key, value } in self.changes() {
            let problem = match value.as_ref().map(Bytes::len) {
                _ if !(1..=KEY_BYTES_MAX).contains(&key.len()) => {
                    format!("a key has {} bytes; the limit is {KEY_BYTES_MAX}", key.len())
                }
                _ if !keys.insert(key) => format!("{key:?} is changed twice"),
                Some(0) => format!("the value of {key:?} cannot be encoded as JSON"),
                Some(bytes) if bytes > VALUE_BYTES_MAX => {
                    format!("the value of {key:?} has {bytes} bytes; the limit is {VALUE_BYTES_MAX}")
                }
                _ => continue,
            };
            return Err(Error::Limit(problem));
        }
        match (self.expected, &self.guard.value) {
            (0, None) => Err(Error::Limit(format!("removing {:?} needs its version", self.guard.key))),
            (0, Some(_)) => Ok(1 + (random() >> 4)),
            (expected, _) => Ok(expected.saturating_add(1 + (random() >> 38))),
        }
    }
}

impl Change {
    fn put(key: &str, value: &impl Serialize) -> Self {
        Self { key: key.to_owned(), value: Some(serde_json::to_vec(value).unwrap_or_default().into()) }
    }
}

fn random() -> u64 {
    getrandom::u64().expect("the operating system provides random numbers")
}

/// Formats a number so that keys sort from the smallest to the largest.
pub fn ascending(number: u64) -> String {
    format!("{number:016x}")
}

/// Formats a number so that keys sort from the largest to the smallest.
pub fn descending(number: u64) -> String {
    ascending(!number)
}
