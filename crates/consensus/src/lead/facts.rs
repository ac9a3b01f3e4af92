//! The machine under a [`Lead`](super::Lead): keys and values, which only the newest lead changes.

use std::collections::BTreeMap;
use std::io::{self, Read};
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use base::{Epoch, Mono};
use bytes::Bytes;
use store::{Each, KEY_BYTES_MAX, VALUE_BYTES_MAX};

use super::format::{self, Command, Piece};
use crate::machine::{Machine, View};

/// The first bytes of the keys in one part.
type Head = [u8; 2];
type Part = BTreeMap<Box<[u8]>, Box<[u8]>>;

/// See the module.
#[derive(Debug, Clone, Default)]
pub struct Facts {
    /// The newest lead.
    pub(super) epoch: Epoch,
    /// Where it serves, with its name: `NODE=HOST:PORT`.
    pub(super) place: String,
    /// In parts, so that the first change of one while a snapshot is written copies that one alone.
    parts: BTreeMap<Head, Arc<Part>>,
    len: usize,
    bytes: usize,
}

/// What a command has come to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Said {
    /// The newest lead. What another one asked for was not done.
    pub epoch: Epoch,
}

fn head(key: &[u8]) -> Head {
    [key.first().copied().unwrap_or_default(), key.get(1).copied().unwrap_or_default()]
}

impl Facts {
    pub fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// Whoever leads and where it serves, as `NODE=HOST:PORT`; empty: nobody ever led.
    pub fn place(&self) -> &str {
        &self.place
    }

    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Of all keys and values.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Looks at every fact whose key begins with `prefix`, in order, until `each` breaks.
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
        // Looked up first: to remove nothing copies nothing.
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

impl Machine for Facts {
    type Output = Said;

    fn apply(&mut self, _: Mono, command: Bytes) -> Said {
        match format::read(&command) {
            Some(Command::Take { least, place }) => {
                self.epoch = self.epoch.next().max(least);
                place.clone_into(&mut self.place);
            }
            Some(Command::Save { epoch, changes }) if epoch == self.epoch => {
                for (key, value) in changes {
                    match value {
                        Some(value) => self.put(key, value),
                        None => self.remove(key),
                    }
                }
            }
            // What an earlier lead says, or what nobody of this version can say.
            Some(Command::Save { .. }) | None => {}
        }
        Said { epoch: self.epoch }
    }

    fn snapshot(&self) -> View {
        let state = self.clone();
        Box::new(move |out| {
            format::write_head(out, state.epoch, &state.place)?;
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
        let (epoch, place) = format::read_head(from)?;
        let mut facts = Self { epoch, place, ..Self::default() };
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

    fn all(facts: &Facts, prefix: &str) -> Vec<(String, String)> {
        let mut found = Vec::new();
        facts.range(prefix.as_bytes(), &mut |key, value| {
            let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
            found.push((text(key), text(value)));
            ControlFlow::Continue(())
        });
        found
    }

    fn does(facts: &mut Facts, epoch: Epoch, batch: &Batch) -> Epoch {
        let mut said = facts.epoch();
        for command in format::save(epoch, batch, 64) {
            said = facts.apply(Mono::ZERO, command).epoch;
        }
        said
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
    fn what_an_earlier_lead_says_changes_nothing() {
        let mut facts = Facts::default();
        let first = facts.apply(Mono::ZERO, format::take(Epoch(5), "a:1")).epoch;
        assert_eq!((first, does(&mut facts, first, &put(&[("k", "1")]))), (Epoch(5), first));
        let second = facts.apply(Mono::ZERO, format::take(Epoch(2), "b:1")).epoch;
        assert_eq!((second, facts.place()), (Epoch(6), "b:1"));
        assert_eq!(does(&mut facts, first, &put(&[("k", "2")])), second);
        assert_eq!(all(&facts, ""), [("k".to_owned(), "1".to_owned())]);
    }

    #[test]
    fn facts_are_kept_in_order_and_counted() {
        let mut facts = Facts::default();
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

    /// A snapshot is of its moment, whatever is saved while it is written, and is the same state again.
    #[test]
    fn a_snapshot_is_the_state_of_its_moment() {
        let mut facts = Facts::default();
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
        for cut in [1, 9, written.len() - 1] {
            assert!(facts.restored(&mut &written[..cut]).is_err(), "{cut}");
        }
    }

    impl Facts {
        fn snapshot_bytes(&self) -> usize {
            all(self, "").iter().map(|(key, value)| key.len() + value.len()).sum()
        }
    }

    /// Bytes that nobody has written are no command, and change nothing.
    #[test]
    fn odd_commands_change_nothing() {
        let mut facts = Facts::default();
        let lead = facts.apply(Mono::ZERO, format::take(Epoch(1), "")).epoch;
        let good = format::save(lead, &put(&[("key", "value")]), 1_000).remove(0);
        for cut in 0..good.len() {
            assert_eq!(facts.apply(Mono::ZERO, good.slice(..cut)).epoch, lead);
            // Cut behind its head it saves nothing, which is what it then says.
            assert!(facts.is_empty(), "cut at {cut}");
        }
        assert_eq!(facts.apply(Mono::ZERO, Bytes::from_static(&[77, 1, 2])).epoch, lead);
        facts.apply(Mono::ZERO, good);
        assert_eq!(facts.len(), 1);
    }
}
