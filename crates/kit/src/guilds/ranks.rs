//! Ranks, permissions and the transfer of leadership.

use linkstead::prelude::*;

use super::rank_edit::RankEdit;
use super::records::MEMBERS;
use super::{GuildError, Guilds};
use crate::common::error::{KitError, ensure};
use crate::hooks::{Action, TextKind};
use crate::messages::GuildRank;

/// A member's standing in a guild.
pub(crate) struct Authority {
    pub guild: u64,
    /// The member's rank, or `u32::MAX` for the leader.
    level: u32,
}

pub(super) fn defaults() -> Vec<GuildRank> {
    let officer = GuildRank { can_invite: true, can_kick: true, can_moderate: true, ..GuildRank::default() };
    vec![GuildRank::default().with_name("Member"), officer.with_name("Officer")]
}

impl Guilds {
    /// Replaces the ranks of the guild that the player leads. Members keep their rank wherever it moves. A rank is
    /// found by its id, or else by its name or its place. Members whose rank no longer exists get rank 0.
    ///
    /// # Errors
    ///
    /// `RANK_IN_USE` if rank 0 would be a promotion for them, or if the edit also adds a rank that may be theirs.
    pub fn set_ranks(&self, tx: &mut DbTx, player: &Account, ranks: &[GuildRank]) -> Result<()> {
        let guild = self.led_by(tx, player)?;
        ensure(
            (1..=self.common.settings.guilds.ranks_max).contains(&ranks.len()),
            GuildError::InvalidRankCount,
        )?;
        let mut ranks = ranks.to_vec();
        for rank in &mut ranks {
            rank.name = self.common.name(tx, player, TextKind::RankName, &rank.name)?;
        }
        let (old, mut last_id) = self.require_mut(tx, guild)?.identified_ranks();
        let edit = RankEdit::new(&old, &ranks);
        self.move_members(tx, guild, player, &edit)?;
        let mut identified = ranks.clone();
        for (index, rank) in identified.iter_mut().enumerate() {
            rank.id = edit.kept_id(index).unwrap_or_else(|| {
                last_id += 1;
                last_id
            });
        }
        let record = self.require_mut(tx, guild)?;
        record.ranks = identified;
        record.last_rank_id = last_id;
        self.set_leader(tx, guild, player)?;
        self.common.action(tx, player, Action::EditGuild { guild })
    }

    /// Gives a member another rank. Both the old and the new rank must be below the player's.
    pub fn assign_rank(&self, tx: &mut DbTx, player: &Account, other: &Account, rank: u32) -> Result<()> {
        let authority = self.authorize(tx, player, |rank| rank.can_promote)?;
        let guild = authority.guild;
        ensure((rank as usize) < self.require(tx, guild)?.ranks.len(), GuildError::NoSuchRank)?;
        ensure(rank < authority.level, KitError::NotPermitted)?;
        self.check_above(tx, &authority, other)?;
        if rank > self.member(tx, guild, other)?.rank {
            self.common.require_not_banned(tx, other)?;
        }
        self.set_rank(tx, guild, other, rank)?;
        self.common.action(tx, player, Action::AssignRank { guild, other, rank })
    }

    /// Like [`assign_rank`](Self::assign_rank), with the rank's id, which no edit of the ranks changes.
    pub fn assign_rank_by_id(&self, tx: &mut DbTx, player: &Account, other: &Account, id: u32) -> Result<()> {
        let guild = self.authorize(tx, player, |rank| rank.can_promote)?.guild;
        let index = self.require(tx, guild)?.ranks.iter().position(|rank| rank.id == id);
        self.assign_rank(tx, player, other, index.ok_or(GuildError::NoSuchRank)? as u32)
    }

    /// Makes another member the leader. The former leader keeps the highest rank.
    pub fn transfer(&self, tx: &mut DbTx, player: &Account, other: &Account) -> Result<()> {
        let guild = self.led_by(tx, player)?;
        ensure(player != other, KitError::SamePlayer)?;
        self.common.require_not_banned(tx, other)?;
        self.set_leader(tx, guild, other)?;
        self.common.action(tx, other, Action::LeadGuild { guild })
    }

    /// Fails unless the player leads a guild or has a rank with the permission, and is not banned.
    pub(crate) fn authorize(
        &self,
        tx: &mut DbTx,
        player: &Account,
        permits: fn(&GuildRank) -> bool,
    ) -> Result<Authority> {
        let guild = self.guild_of(tx, player)?.ok_or(GuildError::NotInGuild)?;
        self.common.require_not_banned(tx, player)?;
        let record = self.require(tx, guild)?;
        if record.leader == player.as_str() {
            return Ok(Authority { guild, level: u32::MAX });
        }
        let level = self.member(tx, guild, player)?.rank;
        ensure(record.ranks.get(level as usize).is_some_and(permits), KitError::NotPermitted)?;
        Ok(Authority { guild, level })
    }

    pub(super) fn led_by(&self, tx: &mut DbTx, player: &Account) -> Result<u64> {
        Ok(self.authorize(tx, player, |_| false)?.guild)
    }

    pub(super) fn check_above(&self, tx: &mut DbTx, authority: &Authority, other: &Account) -> Result<()> {
        let rank = self.member(tx, authority.guild, other)?.rank;
        let is_leader = self.require(tx, authority.guild)?.leader == other.as_str();
        ensure(!is_leader && rank < authority.level, KitError::NotPermitted)
    }

    pub(crate) fn set_leader(&self, tx: &mut DbTx, guild: u64, account: &Account) -> Result<()> {
        let record = self.require_mut(tx, guild)?;
        record.leader = account.to_string();
        let highest = record.ranks.len() as u32 - 1;
        self.set_rank(tx, guild, account, highest)
    }

    /// Gives each member the new index of their rank. It skips the leader, whose rank is always the highest.
    fn move_members(&self, tx: &mut DbTx, guild: u64, leader: &Account, edit: &RankEdit<'_>) -> Result<()> {
        for (account, member) in self.all(tx, guild, MEMBERS)?.iter().filter(|(account, _)| account != leader)
        {
            let rank = edit.destination(member.rank as usize).ok_or(GuildError::RankInUse)? as u32;
            if rank != member.rank {
                self.set_rank(tx, guild, account, rank)?;
            }
        }
        Ok(())
    }

    fn set_rank(&self, tx: &mut DbTx, guild: u64, account: &Account, rank: u32) -> Result<()> {
        let updated = self.lists.update(tx, &(guild, MEMBERS), account, |member| member.rank = rank)?;
        Ok(updated.ok_or(GuildError::NotInGuild)?)
    }
}
