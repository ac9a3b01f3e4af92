//! A catalog in the data tables `assets`, `offers` and `products`. A game with other columns implements `Catalog`.

use std::collections::BTreeMap;
use std::time::SystemTime;

use linkstead::data::{Check, Data, Live, Row, Schema};
use linkstead::prelude::*;

use super::{Allowed, Reward};
use crate::common::part::Kit;
use crate::common::rows::{DataRule, FromFiles, Window, check_audience, check_id, check_row_count};
use crate::economy::{AssetKind, Catalog, Price, Product, StartingAsset};
use crate::messages::Offer;

const TABLE_CATALOG: &str = "table_catalog";
/// Each request of the shop copies all offers.
const OFFERS_MAX: usize = 1_000;
/// Each unique item is a move. With a price and other goods, this many fit the lowest `economy.moves_max`.
const UNIQUE_ITEMS_MAX: u64 = 16;
/// Keeps the millionths of a list price exact in an `f64`.
const LIST_PRICE_MAX: f64 = 1e9;

/// A row of the table `assets`. The game's own tables can refer to it with `#[row(references = AssetRow)]`.
#[derive(Row)]
#[row(table = "assets", check = check_asset)]
#[non_exhaustive]
pub struct AssetRow {
    /// The asset's name in the ledger.
    #[row(key)]
    pub id: String,
    unique: Option<bool>,
    tradable: Option<bool>,
}

#[derive(Row)]
#[row(table = "offers", check = check_offer)]
struct OfferRow {
    #[row(key)]
    id: String,
    goods: Reward,
    price: Reward,
    limit: Option<u32>,
    audience: Option<String>,
    from: Option<SystemTime>,
    until: Option<SystemTime>,
    /// The offer whose id the row's audience sees it under.
    #[row(references = OfferRow)]
    replaces: Option<String>,
}

#[derive(Row)]
#[row(table = "products", check = check_product)]
struct ProductRow {
    #[row(key)]
    id: String,
    goods: Reward,
    consumable: bool,
    price: Option<f64>,
    currency: Option<String>,
}

impl ProductRow {
    fn list_price(&self) -> Option<Price> {
        Some(Price::new(self.currency.as_deref()?, (self.price? * 1e6).round() as u64))
    }
}

impl Kit {
    /// Enables the [economy](Self::economy) on the data tables `assets`, `offers` and, with purchases, `products`. It
    /// includes [`asset_names`](Self::asset_names). Players can trade only with [`trades`](Self::trades).
    pub fn economy_from_tables(self) -> Self {
        let kit = self.economy(TableCatalog::open).without_trades();
        let kit = kit.asset_names(|data, name| kind(data, name).is_some());
        if kit.has(TABLE_CATALOG) {
            kit
        } else {
            kit.option(TABLE_CATALOG).last_step(Self::with_catalog_tables)
        }
    }

    fn with_catalog_tables(self) -> Self {
        // Assets are not optional, or players could not use their goods under a bundle that lacks them.
        let schema = Schema::new().table::<AssetRow>().optional_table::<OfferRow>().context(FromFiles);
        let schema = schema.later_columns::<OfferRow>(&["replaces"]);
        let schema = if self.has("purchases") { schema.optional_table::<ProductRow>() } else { schema };

        let starting = self
            .registry
            .declared::<StartingAsset>()
            .map(|it| (it.0.asset.clone(), "the starting goods".to_owned()));
        let named = self.registry.declared::<NeededAssets>().flat_map(|it| it.0.clone());
        let schema = schema.context(NeededAssets(starting.chain(named).collect()));

        // A provider that brings the economy runs on a version without it until its folder is released.
        let absent = Schema::new().later_table::<AssetRow>();
        self.step(move |builder| builder.extend_data(schema).extend_data(absent))
    }

    /// Refuses data files whose table `assets` lacks this asset. The error names `user`, such as a line of another file.
    /// It has an effect only with [`economy_from_tables`](Self::economy_from_tables).
    pub fn needs_asset(self, asset: &str, user: &str) -> Self {
        self.declare(NeededAssets([(asset.to_owned(), user.to_owned())].into()))
    }
}

/// Assets, each with what uses it.
struct NeededAssets(BTreeMap<String, String>);

#[derive(Open)]
struct TableCatalog(Live<Data>);

impl Catalog for TableCatalog {
    fn asset(&self, tx: &mut DbTx, name: &str) -> Result<Option<AssetKind>> {
        Ok(kind(&*self.0.current(tx)?, name))
    }

    fn is_tradable(&self, tx: &mut DbTx, name: &str) -> Result<bool> {
        Ok(self.0.current(tx)?.get::<AssetRow, _>(name).is_some_and(|row| row.tradable == Some(true)))
    }

    fn offers(&self, tx: &mut DbTx, _player: &Account) -> Result<Vec<Offer>> {
        let offer = |row: &OfferRow| {
            let window = Window::new(row.from, row.until);
            Offer {
                limit: row.limit.unwrap_or(0),
                audience: row.audience.clone().unwrap_or_default(),
                from_ms: window.start,
                until_ms: window.end_or_zero(),
                ..Offer::selling(row.replaces.as_ref().unwrap_or(&row.id), &row.goods, &row.price)
            }
        };
        Ok(self.0.current(tx)?.rows().iter().map(offer).collect())
    }

    fn product(&self, tx: &mut DbTx, _store: &str, id: &str) -> Result<Option<Product>> {
        let product = |row: &ProductRow| Product {
            goods: row.goods.to_vec(),
            is_consumable: row.consumable,
            price: row.list_price(),
        };
        Ok(self.0.current(tx)?.get(id).map(product))
    }
}

fn kind(data: &Data, name: &str) -> Option<AssetKind> {
    let row = data.get::<AssetRow, _>(name)?;
    Some(if row.unique == Some(true) { AssetKind::Unique } else { AssetKind::Countable })
}

fn check_asset(row: &AssetRow, check: &mut Check<'_>) {
    check_id(check, "id", &row.id);

    // Only rows have rules, so the first one reports those that are missing.
    let data = check.data();
    if data.rows::<AssetRow>().first().is_some_and(|first| first.id == row.id) {
        for (asset, user) in check.context::<NeededAssets>().flat_map(|it| &it.0) {
            let text = format!("{asset:.64?} of {user} is no asset; add a row for it, or correct the name");
            check.require(kind(data, asset).is_some(), "", text);
        }
        for DataRule(rule) in check.context() {
            rule(check);
        }
    }
}

fn check_offer(row: &OfferRow, check: &mut Check<'_>) {
    check_row_count(check, row, OFFERS_MAX);
    check_id(check, "id", &row.id);
    check_goods(&row.goods, check, Allowed::All);
    check_audience(check, row.audience.as_deref());
    Window::new(row.from, row.until).check(check);

    if let Some(replaced) = row.replaces.as_ref().and_then(|id| check.data().get::<OfferRow, _>(id)) {
        check.require(row.audience.is_some(), "audience", "a row that replaces another needs an audience");
        let is_general = replaced.audience.is_none() && replaced.replaces.is_none();
        check.require(is_general, "replaces", "name an offer without an audience");
    }

    row.price.check_assets(check, "price");
    let is_countable = row.price.iter().all(|it| kind(check.data(), &it.asset) != Some(AssetKind::Unique));
    check.require(is_countable, "price", "a price has only countable assets");

    check.require(row.limit != Some(0), "limit", "use at least 1, or leave it empty for no limit");
    // A forgotten cell must not give goods away without end.
    check.require(
        !row.price.is_empty() || row.limit.is_some(),
        "price",
        "an offer without a price needs a limit",
    );
}

fn check_product(row: &ProductRow, check: &mut Check<'_>) {
    // A refund could not take energy or a draw back.
    check_goods(&row.goods, check, Allowed::Assets);

    let is_in_range = row.price.is_none_or(|price| (0.0..=LIST_PRICE_MAX).contains(&price));
    check.require(is_in_range, "price", format_args!("use 0 to {LIST_PRICE_MAX}"));

    let is_paired = row.price.is_some() == row.currency.is_some();
    check.require(is_paired, "currency", "fill in both price and currency, or neither");

    let has_code = row.list_price().is_none_or(|price| price.has_currency_code());
    check.require(has_code, "currency", "use the three letters of ISO 4217, such as USD");
}

fn check_goods(goods: &Reward, check: &mut Check<'_>, allowed: Allowed) {
    check.require(!goods.is_empty(), "goods", "list at least one asset, such as coins:100");
    goods.check_as(check, "goods", allowed);

    let items = goods.iter().filter(|it| kind(check.data(), &it.asset) == Some(AssetKind::Unique));
    let fits = items.map(|it| it.amount).fold(0, u64::saturating_add) <= UNIQUE_ITEMS_MAX;
    check.require(fits, "goods", format_args!("list at most {UNIQUE_ITEMS_MAX} unique items"));
}
