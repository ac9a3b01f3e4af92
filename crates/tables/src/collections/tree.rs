//! The B+ tree of one owner, with encoded keys and values.
//!
//! A small tree is one record: its root is a leaf and has the totals. A larger tree has the totals in a page of
//! their own, so that an insertion does not conflict with the readers of other leaves.

use std::sync::Arc;

use bytes::Bytes;
use storage::KEY_BYTES_MAX;

use super::ENTRY_BYTES_MAX;
use super::page::Page;
use super::table::{Collection, Kind};
use crate::error::Error;
use crate::global_cache_client::Mode;
use crate::schema::keep;
use crate::table::own;
use crate::tx::Tx;

pub(super) const ROOT: u64 = 0;
pub(super) const TOTALS: u64 = 1;

/// Stands for a page that does not exist.
static EMPTY: Page = Page::new(0);

/// A page's index in the transaction's read set.
pub(super) type Slot = usize;

/// One page on the way from the root to a key, and the position of the child or entry in it.
#[derive(Clone, Copy)]
struct Step {
    slot: Slot,
    position: usize,
}

pub(crate) struct Tree<'a> {
    pub(super) collection: &'a Collection,
    pub(super) owner: Vec<u8>,
}

pub(super) fn page(tx: &Tx, slot: Slot) -> &Page {
    tx.value(slot).as_ref().and_then(|value| value.any().downcast_ref()).unwrap_or(&EMPTY)
}

impl<'a> Tree<'a> {
    pub fn new(collection: &'a Collection, owner: Vec<u8>) -> Self {
        Self { collection, owner }
    }

    pub fn get<'t>(&self, tx: &'t mut Tx, key: &[u8]) -> Result<Option<&'t [u8]>, Error> {
        let leaf = self.descend(tx, key, Mode::Share, |_| ())?;
        Ok(entry(tx, leaf, key))
    }

    /// As [`get`](Self::get), but a leaf that is not cached is acquired for writing.
    pub fn get_to_write<'t>(&self, tx: &'t mut Tx, key: &[u8]) -> Result<Option<&'t [u8]>, Error> {
        let leaf = self.descend(tx, key, Mode::Modify, |_| ())?;
        Ok(entry(tx, leaf, key))
    }

    /// Returns the page that has the tree's `total` and `last_number`.
    pub fn totals<'t>(&self, tx: &'t mut Tx) -> Result<&'t Page, Error> {
        let slot = self.totals_slot(tx, Mode::Share)?;
        Ok(page(tx, slot))
    }

    /// Inserts or replaces an entry. A replaced entry passes on its unknown fields.
    pub fn put(&self, tx: &mut Tx, key: &[u8], value: &[u8]) -> Result<(), Error> {
        let mut path = Vec::new();
        let leaf = self.descend(tx, key, Mode::Modify, |step| path.push(step))?;
        let before = entry(tx, leaf, key);
        let is_new = before.is_none();
        let merged = before.and_then(|before| self.with_unknown_fields(before, value)).transpose();
        let merged = merged.map_err(|loss| tx.refuse(loss.in_table(self.collection.meta.name)))?;
        let value = merged.as_deref().unwrap_or(value);
        if value.len() > ENTRY_BYTES_MAX {
            let what = "an entry of a collection has at most 256 KiB; split it";
            return Err(tx.refuse(Error::Unfit { table: self.collection.meta.name, what }));
        }
        if is_new {
            let totals = self.totals_slot(tx, Mode::Modify)?;
            self.page_mut(tx, totals)?.total += 1;
        }
        let page = self.page_mut(tx, leaf.slot)?;
        if !is_new {
            page.remove(leaf.position);
        }
        page.insert(leaf.position, key, value);
        self.split(tx, &path, leaf)
    }

    /// Appends an entry under the next number of a queue, and returns that number.
    pub fn push(&self, tx: &mut Tx, value: &[u8]) -> Result<u64, Error> {
        let totals = self.totals_slot(tx, Mode::Modify)?;
        let number = page(tx, totals).last_number + 1;
        self.page_mut(tx, totals)?.last_number = number;
        self.put(tx, &number.to_be_bytes(), value)?;
        Ok(number)
    }

    /// Removes an entry, if it exists.
    pub fn remove(&self, tx: &mut Tx, key: &[u8]) -> Result<(), Error> {
        let mut path = Vec::new();
        let leaf = self.descend(tx, key, Mode::Modify, |step| path.push(step))?;
        if entry(tx, leaf, key).is_none() {
            return Ok(());
        }
        let totals = self.totals_slot(tx, Mode::Modify)?;
        let totals = self.page_mut(tx, totals)?;
        totals.total = totals.total.saturating_sub(1);
        self.page_mut(tx, leaf.slot)?.remove(leaf.position);

        // A queue's first leaf drains by itself. After a merge, each further pop would rewrite a larger page.
        let is_front = !path.is_empty() && path.iter().chain([&leaf]).all(|step| step.position == 0);
        if self.collection.kind == Kind::Queue && is_front && page(tx, leaf.slot).count() > 0 {
            return Ok(());
        }

        let mut child = leaf.slot;
        for parent in path.into_iter().rev() {
            if page(tx, child).count() == 0 {
                self.erase(tx, child)?;
                self.page_mut(tx, parent.slot)?.remove(parent.position);
            } else if !page(tx, child).is_sparse() || !self.merge(tx, parent)? {
                return Ok(());
            }
            child = parent.slot;
        }
        self.shrink(tx, child)
    }

    /// Returns the position of `key` in its leaf, after passing each branch above it to `visit`.
    fn descend(
        &self,
        tx: &mut Tx,
        key: &[u8],
        mode: Mode,
        mut visit: impl FnMut(Step),
    ) -> Result<Step, Error> {
        let bytes = self.owner.len() + key.len();
        if bytes > KEY_BYTES_MAX {
            return Err(tx.refuse(Error::Key { table: self.collection.meta.name, bytes }));
        }
        let mut slot = self.root(tx)?;
        loop {
            let step = Step { slot, position: page(tx, slot).position(key) };
            slot = match page(tx, slot).level {
                0 => return Ok(step),
                1 => self.child(tx, slot, step.position, mode)?,
                _ => self.child(tx, slot, step.position, Mode::Share)?,
            };
            visit(step);
        }
    }

    /// Writers also request the root for reading only. They would otherwise take it from each other, although
    /// most of them do not change it.
    pub(super) fn root(&self, tx: &mut Tx) -> Result<Slot, Error> {
        self.admit(tx)?;
        self.read(tx, ROOT, Mode::Share)
    }

    /// Prefetches the root for writing.
    pub fn want_root(&self, tx: &mut Tx) -> Result<(), Error> {
        self.admit(tx)?;
        tx.want(self.collection.cell(&self.owner, ROOT), Mode::Modify);
        Ok(())
    }

    fn admit(&self, tx: &mut Tx) -> Result<(), Error> {
        self.collection.admit(tx)?;
        let bytes = self.owner.len() + size_of_val(&ROOT);
        if bytes > KEY_BYTES_MAX {
            return Err(tx.refuse(Error::Key { table: self.collection.meta.name, bytes }));
        }
        Ok(())
    }

    pub(super) fn child(
        &self,
        tx: &mut Tx,
        parent: Slot,
        position: usize,
        mode: Mode,
    ) -> Result<Slot, Error> {
        let missing = || self.collection.damaged("a page is missing");
        let slot = self.read(tx, page(tx, parent).child(position).ok_or_else(missing)?, mode)?;
        let child = page(tx, slot);
        let is_below = Some(child.level) == page(tx, parent).level.checked_sub(1);
        if is_below && child.count() > 0 { Ok(slot) } else { Err(missing()) }
    }

    pub(super) fn totals_slot(&self, tx: &mut Tx, mode: Mode) -> Result<Slot, Error> {
        let root = self.root(tx)?;
        if page(tx, root).level == 0 {
            return Ok(root);
        }
        let slot = self.read(tx, TOTALS, mode)?;
        tx.value(slot).as_ref().map(|_| slot).ok_or_else(|| self.collection.damaged("the totals are missing"))
    }

    pub(super) fn read(&self, tx: &mut Tx, number: u64, mode: Mode) -> Result<Slot, Error> {
        let cell = self.collection.cell(&self.owner, number);
        let slot = if mode == Mode::Modify { tx.read_to_write(cell) } else { tx.read(cell) }?;
        self.collection.check_readable(page(tx, slot))?;
        Ok(slot)
    }

    pub(super) fn page_mut<'t>(&self, tx: &'t mut Tx, slot: Slot) -> Result<&'t mut Page, Error> {
        tx.begin_write(slot, self.collection.meta)?;
        let value = tx.value_mut(slot).get_or_insert_with(|| Arc::new(Page::new(0)));
        Ok(own(value).expect("the records of a collection are pages"))
    }

    pub(super) fn erase(&self, tx: &mut Tx, slot: Slot) -> Result<(), Error> {
        if tx.value(slot).is_some() {
            tx.begin_write(slot, self.collection.meta)?;
            *tx.value_mut(slot) = None;
        }
        Ok(())
    }

    fn with_unknown_fields(&self, before: &[u8], value: &[u8]) -> Option<Result<Bytes, keep::Loss>> {
        let shape = self.collection.entries.shape();
        keep::unknown(shape, &Bytes::copy_from_slice(before))
            .map(|before| keep::merged(shape, &before, value))
    }

    /// Splits the overfull pages from the leaf upwards.
    fn split(&self, tx: &mut Tx, path: &[Step], leaf: Step) -> Result<(), Error> {
        let is_last = |step: &Step| step.position + 1 == page(tx, step.slot).count();
        // Ascending keys leave full pages behind.
        let is_append = is_last(&leaf) && path.iter().all(is_last);
        let is_tail = is_append && self.collection.kind == Kind::Queue;
        let mut parents = path.iter().rev();
        let mut slot = leaf.slot;
        while page(tx, slot).is_overfull() || is_tail && page(tx, slot).is_overfull_tail() {
            let left = self.page_mut(tx, slot)?;
            let right = left.split_off(if is_append { left.count() - 1 } else { left.middle() });
            let separator = right.key(0).to_vec();
            let number = self.create(tx, right)?;
            let parent = match parents.next() {
                Some(parent) => *parent,
                None => self.grow(tx, slot)?,
            };
            self.page_mut(tx, parent.slot)?.insert(parent.position + 1, &separator, &number.to_be_bytes());
            slot = parent.slot;
        }
        Ok(())
    }

    /// Moves the root's entries to a new page, which becomes its only child.
    fn grow(&self, tx: &mut Tx, slot: Slot) -> Result<Step, Error> {
        let root = self.page_mut(tx, slot)?;
        let child = root.split_off(0);
        let totals = std::mem::replace(root, Page::new(child.level + 1));
        if child.level == 0 {
            let (slot, _) = tx.overwrite(self.collection.cell(&self.owner, TOTALS))?;
            *self.page_mut(tx, slot)? = totals;
        }
        let number = self.create(tx, child)?;
        self.page_mut(tx, slot)?.insert(0, &[], &number.to_be_bytes());
        Ok(Step { slot, position: 0 })
    }

    fn create(&self, tx: &mut Tx, page: Page) -> Result<u64, Error> {
        let number = TOTALS + self.collection.numbers.next(tx)?;
        let slot = tx.create(self.collection.cell(&self.owner, number))?;
        *self.page_mut(tx, slot)? = page;
        Ok(number)
    }

    /// Merges a child with its neighbour if both fit into one page, and returns whether they did.
    fn merge(&self, tx: &mut Tx, parent: Step) -> Result<bool, Error> {
        let position = parent.position.max(1);
        if position >= page(tx, parent.slot).count() {
            return Ok(false);
        }
        let left = self.child(tx, parent.slot, position - 1, Mode::Share)?;
        let right = self.child(tx, parent.slot, position, Mode::Share)?;
        if !page(tx, left).fits_with(page(tx, right)) {
            return Ok(false);
        }
        let separator = page(tx, parent.slot).key(position).to_vec();
        let moved = page(tx, right).clone();
        self.page_mut(tx, left)?.append(&separator, &moved);
        self.erase(tx, right)?;
        self.page_mut(tx, parent.slot)?.remove(position);
        Ok(true)
    }

    /// Replaces a root that has one child by that child, and removes a root that has nothing to store.
    fn shrink(&self, tx: &mut Tx, root: Slot) -> Result<(), Error> {
        while page(tx, root).level > 0 && page(tx, root).count() == 1 {
            let child = self.child(tx, root, 0, Mode::Modify)?;
            let mut moved = page(tx, child).clone();
            if moved.level == 0 {
                let totals = self.totals_slot(tx, Mode::Modify)?;
                moved.total = page(tx, totals).total;
                moved.last_number = page(tx, totals).last_number;
                self.erase(tx, totals)?;
            }
            self.erase(tx, child)?;
            *self.page_mut(tx, root)? = moved;
        }
        if page(tx, root).count() == 0 && page(tx, root).last_number == 0 {
            self.erase(tx, root)?;
        }
        Ok(())
    }
}

/// Returns the value at a leaf's position, if it belongs to `key`.
fn entry<'t>(tx: &'t Tx, leaf: Step, key: &[u8]) -> Option<&'t [u8]> {
    let page = page(tx, leaf.slot);
    (leaf.position < page.count() && page.key(leaf.position) == key).then(|| page.value(leaf.position))
}
