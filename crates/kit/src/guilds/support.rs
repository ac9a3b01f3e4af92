//! Finds, shows and corrects guilds. The permissions of their ranks do not apply to operators.

use std::sync::Arc;

use linkstead::prelude::*;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{GuildError, Guilds};
use crate::common::error::{KitError, ensure};
use crate::common::{Common, account, text};
use crate::hooks::Action;
use crate::support::{PlayerDetails, Search, paging};

pub(super) struct GuildSupport {
    common: Arc<Common>,
    guilds: Guilds,
}

#[derive(Deserialize, JsonSchema)]
struct GuildId {
    id: u64,
}

#[derive(Deserialize, JsonSchema)]
struct Show {
    id: u64,
    /// The `next` of the previous page of members.
    #[serde(default)]
    page_token: String,
}

#[derive(Deserialize, JsonSchema)]
struct Edit {
    id: u64,
    name: String,
    description: String,
    /// Whether the members are kept from changing the name. Without it, that stays as it is.
    lock: Option<bool>,
}

#[derive(Deserialize, JsonSchema)]
struct Member {
    /// The guild's id.
    id: u64,
    /// The member's account ID.
    account: String,
}

impl GuildSupport {
    pub fn open(setup: &Setup) -> Result<Self> {
        Ok(Self { common: Common::open(setup)?, guilds: Guilds::open(setup)? })
    }
}

#[module(id = 11292, name = "GuildSupport", movable)]
impl GuildSupport {
    /// Lists guilds by the beginning of their name.
    #[gm_function(id = "support.guild.search", risk = "read")]
    async fn search(&self, _cx: &Cx, search: Search) -> Result<Value> {
        let mut page = self.guilds.search(&search.by_name(&self.common)).await?;
        page.guilds.iter_mut().for_each(|guild| guild.data.clear());
        Ok(json!(page))
    }

    /// Returns a guild and a page of its members.
    #[gm_function(id = "support.guild.show", risk = "read")]
    async fn show(&self, tx: &mut Tx, show: Show) -> Result<Value> {
        let guild = self.guilds.get(tx, show.id)?.ok_or(GuildError::NoSuchGuild)?;
        let page = self.guilds.members(tx, show.id, &paging(&self.common, &show.page_token))?;
        Ok(json!({ "guild": guild, "members": page.members, "next": page.next }))
    }

    /// Sets a guild's name and description. The game's filter and hooks do not run.
    #[gm_function(id = "support.guild.edit", risk = "write")]
    async fn edit(&self, tx: &mut Tx, edit: Edit) -> Result<()> {
        let settings = &self.common.settings;
        let name = text::name(&edit.name, &(settings.name_min..=settings.name_max))?;
        let old = self.guilds.get(tx, edit.id)?.ok_or(GuildError::NoSuchGuild)?;
        self.guilds.names.claim(tx, &edit.id, &old.name, &name)?;
        let record = self.guilds.table.get_mut(tx, &edit.id)?.ok_or(GuildError::NoSuchGuild)?;
        record.name = name;
        record.is_name_locked = edit.lock.unwrap_or(record.is_name_locked);
        record.description = text::prose(&edit.description, &(0..=settings.guilds.description_max))?;
        Ok(())
    }

    /// Makes a member the guild's leader.
    #[gm_function(id = "support.guild.set_leader", risk = "write")]
    async fn set_leader(&self, tx: &mut Tx, member: Member) -> Result<()> {
        let account = account(&member.account)?;
        self.guilds.set_leader(tx, member.id, &account)?;
        self.common.forced_action(tx, &account, Action::LeadGuild { guild: member.id })
    }

    /// Removes a member other than the leader, as if the player had left.
    #[gm_function(id = "support.guild.remove_member", risk = "write")]
    async fn remove_member(&self, tx: &mut Tx, member: Member) -> Result<()> {
        let account = account(&member.account)?;
        let guild = self.guilds.own(tx, &account)?.guild.filter(|guild| guild.id == member.id);
        // Removing the last member would disband the guild without an approval.
        let is_leader = guild.ok_or(GuildError::NotInGuild)?.leader == member.account;
        ensure(!is_leader, Error::detailed(&KitError::NotPermitted, "make another member the leader first"))?;
        self.guilds.leave(tx, &account)
    }

    /// Ends a guild, and frees its name. This cannot be undone.
    #[gm_function(id = "support.guild.disband", risk = "danger")]
    async fn disband(&self, tx: &mut Tx, guild: GuildId) -> Result<()> {
        let leader = account(&self.guilds.get(tx, guild.id)?.ok_or(GuildError::NoSuchGuild)?.leader)?;
        self.guilds.remove_guild(tx, guild.id)?;
        self.common.forced_action(tx, &leader, Action::DisbandGuild { guild: guild.id })
    }
}

impl PlayerDetails for Guilds {
    fn describe(&self, tx: &mut DbTx, player: &Account, shown: &mut Value) -> Result<()> {
        let guild = self.own(tx, player)?.guild;
        shown["guild"] = guild.map(|guild| json!({ "id": guild.id, "name": guild.name })).into();
        Ok(())
    }
}
