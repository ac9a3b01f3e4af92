//! The records of a fresh ID, which cannot exist yet. They keep their grants and skip their loads. An attempt that
//! misses one continues as if it had read it, so that all their grants are requested in one round.

use super::Tx;
use super::inputs::Inputs;
use crate::cell::{CellRef, LockCell};
use crate::error::Error;
use crate::global_cache_client::Mode;

/// A shorter ID might be a part of another key by chance.
const ID_BYTES_MIN: usize = 16;

#[doc(hidden)]
impl Tx {
    /// Declares that no record's key contains `id`. It must be random, and unknown outside this transaction until
    /// that commits. An ID of fewer than 16 bytes has no effect.
    pub fn declare_fresh(&mut self, id: &str) {
        self.inputs().fresh_id = (id.len() >= ID_BYTES_MIN).then(|| id.as_bytes().into());
    }

    /// Returns whether the transaction has [declared](Self::declare_fresh) this ID.
    pub fn is_fresh(&self, id: &str) -> bool {
        self.inputs.get().and_then(|inputs| inputs.fresh_id.as_deref()) == Some(id.as_bytes())
    }

    /// Notes a cache miss. The attempt cannot commit, but continues if the record is known to be absent.
    #[cold]
    pub(super) fn miss(&mut self, cell: CellRef, want: Mode) -> Result<usize, Error> {
        if !self.has_fresh_key(&cell) {
            self.wants.push((cell, want));
            return Err(Error::NotYet);
        }

        // No other provider needs it, and a later write then needs no second grant.
        self.wants.push((cell.clone(), Mode::Modify));
        self.enter(cell, 0, None)
    }

    pub(super) fn has_fresh_key(&self, cell: &CellRef) -> bool {
        self.inputs.get().is_some_and(|inputs| inputs.has_fresh_key(cell))
    }
}

impl Inputs {
    fn has_fresh_key(&self, cell: &CellRef) -> bool {
        let Some(id) = self.fresh_id.as_deref() else { return false };
        cell.locked().key.windows(id.len()).any(|part| part == id)
    }
}

/// Marks records as new for the time of one wait. A grant that arrives later loads its record, since the ID may
/// have been committed by then, and another provider may have written the record.
pub(super) struct FreshMarks(Vec<CellRef>);

impl FreshMarks {
    pub fn set(inputs: &Inputs, wants: &[(CellRef, Mode)]) -> Self {
        let cells = wants.iter().map(|(cell, _)| cell).filter(|cell| inputs.has_fresh_key(cell));
        Self(cells.inspect(|cell| cell.locked().permit.mark_new()).cloned().collect())
    }
}

impl Drop for FreshMarks {
    fn drop(&mut self) {
        for cell in &self.0 {
            cell.locked().permit.take_new();
        }
    }
}
