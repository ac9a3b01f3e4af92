//! The members of guild and party chats. A part that is not enabled has no groups.

use std::sync::Arc;

use linkstead::prelude::*;

use super::records::Log;
use crate::common::Common;
use crate::common::error::{KitError, ensure};
use crate::common::services::{GuildMembers, PartyMembers};
use crate::messages::ChatKind;

#[derive(Clone)]
pub(super) struct Groups(Arc<Common>);

impl Groups {
    pub fn open(setup: &Setup) -> Result<Self> {
        Common::open(setup).map(Self)
    }

    /// Returns the log of the player's guild or party.
    pub fn log_of(&self, tx: &mut DbTx, player: &Account, kind: ChatKind) -> Result<Option<Log>> {
        let id = match (kind, self.guilds()?, self.parties()?) {
            (ChatKind::Guild, Some(guilds), _) => guilds.guild_of(tx, player)?,
            (ChatKind::Party, _, Some(parties)) => parties.party_of(tx, player)?,
            _ => None,
        };
        Ok(id.map(|id| Log::new(player, kind, id.to_string())))
    }

    pub fn members(&self, tx: &mut DbTx, log: &Log) -> Result<Vec<Account>> {
        match (log.kind(), log.id.parse(), self.guilds()?, self.parties()?) {
            (ChatKind::Guild, Ok(id), Some(guilds), _) => guilds.accounts(tx, id),
            (ChatKind::Party, Ok(id), _, Some(parties)) => parties.accounts(tx, id),
            _ => Ok(Vec::new()),
        }
    }

    /// Fails unless the player, who is a member, leads the party or has the guild's permission.
    pub fn check_moderator(&self, tx: &mut DbTx, player: &Account, log: &Log) -> Result<()> {
        if let (ChatKind::Guild, Some(guilds)) = (log.kind(), self.guilds()?) {
            return guilds.check_moderator(tx, player);
        }
        ensure(self.members(tx, log)?.first() == Some(player), KitError::NotPermitted)
    }

    fn guilds(&self) -> Result<Option<Arc<dyn GuildMembers>>> {
        self.0.service()
    }

    fn parties(&self) -> Result<Option<Arc<dyn PartyMembers>>> {
        self.0.service()
    }
}
