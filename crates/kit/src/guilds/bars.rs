//! The players whom a guild keeps out. A barred player is never a member or an applicant of that guild.

use linkstead::prelude::*;

use super::records::{BARRED, Member};
use super::{GuildError, Guilds};
use crate::common::error::{KitError, ensure};
use crate::common::now_ms;
use crate::hooks::Action;
use crate::messages::{GuildMemberPage, Paging};

impl Guilds {
    /// Keeps `other` out of the player's guild. It kicks a member, and removes an application or invitation.
    ///
    /// # Errors
    ///
    /// `DISABLED` while the setting `guilds.barred_max` is 0.
    pub fn bar(&self, tx: &mut DbTx, player: &Account, other: &Account) -> Result<()> {
        let barred_max = self.common.settings.guilds.barred_max;
        ensure(barred_max > 0, Error::detailed(&KitError::Disabled, "set game.kit.guilds.barred_max"))?;
        let guild = self.authorize(tx, player, |rank| rank.can_kick)?.guild;
        self.profiles.require(tx, other)?;
        if self.is_barred(tx, guild, other)? {
            return Ok(());
        }
        ensure(self.lists.len(tx, &(guild, BARRED))? < barred_max, GuildError::TooManyBarred)?;
        if self.guild_of(tx, other)? == Some(guild) {
            self.kick(tx, player, other)?;
        }
        self.remove_candidate(tx, guild, other)?;
        self.lists.insert(tx, &(guild, BARRED), other, Member { rank: 0, since_ms: now_ms(tx) })?;
        self.bars.get_or_default(tx, other)?.guilds.push(guild);
        self.common.action(tx, player, Action::BarFromGuild { guild, other })
    }

    /// Lifts the bar of `other` in the player's guild, if there is one.
    pub fn unbar(&self, tx: &mut DbTx, player: &Account, other: &Account) -> Result<()> {
        let guild = self.authorize(tx, player, |rank| rank.can_kick)?.guild;
        if !self.is_barred(tx, guild, other)? {
            return Ok(());
        }
        self.remove_bar(tx, guild, other)?;
        self.common.action(tx, player, Action::UnbarFromGuild { guild, other })
    }

    /// Returns a page of the players whom a guild has barred.
    pub fn barred(&self, tx: &mut DbTx, guild: u64, page: &Paging) -> Result<GuildMemberPage> {
        self.page(tx, guild, BARRED, page)
    }

    pub(super) fn is_barred(&self, tx: &mut DbTx, guild: u64, account: &Account) -> Result<bool> {
        Ok(self.lists.contains(tx, &(guild, BARRED), account)?)
    }

    pub(super) fn remove_bar(&self, tx: &mut DbTx, guild: u64, account: &Account) -> Result<()> {
        self.lists.remove(tx, &(guild, BARRED), account)?;
        let guilds = &mut self.bars.get_or_default(tx, account)?.guilds;
        guilds.retain(|id| *id != guild);
        if guilds.is_empty() {
            self.bars.remove(tx, account)?;
        }
        Ok(())
    }

    pub(super) fn remove_all_bars(&self, tx: &mut DbTx, guild: u64) -> Result<()> {
        let accounts: Vec<_> = self.all(tx, guild, BARRED)?.into_iter().map(|(account, _)| account).collect();
        self.bars.prefetch_mut(tx, &accounts)?;
        accounts.iter().try_for_each(|account| self.remove_bar(tx, guild, account))
    }
}
