//! The ways into a guild: joining, applications and invitations.

use linkstead::prelude::*;

use super::records::{APPLICANTS, MEMBERS, Member, Player};
use super::{GuildError, Guilds};
use crate::common::error::{KitError, ensure};
use crate::common::invitations::{self, Invitation};
use crate::common::{after_ms, now_ms};
use crate::hooks::Action;
use crate::messages::{GuildAccess, GuildInvited};

impl Guilds {
    /// Joins a guild that is open or has invited the player, and otherwise applies to it. Returns whether the player
    /// is now a member.
    pub fn join(&self, tx: &mut DbTx, player: &Account, guild: u64) -> Result<bool> {
        let record = self.players.get(tx, player)?.unwrap_or_default();
        if let Some(own) = record.guild {
            return ensure(own == guild, GuildError::AlreadyInGuild).map(|()| true);
        }
        let access = self.require(tx, guild)?.access();
        ensure(!self.is_barred(tx, guild, player)?, GuildError::Barred)?;
        if access == GuildAccess::Open
            || invitations::valid(&record.invitations, now_ms(tx)).any(|id| id == guild)
        {
            return self.add_member(tx, guild, player).map(|()| true);
        }
        ensure(access == GuildAccess::ByApplication, KitError::NotInvited)?;
        if !record.applications.contains(&guild) {
            self.apply(tx, player, guild)?;
        }
        Ok(false)
    }

    /// Withdraws the player's application to a guild, or declines its invitation.
    pub fn decline(&self, tx: &mut DbTx, player: &Account, guild: u64) -> Result<()> {
        self.remove_candidate(tx, guild, player)?;
        self.common.action(tx, player, Action::RejectFromGuild { guild, other: player })
    }

    /// Invites `other` to the player's guild.
    pub fn invite(&self, tx: &mut DbTx, player: &Account, other: &Account) -> Result<()> {
        let guild = self.authorize(tx, player, |rank| rank.can_invite)?.guild;
        let is_delivered = self.profiles.reaches(tx, player, other)?;
        let record = self.players.get(tx, other)?.unwrap_or_default();
        ensure(record.guild.is_none(), GuildError::AlreadyInGuild)?;
        ensure(!self.is_barred(tx, guild, other)?, GuildError::Barred)?;
        let settings = &self.common.settings;
        let new = Invitation { id: guild, expires_ms: after_ms(tx, settings.guilds.invitation_life.0) };
        let all = invitations::with(tx, &self.table, &record.invitations, new, settings.invitations_max)?;
        if is_delivered {
            self.players.get_or_default(tx, other)?.invitations = all;
            let push = GuildInvited { guild: self.get(tx, guild)?, by: self.profiles.get(tx, player)? };
            self.common.presence.push(tx, other, &push)?;
        }
        self.common.action(tx, player, Action::InviteToGuild { guild, other })
    }

    /// Makes an applicant a member of the player's guild.
    pub fn approve(&self, tx: &mut DbTx, player: &Account, other: &Account) -> Result<()> {
        let guild = self.authorize(tx, player, |rank| rank.can_invite)?.guild;
        ensure(self.lists.contains(tx, &(guild, APPLICANTS), other)?, GuildError::NoApplication)?;
        self.add_member(tx, guild, other)
    }

    /// Removes the application or invitation of `other`, if there is one.
    pub fn reject(&self, tx: &mut DbTx, player: &Account, other: &Account) -> Result<()> {
        let guild = self.authorize(tx, player, |rank| rank.can_invite)?.guild;
        self.remove_candidate(tx, guild, other)?;
        self.common.action(tx, player, Action::RejectFromGuild { guild, other })
    }

    /// Adds a member regardless of the guild's access or a bar, and removes the account's applications and invitations.
    pub fn add_member(&self, tx: &mut DbTx, guild: u64, account: &Account) -> Result<()> {
        self.profiles.require(tx, account)?;
        ensure(self.guild_of(tx, account)?.is_none(), GuildError::AlreadyInGuild)?;
        let record = self.require_mut(tx, guild)?;
        let members_max = record.members_max.unwrap_or(self.common.settings.guilds.members_max);
        ensure(record.member_count < members_max, GuildError::GuildFull)?;
        record.member_count += 1;
        if self.is_barred(tx, guild, account)? {
            self.remove_bar(tx, guild, account)?;
        }
        self.remove_player(tx, account)?;
        self.players.put(tx, account, Player { guild: Some(guild), ..Player::default() })?;
        self.lists.insert(tx, &(guild, MEMBERS), account, Member { rank: 0, since_ms: now_ms(tx) })?;
        self.common.action(tx, account, Action::JoinGuild { guild })
    }

    fn apply(&self, tx: &mut DbTx, player: &Account, guild: u64) -> Result<()> {
        self.profiles.require(tx, player)?;
        let limits = &self.common.settings.guilds;
        let applicants = (guild, APPLICANTS);
        ensure(self.lists.len(tx, &applicants)? < limits.applicants_max, GuildError::TooManyApplicants)?;
        let applications = &mut self.players.get_or_default(tx, player)?.applications;
        ensure(applications.len() < limits.applications_max, GuildError::TooManyApplications)?;
        applications.push(guild);
        self.lists.insert(tx, &applicants, player, Member { rank: 0, since_ms: now_ms(tx) })?;
        self.common.action(tx, player, Action::ApplyToGuild { guild })
    }

    pub(super) fn remove_candidate(&self, tx: &mut DbTx, guild: u64, account: &Account) -> Result<()> {
        if let Some(record) = self.players.get_mut(tx, account)? {
            record.applications.retain(|id| *id != guild);
            record.invitations.retain(|invitation| invitation.id != guild);
            self.lists.remove(tx, &(guild, APPLICANTS), account)?;
        }
        Ok(())
    }

    /// Removes the record and the applications of a player who is in no guild.
    pub(super) fn remove_player(&self, tx: &mut DbTx, account: &Account) -> Result<()> {
        let record = self.players.get(tx, account)?.unwrap_or_default();
        tx.each(&record.applications, |tx, guild| self.lists.remove(tx, &(*guild, APPLICANTS), account))?;
        self.players.remove(tx, account)?;
        Ok(())
    }
}
