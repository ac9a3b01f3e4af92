//! The client requests of purchases.

use linkstead::prelude::*;

use super::{PurchaseError, Purchases};
use crate::messages::{AccountToken, Empty, Paging, PurchasePage, Receipt, Redeemed};

/// The module `Purchases`.
pub struct PurchaseRequests(pub(crate) Purchases);

#[module(id = 11263, name = "Purchases", choice = "hash_account", movable, errors(PurchaseError))]
impl PurchaseRequests {
    /// Returns the token that ties a purchase in a store to this account.
    #[handler]
    async fn account_token(&self, tx: &mut Tx, _request: Empty) -> Result<AccountToken> {
        let player = tx.account().clone();
        Ok(AccountToken { token: self.0.register_buyer(tx, &player)? })
    }

    /// Safe to repeat: a receipt grants its goods once.
    #[handler]
    async fn redeem(&self, cx: &Cx, receipt: Receipt) -> Result<Redeemed> {
        let verified = self.0.verify(receipt).await?.with_client_version(cx.app_version());
        self.0.common.db.transact(|tx| self.0.grant(tx, cx.account(), &verified)).await
    }

    /// A page of the player's purchases.
    #[view]
    fn list(&self, tx: &mut DbTx, player: &Subscriber, page: Paging) -> Result<PurchasePage> {
        self.0.list(tx, player.account(), &page)
    }
}
