//! One [`Reward`] type for quests, loot, mail, seasons and offers, and its payment through the ledger.

mod data_check;
mod kinds;
mod part;
mod reward;
mod table_catalog;

use std::sync::Arc;

use linkstead::data::{Data, Live};
use linkstead::prelude::*;

pub(crate) use self::data_check::{GoodsCell, GoodsCells};
pub(crate) use self::kinds::{Allowed, RewardKind};
pub use self::reward::Reward;
pub use self::table_catalog::AssetRow;
use crate::common::Common;
use crate::common::error::ensure;
use crate::economy::{AssetKind, Entry, Holder, Ledger, LedgerError};
use crate::mail::{Draft, Mail};
use crate::messages::{Attachment, Goods, Paid};

/// The different assets and unique items of one payment.
pub(crate) const UNITS_MAX: u64 = 1_000;

/// Pays rewards. Cheap to clone.
///
/// ```no_run
/// use linkstead::prelude::*;
/// use linkstead_kit::rewards::{Reward, Rewards};
///
/// fn clear_dungeon(rewards: &Rewards, tx: &mut DbTx, player: &Account) -> Result<()> {
///     rewards.pay(tx, "dungeons", player, &Reward::default().with("coins", 100).with("sword", 1)).map(drop)
/// }
/// ```
#[derive(Clone)]
pub struct Rewards {
    common: Arc<Common>,
    pub(crate) ledger: Arc<Ledger>,
    mail: Arc<Mail>,
    /// `None` in a game without data tables.
    data: Option<Live<Data>>,
}

/// Goods for a player, possibly at a price.
#[derive(Clone, Copy)]
pub(crate) struct Payout<'a> {
    /// The name of the source and of the sink, and the reason of the entries.
    pub origin: &'a str,
    pub reference: &'a str,
    pub price: &'a [Goods],
    pub goods: &'a [Goods],
}

impl Rewards {
    /// Returns the handle. Fails without [`Kit::rewards`](crate::Kit::rewards), or a part that enables it.
    pub fn open(setup: &Setup) -> Result<Self> {
        let common = Common::open_for(setup, "rewards")?;
        let ledger = Arc::new(Ledger::open(setup)?);
        Ok(Self { common, ledger, mail: Arc::new(Mail::open(setup)?), data: setup.data().ok() })
    }

    /// Gives a player goods from a source, and mails those that do not fit. The names `energy/ID` and `loot/ID` give
    /// energy and draws. After an error, it has changed nothing.
    ///
    /// # Errors
    ///
    /// A [`LedgerError`], `PLAYER_BANNED`, or `INBOX_FULL` if the inbox has no room either.
    pub fn pay(&self, tx: &mut DbTx, source: &str, player: &Account, goods: &[Goods]) -> Result<Paid> {
        self.pay_with_reference(tx, source, "", player, goods)
    }

    /// Like [`pay`](Self::pay). The ledger's entry has `reference`, such as the ID of a match, in up to 64 characters.
    ///
    /// # Errors
    ///
    /// As for `pay`.
    pub fn pay_with_reference(
        &self,
        tx: &mut DbTx,
        source: &str,
        reference: &str,
        player: &Account,
        goods: &[Goods],
    ) -> Result<Paid> {
        self.common.require_not_banned(tx, player)?;
        self.pay_out(tx, player, Payout { origin: source, reference, price: &[], goods })
    }

    pub(crate) fn pay_out(&self, tx: &mut DbTx, player: &Account, payout: Payout<'_>) -> Result<Paid> {
        let kinds = tx.each(payout.goods, |tx, goods| self.other_kind(tx, &goods.asset))?;
        if kinds.iter().all(Option::is_none) {
            return self.pay_assets(tx, player, payout);
        }

        let all = || payout.goods.iter().zip(&kinds);
        let assets: Vec<_> =
            all().filter(|(_, kind)| kind.is_none()).map(|(goods, _)| goods.clone()).collect();
        tx.nested(|tx| {
            let mut paid = self.pay_assets(tx, player, Payout { goods: &assets, ..payout })?;
            for (goods, (kind, id)) in all().filter_map(|(goods, kind)| Some((goods, (*kind)?))) {
                let amount = u32::try_from(goods.amount).ok().filter(|amount| *amount > 0);
                let amount =
                    amount.ok_or_else(|| Error::detailed(&LedgerError::InvalidGoods, &goods.asset))?;
                let given = (kind.give)(&self.common, tx, player, id, amount)?;
                paid.goods.extend(given.goods);
                paid.mailed.extend(given.mailed);
            }
            Ok(paid)
        })
    }

    /// The catalog comes first, since a game may already have an asset with such a name.
    fn other_kind<'a>(&self, tx: &mut DbTx, name: &'a str) -> Result<Option<(RewardKind, &'a str)>> {
        if !name.contains('/') || self.ledger.kind_of(tx, name)?.is_some() {
            return Ok(None);
        }
        Ok(kinds::find(&self.kinds()?, name))
    }

    fn kinds(&self) -> Result<Vec<RewardKind>> {
        Ok(self.common.services()?.all::<RewardKind>().map(|kind| **kind).collect())
    }

    fn pay_assets(&self, tx: &mut DbTx, player: &Account, payout: Payout<'_>) -> Result<Paid> {
        match self.post(tx, player, payout) {
            Err(error) if error.is(LedgerError::InventoryFull) || error.is(LedgerError::InvalidMoveCount) => {
                tx.nested(|tx| self.pay_in_parts(tx, player, payout))
            }
            posted => Ok(Paid { goods: posted?, mailed: Vec::new() }),
        }
    }

    /// Posts one entry, and returns the goods that the player has received.
    fn post(&self, tx: &mut DbTx, player: &Account, payout: Payout<'_>) -> Result<Vec<Goods>> {
        let Payout { origin, reference, price, goods } = payout;
        if price.is_empty() && goods.is_empty() {
            return Ok(Vec::new());
        }

        let holder = Holder::player(player);
        let entry = Entry::new(origin, reference)
            .transfer(&holder, &Holder::sink(origin), price.iter().cloned())
            .transfer(&Holder::source(origin), &holder, goods.iter().cloned());
        Ok(self.ledger.post(tx, &entry)?.goods.split_off(price.len()))
    }

    /// Posts the price, then the goods that fit in as many entries as they need, and mails the rest.
    fn pay_in_parts(&self, tx: &mut DbTx, player: &Account, payout: Payout<'_>) -> Result<Paid> {
        self.post(tx, player, Payout { goods: &[], ..payout })?;

        let units = self.units(tx, payout.goods)?;
        let (fitting, mailed) = self.ledger.split_by_space(tx, player, units)?;
        let entries = fitting.chunks(self.common.settings.economy.moves_max);
        let posted =
            tx.each(entries, |tx, goods| self.post(tx, player, Payout { price: &[], goods, ..payout }));

        // No `?` in between, so that the cache misses are fetched together.
        let sent = self.send(tx, player, &mailed);
        let goods = posted?.concat();
        sent.map(|()| Paid { goods, mailed })
    }

    /// Lists each unique item by itself.
    fn units(&self, tx: &mut DbTx, goods: &[Goods]) -> Result<Vec<Goods>> {
        let kinds = tx.each(goods, |tx, one| self.ledger.kind_of(tx, &one.asset))?;

        let mut units = Vec::new();
        for (one, kind) in goods.iter().zip(kinds) {
            let count = if kind == Some(AssetKind::Unique) { one.amount.max(1) } else { 1 };
            ensure(count <= UNITS_MAX - units.len() as u64, LedgerError::InvalidMoveCount)?;
            units.extend((0..count).map(|_| one.clone().with_amount(one.amount / count)));
        }
        Ok(units)
    }

    fn send(&self, tx: &mut DbTx, player: &Account, units: &[Goods]) -> Result<()> {
        let settings = &self.common.settings;
        // A letter is claimed whole, so it must fit into an empty inventory.
        let inventory = settings.economy.items_max.min(settings.economy.assets_max) as usize;
        let letters = units.chunks(inventory.min(settings.mail.attachments_max).max(1));
        let sent = tx.each(letters, |tx, units| {
            let draft =
                Draft::new(&settings.economy.overflow_subject).expires_after(settings.mail.life_max.0);
            let draft = units.iter().cloned().map(Attachment::from).fold(draft, Draft::attachment);
            self.mail.send(tx, std::slice::from_ref(player), &draft)
        });
        sent.map(drop)
    }
}
