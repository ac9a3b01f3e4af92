//! Shows and sets a player's energy for operators. The game's hooks do not run, and no counter grows.

use linkstead::prelude::*;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::rows::{EnergyRow, POINTS_MAX};
use super::{Energy, EnergyError};
use crate::common::account;
use crate::common::error::ensure;
use crate::support::Player;

pub(super) struct EnergySupport(pub Energy);

#[derive(Deserialize, JsonSchema)]
struct SetEnergy {
    /// The player's account ID.
    account: String,
    /// An id from the table `energy`.
    energy: String,
    /// As with a reward, it may exceed the cap and the overfill.
    #[schemars(range(max = POINTS_MAX))]
    amount: u32,
}

#[module(id = 11286, name = "EnergySupport", movable)]
impl EnergySupport {
    /// Lists a player's energy of each kind.
    #[gm_function(id = "support.energy.list", risk = "read")]
    async fn list(&self, tx: &mut Tx, player: Player) -> Result<Value> {
        let player = account(&player.account)?;
        let data = self.0.data.current(tx)?;
        let levels = tx.each(data.rows::<EnergyRow>(), |tx, row| self.0.get(tx, &player, &row.id))?;
        Ok(json!({ "levels": levels }))
    }

    /// Sets a player's energy of one kind.
    #[gm_function(id = "support.energy.set", risk = "write")]
    async fn set(&self, tx: &mut Tx, set: SetEnergy) -> Result<Value> {
        let why = format!("the amount is at most {POINTS_MAX}");
        ensure(set.amount <= POINTS_MAX, Error::detailed(&EnergyError::EnergyFull, why))?;

        let player = account(&set.account)?;
        let before = self.0.get(tx, &player, &set.energy)?;
        let after = self.0.change(tx, &player, &set.energy, |_, _| Ok(set.amount))?;
        Ok(json!({ "before": before.amount, "after": after.amount }))
    }
}
