//! Module `Cards`: a player's coins and cards, which are assets of the kit's ledger.

use linkstead::data::{Data, Live};
use linkstead_kit::prelude::*;

use crate::design::{CardRow, Event};
use crate::messages::{Card, Collection, OpenPack, Pack};
use crate::ranking::PACKS;

pub const COINS: &str = "coins";

#[derive(Debug, Clone, Copy, PartialEq, Eq, ErrorCode)]
pub enum CardError {
    /// You have too few coins.
    NotEnoughCoins = 1,
    /// A deck has three cards that you own.
    InvalidDeck = 2,
    /// The price of a pack has changed.
    PriceChanged = 3,
    /// This opponent is not available.
    OpponentUnavailable = 4,
    /// You have started many unrated duels. Wait a minute.
    TooManyUnratedDuels = 5,
}

/// Takes coins out of the game. The page shows the text of the game's own error.
pub fn pay(kit: &Parts, tx: &mut DbTx, player: &Account, sink: &str, price: u64) -> Result<()> {
    match kit.ledger()?.spend(tx, player, sink, Goods::new(COINS, price)) {
        Err(error) if error.is(LedgerError::InsufficientFunds) => Err(CardError::NotEnoughCoins.into()),
        result => result.map(drop),
    }
}

#[derive(Open)]
pub struct Cards {
    kit: Parts,
    data: Live<Data>,
    event: Live<Event>,
}

#[module(id = 1, choice = "hash_account", movable, errors(CardError))]
impl Cards {
    #[view]
    fn collection(&self, tx: &mut DbTx, player: &Subscriber, _arguments: ()) -> Result<Collection> {
        let coins = self.kit.ledger()?.balance_of(tx, player.account(), COINS)?;
        let mut cards = Vec::new();
        for CardRow { name, rarity, strength, .. } in self.data.current(tx)?.rows() {
            let count =
                self.kit.ledger()?.balance_of(tx, player.account(), name)?.try_into().unwrap_or(u32::MAX);
            cards.push(Card { name: name.clone(), rarity: *rarity as _, count, strength: *strength });
        }
        cards.sort_by_key(|card| card.rarity);
        let event = self.kit.segments()?.settings(tx, player.account(), &self.event)?;
        Ok(Collection { coins, cards, pack_price: event.pack_price, guild_price: event.guild_price })
    }

    /// With `once`, a repeated request gets the same cards and does not pay twice.
    #[handler(once = "request_id")]
    async fn open_pack(&self, tx: &mut Tx, request: OpenPack) -> Result<Pack> {
        let player = tx.account().clone();
        let price = self.kit.segments()?.settings(tx, &player, &self.event)?.pack_price;
        // No pack is free, so 0 comes from a client that does not have the field.
        if request.price != 0 && request.price != price {
            return Err(CardError::PriceChanged.into());
        }
        pay(&self.kit, tx, &player, "packs", price)?;

        let drops = self.kit.loot()?.draw(tx, &player, "pack", 1)?.drops;
        self.kit.leaderboards()?.submit(tx, PACKS, &player, 1)?;
        Ok(Pack { names: drops.into_iter().map(|card| card.asset).collect() })
    }
}
