//! Returns the daily counts behind the console's charts. Its module also runs the flushes of the events' counts.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use linkstead::prelude::*;
use parking_lot::Mutex;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::task::JoinSet;

use super::counts::{Counts, DailyCounts, EVENT_NAMES_MAX, day_of};
use super::event_counts::EventCounts;
use crate::common::error::KitError;
use crate::common::error::ensure;
use crate::common::{DAY_MS, now_ms};

const DAYS_DEFAULT: u32 = 60;
const DAYS_MAX: u32 = 400;

pub(super) struct AnalyticsSupport {
    db: Db,
    counts: DailyCounts,
    event_counts: Arc<EventCounts>,
    /// Its task ends with the module.
    flusher: Mutex<JoinSet<()>>,
}

#[derive(Deserialize, JsonSchema)]
struct Report {
    /// An experiment with its version, such as `price@2`. Empty for all players.
    #[serde(default)]
    #[schemars(length(max = 128))]
    experiment: String,
    /// The number of days up to today; 60 by default.
    #[schemars(range(min = 1, max = 400))]
    days: Option<u32>,
    /// The event whose counts per day are returned. Empty for the most frequent one.
    #[serde(default)]
    #[schemars(length(max = 64))]
    event: String,
}

impl AnalyticsSupport {
    pub fn open(setup: &Setup) -> Result<Self> {
        Ok(Self {
            db: setup.db()?,
            counts: DailyCounts::open(setup)?,
            event_counts: EventCounts::open(setup)?,
            flusher: Mutex::default(),
        })
    }
}

#[module(id = 11287, name = "AnalyticsSupport", movable)]
impl AnalyticsSupport {
    #[on_start]
    async fn start(&self, _cx: &Cx) -> Result<()> {
        self.flusher.lock().spawn(self.event_counts.clone().flush_regularly());
        Ok(())
    }

    #[on_stop]
    async fn stop(&self, _cx: &Cx) -> Result<()> {
        // A crash loses them too, so they are no reason for a failed stop.
        if let Err(error) = self.event_counts.flush().await {
            tracing::warn!(%error, "failed to store the last counts of analytics events; stopping without them");
        }
        Ok(())
    }

    /// Returns the active, new and retained players, the revenue and the game's events of each day in UTC, per variant
    /// of an experiment.
    #[gm_function(id = "analytics.daily", risk = "read")]
    async fn daily(&self, _cx: &Cx, report: Report) -> Result<Value> {
        let days = report.days.unwrap_or(DAYS_DEFAULT);
        let why = format!("days must be between 1 and {DAYS_MAX}");
        ensure((1..=DAYS_MAX).contains(&days), Error::detailed(&KitError::PageTooLarge, why))?;

        let today = self.db.transact(|tx| Ok(day_of(now_ms(tx)))).await?;
        let first_day = (today + 1).saturating_sub(days);
        let mut variants = self.counts.read(&report.experiment, first_day, days).await?;
        let experiments = self.counts.experiments().await?;

        // The counts of all events on all days could exceed the size of a result.
        let names = frequent_events(&variants);
        let events: Value = names.iter().map(|name| event_totals(&variants, name)).collect();
        let event = names.first().filter(|_| report.event.is_empty()).unwrap_or(&report.event);
        variants.values_mut().flatten().for_each(|day| day.events.retain(|name, _| name == event));
        Ok(json!({
            "first_day_ms": u64::from(first_day) * DAY_MS,
            "experiments": experiments,
            "variants": variants,
            "events": events,
            "event": event,
        }))
    }
}

/// Returns the names of the most frequent events, in that order.
fn frequent_events(variants: &BTreeMap<String, Vec<Counts>>) -> Vec<String> {
    let mut totals = BTreeMap::<&String, u64>::new();
    for (name, count) in variants.values().flatten().flat_map(|day| &day.events) {
        *totals.entry(name).or_default() += count;
    }

    let mut totals = Vec::from_iter(totals);
    totals.sort_by_key(|(_, total)| Reverse(*total));
    totals.into_iter().take(EVENT_NAMES_MAX).map(|(name, _)| name.clone()).collect()
}

fn event_totals(variants: &BTreeMap<String, Vec<Counts>>, name: &str) -> Value {
    let total = |days: &[Counts]| days.iter().filter_map(|day| day.events.get(name)).sum::<u64>();
    let totals: Value = variants.iter().map(|(variant, days)| (variant.clone(), total(days))).collect();
    json!({ "name": name, "totals": totals })
}
