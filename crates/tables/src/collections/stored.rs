//! Reads whole trees from the storage, outside any transaction. It acquires and caches no page.

use std::collections::BTreeMap;
use std::ops::Bound;

use bytes::Bytes;

use super::RANGE_BYTES_MAX;
use super::page::Page;
use super::table::Collection;
use super::tree::{ROOT, TOTALS};
use crate::error::Error;
use crate::scan::{self, SCAN_BYTES_MAX, SCAN_RECORDS_MAX, end_of_prefix};

/// Pages per read of the storage.
const READ_PAGES_MAX: usize = 256;

/// Receives the key and the value of an entry.
type Visit<'a> = &'a mut dyn FnMut(&[u8], &[u8]) -> Result<(), Error>;

/// The stored pages of one owner, which may be of different moments.
pub(super) struct StoredTree {
    pub owner: Vec<u8>,
    pages: BTreeMap<u64, Bytes>,
    bytes: usize,
}

impl Collection {
    /// Returns the trees of up to `count` owners, whose bounds are encoded keys.
    pub(super) async fn scan_trees(
        &self,
        start: Bound<Vec<u8>>,
        end: Bound<Vec<u8>>,
        count: usize,
    ) -> Result<Vec<StoredTree>, Error> {
        if !(1..=SCAN_RECORDS_MAX).contains(&count) {
            let what = "a scan must request 1 to 10,000 owners";
            return Err(Error::Unfit { table: self.meta.name, what });
        }
        if self.cache.log.defers(self.meta.id) {
            scan::apply_logs(&self.cache).await?;
        }
        let mut from = match start {
            Bound::Excluded(owner) => end_of_prefix(&owner).map(Bound::Included),
            start => Some(start),
        };

        let mut trees = Vec::<StoredTree>::new();
        let mut bytes = 0;
        while let Some(start) = from.take() {
            // A tree is complete only once a page of the next owner has been seen.
            let pages_read = trees.last().map_or(0, |tree| tree.pages.len());
            let asked = (count - trees.len() + 2 + 2 * pages_read).min(READ_PAGES_MAX);
            let rows = scan::stored_rows(&self.cache, self.meta.id, start, asked).await?;
            from = rows.last().filter(|_| rows.len() == asked).map(|(key, _)| Bound::Excluded(key.to_vec()));
            for (key, stored) in rows {
                let (owner, number) =
                    key.split_last_chunk().ok_or_else(|| self.damaged("a key is too short"))?;
                if trees.last().is_none_or(|tree| tree.owner != owner) {
                    if trees.len() == count || bytes >= SCAN_BYTES_MAX || is_beyond(owner, &end) {
                        return Ok(trees);
                    }
                    trees.push(StoredTree { owner: owner.to_vec(), pages: BTreeMap::new(), bytes: 0 });
                }
                if let Some(tree) = trees.last_mut().filter(|tree| !tree.is_too_large()) {
                    bytes += stored.value.len();
                    tree.bytes += stored.value.len();
                    tree.pages.insert(u64::from_be_bytes(*number), stored.value);
                }
            }
            if let Some(tree) = trees.last().filter(|tree| tree.is_too_large()) {
                from = end_of_prefix(&tree.owner).map(Bound::Included);
            }
        }
        Ok(trees)
    }
}

impl StoredTree {
    /// Visits the entries in order, and returns whether they were all of them.
    pub fn visit(&self, visit: Visit<'_>) -> Result<bool, Error> {
        if !self.pages.contains_key(&ROOT) {
            // The other pages belong to a cleared tree.
            return Ok(true);
        }
        let Some(root) = self.page(ROOT).filter(|_| !self.is_too_large()) else { return Ok(false) };
        let total = if root.level == 0 { Some(root.total) } else { self.page(TOTALS).map(|page| page.total) };

        let mut visited = 0;
        let is_linked = self.descend(&root, &mut |key, value| {
            visited += 1;
            visit(key, value)
        })?;
        Ok(is_linked && total == Some(visited))
    }

    /// Returns false if a child is missing.
    fn descend(&self, page: &Page, visit: Visit<'_>) -> Result<bool, Error> {
        for position in 0..page.count() {
            if page.level == 0 {
                visit(page.key(position), page.value(position))?;
                continue;
            }
            match page.child(position).and_then(|number| self.page(number)) {
                Some(child) if child.level == page.level - 1 && self.descend(&child, visit)? => {}
                _ => return Ok(false),
            }
        }
        Ok(true)
    }

    fn page(&self, number: u64) -> Option<Page> {
        Page::from_stored(self.pages.get(&number)?).ok().filter(Page::is_readable)
    }

    fn is_too_large(&self) -> bool {
        self.bytes > RANGE_BYTES_MAX
    }
}

fn is_beyond(owner: &[u8], end: &Bound<Vec<u8>>) -> bool {
    match end {
        Bound::Included(last) => owner > last.as_slice(),
        Bound::Excluded(end) => owner >= end.as_slice(),
        Bound::Unbounded => false,
    }
}
