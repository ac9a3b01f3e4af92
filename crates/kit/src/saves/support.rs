//! Shows, locks and removes cloud saves for operators. It writes no data, whose format only the game knows.

use linkstead::prelude::*;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{SaveError, Saves};
use crate::common::account;
use crate::common::error::ensure;
use crate::messages::SaveVisibility;
use crate::support::Player;

pub(super) struct SaveSupport(Saves);

#[derive(Deserialize, JsonSchema)]
struct Slot {
    /// The owner's account ID.
    account: String,
    /// The slot's name.
    name: String,
}

impl SaveSupport {
    pub fn open(setup: &Setup) -> Result<Self> {
        Saves::open(setup).map(Self)
    }
}

#[module(id = 11285, name = "SaveSupport", movable)]
impl SaveSupport {
    /// Lists a player's slots without their data.
    #[gm_function(id = "support.save.list", risk = "read")]
    async fn list(&self, tx: &mut Tx, player: Player) -> Result<Value> {
        let owner = account(&player.account)?;
        Ok(json!({ "slots": self.0.list(tx, &owner, &owner)? }))
    }

    /// Returns a slot with its data in Base64.
    #[gm_function(id = "support.save.show", risk = "read")]
    async fn show(&self, tx: &mut Tx, slot: Slot) -> Result<Value> {
        self.0.export_slot(tx, &account(&slot.account)?, &slot.name)
    }

    /// Hides a slot from other players, and makes it read-only for its owner.
    #[gm_function(id = "support.save.lock", risk = "write")]
    async fn lock(&self, tx: &mut Tx, slot: Slot) -> Result<()> {
        let owner = account(&slot.account)?;
        self.0.set_visibility(tx, &owner, &slot.name, SaveVisibility::OwnerOnly)?;
        self.0.set_read_only(tx, &owner, &slot.name, true)
    }

    /// Lets the owner write a read-only slot, even one that the game has marked.
    #[gm_function(id = "support.save.unlock", risk = "write")]
    async fn unlock(&self, tx: &mut Tx, slot: Slot) -> Result<()> {
        self.0.set_read_only(tx, &account(&slot.account)?, &slot.name, false)
    }

    /// Removes a slot. It cannot be undone.
    #[gm_function(id = "support.save.remove", risk = "danger")]
    async fn remove(&self, tx: &mut Tx, slot: Slot) -> Result<()> {
        ensure(self.0.force_remove(tx, &account(&slot.account)?, &slot.name)?, SaveError::NoSuchSave)
    }
}
