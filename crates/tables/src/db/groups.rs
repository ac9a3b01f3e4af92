//! The methods of [`Db`] that open partitionings and leaderboards.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use node::lock::Mutex;

use super::{Db, Shared};
use crate::error::OpenError;
use crate::groups::Groups;
use crate::key::Key;
use crate::lock_order;
use crate::rank::{self, Leaderboard, LeaderboardConfig};
use crate::schema::Grouping;

/// The partitionings of a database.
#[derive(Default)]
pub(super) struct Partitionings {
    groups: Mutex<BTreeMap<String, Groups>, { lock_order::DECLARATIONS }>,
    /// The leaderboard tables, opened with the first leaderboard.
    ranks: OnceLock<rank::Tables>,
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
        let mut known = self.shared.partitionings.groups.lock();
        match known.get(name) {
            Some(groups) if groups.count() == count => Ok(groups.clone()),
            Some(_) => Err(bad("this process already declared it with a different group count")),
            None => {
                let groups = Groups::new(count, self.shared.registrar.groups(grouping));
                known.insert(name.to_owned(), groups.clone());
                Ok(groups)
            }
        }
    }

    /// Opens a leaderboard in the period `total`. Handles opened separately under one name need the same
    /// `groups` and have separate caches.
    ///
    /// # Errors
    ///
    /// [`OpenError::Leaderboard`], [`OpenError::Groups`].
    pub fn leaderboard<K: Key>(
        &self,
        name: &str,
        config: LeaderboardConfig,
    ) -> Result<Leaderboard<K>, OpenError> {
        let bad = |what| OpenError::Leaderboard { name: name.to_owned(), what };
        let rules = config.rules().map_err(bad)?;
        let groups = self.groups(name, config.groups)?;
        Ok(Leaderboard::new(name, config, rules, groups, self.rank_tables(), self.cache_handle().clone()))
    }

    fn rank_tables(&self) -> rank::Tables {
        let Shared { registrar, delayed, partitionings, .. } = &*self.shared;
        let new = || rank::Tables {
            groups: registrar.table().with_removals(delayed.clone()),
            scores: registrar.table().with_removals(delayed.clone()),
        };
        partitionings.ranks.get_or_init(new).clone()
    }
}
