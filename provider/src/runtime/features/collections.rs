//! Setup of large collections.

use tables::collections::{OrderedMap, Queue};
use tables::{Key, Record};

use super::leaderboard::refused;
use crate::runtime::building::setup::Setup;
use crate::shared::error::Result;

impl Setup {
    /// Opens the ordered maps of an entry type, whose key is `(owner, key)`. Modules that use the same entry
    /// type share them.
    ///
    /// ```
    /// use linkstead::collections::OrderedMap;
    /// use linkstead::prelude::*;
    ///
    /// #[derive(Clone, PartialEq, prost::Message, Record)]
    /// #[record(table = "member", id = 401, key = (u64, Account))]
    /// pub struct Member { #[prost(uint32, tag = "1")] pub rank: u32 }
    ///
    /// fn members(setup: &Setup) -> Result<OrderedMap<u64, Account, Member>> {
    ///     setup.ordered_map()
    /// }
    /// ```
    ///
    /// # Errors
    ///
    /// Fails if the storage cannot be opened, or if a table or another collection has the same id.
    pub fn ordered_map<O: Key, K: Key, V: Record<Key = (O, K)>>(&self) -> Result<OrderedMap<O, K, V>> {
        self.db()?.ordered_map().map_err(refused)
    }

    /// Opens the queues of an entry type, whose key is `(owner, u64)`.
    ///
    /// # Errors
    ///
    /// As for [`ordered_map`](Self::ordered_map).
    pub fn queue<O: Key, V: Record<Key = (O, u64)>>(&self) -> Result<Queue<O, V>> {
        self.db()?.queue().map_err(refused)
    }
}
