//! One [`Reward`] type for quests, loot, mail, seasons and offers, and its payment through the ledger.

mod data_check;
mod part;
mod reward;
mod table_catalog;

use std::sync::Arc;

use linkstead::prelude::*;

pub(crate) use self::data_check::{GoodsCell, GoodsCells};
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
        Ok(Self { common, ledger: Arc::new(Ledger::open(setup)?), mail: Arc::new(Mail::open(setup)?) })
    }

    /// Gives a player goods from a source, and mails those that do not fit. After an error, it has changed nothing.
    ///
    /// # Errors
    ///
    /// A [`LedgerError`], `PLAYER_BANNED`, or `INBOX_FULL` if the inbox has no room either.
    pub fn pay(&self, tx: &mut DbTx, source: &str, player: &Account, goods: &[Goods]) -> Result<Paid> {
        self.common.require_not_banned(tx, player)?;
        self.pay_out(tx, player, Payout { origin: source, reference: "", price: &[], goods })
    }

    pub(crate) fn pay_out(&self, tx: &mut DbTx, player: &Account, payout: Payout<'_>) -> Result<Paid> {
        match self.post(tx, player, payout) {
            Err(error) if error.is(LedgerError::InventoryFull) || error.is(LedgerError::InvalidMoveCount) => {
                tx.nested(|tx| self.pay_singly(tx, player, payout))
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

    fn pay_singly(&self, tx: &mut DbTx, player: &Account, payout: Payout<'_>) -> Result<Paid> {
        self.post(tx, player, Payout { goods: &[], ..payout })?;

        let mut paid = Paid::default();
        for unit in self.units(tx, payout.goods)? {
            match self.post(tx, player, Payout { price: &[], goods: std::slice::from_ref(&unit), ..payout }) {
                Err(error) if error.is(LedgerError::InventoryFull) => paid.mailed.push(unit),
                posted => paid.goods.extend(posted?),
            }
        }

        self.send(tx, player, &paid.mailed)?;
        Ok(paid)
    }

    /// Lists each unique item by itself.
    fn units(&self, tx: &mut DbTx, goods: &[Goods]) -> Result<Vec<Goods>> {
        let mut units = Vec::new();
        for one in goods {
            let is_unique = self.ledger.kind_of(tx, &one.asset)? == Some(AssetKind::Unique);
            let count = if is_unique { one.amount.max(1) } else { 1 };
            ensure(count <= UNITS_MAX - units.len() as u64, LedgerError::InvalidMoveCount)?;
            units.extend((0..count).map(|_| one.clone().with_amount(one.amount / count)));
        }
        Ok(units)
    }

    fn send(&self, tx: &mut DbTx, player: &Account, units: &[Goods]) -> Result<()> {
        let settings = &self.common.settings;
        // A letter is claimed whole, so it must fit into an empty inventory.
        let inventory = settings.economy.items_max.min(settings.economy.assets_max) as usize;
        let attachment =
            |it: &Goods| Attachment { kind: it.asset.clone(), amount: it.amount, data: it.data.clone() };

        for units in units.chunks(inventory.min(settings.mail.attachments_max).max(1)) {
            let draft =
                Draft::new(&settings.economy.overflow_subject).expires_after(settings.mail.life_max.0);
            let draft = units.iter().map(attachment).fold(draft, Draft::attachment);
            self.mail.send(tx, std::slice::from_ref(player), &draft)?;
        }
        Ok(())
    }
}
