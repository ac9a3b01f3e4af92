//! Counts the game's events in memory, and adds them to the daily counts every few seconds. Counting in the game's own
//! transactions would make all of them write the same records. A crash loses the counts that are in memory.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use linkstead::prelude::*;
use parking_lot::Mutex;

use super::Tracked;
use super::counts::{DailyCounts, Group, add_events, day_of};
use crate::common::now_ms;

const FLUSH_INTERVAL: Duration = Duration::from_secs(5);
const RECORDS_PER_TRANSACTION: usize = 100;

/// The experiment, the variant and the day.
type Key = (String, String, u32);
/// The number of events per name.
type Events = BTreeMap<String, u64>;

pub(super) struct EventCounts {
    db: Db,
    days: DailyCounts,
    pending: Mutex<BTreeMap<Key, Events>>,
    /// Makes a stopping provider wait for the counts that another flush has taken.
    flushing: tokio::sync::Mutex<()>,
}

impl EventCounts {
    pub fn open(setup: &Setup) -> Result<Arc<Self>> {
        setup.shared(|| {
            Ok(Arc::new(Self {
                db: setup.db()?,
                days: DailyCounts::open(setup)?,
                pending: Mutex::default(),
                flushing: tokio::sync::Mutex::default(),
            }))
        })
    }

    /// Counts an event for all players and for the player's variants, if the transaction commits.
    pub fn add(self: &Arc<Self>, tx: &mut DbTx, player: Arc<Tracked>, name: &str) {
        let counts = self.clone();
        let name = name.to_owned();
        let today = day_of(now_ms(tx));
        tx.on_commit(move || {
            let mut pending = counts.pending.lock();
            for group in player.variants.iter().chain([&Group::default()]) {
                let key = (group.experiment.clone(), group.variant.clone(), today);
                add_events(pending.entry(key).or_default(), &name, 1);
            }
        });
    }

    pub async fn flush_regularly(self: Arc<Self>) {
        loop {
            tokio::time::sleep(FLUSH_INTERVAL).await;
            if let Err(error) = self.flush().await {
                tracing::warn!(%error, "failed to store the counts of analytics events; retrying");
            }
        }
    }

    /// After an error, the counts stay in memory for the next call.
    pub async fn flush(&self) -> Result<()> {
        let _flushing = self.flushing.lock().await;
        let taken = Vec::from_iter(std::mem::take(&mut *self.pending.lock()));

        for (at, batch) in taken.chunks(RECORDS_PER_TRANSACTION).enumerate() {
            if let Err(error) = self.db.transact(|tx| self.store(tx, batch)).await {
                let mut pending = self.pending.lock();
                for (key, events) in &taken[at * RECORDS_PER_TRANSACTION..] {
                    merge(pending.entry(key.clone()).or_default(), events);
                }
                return Err(error);
            }
        }
        Ok(())
    }

    fn store(&self, tx: &mut DbTx, batch: &[(Key, Events)]) -> Result<()> {
        tx.set_background();
        let stored = tx.each(batch, |tx, ((experiment, variant, day), events)| {
            let group = Group { experiment: experiment.clone(), variant: variant.clone(), since_ms: 0 };
            self.days.get_mut(tx, &group, *day).map(|counts| merge(&mut counts.events, events))
        });
        stored.map(drop)
    }
}

fn merge(sums: &mut Events, events: &Events) {
    events.iter().for_each(|(name, count)| add_events(sums, name, *count));
}
