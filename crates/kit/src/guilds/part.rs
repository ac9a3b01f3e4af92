//! Registers guilds.

use std::sync::Arc;

use linkstead::prelude::*;

use super::support::GuildSupport;
use super::{GuildError, GuildRequests, Guilds};
use crate::common::error::ensure;
use crate::common::part::{Erasure, Kit, NOTHING, Part, Rate, Step};
use crate::common::services::{GuildMembers, Services, handle};
use crate::support::PlayerDetails;

impl Kit {
    /// Enables guilds.
    pub fn guilds(self) -> Self {
        self.part::<Guilds>()
    }
}

handle!(Guilds, guilds of "guilds");

impl Part for Guilds {
    const NAME: &str = "guilds";
    const MODULES: fn(Kit) -> Kit = |kit| kit.module(GuildRequests::open);
    const SUPPORT: Step = |builder| builder.module(GuildSupport::open);
    const TABLES: Step = NOTHING;
    const RATES: &[(&str, Rate)] = &[
        (GuildRequests::JOIN.name, Rate::Invitations),
        (GuildRequests::INVITE.name, Rate::Invitations),
        (GuildRequests::SEARCH.name, Rate::Searches),
        (GuildRequests::FOUND.name, Rate::Edits),
        (GuildRequests::EDIT.name, Rate::Edits),
        (GuildRequests::SET_RANKS.name, Rate::Edits),
    ];
    const PLAYER_DATA: Option<Erasure<Self>> = Some((30, "guilds", |it| it));
    const SERVICES: fn(Arc<Self>, &mut Services) = |it, services| {
        services.add::<dyn PlayerDetails>(it.clone());
        services.add::<dyn GuildMembers>(it);
    };
}

impl GuildMembers for Guilds {
    fn guild_of(&self, tx: &mut DbTx, player: &Account) -> Result<Option<u64>> {
        self.guild_of(tx, player)
    }

    fn accounts(&self, tx: &mut DbTx, guild: u64) -> Result<Vec<Account>> {
        self.accounts(tx, guild)
    }

    fn members_with(&self, tx: &mut DbTx, player: &Account) -> Result<Vec<Account>> {
        let guild = self.guild_of(tx, player)?.ok_or(GuildError::NotInGuild)?;
        self.accounts(tx, guild)
    }

    fn check_exists(&self, tx: &mut DbTx, guild: u64) -> Result<()> {
        ensure(self.table.contains(tx, &guild)?, GuildError::NoSuchGuild)
    }

    fn check_moderator(&self, tx: &mut DbTx, player: &Account) -> Result<()> {
        self.authorize(tx, player, |rank| rank.can_moderate).map(drop)
    }
}
