//! Hash partitioning into a fixed number of groups, so that operations on different groups never contend.
//!
//! The group count is stored with the schema. The first provider sets it. A provider with a different count
//! is rejected, since it would look for every key in the wrong group.

use std::sync::Arc;

use crate::error::Error;
use crate::schema::registration::Registration;
use crate::tx::Tx;

/// A hash partitioning with a fixed group count. Clones share the same state.
#[derive(Debug, Clone)]
pub struct Groups {
    count: u32,
    registration: Arc<Registration>,
}

impl Groups {
    pub(crate) fn new(count: u32, registration: Arc<Registration>) -> Self {
        Self { count, registration }
    }

    /// Returns the number of groups.
    pub fn count(&self) -> u32 {
        self.count
    }

    /// Returns the zero-based group of a hash.
    pub fn of(&self, hash: u64) -> u32 {
        of(hash, self.count)
    }

    /// Makes the transaction wait until the count is confirmed against the storage. Call it before relying on
    /// the count.
    ///
    /// # Errors
    ///
    /// [`Error::Schema`] if the stored count differs. Propagate errors with `?`.
    pub fn check(&self, tx: &mut Tx) -> Result<(), Error> {
        if self.registration.is_open() { Ok(()) } else { Err(tx.wait_for_registration(&self.registration)) }
    }

    /// Waits until the count is confirmed against the storage.
    ///
    /// # Errors
    ///
    /// [`Error::Schema`] if the stored count differs.
    pub async fn agreed(&self) -> Result<(), Error> {
        self.registration.wait().await
    }
}

/// Returns the group of a hash among `count` groups.
pub(crate) fn of(hash: u64, count: u32) -> u32 {
    // The remainder is smaller than a u32.
    u32::try_from(hash % u64::from(count.max(1))).unwrap_or_default()
}
