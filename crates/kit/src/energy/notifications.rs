//! The push notification that a player's energy is full.

use linkstead::prelude::*;

use super::Energy;
use super::rows::EnergyRow;
use crate::common::time_of;
use crate::push::{Notification, Push, Scheduler};

const KEY_PREFIX: &str = "kit.energy.";

impl Energy {
    pub(super) fn schedule_notification(
        &self,
        tx: &mut DbTx,
        player: &Account,
        row: &EnergyRow,
        full_ms: u64,
    ) -> Result<()> {
        let (Some(push), Some(text)) = (self.common.service::<Push>()?, &row.full_text) else {
            return Ok(());
        };
        let key = format!("{KEY_PREFIX}{}", row.id);
        match full_ms {
            0 => push.cancel(tx, player, &key),
            _ => push.enqueue(tx, player, &key, time_of(full_ms), Notification::new(text).within_limits()?),
        }
    }
}

impl Scheduler for Energy {
    fn is_outdated(&self, tx: &mut DbTx, player: &Account, key: &str) -> Result<bool> {
        let Some(id) = key.strip_prefix(KEY_PREFIX) else { return Ok(false) };
        let data = self.data.current(tx)?;
        let Some(row) = data.get::<EnergyRow, _>(id).filter(|row| row.full_text.is_some()) else {
            return Ok(true);
        };
        Ok(self.meter(tx, player, row)?.amount < row.cap)
    }
}
