//! Reports purchases and refunds to the part `analytics`.

use linkstead::prelude::*;
use serde_json::json;

use super::records::{Charge, SaleKey, WHOLE};
use super::{Payment, Purchases};
use crate::analytics::counts::add_money;
use crate::economy::Price;
use crate::messages::Purchase;

const PURCHASE: &str = "kit.purchase";

impl Purchases {
    /// Stores the price of a new purchase, and reports it with any refund that has arrived before the receipt.
    pub(super) fn report_purchase(
        &self,
        tx: &mut DbTx,
        purchase: &Purchase,
        payment: &Payment,
    ) -> Result<()> {
        if self.analytics.is_none() {
            return Ok(());
        }

        let product = self.ledger.catalog.product(tx, &purchase.store, &purchase.product)?;
        let listed = product.and_then(|product| product.price);
        let listed =
            listed.map(|it| Price { micros: it.micros.saturating_mul(purchase.quantity.into()), ..it });
        let price = payment.price.clone().into_iter().chain(listed).find(Price::has_currency_code);
        let Price { currency, micros } = price.unwrap_or_else(|| Price::new("", 0));

        let key = self.key(&purchase.store, &purchase.transaction)?;
        let sale = self.sales.get_or_default(tx, &key)?;
        let refunded = sale.refund.billionths;
        sale.charge =
            Some(Charge { currency, micros, is_sandbox: purchase.is_sandbox, at_ms: purchase.granted_ms });
        self.report(tx, &key, PURCHASE, WHOLE, 0)?;
        self.report_refund(tx, &key, 0, refunded)
    }

    /// Reports a change of the refunded billionths.
    pub(super) fn report_refund(&self, tx: &mut DbTx, key: &SaleKey, before: u64, after: u64) -> Result<()> {
        if before == after { Ok(()) } else { self.report(tx, key, "kit.refund", before, after) }
    }

    /// `before` and `after` are the billionths of the price that the buyer has.
    fn report(&self, tx: &mut DbTx, key: &SaleKey, event: &str, before: u64, after: u64) -> Result<()> {
        let Some(analytics) = &self.analytics else { return Ok(()) };
        let sale = self.sales.get(tx, key)?.unwrap_or_default();
        // A purchase that was never counted has no charge.
        let (Some(purchase), Some(charge)) = (&sale.purchase, &sale.charge) else { return Ok(()) };

        let share = |billionths| u128::from(charge.micros) * u128::from(billionths) / u128::from(WHOLE);
        let share = |billionths: u64| i64::try_from(share(billionths)).unwrap_or(i64::MAX);
        let micros = share(before) - share(after);
        let currency = Some(&charge.currency).filter(|code| !code.is_empty());
        let player = Account::new(&purchase.account).ok();
        analytics.count(tx, player.as_ref(), charge.at_ms, |counts| match currency {
            Some(currency) if charge.is_sandbox => add_money(&mut counts.sandbox_revenue, currency, micros),
            Some(currency) => add_money(&mut counts.revenue, currency, micros),
            None => counts.unpriced += u64::from(event == PURCHASE),
        })?;

        let Some(player) = player else { return Ok(()) };
        let properties = json!({
            "purchase": purchase.id,
            "store": purchase.store,
            "product": purchase.product,
            "quantity": purchase.quantity,
            "is_sandbox": charge.is_sandbox,
            "currency": currency,
            "micros": micros,
        });
        analytics.record(tx, &player, event, properties.to_string())
    }
}
