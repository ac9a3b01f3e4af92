//! Shows store purchases to operators, restores them, and applies a refund whose notification was lost.

use linkstead::prelude::*;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Purchases, Status};
use crate::common::{account, now_ms};
use crate::economy::LedgerError;
use crate::messages::Paging;

pub(super) struct PurchaseSupport(Purchases);

#[derive(Deserialize, JsonSchema)]
struct List {
    /// The buyer's account ID.
    account: String,
    /// The `next` of the previous page.
    #[serde(default)]
    page_token: String,
}

#[derive(Deserialize, JsonSchema)]
struct Sale {
    /// The name under which the game has added the store.
    store: String,
    /// The store's transaction or order ID.
    transaction: String,
}

#[derive(Deserialize, JsonSchema)]
struct Restore {
    /// The name under which the game has added the store.
    store: String,
    /// The store's transaction or order ID.
    transaction: String,
    /// The account ID of the new holder.
    account: String,
    /// The product's ID. Only a purchase that release 0.1.2 has erased needs it.
    #[serde(default)]
    product: String,
}

impl PurchaseSupport {
    pub fn open(setup: &Setup) -> Result<Self> {
        Purchases::open(setup).map(Self)
    }
}

#[module(id = 11296, name = "PurchaseSupport", movable)]
impl PurchaseSupport {
    /// Lists a player's store purchases, newest first.
    #[gm_function(id = "economy.purchase.list", risk = "read")]
    async fn list(&self, tx: &mut Tx, list: List) -> Result<Value> {
        Ok(json!(self.0.list(
            tx,
            &account(&list.account)?,
            &Paging::default().with_after(list.page_token)
        )?))
    }

    /// Finds the purchase and the account of a store's transaction.
    #[gm_function(id = "economy.purchase.find", risk = "read")]
    async fn find(&self, tx: &mut Tx, sale: Sale) -> Result<Value> {
        Ok(json!(self.0.find(tx, sale.store.trim(), sale.transaction.trim())?))
    }

    /// Moves a non-consumable to a player, from another or an erased account.
    #[gm_function(id = "economy.purchase.restore", risk = "danger")]
    async fn restore(&self, tx: &mut Tx, restore: Restore) -> Result<Value> {
        let Restore { store, transaction, product, .. } = &restore;
        let player = account(&restore.account)?;
        Ok(json!(self.0.restore(tx, &player, store.trim(), transaction.trim(), product.trim())?))
    }

    /// Treats a purchase as wholly refunded. It moves no money at the store.
    #[gm_function(id = "economy.purchase.revoke", risk = "danger")]
    async fn revoke(&self, tx: &mut Tx, sale: Sale) -> Result<Value> {
        let status = Status::new(sale.transaction.trim()).refunded(1, 1).as_of(now_ms(tx));
        self.0.apply(tx, sale.store.trim(), &status)?;
        Ok(json!(self.0.find(tx, sale.store.trim(), sale.transaction.trim())?.ok_or(LedgerError::NotFound)?))
    }
}
