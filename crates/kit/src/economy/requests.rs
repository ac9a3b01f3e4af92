//! The client requests of wallets, the shop and trades.

use linkstead::prelude::*;

use super::{Auditor, Holder, Ledger, LedgerError, Shop, ShopError, TradeError, Trades};
use crate::common::account;
use crate::messages::{
    Bought, Buy, ChangePage, ConfirmResult, ConfirmTrade, GoodsPage, OfferPage, Paging, PlayerId, PutGoods,
    Trade, TradeEnded, TradeId, TradePage,
};

/// The module `Wallet`.
pub struct WalletRequests {
    ledger: Ledger,
    auditor: Auditor,
    _data_check: Box<dyn Send + Sync>,
}

impl WalletRequests {
    pub(crate) fn open(setup: &Setup) -> Result<Self> {
        let auditor = Auditor::open(setup)?;
        let ledger = Ledger::open(setup)?;
        Ok(Self { _data_check: ledger.check_publications(setup)?, ledger, auditor })
    }
}

#[module(id = 11260, name = "Wallet", choice = "hash_account", movable, errors(LedgerError))]
impl WalletRequests {
    /// A page of the player's balances.
    #[view]
    fn balances(&self, tx: &mut DbTx, player: &Subscriber, page: Paging) -> Result<GoodsPage> {
        self.ledger.balances(tx, &Holder::player(player.account()), &page)
    }

    /// A page of the player's unique items.
    #[view]
    fn items(&self, tx: &mut DbTx, player: &Subscriber, page: Paging) -> Result<GoodsPage> {
        self.ledger.items(tx, &Holder::player(player.account()), &page)
    }

    /// A page of the changes to the player's goods.
    #[view]
    fn history(&self, tx: &mut DbTx, player: &Subscriber, page: Paging) -> Result<ChangePage> {
        self.ledger.history(tx, &Holder::player(player.account()), &page)
    }

    #[every("1m")]
    async fn start_due_audit(&self, tx: &mut Tx) -> Result<()> {
        self.auditor.start_if_due(tx)
    }
}

/// The module `Shop`.
pub struct ShopRequests(pub(crate) Shop);

#[module(id = 11261, name = "Shop", choice = "hash_account", movable, errors(ShopError))]
impl ShopRequests {
    /// Follows the start and the end of each sale. It needs `Kit::live_offers`.
    #[view]
    fn live_offers(&self, tx: &mut DbTx, player: &Subscriber, page: Paging) -> Result<OfferPage> {
        self.0.offers(tx, player.account(), &page)
    }

    /// No view, because the game's catalog may store a player's offers.
    #[handler]
    async fn offers(&self, tx: &mut Tx, page: Paging) -> Result<OfferPage> {
        let player = tx.account().clone();
        self.0.offers(tx, &player, &page)
    }

    /// Pays for an offer and grants its goods. The request names the price and goods that the player saw.
    #[handler(once = "request_id")]
    async fn buy(&self, tx: &mut Tx, request: Buy) -> Result<Bought> {
        let player = tx.account().clone();
        Ok(Bought { goods: self.0.buy_as_seen(tx, &player, &request)? })
    }
}

/// The module `Trades`.
pub struct TradeRequests(Trades);

impl TradeRequests {
    pub(crate) fn open(setup: &Setup) -> Result<Self> {
        Trades::open(setup).map(Self)
    }
}

#[module(
    id = 11262,
    name = "Trades",
    choice = "hash_account",
    movable,
    pushes(TradeEnded),
    errors(TradeError)
)]
impl TradeRequests {
    /// A page of the open trades, with both sides' goods and a revision.
    #[view]
    fn list(&self, tx: &mut DbTx, player: &Subscriber, page: Paging) -> Result<TradePage> {
        self.0.list(tx, player.account(), &page)
    }

    /// Opens a trade with another player, or returns the open one.
    #[handler]
    async fn begin(&self, tx: &mut Tx, other: PlayerId) -> Result<Trade> {
        let player = tx.account().clone();
        self.0.begin(tx, &player, &account(&other.account)?)
    }

    /// Replaces the player's goods in a trade, and withdraws both confirmations.
    #[handler]
    async fn put(&self, tx: &mut Tx, request: PutGoods) -> Result<Trade> {
        let player = tx.account().clone();
        self.0.put(tx, &player, request.id, &request.goods)
    }

    /// Confirms a revision of a trade. The second confirmation exchanges the goods.
    #[handler(once = "request_id")]
    async fn confirm(&self, tx: &mut Tx, request: ConfirmTrade) -> Result<ConfirmResult> {
        let player = tx.account().clone();
        Ok(ConfirmResult { is_completed: self.0.confirm(tx, &player, request.id, request.revision)? })
    }

    /// Cancels a trade and refunds both sides.
    #[handler]
    async fn cancel(&self, tx: &mut Tx, trade: TradeId) -> Result<()> {
        let player = tx.account().clone();
        self.0.cancel(tx, &player, trade.id)
    }
}
