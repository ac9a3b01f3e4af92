//! The delta encoding of a state. A state is a set of entities, each an id and the bytes of a message.
//!
//! A delta lists the entities that differ from the baseline, by ascending id. Each starts with the varint
//! `gap << 2 | operation`, where `gap` is its id minus the id after the previous entry's. A full state is a delta from
//! the empty state.
//!
//! | operation | meaning | payload |
//! |---|---|---|
//! | 0 | removed | none |
//! | 1 | new value | varint length, bytes |
//! | 2 | same length | one bit per byte, lowest bit first; then the bytes whose bits are set |
//! | 3 | splice | varint lengths of the unchanged prefix and suffix; varint length and bytes of the middle |

use std::collections::BTreeMap;

use bytes::Bytes;
use prost::encoding::{decode_varint, encode_varint};

/// The largest entity, in bytes.
pub const ENTITY_BYTES_MAX: usize = 4_096;
/// The most entities of one state.
pub const ENTITIES_MAX: usize = 4_096;

const REMOVED: u64 = 0;
const VALUE: u64 = 1;
const MASKED: u64 = 2;
const SPLICE: u64 = 3;

/// A decoded state.
pub type Entities = BTreeMap<u32, Bytes>;

/// A delta that is truncated, exceeds a limit, or does not fit its baseline.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("failed to decode a state delta: it is malformed or does not fit its baseline")]
#[non_exhaustive]
pub struct MalformedDelta;

/// Appends the delta between two states, whose entities are sorted by id.
pub fn encode<'a>(
    baseline: impl Iterator<Item = (u32, &'a [u8])>,
    current: impl Iterator<Item = (u32, &'a [u8])>,
    out: &mut Vec<u8>,
) {
    let (mut baseline, mut writer) = (baseline.peekable(), Writer { out, next: 0 });
    for (id, new) in current {
        while let Some((gone, _)) = baseline.next_if(|(old, _)| *old < id) {
            writer.entry(gone, REMOVED);
        }
        match baseline.next_if(|(old, _)| *old == id) {
            Some((_, old)) if old == new => {}
            Some((_, old)) => writer.change(id, old, new),
            None => writer.value(id, new),
        }
    }
    baseline.for_each(|(gone, _)| writer.entry(gone, REMOVED));
}

struct Writer<'a> {
    out: &'a mut Vec<u8>,
    next: u64,
}

impl Writer<'_> {
    fn entry(&mut self, id: u32, operation: u64) {
        encode_varint((u64::from(id) - self.next) << 2 | operation, self.out);
        self.next = u64::from(id) + 1;
    }

    fn bytes(&mut self, bytes: &[u8]) {
        encode_varint(bytes.len() as u64, self.out);
        self.out.extend_from_slice(bytes);
    }

    fn value(&mut self, id: u32, new: &[u8]) {
        self.entry(id, VALUE);
        self.bytes(new);
    }

    /// Uses the shortest operation, assuming that lengths take one byte.
    fn change(&mut self, id: u32, old: &[u8], new: &[u8]) {
        let pairs = || old.iter().zip(new);
        let prefix = pairs().take_while(|(a, b)| a == b).count();
        let ends = old[prefix..].iter().rev().zip(new[prefix..].iter().rev());
        let suffix = ends.take_while(|(a, b)| a == b).count();
        let middle = &new[prefix..new.len() - suffix];
        let (value, splice) = (1 + new.len(), 3 + middle.len());
        let changed = || pairs().filter(|(a, b)| a != b).map(|(_, b)| *b);
        if old.len() == new.len() && new.len().div_ceil(8) + changed().count() < value.min(splice) {
            self.entry(id, MASKED);
            let mask = |(old, new): (&[u8], &[u8])| {
                old.iter().zip(new).enumerate().fold(0, |mask, (bit, (a, b))| mask | u8::from(a != b) << bit)
            };
            self.out.extend(old.chunks(8).zip(new.chunks(8)).map(mask));
            self.out.extend(changed());
        } else if splice < value {
            self.entry(id, SPLICE);
            encode_varint(prefix as u64, self.out);
            encode_varint(suffix as u64, self.out);
            self.bytes(middle);
        } else {
            self.value(id, new);
        }
    }
}

/// Applies a delta to its baseline.
///
/// # Errors
///
/// Fails if the delta is malformed. `entities` is then partly changed.
pub fn apply(entities: &mut Entities, mut delta: &[u8]) -> Result<(), MalformedDelta> {
    let (delta, mut next) = (&mut delta, 0);
    while !delta.is_empty() {
        let head = decode_varint(delta).map_err(|_| MalformedDelta)?;
        let id = u32::try_from(next + (head >> 2)).map_err(|_| MalformedDelta)?;
        next = u64::from(id) + 1;
        if head & 3 == REMOVED {
            entities.remove(&id).ok_or(MalformedDelta)?;
            continue;
        }
        let new =
            decode_entity(head & 3, entities.get(&id).map(AsRef::as_ref), delta).ok_or(MalformedDelta)?;
        // Additions may precede removals.
        if new.len() > ENTITY_BYTES_MAX || entities.len() >= 2 * ENTITIES_MAX {
            return Err(MalformedDelta);
        }
        entities.insert(id, new.into());
    }
    if entities.len() > ENTITIES_MAX { Err(MalformedDelta) } else { Ok(()) }
}

fn decode_entity(operation: u64, old: Option<&[u8]>, delta: &mut &[u8]) -> Option<Vec<u8>> {
    match operation {
        MASKED => {
            let mut new = old?.to_vec();
            let mask = delta.split_off(..new.len().div_ceil(8))?;
            for (at, byte) in new.iter_mut().enumerate() {
                if mask[at / 8] >> (at % 8) & 1 == 1 {
                    *byte = *delta.split_off_first()?;
                }
            }
            Some(new)
        }
        SPLICE => {
            let (prefix, rest) = old?.split_at_checked(length(delta)?)?;
            let suffix = &rest[rest.len().checked_sub(length(delta)?)?..];
            Some([prefix, sized(delta)?, suffix].concat())
        }
        _ => Some(sized(delta)?.to_vec()),
    }
}

fn length(delta: &mut &[u8]) -> Option<usize> {
    usize::try_from(decode_varint(delta).ok()?).ok()
}

fn sized<'a>(delta: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = length(delta)?;
    delta.split_off(..length)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bots::Random;

    fn between(old: &Entities, new: &Entities) -> Vec<u8> {
        fn pairs(entities: &Entities) -> impl Iterator<Item = (u32, &[u8])> {
            entities.iter().map(|(id, bytes)| (*id, &bytes[..]))
        }
        let mut delta = Vec::new();
        encode(pairs(old), pairs(new), &mut delta);
        delta
    }

    fn state(entities: &[(u32, &'static str)]) -> Entities {
        entities.iter().map(|(id, text)| (*id, Bytes::from_static(text.as_bytes()))).collect()
    }

    /// The JavaScript client's test has the same bytes.
    #[test]
    fn each_operation_has_its_documented_bytes() {
        let old = state(&[(1, "gone"), (2, "abcdefghij"), (4, "same"), (5, "prefix-suffix")]);
        let new = state(&[(2, "aBcdefghiJ"), (4, "same"), (5, "prefix+++suffix"), (40, "new")]);
        assert_eq!(between(&old, &new), b"\x04\x02\x02\x02BJ\x0b\x06\x06\x03+++\x89\x01\x03new");
    }

    #[test]
    fn random_states_round_trip_and_damage_never_panics() {
        for seed in 0..2_000 {
            let mut random = Random::new(seed, 0);
            let mut random_state = || -> Entities {
                let entity = |_| {
                    let id = [0, 1, 2, 3, 70, u32::MAX][random.below(6) as usize];
                    (id, (0..8 + random.below(3)).map(|_| u8::from(random.below(5) == 0)).collect())
                };
                (0..seed % 7).map(entity).collect()
            };
            let (old, new) = (random_state(), random_state());
            let (mut delta, mut decoded) = (between(&old, &new), old.clone());
            assert_eq!((apply(&mut decoded, &delta), &decoded), (Ok(()), &new), "seed {seed}");
            if let Some((_, truncated)) = delta.split_last() {
                let mut decoded = old.clone();
                assert!(apply(&mut decoded, truncated).is_err() || decoded != new, "seed {seed}");
                let at = random.below(delta.len() as u64) as usize;
                delta[at] = random.number() as u8;
                let _ = apply(&mut old.clone(), &delta);
            }
        }
    }
}
