//! Returns the daily counts behind the console's charts.

use linkstead::prelude::*;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::counts::{DailyCounts, day_of};
use crate::common::error::KitError;
use crate::common::error::ensure;
use crate::common::{DAY_MS, now_ms};

const DAYS_DEFAULT: u32 = 60;
const DAYS_MAX: u32 = 400;

pub(super) struct AnalyticsSupport {
    db: Db,
    counts: DailyCounts,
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
}

impl AnalyticsSupport {
    pub fn open(setup: &Setup) -> Result<Self> {
        Ok(Self { db: setup.db()?, counts: DailyCounts::open(setup)? })
    }
}

#[module(id = 11287, name = "AnalyticsSupport", movable)]
impl AnalyticsSupport {
    /// Returns the active, new and retained players and the revenue of each day in UTC, per variant of an experiment.
    #[gm_function(id = "analytics.daily", risk = "read")]
    async fn daily(&self, _cx: &Cx, report: Report) -> Result<Value> {
        let days = report.days.unwrap_or(DAYS_DEFAULT);
        let why = format!("days must be between 1 and {DAYS_MAX}");
        ensure((1..=DAYS_MAX).contains(&days), Error::detailed(&KitError::PageTooLarge, why))?;

        let today = self.db.transact(|tx| Ok(day_of(now_ms(tx)))).await?;
        let first_day = (today + 1).saturating_sub(days);
        let variants = self.counts.read(&report.experiment, first_day, days).await?;
        let experiments = self.counts.experiments().await?;
        Ok(
            json!({ "first_day_ms": u64::from(first_day) * DAY_MS, "experiments": experiments, "variants": variants }),
        )
    }
}
