//! The designers' part of the game: the tables in `design/`, and the live settings of an event.

use linkstead::data::{Check, Choice, Data, Live, Row, Schema};
use linkstead::embedding::BadSetting;
use linkstead_kit::economy::{AssetKind, Catalog, Product};
use linkstead_kit::messages::Offer;
use linkstead_kit::prelude::*;

use crate::collection::COINS;
use crate::store::{MEDAL, chest};

/// The example runs from any directory of the checkout. A game names a relative path.
pub const PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/design");

#[derive(Clone, Copy, Choice)]
pub enum Rarity {
    Common = 1,
    Rare = 2,
    Legendary = 3,
}

#[derive(Row)]
#[row(table = "cards", check = check_card)]
pub struct CardRow {
    #[row(key, client)]
    pub name: String,
    #[row(client)]
    pub rarity: Rarity,
    #[row(client)]
    pub text: String,
    /// Providers of release 0.1.2 draw by it, and refuse a bundle without it.
    pub weight: u16,
    /// The stronger card takes a trick in a duel.
    pub strength: u32,
}

fn check_card(card: &CardRow, check: &mut Check<'_>) {
    check.require(card.name.len() <= 64, "name", "a name has at most 64 bytes");
    check.require(card.name != COINS && card.name != MEDAL, "name", "another asset has this name");
    check.require(card.weight > 0, "weight", "providers of release 0.1.2 need a weight of at least 1");
}

#[derive(Row)]
#[row(table = "shop", check = check_offer)]
struct OfferRow {
    #[row(key)]
    id: String,
    #[row(references = CardRow)]
    cards: Vec<String>,
    price: u32,
    limit: Option<u32>,
}

fn check_offer(offer: &OfferRow, check: &mut Check<'_>) {
    check.require(!offer.cards.is_empty(), "cards", "an offer needs at least one card");
    check.require(offer.price > 0, "price", "an offer costs at least one coin");
}

/// The kit adds the tables of quests, loot, energy and segments.
pub fn schema() -> Schema {
    Schema::new().table::<CardRow>().table::<OfferRow>()
}

/// Prices that operators change for an event.
#[derive(serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
#[serde(default)]
pub struct Event {
    /// The coins for a pack of cards.
    pub pack_price: u64,
    /// The coins for founding a guild.
    pub guild_price: u64,
}

impl Default for Event {
    fn default() -> Self {
        Self { pack_price: 20, guild_price: 100 }
    }
}

impl Event {
    pub fn check(&self) -> Result<(), BadSetting> {
        let prices = [("pack_price", self.pack_price), ("guild_price", self.guild_price)];
        let free = prices.into_iter().find(|(_, price)| *price == 0);
        free.map_or(Ok(()), |(key, _)| Err(BadSetting::new("game.event", key, "use at least 1")))
    }
}

pub fn asset(data: &Data, name: &str) -> Option<AssetKind> {
    match name {
        COINS => Some(AssetKind::Countable),
        MEDAL => Some(AssetKind::Unique),
        _ => data.get::<CardRow, _>(name).map(|_| AssetKind::Countable),
    }
}

/// Gives the kit the assets and offers of the current tables.
#[derive(Open)]
pub struct TableCatalog(Live<Data>);

impl Catalog for TableCatalog {
    fn asset(&self, tx: &mut DbTx, name: &str) -> Result<Option<AssetKind>> {
        Ok(asset(&*self.0.current(tx)?, name))
    }

    /// Only cards, because coins and medals are sold for money.
    fn is_tradable(&self, tx: &mut DbTx, name: &str) -> Result<bool> {
        Ok(self.0.current(tx)?.get::<CardRow, _>(name).is_some())
    }

    fn offers(&self, tx: &mut DbTx, _player: &Account) -> Result<Vec<Offer>> {
        let offer = |row: &OfferRow| {
            let offer = Offer::default().with_id(&row.id).with_limit(row.limit.unwrap_or(0));
            let offer = offer.with_price(Goods::new(COINS, row.price.into()));
            row.cards.iter().map(|name| Goods::new(name, 1)).fold(offer, Offer::with_goods)
        };
        Ok(self.0.current(tx)?.rows().iter().map(offer).collect())
    }

    fn product(&self, _tx: &mut DbTx, _store: &str, id: &str) -> Result<Option<Product>> {
        Ok((id == "chest").then(chest))
    }
}
