//! Registers the ledger, the shop and trades.

use std::sync::Arc;

use linkstead::prelude::*;

use super::catalog::MakeCatalog;
use super::support::EconomySupport;
use super::{Auditor, Catalog, Economy, Ledger, Shop, ShopRequests, TradeRequests, Trades, WalletRequests};
use crate::common::part::{Erasure, Kit, NOTHING, Part, Rate, Step};
use crate::common::services::{Services, handle};
use crate::gate::ViewOf;

const WITHOUT_TRADES: &str = "without_trades";

impl Kit {
    /// Enables the ledger and the shop. `make` builds each provider's catalog, and cannot open the ledger or mail.
    ///
    /// Players can trade the assets that [`Catalog::is_tradable`](crate::economy::Catalog::is_tradable) accepts. The view
    /// `Shop.live_offers` needs a catalog whose `offers` only reads.
    pub fn economy<C: Catalog>(self, make: impl Fn(&Setup) -> Result<C> + Send + Sync + 'static) -> Self {
        self.declare::<MakeCatalog>(Box::new(move |setup| Ok(Arc::new(make(setup)?)))).part::<Economy>()
    }

    /// Adds the module `Trades`, also to a kit [without trades](Self::without_trades).
    pub fn trades(self) -> Self {
        if self.has("trades") { self } else { self.option("trades").module(TradeRequests::open) }
    }

    /// Leaves the module `Trades` out of the [economy](Self::economy), unless the game also calls
    /// [`trades`](Self::trades). Open trades expire, and return their goods.
    pub fn without_trades(self) -> Self {
        self.option(WITHOUT_TRADES)
    }

    fn with_default_trades(self) -> Self {
        if self.has(WITHOUT_TRADES) { self } else { self.trades() }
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
        let view = ViewOf { request: ShopRequests::OFFERS.name, view: ShopRequests::LIVE_OFFERS.name };
        kit.declare(view).last_step(Kit::with_default_trades)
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
