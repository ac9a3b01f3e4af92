//! The client requests of cloud saves.

use linkstead::prelude::*;

use super::{SaveError, Saves};
use crate::common::account;
use crate::messages::{ListSaves, ReadSave, RemoveSave, Save, SaveSlot, SaveSlots, WriteSave};

/// The module `Saves`.
pub struct SaveRequests(Saves);

impl SaveRequests {
    pub(crate) fn open(setup: &Setup) -> Result<Self> {
        Saves::open(setup).map(Self)
    }
}

#[module(id = 11273, name = "Saves", choice = "hash_account", movable, errors(SaveError))]
impl SaveRequests {
    /// The player's slots without their data, or those that another account shares with the player.
    #[view]
    fn list(&self, tx: &mut DbTx, player: &Subscriber, request: ListSaves) -> Result<SaveSlots> {
        Ok(SaveSlots { slots: self.0.list(tx, player.account(), &owner(player, &request.account)?)? })
    }

    /// One slot with its data. The reply has no slot if it is missing or hidden.
    #[view]
    fn read(&self, tx: &mut DbTx, player: &Subscriber, request: ReadSave) -> Result<Save> {
        self.0.read(tx, player.account(), &owner(player, &request.account)?, &request.name)
    }

    /// A repeated request gets the first reply, and not a conflict with its own write.
    #[handler(once = "request_id")]
    async fn write(&self, tx: &mut Tx, request: WriteSave) -> Result<SaveSlot> {
        let player = tx.account().clone();
        self.0.write(tx, &player, &request)
    }

    /// Removes a slot, if it exists.
    #[handler]
    async fn remove(&self, tx: &mut Tx, request: RemoveSave) -> Result<()> {
        let player = tx.account().clone();
        self.0.remove(tx, &player, &request.name, request.version)
    }
}

fn owner(player: &Subscriber, id: &str) -> Result<Account> {
    if id.is_empty() { Ok(player.account().clone()) } else { account(id) }
}
