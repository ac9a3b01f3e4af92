//! Setup of data migrations.

use tables::{Key, Record, Table};

use crate::runtime::building::setup::Setup;
use crate::shared::error::Result;

impl Setup {
    /// Declares a migration, which runs `change` once on each record of the table, beside live traffic. See
    /// [`Db::migration`](crate::transactions::Db::migration).
    ///
    /// ```
    /// # use linkstead::prelude::*;
    /// # #[derive(Clone, PartialEq, prost::Message, Record)]
    /// # #[record(table = "hero", id = 1, key = u64)]
    /// # pub struct Hero { #[prost(uint32, tag = "1")] pub level: u32 }
    /// fn declare(setup: &Setup, heroes: &Table<u64, Hero>) -> Result<()> {
    ///     setup.migration(heroes, 1, |_tx, _key, hero| {
    ///         hero.level = hero.level.min(60);
    ///         Ok(())
    ///     })
    /// }
    /// ```
    ///
    /// # Errors
    ///
    /// Fails for a memory-only table, or unless the table's migrations are declared in ascending order.
    pub fn migration<K: Key, V: Record<Key = K>>(
        &self,
        table: &Table<K, V>,
        number: u32,
        change: impl Fn(&mut tables::Tx, &K, &mut V) -> Result<()> + Send + Sync + 'static,
    ) -> Result<()> {
        Ok(self.db()?.migration(table, number, change)?)
    }

    /// Like [`migration`](Self::migration), but it also waits for `linkstead record migrate`, which leaves time for
    /// a dry run.
    ///
    /// # Errors
    ///
    /// As for `migration`.
    pub fn manual_migration<K: Key, V: Record<Key = K>>(
        &self,
        table: &Table<K, V>,
        number: u32,
        change: impl Fn(&mut tables::Tx, &K, &mut V) -> Result<()> + Send + Sync + 'static,
    ) -> Result<()> {
        Ok(self.db()?.manual_migration(table, number, change)?)
    }
}
