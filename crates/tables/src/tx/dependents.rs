//! Access to records that need no grant of their own, or no load.
//!
//! Each write of a dependent record counts as a write of its parent. The parent's validation therefore covers it, and
//! no other provider gets the parent before it is durable.

use std::sync::Arc;

use storage::KEY_BYTES_MAX;

use super::Tx;
use super::set::Role;
use crate::cell::{CellRef, ErasedTable, Held, LockCell};
use crate::error::Error;
use crate::global_cache_client::Mode;

/// A dependent record.
#[derive(Clone, Copy)]
pub(crate) struct Dependent<'a> {
    pub table: &'a Arc<dyn ErasedTable>,
    pub key: &'a [u8],
    /// The parent's index in the transaction's set.
    pub parent: usize,
}

impl Tx {
    /// Reads a dependent record and returns its index in the set.
    pub(crate) fn read_dependent(&mut self, record: Dependent<'_>) -> Result<usize, Error> {
        let cell = self.dependent_cell(record)?;
        let known = self.set.find(&cell);
        if let Some(at) = known.filter(|at| self.set.entries[*at].written || !self.set.entries[*at].is_blind)
        {
            return Ok(at);
        }

        let parent_grant = self.grant_id(record.parent);
        let mut locked = cell.locked();
        locked.touched = true;
        // The parent cannot have left since a commit that the row still lacks.
        if !self.cache.is_unwritten(&locked) {
            locked.follow_parent(parent_grant);
        }
        let value = (locked.usable() > Mode::Invalid).then(|| locked.value.clone());
        drop(locked);

        let Some(value) = value else {
            self.wants.push((cell, Mode::Share));
            return Err(Error::NotYet);
        };
        let Some(at) = known else { return self.enter_dependent(cell, parent_grant, value) };

        // A savepoint has undone its write.
        self.set.entries[at].value = value;
        self.set.entries[at].is_blind = false;
        Ok(at)
    }

    /// Replaces or removes a dependent record without loading it.
    pub(crate) fn write_dependent(&mut self, record: Dependent<'_>, value: Held) -> Result<(), Error> {
        let cell = self.dependent_cell(record)?;
        let known = self.set.find(&cell);
        let at = match known {
            Some(at) => at,
            None => self.enter_dependent(cell, self.grant_id(record.parent), None)?,
        };

        self.set.entries[at].is_blind |= known.is_none();
        self.begin_write(at, *record.table.meta())?;
        if self.set.entries[at].is_blind || value.is_none() {
            self.renew(at);
        }
        *self.value_mut(at) = value;
        self.write_unchanged(record.parent);
        Ok(())
    }

    /// Makes a record count as written, without a row. The caller keeps its encoding as it is.
    pub(crate) fn write_unchanged(&mut self, at: usize) {
        self.set.begin_write(at, false);
    }

    /// Keeps a record that the attempt has read from other providers' writes until its commit is durable.
    pub(crate) fn keep_until_durable(&mut self, at: usize) {
        self.set.entries[at].role = Role::Barrier;
    }

    /// Like [`overwrite`](Self::overwrite), for a key that no record has ever had.
    pub(crate) fn create(&mut self, cell: CellRef) -> Result<usize, Error> {
        cell.locked().permit.mark_new();
        self.overwrite(cell).map(|(at, _)| at)
    }

    fn dependent_cell(&mut self, Dependent { table, key, .. }: Dependent<'_>) -> Result<CellRef, Error> {
        if !(1..=KEY_BYTES_MAX).contains(&key.len()) {
            return Err(self.refuse(Error::Key { table: table.meta().name, bytes: key.len() }));
        }
        Ok(self.cache.dependent_cell(table, key))
    }

    fn grant_id(&self, at: usize) -> u64 {
        self.set.entries[at].cell.locked().grant_id()
    }

    fn enter_dependent(&mut self, cell: CellRef, parent_grant: u64, value: Held) -> Result<usize, Error> {
        let at = self.enter(cell, parent_grant, value)?;
        self.set.entries[at].role = Role::Dependent;
        Ok(at)
    }
}
