//! The client requests of loot.

use linkstead::prelude::*;

use super::{Loot, LootError};
use crate::messages::{BuyDraws, Drawn, LootOdds, LootTableId};

/// The module `Loot`.
pub struct LootRequests(pub(super) Loot);

#[module(id = 11266, name = "Loot", choice = "hash_account", movable, errors(LootError))]
impl LootRequests {
    /// Returns the player's odds for a loot table.
    #[handler]
    async fn odds(&self, tx: &mut Tx, request: LootTableId) -> Result<LootOdds> {
        let player = tx.account().clone();
        self.0.odds(tx, &player, &request.table)
    }

    /// Pays for draws from a loot table, and grants the drops.
    #[handler(once = "request_id")]
    async fn buy(&self, tx: &mut Tx, request: BuyDraws) -> Result<Drawn> {
        let player = tx.account().clone();
        self.0.buy(tx, &player, &request)
    }

    /// A draw must not create the seed, because its failure would discard the seed with the result.
    #[on_start]
    async fn commit_seed(&self, _cx: &Cx) -> Result<()> {
        self.0.common.db.transact(|tx| self.0.create_seed(tx)).await
    }
}
