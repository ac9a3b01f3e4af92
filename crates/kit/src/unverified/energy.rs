//! The energy that clients spend.

use linkstead::prelude::*;

use super::{Allowance, Allowed, ENERGY};
use crate::common::Common;
use crate::common::part::{Kit, Registry};
use crate::common::rows::{ID_BYTES_MAX, is_name};
use crate::energy::Energy;

impl Kit {
    /// Enables [energy](Self::energy), and lets clients spend this kind, with `Unverified.spend_energy`. A client can
    /// play without doing so. The economy is [`economy_from_tables`](Self::economy_from_tables) unless the game has its own.
    pub fn client_energy(self, id: &str, allowance: Allowance) -> Self {
        let kit = self.rewards_with_economy().energy();
        kit.allow(Allowed { kind: ENERGY, name: id.to_owned(), allowance, check_name, apply })
    }
}

/// The row may come with a later publication. Until then, a request gets `NO_SUCH_ENERGY`.
fn check_name(_: &Registry, id: &str) -> Result<(), String> {
    if is_name(id) && id.len() <= ID_BYTES_MAX {
        return Ok(());
    }
    Err("an id of energy has 1 to 64 bytes, and no space or any of < > = ! / | ; ,".to_owned())
}

/// The allowance keeps the amount within `u32`.
fn apply(common: &Common, tx: &mut DbTx, player: &Account, id: &str, amount: i64) -> Result<i64> {
    Ok(common.handle::<Energy>("energy")?.spend(tx, player, id, amount as u32)?.amount.into())
}
