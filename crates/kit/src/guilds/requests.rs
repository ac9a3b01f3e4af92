//! The client requests of guilds.

use linkstead::prelude::*;

use super::{GuildError, Guilds};
use crate::common::account;
use crate::messages::{
    AssignRank, EditGuild, Empty, FoundGuild, Guild, GuildId, GuildInvited, GuildMemberPage, GuildPage,
    GuildRanks, JoinResult, NameSearch, OwnGuild, Paging, PlayerId,
};

/// The module `Guilds`.
pub struct GuildRequests(Guilds);

impl GuildRequests {
    pub(crate) fn open(setup: &Setup) -> Result<Self> {
        Guilds::open(setup).map(Self)
    }
}

#[module(
    id = 11220,
    name = "Guilds",
    choice = "hash_account",
    movable,
    pushes(GuildInvited),
    errors(GuildError)
)]
impl GuildRequests {
    /// The player's guild, rank, invitations and applications.
    #[view]
    fn mine(&self, tx: &mut DbTx, player: &Subscriber, _request: Empty) -> Result<OwnGuild> {
        self.0.own(tx, player.account())
    }

    /// Any guild, by its ID.
    #[view]
    fn get(&self, tx: &mut DbTx, guild: GuildId) -> Result<Guild> {
        Ok(self.0.get(tx, guild.id)?.ok_or(GuildError::NoSuchGuild)?)
    }

    /// A page of the members of the player's guild.
    #[view]
    fn members(&self, tx: &mut DbTx, player: &Subscriber, page: Paging) -> Result<GuildMemberPage> {
        let guild = self.0.guild_of(tx, player.account())?.ok_or(GuildError::NotInGuild)?;
        self.0.members(tx, guild, &page)
    }

    /// A page of the guild's applicants. Needs `can_invite`.
    #[view]
    fn applicants(&self, tx: &mut DbTx, player: &Subscriber, page: Paging) -> Result<GuildMemberPage> {
        let guild = self.0.authorize(tx, player.account(), |rank| rank.can_invite)?.guild;
        self.0.applicants(tx, guild, &page)
    }

    /// A page of the players that the guild has barred. Needs `can_kick`.
    #[view]
    fn barred(&self, tx: &mut DbTx, player: &Subscriber, page: Paging) -> Result<GuildMemberPage> {
        let guild = self.0.authorize(tx, player.account(), |rank| rank.can_kick)?.guild;
        self.0.barred(tx, guild, &page)
    }

    /// Finds guilds by the beginning of their names.
    #[handler(level = "sheddable")]
    async fn search(&self, _cx: &Cx, search: NameSearch) -> Result<GuildPage> {
        self.0.search(&search).await
    }

    /// Creates a guild with the player as its leader.
    #[handler]
    async fn found(&self, tx: &mut Tx, request: FoundGuild) -> Result<Guild> {
        let player = tx.account().clone();
        self.0.found(tx, &player, &request)
    }

    /// Changes the guild's name, description or access. Needs `can_edit`.
    #[handler]
    async fn edit(&self, tx: &mut Tx, request: EditGuild) -> Result<Guild> {
        let player = tx.account().clone();
        self.0.edit(tx, &player, &request)
    }

    /// Replaces the guild's ranks. Only for the leader.
    #[handler]
    async fn set_ranks(&self, tx: &mut Tx, request: GuildRanks) -> Result<()> {
        let player = tx.account().clone();
        self.0.set_ranks(tx, &player, &request.ranks)
    }

    /// Joins an open guild, accepts an invitation, or applies.
    #[handler]
    async fn join(&self, tx: &mut Tx, guild: GuildId) -> Result<JoinResult> {
        let player = tx.account().clone();
        Ok(JoinResult { is_member: self.0.join(tx, &player, guild.id)? })
    }

    /// Declines an invitation, or withdraws an application.
    #[handler]
    async fn decline(&self, tx: &mut Tx, guild: GuildId) -> Result<()> {
        let player = tx.account().clone();
        self.0.decline(tx, &player, guild.id)
    }

    /// Invites a player, who gets the push `GuildInvited`. Needs `can_invite`.
    #[handler]
    async fn invite(&self, tx: &mut Tx, other: PlayerId) -> Result<()> {
        let player = tx.account().clone();
        self.0.invite(tx, &player, &account(&other.account)?)
    }

    /// Approves an application. Needs `can_invite`.
    #[handler]
    async fn approve(&self, tx: &mut Tx, other: PlayerId) -> Result<()> {
        let player = tx.account().clone();
        self.0.approve(tx, &player, &account(&other.account)?)
    }

    /// Rejects an application, or withdraws an invitation. Needs `can_invite`.
    #[handler]
    async fn reject(&self, tx: &mut Tx, other: PlayerId) -> Result<()> {
        let player = tx.account().clone();
        self.0.reject(tx, &player, &account(&other.account)?)
    }

    /// Removes a member of a lower rank. Needs `can_kick`.
    #[handler]
    async fn kick(&self, tx: &mut Tx, other: PlayerId) -> Result<()> {
        let player = tx.account().clone();
        self.0.kick(tx, &player, &account(&other.account)?)
    }

    /// Keeps a player out of the guild. Needs `can_kick`.
    #[handler]
    async fn bar(&self, tx: &mut Tx, other: PlayerId) -> Result<()> {
        let player = tx.account().clone();
        self.0.bar(tx, &player, &account(&other.account)?)
    }

    /// Lifts a player's bar. Needs `can_kick`.
    #[handler]
    async fn unbar(&self, tx: &mut Tx, other: PlayerId) -> Result<()> {
        let player = tx.account().clone();
        self.0.unbar(tx, &player, &account(&other.account)?)
    }

    /// Makes another member the leader. Only for the leader.
    #[handler]
    async fn transfer(&self, tx: &mut Tx, other: PlayerId) -> Result<()> {
        let player = tx.account().clone();
        self.0.transfer(tx, &player, &account(&other.account)?)
    }

    /// Moves a member between lower ranks. Needs `can_promote`.
    #[handler]
    async fn assign_rank(&self, tx: &mut Tx, request: AssignRank) -> Result<()> {
        let player = tx.account().clone();
        let other = account(&request.account)?;
        match request.rank_id {
            0 => self.0.assign_rank(tx, &player, &other, request.rank),
            id => self.0.assign_rank_by_id(tx, &player, &other, id),
        }
    }

    /// Leaves the guild.
    #[handler]
    async fn leave(&self, tx: &mut Tx, _request: Empty) -> Result<()> {
        let player = tx.account().clone();
        self.0.leave(tx, &player)
    }

    /// Disbands the guild. Only for the leader.
    #[handler]
    async fn disband(&self, tx: &mut Tx, _request: Empty) -> Result<()> {
        let player = tx.account().clone();
        self.0.disband(tx, &player)
    }
}
