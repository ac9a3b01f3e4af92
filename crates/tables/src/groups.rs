//! Things that are divided into groups, so that what is done to one group never waits for what is done to another.
//!
//! How many groups there are stands at the storage, beside what its tables look like: set by whoever comes first, and refused
//! to whoever comes with another count, since he would look for everything in the wrong place.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;

use crate::db::{Db, OpenError};
use crate::error::Error;
use crate::rank;
use crate::schema::Grouping;
use crate::schema::standing::Standing;
use crate::tx::Tx;

/// Into how many groups something is divided. A clone is the same.
#[derive(Debug, Clone)]
pub struct Groups {
    count: u32,
    standing: Arc<Standing>,
}

impl Groups {
    /// How many there are.
    pub fn count(&self) -> u32 {
        self.count
    }

    /// The group of whatever has this hash, from 0 on.
    pub fn of(&self, hash: u64) -> u32 {
        of(hash, self.count)
    }

    /// A transaction that needs the count to be the storage's asks this first: it waits until that is known.
    ///
    /// Errors: to be given on with `?`; [`Error::Schema`] when the storage has another count.
    pub fn check(&self, tx: &mut Tx) -> Result<(), Error> {
        if self.standing.is_open() { Ok(()) } else { Err(self.standing.hold(tx)) }
    }

    /// Waits until it is known that the storage has this count.
    ///
    /// Errors: [`Error::Schema`], when it has another one.
    pub async fn agreed(&self) -> Result<(), Error> {
        self.standing.wait().await
    }
}

/// What a database has divided into groups.
#[derive(Default)]
pub(crate) struct Divided {
    groups: Mutex<BTreeMap<String, Groups>>,
    /// Once there is a leaderboard.
    pub ranks: OnceLock<rank::Tables>,
}

/// The group of a hash, of so many.
pub(crate) fn of(hash: u64, count: u32) -> u32 {
    // The remainder is smaller than a u32.
    u32::try_from(hash % u64::from(count.max(1))).unwrap_or_default()
}

impl Db {
    /// What has this name is divided into so many groups: for everybody who uses the storage, from the first time on that
    /// anybody says so. [`registered`](Self::registered) waits until the storage agrees, and fails if it does not; `linkstead
    /// regroup` is the way to another count.
    ///
    /// Errors: [`OpenError::Groups`].
    pub fn groups(&self, name: &str, count: u32) -> Result<Groups, OpenError> {
        let bad = |what| OpenError::Groups { name: name.to_owned(), what };
        let grouping = Grouping::new(name, count).map_err(bad)?;
        let mut known = self.divided().0.groups.lock();
        match known.get(name) {
            Some(groups) if groups.count == count => Ok(groups.clone()),
            Some(_) => Err(bad("it has another number of groups in this same process")),
            None => {
                let groups = Groups { count, standing: self.registrar().groups(grouping) };
                known.insert(name.to_owned(), groups.clone());
                Ok(groups)
            }
        }
    }
}
