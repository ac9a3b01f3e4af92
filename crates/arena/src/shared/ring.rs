//! Limits the heartbeats that a host reads in a large cluster. With each of its own it reads the few that follow it in
//! key order. If one of those hosts has come, gone or changed its state, it raises an alert, at which all read all.

use tables::BackendError;
use tables::backend::{ConditionalWrite, RecordWrite};
use tokio::time::Instant;

use super::Shared;
use super::membership::{HostId, key};
use crate::storage::records::HostRecord;
use crate::storage::{ALERTS, HOSTS, seal, unseal};

/// Up to this many hosts, each reads all with every heartbeat.
const SMALL: usize = 16;
/// The hosts that each one watches. If more than this many in a row fail, the periodic scans find the last ones.
const WATCHED: usize = 8;

/// A host, and those of its conditions by which the others choose it.
type State = (HostId, [bool; 5]);

#[derive(Default)]
pub(super) struct Ring {
    watched: Vec<State>,
    /// The alert's version before the last scan of all.
    alert: u64,
    beats_since_scan: usize,
}

impl Ring {
    /// Updates the membership after a heartbeat.
    pub async fn read(&mut self, shared: &Shared, own: &HostRecord) -> Result<(), BackendError> {
        let count = shared.membership.lock().count();
        if count <= SMALL {
            return shared.scan_hosts().await;
        }

        let watched = read_watched(shared, own).await?;
        // After the hosts, so that an alert with which this one conflicts is also later than their change.
        let alert_key = shared.store.key(&[]);
        let alert = shared.store.load(ALERTS, &alert_key).await?.map_or(0, |stored| stored.version);
        let has_changed = watched != self.watched;
        if has_changed {
            let put = RecordWrite::put(ALERTS, alert_key, seal(&()));
            shared.store.storage.commit(ConditionalWrite::new(put, alert, alert + 1, Vec::new())).await?;
            self.watched = watched;
        }

        self.beats_since_scan += 1;
        // The periodic scan brings the other hosts' loads, and costs as many rows per heartbeat as the watch.
        let is_due = self.beats_since_scan * WATCHED >= count || shared.membership.lock().has_unproven();
        if is_due || has_changed || alert != self.alert {
            shared.scan_hosts().await?;
            self.alert = alert;
            self.beats_since_scan = 0;
        }
        Ok(())
    }
}

async fn read_watched(shared: &Shared, own: &HostRecord) -> Result<Vec<State>, BackendError> {
    let store = &shared.store;
    let began = Instant::now();
    let prefix = store.key(&[]);
    let mut rows = store.page(HOSTS, &prefix, Some(&key(store, &own.id())), WATCHED).await?;
    if rows.len() < WATCHED {
        rows.extend(store.page(HOSTS, &prefix, None, WATCHED - rows.len()).await?);
    }

    let rows = rows.iter().filter_map(|(_, stored)| Some((unseal(&stored.value)?, stored.version)));
    let rows: Vec<(HostRecord, u64)> = rows.collect();
    let states = rows.iter().map(|(host, _)| {
        (host.id(), [host.available, host.slow, host.stopped, host.cut_off, host.matches < host.capacity])
    });
    let states = states.collect();

    if shared.game.stops_clock {
        shared.uptime.lock().observe(shared.moment(), rows.iter().map(|(record, _)| record));
    }
    shared.membership.lock().observe_some(began, Instant::now(), rows);
    Ok(states)
}
