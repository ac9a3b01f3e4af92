//! Measures for how long rows have not changed. Leases end by this measurement on the observer's monotonic clock, so
//! no wall clock decides who is alive.

use std::collections::BTreeMap;
use std::time::Duration;

use control_store::{Error, Row, Store};
use serde::de::DeserializeOwned;
use tokio::time::Instant;

/// The version of each row under one prefix, and when it was first read.
#[derive(Debug, Default)]
pub(super) struct Staleness(BTreeMap<String, (u64, Instant)>);

impl Staleness {
    /// Returns the number of rows that the last scan has found.
    pub fn rows(&self) -> usize {
        self.0.len()
    }

    /// Returns the rows under `prefix`, each with the time for which it has certainly not changed.
    pub async fn scan<T: DeserializeOwned>(
        &mut self,
        store: &Store,
        prefix: &str,
    ) -> Result<Vec<(Row<T>, Duration)>, Error> {
        let began = Instant::now();
        // While the store is down no lease can be renewed, so an error restarts all measurements.
        let known = std::mem::take(&mut self.0);
        let rows = store.scan_all::<T>(prefix).await?;
        let ended = Instant::now();
        let measure = |row: Row<T>| {
            let unchanged = known.get(&row.key).filter(|(version, _)| *version == row.version);
            let since = unchanged.map_or(ended, |(_, since)| *since);
            self.0.insert(row.key.clone(), (row.version, since));
            (row, began.saturating_duration_since(since))
        };
        Ok(rows.into_iter().map(measure).collect())
    }
}
