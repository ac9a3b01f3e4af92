//! The client requests of energy. Only the game and the part `unverified` spend it.

use linkstead::prelude::*;

use super::rows::EnergyRow;
use super::{Energy, EnergyError};
use crate::messages::{Empty, EnergyLevel, EnergyLevels, RefillEnergy};

/// The module `Energy`.
pub struct EnergyRequests(pub(super) Energy);

#[module(id = 11267, name = "Energy", choice = "hash_account", movable, errors(EnergyError))]
impl EnergyRequests {
    /// The player's level of each kind of energy.
    #[view]
    fn levels(&self, tx: &mut DbTx, player: &Subscriber, _request: Empty) -> Result<EnergyLevels> {
        let data = self.0.data.current(tx)?;
        let levels =
            tx.each(data.rows::<EnergyRow>(), |tx, row| self.0.get(tx, player.account(), &row.id))?;
        Ok(EnergyLevels { levels })
    }

    /// Buys a refill of one kind of energy.
    #[handler(once = "request_id")]
    async fn refill(&self, tx: &mut Tx, request: RefillEnergy) -> Result<EnergyLevel> {
        let player = tx.account().clone();
        self.0.refill(tx, &player, &request)
    }

    /// Records a changed cap or rate while no player reads it.
    #[every("1m")]
    async fn record_rules(&self, tx: &mut Tx) -> Result<()> {
        let data = self.0.data.current(tx)?;
        data.rows().iter().try_for_each(|row| self.0.rules(tx, row).map(drop))
    }
}
