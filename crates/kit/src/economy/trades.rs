//! Trades between two players. Each player's offered goods wait in an escrow of that player.

use std::collections::BTreeMap;
use std::sync::Arc;

use linkstead::collections::{OrderedMap, RANGE_ENTRIES_MAX};
use linkstead::prelude::*;
use linkstead::scheduling::Timer;
use linkstead::transactions::AutoKey;

use super::{Entry, Holder, Ledger};
use crate::common::error::ensure;
use crate::common::{account, after_ms, now_ms, paging};
use crate::hooks::Action;
use crate::messages::{Goods, Paging, Trade, TradeEnded, TradePage, TradeSide};

/// The errors of the module `Trades`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ErrorCode)]
#[non_exhaustive]
pub enum TradeError {
    /// The player has no such trade; it may have ended or expired.
    NoSuchTrade = 1_126_201,
    /// The goods have changed since this revision; show them again.
    TradeChanged = 1_126_202,
    /// One of the two players has too many open trades.
    TooManyTrades = 1_126_203,
    /// One side has too many goods.
    TooManyGoods = 1_126_204,
    /// Neither side has any goods.
    EmptyTrade = 1_126_205,
    /// The game does not let players trade this asset.
    NotTradable = 1_126_206,
}

impl_record!(Trade, table = "kit_trade", id = 0xF100_0081, key = u64, durability = "sync");

/// Lists a trade under a player. A player who has blocked its opener does not get one.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_trade_player", id = 0xF100_0082, key = (Account, u64), durability = "sync")]
struct Participation {
    #[prost(string, tag = "1")]
    other: String,
}

/// Opens, changes and completes trades. Cheap to clone.
///
/// ```no_run
/// use linkstead::prelude::*;
/// use linkstead_kit::economy::Trades;
/// use linkstead_kit::messages::{Goods, Trade};
///
/// /// The wood waits in escrow until both players confirm, or the trade is cancelled or expires.
/// fn offer_wood(trades: &Trades, tx: &mut DbTx, player: &Account, other: &Account) -> Result<Trade> {
///     let trade = trades.begin(tx, player, other)?;
///     trades.put(tx, player, trade.id, &[Goods::new("wood", 10)])
/// }
/// ```
#[derive(Clone)]
pub struct Trades {
    stored: Stored,
    ids: AutoKey,
    expiry: Timer<u64>,
}

/// The part that the timer needs too.
#[derive(Clone)]
struct Stored {
    ledger: Ledger,
    table: Table<u64, Trade>,
    by_player: OrderedMap<Account, u64, Participation>,
}

impl Trades {
    /// Returns the handle. Fails without [`Kit::economy`](crate::Kit::economy).
    pub fn open(setup: &Setup) -> Result<Self> {
        setup.shared(|| {
            let stored = Stored {
                ledger: Ledger::open(setup)?,
                table: setup.table()?,
                by_player: setup.ordered_map()?,
            };
            Ok(Self {
                stored: stored.clone(),
                ids: setup.auto_key("kit_trade")?,
                expiry: setup
                    .timer("kit_trade_expiry", move |tx, fired| stored.end(tx, fired.message, false))?,
            })
        })
    }

    /// Returns a page of a player's open trades.
    pub fn list(&self, tx: &mut DbTx, player: &Account, page: &Paging) -> Result<TradePage> {
        let Stored { ledger, table, by_player } = &self.stored;
        let page = by_player.page(
            tx,
            player,
            page.after_number()?.as_ref(),
            ledger.common.page_size(page.count)?,
        )?;
        let found = tx.each(&page.entries, |tx, (id, _)| table.get(tx, id))?;
        let mut trades: Vec<_> = found.into_iter().flatten().map(Arc::unwrap_or_clone).collect();
        let next = if paging::fit(&mut trades) { trades.last().map(|last| last.id) } else { page.next };
        Ok(TradePage { trades, next: next.map(|id| id.to_string()).unwrap_or_default() })
    }

    /// Opens an empty trade with `other`, or returns the open trade of the two.
    pub fn begin(&self, tx: &mut DbTx, player: &Account, other: &Account) -> Result<Trade> {
        let Stored { ledger, table, by_player } = &self.stored;
        let limits = &ledger.common.settings.economy;
        let is_delivered = ledger.profiles.reaches(tx, player, other)?;
        ledger.profiles.require_not_banned(tx, player)?;
        ledger.profiles.require_not_banned(tx, other)?;

        let mut open = by_player.page(tx, player, None, RANGE_ENTRIES_MAX)?.into_iter();
        if let Some((id, _)) = open.find(|(_, it)| it.other == other.as_str()) {
            match table.get(tx, &id)?.filter(|trade| now_ms(tx) < trade.expires_ms) {
                Some(trade) => return Ok(Trade::clone(&trade)),
                None => self.stored.end(tx, id, false)?,
            }
        }
        let id = self.ids.next(tx)?;
        let mut trade = Trade::default().with_id(id).with_expires_ms(after_ms(tx, limits.trade_life.0));
        for (side, partner) in [(player, other), (other, player)] {
            ensure(by_player.len(tx, side)? < limits.trades_max, TradeError::TooManyTrades)?;
            trade.sides.push(TradeSide::default().with_account(side));
            if side == player || is_delivered {
                by_player.insert(tx, side, &id, Participation { other: partner.to_string() })?;
            }
        }
        table.put(tx, &id, trade.clone())?;
        self.expiry.schedule(tx, limits.trade_life.0, id)?;
        ledger.common.action(tx, player, Action::BeginTrade { trade: id, other }).map(|()| trade)
    }

    /// Replaces the player's goods, and withdraws both confirmations. Only the differences are posted.
    pub fn put(&self, tx: &mut DbTx, player: &Account, id: u64, goods: &[Goods]) -> Result<Trade> {
        let Stored { ledger, table, .. } = &self.stored;
        ensure(goods.len() <= ledger.common.settings.economy.trade_goods_max, TradeError::TooManyGoods)?;
        let (mut trade, own) = self.require(tx, player, id)?;
        let goods = ledger.describe_existing(tx, goods)?;
        self.check_tradable(tx, &goods)?;

        let held = &trade.sides[own].goods;
        self.stored.refund(tx, id, player, excess(held, &goods))?;
        let added = excess(&goods, held);
        if !added.is_empty() {
            let deposit = Entry::new("trade deposit", id);
            ledger.post(tx, &deposit.transfer(&Holder::player(player), &escrow(player), added))?;
        }
        trade.sides[own].goods = goods;
        trade.sides.iter_mut().for_each(|side| side.is_confirmed = false);
        trade.revision += 1;
        table.put(tx, &id, trade.clone())?;
        ledger.common.action(tx, player, Action::PutGoods { trade: id, goods: &trade.sides[own].goods })?;
        Ok(trade)
    }

    /// Confirms the goods of a revision. The second confirmation exchanges them, and returns `true`.
    pub fn confirm(&self, tx: &mut DbTx, player: &Account, id: u64, revision: u32) -> Result<bool> {
        let Stored { ledger, table, .. } = &self.stored;
        let (mut trade, own) = self.require(tx, player, id)?;
        ensure(trade.revision == revision, TradeError::TradeChanged)?;
        ensure(trade.sides.iter().any(|side| !side.goods.is_empty()), TradeError::EmptyTrade)?;
        // The catalog may have changed since the goods were put.
        trade.sides.iter().try_for_each(|side| self.check_tradable(tx, &side.goods))?;

        if !trade.sides[1 - own].is_confirmed {
            trade.sides[own].is_confirmed = true;
            table.put(tx, &id, trade)?;
            return Ok(false);
        }
        // The exchange is an entry between the two players, so that an operator can reverse it.
        self.stored.end(tx, id, true)?;
        let other = account(&trade.sides[1 - own].account)?;
        let entry = Entry::new("trade", id)
            .transfer(&Holder::player(player), &Holder::player(&other), trade.sides[own].goods.clone())
            .transfer(&Holder::player(&other), &Holder::player(player), trade.sides[1 - own].goods.clone());
        ledger.post(tx, &entry)?;
        ledger.common.action(tx, player, Action::CompleteTrade { trade: id, other: &other }).map(|()| true)
    }

    /// Ends a trade, and returns both sides' goods.
    pub fn cancel(&self, tx: &mut DbTx, player: &Account, id: u64) -> Result<()> {
        ensure(self.stored.by_player.contains(tx, player, &id)?, TradeError::NoSuchTrade)?;
        self.stored.end(tx, id, false)
    }

    /// Ends all of a player's trades, so that their escrow shelters no goods.
    pub(crate) fn cancel_all(&self, tx: &mut DbTx, player: &Account) -> Result<()> {
        let open = self.stored.by_player.page(tx, player, None, RANGE_ENTRIES_MAX)?;
        open.into_iter().try_for_each(|(id, _)| self.stored.end(tx, id, false))
    }

    /// Returns a trade that may continue, and the index of the player's side.
    fn require(&self, tx: &mut DbTx, player: &Account, id: u64) -> Result<(Trade, usize)> {
        ensure(self.stored.by_player.contains(tx, player, &id)?, TradeError::NoSuchTrade)?;
        let trade = self.stored.table.get(tx, &id)?.filter(|trade| now_ms(tx) < trade.expires_ms);
        let trade = trade.ok_or(TradeError::NoSuchTrade)?;
        for side in &trade.sides {
            self.stored.ledger.profiles.require_not_banned(tx, &account(&side.account)?)?;
        }
        Ok((Trade::clone(&trade), usize::from(trade.sides[1].account == player.as_str())))
    }

    fn check_tradable(&self, tx: &mut DbTx, goods: &[Goods]) -> Result<()> {
        let catalog = &self.stored.ledger.catalog;
        for Goods { asset, .. } in goods {
            ensure(catalog.is_tradable(tx, asset)?, Error::detailed(&TradeError::NotTradable, asset))?;
        }
        Ok(())
    }
}

impl Stored {
    /// Both players may end a trade at once, on two providers. Each further attempt then takes all records back from the
    /// other, so this finds the records of both sides in the same attempts.
    fn end(&self, tx: &mut DbTx, id: u64, is_completed: bool) -> Result<()> {
        self.table.prefetch_mut(tx, &[id])?;
        let Some(trade) = self.table.get(tx, &id)? else { return Ok(()) };

        tx.each(&trade.sides, |tx, side| {
            let player = account(&side.account)?;
            let refunded = self.refund(tx, id, &player, side.goods.clone());
            if refunded.is_err() && !tx.has_missed() {
                return refunded;
            }
            refunded.and(self.leave(tx, id, &player, is_completed))
        })?;
        Ok(self.table.remove(tx, &id).map(drop)?)
    }

    fn leave(&self, tx: &mut DbTx, id: u64, player: &Account, is_completed: bool) -> Result<()> {
        if self.by_player.remove(tx, player, &id)?.is_some() {
            self.ledger.common.presence.push(tx, player, &TradeEnded { id, is_completed })?;
        }
        Ok(())
    }

    fn refund(&self, tx: &mut DbTx, id: u64, player: &Account, goods: Vec<Goods>) -> Result<()> {
        if goods.is_empty() {
            return Ok(());
        }
        let entry = Entry::new("trade refund", id).transfer(&escrow(player), &Holder::player(player), goods);
        self.ledger.write(tx, &entry).map(drop)
    }
}

/// Returns the amounts by which `goods` exceed `others`, with one element per countable asset or unique item.
fn excess(goods: &[Goods], others: &[Goods]) -> Vec<Goods> {
    let mut amounts = BTreeMap::<_, u64>::new();
    for one in goods {
        let amount = amounts.entry((&one.asset, one.item)).or_default();
        // The ledger refuses a saturated sum as an overflow.
        *amount = amount.saturating_add(one.amount);
    }
    for other in others {
        amounts.entry((&other.asset, other.item)).and_modify(|it| *it = it.saturating_sub(other.amount));
    }
    amounts.retain(|_, amount| *amount > 0);
    amounts.into_iter().map(|((asset, item), amount)| Goods::new(asset, amount).with_item(item)).collect()
}

/// One per player and not per trade, since a holder's book is never removed.
fn escrow(player: &Account) -> Holder {
    Holder::escrow(&format!("trade/{player}"))
}
