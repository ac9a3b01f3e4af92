//! Module `Mine`: players dig for coins and give them to each other.

use std::sync::Arc;

use linkstead::transactions::Records;
use linkstead_kit::prelude::*;
use linkstead_kit::profiles::Profiles;

use crate::Settings;
use crate::messages::{Balance, Dig, Gift, Give, Purse};

// A reply waits until the change is stored, so a crash loses no coins. The key is an account, so
// a player's export shows the purse, and an erasure removes it.
impl_record!(Purse, table = "purse", id = 1, key = Account);

#[derive(Debug, Clone, Copy, PartialEq, ErrorCode)]
pub enum MineError {
    /// The purse has too few coins.
    NotEnoughCoins = 1,
    /// No player has this account.
    InvalidReceiver = 2,
}

#[derive(Open)]
pub struct Mine {
    purses: Table<Account, Purse>,
    profiles: Profiles,
    settings: Arc<Settings>,
}

/// An invariant, which `cargo run -- simulate` checks after crashes and other faults.
pub async fn every_coin_was_dug(records: Records) -> Result<()> {
    let purses = records.all::<Purse>().await?;
    let coins: u64 = purses.iter().map(|(_, purse)| purse.coins).sum();
    let dug: u64 = purses.iter().map(|(_, purse)| purse.dug).sum();
    records.check(coins <= dug, format!("{coins} coins, but {dug} were dug"))
}

// `movable`: all its state is in records, so its players can move when their provider restarts.
#[module(
    id = 1,
    choice = "hash_account",
    movable,
    pushes(Gift),
    errors(MineError)
)]
impl Mine {
    /// A handler is a transaction: its writes and pushes take effect only if it returns `Ok`.
    #[handler]
    async fn dig(&self, tx: &mut Tx, _request: Dig) -> Result<Balance> {
        let account = tx.account().clone();
        let purse = self.purses.get_or_default(tx, &account)?;
        let found = u64::from(self.settings.coins_per_dig);
        purse.coins += found;
        purse.dug += found;
        Ok(Balance { coins: purse.coins })
    }

    /// With `once`, a repeated request gets the first reply and does not pay twice.
    #[handler(once = "request_id")]
    async fn give(&self, tx: &mut Tx, Give { to, coins, .. }: Give) -> Result<Balance> {
        let receiver = Account::new(&to).map_err(|_| MineError::InvalidReceiver)?;
        if self.profiles.get(tx, &receiver)?.is_none() {
            return Err(MineError::InvalidReceiver.into());
        }

        let sender = tx.account().clone();
        let purse = self.purses.get_or_default(tx, &sender)?;
        if purse.coins < coins {
            return Err(MineError::NotEnoughCoins.into());
        }
        purse.coins -= coins;
        let from = sender.to_string();
        let gift = Gift { from, to, coins };
        let purse = self.purses.get_or_default(tx, &receiver)?;
        purse.coins += coins;
        purse.last_gift = Some(gift.clone());
        // Reaches the receiver on any provider, even through a reconnect.
        tx.push_reliable(receiver, &gift)?;
        let left = self.purses.get_or_default(tx, &sender)?.coins;
        Ok(Balance { coins: left })
    }
}
