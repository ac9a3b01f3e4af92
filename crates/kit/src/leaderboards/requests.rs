//! The client requests of leaderboards. None submits a score, since a client could send any number.

use linkstead::prelude::*;

use super::{BoardError, Leaderboards};
use crate::common::error::KitError;
use crate::common::services::{Friendships, GuildMembers};
use crate::messages::{ReadAround, ReadBoard, Standings};

/// The module `Leaderboards`.
pub struct BoardRequests {
    boards: Leaderboards,
}

impl BoardRequests {
    pub(crate) fn open(setup: &Setup) -> Result<Self> {
        Ok(Self { boards: Leaderboards::open(setup)? })
    }
}

#[module(id = 11270, name = "Leaderboards", choice = "hash_account", movable, errors(BoardError))]
impl BoardRequests {
    /// Returns a page of a board, from rank 1 down.
    #[handler]
    async fn top(&self, cx: &Cx, request: ReadBoard) -> Result<Standings> {
        self.boards.top(Some(cx.account()), &request).await
    }

    /// Returns the entry of the sender or another player, with its neighbours on each side.
    #[handler]
    async fn around(&self, cx: &Cx, request: ReadAround) -> Result<Standings> {
        self.boards.around(cx.account(), &request).await
    }

    /// Returns a page of the standings of the player and the friends.
    #[handler]
    async fn friends(&self, tx: &mut Tx, request: ReadBoard) -> Result<Standings> {
        let friends = self.boards.store.common.service::<dyn Friendships>()?.ok_or(KitError::Disabled)?;
        let player = tx.account().clone();
        let mut players = friends.accounts(tx, &player)?;
        players.push(player);
        self.boards.among(tx, &players, &request)
    }

    /// Returns a page of the standings of the guild's members.
    #[handler]
    async fn guild(&self, tx: &mut Tx, request: ReadBoard) -> Result<Standings> {
        let guilds = self.boards.store.common.service::<dyn GuildMembers>()?.ok_or(KitError::Disabled)?;
        let player = tx.account().clone();
        let members = guilds.members_with(tx, &player)?;
        self.boards.among(tx, &members, &request)
    }
}
