//! A player's last names, which only support staff and the player's export see.

use linkstead::prelude::*;
use serde_json::{Value, json};

use super::Profiles;
use crate::common::PlayerData;
use crate::common::spelling::key;

/// Names per player. A further one replaces the oldest.
pub(super) const KEPT: u32 = 20;

/// The key is the player and a slot below [`KEPT`].
#[derive(Clone, PartialEq, prost::Message, Record, serde::Serialize)]
#[record(table = "kit_former_name", id = 0xF100_0009, key = (Account, u32), durability = "sync")]
#[record(index(by_name: key(name)))]
pub(crate) struct FormerName {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(uint64, tag = "2")]
    pub until_ms: u64,
    /// The name that replaced it. A provider of release 0.1.2 removes a name without its spelling.
    #[prost(string, tag = "3")]
    #[serde(skip)]
    pub next_name: String,
}

impl Profiles {
    /// Returns a player's former names, newest first.
    pub(crate) fn former_names(&self, tx: &mut DbTx, account: &Account) -> Result<Vec<FormerName>> {
        let renames = self.require(tx, account)?.renames;
        let numbers = (renames.saturating_sub(KEPT)..renames).rev();
        let slots: Vec<_> = numbers.map(|number| (account.clone(), number % KEPT)).collect();
        self.former.prefetch(tx, &slots)?;

        let mut names = Vec::new();
        for slot in &slots {
            names.extend(self.former.get(tx, slot)?.as_deref().cloned());
        }
        Ok(names)
    }
}

impl PlayerData for Profiles {
    fn export(&self, tx: &mut DbTx, account: &Account) -> Result<Value> {
        Ok(json!(self.former_names(tx, account)?))
    }

    fn erase(&self, tx: &mut DbTx, account: &Account) -> Result<bool> {
        let slots: Vec<_> = (0..KEPT).map(|slot| (account.clone(), slot)).collect();
        self.former.prefetch_mut(tx, &slots)?;
        for slot in &slots {
            if let Some(former) = self.former.get(tx, slot)? {
                self.names.release(tx, account, &former.next_name)?;
                self.former.remove(tx, slot)?;
            }
        }
        Ok(true)
    }
}
