//! One page of a tree: sorted keys and their values in one buffer, so that a copy costs two allocations.
//! Values stay encoded, so an entry keeps its unknown fields when it moves to another page.

use std::ops::Bound;

use prost::Message;
use redirect_macros::Record;

const FORMAT: u32 = 1;
/// A page with more entries, or more bytes, is split. With small entries a page stays below the 2 kB from which
/// PostgreSQL compresses a row.
const ENTRIES_MAX: usize = 64;
const BYTES_MAX: usize = 8 * 1024;
/// Each push rewrites a queue's last leaf, so that is split earlier: once it exceeds both of these.
const TAIL_ENTRIES_MAX: usize = 16;
const TAIL_BYTES_MAX: usize = 1_536;

/// A leaf, whose values are entries, or a branch, whose values are page numbers. A branch's child has the keys
/// from its own key up to the next one. The first key of a branch is ignored.
///
/// No table has this id: a page is stored under the id of its collection.
#[derive(Clone, PartialEq, Message, Record)]
#[record(crate = "crate", table = "_page", id = 0xF000_0091, key = Vec<u8>, durability = "grouped")]
pub(crate) struct Page {
    #[prost(uint32, tag = "1")]
    format: u32,
    /// The distance to the leaves.
    #[prost(uint32, tag = "2")]
    pub level: u32,
    /// The first key, the first value, the second key, and so on.
    #[prost(bytes = "vec", tag = "3")]
    data: Vec<u8>,
    /// The offset in `data` at which each key and each value ends.
    #[prost(uint32, repeated, tag = "4")]
    ends: Vec<u32>,
    /// In the page with the totals: the number of entries in the tree.
    #[prost(uint64, tag = "5")]
    pub total: u64,
    /// In the page with the totals: the number that a queue has assigned last.
    #[prost(uint64, tag = "6")]
    pub last_number: u64,
}

impl Page {
    pub const fn new(level: u32) -> Self {
        Self { format: FORMAT, level, data: Vec::new(), ends: Vec::new(), total: 0, last_number: 0 }
    }

    /// Decodes a page. One with invalid offsets is not [readable](Self::is_readable).
    pub fn from_stored(bytes: &[u8]) -> Result<Self, prost::DecodeError> {
        let page = Self::decode(bytes)?;
        let is_valid = page.ends.len().is_multiple_of(2)
            && page.ends.is_sorted()
            && page.offset(page.ends.len()) == page.data.len();
        Ok(if is_valid { page } else { Self { format: 0, ..Self::new(0) } })
    }

    pub fn is_readable(&self) -> bool {
        self.format == FORMAT
    }

    pub fn count(&self) -> usize {
        self.ends.len() / 2
    }

    /// Returns where the key or value with this index in `ends` begins.
    fn offset(&self, index: usize) -> usize {
        index.checked_sub(1).map_or(0, |before| self.ends[before] as usize)
    }

    pub fn key(&self, position: usize) -> &[u8] {
        &self.data[self.offset(2 * position)..self.offset(2 * position + 1)]
    }

    pub fn value(&self, position: usize) -> &[u8] {
        &self.data[self.offset(2 * position + 1)..self.offset(2 * position + 2)]
    }

    /// Returns the page number of a branch's child.
    pub fn child(&self, position: usize) -> Option<u64> {
        let value = (position < self.count()).then(|| self.value(position))?;
        value.try_into().ok().map(u64::from_be_bytes)
    }

    /// Returns the first position from `low` on whose key does not satisfy `is_before`.
    fn search(&self, mut low: usize, is_before: impl Fn(&[u8]) -> bool) -> usize {
        let mut high = self.count();
        while low < high {
            let middle = low.midpoint(high);
            if is_before(self.key(middle)) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        low
    }

    /// Returns the position of the child that covers `key`, or the position that `key` has or would have in a leaf.
    pub fn position(&self, key: &[u8]) -> usize {
        match self.level {
            0 => self.search(0, |other| other < key),
            _ => self.search(1, |other| other <= key) - 1,
        }
    }

    /// Returns the positions of the entries within the bounds, or of the children that may have some.
    pub fn positions(&self, start: Bound<&[u8]>, end: Bound<&[u8]>) -> std::ops::Range<usize> {
        let first = match start {
            Bound::Unbounded => 0,
            Bound::Excluded(key) if self.level == 0 => self.search(0, |other| other <= key),
            Bound::Included(key) | Bound::Excluded(key) => self.position(key),
        };
        let ignored = usize::from(self.level > 0);
        first..match end {
            Bound::Unbounded => self.count(),
            Bound::Included(key) => self.search(ignored, |other| other <= key),
            Bound::Excluded(key) => self.search(ignored, |other| other < key),
        }
    }

    pub fn insert(&mut self, position: usize, key: &[u8], value: &[u8]) {
        let start = self.offset(2 * position);
        let size = (key.len() + value.len()) as u32;
        self.data.splice(start..start, key.iter().chain(value).copied());
        self.ends[2 * position..].iter_mut().for_each(|end| *end += size);
        self.ends.splice(2 * position..2 * position, [(start + key.len()) as u32, start as u32 + size]);
    }

    pub fn remove(&mut self, position: usize) {
        let bytes = self.offset(2 * position)..self.offset(2 * position + 2);
        let size = bytes.len() as u32;
        self.data.drain(bytes);
        self.ends.drain(2 * position..2 * position + 2);
        self.ends[2 * position..].iter_mut().for_each(|end| *end -= size);
    }

    pub fn is_overfull(&self) -> bool {
        self.count() > ENTRIES_MAX || self.count() > 1 && self.data.len() > BYTES_MAX
    }

    pub fn is_overfull_tail(&self) -> bool {
        self.level == 0 && self.count() > TAIL_ENTRIES_MAX && self.data.len() > TAIL_BYTES_MAX
    }

    pub fn is_sparse(&self) -> bool {
        self.count() <= ENTRIES_MAX / 4 && self.data.len() <= BYTES_MAX / 4
    }

    /// Whether both fit into one page with room to spare, so that the next insertion does not split it again.
    pub fn fits_with(&self, other: &Self) -> bool {
        self.count() + other.count() <= ENTRIES_MAX * 3 / 4
            && self.data.len() + other.data.len() <= BYTES_MAX * 3 / 4
    }

    /// Returns the position that divides the bytes of two or more entries most evenly.
    pub fn middle(&self) -> usize {
        let imbalance = |position: &usize| (2 * self.offset(2 * position)).abs_diff(self.data.len());
        (1..self.count()).min_by_key(imbalance).unwrap_or(1)
    }

    /// Moves the entries from `position` on to a new page.
    pub fn split_off(&mut self, position: usize) -> Self {
        let start = self.offset(2 * position);
        let ends = self.ends.drain(2 * position..).map(|end| end - start as u32).collect();
        Self { data: self.data.split_off(start), ends, ..Self::new(self.level) }
    }

    /// Appends the entries of the next page, whose key in the parent is `separator`.
    pub fn append(&mut self, separator: &[u8], next: &Self) {
        for position in 0..next.count() {
            let key = if position == 0 && next.level > 0 { separator } else { next.key(position) };
            self.insert(self.count(), key, next.value(position));
        }
    }
}
