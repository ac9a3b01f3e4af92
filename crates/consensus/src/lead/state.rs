//! The state machine behind a [`Leadership`](super::Lead): a key-value map that only the newest leader can change.

use std::collections::BTreeMap;
use std::io::{self, Read};
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use base::{Epoch, Mono};
use bytes::Bytes;
use store::{Each, KEY_BYTES_MAX, VALUE_BYTES_MAX};

use super::format::{self, Command, Piece};
use crate::machine::{Machine, View};

/// The key prefix that selects a partition.
type Head = [u8; 2];
type Part = BTreeMap<Box<[u8]>, Box<[u8]>>;

/// The replicated key-value state.
#[derive(Debug, Clone, Default)]
pub struct KvState {
    /// The newest leader's epoch.
    pub(super) epoch: Epoch,
    /// That leader's name and service address: `NODE=HOST:PORT`.
    pub(super) address: String,
    /// Partitioned, so that a write during a snapshot copies only one partition.
    parts: BTreeMap<Head, Arc<Part>>,
    len: usize,
    bytes: usize,
}

/// The result of applying a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Applied {
    /// The newest leader's epoch. A command from another epoch was ignored.
    pub epoch: Epoch,
}

fn head(key: &[u8]) -> Head {
    [key.first().copied().unwrap_or_default(), key.get(1).copied().unwrap_or_default()]
}

impl KvState {
    pub fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// The leader's name and service address as `NODE=HOST:PORT`; empty if there never was one.
    pub(crate) fn place(&self) -> &str {
        &self.address
    }

    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Total size of all keys and values.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Visits the entries whose key starts with `prefix`, in order, until `each` breaks.
    pub fn range(&self, prefix: &[u8], each: &mut Each<'_>) {
        for part in self.parts.range(head(prefix)..).map(|(_, part)| part) {
            for (key, value) in part.range::<[u8], _>((Bound::Included(prefix), Bound::Unbounded)) {
                if !key.starts_with(prefix) || each(key, value) == ControlFlow::Break(()) {
                    return;
                }
            }
        }
    }

    pub(super) fn put(&mut self, key: &[u8], value: &[u8]) {
        self.bytes += key.len() + value.len();
        self.len += 1;
        let part = Arc::make_mut(self.parts.entry(head(key)).or_default());
        if let Some(old) = part.insert(key.into(), value.into()) {
            self.forget(key, &old);
        }
    }

    pub(super) fn remove(&mut self, key: &[u8]) {
        let Some(part) = self.parts.get_mut(&head(key)) else { return };
        // Look up first, so that removing an absent key copies nothing.
        if !part.contains_key(key) {
            return;
        }
        let old = Arc::make_mut(part).remove(key);
        if part.is_empty() {
            self.parts.remove(&head(key));
        }
        if let Some(old) = old {
            self.forget(key, &old);
        }
    }

    fn forget(&mut self, key: &[u8], value: &[u8]) {
        self.bytes -= key.len() + value.len();
        self.len -= 1;
    }
}

impl Machine for KvState {
    type Output = Applied;

    fn apply(&mut self, _: Mono, command: Bytes) -> Applied {
        match format::read(&command) {
            Some(Command::Take { least, address }) => {
                self.epoch = self.epoch.next().max(least);
                address.clone_into(&mut self.address);
            }
            Some(Command::Save { epoch, changes }) if epoch == self.epoch => {
                for (key, value) in changes {
                    match value {
                        Some(value) => self.put(key, value),
                        None => self.remove(key),
                    }
                }
            }
            // From a deposed leader, or unknown to this version.
            Some(Command::Save { .. }) | None => {}
        }
        Applied { epoch: self.epoch }
    }

    fn snapshot(&self) -> View {
        let state = self.clone();
        Box::new(move |out| {
            format::write_head(out, state.epoch, &state.address)?;
            let mut piece = Vec::new();
            for (key, value) in state.parts.values().flat_map(|part| part.iter()) {
                piece.clear();
                format::change(&mut piece, key, Some(value));
                out.write_all(&piece)?;
            }
            Ok(())
        })
    }

    fn restored(&self, from: &mut dyn Read) -> io::Result<Self> {
        let (epoch, address) = format::read_head(from)?;
        let mut facts = Self { epoch, address, ..Self::default() };
        let mut piece = Piece::default();
        while piece.read(from, KEY_BYTES_MAX, VALUE_BYTES_MAX)? {
            facts.put(&piece.key, &piece.value);
        }
        Ok(facts)
    }
}

#[cfg(test)]
mod tests {
    use store::Batch;

    use super::*;

    fn all(facts: &KvState, prefix: &str) -> Vec<(String, String)> {
        let mut found = Vec::new();
        facts.range(prefix.as_bytes(), &mut |key, value| {
            let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
            found.push((text(key), text(value)));
            ControlFlow::Continue(())
        });
        found
    }

    fn does(facts: &mut KvState, epoch: Epoch, batch: &Batch) -> Epoch {
        let mut applied = facts.epoch();
        for command in format::save(epoch, batch, 64) {
            applied = facts.apply(Mono::ZERO, command).epoch;
        }
        applied
    }

    fn put(pairs: &[(&str, &str)]) -> Batch {
        let mut batch = Batch::default();
        for (key, value) in pairs {
            batch.put(*key, *value);
        }
        batch
    }

    /// Holds: Z-63.
    #[test]
    fn save_from_old_epoch_is_ignored() {
        let mut facts = KvState::default();
        let first = facts.apply(Mono::ZERO, format::take(Epoch(5), "a:1")).epoch;
        assert_eq!((first, does(&mut facts, first, &put(&[("k", "1")]))), (Epoch(5), first));
        let second = facts.apply(Mono::ZERO, format::take(Epoch(2), "b:1")).epoch;
        assert_eq!((second, facts.place()), (Epoch(6), "b:1"));
        assert_eq!(does(&mut facts, first, &put(&[("k", "2")])), second);
        assert_eq!(all(&facts, ""), [("k".to_owned(), "1".to_owned())]);
    }

    #[test]
    fn entries_are_ordered_and_counted() {
        let mut facts = KvState::default();
        let lead = facts.apply(Mono::ZERO, format::take(Epoch(1), "")).epoch;
        does(
            &mut facts,
            lead,
            &put(&[("b2", "x"), ("a", "y"), ("b1", "zz"), ("b", ""), ("b1", "z"), ("c", "")]),
        );
        let keys = |prefix| all(&facts, prefix).into_iter().map(|(key, _)| key).collect::<Vec<_>>();
        assert_eq!(keys(""), ["a", "b", "b1", "b2", "c"]);
        assert_eq!(keys("b"), ["b", "b1", "b2"]);
        assert_eq!((facts.len(), facts.bytes()), (5, 7 + 3));
        let mut batch = Batch::default();
        batch.remove("b1").remove("nobody").remove("a");
        does(&mut facts, lead, &batch);
        assert_eq!((facts.len(), facts.bytes(), all(&facts, "a")), (3, 4 + 1, Vec::new()));
    }

    /// Writes made while a snapshot is serialized do not appear in it.
    #[test]
    fn snapshot_is_point_in_time() {
        let mut facts = KvState::default();
        let lead = facts.apply(Mono::ZERO, format::take(Epoch(9), "here:1")).epoch;
        let pairs: Vec<(String, String)> = (0..500).map(|n| (format!("{n}"), format!("{}", n * n))).collect();
        let pairs: Vec<(&str, &str)> = pairs.iter().map(|(key, value)| (&**key, &**value)).collect();
        does(&mut facts, lead, &put(&pairs));
        let (before, view) = (all(&facts, ""), facts.snapshot());
        does(&mut facts, lead, &put(&[("7", "other"), ("new", "one")]));
        let mut written = Vec::new();
        view(&mut written).unwrap();
        let again = facts.restored(&mut &written[..]).unwrap();
        assert_eq!((all(&again, ""), again.epoch(), again.place()), (before, lead, "here:1"));
        assert_eq!((again.len(), again.bytes()), (500, again.snapshot_bytes()));
        for length in [1, 9, written.len() - 1] {
            assert!(facts.restored(&mut &written[..length]).is_err(), "{length}");
        }
    }

    impl KvState {
        fn snapshot_bytes(&self) -> usize {
            all(self, "").iter().map(|(key, value)| key.len() + value.len()).sum()
        }
    }

    #[test]
    fn malformed_commands_are_ignored() {
        let mut facts = KvState::default();
        let lead = facts.apply(Mono::ZERO, format::take(Epoch(1), "")).epoch;
        let good = format::save(lead, &put(&[("key", "value")]), 1_000).remove(0);
        for length in 0..good.len() {
            assert_eq!(facts.apply(Mono::ZERO, good.slice(..length)).epoch, lead);
            // Truncated after its header, it is a valid empty save.
            assert!(facts.is_empty(), "cut at {length}");
        }
        assert_eq!(facts.apply(Mono::ZERO, Bytes::from_static(&[77, 1, 2])).epoch, lead);
        facts.apply(Mono::ZERO, good);
        assert_eq!(facts.len(), 1);
    }
}
