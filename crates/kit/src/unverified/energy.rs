//! The energy that clients spend.

use linkstead::data::Schema;
use linkstead::prelude::*;

use super::{Allowance, Allowed, ENERGY};
use crate::common::Common;
use crate::common::part::Kit;
use crate::energy::{ClientEnergy, Energy};

impl Kit {
    /// Enables [energy](Self::energy), and lets clients spend this kind, with `Unverified.spend_energy`. A client can
    /// play without doing so. The economy is [`economy_from_tables`](Self::economy_from_tables) unless the game has its own.
    ///
    /// Data files without a row for `id` are refused. A stored version may lack it, so that a rollback prevents no start.
    pub fn client_energy(self, id: &str, allowance: Allowance) -> Self {
        let schema = Schema::new().context(ClientEnergy(id.to_owned()));
        let kit = self.rewards_with_economy().energy().step(|builder| builder.extend_data(schema));
        kit.allow(Allowed { kind: ENERGY, name: id.to_owned(), allowance, check_name: |_, _| Ok(()), apply })
    }
}

/// The allowance keeps the amount within `u32`.
fn apply(common: &Common, tx: &mut DbTx, player: &Account, id: &str, amount: i64) -> Result<i64> {
    Ok(common.handle::<Energy>("energy")?.spend(tx, player, id, amount as u32)?.amount.into())
}
