//! Hash partitioning into a fixed number of groups, so that operations on different groups never contend.
//!
//! The group count is stored with the schema. The first provider sets it. A provider with a different count
//! is rejected, since it would look for every key in the wrong group.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;

use crate::db::{Db, OpenError};
use crate::error::Error;
use crate::rank;
use crate::schema::Grouping;
use crate::schema::registration::Registration;
use crate::tx::Tx;

/// A hash partitioning with a fixed group count. Clones share the same state.
#[derive(Debug, Clone)]
pub struct Groups {
    count: u32,
    registration: Arc<Registration>,
}

impl Groups {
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
        if self.registration.is_open() { Ok(()) } else { Err(self.registration.hold(tx)) }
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

/// The partitionings of a database.
#[derive(Default)]
pub(crate) struct Partitionings {
    groups: Mutex<BTreeMap<String, Groups>>,
    /// The leaderboard tables, opened with the first leaderboard.
    pub ranks: OnceLock<rank::Tables>,
}

/// Returns the group of a hash among `count` groups.
pub(crate) fn of(hash: u64, count: u32) -> u32 {
    // The remainder is smaller than a u32.
    u32::try_from(hash % u64::from(count.max(1))).unwrap_or_default()
}

impl Db {
    /// Declares that `name` is partitioned into `count` groups. The first declaration fixes the count for all
    /// users of the storage. [`registered`](Self::registered) fails if the stored count differs; `linkstead
    /// regroup` changes it.
    ///
    /// # Errors
    ///
    /// [`OpenError::Groups`].
    pub fn groups(&self, name: &str, count: u32) -> Result<Groups, OpenError> {
        let bad = |what| OpenError::Groups { name: name.to_owned(), what };
        let grouping = Grouping::new(name, count).map_err(bad)?;
        let mut known = self.divided().0.groups.lock();
        match known.get(name) {
            Some(groups) if groups.count == count => Ok(groups.clone()),
            Some(_) => Err(bad("this process already declared it with a different group count")),
            None => {
                let groups = Groups { count, registration: self.registrar().groups(grouping) };
                known.insert(name.to_owned(), groups.clone());
                Ok(groups)
            }
        }
    }
}
