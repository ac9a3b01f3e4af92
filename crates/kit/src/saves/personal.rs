//! The export and the erasure of a player's slots, one slot per transaction.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use linkstead::prelude::*;
use serde_json::{Value, json};

use super::{SaveError, Saves};
use crate::common::PlayerData;
use crate::common::part::ReadPage;

impl Saves {
    /// Returns a slot with its data as JSON.
    pub(crate) fn export_slot(&self, tx: &mut DbTx, owner: &Account, name: &str) -> Result<Value> {
        let save = self.read(tx, owner, owner, name)?;
        let mut slot = json!(save.slot.ok_or(SaveError::NoSuchSave)?);
        slot["data_base64"] = STANDARD.encode(save.data).into();
        Ok(slot)
    }

    /// Returns the slot that follows the name `after`, and its name as the next cursor.
    pub(crate) fn export_next(
        &self,
        tx: &mut DbTx,
        owner: &Account,
        after: &str,
    ) -> Result<(Vec<Value>, String)> {
        match self.slots(tx, owner)?.slots.iter().find(|slot| slot.name.as_str() > after) {
            Some(slot) => Ok((vec![self.export_slot(tx, owner, &slot.name)?], slot.name.clone())),
            None => Ok(Default::default()),
        }
    }
}

impl PlayerData for Saves {
    fn export(&self, tx: &mut DbTx, account: &Account) -> Result<Value> {
        Ok(json!({ "last_version": self.slots(tx, account)?.last_version }))
    }

    fn lists(self: Arc<Self>) -> Vec<(&'static str, ReadPage)> {
        vec![("slots", Box::new(move |tx, account, after| self.export_next(tx, account, after)))]
    }

    fn erase(&self, tx: &mut DbTx, account: &Account) -> Result<bool> {
        let Some(slot) = self.lists.get_mut(tx, account)?.and_then(|list| list.slots.pop()) else {
            self.lists.remove(tx, account)?;
            return Ok(true);
        };

        self.contents.remove(tx, &(account.clone(), slot.name))?;
        Ok(false)
    }
}
