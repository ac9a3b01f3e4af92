//! The difference between two encoded values of a view, as copies and literal bytes. It knows nothing about messages,
//! so it works for any encoding, and also when an inserted element shifts the rest of a list.

use bytes::Bytes;

use super::{Piece, VALUE_BYTES_MAX};

/// The shortest run that is copied. It is longer than the encoding of a piece, so a copy never adds bytes.
const BLOCK_BYTES: usize = 16;

/// Returns the pieces that turn `old` into `new`, in time linear in their sizes.
pub fn encode(old: &[u8], new: &Bytes) -> Vec<Piece> {
    let blocks = Blocks::of(old);
    let mut pieces = Vec::new();
    let mut piece = Piece::default();
    // The bytes from `literal` to `at` have no match.
    let mut literal = 0;
    let mut at = 0;
    while let Some(block) = new.get(at..at + BLOCK_BYTES) {
        // In repetitive values, the place after the last copy gives a longer run than an equal block elsewhere.
        let expected = (piece.offset + piece.length) as usize + at - literal;
        let is_match = |offset: &usize| old.get(*offset..offset + BLOCK_BYTES) == Some(block);
        let Some(offset) = [expected, blocks.candidate(block)].into_iter().find(is_match) else {
            at += 1;
            continue;
        };
        let before = equal_count(old[..offset].iter().rev(), new[literal..at].iter().rev());
        let after = equal_count(old[offset..].iter(), new[at..].iter());
        pieces.push(Piece { data: new.slice(literal..at - before), ..piece });
        piece =
            Piece { offset: (offset - before) as u32, length: (before + after) as u32, data: Bytes::new() };
        at += after;
        literal = at;
    }
    pieces.push(Piece { data: new.slice(literal..), ..piece });
    pieces.retain(|piece| piece.length > 0 || !piece.data.is_empty());
    pieces
}

/// Returns the new value, or `None` if a piece lies outside `old` or the value exceeds [`VALUE_BYTES_MAX`].
pub fn apply(old: &[u8], pieces: &[Piece]) -> Option<Bytes> {
    let mut new = Vec::new();
    for piece in pieces {
        let copied = old.get(piece.offset as usize..)?.get(..piece.length as usize)?;
        if new.len() + copied.len() + piece.data.len() > VALUE_BYTES_MAX {
            return None;
        }
        new.extend_from_slice(copied);
        new.extend_from_slice(&piece.data);
    }
    Some(new.into())
}

/// The offsets of a value's aligned blocks, by hash. A collision only loses a match.
struct Blocks(Vec<u32>);

impl Blocks {
    fn of(value: &[u8]) -> Self {
        let mut blocks = Self(vec![0; (value.len() / BLOCK_BYTES * 4).next_power_of_two()]);
        for (index, block) in value.as_chunks::<BLOCK_BYTES>().0.iter().enumerate().rev() {
            let slot = blocks.slot(block);
            blocks.0[slot] = (index * BLOCK_BYTES) as u32;
        }
        blocks
    }

    /// Returns the only offset at which `block` may have been found.
    fn candidate(&self, block: &[u8]) -> usize {
        self.0[self.slot(block)] as usize
    }

    fn slot(&self, block: &[u8]) -> usize {
        let word = block.try_into().map_or(0, u128::from_le_bytes);
        base::hash::mix(base::hash::mix(word as u64) ^ (word >> 64) as u64) as usize & (self.0.len() - 1)
    }
}

fn equal_count<'a>(old: impl Iterator<Item = &'a u8>, new: impl Iterator<Item = &'a u8>) -> usize {
    old.zip(new).take_while(|(old, new)| old == new).count()
}

#[cfg(test)]
mod tests {
    use prost::Message;

    use super::*;
    use crate::view::Update;

    fn random_bytes(seed: u64, len: usize, symbols: u64) -> Vec<u8> {
        (0..len as u64).map(|at| (base::hash::mix(seed << 32 | at) % symbols) as u8).collect()
    }

    /// Checks the round trip, and returns the size of the encoded pieces.
    fn delta_bytes(old: &[u8], new: &[u8]) -> usize {
        let pieces = encode(old, &Bytes::copy_from_slice(new));
        assert_eq!(apply(old, &pieces).as_deref(), Some(new));
        Update { pieces, ..Update::default() }.encoded_len()
    }

    #[test]
    fn random_edits_round_trip_without_growing() {
        for seed in 0..300 {
            let draw = |salt: u64, below: usize| base::hash::mix(seed * 64 + salt) as usize % below;
            let symbols = [1, 2, 256][draw(0, 3)];
            let old = random_bytes(seed, draw(1, 600), symbols);
            let mut new = old.clone();
            for edit in 1..=draw(2, 6) as u64 {
                let start = draw(edit * 3, new.len() + 1);
                let end = new.len().min(start + draw(edit * 3 + 1, 40));
                new.splice(start..end, random_bytes(seed + edit, draw(edit * 3 + 2, 40), symbols));
            }
            assert!(delta_bytes(&old, &new) <= new.len() + 8, "seed {seed}");
        }
    }

    #[test]
    fn small_changes_of_a_large_value_are_small() {
        for symbols in [1, 256] {
            let old = random_bytes(1, 200_000, symbols);
            let mut new = old.clone();
            new.drain(..50);
            new[100_000] ^= 1;
            new.splice(150_000..150_000, *b"inserted");
            assert!(delta_bytes(&old, &new) < 150, "{symbols} symbols");
        }
    }

    #[test]
    fn pieces_beyond_the_old_value_or_the_limit_fail() {
        let piece = |offset, length, data| Piece { offset, length, data: Bytes::from_static(data) };
        assert_eq!(apply(b"abcdefghij", &[piece(0, 3, b"XY"), piece(7, 3, b"")]).unwrap(), "abcXYhij");
        assert_eq!(apply(b"abc", &[piece(1, 3, b"")]), None);
        assert_eq!(apply(b"abc", &[piece(u32::MAX, u32::MAX, b"")]), None);
        assert_eq!(apply(&[0; 1_024], &vec![piece(0, 1_024, b""); 257]), None);
    }
}
