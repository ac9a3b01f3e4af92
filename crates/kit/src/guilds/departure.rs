//! The ways out of a guild, the leader's succession, and the end of a guild.

use std::cmp::Reverse;

use linkstead::prelude::*;
use serde_json::{Value, json};

use super::records::{APPLICANTS, MEMBERS};
use super::{GuildError, Guilds};
use crate::common::PlayerData;
use crate::hooks::Action;

impl Guilds {
    /// Leaves the guild. A leader's successor is the longest-standing member of the highest rank who is not banned. The
    /// last member's departure ends the guild.
    pub fn leave(&self, tx: &mut DbTx, player: &Account) -> Result<()> {
        let guild = self.guild_of(tx, player)?.ok_or(GuildError::NotInGuild)?;
        let mut actions = self.remove_member(tx, guild, player)?.into_iter();
        actions.try_for_each(|(account, action)| self.common.action(tx, &account, action))
    }

    /// Removes a member of a lower rank than the player's.
    pub fn kick(&self, tx: &mut DbTx, player: &Account, other: &Account) -> Result<()> {
        let authority = self.authorize(tx, player, |rank| rank.can_kick)?;
        self.check_above(tx, &authority, other)?;
        self.leave(tx, other)?;
        self.common.action(tx, player, Action::KickFromGuild { guild: authority.guild, other })
    }

    /// Ends the guild that the player leads, and frees its name.
    pub fn disband(&self, tx: &mut DbTx, player: &Account) -> Result<()> {
        let guild = self.led_by(tx, player)?;
        self.remove_guild(tx, guild)?;
        self.common.action(tx, player, Action::DisbandGuild { guild })
    }

    /// Returns the actions for the game's hook.
    fn remove_member(
        &self,
        tx: &mut DbTx,
        guild: u64,
        account: &Account,
    ) -> Result<Vec<(Account, Action<'static>)>> {
        let record = self.require_mut(tx, guild)?;
        record.member_count -= 1;
        let was_leader = record.leader == account.as_str();
        self.lists.remove(tx, &(guild, MEMBERS), account)?;
        self.players.remove(tx, account)?;
        let mut actions = vec![(account.clone(), Action::LeaveGuild { guild })];
        if was_leader {
            if let Some(successor) = self.successor(tx, guild)? {
                self.set_leader(tx, guild, &successor)?;
                actions.push((successor, Action::LeadGuild { guild }));
            } else {
                self.remove_guild(tx, guild)?;
                actions.push((account.clone(), Action::DisbandGuild { guild }));
            }
        }
        Ok(actions)
    }

    /// A banned member succeeds only if all are banned.
    fn successor(&self, tx: &mut DbTx, guild: u64) -> Result<Option<Account>> {
        let mut members = self.all(tx, guild, MEMBERS)?;
        members.sort_by_key(|(_, it)| (Reverse(it.rank), it.since_ms));
        let accounts: Vec<_> = members.into_iter().map(|(account, _)| account).collect();
        self.common.framework.prefetch_bans(tx, &accounts)?;

        for account in &accounts {
            if !self.common.is_banned(tx, account)? {
                return Ok(Some(account.clone()));
            }
        }
        Ok(accounts.into_iter().next())
    }

    pub(crate) fn remove_guild(&self, tx: &mut DbTx, guild: u64) -> Result<()> {
        let members = self.accounts(tx, guild)?;
        let applicants: Vec<_> = self.all(tx, guild, APPLICANTS)?.into_iter().map(|(it, _)| it).collect();
        self.players.prefetch_mut(tx, &[members.as_slice(), &applicants].concat())?;
        for account in &members {
            self.players.remove(tx, account)?;
        }
        for account in &applicants {
            self.remove_candidate(tx, guild, account)?;
        }
        self.remove_all_bars(tx, guild)?;
        self.lists.clear(tx, &(guild, MEMBERS))?;
        let name = self.require(tx, guild)?.name;
        self.names.release(tx, &guild, &name)?;
        self.table.remove(tx, &guild)?;
        Ok(())
    }
}

impl PlayerData for Guilds {
    fn export(&self, tx: &mut DbTx, account: &Account) -> Result<Value> {
        let mut data = json!(self.own(tx, account)?);
        data["barred_from"] = json!(self.bars.get(tx, account)?.unwrap_or_default().guilds);
        Ok(data)
    }

    fn erase(&self, tx: &mut DbTx, account: &Account) -> Result<bool> {
        if let Some(guild) = self.bars.get(tx, account)?.and_then(|bars| bars.guilds.last().copied()) {
            return self.remove_bar(tx, guild, account).map(|()| false);
        }
        if let Some(guild) = self.guild_of(tx, account)? {
            for (account, action) in self.remove_member(tx, guild, account)? {
                self.common.forced_action(tx, &account, action)?;
            }
        }
        self.remove_player(tx, account).map(|()| true)
    }
}
