//! The game's part in the kit's transactions: letters with coins, the price of a guild, and personal data.

use linkstead::arena::Arena;
use linkstead::data::Live;
use linkstead_kit::prelude::*;

use crate::collection::{COINS, pay};
use crate::design::Event;
use crate::duels::Duel;
use crate::messages::Deck;

const WELCOME_COINS: u64 = 200;
const TRADE_BONUS_COINS: u64 = 10;

#[derive(Open)]
pub struct CardHooks {
    kit: Parts,
    event: Live<Event>,
    arena: Arena<Duel>,
}

impl Hooks for CardHooks {
    fn action(&self, tx: &mut DbTx, account: &Account, action: Action<'_>) -> Result<()> {
        match action {
            Action::SignUp => {
                let letter = Draft::new("Welcome").body("Here are some coins for your first packs.");
                let letter = letter.attach(COINS, WELCOME_COINS);
                self.kit.mail()?.send(tx, std::slice::from_ref(account), &letter).map(drop)
            }
            // It keeps the bots in funds. A real game would limit it, since two players can trade back and forth.
            Action::CompleteTrade { other, .. } => {
                let letter = Draft::new("Trade bonus").attach(COINS, TRADE_BONUS_COINS);
                self.kit.mail()?.send(tx, &[account.clone(), other.clone()], &letter).map(drop)
            }
            // The payment and the guild are one commit, so too few coins leave no guild.
            Action::FoundGuild { .. } => {
                let price = self.kit.segments()?.settings(tx, account, &self.event)?.guild_price;
                pay(&self.kit, tx, account, "guilds", price)
            }
            _ => Ok(()),
        }
    }

    fn export(&self, tx: &mut DbTx, account: &Account) -> Result<Value> {
        let mut duels = Vec::new();
        for duel in self.arena.open_matches(tx, account)? {
            for seat in duel.seats.iter().filter(|seat| seat.account.as_deref() == Some(account)) {
                let deck: Deck = seat.payload()?;
                duels.push(json!({ "id": duel.id, "deck": deck.names }));
            }
        }
        Ok(if duels.is_empty() { Value::Null } else { json!({ "duels": duels }) })
    }

    /// The player's open duels end by their timers. They store its account ID and no personal text.
    fn erase(&self, tx: &mut DbTx, account: &Account) -> Result<bool> {
        self.arena.dequeue(tx, account)?;
        Ok(true)
    }
}
