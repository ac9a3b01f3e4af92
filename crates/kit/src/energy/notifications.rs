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
    fn revise(
        &self,
        tx: &mut DbTx,
        player: &Account,
        key: &str,
        stored: Notification,
    ) -> Result<Option<Notification>> {
        let Some(id) = key.strip_prefix(KEY_PREFIX) else { return Ok(Some(stored)) };
        let data = self.data.current(tx)?;
        let Some(row) = data.get::<EnergyRow, _>(id) else { return Ok(None) };
        let Some(text) = &row.full_text else { return Ok(None) };

        match self.meter(tx, player, row)?.time_of(row.cap) {
            0 => Ok(Some(Notification::new(text))),
            full_ms => self.schedule_notification(tx, player, row, full_ms).map(|()| None),
        }
    }
}
