//! Shows and sets a player's pity for operators. It keeps the number of draws, so no earlier result repeats.

use linkstead::data::Data;
use linkstead::prelude::*;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::rolls::History;
use super::rows::{EntryRow, LootRow};
use super::{Loot, find};
use crate::common::account;
use crate::common::error::{KitError, ensure};

pub(super) struct PitySupport(pub Loot);

#[derive(Deserialize, JsonSchema)]
struct ListPities {
    /// The player's account ID.
    account: String,
    /// An id from the table `loot`. A nested table has pities of its own.
    table: String,
}

#[derive(Deserialize, JsonSchema)]
struct SetPity {
    /// The player's account ID.
    account: String,
    /// An id from the table `loot`.
    table: String,
    /// The id of one of its entries with a `pity`.
    entry: String,
    /// The rolls since the entry was last given. One less than its pity makes it due in the next roll.
    misses: u32,
}

#[module(id = 11284, name = "PitySupport", movable)]
impl PitySupport {
    /// Lists a loot table's entries with pity, each with a player's rolls since it was last given.
    #[gm_function(id = "support.pity.list", risk = "read")]
    async fn list(&self, tx: &mut Tx, list: ListPities) -> Result<Value> {
        let data = self.0.data.current(tx)?;
        let (table, _) = find(&data, &list.table)?;
        let history = self.history(tx, &account(&list.account)?, table)?;
        let entries: Value = pities(&data, table).map(|entry| describe(&history, entry)).collect();
        Ok(json!({ "entries": entries }))
    }

    /// Sets a player's rolls since an entry with pity was last given.
    #[gm_function(id = "support.pity.set", risk = "write")]
    async fn set(&self, tx: &mut Tx, set: SetPity) -> Result<Value> {
        let data = self.0.data.current(tx)?;
        let (table, _) = find(&data, &set.table)?;
        let Some(entry) = pities(&data, table).find(|entry| entry.id == set.entry) else {
            let why = format!("the loot table {:?} has no entry \"{:.64}\" with pity", table.id, set.entry);
            return Err(Error::detailed(&KitError::UnknownValue, why));
        };
        let pity = entry.pity.unwrap_or(0);
        let why = format!("misses must be below the entry's pity of {pity}");
        ensure(set.misses < pity, Error::detailed(&KitError::UnknownValue, why))?;

        let player = account(&set.account)?;
        let mut history = self.history(tx, &player, table)?;
        let before = describe(&history, entry);
        history.set_misses(entry, set.misses);
        let after = describe(&history, entry);
        self.0.histories.insert(tx, &player, &table.id, history)?;
        Ok(json!({ "before": before, "after": after }))
    }
}

impl PitySupport {
    fn history(&self, tx: &mut DbTx, player: &Account, table: &LootRow) -> Result<History> {
        self.0.profiles.require(tx, player)?;
        Ok(self.0.histories.get(tx, player, &table.id)?.unwrap_or_default().prepared(table))
    }
}

fn pities<'a>(data: &'a Data, table: &LootRow) -> impl Iterator<Item = &'a EntryRow> + use<'a> {
    data.group::<EntryRow, _>(&table.id).iter().filter(|entry| entry.has_pity())
}

fn describe(history: &History, entry: &EntryRow) -> Value {
    json!({ "entry": entry.id, "pity": entry.pity, "misses": history.misses(entry) })
}
