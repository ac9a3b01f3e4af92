//! The cells of dependent records and of their parents.

use base::Epoch;
use storage::Granted;

use super::permit::{Action, Permit};
use super::{Cell, Held, Kept};

/// The grant in the row of a dependent record. It passes the storage's check of any earlier row, which may have a
/// later grant than the parent's. The parent's row and the fence protect the batch instead.
pub(crate) const DEPENDENT: Granted = Granted { epoch: Epoch(i64::MAX as u64), seq: 0 };

/// The width of a grant's number.
const SEQ_BITS: u32 = 48;

impl Cell {
    pub(crate) fn into_dependent(self) -> Self {
        Self { permit: Permit::dependent(), touched: false, ..self }
    }

    /// Returns a number that changes whenever another provider may have had the record in Modify mode.
    pub(crate) fn grant_id(&self) -> u64 {
        self.term << SEQ_BITS | self.permit.seq()
    }

    /// See [`Permit::follow_parent`].
    pub(crate) fn follow_parent(&mut self, parent_grant: u64) {
        let mut actions = Vec::new();
        self.permit.follow_parent(parent_grant, &mut actions);
        self.perform(&actions);
    }

    /// See [`Permit::overwrite`].
    pub(crate) fn overwrite(&mut self, parent_grant: u64) {
        let mut actions = Vec::new();
        self.permit.overwrite(parent_grant, &mut actions);
        self.perform(&actions);
    }

    fn perform(&mut self, actions: &[Action]) {
        if actions.contains(&Action::Drop) {
            self.clear();
        }
        if actions.contains(&Action::Wake) {
            self.waiters.drain(..).for_each(|waiter| waiter.came());
        }
    }

    /// Like [`commit`](Self::commit), for a value with the same encoding. The grant stays until the batch is durable.
    pub(crate) fn commit_unchanged(&mut self, value: Held, kept: Kept, batch: u64) -> bool {
        let version = self.version;
        let was_unchanged = self.permit.is_unchanged();

        let is_first_in_batch = self.commit(value, kept, batch);
        self.version = version;
        self.permit.set_unchanged(is_first_in_batch || was_unchanged);
        is_first_in_batch
    }

    /// Notes the session of a new or reasserted grant.
    pub(crate) fn set_session(&mut self, term: u64, epoch: Epoch) {
        self.permit.has_row_of_epoch &= self.epoch == epoch;
        self.term = term;
        self.epoch = epoch;
    }

    /// Returns whether the batch that is being sealed must have its row. After a restart of the global cache, two
    /// providers may have the record. Only the storage's check shows that, and only if both write the row.
    pub(crate) fn needs_row(&self, epoch: Epoch) -> bool {
        !self.permit.is_unchanged()
            || self.before.is_some()
            || self.epoch != epoch
            || !self.permit.has_row_of_epoch
    }
}
