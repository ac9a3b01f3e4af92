//! Records are hashed into 256 slots. Each slot is owned by one shard (a Raft group of global cache nodes)
//! and can be moved. Ownership is published as text through the service manager.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

/// The number of slots.
pub const SLOTS: usize = 256;
/// The first shard, which owns all provider sessions and every slot that was never moved.
pub const FIRST: &str = "arbiter";
/// The service under which a shard's leader publishes its slots.
pub const SERVICE: &str = "cache/shards";
/// Service attributes: the shard name (also on each node's own service), and its slots.
pub const EXTRA_GROUP: &str = "group";
pub const EXTRA_SLOTS: &str = "slots";

/// The slot of a record, by its hash.
pub fn of(record: u128) -> u8 {
    (record >> 120) as u8
}

/// A shard's slots with their move counts. If two shards claim a slot, the higher count wins.
///
/// As text: `0-127@1,200@3`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Slots(pub BTreeMap<u8, u32>);

impl Slots {
    /// The first shard's initial slots.
    pub fn all() -> Self {
        Self((0..=u8::MAX).map(|slot| (slot, 1)).collect())
    }
}

impl fmt::Display for Slots {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut runs: Vec<(u8, u8, u32)> = Vec::new();
        for (&slot, &moves) in &self.0 {
            match runs.last_mut() {
                Some((_, to, same)) if *same == moves && to.checked_add(1) == Some(slot) => *to = slot,
                _ => runs.push((slot, slot, moves)),
            }
        }
        for (at, (from, to, moves)) in runs.iter().enumerate() {
            let comma = if at == 0 { "" } else { "," };
            match from == to {
                true => write!(f, "{comma}{from}@{moves}")?,
                false => write!(f, "{comma}{from}-{to}@{moves}")?,
            }
        }
        Ok(())
    }
}

/// An invalid slot list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BadSlots(String);

impl fmt::Display for BadSlots {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} is not a list of slots such as 7 or 0-127", self.0)
    }
}

impl std::error::Error for BadSlots {}

impl FromStr for Slots {
    type Err = BadSlots;

    /// Move counts are optional, for operators, and default to 0.
    fn from_str(text: &str) -> Result<Self, BadSlots> {
        let bad = || BadSlots(text.chars().take(80).collect());
        let mut slots = BTreeMap::new();
        for run in text.split(',').filter(|run| !run.is_empty()) {
            let (range, moves) = run.split_once('@').unwrap_or((run, "0"));
            let (from, to) = range.split_once('-').unwrap_or((range, range));
            let (from, to): (u8, u8) = (from.parse().map_err(|_| bad())?, to.parse().map_err(|_| bad())?);
            let moves: u32 = moves.parse().map_err(|_| bad())?;
            if from > to || (from..=to).any(|slot| slots.insert(slot, moves).is_some()) {
                return Err(bad());
            }
        }
        Ok(Self(slots))
    }
}

/// The known owner of each slot. Unclaimed slots belong to the first shard.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Routes(BTreeMap<u8, (u32, Arc<str>)>);

impl Routes {
    /// Records a shard's claims. A slot that it no longer lists stays with it until another shard claims it.
    pub fn learn(&mut self, group: &str, slots: &Slots) {
        let group: Arc<str> = group.into();
        for (&slot, &moves) in &slots.0 {
            let known = self.0.get(&slot).map_or(0, |(known, _)| *known);
            if moves > known {
                self.0.insert(slot, (moves, group.clone()));
            }
        }
    }

    /// The shard that owns a record.
    pub fn group(&self, record: u128) -> &str {
        self.0.get(&of(record)).map_or(FIRST, |(_, group)| group)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn slots(text: &str) -> Slots {
        text.parse().unwrap()
    }

    #[test]
    fn ranges_with_equal_move_counts_are_merged() {
        let mut some = Slots::all();
        assert_eq!(some.to_string(), "0-255@1");
        some.0.remove(&7);
        some.0.insert(9, 4);
        assert_eq!(some.to_string(), "0-6@1,8@1,9@4,10-255@1");
        assert_eq!((slots("").to_string(), slots("3,5-6").to_string()), (String::new(), "3@0,5-6@0".into()));
        for odd in ["a", "7-3", "256", "1,1", "1-3,2", "1@x", "-"] {
            assert!(odd.parse::<Slots>().is_err(), "{odd}");
        }
    }

    #[test]
    fn the_later_move_wins() {
        let (mut routes, record) = (Routes::default(), |slot: u8| u128::from(slot) << 120 | 5);
        assert_eq!(routes.group(record(200)), FIRST);
        routes.learn("b", &slots("200-255@2"));
        routes.learn(FIRST, &slots("0-255@1"));
        assert_eq!((routes.group(record(199)), routes.group(record(200))), (FIRST, "b"));
        // The slot moves back, and an old claim of "b" arrives late.
        routes.learn(FIRST, &slots("200@3"));
        routes.learn("b", &slots("200-255@2"));
        assert_eq!((routes.group(record(200)), routes.group(record(201))), (FIRST, "b"));
    }

    proptest! {
        #[test]
        fn slots_round_trip(some in prop::collection::btree_map(any::<u8>(), 0..4_u32, 0..256)) {
            let slots = Slots(some);
            prop_assert_eq!(slots.to_string().parse(), Ok(slots.clone()));
            // The service manager's size limit for a service.
            prop_assert!(slots.to_string().len() < 4_000);
        }

        #[test]
        fn parsing_never_panics(text: String) {
            let _ = text.parse::<Slots>();
        }
    }
}
