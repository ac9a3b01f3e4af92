//! Moves a non-consumable between accounts. Only the goods that its account still has move, so a restore never adds any.

use std::collections::BTreeMap;

use linkstead::collections::RANGE_ENTRIES_MAX;
use linkstead::prelude::*;

use super::records::{Charge, Sale, SaleKey};
use super::{PurchaseError, Purchases, Verified, source};
use crate::common::error::{KitError, ensure};
use crate::common::{DAY_MS, account, now_ms};
use crate::economy::{Entry, Holder, LedgerError, Product};
use crate::hooks::Action;
use crate::messages::{Goods, Purchase, PurchasedGoods};

impl Purchases {
    /// Moves a non-consumable to a player without a receipt, whatever the settings are. `product` is needed only for a
    /// purchase that release 0.1.2 has erased.
    ///
    /// # Errors
    ///
    /// `NOT_FOUND`, `NOT_RESTORABLE`, `REFUNDED`, or `PLAYER_BANNED` for either account.
    pub fn restore(
        &self,
        tx: &mut DbTx,
        player: &Account,
        store: &str,
        transaction: &str,
        product: &str,
    ) -> Result<Purchase> {
        let mut purchase = self.find(tx, store, transaction)?.ok_or(LedgerError::NotFound)?;
        if purchase.account == player.as_str() {
            return Ok(purchase);
        }
        if purchase.product.is_empty() {
            purchase = purchase.with_product(product).with_quantity(1);
            purchase.is_sandbox = transaction.starts_with("sandbox/");
        }
        self.move_to(tx, player, purchase)
    }

    /// Returns whether a receipt asks for a restore that the game allows.
    pub(super) fn may_restore(
        &self,
        tx: &mut DbTx,
        Verified { receipt, payment, .. }: &Verified,
    ) -> Result<bool> {
        let is_wanted = receipt.restore && self.common.settings.purchases.restore;
        Ok(is_wanted && self.non_consumable(tx, &receipt.store, &payment.product)?.is_some())
    }

    /// Restores at a player's request.
    pub(super) fn restore_receipt(
        &self,
        tx: &mut DbTx,
        player: &Account,
        verified: &Verified,
        mut purchase: Purchase,
    ) -> Result<Purchase> {
        self.check_sandbox(tx, player, verified)?;
        // Release 0.1.2 has erased it, and kept no record of the goods that were spent or passed on.
        ensure(!purchase.product.is_empty(), PurchaseError::NotRestorable)?;

        let now = now_ms(tx);
        if let Some(erased) = self.sales.get_or_default(tx, &key_of(&purchase))?.banned_account.clone() {
            ensure(self.profiles.ban(tx, &account(&erased)?)?.is_none(), KitError::PlayerBanned)?;
        }
        let sale = self.sales.get_or_default(tx, &key_of(&purchase))?;
        ensure(sale.refund.billionths == 0, PurchaseError::Refunded)?;
        sale.restored_ms.retain(|at| now < at + DAY_MS);
        let restores_max = self.common.settings.purchases.restores_per_day;
        ensure(sale.restored_ms.len() < restores_max, PurchaseError::TooManyRestores)?;
        sale.restored_ms.push(now);

        if purchase.account.is_empty() {
            let payment = &verified.payment;
            purchase = purchase.with_product(&payment.product).with_quantity(payment.quantity);
            purchase = purchase.with_is_sandbox(payment.is_sandbox).with_paid_ms(payment.paid_ms);
        }
        self.move_to(tx, player, purchase)
    }

    /// Removes the links to the player and the ledger. A non-consumable keeps what a restore needs.
    pub(super) fn anonymize(&self, tx: &mut DbTx, player: &Account, purchase: &Purchase) -> Result<()> {
        let mut erased =
            Purchase::default().with_store(&purchase.store).with_transaction(&purchase.transaction);
        let mut missing = Vec::new();
        let mut banned_account = None;
        // A product that is off sale now may return as a non-consumable.
        let product = self.ledger.catalog.product(tx, &purchase.store, &purchase.product)?;
        if product.is_none_or(|product| !product.is_consumable) {
            erased = erased.with_product(&purchase.product).with_quantity(purchase.quantity);
            erased.is_sandbox = purchase.is_sandbox;
            missing = self.surrender(tx, player, purchase)?;
            banned_account = self.profiles.ban(tx, player)?.map(|_| player.to_string());
        }

        let sale = self.sales.get_or_default(tx, &key_of(purchase))?;
        *sale = Sale {
            purchase: Some(erased),
            refund: sale.refund,
            restored_ms: std::mem::take(&mut sale.restored_ms),
            missing,
            banned_account,
            charge: sale.charge.take().map(Charge::without_buyer),
            ..Sale::default()
        };
        Ok(())
    }

    /// Finds a sale that the player has held before. Listing it again would let restores back and forth grow the list,
    /// whose length segments take as the number of purchases.
    fn earlier_position(&self, tx: &mut DbTx, player: &Account, key: &SaleKey) -> Result<Option<u64>> {
        let mut after = None;
        loop {
            let page = self.by_player.page(tx, player, after.as_ref(), RANGE_ENTRIES_MAX)?;
            let found = page.entries.iter().find(|(_, listed)| listed.key() == *key);
            if found.is_some() || page.next.is_none() {
                return Ok(found.map(|(position, _)| *position));
            }
            after = page.next;
        }
    }

    fn move_to(&self, tx: &mut DbTx, player: &Account, mut purchase: Purchase) -> Result<Purchase> {
        let key = key_of(&purchase);
        let sale = self.sales.get_or_default(tx, &key)?.clone();
        let product = self.non_consumable(tx, &purchase.store, &purchase.product)?;
        let product = product.ok_or(PurchaseError::NotRestorable)?;
        ensure(sale.refund.billionths == 0, PurchaseError::Refunded)?;
        self.profiles.require(tx, player)?;
        self.profiles.require_not_banned(tx, player)?;

        let other = if purchase.account.is_empty() { None } else { Some(account(&purchase.account)?) };
        match &other {
            Some(other) => self.hand_over(tx, other, player, &mut purchase)?,
            None => self.grant_again(tx, player, &mut purchase, product, sale.missing.clone())?,
        }

        purchase.account = player.to_string();
        let position = match self.earlier_position(tx, player, &key)? {
            Some(position) => position,
            None => self.list_under(tx, player, &key)?,
        };
        let restored = Sale {
            purchase: Some(purchase.clone()),
            position: Some(position),
            refund: sale.refund,
            restored_ms: sale.restored_ms,
            charge: sale.charge.map(Charge::without_buyer),
            ..Sale::default()
        };
        self.sales.put(tx, &key, restored)?;
        self.common.action(
            tx,
            player,
            Action::RestorePurchase { purchase: &purchase, other: other.as_ref() },
        )?;
        Ok(purchase)
    }

    fn hand_over(&self, tx: &mut DbTx, from: &Account, to: &Account, purchase: &mut Purchase) -> Result<()> {
        self.profiles.require_not_banned(tx, from)?;
        let amounts = self.remaining(tx, from, &purchase.goods)?;
        let mut moved = Vec::new();
        for (goods, amount) in purchase.goods.iter_mut().zip(amounts) {
            goods.left_behind = goods.amount - amount;
            moved.extend((amount > 0).then(|| Goods::new(&goods.asset, amount).with_item(goods.item)));
        }

        if !moved.is_empty() {
            let entry = Entry::new("purchase restored", purchase.id);
            self.ledger.post(tx, &entry.transfer(&Holder::player(from), &Holder::player(to), moved))?;
        }
        Ok(())
    }

    /// Grants the product of an erased purchase, except for its `missing` part.
    fn grant_again(
        &self,
        tx: &mut DbTx,
        player: &Account,
        purchase: &mut Purchase,
        product: Product,
        mut missing: Vec<Goods>,
    ) -> Result<()> {
        let mut due = product.times(purchase.quantity);
        let mut left_behind = Vec::new();
        for goods in &mut due {
            for lost in missing.iter_mut().filter(|lost| lost.asset == goods.asset) {
                let amount = lost.amount.min(goods.amount);
                lost.amount -= amount;
                goods.amount -= amount;
                let part = PurchasedGoods::default().with_asset(&goods.asset).with_amount(amount);
                left_behind.extend((amount > 0).then(|| part.with_left_behind(amount)));
            }
        }
        due.retain(|goods| goods.amount > 0);

        purchase.id = self.ids.next(tx)?;
        purchase.granted_ms = now_ms(tx);
        if !due.is_empty() {
            let origin = source(&purchase.store, purchase.is_sandbox);
            purchase.goods = self.post_goods(tx, &origin, player, purchase.id, due)?;
        }
        purchase.goods.extend(left_behind);
        Ok(())
    }

    /// Takes the countable goods of an erased player's purchase, so that no other purchase counts them too. Returns the
    /// goods that the player no longer had.
    fn surrender(&self, tx: &mut DbTx, player: &Account, purchase: &Purchase) -> Result<Vec<Goods>> {
        let amounts = self.remaining(tx, player, &purchase.goods)?;
        let mut taken = Vec::new();
        let mut missing = Vec::new();
        for (goods, amount) in purchase.goods.iter().zip(amounts) {
            // The store may still reverse the refund of the part that was taken back.
            let lost = goods.amount - goods.taken_back - amount;
            missing.extend((lost > 0).then(|| Goods::new(&goods.asset, lost)));
            taken.extend((amount > 0 && goods.item == 0).then(|| Goods::new(&goods.asset, amount)));
        }

        if !taken.is_empty() {
            let entry = Entry::new("erasure", "");
            self.ledger
                .write(tx, &entry.transfer(&Holder::player(player), &Holder::sink("erasure"), taken))?;
        }
        Ok(missing)
    }

    /// Returns how much of each of the goods the player still has. It cancels the player's trades if any is short.
    fn remaining(&self, tx: &mut DbTx, player: &Account, goods: &[PurchasedGoods]) -> Result<Vec<u64>> {
        let holder = Holder::player(player);
        let mut counted = BTreeMap::<_, u64>::new();
        let mut amounts = Vec::new();
        for one in goods {
            let before = counted.entry((&one.asset, one.item)).or_default();
            let due = one.amount - one.left_behind - one.taken_back;
            if self.held(tx, &holder, one)? - *before < due {
                self.trades.cancel_all(tx, player)?;
            }
            let amount = due.min(self.held(tx, &holder, one)? - *before);
            *before += amount;
            amounts.push(amount);
        }
        Ok(amounts)
    }

    fn non_consumable(&self, tx: &mut DbTx, store: &str, product: &str) -> Result<Option<Product>> {
        Ok(self.ledger.catalog.product(tx, store, product)?.filter(|product| !product.is_consumable))
    }
}

fn key_of(purchase: &Purchase) -> SaleKey {
    (purchase.store.clone(), purchase.transaction.clone())
}
