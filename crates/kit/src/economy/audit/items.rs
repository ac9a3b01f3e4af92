//! Checks inventories against the unique items, in both directions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use linkstead::prelude::*;

use super::batch::Amounts;
use crate::economy::records::Item;
use crate::economy::{AssetKind, Holder, Ledger};

/// The ids in an inventory, each with the item of that id.
pub(super) type Listed = Vec<(u64, Option<Arc<Item>>)>;

impl Ledger {
    /// Returns the stored ids of a holder's items, or `None` if they must be read in a transaction.
    pub(super) async fn scan_inventory(&self, holder: &str) -> Result<Option<BTreeSet<u64>>> {
        let owner = holder.to_owned();
        let found = self.inventories.scan_owners(owner.clone()..=owner, 1).await?.pop();
        let entries = found.map_or(Some(Vec::new()), |(_, entries)| entries);
        Ok(entries.map(|entries| entries.into_iter().map(|(id, _)| id).collect()))
    }

    /// Like [`scan_inventory`](Self::scan_inventory), with the items.
    pub(super) async fn scan_listed(&self, holder: &str) -> Result<Option<Listed>> {
        let Some(ids) = self.scan_inventory(holder).await? else { return Ok(None) };
        let mut listed = Listed::new();
        for id in ids {
            listed.push((id, self.items.scan(id..=id, 1).await?.pop().map(|(_, item)| item)));
        }
        Ok(Some(listed))
    }

    /// Returns the first mismatch between an inventory, its items and the balances. It reads only the catalog.
    pub(super) fn check_inventory(
        &self,
        tx: &mut DbTx,
        holder: &str,
        listed: &Listed,
        balances: &Amounts,
    ) -> Result<Option<String>> {
        let mut counts = Amounts::new();
        for (id, item) in listed {
            let Some(item) = item.as_ref().filter(|item| item.owner.holder == holder) else {
                return Ok(Some(format!("the inventory lists item {id}, which this holder does not own")));
            };
            *counts.entry(item.asset.clone()).or_default() += 1;
        }
        if !Holder(holder.to_owned()).is_external() {
            for asset in balances.keys() {
                if self.kind_of(tx, asset)? == Some(AssetKind::Unique) {
                    counts.entry(asset.clone()).or_default();
                }
            }
        }

        let wrong = counts.iter().find(|(asset, count)| balances.get(*asset) != Some(count));
        Ok(wrong
            .map(|(asset, count)| format!("the inventory has {count} of {asset}, which is not its balance")))
    }

    /// Returns the items that their owners do not list. The books' checks show that no other holder lists an item.
    pub(super) async fn find_unlisted(&self, items: &[(u64, Arc<Item>)]) -> Result<Vec<(u64, Holder)>> {
        let mut by_owner = BTreeMap::<Holder, Vec<u64>>::new();
        for (id, item) in items {
            by_owner.entry(Holder(item.owner.holder.clone())).or_default().push(*id);
        }

        let mut unlisted = Vec::new();
        for (owner, ids) in by_owner.into_iter().filter(|(owner, _)| !owner.is_external()) {
            let listed = self.scan_inventory(&owner.0).await?.unwrap_or_default();
            for id in ids.into_iter().filter(|id| !listed.contains(id)) {
                // The item may have moved between the scans.
                let owner = self.common.db.run_uncached(|tx| self.owner_if_unlisted(tx, id)).await?;
                unlisted.extend(owner.map(|owner| (id, owner)));
            }
        }
        Ok(unlisted)
    }

    fn owner_if_unlisted(&self, tx: &mut DbTx, id: u64) -> Result<Option<Holder>> {
        let Some((owner, _)) = self.item(tx, id)? else { return Ok(None) };
        let is_listed = owner.is_external() || self.inventories.contains(tx, &owner.0, &id)?;
        Ok((!is_listed).then_some(owner))
    }
}
