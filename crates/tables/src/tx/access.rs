//! The reads, writes and prefetches of an attempt, on records of any table.

use super::{Level, RECORDS_MAX, Tx};
use crate::cell::{CellRef, Held, LockCell, Meta};
use crate::error::Error;
use crate::global_cache_client::Mode;

impl Tx {
    /// Reads a record and returns its index in the set.
    pub(crate) fn read(&mut self, cell: CellRef) -> Result<usize, Error> {
        self.look(cell, Mode::Share)
    }

    /// Reads a record that will be changed.
    pub(crate) fn read_to_write(&mut self, cell: CellRef) -> Result<usize, Error> {
        self.look(cell, Mode::Modify)
    }

    /// Reads a record once this provider has it in `mode`.
    pub(crate) fn read_in_mode(&mut self, cell: CellRef, mode: Mode) -> Result<usize, Error> {
        let usable = cell.locked().usable();
        if usable < mode {
            self.wants.push((cell, mode));
            return Err(Error::NotYet);
        }
        self.look(cell, mode)
    }

    /// `want` is the mode to acquire on a cache miss. Write permission is checked at commit.
    fn look(&mut self, cell: CellRef, want: Mode) -> Result<usize, Error> {
        if let Some(at) = self.set.find(&cell) {
            return Ok(at);
        }
        let mut locked = cell.locked();
        if locked.usable() == Mode::Invalid {
            drop(locked);
            return self.miss(cell, want);
        }
        locked.touched = true;
        let (stamp, value) = (locked.stamp, locked.value.clone());
        drop(locked);
        self.enter(cell, stamp, value)
    }

    /// Prepares a blind write. On a cache miss the attempt continues, so that all overwritten records are
    /// acquired in one batch.
    ///
    /// Also returns true if the attempt had not accessed the record before.
    pub(crate) fn overwrite(&mut self, cell: CellRef) -> Result<(usize, bool), Error> {
        let known = self.set.len();
        let at = match self.read_to_write(cell) {
            Err(Error::NotYet) => {
                let Some((cell, _)) = self.wants.last() else { return Err(Error::NotYet) };
                self.enter(cell.clone(), 0, None)
            }
            read => read,
        }?;
        Ok((at, at >= known))
    }

    /// Discards the record's unknown fields. Call it after [`begin_write`](Self::begin_write).
    pub(crate) fn renew(&mut self, at: usize) {
        self.set.renew(at);
    }

    pub(super) fn enter(&mut self, cell: CellRef, stamp: u64, value: Held) -> Result<usize, Error> {
        if self.set.len() >= RECORDS_MAX {
            return Err(self.refuse(Error::TooMany { max: RECORDS_MAX }));
        }
        Ok(self.set.enter(cell, stamp, value))
    }

    pub(crate) fn value(&self, at: usize) -> &Held {
        self.set.value(at)
    }

    pub(crate) fn value_mut(&mut self, at: usize) -> &mut Held {
        self.set.value_mut(at)
    }

    pub(crate) fn pair_mut(&mut self, indexes: [usize; 2]) -> Option<[&mut Held; 2]> {
        self.set.pair_mut(indexes)
    }

    /// Saves the current value for rollback and marks the record as written.
    pub(crate) fn begin_write(&mut self, at: usize, meta: Meta) -> Result<(), Error> {
        if self.level != Level::Serializable {
            return Err(self.refuse(Error::ReadOnly { table: meta.name }));
        }
        self.durability = self.durability.max(meta.durability);
        self.recorded |= meta.history;
        self.set.begin_write(at, true);
        Ok(())
    }

    /// Removes a record of any table.
    pub(crate) fn erase(&mut self, cell: CellRef, meta: Meta) -> Result<(), Error> {
        let at = self.read_to_write(cell)?;
        if self.value(at).is_some() {
            self.begin_write(at, meta)?;
            *self.value_mut(at) = None;
        }
        Ok(())
    }

    /// Prefetches a record in this mode.
    pub(crate) fn want(&mut self, cell: CellRef, mode: Mode) {
        let usable = {
            let locked = cell.locked();
            if locked.gone { Mode::Invalid } else { locked.permit.usable() }
        };
        if usable < mode {
            let mode = if self.has_fresh_key(&cell) { Mode::Modify } else { mode };
            self.wants.push((cell, mode));
        }
    }

    /// Fails only if `want` has missed a record. An earlier write may have missed one and continued, and to stop for
    /// that would rerun a loop once for each such write.
    pub(crate) fn prefetch(
        &mut self,
        want: impl FnOnce(&mut Self) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let before = self.wants.len();
        want(self)?;
        let can_continue = self.wants[before..].iter().all(|(cell, _)| self.has_fresh_key(cell));
        if can_continue { Ok(()) } else { Err(Error::NotYet) }
    }

    pub(crate) fn all_cached(&self) -> Result<(), Error> {
        if self.wants.is_empty() { Ok(()) } else { Err(Error::NotYet) }
    }
}
