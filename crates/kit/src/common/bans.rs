//! The actions that a ban refuses. A banned player has no session, so these come from the game's code, from another
//! player, or from a request that was in flight.

use linkstead::prelude::*;

use super::Common;
use super::error::KitError;
use crate::hooks::Action;

impl Common {
    pub fn is_banned(&self, tx: &mut DbTx, account: &Account) -> Result<bool> {
        Ok(self.framework.ban(tx, account)?.is_some())
    }

    pub fn require_not_banned(&self, tx: &mut DbTx, account: &Account) -> Result<()> {
        if self.is_banned(tx, account)? {
            Err(Error::detailed(&KitError::PlayerBanned, account))
        } else {
            Ok(())
        }
    }
}

/// Returns whether the player would gain something, or act on others. Leaving and a store's transactions stay possible.
pub(super) fn refuses(action: Action<'_>) -> bool {
    match action {
        #[cfg(feature = "chat")]
        Action::SendLine { .. } | Action::DeleteLine { .. } => true,
        #[cfg(feature = "saves")]
        Action::WriteSave { .. } | Action::RemoveSave { .. } => true,
        Action::Rename { .. }
        | Action::FoundGuild { .. }
        | Action::ApplyToGuild { .. }
        | Action::JoinGuild { .. }
        | Action::JoinRoom { .. }
        | Action::Report { .. }
        | Action::ClaimMail { .. }
        | Action::Buy { .. }
        | Action::ClaimQuest { .. }
        | Action::Draw { .. }
        | Action::RefillEnergy { .. }
        | Action::RegisterPush { .. }
        | Action::JoinSeason { .. } => true,
        _ => false,
    }
}
