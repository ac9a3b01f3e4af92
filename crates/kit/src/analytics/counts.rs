//! The counts per day and variant. Each provider has records of its own, which a report adds up.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::time::Duration;

use linkstead::prelude::*;
use serde::Serialize;

use crate::common::error::KitError;
use crate::common::{DAY_MS, now_ms};

const KEPT: Duration = Duration::from_millis(400 * DAY_MS);
const NAME_BYTES_MAX: usize = 128;
/// The limit of one scan.
const SCAN_RECORDS: usize = 10_000;
const LISTED_EXPERIMENTS_MAX: usize = 200;
/// The names in one record, and in a report. A game may build names from data, such as `level_17`.
pub(super) const EVENT_NAMES_MAX: usize = 100;
/// Stands for the names beyond the limit. No event can have it.
const OTHER_EVENTS: &str = "(other)";

/// A player's membership of a variant. With empty names, it is the group of all players.
#[derive(Clone, PartialEq, prost::Message, Shape, Serialize)]
pub(super) struct Group {
    #[prost(string, tag = "1")]
    pub experiment: String,
    #[prost(string, tag = "2")]
    pub variant: String,
    #[prost(uint64, tag = "3")]
    pub since_ms: u64,
}

/// The experiment, the day, the variant and the provider's server ID.
type CountsKey = (String, u32, String, u32);

#[derive(Clone, PartialEq, prost::Message, Record, Serialize)]
#[record(table = "kit_analytics_day", id = 0xF100_0121, key = CountsKey, durability = "grouped")]
pub(crate) struct Counts {
    #[prost(uint64, tag = "1")]
    pub active: u64,
    /// Players who have joined the group on this day.
    #[prost(uint64, tag = "2")]
    pub new: u64,
    /// Those of `new` who were active 1, 7 or 30 days later.
    #[prost(btree_map = "uint32, uint64", tag = "3")]
    pub retained: BTreeMap<u32, u64>,
    /// Purchases less refunds, in millionths per currency.
    #[prost(btree_map = "string, sint64", tag = "4")]
    pub revenue: BTreeMap<String, i64>,
    /// The same for test purchases.
    #[prost(btree_map = "string, sint64", tag = "5")]
    pub sandbox_revenue: BTreeMap<String, i64>,
    /// Purchases without a price.
    #[prost(uint64, tag = "6")]
    pub unpriced: u64,
    /// Events that a full backlog has refused.
    #[prost(uint64, tag = "7")]
    pub dropped: u64,
    /// The game's own events per name.
    #[prost(btree_map = "string, uint64", tag = "8")]
    pub events: BTreeMap<String, u64>,
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_analytics_experiment", id = 0xF100_0122, key = String, durability = "grouped")]
struct Experiment {
    #[prost(uint64, tag = "1")]
    first_exposure_ms: u64,
}

#[derive(Clone)]
pub(crate) struct DailyCounts {
    server: u32,
    days: Table<CountsKey, Counts>,
    experiments: Table<String, Experiment>,
}

impl DailyCounts {
    pub fn open(setup: &Setup) -> Result<Self> {
        Ok(Self { server: setup.server_id().0, days: setup.table()?, experiments: setup.table()? })
    }

    /// Returns each variant's counts for `days` days from `first_day`.
    pub async fn read(
        &self,
        experiment: &str,
        first_day: u32,
        days: u32,
    ) -> Result<BTreeMap<String, Vec<Counts>>> {
        let start_of = |day| (experiment.to_owned(), day, String::new(), 0);
        let mut from = Bound::Included(start_of(first_day));
        let mut variants = BTreeMap::new();
        loop {
            let page =
                self.days.scan((from, Bound::Excluded(start_of(first_day + days))), SCAN_RECORDS).await?;
            let Some((last, _)) = page.last() else { return Ok(variants) };
            from = Bound::Excluded(last.clone());

            for ((_, day, variant, _), counts) in page {
                let sums = variants.entry(variant).or_insert_with(|| vec![Counts::default(); days as usize]);
                sums[(day - first_day) as usize].add(&counts);
            }
        }
    }

    /// Returns the latest experiments, newest first.
    pub async fn experiments(&self) -> Result<Vec<String>> {
        let mut all = self.experiments.scan(.., SCAN_RECORDS).await?;
        all.sort_by_key(|(_, experiment)| experiment.first_exposure_ms);
        Ok(all.into_iter().rev().take(LISTED_EXPERIMENTS_MAX).map(|(name, _)| name).collect())
    }

    pub(super) fn list_experiment(&self, tx: &mut DbTx, name: &str) -> Result<()> {
        let name = name.to_owned();
        if !self.experiments.contains(tx, &name)? {
            self.experiments.put(tx, &name, Experiment { first_exposure_ms: now_ms(tx) })?;
            self.experiments.remove_later(tx, &name, KEPT)?;
        }
        Ok(())
    }

    pub(super) fn add_active(&self, tx: &mut DbTx, group: &Group, today: u32) -> Result<()> {
        self.get_mut(tx, group, today)?.active += 1;

        let first_day = day_of(group.since_ms);
        if let age @ (1 | 7 | 30) = today.saturating_sub(first_day) {
            *self.get_mut(tx, group, first_day)?.retained.entry(age).or_default() += 1;
        }
        Ok(())
    }

    pub(super) fn get_mut<'t>(&self, tx: &'t mut DbTx, group: &Group, day: u32) -> Result<&'t mut Counts> {
        let key = (group.experiment.clone(), day, group.variant.clone(), self.server);
        if self.days.get_mut(tx, &key)?.is_none() {
            tx.grouped(|tx| self.days.remove_later(tx, &key, KEPT))?;
        }
        Ok(self.days.get_or_default(tx, &key)?)
    }
}

impl Group {
    pub fn variant(experiment: &str, variant: &str, since_ms: u64) -> Result<Self> {
        for name in [experiment, variant] {
            if !(1..=NAME_BYTES_MAX).contains(&name.len()) {
                let error = if name.is_empty() { KitError::TextTooShort } else { KitError::TextTooLong };
                let why = format!("an experiment and its variant need names of 1 to {NAME_BYTES_MAX} bytes");
                return Err(Error::detailed(&error, why));
            }
        }
        Ok(Self { experiment: experiment.to_owned(), variant: variant.to_owned(), since_ms })
    }
}

impl Counts {
    fn add(&mut self, other: &Self) {
        self.active += other.active;
        self.new += other.new;
        self.unpriced += other.unpriced;
        self.dropped += other.dropped;
        for (age, players) in &other.retained {
            *self.retained.entry(*age).or_default() += players;
        }
        for (name, count) in &other.events {
            *self.events.entry(name.clone()).or_default() += count;
        }
        for (currency, micros) in &other.revenue {
            add_money(&mut self.revenue, currency, *micros);
        }
        for (currency, micros) in &other.sandbox_revenue {
            add_money(&mut self.sandbox_revenue, currency, *micros);
        }
    }
}

pub(crate) fn add_money(sums: &mut BTreeMap<String, i64>, currency: &str, micros: i64) {
    let sum = sums.entry(currency.to_owned()).or_default();
    *sum = sum.saturating_add(micros);
}

pub(super) fn add_events(sums: &mut BTreeMap<String, u64>, name: &str, count: u64) {
    let named = sums.len() - usize::from(sums.contains_key(OTHER_EVENTS));
    let has_room = named < EVENT_NAMES_MAX || sums.contains_key(name);
    *sums.entry(if has_room { name } else { OTHER_EVENTS }.to_owned()).or_default() += count;
}

/// Returns the days since 1970 in UTC.
pub(crate) fn day_of(unix_ms: u64) -> u32 {
    (unix_ms / DAY_MS) as u32
}
