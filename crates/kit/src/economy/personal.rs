//! The export and the erasure of a player's goods. Postings stay, so that the ledger still balances.

use std::sync::Arc;

use linkstead::prelude::*;
use serde_json::{Value, json};

use super::{Entry, Holder, Ledger, Shop, Trades};
use crate::common::PlayerData;
use crate::common::paging::all;
use crate::common::part::ReadPage;
use crate::messages::Paging;

#[derive(Clone)]
pub(crate) struct Economy {
    pub ledger: Ledger,
    pub shop: Shop,
    pub trades: Trades,
}

impl Economy {
    pub fn open(setup: &Setup) -> Result<Self> {
        Ok(Self { ledger: Ledger::open(setup)?, shop: Shop::open(setup)?, trades: Trades::open(setup)? })
    }

    /// Returns a page of the player's stored changes, and the next cursor.
    pub fn export_history(
        &self,
        tx: &mut DbTx,
        account: &Account,
        after: &str,
    ) -> Result<(Vec<Value>, String)> {
        let paging =
            Paging::default().with_after(after).with_count(self.ledger.common.settings.page_max as u32);
        let page = self.ledger.history(tx, &Holder::player(account), &paging)?;
        Ok((page.changes.iter().map(|change| json!(change)).collect(), page.next))
    }
}

impl PlayerData for Economy {
    fn export(&self, tx: &mut DbTx, account: &Account) -> Result<Value> {
        let holder = Holder::player(account);
        Ok(json!({
            "balances": all(|page| self.ledger.balances(tx, &holder, page).map(|it| (it.goods, it.next)))?,
            "items": all(|page| self.ledger.items(tx, &holder, page).map(|it| (it.goods, it.next)))?,
            "trades": all(|page| self.trades.list(tx, account, page).map(|it| (it.trades, it.next)))?,
        }))
    }

    fn lists(self: Arc<Self>) -> Vec<(&'static str, ReadPage)> {
        vec![("history", Box::new(move |tx, account, after| self.export_history(tx, account, after)))]
    }

    fn erase(&self, tx: &mut DbTx, account: &Account) -> Result<bool> {
        let holder = Holder::player(account);
        let page = Paging::default();
        if let Some(trade) = self.trades.list(tx, account, &page)?.trades.first() {
            return self.trades.cancel(tx, account, trade.id).map(|()| false);
        }
        let mut goods = self.ledger.items(tx, &holder, &page)?.goods;
        goods.iter().try_for_each(|it| self.ledger.set_item_data(tx, &holder, it.item, ""))?;
        if goods.is_empty() {
            goods = self.ledger.balances(tx, &holder, &page)?.goods;
        }
        if goods.is_empty() {
            return Ok(self.shop.purchases.clear(tx, account).map(|()| true)?);
        }
        self.ledger
            .write(tx, &Entry::new("erasure", "").transfer(&holder, &Holder::sink("erasure"), goods))?;
        Ok(false)
    }
}
