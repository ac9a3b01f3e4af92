//! The client requests of queues and lobbies. The framework serves those of the match type.

use linkstead::prelude::*;

use super::{Matchmaking, MatchmakingError};
use crate::common::account;
use crate::common::error::{KitError, ensure};
use crate::messages::{
    Empty, LobbyCode, LobbyList, LobbyReady, MatchmakingStatus, NewLobby, PlayerId, QueueName,
};

/// The module `Matchmaking`.
pub struct MatchmakingRequests(Matchmaking);

impl MatchmakingRequests {
    pub(crate) fn open(setup: &Setup) -> Result<Self> {
        Matchmaking::open(setup).map(Self)
    }
}

#[module(id = 11241, name = "Matchmaking", choice = "hash_account", movable, errors(MatchmakingError))]
impl MatchmakingRequests {
    /// The player's place in a queue, a lobby or a match.
    #[view]
    fn status(&self, tx: &mut DbTx, player: &Subscriber, _request: Empty) -> Result<MatchmakingStatus> {
        self.0.status(tx, player.account())
    }

    /// Enters a queue alone.
    #[handler]
    async fn enter(&self, tx: &mut Tx, request: QueueName) -> Result<()> {
        ensure(
            request.settings.is_empty(),
            Error::detailed(&KitError::UnknownValue, "only lobbies have settings"),
        )?;
        self.0.enter(tx, &request.queue)
    }

    /// Leaves the queue or the lobby. If the reply has a match, that has formed first; join it to play or to leave it.
    #[handler]
    async fn leave(&self, tx: &mut Tx, _request: Empty) -> Result<MatchmakingStatus> {
        let player = tx.account().clone();
        self.0.leave(tx, &player)?;
        self.0.status(tx, &player)
    }

    /// Opens a lobby with the player as its leader. The leader repeats it to change the lobby.
    #[handler]
    async fn open_lobby(&self, tx: &mut Tx, request: NewLobby) -> Result<LobbyCode> {
        Ok(LobbyCode { code: self.0.open_lobby(tx, &request)? })
    }

    /// The listed lobbies of a queue that have a free place and these settings.
    #[view]
    fn lobbies(&self, tx: &mut DbTx, request: QueueName) -> Result<LobbyList> {
        self.0.lobbies_with(tx, &request.queue, &request.settings)
    }

    /// Joins the lobby with this code, or its running match if the queue has `late_joins`.
    #[handler]
    async fn join_lobby(&self, tx: &mut Tx, request: LobbyCode) -> Result<()> {
        self.0.join_lobby(tx, &request.code)
    }

    /// Shows the other members of the lobby whether the player is ready.
    #[handler]
    async fn set_ready(&self, tx: &mut Tx, request: LobbyReady) -> Result<()> {
        let player = tx.account().clone();
        self.0.set_ready(tx, &player, request.is_ready)
    }

    /// Starts the lobby's match. Only for its leader.
    #[handler]
    async fn start_lobby(&self, tx: &mut Tx, _request: Empty) -> Result<()> {
        let player = tx.account().clone();
        self.0.start_lobby(tx, &player)
    }

    /// Takes another player out of the lobby, for good. Only for its leader.
    #[handler]
    async fn remove_from_lobby(&self, tx: &mut Tx, other: PlayerId) -> Result<()> {
        let player = tx.account().clone();
        self.0.remove_from_lobby(tx, &player, &account(&other.account)?)
    }
}
