//! The assets and offers that a game defines.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use linkstead::prelude::*;

use crate::messages::{Goods, Offer};

/// Builds one provider's catalog.
pub(crate) type MakeCatalog = Box<dyn Fn(&Setup) -> Result<Arc<dyn Catalog>> + Send + Sync>;

/// How the ledger holds an asset. It cannot change after the asset's first entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum AssetKind {
    /// A currency or a stackable item, which has only an amount.
    Countable,
    /// Each unit is an item with an id and custom data.
    Unique,
}

/// The game's assets and offers. Use a [`FixedCatalog`], or implement it over the game's records.
pub trait Catalog: Send + Sync + 'static {
    /// Returns `None` for a name that is no asset. A name has at most 64 bytes.
    fn asset(&self, tx: &mut DbTx, name: &str) -> Result<Option<AssetKind>>;

    /// Returns whether players may trade an asset. By default they may not.
    fn is_tradable(&self, _tx: &mut DbTx, _name: &str) -> Result<bool> {
        Ok(false)
    }

    /// Returns the offers for a player, including those outside their time.
    fn offers(&self, _tx: &mut DbTx, _player: &Account) -> Result<Vec<Offer>> {
        Ok(Vec::new())
    }

    /// Returns a store's product, for the part `purchases`. Keep one that is no longer sold, since receipts arrive late.
    fn product(&self, _tx: &mut DbTx, _store: &str, _id: &str) -> Result<Option<Product>> {
        Ok(None)
    }
}

/// The goods that a store sells for real money.
#[derive(Debug, Clone, PartialEq)]
pub struct Product {
    pub(crate) goods: Vec<Goods>,
    pub(crate) is_consumable: bool,
    pub(crate) price: Option<Price>,
}

/// An amount of real money, which the part `analytics` counts as revenue.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Price {
    /// The three letters of ISO 4217. A price with any other text is ignored.
    pub currency: String,
    /// Millionths of the currency's unit.
    pub micros: u64,
}

impl Price {
    /// `Price::new("USD", 4_990_000)` is $4.99.
    pub fn new(currency: &str, micros: u64) -> Self {
        Self { currency: currency.to_ascii_uppercase(), micros }
    }

    pub(crate) fn has_currency_code(&self) -> bool {
        self.currency.len() == 3 && self.currency.bytes().all(|byte| byte.is_ascii_uppercase())
    }
}

impl Product {
    /// A product that can be bought repeatedly.
    pub fn consumable(goods: impl IntoIterator<Item = Goods>) -> Self {
        Self { goods: goods.into_iter().collect(), is_consumable: true, price: None }
    }

    /// A product that the store sells once to each customer.
    pub fn non_consumable(goods: impl IntoIterator<Item = Goods>) -> Self {
        Self { is_consumable: false, ..Self::consumable(goods) }
    }

    /// Sets the list price of one unit, which counts as revenue if the store reports no price.
    #[must_use]
    pub fn with_price(self, price: Price) -> Self {
        Self { price: Some(price), ..self }
    }

    /// Returns the goods of several units.
    pub(crate) fn times(mut self, quantity: u32) -> Vec<Goods> {
        self.goods.iter_mut().for_each(|goods| goods.amount = goods.amount.saturating_mul(quantity.into()));
        self.goods
    }
}

/// A catalog that is written in code: `FixedCatalog::default().countable("coins").unique("sword")`.
#[derive(Debug, Clone, Default)]
#[must_use]
pub struct FixedCatalog {
    assets: BTreeMap<String, AssetKind>,
    tradable: BTreeSet<String>,
    offers: BTreeMap<String, Offer>,
    products: BTreeMap<String, Product>,
}

impl FixedCatalog {
    /// Adds a currency or a stackable item.
    pub fn countable(mut self, name: &str) -> Self {
        self.assets.insert(name.to_owned(), AssetKind::Countable);
        self
    }

    /// Adds a kind of unique item.
    pub fn unique(mut self, name: &str) -> Self {
        self.assets.insert(name.to_owned(), AssetKind::Unique);
        self
    }

    /// Lets players trade an asset, with [`Kit::trades`](crate::Kit::trades).
    pub fn tradable(mut self, name: &str) -> Self {
        self.tradable.insert(name.to_owned());
        self
    }

    /// Adds an offer, or replaces the one with its id.
    pub fn offer(mut self, offer: Offer) -> Self {
        self.offers.insert(offer.id.clone(), offer);
        self
    }

    /// Adds a product that has this ID at every store.
    pub fn product(mut self, id: &str, product: Product) -> Self {
        self.products.insert(id.to_owned(), product);
        self
    }
}

impl Catalog for FixedCatalog {
    fn asset(&self, _tx: &mut DbTx, name: &str) -> Result<Option<AssetKind>> {
        Ok(self.assets.get(name).copied())
    }

    fn is_tradable(&self, _tx: &mut DbTx, name: &str) -> Result<bool> {
        Ok(self.tradable.contains(name))
    }

    fn offers(&self, _tx: &mut DbTx, _player: &Account) -> Result<Vec<Offer>> {
        Ok(self.offers.values().cloned().collect())
    }

    fn product(&self, _tx: &mut DbTx, _store: &str, id: &str) -> Result<Option<Product>> {
        Ok(self.products.get(id).cloned())
    }
}
