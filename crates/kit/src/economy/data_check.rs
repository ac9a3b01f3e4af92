//! Refuses a data version whose catalog would strand goods. It does not check the stores' products, which a catalog
//! cannot list.

use std::ops::Bound;

use linkstead::prelude::*;

use super::{AssetKind, Ledger};
use crate::messages::Goods;

/// The assets that one transaction checks.
const PAGE_ASSETS: usize = 1_000;
/// Offers may differ by player, so the check reads those of an account without records.
const SAMPLE_ACCOUNT: &str = "kit-data-check";

impl Ledger {
    /// Checks publications until the result is dropped.
    pub(super) fn check_publications(&self, setup: &Setup) -> Result<Box<dyn Send + Sync>> {
        let ledger = self.clone();
        setup.check_publications(move || ledger.clone().catalog_problems())
    }

    /// An asset is accepted by its first entry, or by the check of a letter or a season, so this covers all three.
    async fn catalog_problems(self) -> Result<Vec<String>> {
        let mut problems = self.common.db.transact(|tx| self.offer_problems(tx)).await?;
        let mut start = Bound::Unbounded;
        loop {
            let accepted = self.assets.scan((start, Bound::Unbounded), PAGE_ASSETS).await?;
            let Some((last, _)) = accepted.last() else { return Ok(problems) };
            start = Bound::Excluded(last.clone());

            let check = self.common.db.transact(|tx| {
                tx.each(&accepted, |tx, (name, it)| self.asset_problem(tx, name, it.is_unique))
            });
            problems.extend(check.await?.into_iter().flatten());
        }
    }

    fn offer_problems(&self, tx: &mut DbTx) -> Result<Vec<String>> {
        let player = crate::common::account(SAMPLE_ACCOUNT)?;
        // The game's catalog may store a player's offers.
        let savepoint = tx.savepoint();
        let offers = self.catalog.offers(tx, &player);
        tx.rollback(savepoint);
        let offers = match offers {
            // This catalog has offers only for real players.
            Err(Error::Game { .. }) => Vec::new(),
            offers => offers?,
        };

        let problems = tx.each(&offers, |tx, offer| -> Result<Vec<String>> {
            let mut problems = Vec::new();
            for (at, goods @ Goods { asset, .. }) in offer.goods.iter().chain(&offer.price).enumerate() {
                let is_price = at >= offer.goods.len();
                if self.kind_of(tx, asset)?.is_none() && (is_price || self.payer_of(tx, goods)?.is_none()) {
                    problems
                        .push(format!("the offer {:.64?} names {asset:.64?}, which is no asset", offer.id));
                }
            }
            Ok(problems)
        });
        Ok(problems?.concat())
    }

    fn asset_problem(&self, tx: &mut DbTx, name: &str, is_unique: bool) -> Result<Option<String>> {
        Ok(match self.kind_of(tx, name)? {
            None => Some(format!(
                "the asset {name:?} is deleted, but players, letters or seasons may have it, so keep its row"
            )),
            Some(kind) if (kind == AssetKind::Unique) != is_unique => {
                Some(format!("the asset {name:?} changes its kind, so give the new kind a new name"))
            }
            Some(_) => None,
        })
    }
}
