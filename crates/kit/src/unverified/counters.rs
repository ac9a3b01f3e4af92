//! The counters that clients advance, directly or through their scores and their energy.

use linkstead::data::Schema;
use linkstead::prelude::*;

use super::{Allowance, Allowed, COUNTER, ENERGY, SCORE};
use crate::common::Common;
use crate::common::part::Kit;
use crate::common::rows::{DailyLimit, Unverifiable};
use crate::counters::actions::ClientCounter;
use crate::counters::{Counters, KIT_PREFIX, is_counter_name};

impl Kit {
    /// Enables [counters](Self::counters), and lets clients add to this one, with `Unverified.add_to_counter`. A client
    /// can lie about it. The name counts as one of [`counter_names`](Self::counter_names).
    pub fn client_counter(self, name: &str, allowance: Allowance) -> Self {
        let check_name = |_: &_, name: &str| is_client_counter_name(name);
        let kit = self.counters().declare(ClientCounter(name.to_owned()));
        kit.allow(Allowed { kind: COUNTER, name: name.to_owned(), allowance, check_name, apply })
    }

    /// Gives the rules of the data tables the counters that clients advance.
    pub(super) fn with_unverifiable_counters(self) -> Self {
        if !self.has("counters") {
            return self;
        }

        let names = self.registry.declared::<ClientCounter>().map(|it| ClientCounter(it.0.clone()));
        let schema = names.fold(Schema::new(), Schema::context);

        let unaccepted = self.registry.declared::<Allowed>().filter(|it| !it.allowance.accept_rewards);
        let schema = unaccepted.flat_map(advanced_counters).map(Unverifiable).fold(schema, Schema::context);
        let schema =
            self.registry.declared::<Allowed>().filter_map(daily_limit).fold(schema, Schema::context);
        self.step(|builder| builder.extend_data(schema))
    }
}

/// Validates the name for [`Kit::client_counter`], as a provider's start does.
///
/// # Errors
///
/// Returns the rule that the name breaks.
pub fn is_client_counter_name(name: &str) -> Result<(), String> {
    if !is_counter_name(name) {
        return Err("a counter's name has 1 to 128 bytes, and no space or any of < > = ! / | ; ,".to_owned());
    }
    if name.starts_with(KIT_PREFIX) {
        return Err(format!(
            "only the kit advances the counters that begin with {KIT_PREFIX:?}; use another name"
        ));
    }
    Ok(())
}

fn advanced_counters(Allowed { kind, name, .. }: &Allowed) -> Vec<String> {
    match *kind {
        SCORE => vec!["kit.scores".to_owned(), format!("kit.scores.{name}")],
        ENERGY => vec!["kit.energy".to_owned(), format!("kit.energy.{name}")],
        _ => vec![name.clone()],
    }
}

fn daily_limit(Allowed { kind, name, allowance, .. }: &Allowed) -> Option<DailyLimit> {
    let requests = allowance.per_day.filter(|_| *kind == COUNTER)?;
    Some(DailyLimit {
        counter: name.clone(),
        amount: allowance.max.unsigned_abs().saturating_mul(requests.into()),
    })
}

/// The allowance keeps the amount within `u32`.
fn apply(common: &Common, tx: &mut DbTx, player: &Account, name: &str, amount: i64) -> Result<i64> {
    let counters = common.handle::<Counters>("counters")?;
    counters.add(tx, player, name, amount as u64)?;
    Ok(counters.get(tx, player, name)? as i64)
}
