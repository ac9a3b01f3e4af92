//! Registers the ledger, the shop and trades.

use std::sync::Arc;

use linkstead::Defaults::V2027_01;
use linkstead::prelude::*;

use super::catalog::MakeCatalog;
use super::support::EconomySupport;
use super::{
    Auditor, CHOSEN_TRADES, Catalog, Economy, Ledger, Shop, ShopRequests, TradeRequests, Trades,
    WalletRequests,
};
use crate::common::part::{Erasure, Kit, NOTHING, Part, Rate, Step};
use crate::common::services::{Services, handle};
use crate::gate::ViewOf;

const LIVE_OFFERS: &str = "live_offers";

impl Kit {
    /// Enables the ledger and the shop. `make` builds each provider's catalog, and cannot open the ledger or mail.
    ///
    /// Without the dated defaults, also call [`trades`](Self::trades) or [`without_trades`](Self::without_trades).
    /// Otherwise players can trade every asset, and the start logs a warning.
    pub fn economy<C: Catalog>(self, make: impl Fn(&Setup) -> Result<C> + Send + Sync + 'static) -> Self {
        self.declare::<MakeCatalog>(Box::new(move |setup| Ok(Arc::new(make(setup)?)))).part::<Economy>()
    }

    /// Enables the view `Shop.live_offers`, for a catalog whose `offers` only reads. Disabling `Shop.offers`
    /// also disables the view.
    pub fn live_offers(self) -> Self {
        self.option(LIVE_OFFERS)
    }

    /// Lets the players of the [economy](Self::economy) trade the assets that
    /// [`Catalog::is_tradable`](crate::economy::Catalog::is_tradable) accepts.
    pub fn trades(self) -> Self {
        self.option(CHOSEN_TRADES).with_trade_requests()
    }

    /// Leaves the module `Trades` out of the [economy](Self::economy), unless the game also calls
    /// [`trades`](Self::trades). Open trades expire, and return their goods.
    pub fn without_trades(self) -> Self {
        self.option(CHOSEN_TRADES)
    }

    fn with_trade_requests(self) -> Self {
        if self.has("trades") { self } else { self.option("trades").module(TradeRequests::open) }
    }

    /// Adds the trades of a game that has not chosen.
    fn with_economy_defaults(self) -> Self {
        let kit = if self.has(CHOSEN_TRADES) { self } else { self.with_trade_requests() };
        kit.dated_option(
            V2027_01,
            CHOSEN_TRADES,
            "players trade only the assets that the catalog marks as tradable",
        )
        .dated_option(V2027_01, LIVE_OFFERS, "the view Shop.live_offers")
    }
}

handle!(Economy);
handle!(Auditor);
handle!(Ledger, ledger of "economy");
handle!(Shop, shop of "economy");
handle!(Trades, trades of "economy");

impl Part for Economy {
    const NAME: &str = "economy";
    const MODULES: fn(Kit) -> Kit = |kit| {
        let kit = kit.module(WalletRequests::open).module(|setup| Shop::open(setup).map(ShopRequests));
        let view = ViewOf {
            option: LIVE_OFFERS,
            request: ShopRequests::OFFERS.name,
            view: ShopRequests::LIVE_OFFERS.name,
        };
        kit.declare(view).last_step(Kit::with_economy_defaults)
    };
    const SUPPORT: Step = |builder| builder.module(EconomySupport::open);
    const TABLES: Step = NOTHING;
    const RATES: &[(&str, Rate)] = &[
        (ShopRequests::BUY.name, Rate::Postings),
        (TradeRequests::BEGIN.name, Rate::Invitations),
        (TradeRequests::PUT.name, Rate::Postings),
    ];
    const PLAYER_DATA: Option<Erasure<Self>> = Some((160, "economy", |it| it));
    const SERVICES: fn(Arc<Self>, &mut Services) = |it, services| {
        services.add(Arc::new(it.ledger.clone()));
        services.add(Arc::new(it.shop.clone()));
        services.add(Arc::new(it.trades.clone()));
    };
}
