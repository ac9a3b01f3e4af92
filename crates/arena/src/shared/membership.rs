//! Failure detection between hosts, through the storage. Each host rewrites its record several times per lease, and
//! counts another as dead when that one's record has not changed for its lease.
//!
//! Safety does not depend on this: a wrongly suspected owner only loses its matches.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tables::BackendError;
use tables::backend::{ConditionalWrite, RecordWrite};
use tokio::time::Instant;

use super::Shared;
use crate::config::{duration, millis};
use crate::environment::Condition;
use crate::storage::records::HostRecord;
use crate::storage::{HOSTS, MatchStore, Storage, seal, unseal};

/// The heartbeat interval of a small cluster. It grows with the number of hosts, up to a fifth of the lease.
const INTERVAL_MIN: Duration = Duration::from_millis(200);
const INTERVAL_PER_HOST: Duration = Duration::from_millis(10);

/// A node and its incarnation.
pub(crate) type HostId = (String, u64);

struct Seen {
    record: HostRecord,
    version: u64,
    changed_at: Instant,
    /// When its latest read began.
    read_at: Instant,
    /// A heartbeat was seen. Before that, the record may be a dead host's.
    has_changed: bool,
}

/// One host's view of all hosts of a match type.
pub(crate) struct Membership {
    own: HostId,
    lease: Duration,
    hosts: BTreeMap<HostId, Seen>,
    /// When the latest scan began.
    scanned_at: Option<Instant>,
    /// When the latest read of only a few hosts began.
    polled_at: Option<Instant>,
    /// When this host's latest heartbeat became durable.
    written_at: Option<Instant>,
}

impl HostRecord {
    pub fn id(&self) -> HostId {
        (self.node.clone(), self.incarnation)
    }

    pub fn is_healthy(&self) -> bool {
        self.available && !self.slow
    }

    /// Returns whether it can take the work of a host that has been replaced.
    pub fn can_substitute(&self) -> bool {
        self.is_healthy() && !self.cut_off
    }

    pub fn has_build(&self, build: &str, content: u64) -> bool {
        self.build == build && self.content == content
    }
}

impl Membership {
    pub fn new(own: HostId, lease: Duration) -> Self {
        Self { own, lease, hosts: BTreeMap::new(), scanned_at: None, polled_at: None, written_at: None }
    }

    /// After a gap in its own heartbeats, the storage may have been down for every host. All then get a new lease.
    /// Returns whether there was such a gap.
    pub fn written(&mut self, now: Instant) -> bool {
        let has_gap = self.written_at.replace(now).is_some_and(|last| now > last + self.lease / 2);
        self.hosts.values_mut().filter(|_| has_gap).for_each(|seen| seen.changed_at = now);
        has_gap
    }

    /// Counts a round in which the only host has left out its scan.
    pub fn renew_alone(&mut self, now: Instant) {
        self.written_at = Some(now);
        self.scanned_at = Some(now);
        if let Some(own) = self.hosts.get_mut(&self.own) {
            own.changed_at = now;
            own.read_at = now;
        }
    }

    pub fn observe(&mut self, began: Instant, now: Instant, rows: Vec<(HostRecord, u64)>) {
        if self.scanned_at.is_some_and(|later| later > began) {
            return;
        }
        let mut before = std::mem::take(&mut self.hosts);
        for (record, version) in rows {
            let old = before.remove(&record.id());
            self.insert(old, Seen { record, version, changed_at: now, read_at: began, has_changed: false });
        }
        self.scanned_at = Some(began);
    }

    /// Like [`observe`](Self::observe), for a few hosts. The others stay as they are.
    pub fn observe_some(&mut self, began: Instant, now: Instant, rows: Vec<(HostRecord, u64)>) {
        if self.scanned_at.is_some_and(|later| later > began) {
            return;
        }
        for (record, version) in rows {
            let old = self.hosts.remove(&record.id());
            self.insert(old, Seen { record, version, changed_at: now, read_at: began, has_changed: false });
        }
        self.polled_at = Some(began);
    }

    fn insert(&mut self, old: Option<Seen>, new: Seen) {
        let id = new.record.id();
        let seen = match old {
            Some(old) if old.version == new.version => Seen { read_at: new.read_at, ..old },
            old => Seen { has_changed: old.is_some() || id == self.own, ..new },
        };
        self.hosts.insert(id, seen);
    }

    pub fn count(&self) -> usize {
        self.hosts.len()
    }

    /// Returns whether a host's record was read only once, or has not changed since.
    pub fn has_unproven(&self) -> bool {
        self.hosts.values().any(|seen| !seen.has_changed)
    }

    /// Returns whether this host's heartbeats arrive, so that the absence of others' means something.
    pub fn is_current(&self) -> bool {
        self.scanned_at
            .max(self.polled_at)
            .zip(self.written_at)
            .is_some_and(|(scanned, written)| scanned <= written + self.lease / 2)
    }

    /// Returns whether this host has written no heartbeat for its lease, so that the others count it as dead.
    pub fn has_expired(&self, now: Instant) -> bool {
        self.written_at.is_some_and(|written| now > written + self.lease)
    }

    fn is_dead(&self, id: &HostId, seen: &Seen) -> bool {
        let expires = seen.changed_at + Duration::from_millis(seen.record.lease_ms);
        let has_expired = self.is_current() && seen.read_at > expires;
        let is_predecessor = id.0 == self.own.0 && id.1 < self.own.1;
        *id != self.own && (seen.record.stopped || has_expired || is_predecessor)
    }

    pub fn alive(&self) -> impl Iterator<Item = &HostRecord> {
        self.hosts.iter().filter(|(id, seen)| !self.is_dead(id, seen)).map(|(_, seen)| &seen.record)
    }

    pub fn alive_ids(&self) -> BTreeSet<HostId> {
        self.alive().map(HostRecord::id).collect()
    }

    /// Returns the hosts with a heartbeat in the last half of their lease. The time in which only other hosts have read a
    /// record does not count.
    pub fn responsive(&self, now: Instant) -> impl Iterator<Item = &HostRecord> {
        let is_recent = move |seen: &Seen| {
            let unread = self.polled_at.map(|polled| polled.saturating_duration_since(seen.read_at));
            now <= seen.changed_at
                + unread.unwrap_or_default()
                + Duration::from_millis(seen.record.lease_ms / 2)
        };
        let responsive = self
            .hosts
            .iter()
            .filter(move |(id, it)| it.has_changed && is_recent(it) && !self.is_dead(id, it));
        responsive.map(|(_, seen)| &seen.record)
    }

    /// Returns the dead hosts, each with the version of its record.
    pub fn dead(&self) -> Vec<(HostId, u64)> {
        let dead = self.hosts.iter().filter(|(id, seen)| self.is_dead(id, seen));
        dead.map(|(id, seen)| (id.clone(), seen.version)).collect()
    }

    pub(super) fn interval(&self) -> Duration {
        INTERVAL_MIN.max(INTERVAL_PER_HOST * self.hosts.len() as u32).min(self.lease / 5)
    }
}

pub(crate) fn key(store: &MatchStore, (node, incarnation): &HostId) -> Vec<u8> {
    [&store.key(&[*incarnation]), node.as_bytes()].concat()
}

impl Shared {
    /// Returns this host's current record.
    pub fn record(&self) -> HostRecord {
        let is_late = self.reply_delay() > duration(self.config.tick_delay_max)
            || self.load.is_saturated.load(Ordering::Relaxed);
        let condition = self.condition();
        let uptimes = self.game.stops_clock.then(|| self.uptime.lock().sums(self.moment()));

        HostRecord {
            node: self.node.to_string(),
            incarnation: self.incarnation,
            region: self.region.clone(),
            build: self.game.build.to_owned(),
            content: self.content,
            capacity: self.config.capacity,
            matches: self.hosted(),
            lease_ms: millis(duration(self.config.lease)),
            available: matches!(condition, Condition::Serving | Condition::WithoutRecords),
            slow: is_late || condition == Condition::WithoutRecords,
            stopped: false,
            cut_off: condition == Condition::Unreachable || self.env.is_replaced(),
            continues: self.game.continues.iter().map(ToString::to_string).collect(),
            uptimes: uptimes.unwrap_or_default(),
            // A script's match draws one hidden number, and hashes that itself.
            hashes_random: !self.game.is_raw,
            continues_logs: self.game.remote.is_some(),
        }
    }

    pub async fn scan_hosts(&self) -> Result<(), BackendError> {
        let began = Instant::now();
        let rows = self.store.all(HOSTS).await?;
        // Its owner rewrites a damaged record with the next heartbeat.
        let rows = rows.iter().filter_map(|(_, stored)| Some((unseal(&stored.value)?, stored.version)));
        let rows: Vec<(HostRecord, u64)> = rows.collect();

        if self.game.stops_clock {
            self.uptime.lock().observe(self.moment(), rows.iter().map(|(record, _)| record));
        }
        self.membership.lock().observe(began, Instant::now(), rows);
        Ok(())
    }
}

/// Writes this host's record. Another host may have removed it, so `version` is only a guess.
pub(super) async fn write(
    store: &MatchStore,
    record: &HostRecord,
    version: &mut u64,
) -> Result<(), BackendError> {
    let (key, mut expected) = (key(store, &record.id()), *version);
    loop {
        *version = expected.max(*version) + 1;
        let put = RecordWrite::put(HOSTS, key.clone(), seal(record));
        if store.storage.commit(ConditionalWrite::new(put, expected, *version, Vec::new())).await? {
            return Ok(());
        }
        let stored = store.load(HOSTS, &key).await?.map_or(0, |stored| stored.version);
        if std::mem::replace(&mut expected, stored) == stored {
            // Another transaction has locked the record.
            tokio::time::sleep(INTERVAL_PER_HOST).await;
        }
    }
}

pub(crate) async fn mark_stopped(shared: &Shared, store: &MatchStore) -> Result<(), BackendError> {
    write(store, &HostRecord { stopped: true, available: false, ..shared.record() }, &mut 0).await
}

/// Marks the hosts of a process that has exited as stopped, so that the others take its matches before its lease ends.
///
/// # Errors
///
/// Fails if the storage does.
#[doc(hidden)]
pub async fn report_exit(storage: Arc<Storage>, node: &str, incarnation: u64) -> Result<(), BackendError> {
    // The storage lists the types, because a release may have added some since the provider's start.
    let backend = storage.backend()?;
    let mut next = Some(0_u32);
    while let Some(start) = next.map(u32::to_be_bytes) {
        let first = backend.scan(HOSTS, Bound::Included(&start), 1).await?;
        let Some(module) = first.first().and_then(|(key, _)| key.first_chunk().copied()) else { break };
        next = u32::from_be_bytes(module).checked_add(1);

        let store =
            MatchStore { storage: storage.clone(), module: i32::from_be_bytes(module), unloads: false };
        mark_exited(store, node, incarnation).await?;
    }
    Ok(())
}

async fn mark_exited(store: MatchStore, node: &str, incarnation: u64) -> Result<(), BackendError> {
    let stored = store.load(HOSTS, &key(&store, &(node.to_owned(), incarnation))).await?;
    let Some((record, mut version)) = stored.and_then(|it| Some((unseal(&it.value)?, it.version))) else {
        return Ok(());
    };
    write(&store, &HostRecord { stopped: true, available: false, ..record }, &mut version).await
}

#[cfg(test)]
mod tests {
    use super::*;

    const LEASE: Duration = Duration::from_secs(5);

    /// Host `a` beats and scans at each of these seconds, and sees `b`'s record at `version`.
    fn beat(
        membership: &mut Membership,
        start: Instant,
        seconds: impl IntoIterator<Item = u64>,
        version: u64,
    ) {
        let host = |node: &str| HostRecord {
            node: node.to_owned(),
            lease_ms: millis(LEASE),
            ..HostRecord::default()
        };
        for second in seconds {
            let now = start + Duration::from_secs(second);
            membership.written(now);
            membership.observe(now, now, vec![(host("a"), second), (host("b"), version)]);
        }
    }

    #[test]
    fn host_is_dead_after_its_lease_and_returns_by_itself() {
        let (mut membership, start) = (Membership::new(("a".to_owned(), 0), LEASE), Instant::now());
        beat(&mut membership, start, [0], 1);
        assert_eq!(membership.responsive(start).count(), 1, "a record alone is no proof of life");
        beat(&mut membership, start, 1..=6, 2);
        assert_eq!((membership.alive().count(), membership.responsive(start + LEASE).count()), (2, 1));
        beat(&mut membership, start, [7], 2);
        assert_eq!(membership.dead(), [(("b".to_owned(), 0), 2)]);
        beat(&mut membership, start, [8], 3);
        assert_eq!((membership.dead(), membership.responsive(start + LEASE).count()), (vec![], 2));
    }

    #[test]
    fn storage_outage_expires_no_lease() {
        let (mut membership, start) = (Membership::new(("a".to_owned(), 0), LEASE), Instant::now());
        beat(&mut membership, start, [0, 1, 60, 62, 64], 1);
        assert_eq!(membership.alive().count(), 2);
        beat(&mut membership, start, [66], 1);
        assert_eq!(membership.alive().count(), 1);
    }
}
