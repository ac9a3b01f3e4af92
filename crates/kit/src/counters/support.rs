//! Shows and sets a player's counters for operators.

use linkstead::data::Data;
use linkstead::prelude::*;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::actions::{declared_names, is_named};
use super::{Counters, KIT_PREFIX, is_counter_name};
use crate::common::account;
use crate::common::error::KitError;
use crate::profiles::Profiles;
use crate::support::Player;

pub(super) struct CounterSupport {
    profiles: Profiles,
    counters: Counters,
}

#[derive(Deserialize, JsonSchema)]
struct SetCounter {
    /// The player's account ID.
    account: String,
    /// A name such as "wins".
    counter: String,
    /// The new total over the account's life.
    total: u64,
}

#[module(id = 11282, name = "CounterSupport", movable)]
impl CounterSupport {
    /// Lists the totals of a player's counters.
    #[gm_function(id = "support.counter.list", risk = "read")]
    async fn list(&self, tx: &mut Tx, player: Player) -> Result<Value> {
        let player = account(&player.account)?;
        self.profiles.require(tx, &player)?;
        let record = self.counters.all(tx, &player)?;
        let totals: Value = record.counters.iter().map(|it| (it.name.clone(), it.total)).collect();
        Ok(json!({ "counters": totals }))
    }

    /// Sets a counter's total. The progress of its current quests changes by the same amount. A higher total also
    /// counts the current step of a streak; a lower one takes no step back.
    #[gm_function(id = "support.counter.set", risk = "write")]
    async fn set(&self, tx: &mut Tx, set: SetCounter) -> Result<Value> {
        let player = account(&set.account)?;
        self.profiles.require(tx, &player)?;
        let data = self.counters.data.current(tx)?;
        let record = self.counters.all(tx, &player)?;
        if record.position(&set.counter).is_err() {
            self.check_new_name(&data, &set.counter)?;
        }

        let before = record.total(&set.counter);
        match set.total.checked_sub(before) {
            Some(amount) => self.counters.advance(tx, &data, &player, &set.counter, amount)?,
            None => self.counters.table.get_or_default(tx, &player)?.lower(&set.counter, before - set.total),
        }
        Ok(json!({ "before": before, "after": set.total }))
    }
}

impl CounterSupport {
    pub fn open(setup: &Setup) -> Result<Self> {
        Ok(Self { profiles: Profiles::open(setup)?, counters: Counters::open(setup)? })
    }

    /// Refuses a misspelt name, as far as the game has listed its own.
    fn check_new_name(&self, data: &Data, name: &str) -> Result<()> {
        let common = &self.counters.common;
        let declared = declared_names(common.registry.declared(), common.registry.declared());

        let why = match name {
            _ if !is_counter_name(name) => {
                "a name has 1 to 128 bytes, and no space or any of < > = ! / | ; ,".to_owned()
            }
            _ if is_named(&*common.services()?, data, name) => return Ok(()),
            _ if name.starts_with(KIT_PREFIX) => {
                "no quest or segment names this counter of the kit".to_owned()
            }
            _ if declared.is_empty() || declared.contains(&name) => return Ok(()),
            _ => format!("the game has only the counters {:.500}", declared.join(", ")),
        };
        Err(Error::detailed(&KitError::InvalidCounter, format_args!("{name:.128}: {why}")))
    }
}
