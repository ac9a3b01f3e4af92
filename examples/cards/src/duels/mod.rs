//! Module `Duels`: the ways into a duel, and a player's open duels. The moves go to the match type [`Duel`].

mod computer;
mod hooks;
mod rules;

use std::time::Duration;

use linkstead::arena::{Arena, MatchRequest, Party, Refusal};
use linkstead::data::{Data, Live};
use linkstead_kit::prelude::*;

pub(crate) use self::hooks::hooks;
pub use self::rules::{Duel, Foul};
use crate::collection::{COINS, CardError};
use crate::design::CardRow;
use crate::messages::{
    Deck, DuelId, DuelList, DuelSetup, EnterQueue, JoinLobby, LeaveQueue, OpenDuel, OpenLobby, PlayComputer,
    RematchStatus, RequestRematch,
};
use crate::ranking::{FIRST_RATING, RATING};

const LIVE: &str = "live";
const SLOW: &str = "slow";
const FRIEND: &str = "friend";
const REMATCH: &str = "rematch";
/// The only mode without a queue.
const COMPUTER: &str = "computer";

/// The attribute that pairs the two requests for a rematch.
const EARLIER_DUEL: &str = "earlier_duel";
const REMATCH_WAIT_MAX: Duration = Duration::from_secs(120);
const UNRATED_SETUP: DuelSetup = DuelSetup { turn_seconds: 300 };
const DECK_SIZE: usize = 3;
const FEE: u64 = 10;
const ENERGY: &str = "duels";
/// An unrated duel is free but stores a result, so this energy limits their rate.
const UNRATED_ENERGY: &str = "unrated";
pub(crate) const WINS: &str = "wins";

/// The duel that a queue entry wants to repeat. The key is the entry's number, so the record has no effect
/// once the entry has ended, and holds no personal data.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "rematch", id = 201, key = u64)]
struct Rematch {
    #[prost(uint64, tag = "1")]
    match_id: u64,
}

#[derive(Open)]
pub struct Duels {
    arena: Arena<Duel>,
    rematches: Table<u64, Rematch>,
    kit: Parts,
    data: Live<Data>,
}

impl Duels {
    /// Checks that a player owns the deck, and has the fee and the energy for this mode.
    fn check_entry(&self, tx: &mut DbTx, player: &Account, mode: &str, deck: &Deck) -> Result<()> {
        let ledger = self.kit.ledger()?;
        let data = self.data.current(tx)?;
        if deck.names.len() != DECK_SIZE {
            return Err(CardError::InvalidDeck.into());
        }
        for name in &deck.names {
            let copies = deck.names.iter().filter(|other| *other == name).count() as u64;
            if data.get::<CardRow, _>(name).is_none() || ledger.balance_of(tx, player, name)? < copies {
                return Err(CardError::InvalidDeck.into());
            }
        }

        if !is_rated(mode) {
            return match self.kit.energy()?.get(tx, player, UNRATED_ENERGY) {
                Ok(level) if level.amount == 0 => Err(CardError::TooManyUnratedDuels.into()),
                level => ignore_missing_energy(level),
            };
        }
        if ledger.balance_of(tx, player, COINS)? < FEE {
            return Err(CardError::NotEnoughCoins.into());
        }
        if self.kit.energy()?.get(tx, player, ENERGY)?.amount == 0 {
            return Err(EnergyError::NotEnoughEnergy.into());
        }
        Ok(())
    }

    /// Checks the entry, and returns a party of one player.
    fn party(&self, tx: &mut DbTx, player: &Account, mode: &str, deck: Option<Deck>) -> Result<Party> {
        let deck = deck.unwrap_or_default();
        self.check_entry(tx, player, mode, &deck)?;
        Ok(Party::new([player]).payload(player, &deck))
    }

    /// Returns the other player of a duel, and fails unless `player` has had a seat in it.
    fn opponent(&self, tx: &mut DbTx, player: &Account, match_id: u64) -> Result<Account> {
        let players = self.arena.allocation(tx, match_id)?.map(|duel| duel.players).unwrap_or_default();
        let seat = players.iter().position(|it| it == player.as_str()).ok_or(Refusal::NoMatch)?;
        Ok(Account::new(players.get(1 - seat).ok_or(CardError::OpponentUnavailable)?)?)
    }

    fn wants_rematch(&self, tx: &mut DbTx, player: &Account, match_id: u64) -> Result<bool> {
        let Some(entry) = self.arena.queued(tx, player)? else { return Ok(false) };
        Ok(self.rematches.get(tx, &entry)?.is_some_and(|rematch| rematch.match_id == match_id))
    }

    fn is_erased(&self, tx: &mut DbTx, player: &Account) -> Result<bool> {
        Ok(self.kit.profiles()?.get(tx, player)?.is_none())
    }

    fn rating(&self, tx: &mut DbTx, player: &Account) -> Result<i32> {
        let points = self.kit.leaderboards()?.points(tx, RATING, 0, player)?;
        Ok(points.map_or(FIRST_RATING, |points| points as i32))
    }
}

#[module(id = 2, choice = "hash_account", movable, errors(CardError, Refusal))]
impl Duels {
    /// It reads only records, so it loads none of the duels.
    #[view]
    fn list(&self, tx: &mut DbTx, player: &Subscriber, _arguments: ()) -> Result<DuelList> {
        let own = player.account().to_string();
        let profiles = self.kit.profiles()?;
        let mut duels = Vec::new();
        for duel in self.arena.open_matches(tx, &own)? {
            let (opponent, mode) = match duel.players.iter().find(|other| **other != own) {
                Some(it) => (profiles.get(tx, &Account::new(it)?)?.unwrap_or_default().name, duel.queue),
                None => (String::new(), COMPUTER.to_owned()),
            };
            duels.push(OpenDuel { match_id: duel.id, opponent, is_own_turn: duel.turn.contains(&own), mode });
        }

        let rating = self.rating(tx, player.account())?;
        let mut list = DuelList { rating, fee: FEE, duels, ..DuelList::default() };
        if let Some(status) = self.arena.queue_status(tx, &own)? {
            list.queue = status.queue;
            list.lobby_code = status.lobby.unwrap_or_default();
        }
        Ok(list)
    }

    /// Without `once`, a request that is repeated after the duel has formed would queue for a second one.
    #[handler(once = "request_id")]
    async fn enqueue(&self, tx: &mut Tx, request: EnterQueue) -> Result<()> {
        if !is_rated(&request.queue) {
            let why = format!("there is no public queue `{:.64}`; use `{LIVE}` or `{SLOW}`", request.queue);
            return Err(Error::detailed(&Refusal::RequestInvalid, why));
        }

        let player = tx.account().clone();
        let mut party =
            self.party(tx, &player, &request.queue, request.deck)?.rating(self.rating(tx, &player)?);
        if request.queue == LIVE {
            party = party.while_connected(&player, tx.link());
        }
        Ok(self.arena.enqueue(tx, &request.queue, &party)?)
    }

    #[handler]
    async fn dequeue(&self, tx: &mut Tx, _request: LeaveQueue) -> Result<()> {
        let player = tx.account().clone();
        self.arena.dequeue(tx, &player)?;
        Ok(())
    }

    /// It uses no queue, so the player keeps its place in one.
    #[handler(once = "request_id")]
    async fn play_computer(&self, tx: &mut Tx, request: PlayComputer) -> Result<()> {
        let player = tx.account().clone();
        let deck = request.deck.unwrap_or_default();
        self.check_entry(tx, &player, COMPUTER, &deck)?;

        let duel = MatchRequest::new(format!("computer-{}", tx.random().number()), &UNRATED_SETUP);
        self.arena.allocate(tx, &duel.player(&player).payload(&player, &deck).bot())?;
        Ok(())
    }

    /// The view `list` has the code. The lobby needs no connection, since the player may leave the page to send it.
    #[handler(once = "request_id")]
    async fn open_lobby(&self, tx: &mut Tx, request: OpenLobby) -> Result<()> {
        let player = tx.account().clone();
        let party = self.party(tx, &player, FRIEND, request.deck)?;
        self.arena.open_lobby(tx, FRIEND, &party)?;
        Ok(())
    }

    /// The second player fills the lobby, so this also starts the duel.
    #[handler(once = "request_id")]
    async fn join_lobby(&self, tx: &mut Tx, request: JoinLobby) -> Result<()> {
        let player = tx.account().clone();
        if self.arena.queued(tx, &player)?.is_some() {
            return Err(Refusal::PlayerBusy.into());
        }

        let party = self.party(tx, &player, FRIEND, request.deck)?;
        self.arena.join_lobby(tx, &request.code, &party)?;

        // A lobby outlasts its duel, but this game has a rematch of its own.
        let lobby = self.arena.queue_status(tx, &player)?.filter(|lobby| lobby.players.len() > 1);
        let lobby = lobby.ok_or(Refusal::NoLobby)?;
        self.arena.start_lobby(tx, &lobby.players[0])?;
        Ok(())
    }

    /// Matchmaking starts the rematch once both players have requested it.
    #[handler(once = "request_id")]
    async fn request_rematch(&self, tx: &mut Tx, request: RequestRematch) -> Result<()> {
        let RequestRematch { match_id, deck, .. } = request;
        let player = tx.account().clone();
        let opponent = self.opponent(tx, &player, match_id)?;
        if self.is_erased(tx, &opponent)? || self.kit.profiles()?.ban(tx, &opponent)?.is_some() {
            return Err(CardError::OpponentUnavailable.into());
        }

        let party = self.party(tx, &player, REMATCH, deck)?.attribute(EARLIER_DUEL, match_id);
        let party = party.while_connected(&player, tx.link());
        self.arena.enqueue(tx, REMATCH, &party)?;

        let entry = self.arena.queued(tx, &player)?.ok_or(Refusal::NoMatch)?;
        self.rematches.put(tx, &entry, Rematch { match_id })?;
        Ok(self.rematches.remove_later(tx, &entry, REMATCH_WAIT_MAX)?)
    }

    #[view]
    fn rematch(&self, tx: &mut DbTx, player: &Subscriber, duel: DuelId) -> Result<RematchStatus> {
        let opponent = self.opponent(tx, player.account(), duel.match_id)?;
        Ok(RematchStatus {
            is_requested: self.wants_rematch(tx, player.account(), duel.match_id)?,
            is_offered: self.wants_rematch(tx, &opponent, duel.match_id)?,
        })
    }
}

/// A player who chooses the opponent could arrange the result, so only these queues count for ratings, coins and
/// quests.
fn is_rated(queue: &str) -> bool {
    matches!(queue, LIVE | SLOW)
}

/// Data that an earlier build has published lacks [`UNRATED_ENERGY`], and so sets no rate.
fn ignore_missing_energy<T>(level: Result<T>) -> Result<()> {
    match level {
        Err(error) if error.is(EnergyError::NoSuchEnergy) => Ok(()),
        level => level.map(drop),
    }
}
