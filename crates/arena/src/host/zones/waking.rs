//! Does the work of sleeping zones that are due: it loads them, returns their arrivals, or completes their reset. The
//! provider that made a zone due starts at once, and one host per build scans for the rest.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use prost::Message;
use tables::Tx;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::allocation::zone_records::ZoneRecord;
use crate::error::Error;
use crate::shared::Shared;
use crate::storage::PAGE;
use crate::storage::records::Spec;

const SCAN_INTERVAL: Duration = Duration::from_millis(500);
const WARNING_INTERVAL: Duration = Duration::from_secs(60);
/// Further zones wait in the queue, and then for a scan.
const CONCURRENT_MAX: usize = 256;
/// A zone that finds no host for this long returns its arrivals, and closes for as long.
const LOAD_WAIT_MS: u64 = 10_000;

pub(in crate::host) async fn watch(shared: Arc<Shared>) {
    let mut due = shared.due_zones.subscribe();
    let mut tasks = JoinSet::new();
    let mut started = BTreeSet::new();
    let mut cursor = None;
    let mut scan_due = Box::pin(shared.dormancy().next_poll(Duration::ZERO));
    let mut warned_at: Option<Instant> = None;

    loop {
        let has_space = tasks.len() < CONCURRENT_MAX;
        let names = tokio::select! {
            biased;
            Some(joined) = tasks.join_next() => {
                let Ok((zone, outcome)): Result<(String, Result<(), Error>), _> = joined else {
                    started.clear();
                    continue;
                };
                started.remove(&zone);
                let Err(error) = outcome else { continue };
                shared.stats.failed_wakeups.increment(1);
                if warned_at.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL) {
                    warned_at = Some(Instant::now());
                    tracing::warn!(zone, %error, "failed to wake a zone; retrying");
                }
                continue;
            }
            () = &mut scan_due, if has_space => {
                // The provider reports unavailable records.
                let names = scan(&shared, &mut cursor).await.inspect_err(|_| shared.dormancy().wake());
                scan_due.set(shared.dormancy().next_poll(SCAN_INTERVAL));
                names.unwrap_or_default()
            }
            name = due.recv(), if has_space => name.into_iter().collect(),
        };

        if !names.is_empty() {
            shared.dormancy().wake();
        }
        for name in names.into_iter().filter(|name| started.insert(name.clone())) {
            let shared = shared.clone();
            tasks.spawn(async move { (name.clone(), Box::pin(attend(&shared, &name)).await) });
        }
    }
}

/// Returns the next page of due zones. The cursor keeps those that fail from holding back the others.
async fn scan(shared: &Shared, cursor: &mut Option<(i32, String)>) -> Result<Vec<String>, Error> {
    if !shared.is_leader() {
        return Ok(Vec::new());
    }

    let page = shared.zones()?.tables.due.scan_prefix(&(shared.game.module,), cursor.as_ref(), PAGE).await?;
    *cursor = page.get(PAGE - 1).map(|(key, _)| key.clone());
    Ok(page.into_iter().map(|((_, name), _)| name).collect())
}

async fn attend(shared: &Arc<Shared>, name: &str) -> Result<(), Error> {
    let zones = shared.zones()?;
    let zone = shared.until(|tx| zones.zone(tx, name).map(Some)).await?;
    if zone.due_ms == 0 {
        return Ok(());
    }

    if !zone.is_closed(shared.now_ms()) {
        let Err(error) = load(shared, name, &zone).await else { return Ok(()) };
        // Another provider may have loaded it first.
        if shared.store.head(zone.match_id).await?.is_some_and(|stored| !stored.head.released) {
            return Ok(());
        }
        shared.db().run(|tx| close_if_overdue(shared, tx, name)).await?;
        return Err(error);
    }

    let evacuate = |tx: &mut Tx| match zones.zone(tx, name)? {
        zone if zone.is_awake || !zone.is_closed(shared.now_ms()) => Ok(None),
        _ => zones.evacuate(tx, name, 0, 0).map(Some),
    };
    while let Some(had_players) = shared.db().run(evacuate).await? {
        if !had_players {
            return complete_reset(shared, name, &zone).await;
        }
    }
    Ok(())
}

async fn load(shared: &Arc<Shared>, name: &str, zone: &ZoneRecord) -> Result<(), Error> {
    let mut stored = shared.store.find_head(zone.match_id).await?;
    if stored.is_none() {
        let spec = Spec {
            setup: shared.zones()?.address(name)?.base.to_owned().encode_to_vec(),
            seed: net::machine::random_number(),
            hashes_random: shared.placeable_hosts().iter().all(|host| host.hashes_random),
            secret: zone.secret.clone(),
            date_ms: shared.now_ms(),
            ..Spec::default()
        };
        shared.store.create_zone(zone.match_id, name, &spec).await?;
        stored = shared.store.find_head(zone.match_id).await?;
    }

    match stored.filter(|stored| stored.is_unloaded || stored.head.released) {
        Some(stored) => shared.wake(&stored).await.map(drop),
        // Its owner wakes it, or is unloading it and the next scan does.
        None => Ok(()),
    }
}

fn close_if_overdue(shared: &Shared, tx: &mut Tx, name: &str) -> Result<(), Error> {
    let zones = shared.zones()?;
    let zone = zones.zone(tx, name)?;
    let now_ms = shared.now_ms();
    // After a restart of the cluster, the hosts need a moment to find each other.
    let waited_ms = now_ms.saturating_sub(zone.due_ms).min(crate::config::millis(shared.age()));
    if zone.due_ms == 0 || zone.is_closed(now_ms) || waited_ms < LOAD_WAIT_MS {
        return Ok(());
    }

    zones.update(tx, name, |zone| {
        zone.closed_until_ms = now_ms + LOAD_WAIT_MS;
        zone.closed_reason = "no host can load it".to_owned();
    })
}

async fn complete_reset(shared: &Shared, name: &str, zone: &ZoneRecord) -> Result<(), Error> {
    if !zone.is_resetting {
        return Ok(());
    }
    if let Some(stored) = shared.store.find_head(zone.match_id).await?
        && !shared.store.remove_zone(&stored).await?
    {
        return Ok(());
    }
    shared.db().run(|tx| shared.zones()?.complete_reset(tx, name, zone.match_id)).await
}
