//! Finds the matches without a live owner, and claims this host's share of them.
//!
//! All hosts rank the candidates of a match alike, and each waits in proportion to its rank. The compare-and-set on
//! the head decides if several try.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tables::BackendError;
use tables::backend::{ConditionalWrite, RecordWrite};
use tokio::time::Instant;

use super::Shared;
use crate::abort::AbortCause;
use crate::config::duration;
use crate::running::opening::unrecoverable;
use crate::running::zone::orphan;
use crate::running::{self, Beginning};
use crate::shared::membership::{self, HostId};
use crate::storage::records::{Head, HostRecord};
use crate::storage::{HOSTS, StoredHead};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The wait per rank.
const RANK_DELAY: Duration = Duration::from_millis(400);
/// Longer than the wait of the last rank.
const OVERDUE: Duration = Duration::from_secs(4);

/// When each orphan was first seen, by match and epoch.
type Orphans = BTreeMap<(u64, u64), Instant>;

/// Scans the heads when a host is lost or cut off, while there are orphans, and otherwise rarely.
pub(super) async fn watch(shared: Arc<Shared>) {
    let (mut known, mut orphans, mut due) = (BTreeSet::new(), Orphans::new(), Instant::now());
    let (lease, mut has_overdue) = (duration(shared.config.lease), false);
    let mut known_stranded = 0;
    loop {
        if !orphans.is_empty() {
            shared.dormancy().wake();
        }
        // Only a read of the hosts makes a scan due earlier.
        node::ticker::pause(
            POLL_INTERVAL,
            due.saturating_duration_since(Instant::now()),
            shared.hosts_read.notified(),
        )
        .await;

        let (alive, has_dead) = {
            let membership = shared.membership.lock();
            (membership.alive_ids(), !membership.dead().is_empty())
        };
        // A host that is cut off may lack the mesh, and then releases its matches without a call.
        let stranded: u32 =
            shared.membership.lock().alive().filter(|host| host.cut_off).map(|host| host.matches).sum();
        if std::mem::replace(&mut known_stranded, stranded) != stranded {
            due = Instant::now();
        }
        let is_due = has_dead || Instant::now() >= due || !known.is_subset(&alive);
        if alive.is_empty() || !is_due || shared.is_suspended() {
            known.extend(alive);
            continue;
        }
        let was_dormant = shared.dormancy().is_dormant();
        match scan(&shared, &mut orphans).await {
            Ok(true) => {}
            // The heartbeat logs a storage outage.
            Ok(false) | Err(_) => continue,
        }
        shared.stats.orphans.set(orphans.len() as f64);
        let overdue = orphans.values().filter(|since| since.elapsed() > OVERDUE).count();
        let is_new = !std::mem::replace(&mut has_overdue, overdue > 0) && overdue > 0;
        if is_new && shared.game.is_zone() {
            tracing::warn!(
                zones = overdue,
                "failed to find a host for the orphaned or released zones in `linkstead zone list`; their players wait; \
                 start a host of their build, or of one that has it in `Match::CONTINUES` if they were stopped cleanly; \
                 `zone close` and `zone reset` give up the players' changes since their entry"
            );
        } else if is_new {
            tracing::warn!(
                matches = overdue,
                "failed to find a host for orphaned matches: none of their build and region has free capacity and can \
                 restore them; add one before provider.matches.orphan_timeout aborts them"
            );
        }
        due = Instant::now()
            + match orphans.values().max() {
                Some(youngest) if youngest.elapsed() < lease * 2 => POLL_INTERVAL * 2,
                Some(_) => Duration::from_secs(1).min(lease),
                None => lease * alive.len() as u32,
            };
        known = alive;

        // The last match may have left its head since an earlier scan.
        if was_dormant && orphans.is_empty() {
            shared.dormancy().next_poll(Duration::ZERO).await;
        }
    }
}

/// Returns false if this host's view is too old to suspect another.
async fn scan(shared: &Arc<Shared>, orphans: &mut Orphans) -> Result<bool, BackendError> {
    let heads = shared.store.heads().await?;
    // An owner writes its record before its first head, so this order never misses a live one.
    shared.scan_hosts().await?;
    let (hosts, dead): (Vec<HostRecord>, _) = {
        let membership = shared.membership.lock();
        if !membership.is_current() {
            return Ok(false);
        }
        (membership.alive().cloned().collect(), membership.dead())
    };
    let (now, before, own) = (Instant::now(), std::mem::take(orphans), shared.record());
    let (alive, mut hosted): (BTreeSet<HostId>, _) =
        (hosts.iter().map(HostRecord::id).collect(), own.matches);
    for stored in heads {
        let owner = (stored.head.node.clone(), stored.head.incarnation);
        let is_owned = !stored.head.released && owner != own.id() && alive.contains(&owner);
        let key = (stored.id, stored.head.epoch);
        if is_owned {
            continue;
        }
        if shared.inbox(stored.id).is_some() {
            // An attempt to restore it may fail, and must not restart its timeout.
            orphans.extend(before.get_key_value(&key));
            continue;
        }
        let age = now - *orphans.entry(key).or_insert(before.get(&key).copied().unwrap_or(now));
        let needs_simulation = !stored.head.ended && unrecoverable(&stored).is_none();
        let is_better =
            |host: &HostRecord| host.can_substitute() && (!needs_simulation || can_run(host, &stored.head));
        // This host would only have to pass it on.
        if shared.env.is_replaced() && hosts.iter().any(is_better) {
            continue;
        }
        let failed = shared.failed_restores.lock().get(&stored.id).cloned();
        let failed = failed.filter(|failed| failed.applies_to(&stored));
        let can_run =
            failed.is_none() && can_run(&HostRecord { matches: hosted, ..own.clone() }, &stored.head);
        let is_zone = shared.game.is_zone();
        let timeout = if is_zone { orphan::WAIT } else { duration(shared.config.orphan_timeout) };
        let is_overdue = needs_simulation && !can_run && age >= timeout;
        let verdict = (is_overdue && (!is_zone || Box::pin(orphan::has_work(shared, &stored.head)).await))
            .then(|| {
                let Head { build, region, .. } = &stored.head;
                let details =
                    format!("no host of build {build:?} and region {region:?} took it for {timeout:?}");
                failed.map_or(AbortCause::NoHost.because(details), |failed| failed.abort)
            });
        if verdict.is_some()
            || (can_run || !needs_simulation) && age >= wait(&stored, &own, &hosts, needs_simulation)
        {
            hosted += u32::from(needs_simulation);
            running::spawn(
                shared,
                stored.id,
                Beginning::TakeOver { old: Box::new(stored), verdict, opened: None },
            );
        }
    }
    shared.failed_restores.lock().retain(|id, _| orphans.range((*id, 0)..=(*id, u64::MAX)).next().is_some());
    // A host without a record is dead too, and one that wakes writes it again.
    for (id, version) in dead {
        let removal = RecordWrite::remove(HOSTS, membership::key(&shared.store, &id));
        shared.store.storage.commit(ConditionalWrite::new(removal, version, version + 1, Vec::new())).await?;
    }
    shared.scan_hosts().await.map(|()| true)
}

pub(super) fn can_run(host: &HostRecord, head: &Head) -> bool {
    has_space(host) && fits(host, head, head.final_snapshot().is_some())
}

pub(super) fn has_space(host: &HostRecord) -> bool {
    host.available && host.matches < host.capacity
}

/// Returns whether a host has the region and the build for a match. A migration needs its final snapshot.
pub(super) fn fits(host: &HostRecord, head: &Head, has_snapshot: bool) -> bool {
    // A zone outlives the content of its build.
    let is_same_zone_build = head.zone.is_some() && host.build == head.build;
    let migrates =
        (has_snapshot || host.continues_logs) && (is_same_zone_build || host.continues.contains(&head.build));
    (head.region.is_empty() || head.region == host.region)
        && (host.has_build(&head.build, head.content) || migrates || head.is_new_zone())
}

/// Orders the hosts for a match: the named successor, then those that are not slow, and then by a hash.
pub(super) fn preference(id: u64, head: &Head, host: &HostRecord) -> (bool, bool, u64) {
    (host.node != head.successor, host.slow, base::hash::parts([&id.to_le_bytes(), host.node.as_bytes()]))
}

/// Returns how long this host leaves an orphan to the others.
fn wait(stored: &StoredHead, own: &HostRecord, hosts: &[HostRecord], needs_simulation: bool) -> Duration {
    let order = |host: &HostRecord| preference(stored.id, &stored.head, host);
    // The stored record, since the others rank by it.
    let own = hosts.iter().find(|host| host.id() == own.id()).unwrap_or(own);
    let is_ahead =
        |host: &&HostRecord| (!needs_simulation || can_run(host, &stored.head)) && order(host) < order(own);
    RANK_DELAY * hosts.iter().filter(is_ahead).count().min(5) as u32
}
