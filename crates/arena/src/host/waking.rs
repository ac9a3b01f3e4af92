//! Loads unloaded matches: for a request, and when their deadlines pass. The compare-and-set on the unloaded head
//! decides if several hosts try.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use tables::backend::{ConditionalWrite, RecordWrite};
use tokio::task::JoinSet;
use tokio::time::Instant;
use wire::arena::Refusal;

use super::Shared;
use super::takeover::{can_run, fits, preference};
use crate::allocation::ANY_HOST;
use crate::environment::PeerAction;
use crate::error::Error;
use crate::storage::journal::Journal;
use crate::storage::{StoredHead, WAKEUPS, last_number};

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// A zone that a deadline has woken stays loaded for two of these.
const ZONE_POLL_INTERVAL: Duration = Duration::from_secs(1);
const WARNING_INTERVAL: Duration = Duration::from_secs(60);
/// Concurrent loads for deadlines.
const CONCURRENT_MAX: usize = 64;
/// Hosts that one load tries.
const CANDIDATES_MAX: usize = 3;

pub(super) async fn watch(shared: Arc<Shared>) {
    let mut cursor = None;
    let mut warned_at: Option<Instant> = None;
    let interval = if shared.game.is_zone() { ZONE_POLL_INTERVAL } else { POLL_INTERVAL };
    loop {
        shared.dormancy().next_poll(interval).await;
        if !shared.is_leader() {
            // A dormant host is alone, so only its heartbeat is late.
            if shared.dormancy().is_dormant() {
                shared.dormancy().wake();
            }
            shared.next_wake_ms.store(u64::MAX, Ordering::Relaxed);
            continue;
        }

        let woken = Box::pin(wake_due(&shared, &mut cursor)).await;
        if let Err(error) = woken.and(Box::pin(pass_on_cancellations(&shared)).await) {
            shared.dormancy().wake();
            shared.stats.failed_wakeups.increment(1);
            if warned_at.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL) {
                warned_at = Some(Instant::now());
                let match_type = shared.game.name;
                tracing::warn!(%error, match_type, "failed to load matches whose deadlines have passed, so their timers fire late; retrying");
            }
        }
    }
}

/// Pauses after a page in which a match has found no capacity. The cursor then keeps a full region from holding back the others.
async fn wake_due(shared: &Arc<Shared>, cursor: &mut Option<Bytes>) -> Result<(), Error> {
    let store = &shared.store;
    let end = store.key(&[shared.now_ms() + 1]);
    let mut budget = if shared.game.is_zone() { zone_budget(shared) } else { usize::MAX };
    loop {
        let count = budget.min(CONCURRENT_MAX);
        let mut due = store.page(WAKEUPS, &store.key(&[]), cursor.as_deref(), count).await?;
        if cursor.is_none() {
            let next_ms = due.first().map_or(u64::MAX, |(key, _)| deadline_ms(key));
            shared.next_wake_ms.store(next_ms, Ordering::Relaxed);
        }
        due.retain(|(key, _)| key[..] < end[..]);
        *cursor = due.get(count - 1).map(|(key, _)| key.clone());
        budget -= count;

        let tasks: JoinSet<_> =
            due.into_iter().map(|(key, it)| wake_for_deadline(shared.clone(), key, it.version)).collect();
        tasks.join_all().await.into_iter().collect::<Result<(), _>>()?;
        if cursor.is_none() || budget == 0 {
            return Ok(());
        }
    }
}

/// Returns the time in the key of a wake-up, which precedes the match's id.
fn deadline_ms(key: &[u8]) -> u64 {
    key.split_last_chunk::<8>().map_or(0, |(rest, _)| last_number(rest))
}

/// Returns the zones that one poll may wake. Many with the same deadline must leave capacity for those of players.
fn zone_budget(shared: &Shared) -> usize {
    let free: u32 =
        shared.placeable_hosts().iter().map(|host| host.capacity.saturating_sub(host.matches)).sum();
    (free as usize / 2).max(1)
}

async fn wake_for_deadline(shared: Arc<Shared>, key: Bytes, version: u64) -> Result<(), Error> {
    let store = &shared.store;
    let Some(stored) = store.find_head(last_number(&key)).await?.filter(|it| it.is_unloaded) else {
        // It has been loaded meanwhile, or its damaged head did not name this key.
        let removal =
            ConditionalWrite::new(RecordWrite::remove(WAKEUPS, key), version, version + 1, Vec::new());
        return Ok(store.storage.commit(removal).await.map(drop)?);
    };
    let head = &stored.head;
    let has_host = shared
        .membership
        .lock()
        .alive()
        .any(|it| it.capacity > 0 && fits(it, head, head.final_snapshot().is_some()));
    match shared.wake(&stored).await {
        Ok(_) => Ok(()),
        Err(error)
            if stored.damaged.is_some() || has_host && error.refusal() == Some(Refusal::NoCapacity) =>
        {
            Err(error)
        }
        // The scans then try every host, raise the alert, and at last abort it.
        Err(_) => Ok(Journal::orphan(store, &stored).await?),
    }
}

async fn pass_on_cancellations(shared: &Arc<Shared>) -> Result<(), Error> {
    let allocator = &shared.allocator;
    let key = (allocator.module, ANY_HOST.to_owned());
    let cancelled =
        shared.db().run(|tx| allocator.tables.reservations.get(tx, &key)).await?.unwrap_or_default();
    for id in cancelled.matches.iter().map(|it| it.match_id) {
        // After any other outcome, the next poll repeats it.
        shared.dormancy().wake();
        if let Ok(_) | Err(Error::Refused(Refusal::Ended | Refusal::NoMatch, _)) =
            shared.route(id, PeerAction::Cancel).await
        {
            shared.db().run(|tx| allocator.set_reservation(tx, ANY_HOST, id, None)).await?;
        }
    }
    Ok(())
}

impl Shared {
    /// Makes a host take a match that has no owner, and returns that host.
    pub(super) async fn wake(
        self: &Arc<Self>,
        StoredHead { id, head, damaged, .. }: &StoredHead,
    ) -> Result<String, Error> {
        let mut hosts: Vec<_> = self.membership.lock().responsive(Instant::now()).cloned().collect();
        // Any host can abort a damaged match.
        hosts.retain(|host| damaged.is_some() || can_run(host, head));
        // Another build may not know a new zone.
        hosts.sort_by_cached_key(|host| {
            (head.is_new_zone() && host.build != self.game.build, preference(*id, head, host))
        });
        let mut failure = Error::Refused(
            Refusal::NoCapacity,
            format!("no host of build {:?} can load match {id}", head.build),
        );
        for host in hosts.into_iter().take(CANDIDATES_MAX) {
            let adopted = match host.node == self.node.as_str() {
                true => self.adopt_if_free(*id).await.map(drop),
                false => self.call(&host.node, *id, PeerAction::Adopt).await.map(drop),
            };
            match adopted {
                Ok(()) => return Ok(host.node),
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }

    pub(super) async fn adopt_if_free(self: &Arc<Self>, id: u64) -> Result<u64, Error> {
        self.prepare()?;
        self.adopt(id, 0).await
    }
}
