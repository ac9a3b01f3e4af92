//! Sells the catalog's offers. The price goes to the sink `shop`, and the goods come from the source `shop`.

use linkstead::collections::OrderedMap;
use linkstead::prelude::*;

use super::{Entry, Holder, Ledger};
use crate::common::error::ensure;
use crate::common::{now_ms, paging, refresh_at};
use crate::hooks::Action;
use crate::messages::{Buy, Goods, Offer, OfferPage, Paging};

/// The errors of the module `Shop`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ErrorCode)]
#[non_exhaustive]
pub enum ShopError {
    /// The offer does not exist, or is not on sale now.
    NotOnSale = 1_126_101,
    /// The price differs from the one in the request; list the offers again.
    PriceChanged = 1_126_102,
    /// The player has reached the offer's limit.
    LimitReached = 1_126_103,
    /// The goods differ from those in the request; list the offers again.
    GoodsChanged = 1_126_104,
}

/// A player's purchases of an offer that has a limit.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_purchase_count", id = 0xF100_0080, key = (Account, String), durability = "sync")]
pub(super) struct Purchases {
    #[prost(uint32, tag = "1")]
    count: u32,
    /// The start of the sale that the count belongs to.
    #[prost(uint64, tag = "2")]
    from_ms: u64,
}

impl Buy {
    /// Creates the request for an offer as the player has seen it.
    pub fn new(offer: &Offer) -> Self {
        Self {
            price: offer.price.clone(),
            goods: offer.goods.clone(),
            ..Self::default().with_offer(&offer.id)
        }
    }
}

/// The part `rewards`, for the shop and for mail.
pub(crate) trait Payer: Send + Sync {
    /// Posts a sale in place of the shop, and returns the goods.
    fn sell(&self, tx: &mut DbTx, player: &Account, offer: &Offer) -> Result<Vec<Goods>>;
    /// Returns whether goods are a valid reward in the current tables, or `None` unless their name is of another kind.
    fn is_reward(&self, tx: &mut DbTx, goods: &Goods) -> Result<Option<bool>>;
    /// Gives such a reward, and returns the goods that follow from it.
    fn give(&self, tx: &mut DbTx, player: &Account, goods: &Goods) -> Result<Vec<Goods>>;
}

/// Lists and sells offers. Cheap to clone.
///
/// ```no_run
/// use linkstead::prelude::*;
/// use linkstead_kit::economy::Shop;
/// use linkstead_kit::messages::{Buy, Goods, Offer};
///
/// /// Fails if the price or the goods have changed since the player saw the offer.
/// fn buy(shop: &Shop, tx: &mut DbTx, player: &Account, seen: &Offer) -> Result<Vec<Goods>> {
///     shop.buy_as_seen(tx, player, &Buy::new(seen))
/// }
/// ```
#[derive(Clone)]
pub struct Shop {
    ledger: Ledger,
    pub(super) purchases: OrderedMap<Account, String, Purchases>,
}

impl Shop {
    /// Returns the handle. Fails without [`Kit::economy`](crate::Kit::economy).
    pub fn open(setup: &Setup) -> Result<Self> {
        Ok(Self { ledger: Ledger::open(setup)?, purchases: setup.ordered_map()? })
    }

    /// Returns a page of the offers that are on sale now.
    pub fn offers(&self, tx: &mut DbTx, player: &Account, page: &Paging) -> Result<OfferPage> {
        let count = self.ledger.common.page_size(page.count)?;
        let mut offers = self.on_sale(tx, player, |id| *id > page.after)?;
        offers.sort_by(|one, other| one.id.cmp(&other.id));
        let total = offers.len();
        offers.truncate(count);
        paging::fit(&mut offers);
        tx.each(&mut offers, |tx, offer| {
            self.purchases(tx, player, offer).map(|it| offer.bought = it.count)
        })?;
        let last = offers.last().filter(|_| offers.len() < total);
        Ok(OfferPage { next: last.map(|last| last.id.clone()).unwrap_or_default(), offers })
    }

    /// Sells an offer once, if `price` is still its price, and returns the goods. They may differ from those that the
    /// player has seen, so prefer [`buy_as_seen`](Self::buy_as_seen).
    pub fn buy(&self, tx: &mut DbTx, player: &Account, offer: &str, price: &[Goods]) -> Result<Vec<Goods>> {
        self.buy_as_seen(tx, player, &Buy { price: price.to_vec(), ..Buy::default().with_offer(offer) })
    }

    /// Sells an offer once, if it still has the request's price and goods, and returns the goods.
    pub fn buy_as_seen(&self, tx: &mut DbTx, player: &Account, request: &Buy) -> Result<Vec<Goods>> {
        self.ledger.profiles.require_not_banned(tx, player)?;
        let offer = self.on_sale(tx, player, |id| *id == request.offer)?.into_iter().next();
        let offer = offer.ok_or(ShopError::NotOnSale)?;
        ensure(offer.price == request.price, ShopError::PriceChanged)?;
        // No offer on sale is empty, so an empty list comes from a client that does not have the field.
        ensure(request.goods.is_empty() || offer.goods == request.goods, ShopError::GoodsChanged)?;
        if offer.limit > 0 {
            let before = self.purchases(tx, player, &offer)?;
            ensure(before.count < offer.limit, ShopError::LimitReached)?;
            self.purchases.insert(tx, player, &offer.id, Purchases { count: before.count + 1, ..before })?;
        }

        let goods = self.exchange(tx, player, offer)?;
        self.ledger.common.action(tx, player, Action::Buy { offer: &request.offer })?;
        Ok(goods)
    }

    fn exchange(&self, tx: &mut DbTx, player: &Account, offer: Offer) -> Result<Vec<Goods>> {
        if let Some(payer) = self.ledger.common.service::<dyn Payer>()? {
            return payer.sell(tx, player, &offer);
        }

        let price_moves = offer.price.len();
        let buyer = Holder::player(player);
        let entry = Entry::new("shop", &offer.id).transfer(&buyer, &Holder::sink("shop"), offer.price);
        let mut posted =
            self.ledger.post(tx, &entry.transfer(&Holder::source("shop"), &buyer, offer.goods))?;
        Ok(posted.goods.split_off(price_moves))
    }

    fn on_sale(
        &self,
        tx: &mut DbTx,
        player: &Account,
        is_wanted: impl Fn(&String) -> bool,
    ) -> Result<Vec<Offer>> {
        let now = now_ms(tx);
        let mut offers = self.ledger.catalog.offers(tx, player)?;
        // An empty cell of a spreadsheet must not charge players for nothing.
        offers.retain(|offer| !offer.goods.is_empty() && is_wanted(&offer.id));
        offers.sort_by_key(|offer| offer.audience.is_empty());

        let mut on_sale = Vec::new();
        let mut targeted = std::collections::BTreeSet::new();
        for mut offer in offers {
            refresh_at(tx, offer.from_ms);
            refresh_at(tx, offer.until_ms);
            let is_open = offer.from_ms <= now && (offer.until_ms == 0 || now < offer.until_ms);
            let audience = std::mem::take(&mut offer.audience);
            if is_open
                && !targeted.contains(&offer.id)
                && self.ledger.common.is_in_audience(tx, player, &audience)?
            {
                // An audience's offer replaces the later ones with its id.
                targeted.extend((!audience.is_empty()).then(|| offer.id.clone()));
                on_sale.push(offer);
            }
        }
        Ok(on_sale)
    }

    /// Only a later start resets the count, or two providers with different catalogs would reset it in turns.
    fn purchases(&self, tx: &mut DbTx, player: &Account, offer: &Offer) -> Result<Purchases> {
        let stored = self.purchases.get(tx, player, &offer.id)?.filter(|it| it.from_ms >= offer.from_ms);
        Ok(stored.unwrap_or(Purchases { count: 0, from_ms: offer.from_ms }))
    }
}
