//! The checks of every game after its faults: records, matches and sessions work again.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;

use crate::simulation::search::{RULES_REPLAY, Violation};
use arena::host::Host;
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use node::task::boxed_local;
use serde_json::Value;
use tables::{Db, Mode, TableId};
use tokio::time::sleep;

use super::{Checked, POLL_INTERVAL, RECOVERY, until_it_holds};
use crate::testing::{Cluster, Failure, Result};
use engine::launch::Parts;

/// The records that are checked at once.
const RECORDS_AT_ONCE: usize = 256;
const PAGE_RECORDS: usize = 1_000;
const MATCHES_LISTED_MAX: usize = 10_000;
/// Background work may create and remove a record between two reads, but not this often in a row.
const COMPARISONS: usize = 4;

pub(super) async fn check(cluster: &Cluster) -> Checked {
    // First, while the bots' players are still in their grace periods.
    if cluster.has_zones() {
        const ONE_PLACE: &str = "every player is in one place";
        let locations = async || cluster.on_provider(0, check_locations).await;
        check_safety(ONE_PLACE, locations).await?;
        until_it_holds(ONE_PLACE, RECOVERY, async || cluster.check_zones().await).await?;
        check_no_refused_event(cluster).await?;
    }
    check_records(cluster).await?;

    let advancing = async || cluster.on_provider(0, check_matches_advance).await;
    until_it_holds("every match advances", RECOVERY, advancing).await?;
    check_safety(RULES_REPLAY, async || cluster.on_provider(0, check_matches_replay).await).await?;

    until_it_holds("every session ends", RECOVERY, async || check_no_sessions(cluster)).await
}

pub(super) async fn check_no_refused_event(cluster: &Cluster) -> Checked {
    check_safety("no event is set aside", async || cluster.on_provider(0, find_refused_event).await).await
}

/// Fails with the first problem that `find` returns. It waits only while `find` itself fails.
async fn check_safety(name: &str, mut find: impl AsyncFnMut() -> Result<Option<String>>) -> Checked {
    let mut problem = None;
    until_it_holds(name, RECOVERY, async || find().await.map(|found| problem = found)).await?;
    problem.map_or(Ok(()), |problem| Err(Violation::new(name, problem)))
}

async fn check_locations(parts: Arc<Parts>) -> Result<Option<String>> {
    for host in parts.match_hosts().iter().filter(|host| host.game().is_zone()) {
        if let Some(problem) = Box::pin(host.check_locations()).await? {
            return Ok(Some(problem));
        }
    }
    Ok(None)
}

async fn find_refused_event(parts: Arc<Parts>) -> Result<Option<String>> {
    for host in parts.match_hosts().iter().filter(|host| host.game().is_zone()) {
        if let Some(event) = Box::pin(host.refused_events("")).await?["events"].get(0) {
            let [zone, account, reason] = ["zone", "account", "reason"].map(|key| &event[key]);
            let hook = format!("{}.on_event", host.game().name);
            return Ok(Some(format!(
                "{hook} has refused an event of zone {zone} and player {account}: {reason}"
            )));
        }
    }
    Ok(None)
}

async fn check_records(cluster: &Cluster) -> Checked {
    const USABLE: &str = "every record is usable";
    let Ok(db) = cluster.db() else { return Ok(()) };
    let keys = all_keys(cluster, &db).await.map_err(|cause| Violation::new(USABLE, cause))?;

    let probe =
        |(table, key): (TableId, Bytes)| Probe { cluster, name: db.describe_record(table, &key), table, key };
    let records: Vec<_> = keys.into_iter().map(probe).collect();

    // All copies first, because a new grant of a parent drops the stale copies of its dependent records.
    let copies = stream::iter(&records).map(Probe::check_copies);
    copies.buffered(RECORDS_AT_ONCE).try_collect::<()>().await?;

    let grants = stream::iter(&records).map(|record| {
        until_it_holds(USABLE, RECOVERY, async move || record.read_everywhere(Mode::Modify).await.map(drop))
    });
    grants.buffered(RECORDS_AT_ONCE).try_collect().await
}

/// Returns the records that are stored, or in any provider's cache.
async fn all_keys(cluster: &Cluster, db: &Db) -> Result<BTreeSet<(TableId, Bytes)>> {
    let caches = cluster.running().filter_map(|host| host.running.parts().db());
    let mut keys: BTreeSet<_> = caches.flat_map(Db::cached_keys).collect();

    for table in db.tables() {
        let mut last = None::<Bytes>;
        loop {
            let from = last.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
            let page = cluster.storage.scan(table.id, from, PAGE_RECORDS).await?;
            let Some((key, _)) = page.last() else { break };
            last = Some(key.clone());
            keys.extend(page.into_iter().map(|(key, _)| (table.id, key)));
        }
    }

    // A provider opens some of the framework's tables only when it needs them.
    for db in cluster.running().filter_map(|host| host.running.parts().db()) {
        keys.retain(|(table, _)| db.can_probe(*table));
    }
    Ok(keys)
}

impl Cluster {
    /// Acquires a record at one provider, and returns its version and its encoding.
    pub(super) fn probe(
        &self,
        index: usize,
        table: TableId,
        key: Bytes,
        mode: Mode,
    ) -> impl Future<Output = Result<Option<(u64, Bytes)>>> + use<> {
        boxed_local(self.on_provider(index, move |parts: Arc<Parts>| {
            boxed_local(async move {
                let db = parts.db().ok_or_else(|| Failure::new("it has no records"))?;
                Ok(db.probe(table, &key, mode).await?)
            })
        }))
    }
}

/// A record's version and its bytes. Those are sorted, because equal copies encode a `HashMap` in different orders.
type Fingerprint = Option<(u64, Vec<u8>)>;

/// One record to check.
struct Probe<'a> {
    cluster: &'a Cluster,
    name: String,
    table: TableId,
    key: Bytes,
}

impl Probe<'_> {
    /// Checks that no provider has a stale copy. It is not waited for, since an eviction would repair it.
    async fn check_copies(&self) -> Checked {
        let mut stale = None;
        let compare = async || self.find_stale_copy().await.map(|found| stale = found);
        until_it_holds("every record is usable", RECOVERY, compare).await?;

        let differs = |index| format!("providers 0 and {index} have different values of {}", self.name);
        stale.map_or(Ok(()), |index| Err(Violation::new("all copies of a record agree", differs(index))))
    }

    /// Returns a provider whose copy differs from the first's, while neither changes.
    async fn find_stale_copy(&self) -> Result<Option<usize>> {
        let values = self.read_everywhere(Mode::Share).await?;
        let Some(index) = values.iter().position(|value| *value != values[0]) else { return Ok(None) };

        for _ in 1..COMPARISONS {
            if self.read_everywhere(Mode::Share).await? != values {
                return Ok(None);
            }
        }
        Ok(Some(index))
    }

    async fn read_everywhere(&self, mode: Mode) -> Result<Vec<Fingerprint>> {
        let mut values = Vec::new();
        for index in 0..self.cluster.providers.len() {
            values.push(self.read(index, mode).await?);
        }
        Ok(values)
    }

    async fn read(&self, index: usize, mode: Mode) -> Result<Fingerprint> {
        let read = self.cluster.probe(index, self.table, self.key.clone(), mode).await;
        let value =
            read.map_err(|cause| Failure(format!("provider {index} cannot use {}: {cause}", self.name)))?;

        Ok(value.map(|(version, bytes)| {
            let mut bytes = Vec::from(bytes);
            bytes.sort_unstable();
            (version, bytes)
        }))
    }
}

async fn check_matches_advance(parts: Arc<Parts>) -> Result {
    for host in parts.match_hosts() {
        let before = open_matches(host).await?;
        let starting = host.starting().await?;
        if before.is_empty() && starting.is_empty() {
            continue;
        }

        let began_ms = node::clock::unix_micros() / 1_000;
        // Longer than the slowest tick, and than the interval of its commits.
        sleep(POLL_INTERVAL * 30).await;
        if let Some(id) = host.starting().await?.iter().find(|id| starting.contains(id)) {
            return Err(Failure(format!("match {id} of {} does not start", host.game().name)));
        }

        for head in open_matches(host).await? {
            let id = head["id"].as_u64().unwrap_or_default();
            let Some(earlier) = before.iter().find(|earlier| earlier["id"] == id) else { continue };
            let advances = match head["state"].as_str() {
                Some("unloaded") => head["wake_ms"].as_u64().is_none_or(|wake_ms| wake_ms >= began_ms),
                Some("running") if host.game().is_event_driven() => host.entities(id, None).await.is_ok(),
                Some("running") => head["tick"] != earlier["tick"] || has_ticked(host, id).await,
                Some("settling") => earlier["state"] != "settling",
                _ => false,
            };
            if !advances {
                return Err(Failure(format!("match {id} of {} does not advance: {head}", host.game().name)));
            }
        }
    }
    Ok(())
}

async fn open_matches(host: &Host) -> Result<Vec<Value>> {
    Ok(host.list(MATCHES_LISTED_MAX).await?["matches"].as_array().cloned().unwrap_or_default())
}

/// Asks the owner, because a match without a log does not store its tick.
async fn has_ticked(host: &Host, id: u64) -> bool {
    let tick = async || host.entities(id, None).await.ok()?["tick"].as_u64();
    let before = tick().await;
    sleep(POLL_INTERVAL * 20).await;
    before.is_some() && tick().await > before
}

/// Returns whether any match or zone has a log.
pub(super) async fn has_matches(parts: Arc<Parts>) -> Result<bool> {
    for host in parts.match_hosts() {
        if host.archive().next_id(0).await?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}

async fn check_matches_replay(parts: Arc<Parts>) -> Result<Option<String>> {
    for host in parts.match_hosts() {
        let archive = host.archive();
        let mut last = 0;
        while let Some(id) = archive.next_id(last).await? {
            if let Some(problem) = Box::pin(host.replay(id)).await?["problem"].as_str() {
                return Ok(Some(format!("match {id} of {} does not replay: {problem}", host.game().name)));
            }
            last = id;
        }
    }
    Ok(None)
}

fn check_no_sessions(cluster: &Cluster) -> Result {
    let connections = cluster.services().client_count();
    if connections > 0 {
        return Err(Failure(format!("all bots have left, but the gateways have {connections} clients")));
    }

    for (index, host) in cluster.running().enumerate() {
        if let Some(link) = host.running.parts().links().first() {
            return Err(Failure(format!("all bots have left, but provider {index} has the session {link}")));
        }
    }
    Ok(())
}
