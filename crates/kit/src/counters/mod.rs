//! Named counters per player, which only support can lower. Quests and segments read them.

pub(crate) mod actions;
mod part;
pub(crate) mod records;
pub(crate) mod schedules;
mod support;

use std::sync::Arc;

use linkstead::data::{Data, Live, Schema};
use linkstead::prelude::*;
use serde_json::{Value, json};

use self::actions::{CounterNames, is_named};
use self::records::{Counter, Period, PlayerCounters};
use self::schedules::Schedule;
use crate::common::error::KitError;
use crate::common::services::Services;
use crate::common::{Common, PlayerData, now_ms, rows};
use crate::profiles::records::{ProfileRecord, is_active};

pub(crate) const KIT_PREFIX: &str = "kit.";
/// The game's own counters per player. From as many of the kit's, a player keeps only those that a table names.
const COUNTERS_MAX: usize = 256;
const NAME_BYTES_MAX: usize = 128;

/// Returns whether a part's tables name a counter.
pub(crate) struct NamesCounter(pub fn(&Data, &str) -> bool);

/// Returns the periods that need a tally of a counter at a time.
pub(crate) struct CounterPeriods(pub fn(&Data, &str, u64) -> Vec<Period>);

/// Advances and reads counters, in a handler, a hook of the kit or a hook of a match. Cheap to clone.
///
/// ```no_run
/// use linkstead::prelude::*;
/// use linkstead_kit::counters::Counters;
///
/// fn finish_stage(counters: &Counters, tx: &mut DbTx, player: &Account, stage: u64) -> Result<()> {
///     counters.add(tx, player, "wins", 1)?;
///     counters.raise_to(tx, player, "stage", stage)
/// }
/// ```
#[derive(Clone)]
pub struct Counters {
    common: Arc<Common>,
    table: Table<Account, PlayerCounters>,
    schedules: Table<u64, Schedule>,
    profiles: Table<Account, ProfileRecord>,
    data: Live<Data>,
}

impl Counters {
    /// Returns the handle. Fails without [`Kit::counters`](crate::Kit::counters), or a part that enables it.
    pub fn open(setup: &Setup) -> Result<Self> {
        let common = Common::open_for(setup, "counters")?;
        Ok(Self {
            common,
            table: setup.table()?,
            schedules: setup.table()?,
            profiles: setup.table()?,
            data: setup.data()?,
        })
    }

    /// Returns a counter's total over the account's life.
    pub fn get(&self, tx: &mut DbTx, player: &Account, name: &str) -> Result<u64> {
        Ok(self.all(tx, player)?.total(name))
    }

    /// Adds to a counter. It does nothing for an account without a profile, so a match can end after an erasure.
    ///
    /// # Errors
    ///
    /// `INVALID_COUNTER` for a malformed name, one that begins with `kit.`, or a player's 257th counter.
    pub fn add(&self, tx: &mut DbTx, player: &Account, name: &str, amount: u64) -> Result<()> {
        if !is_counter_name(name) || name.starts_with(KIT_PREFIX) {
            return Err(Error::detailed(&KitError::InvalidCounter, format_args!("{name:.128}")));
        }

        let data = self.data.current(tx)?;
        self.advance(tx, &data, player, name, amount)
    }

    /// Adds the amount that a counter lacks to reach `value`, such as a level or a best score.
    pub fn raise_to(&self, tx: &mut DbTx, player: &Account, name: &str, value: u64) -> Result<()> {
        let total = self.get(tx, player, name)?;
        self.add(tx, player, name, value.saturating_sub(total))
    }

    /// Returns whether a name has the kit's prefix, and is none of its counters.
    #[doc(hidden)]
    pub fn is_unknown_of_kit(name: &str) -> bool {
        name.starts_with(KIT_PREFIX) && !actions::is_of_kit(name)
    }

    /// Like [`Kit::counter_names`](crate::Kit::counter_names), for the tables of one version of scripts.
    #[doc(hidden)]
    pub fn schema_with_names(names: &'static [&'static str]) -> Schema {
        Schema::new().context(CounterNames(names))
    }

    /// Returns the first of these counters that a quest or a segment names.
    #[doc(hidden)]
    pub fn first_named(&self, tx: &mut DbTx, names: Vec<String>) -> Result<Option<String>> {
        let data = self.data.current(tx)?;
        let services = self.common.services()?;
        Ok(names.into_iter().find(|name| is_named(&services, &data, name)))
    }

    pub(crate) fn all(&self, tx: &mut DbTx, player: &Account) -> Result<Arc<PlayerCounters>> {
        Ok(self.table.get(tx, player)?.unwrap_or_default())
    }

    fn advance(&self, tx: &mut DbTx, data: &Data, player: &Account, name: &str, amount: u64) -> Result<()> {
        if amount == 0 || !self.profiles.get(tx, player)?.is_some_and(|profile| is_active(&profile)) {
            return Ok(());
        }

        let now = now_ms(tx);
        let services = self.common.services()?;
        let periods: Vec<_> = services.all::<CounterPeriods>().flat_map(|it| it.0(data, name, now)).collect();

        let record = self.table.get_or_default(tx, player)?;
        let at = record.position(name).or_else(|_| insert(&mut record.counters, &services, data, name))?;
        let before = record.counters[at].clone();

        let tallies = tx.each(&periods, |tx, period| {
            if let Some(step) =
                period.step.as_ref().filter(|step| before.schedules().all(|it| it != step.key))
            {
                self.store_schedule(tx, &step.schedule)?;
            }
            self.tally(tx, data, &before, period, &periods)
        })?;
        self.table.get_or_default(tx, player)?.counters[at].add(amount, &periods, &tallies, now);
        Ok(())
    }
}

fn insert(counters: &mut Vec<Counter>, services: &Services, data: &Data, name: &str) -> Result<usize> {
    let is_own = |name: &str| !name.starts_with(KIT_PREFIX);
    let own_count = counters.iter().filter(|counter| is_own(&counter.name)).count();
    if is_own(name) && own_count >= COUNTERS_MAX {
        let why = format!("{name}: the player already has {COUNTERS_MAX} counters");
        return Err(Error::detailed(&KitError::InvalidCounter, why));
    }

    // Until then they stay, since a rollback may restore their rows.
    if counters.len() - own_count >= COUNTERS_MAX {
        counters.retain(|counter| is_own(&counter.name) || is_named(services, data, &counter.name));
    }

    let at = counters.partition_point(|counter| counter.name.as_str() < name);
    counters.insert(at, Counter { name: name.to_owned(), ..Counter::default() });
    Ok(at)
}

pub(crate) fn is_counter_name(name: &str) -> bool {
    name.len() <= NAME_BYTES_MAX && rows::is_name(name)
}

impl PlayerData for Counters {
    fn export(&self, tx: &mut DbTx, account: &Account) -> Result<Value> {
        Ok(json!(*self.all(tx, account)?))
    }

    fn erase(&self, tx: &mut DbTx, account: &Account) -> Result<bool> {
        self.table.remove(tx, account)?;
        Ok(true)
    }
}
