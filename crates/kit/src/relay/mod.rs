//! Matches without server code: queues, lobbies, and a match type that relays messages between players. It does not
//! validate what players send.

mod listing;
mod part;
mod queue;
mod requests;
mod rules;

use std::collections::BTreeMap;
use std::sync::Arc;

use linkstead::arena::{self, Arena, LobbyDetails, Party, QueueStatus, Refusal};
use linkstead::prelude::*;
use serde_json::{Value, json};

use self::listing::Listing;
pub use self::queue::RelayQueue;
pub use self::requests::MatchmakingRequests;
pub use self::rules::{Relay, RelayError};
use crate::common::error::{KitError, ensure};
use crate::common::{Common, PlayerData, account, text};
use crate::hooks::TextKind;
use crate::messages::{MatchmakingStatus, NewLobby};
use crate::profiles::Profiles;

const NAME_CHARACTERS_MAX: usize = 64;

/// The errors of the module `Matchmaking`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ErrorCode)]
#[non_exhaustive]
pub enum MatchmakingError {
    /// The game has no queue of this name.
    NoSuchQueue = 1_124_101,
    /// This queue has only lobbies; open or join one.
    LobbiesOnly = 1_124_102,
    /// The player is already in a queue, a lobby or a match; leave that first.
    AlreadyEntered = 1_124_103,
    /// No open lobby has this code, or the player is in none.
    NoSuchLobby = 1_124_104,
    /// The lobby has reached its player limit.
    LobbyFull = 1_124_105,
    /// The lobby has too few connected players for a match.
    TooFewPlayers = 1_124_106,
    /// The queue's list of lobbies is full; join one, or open one that is not listed.
    ListFull = 1_124_107,
    /// No server has room for another match; try again later.
    NoCapacity = 1_124_108,
}

/// Puts players into the queues and lobbies of [`Kit::relay`](crate::Kit::relay). Cheap to clone.
///
/// The methods that take a handler's `Tx` act for the sender of its request, who must stay connected to be matched.
///
/// ```no_run
/// use linkstead::prelude::*;
/// use linkstead_kit::relay::Matchmaking;
///
/// fn enter_by_level(matchmaking: &Matchmaking, tx: &mut Tx, level: u32) -> Result<()> {
///     matchmaking.enter(tx, if level < 10 { "novices" } else { "veterans" })
/// }
/// ```
#[derive(Clone)]
pub struct Matchmaking {
    common: Arc<Common>,
    profiles: Profiles,
    arena: Arena<Relay>,
    queues: Arc<BTreeMap<String, RelayQueue>>,
    listings: Table<String, Listing>,
}

impl Matchmaking {
    /// Returns the handle. Fails without [`Kit::relay`](crate::Kit::relay).
    pub fn open(setup: &Setup) -> Result<Self> {
        setup.shared(|| {
            let common = Common::open_for(setup, "relay")?;
            Ok(Self {
                queues: Arc::new(part::checked_queues(&common.registry)?),
                common,
                profiles: Profiles::open(setup)?,
                arena: setup.arena()?,
                listings: setup.table()?,
            })
        })
    }

    /// Returns a player's place in a queue, a lobby or a match.
    pub fn status(&self, tx: &mut DbTx, player: &Account) -> Result<MatchmakingStatus> {
        let mut status = MatchmakingStatus::default();
        let mut players = Vec::new();
        let mut details = LobbyDetails::default();
        if let Some(waiting) =
            self.arena.queue_status(tx, player)?.filter(|it| self.queues.contains_key(&it.queue))
        {
            status.queue = waiting.queue;
            status.lobby_code = waiting.lobby.unwrap_or_default();
            status.absent = waiting.absent;
            status.ready = waiting.ready;
            players = waiting.players;
            details = waiting.details;
        } else if let Some(allocation) = self.arena.open_matches(tx, player)?.pop() {
            status.queue = allocation.queue;
            status.match_id = allocation.id;
            status.rematch_code = allocation.lobby.unwrap_or_default();
            players = allocation.players;
            details = self.arena.lobby(tx, &status.rematch_code)?.map(|it| it.details).unwrap_or_default();
        }
        LobbyDetails { name: status.lobby_name, settings: status.settings, is_listed: status.is_listed } =
            details;

        if let Some(queue) = self.queues.get(&status.queue) {
            status.players_min = queue.players_min;
            status.players_max = queue.players_max;
            if !queue.late_joins.0.is_zero() {
                status.match_code.clone_from(&status.rematch_code);
            }
        }

        let players = players.iter().map(|id| account(id)).collect::<Result<Vec<_>>>()?;
        let profiles = self.profiles.get_all(tx, &players)?;
        status.players =
            players.iter().zip(profiles).map(|(player, profile)| profile.public(player)).collect();
        Ok(status)
    }

    /// Puts the player into a queue alone. A repeat changes nothing while the player waits.
    pub fn enter(&self, tx: &mut Tx, queue: &str) -> Result<()> {
        ensure(!self.queue(queue)?.lobbies_only, MatchmakingError::LobbiesOnly)?;
        let party = self.party(tx, queue)?;
        self.arena.enqueue(tx, queue, &party).map_err(translate)
    }

    /// Takes a player out of a lobby, or the player's whole party out of a queue. A seat in a match stays.
    pub fn leave(&self, tx: &mut DbTx, player: &Account) -> Result<()> {
        Ok(self.arena.dequeue(tx, player).map(drop)?)
    }

    /// Opens a lobby that the player leads, and returns its code. Its leader can repeat this to replace its name, its
    /// settings and `is_listed`.
    pub fn open_lobby(&self, tx: &mut Tx, request: &NewLobby) -> Result<String> {
        self.queue(&request.queue)?;
        let player = tx.account().clone();
        let party = self.lobby_party(tx)?;
        let name = self.lobby_name(tx, &player, &request.name)?;
        let details = LobbyDetails { name, settings: request.settings.clone(), is_listed: request.is_listed };

        tx.nested(|tx| {
            let code = self.arena.open_lobby(tx, &request.queue, &party).map_err(translate)?;
            self.arena.edit_lobby(tx, player.as_str(), &details).map_err(|error| match error.refusal() {
                Some(Refusal::Full) => MatchmakingError::ListFull.into(),
                Some(Refusal::RequestInvalid) => Error::detailed(&KitError::DataTooLarge, error),
                _ => translate(error),
            })?;
            self.forget_listing(tx, &request.queue, &code).map(|()| code)
        })
    }

    fn lobby_name(&self, tx: &mut DbTx, author: &Account, typed: &str) -> Result<String> {
        let length = 0..=NAME_CHARACTERS_MAX;
        let name = text::prose(typed, &length)?.split_whitespace().collect::<Vec<_>>().join(" ");
        if name.is_empty() {
            return Ok(name);
        }
        text::prose(&self.common.hooks()?.filter(tx, author, TextKind::LobbyName, name)?, &length)
    }

    /// Sets whether a member of a lobby is ready.
    pub fn set_ready(&self, tx: &mut DbTx, player: &Account, is_ready: bool) -> Result<()> {
        self.arena.set_ready(tx, player.as_str(), is_ready).map_err(translate)
    }

    /// Adds the player to the lobby with this code, or to its match if the queue has `late_joins`. A lobby outlasts its match.
    pub fn join_lobby(&self, tx: &mut Tx, code: &str) -> Result<()> {
        let party = self.lobby_party(tx)?;
        self.arena.join_lobby(tx, code, &party).map_err(translate)
    }

    /// Takes another player out of the lobby that `leader` leads. That player cannot join it again.
    pub fn remove_from_lobby(&self, tx: &mut DbTx, leader: &Account, other: &Account) -> Result<()> {
        ensure(leader != other, KitError::SamePlayer)?;
        self.led_lobby(tx, leader)?;
        match self.arena.remove_from_lobby(tx, leader.as_str(), other.as_str()) {
            // That player has led the last match, and has not returned yet.
            Err(error) if error.refusal() == Some(Refusal::RequestInvalid) => {
                Err(KitError::NotPermitted.into())
            }
            removed => removed.map_err(translate),
        }
    }

    /// Starts the match of the lobby that the player leads. Players who are not connected stay in the lobby.
    pub fn start_lobby(&self, tx: &mut DbTx, player: &Account) -> Result<()> {
        let lobby = self.led_lobby(tx, player)?;
        let players_max = self.queue(&lobby.queue)?.players_max as usize;

        match self.arena.start_lobby(tx, player) {
            Err(error) if error.refusal() == Some(Refusal::RequestInvalid) => {
                // A restart may have lowered the limit.
                let is_over = lobby.players.len() > players_max;
                Err(if is_over { MatchmakingError::LobbyFull } else { MatchmakingError::TooFewPlayers }
                    .into())
            }
            started => started.map(drop).map_err(translate),
        }
    }

    fn led_lobby(&self, tx: &mut DbTx, player: &Account) -> Result<QueueStatus> {
        let lobby = self.arena.queue_status(tx, player)?.filter(|status| status.lobby.is_some());
        let lobby = lobby.ok_or(MatchmakingError::NoSuchLobby)?;
        ensure(
            lobby.players.first().is_some_and(|leader| leader == player.as_str()),
            KitError::NotPermitted,
        )?;
        Ok(lobby)
    }

    fn queue(&self, name: &str) -> Result<&RelayQueue> {
        Ok(self.queues.get(name).ok_or(MatchmakingError::NoSuchQueue)?)
    }

    /// Lets the game's hook describe the player as it does a party, so that both have a rating and a region.
    fn party(&self, tx: &mut Tx, queue: &str) -> Result<Party> {
        let player = self.admitted(tx)?;
        let party = self.common.hooks()?.enqueue(tx, queue, std::slice::from_ref(&player))?;
        Ok(party.while_connected(&player, tx.link()))
    }

    fn lobby_party(&self, tx: &mut Tx) -> Result<Party> {
        let player = self.admitted(tx)?;
        Ok(Party::new([&player]).while_connected(&player, tx.link()))
    }

    /// Returns the request's sender. A request may still be in flight when a ban or an erasure begins.
    fn admitted(&self, tx: &mut Tx) -> Result<Account> {
        let player = tx.account().clone();
        self.profiles.require(tx, &player)?;
        self.common.require_not_banned(tx, &player)?;

        // A restart may have removed the queue in which the player waits.
        if self.arena.queue_status(tx, &player)?.is_some_and(|it| !self.queues.contains_key(&it.queue)) {
            self.leave(tx, &player)?;
        }
        Ok(player)
    }
}

/// Replaces a refusal of matchmaking by this module's error.
fn translate(error: arena::Error) -> Error {
    match error.refusal() {
        Some(Refusal::PlayerBusy) => MatchmakingError::AlreadyEntered.into(),
        Some(Refusal::NoLobby) => MatchmakingError::NoSuchLobby.into(),
        Some(Refusal::Full) => MatchmakingError::LobbyFull.into(),
        Some(Refusal::NoCapacity) => MatchmakingError::NoCapacity.into(),
        _ => error.into(),
    }
}

impl PlayerData for Matchmaking {
    fn export(&self, tx: &mut DbTx, account: &Account) -> Result<Value> {
        Ok(json!(self.status(tx, account)?))
    }

    fn erase(&self, tx: &mut DbTx, account: &Account) -> Result<bool> {
        self.leave(tx, account)?;
        self.erase_from_listings(tx, account).map(|()| true)
    }
}
