//! [`Ledger`], and the reading of balances and inventories.

use std::sync::Arc;

use linkstead::collections::OrderedMap;
use linkstead::prelude::*;
use linkstead::transactions::{AutoKey, Dependents};

use super::catalog::{AssetKind, Catalog, MakeCatalog};
use super::records::{
    Asset, Balance, Book, BookKey, Checkpoint, Flow, FlowKey, Item, Owned, Period, Reversal, Segment,
};
use super::{Holder, LedgerError, Payer};
use crate::common::error::{KitError, ensure};
use crate::common::{Common, paging};
use crate::messages::{Goods, GoodsPage, Paging};
use crate::profiles::Profiles;

pub(super) const ASSET_BYTES_MAX: usize = 64;

/// Moves goods between [`Holder`]s inside the game's transactions. Cheap to clone.
///
/// ```no_run
/// use linkstead::prelude::*;
/// use linkstead_kit::economy::Ledger;
/// use linkstead_kit::messages::Goods;
///
/// /// Fails with `INSUFFICIENT_FUNDS` if the player has too little iron.
/// fn forge(ledger: &Ledger, tx: &mut DbTx, player: &Account) -> Result<()> {
///     ledger.spend(tx, player, "forge", Goods::new("iron", 3))?;
///     ledger.grant(tx, "forge", player, Goods::new("sword", 1))?;
///     Ok(())
/// }
/// ```
#[derive(Clone)]
pub struct Ledger {
    pub(super) common: Arc<Common>,
    pub(super) profiles: Profiles,
    pub(crate) catalog: Arc<dyn Catalog>,
    #[cfg(feature = "analytics")]
    pub(super) analytics: Option<crate::analytics::Analytics>,
    pub(super) server: u32,
    pub(super) assets: Table<String, Asset>,
    pub(super) books: Table<BookKey, Book>,
    pub(super) segments: Dependents<(BookKey, u64), Segment>,
    pub(super) balances: OrderedMap<BookKey, String, Balance>,
    pub(super) checkpoints: OrderedMap<BookKey, String, Checkpoint>,
    pub(super) items: Table<u64, Item>,
    pub(super) inventories: OrderedMap<String, u64, Owned>,
    pub(super) period: Table<u8, Period>,
    pub(super) flows: Table<FlowKey, Flow>,
    pub(super) reversals: Table<u64, Reversal>,
    pub(super) entry_ids: AutoKey,
    pub(super) item_ids: AutoKey,
}

impl Ledger {
    /// Returns the handle. Fails without [`Kit::economy`](crate::Kit::economy).
    pub fn open(setup: &Setup) -> Result<Self> {
        setup.shared(|| {
            let common = Common::open_for(setup, "economy")?;
            let make = common.registry.declared::<MakeCatalog>().next();
            let catalog = make.expect("only `Kit::economy` enables the part")(setup)?;

            let books = setup.table()?;
            Ok(Self {
                common,
                profiles: Profiles::open(setup)?,
                catalog,
                #[cfg(feature = "analytics")]
                analytics: Common::open_if(setup, "analytics", crate::analytics::Analytics::open)?,
                server: setup.server_id().0,
                assets: setup.table()?,
                segments: setup.dependents(&books, |(book, _): &(BookKey, u64)| Some(book.clone()))?,
                books,
                balances: setup.ordered_map()?,
                checkpoints: setup.ordered_map()?,
                items: setup.table()?,
                inventories: setup.ordered_map()?,
                period: setup.table()?,
                flows: setup.table()?,
                reversals: setup.table()?,
                entry_ids: setup.auto_key("kit_entry")?,
                item_ids: setup.auto_key("kit_item")?,
            })
        })
    }

    /// Returns the amount of an asset that a player, guild or escrow has.
    pub fn balance(&self, tx: &mut DbTx, holder: &Holder, asset: &str) -> Result<u64> {
        ensure(asset.len() <= ASSET_BYTES_MAX, LedgerError::UnknownAsset)?;
        Ok(self
            .balances
            .get(tx, &only_book(holder)?, &asset.to_owned())?
            .map_or(0, |it| it.amount.max(0) as u64))
    }

    /// Returns the amount of an asset that a player has.
    pub fn balance_of(&self, tx: &mut DbTx, player: &Account, asset: &str) -> Result<u64> {
        self.balance(tx, &Holder::player(player), asset)
    }

    /// Returns whether the catalog has an asset. The balance of any other is 0.
    pub fn has_asset(&self, tx: &mut DbTx, asset: &str) -> Result<bool> {
        Ok(self.kind_of(tx, asset)?.is_some())
    }

    /// Returns a page of the balances other than 0, ordered by asset. That of a unique asset counts its items.
    pub fn balances(&self, tx: &mut DbTx, holder: &Holder, page: &Paging) -> Result<GoodsPage> {
        ensure(page.after.len() <= ASSET_BYTES_MAX, KitError::InvalidCursor)?;
        let page = self.balances.page(
            tx,
            &only_book(holder)?,
            Some(&page.after),
            self.common.page_size(page.count)?,
        )?;
        let goods =
            page.entries.iter().map(|(asset, it)| Goods::new(asset, it.amount.max(0) as u64)).collect();
        Ok(GoodsPage { goods, next: page.next.unwrap_or_default() })
    }

    /// Returns a page of a holder's unique items, ordered by id.
    pub fn items(&self, tx: &mut DbTx, holder: &Holder, page: &Paging) -> Result<GoodsPage> {
        let count = self.common.page_size(page.count)?;
        let page = self.inventories.page(tx, &only_book(holder)?.0, page.after_number()?.as_ref(), count)?;
        let ids: Vec<_> = page.entries.iter().map(|(id, _)| *id).collect();
        self.items.prefetch(tx, &ids)?;
        let mut goods = Vec::new();
        for id in ids {
            goods.extend(self.item(tx, id)?.map(|(_, item)| item));
        }
        let next = if paging::fit(&mut goods) { goods.last().map(|last| last.item) } else { page.next };
        Ok(GoodsPage { goods, next: next.map(|id| id.to_string()).unwrap_or_default() })
    }

    /// Returns a unique item and its holder.
    pub fn item(&self, tx: &mut DbTx, id: u64) -> Result<Option<(Holder, Goods)>> {
        let Some(item) = self.items.get(tx, &id)? else { return Ok(None) };
        Ok(Some((
            Holder(item.owner.holder.clone()),
            Goods::new(&item.asset, 1).with_item(id).with_data(&item.data),
        )))
    }

    /// Changes the custom data of an item that `holder` has. An item in a trade has left its player, and so cannot
    /// change after the other side has seen it.
    pub fn set_item_data(&self, tx: &mut DbTx, holder: &Holder, id: u64, data: &str) -> Result<()> {
        self.common.check_data(data)?;
        let item = self.items.get_mut(tx, &id)?.filter(|item| item.owner.holder == holder.0);
        data.clone_into(&mut item.ok_or(LedgerError::ItemNotOwned)?.data);
        Ok(())
    }

    /// Returns whether an entry or a check has ever accepted this asset.
    pub(crate) fn has_accepted(&self, tx: &mut DbTx, asset: &String) -> Result<bool> {
        Ok(asset.len() <= ASSET_BYTES_MAX && self.assets.contains(tx, asset)?)
    }

    /// Returns the payer of goods that are no asset, if they are a valid reward such as energy.
    pub(crate) fn payer_of(&self, tx: &mut DbTx, goods: &Goods) -> Result<Option<Arc<dyn Payer>>> {
        let Some(payer) = self.common.service::<dyn Payer>()? else { return Ok(None) };
        Ok((payer.is_reward(tx, goods)? == Some(true)).then_some(payer))
    }

    pub(crate) fn kind_of(&self, tx: &mut DbTx, asset: &str) -> Result<Option<AssetKind>> {
        if (1..=ASSET_BYTES_MAX).contains(&asset.len()) { self.catalog.asset(tx, asset) } else { Ok(None) }
    }
}

/// Fails for a source or sink, whose balances are spread over the providers.
pub(super) fn only_book(holder: &Holder) -> Result<BookKey> {
    holder.check()?;
    ensure(!holder.is_external(), LedgerError::InvalidHolder).map(|()| (holder.0.clone(), 0))
}
