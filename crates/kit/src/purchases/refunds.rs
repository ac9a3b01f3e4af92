//! Takes refunded goods back, and returns them if the store reverses the refund. Spent goods never become a debt.

use std::collections::BTreeMap;

use linkstead::prelude::*;

use super::records::WHOLE;
use super::{Purchases, Status};
use crate::common::account;
use crate::economy::{Entry, Holder};
use crate::hooks::Action;
use crate::messages::{Goods, Purchase, PurchasedGoods};

impl Purchases {
    /// Applies a store's status of a transaction, unless it is outdated. The purchase may be redeemed only later.
    pub fn apply(&self, tx: &mut DbTx, store: &str, status: &Status) -> Result<()> {
        let key = self.key(store, &status.transaction)?;
        let sale = self.sales.get_or_default(tx, &key)?;
        let before = sale.refund;
        sale.refund = before.max(status.refund);
        let billionths = sale.refund.billionths;
        let purchase = sale.purchase.clone();

        #[cfg(feature = "analytics")]
        self.report_refund(tx, &key, before.billionths, billionths)?;
        match purchase {
            Some(mut purchase) if billionths != before.billionths && !purchase.account.is_empty() => {
                self.settle(tx, &mut purchase, billionths)
            }
            _ => Ok(()),
        }
    }

    /// Adjusts the player's goods to the refunded fraction, stores the purchase, and runs the hook.
    pub(super) fn settle(&self, tx: &mut DbTx, purchase: &mut Purchase, billionths: u64) -> Result<()> {
        let player = account(&purchase.account)?;
        purchase.is_refunded = billionths > 0;
        apportion(&mut purchase.goods, billionths);
        for goods in &mut purchase.goods {
            if goods.taken_back > goods.refunded {
                self.give_back(tx, &player, purchase.id, goods)?;
            } else if self.common.settings.purchases.take_back {
                self.take_back(tx, &player, purchase.id, goods)?;
            }
        }
        let key = self.key(&purchase.store, &purchase.transaction)?;
        self.sales.get_or_default(tx, &key)?.purchase = Some(purchase.clone());
        self.common.forced_action(tx, &player, Action::Refund { purchase })
    }

    fn take_back(&self, tx: &mut DbTx, player: &Account, id: u64, goods: &mut PurchasedGoods) -> Result<()> {
        let holder = Holder::player(player);
        let due = goods.refunded.min(goods.amount - goods.left_behind).saturating_sub(goods.taken_back);
        if self.held(tx, &holder, goods)? < due {
            self.trades.cancel_all(tx, player)?;
        }
        let amount = due.min(self.held(tx, &holder, goods)?);
        if amount > 0 {
            let taken = Goods::new(&goods.asset, amount).with_item(goods.item);
            self.ledger.write(tx, &Entry::new("refund", id).transfer(&holder, &sink(), [taken]))?;
            goods.taken_back += amount;
        }
        Ok(())
    }

    fn give_back(&self, tx: &mut DbTx, player: &Account, id: u64, goods: &mut PurchasedGoods) -> Result<()> {
        // The retention or an operator's reversal may have removed a unique item from the sink.
        if goods.item == 0 || self.held(tx, &sink(), goods)? > 0 {
            let returned = Goods::new(&goods.asset, goods.taken_back - goods.refunded).with_item(goods.item);
            let entry =
                Entry::new("refund reversed", id).transfer(&sink(), &Holder::player(player), [returned]);
            self.ledger.write(tx, &entry)?;
        }
        goods.taken_back = goods.refunded;
        Ok(())
    }

    pub(super) fn held(&self, tx: &mut DbTx, holder: &Holder, goods: &PurchasedGoods) -> Result<u64> {
        match goods.item {
            0 => self.ledger.balance(tx, holder, &goods.asset),
            item => Ok(self.ledger.item(tx, item)?.is_some_and(|(owner, _)| owner == *holder).into()),
        }
    }
}

/// Marks a fraction of each asset's total as refunded, rounded down. Each unique item is an element of its own.
fn apportion(goods: &mut [PurchasedGoods], billionths: u64) {
    let whole = u128::from(WHOLE);
    let mut due = BTreeMap::<String, u128>::new();
    for one in &*goods {
        *due.entry(one.asset.clone()).or_default() += u128::from(one.amount) * u128::from(billionths);
    }
    for one in goods {
        let rest = due.entry(one.asset.clone()).or_default();
        one.refunded = (*rest / whole).min(one.amount.into()) as u64;
        *rest -= u128::from(one.refunded) * whole;
    }
}

fn sink() -> Holder {
    Holder::sink("refunds")
}
