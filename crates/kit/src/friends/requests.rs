//! The client requests of friends.

use linkstead::prelude::*;

use super::{FriendError, Friends};
use crate::common::{account, known};
use crate::messages::{FriendAdded, FriendPage, FriendRequestResult, FriendRequested, ListFriends, PlayerId};

/// The module `Friends`.
pub struct FriendRequests(Friends);

impl FriendRequests {
    pub(crate) fn open(setup: &Setup) -> Result<Self> {
        let friends = Friends::open(setup)?;
        if friends.common.settings.friends.blocks_in_matches {
            setup.respect_blocks(&(std::sync::Arc::new(friends.clone()) as _));
        }
        Ok(Self(friends))
    }
}

#[module(
    id = 11210,
    name = "Friends",
    choice = "hash_account",
    movable,
    pushes(FriendRequested, FriendAdded),
    errors(FriendError)
)]
impl FriendRequests {
    /// A page of the friends with their online status, or of the requests or blocked players.
    #[view]
    fn list(&self, tx: &mut DbTx, player: &Subscriber, request: ListFriends) -> Result<FriendPage> {
        self.0.list(tx, player.account(), known(request.list)?, &request.page.unwrap_or_default())
    }

    /// Sends a friend request. If the other player has sent one too, the two become friends.
    #[handler]
    async fn request(&self, tx: &mut Tx, other: PlayerId) -> Result<FriendRequestResult> {
        let player = tx.account().clone();
        Ok(FriendRequestResult { is_friend: self.0.request(tx, &player, &account(&other.account)?)? })
    }

    /// Accepts a friend request. Its sender gets the push `FriendAdded`.
    #[handler]
    async fn accept(&self, tx: &mut Tx, other: PlayerId) -> Result<()> {
        let player = tx.account().clone();
        self.0.accept(tx, &player, &account(&other.account)?)
    }

    /// Declines a friend request.
    #[handler]
    async fn decline(&self, tx: &mut Tx, other: PlayerId) -> Result<()> {
        let player = tx.account().clone();
        self.0.decline(tx, &player, &account(&other.account)?)
    }

    /// Ends a friendship, or withdraws a request.
    #[handler]
    async fn remove(&self, tx: &mut Tx, other: PlayerId) -> Result<()> {
        let player = tx.account().clone();
        self.0.remove(tx, &player, &account(&other.account)?)
    }

    /// Blocks a player.
    #[handler]
    async fn block(&self, tx: &mut Tx, other: PlayerId) -> Result<()> {
        let player = tx.account().clone();
        self.0.block(tx, &player, &account(&other.account)?)
    }

    /// Unblocks a player.
    #[handler]
    async fn unblock(&self, tx: &mut Tx, other: PlayerId) -> Result<()> {
        let player = tx.account().clone();
        self.0.unblock(tx, &player, &account(&other.account)?)
    }
}
