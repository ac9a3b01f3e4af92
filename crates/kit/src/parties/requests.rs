//! The client requests of parties.

use linkstead::prelude::*;

use super::{Parties, PartyError};
use crate::common::account;
use crate::messages::{Empty, OwnParty, PartyId, PartyInvited, PlayerId, Readiness, ReadyCheck};

/// The module `Parties`.
pub struct PartyRequests(Parties);

impl PartyRequests {
    pub(crate) fn open(setup: &Setup) -> Result<Self> {
        Parties::open(setup).map(Self)
    }
}

#[module(
    id = 11230,
    name = "Parties",
    choice = "hash_account",
    movable,
    pushes(PartyInvited),
    errors(PartyError)
)]
impl PartyRequests {
    /// The player's party with its state, and the invitations.
    #[view]
    fn mine(&self, tx: &mut DbTx, player: &Subscriber, _request: Empty) -> Result<OwnParty> {
        self.0.own(tx, player.account())
    }

    /// Creates a party with the player as its leader.
    #[handler]
    async fn create(&self, tx: &mut Tx, _request: Empty) -> Result<PartyId> {
        let player = tx.account().clone();
        Ok(PartyId { id: self.0.create(tx, &player)? })
    }

    /// Invites a player, who gets the push `PartyInvited`. Only for the leader.
    #[handler]
    async fn invite(&self, tx: &mut Tx, other: PlayerId) -> Result<()> {
        let player = tx.account().clone();
        self.0.invite(tx, &player, &account(&other.account)?)
    }

    /// Removes a member. Only for the leader.
    #[handler]
    async fn kick(&self, tx: &mut Tx, other: PlayerId) -> Result<()> {
        let player = tx.account().clone();
        self.0.kick(tx, &player, &account(&other.account)?)
    }

    /// Makes another member the leader. Only for the leader.
    #[handler]
    async fn transfer(&self, tx: &mut Tx, other: PlayerId) -> Result<()> {
        let player = tx.account().clone();
        self.0.transfer(tx, &player, &account(&other.account)?)
    }

    /// Accepts an invitation.
    #[handler]
    async fn join(&self, tx: &mut Tx, party: PartyId) -> Result<()> {
        let player = tx.account().clone();
        self.0.join(tx, &player, party.id)
    }

    /// Declines an invitation.
    #[handler]
    async fn decline(&self, tx: &mut Tx, party: PartyId) -> Result<()> {
        let player = tx.account().clone();
        self.0.decline(tx, &player, party.id)
    }

    /// Leaves the party.
    #[handler]
    async fn leave(&self, tx: &mut Tx, _request: Empty) -> Result<()> {
        let player = tx.account().clone();
        self.0.leave(tx, &player)
    }

    /// Starts a ready check, with or without a queue. Only for the leader.
    #[handler]
    async fn start_check(&self, tx: &mut Tx, check: ReadyCheck) -> Result<()> {
        let player = tx.account().clone();
        self.0.start_check(tx, &player, &check.queue)
    }

    /// Answers the ready check. `false` also takes the party out of its queue.
    #[handler]
    async fn set_ready(&self, tx: &mut Tx, request: Readiness) -> Result<()> {
        let player = tx.account().clone();
        self.0.set_ready(tx, &player, request.is_ready)
    }
}
