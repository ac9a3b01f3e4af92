//! Reads a range of a tree in either direction.

use std::ops::Bound;

use super::tree::{Slot, Tree, page};
use super::{RANGE_BYTES_MAX, RANGE_ENTRIES_MAX};
use crate::error::Error;
use crate::global_cache_client::Mode;
use crate::tx::Tx;

/// The entries that a leaf is assumed to have when the following leaves are prefetched.
const LEAF_ENTRIES_EXPECTED: usize = 32;

/// The entries to read, by their encoded keys.
pub(crate) struct Range {
    pub start: Bound<Vec<u8>>,
    pub end: Bound<Vec<u8>>,
    pub is_reverse: bool,
    pub count: usize,
}

/// Receives the key and the value of an entry.
type Visit<'a> = &'a mut dyn FnMut(&[u8], &[u8]) -> Result<(), Error>;

struct Walk<'a> {
    /// Its `count` is the number of entries still to read.
    range: Range,
    bytes: usize,
    visit: Visit<'a>,
}

impl Tree<'_> {
    /// Visits the first entries of a range, and returns whether it has more.
    pub fn range(&self, tx: &mut Tx, range: Range, visit: Visit<'_>) -> Result<bool, Error> {
        if !(1..=RANGE_ENTRIES_MAX).contains(&range.count) {
            let what = "a range read must request 1 to 1,000 entries";
            return Err(Error::Unfit { table: self.collection.meta.name, what });
        }
        let root = self.root(tx)?;
        self.walk(tx, root, &mut Walk { range, bytes: 0, visit })
    }

    fn walk(&self, tx: &mut Tx, slot: Slot, walk: &mut Walk<'_>) -> Result<bool, Error> {
        let Range { start, end, is_reverse, .. } = &walk.range;
        let is_reverse = *is_reverse;
        let mut all =
            page(tx, slot).positions(start.as_ref().map(Vec::as_slice), end.as_ref().map(Vec::as_slice));
        let mut positions = std::iter::from_fn(|| if is_reverse { all.next_back() } else { all.next() });
        if page(tx, slot).level == 0 {
            let leaf = page(tx, slot);
            for position in positions {
                if walk.range.count == 0 || walk.bytes >= RANGE_BYTES_MAX {
                    return Ok(true);
                }
                (walk.visit)(leaf.key(position), leaf.value(position))?;
                walk.range.count -= 1;
                walk.bytes += leaf.key(position).len() + leaf.value(position).len();
            }
            return Ok(false);
        }
        while let Some(position) = positions.next() {
            let child = self.child(tx, slot, position, Mode::Share);
            if child == Err(Error::NotYet) && page(tx, slot).level == 1 {
                // Each leaf would otherwise cost an attempt of its own.
                for next in positions.by_ref().take(walk.range.count / LEAF_ENTRIES_EXPECTED) {
                    let Some(number) = page(tx, slot).child(next) else { break };
                    tx.want(self.collection.cell(&self.owner, number), Mode::Share);
                }
            }
            if self.walk(tx, child?, walk)? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
