//! Module `Duels`: the queues and a player's open duels. The moves go to the match type [`Duel`].

mod hooks;
mod rules;

use linkstead::arena::{Arena, Party, Refusal};
use linkstead::data::{Data, Live};
use linkstead::prelude::*;
use linkstead_kit::counters::Counters;
use linkstead_kit::economy::{Holder, Ledger};
use linkstead_kit::energy::{Energy, EnergyError};
use linkstead_kit::leaderboards::Leaderboards;
use linkstead_kit::mail::Mail;
use linkstead_kit::messages::Profile;
use linkstead_kit::profiles::Profiles;

pub(crate) use self::hooks::hooks;
pub use self::rules::{Duel, Foul};
use crate::collection::{COINS, CardError};
use crate::design::CardRow;
use crate::messages::{Deck, DuelList, EnterQueue, LeaveQueue, OpenDuel};
use crate::ranking::{FIRST_RATING, RATING};

const LIVE: &str = "live";
const SLOW: &str = "slow";
const DECK_SIZE: usize = 3;
const FEE: u64 = 10;
const ENERGY: &str = "duels";
pub(crate) const WINS: &str = "wins";

pub struct Duels {
    arena: Arena<Duel>,
    ledger: Ledger,
    energy: Energy,
    counters: Counters,
    boards: Leaderboards,
    profiles: Profiles,
    mail: Mail,
    data: Live<Data>,
}

impl Duels {
    pub fn open(setup: &Setup) -> Result<Self> {
        Ok(Self {
            arena: setup.arena()?,
            ledger: Ledger::open(setup)?,
            energy: Energy::open(setup)?,
            counters: Counters::open(setup)?,
            boards: Leaderboards::open(setup)?,
            profiles: Profiles::open(setup)?,
            mail: Mail::open(setup)?,
            data: setup.data()?,
        })
    }

    /// Checks that a player owns the deck, and has the fee and the energy.
    fn check_entry(&self, tx: &mut DbTx, player: &Account, deck: &Deck) -> Result<()> {
        let holder = Holder::player(player);
        let data = self.data.current(tx)?;
        if deck.names.len() != DECK_SIZE {
            return Err(CardError::InvalidDeck.into());
        }
        for name in &deck.names {
            let copies = deck.names.iter().filter(|other| *other == name).count() as u64;
            if data.get::<CardRow, _>(name).is_none() || self.ledger.balance(tx, &holder, name)? < copies {
                return Err(CardError::InvalidDeck.into());
            }
        }
        if self.ledger.balance(tx, &holder, COINS)? < FEE {
            return Err(CardError::NotEnoughCoins.into());
        }
        if self.energy.get(tx, player, ENERGY)?.amount == 0 {
            return Err(EnergyError::NotEnoughEnergy.into());
        }
        Ok(())
    }

    fn rating(&self, tx: &mut DbTx, player: &Account) -> Result<i32> {
        Ok(self.boards.points(tx, RATING, 0, player)?.map_or(FIRST_RATING, |points| points as i32))
    }

    /// Returns `None` for an erased player.
    fn profile(&self, tx: &mut DbTx, player: &str) -> Result<Option<Profile>> {
        self.profiles.get(tx, &account(player)?)
    }
}

#[module(id = 2, choice = "hash_account", movable, errors(CardError, Refusal))]
impl Duels {
    /// It reads only records, so it loads none of the duels.
    #[view]
    fn list(&self, tx: &mut DbTx, player: &Subscriber, _arguments: ()) -> Result<DuelList> {
        let own = player.account().to_string();
        let mut duels = Vec::new();
        for duel in self.arena.open_matches(tx, &own)? {
            let other = duel.players.iter().find(|other| **other != own).unwrap_or(&own);
            let opponent = self.profile(tx, other)?.unwrap_or_default().name;
            duels.push(OpenDuel { match_id: duel.id, opponent, is_own_turn: duel.turn.contains(&own) });
        }
        let queue = self.arena.queue_status(tx, &own)?.map(|status| status.queue).unwrap_or_default();
        Ok(DuelList { rating: self.rating(tx, player.account())?, fee: FEE, queue, duels })
    }

    /// Without `once`, a request that is repeated after the duel has formed would queue for a second one.
    #[handler(once = "request_id")]
    async fn enqueue(&self, tx: &mut Tx, request: EnterQueue) -> Result<()> {
        let player = tx.account().clone();
        let deck = request.deck.unwrap_or_default();
        self.check_entry(tx, &player, &deck)?;
        let mut party = Party::new([&player]).rating(self.rating(tx, &player)?).payload(&player, &deck);
        if request.queue == LIVE {
            party = party.while_connected(&player, tx.link());
        }
        Ok(self.arena.enqueue(tx, &request.queue, &party)?)
    }

    #[handler]
    async fn dequeue(&self, tx: &mut Tx, _request: LeaveQueue) -> Result<()> {
        let player = tx.account().to_string();
        self.arena.dequeue(tx, &player)?;
        Ok(())
    }
}

fn account(id: &str) -> Result<Account> {
    Ok(Account::new(id)?)
}
