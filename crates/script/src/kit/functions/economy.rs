//! The functions of the ledger, the shop, trades, rewards, loot and purchases.

use linkstead_kit::mail::MailError;
use linkstead_kit::messages::{
    ChangePage, Drawn, GoodsPage, LootOdds, OfferPage, Paid, Purchase, PurchasePage, Trade, TradePage,
};
use linkstead_kit::prelude::{Account, DbTx, Entry, Goods, Holder, KitError, Parts};

use super::{functions, page};
use crate::kit::convert::Amounts;
use crate::kit::structures::{GoodsList, Move};

functions! {
    kit, tx;

    /// Returns the amount of an asset that a player, guild or escrow has.
    "wallet.balance"(holder: Holder, asset: String) -> u64 = kit.ledger()?.balance(tx, &holder, &asset);
    /// Returns a page of the amounts, ordered by asset. `after` is the `next` of the previous page.
    "wallet.balances"(holder: Holder, after: Option<String>) -> GoodsPage = kit.ledger()?.balances(tx, &holder, &page(after));
    /// The same for unique items.
    "wallet.items"(holder: Holder, after: Option<String>) -> GoodsPage = kit.ledger()?.items(tx, &holder, &page(after));
    /// Returns a unique item and its holder, which is a sink once the item is spent.
    "wallet.item"(item: u64) -> Option<(Holder, Goods)> = kit.ledger()?.item(tx, item);
    /// Returns a page of a holder's changes, newest first.
    "wallet.history"(holder: Holder, after: Option<String>) -> ChangePage = kit.ledger()?.history(tx, &holder, &page(after));
    /// Returns whether the game has an asset of this name.
    "wallet.hasAsset"(asset: String) -> bool = kit.ledger()?.has_asset(tx, &asset);
    /// Creates goods. The ledger records `source`, such as "mine". To get the IDs of new items, use `post`.
    "wallet.grant"(to: Holder, source: String, goods: GoodsList) -> () =
        post(kit, tx, &source, "", vec![Move { from: Holder::source(&source), to, goods }]).map(drop);
    /// Destroys goods, or throws INSUFFICIENT_FUNDS or ITEM_NOT_OWNED.
    "wallet.spend"(from: Holder, sink: String, goods: GoodsList) -> () =
        post(kit, tx, &sink, "", vec![Move { from, to: Holder::sink(&sink), goods }]).map(drop);
    /// Moves goods between players, guilds and escrows.
    "wallet.transfer"(from: Holder, to: Holder, reason: String, goods: GoodsList) -> () =
        post(kit, tx, &reason, "", vec![Move { from, to, goods }]).map(drop);
    /// Makes all of these moves or none, and returns their goods. Each unique item is listed with its ID.
    "wallet.post"(reason: String, moves: Vec<Move>, reference: Option<String>) -> Vec<Goods> =
        post(kit, tx, &reason, &reference.unwrap_or_default(), moves);
    /// Sets the game's text of a unique item.
    "wallet.setItemData"(holder: Holder, item: u64, data: String) -> () = kit.ledger()?.set_item_data(tx, &holder, item, &data);

    /// Returns a page of the offers that are on sale for a player.
    "shop.offers"(player: Account, after: Option<String>) -> OfferPage = kit.shop()?.offers(tx, &player, &page(after));
    /// Sells an offer once if this is its price, and returns the goods.
    "shop.buy"(player: Account, offer: String, price: GoodsList) -> Vec<Goods> = kit.shop()?.buy(tx, &player, &offer, &price.0);

    /// Returns a page of a player's open trades.
    "trades.list"(player: Account, after: Option<String>) -> TradePage = kit.trades()?.list(tx, &player, &page(after));
    /// Opens an empty trade, or returns the open trade of the two.
    "trades.begin"(player: Account, other: Account) -> Trade = kit.trades()?.begin(tx, &player, &other);
    /// Replaces the player's goods, and withdraws both confirmations.
    "trades.put"(player: Account, trade: u64, goods: GoodsList) -> Trade = kit.trades()?.put(tx, &player, trade, &goods.0);
    /// The second confirmation of a revision exchanges the goods, and returns `true`.
    "trades.confirm"(player: Account, trade: u64, revision: u32) -> bool = kit.trades()?.confirm(tx, &player, trade, revision);
    /// Ends a trade, and gives both sides their goods back.
    "trades.cancel"(player: Account, trade: u64) -> () = kit.trades()?.cancel(tx, &player, trade);

    /// Pays assets, energy and draws, and mails what does not fit. The ledger records `reference`, such as a match's ID.
    "rewards.pay"(player: Account, source: String, goods: Amounts, reference: Option<String>) -> Paid =
        kit.rewards()?.pay_with_reference(tx, &source, &reference.unwrap_or_default(), &player, &goods.0);
    /// The same for a hook or a job, which a refusal would stall. Returns false for a banned or unknown player, or a full inbox.
    "rewards.payIfPossible"(player: Account, source: String, goods: Amounts, reference: Option<String>) -> bool =
        is_paid(kit.rewards()?.pay_with_reference(tx, &source, &reference.unwrap_or_default(), &player, &goods.0));

    /// Draws from a loot table without a price, and pays the drops.
    "loot.draw"(player: Account, table: String, count: u32) -> Drawn = kit.loot()?.draw(tx, &player, &table, count);
    /// The same for a price.
    "loot.drawFor"(player: Account, table: String, count: u32, price: Amounts) -> Drawn =
        kit.loot()?.draw_for(tx, &player, &table, count, &price.0);
    /// Returns a player's odds at a table that is open to them.
    "loot.odds"(player: Account, table: String) -> LootOdds = kit.loot()?.odds(tx, &player, &table);

    /// Returns a page of a player's purchases at stores, newest first.
    "purchases.list"(player: Account, after: Option<String>) -> PurchasePage = kit.purchases()?.list(tx, &player, &page(after));
    /// Returns the purchase with a store's transaction ID.
    "purchases.find"(store: String, transaction: String) -> Option<Purchase> = kit.purchases()?.find(tx, &store, &transaction);
}

/// Posts nothing if no move has goods.
fn post(
    kit: &Parts,
    tx: &mut DbTx,
    reason: &str,
    reference: &str,
    moves: Vec<Move>,
) -> linkstead::Result<Vec<Goods>> {
    if moves.iter().all(|it| it.goods.0.is_empty()) {
        return Ok(Vec::new());
    }

    let add = |entry: Entry, Move { from, to, goods }| entry.transfer(&from, &to, goods.0);
    let entry = moves.into_iter().fold(Entry::new(reason, reference), add);
    Ok(kit.ledger()?.post(tx, &entry)?.goods)
}

/// A wrong asset stays an error, since it is a mistake of the game.
fn is_paid(result: linkstead::Result<Paid>) -> linkstead::Result<bool> {
    match result {
        Err(error) if error.is(KitError::PlayerBanned) || error.is(KitError::NoSuchPlayer) => Ok(false),
        Err(error) if error.is(MailError::InboxFull) => Ok(false),
        result => result.map(|_| true),
    }
}
