//! The owner's writes of one match. Each is a compare-and-set on the head, so a former owner can write nothing.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use prost::Message;
use tables::BackendError;
use tables::backend::{ConditionalWrite, RecordWrite};

use super::committer::{Applied, Pending};
use super::records::{Head, LogSegment, SnapshotRef, Spec, StoredEvent, StoredResult};
use super::zone::NEVER;
use super::{
    DATA, EXPIRIES, HEADS, MatchStore, PAGE, Part, RESULTS, StoredHead, UNLOADED, WAKEUPS, checksum, seal,
};

const SNAPSHOT_PART_BYTES: usize = 512 * 1024;
/// Log segments that one commit removes, so that a truncation delays no tick.
const REMOVALS_PER_COMMIT: usize = 32;
const REMOVALS_PER_UNLOAD: usize = 512;
/// More than the events of one tick, so that the removal keeps up.
const EVENT_REMOVALS_MAX: u64 = 2_048;
const RETRY_DELAY: Duration = Duration::from_millis(50);
/// Each generation starts at its own version, so that a removed head never reappears with an old one.
const GENERATION_SHIFT: u32 = 40;

/// Another host owns the match now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Deposed;

pub(crate) struct Journal {
    store: MatchStore,
    pub id: u64,
    /// The head of the next commit.
    pub head: Head,
    version: u64,
    staged: Vec<RecordWrite>,
    /// The commit that has begun and not finished.
    sent: Option<Sent>,
    /// The last ticks of the stored log segments.
    pub segments: Vec<u64>,
    /// The segments before the snapshot that are not removed yet. If this owner stops, they expire with the match.
    obsolete: VecDeque<u64>,
    /// The number of events up to the last written snapshot.
    snapshot_events: u64,
}

/// A write that must be repeated until it is known to be durable.
struct Sent {
    head: RecordWrite,
    others: Vec<RecordWrite>,
    applied: Applied,
}

impl Journal {
    /// Stores a new match. It replaces the head of an earlier generation, which never became Ready.
    pub async fn create(
        store: &MatchStore,
        id: u64,
        head: Head,
        spec: &Spec,
    ) -> Result<Option<Self>, BackendError> {
        loop {
            let old = store.head(id).await?;
            if old.as_ref().is_some_and(|old| old.damaged.is_some() || old.head.generation >= head.generation)
            {
                return Ok(None);
            }
            let mut journal = Self::new(store, id, head.clone(), old.map_or(0, |old| old.version));
            journal.put(Part::Spec, spec);
            if let Some(journal) = journal.acquire(head.generation << GENERATION_SHIFT).await? {
                return Ok(Some(journal));
            }
            // Another host is removing the earlier head. The caller has a timeout.
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    /// Takes a match over with the next epoch. Returns `None` if its head has changed since it was read.
    pub async fn claim(
        store: &MatchStore,
        old: &StoredHead,
        (node, incarnation): (&str, u64),
    ) -> Result<Option<Self>, BackendError> {
        let head = Head { node: node.to_owned(), incarnation, epoch: old.head.epoch + 1, ..old.head.clone() };
        let mut journal =
            Self::new(store, old.id, Head { released: false, successor: String::new(), ..head }, old.version);
        if let Some(bytes) = &old.damaged {
            journal.put(Part::DamagedHead, bytes);
        }
        match old.is_unloaded {
            true => journal.load().await,
            false => journal.acquire(old.version + 1).await,
        }
    }

    /// Makes an unloaded match an orphan, for which the hosts' scans find an owner or a result.
    pub async fn orphan(store: &MatchStore, old: &StoredHead) -> Result<(), BackendError> {
        Self::new(store, old.id, old.head.clone(), old.version).load().await.map(drop)
    }

    /// Moves an unloaded head back. The versions of both tables form one sequence.
    async fn load(mut self) -> Result<Option<Self>, BackendError> {
        let wake_ms = std::mem::take(&mut self.head.wake_ms);
        let mut others = std::mem::take(&mut self.staged);
        others.extend([self.head_write(), RecordWrite::remove(WAKEUPS, self.store.key(&[wake_ms, self.id]))]);
        let write = ConditionalWrite::new(self.unloaded_write(), self.version, self.version + 1, others);
        self.version += 1;
        Ok(self.store.storage.commit(write).await?.then_some(self))
    }

    /// Releases the match, and moves its head out of the table that hosts scan.
    pub async fn unload(&mut self, wake_ms: u64) {
        self.head.released = true;
        self.head.wake_ms = wake_ms;
        self.remove_obsolete(self.obsolete.len().min(REMOVALS_PER_UNLOAD));
        let wakeup = RecordWrite::put(WAKEUPS, self.store.key(&[wake_ms, self.id]), Bytes::new());
        self.staged.push(self.unloaded_write());
        self.staged.extend((wake_ms != NEVER).then_some(wakeup));
        // After a lost response, the repeated write finds no head. Either way the match has left this host.
        let _ = self.write(RecordWrite::remove(HEADS, self.store.key(&[self.id]))).await;
    }

    fn unloaded_write(&self) -> RecordWrite {
        let mut head = self.head.clone();
        // A zone without a log wakes with the data tables of that time, so it keeps no version stored.
        if head.is_zone_without_log() && head.zone_mut().data_refused.is_empty() {
            head.data.clear();
        }
        RecordWrite::put(UNLOADED, self.store.key(&[self.id]), seal(&head))
    }

    fn new(store: &MatchStore, id: u64, head: Head, version: u64) -> Self {
        Self {
            store: store.clone(),
            id,
            head,
            version,
            staged: Vec::new(),
            sent: None,
            segments: Vec::new(),
            obsolete: VecDeque::new(),
            snapshot_events: 0,
        }
    }

    /// Tries once. If the outcome is unknown and the write did apply, the head names this host without a task, and
    /// the next scan claims it again.
    async fn acquire(mut self, version: u64) -> Result<Option<Self>, BackendError> {
        let write =
            ConditionalWrite::new(self.head_write(), self.version, version, std::mem::take(&mut self.staged));
        self.version = version;
        Ok(self.store.storage.commit(write).await?.then_some(self))
    }

    fn head_write(&self) -> RecordWrite {
        RecordWrite::put(HEADS, self.store.key(&[self.id]), seal(&self.head))
    }

    fn put(&mut self, part: Part, message: &impl Message) {
        self.staged.push(RecordWrite::put(DATA, self.store.part_key(self.id, part), seal(message)));
    }

    fn remove(&mut self, part: Part) {
        self.staged.push(RecordWrite::remove(DATA, self.store.part_key(self.id, part)));
    }

    /// Adds ticks and their events to the next commit.
    pub fn append(&mut self, segment: &LogSegment, events: Vec<StoredEvent>) {
        (self.head.tick, self.head.hash) = (segment.last, segment.hash);
        if !segment.ticks.is_empty() {
            self.put(Part::Log(segment.last), segment);
            self.segments.push(segment.last);
        }
        for event in events {
            self.head.events += 1;
            self.put(Part::Event(self.head.events), &event);
        }
    }

    /// Adds a snapshot of the head's tick to the next commit, without publishing it.
    pub fn write_snapshot(&mut self, bytes: &[u8]) -> SnapshotRef {
        let parts = bytes.len().div_ceil(SNAPSHOT_PART_BYTES) as u32;
        let snapshot =
            SnapshotRef { epoch: self.head.epoch, tick: self.head.tick, parts, checksum: checksum(bytes) };
        for (index, part) in (0..).zip(bytes.chunks(SNAPSHOT_PART_BYTES)) {
            self.put(Part::Snapshot(snapshot, index), &Bytes::copy_from_slice(part));
        }

        self.snapshot_events = self.head.events;
        self.head.zone.iter_mut().for_each(|zone| zone.snapshot_bytes = bytes.len() as u64);
        snapshot
    }

    /// Makes the next commit publish a verified snapshot or one of its own, and begin to remove the data that it replaces.
    pub fn publish(&mut self, snapshot: SnapshotRef, keep_log: bool) {
        // A zone never expires, so it keeps nothing from before its snapshot.
        let keep_log = keep_log && self.head.zone.is_none();
        if let Some(zone) = &mut self.head.zone {
            zone.snapshot_events = self.snapshot_events;
            self.head.truncated = true;
            self.head.migration = None;
        }

        // A replay starts at the snapshot of the migration.
        if let Some(old) = self.head.snapshot.replace(snapshot).filter(|old| *old != snapshot)
            && self.head.migration_of(Some(old)).is_none()
        {
            self.discard_snapshot(old);
        }
        let covered = self.segments.partition_point(|last| *last <= snapshot.tick);
        self.obsolete.extend(self.segments.drain(..covered).filter(|_| !keep_log));
        self.head.truncated |= !self.obsolete.is_empty();

        // The snapshot may cover a segment of the same commit, which must not both write and remove a key.
        if !keep_log {
            let covered = self.store.part_key(self.id, Part::Log(snapshot.tick));
            self.staged.retain(|write| write.table != DATA || write.key != covered);
        }
    }

    pub fn discard_snapshot(&mut self, snapshot: SnapshotRef) {
        (0..snapshot.parts).for_each(|index| self.remove(Part::Snapshot(snapshot, index)));
    }

    /// Makes the next commit remove events of a zone that are delivered and precede its snapshot. Returns whether more
    /// of them remain.
    pub fn remove_events(&mut self, delivered: u64) -> bool {
        let zone = self.head.zone_mut();
        let first = zone.removed_events + 1;
        let removable = zone.snapshot_events.min(delivered);
        let last = removable.clamp(zone.removed_events, zone.removed_events + EVENT_REMOVALS_MAX);

        zone.removed_events = last;
        (first..=last).for_each(|number| self.remove(Part::Event(number)));
        last < removable
    }

    /// Returns whether an unload would leave obsolete log segments behind.
    pub fn has_many_obsolete(&self) -> bool {
        self.obsolete.len() > REMOVALS_PER_UNLOAD
    }

    /// Finds the snapshots and log segments that the earlier owners of a zone have not removed.
    pub async fn remove_leftovers(&mut self) -> Result<(), BackendError> {
        let published = self.head.snapshot.unwrap_or_default();
        let kept = self.store.part_key(self.id, Part::Snapshot(published, 0));
        let log = self.store.part_key(self.id, Part::Log(0));
        let end = self.store.part_key(self.id, Part::Log(published.tick));

        let mut after = self.store.part_key(self.id, Part::Spec);
        loop {
            let page = self.store.page(DATA, &self.store.key(&[self.id]), Some(&after), PAGE).await?;
            for (key, _) in page.iter().filter(|(key, _)| key[..] <= end[..]) {
                if key[..] >= log[..] {
                    self.obsolete.push_back(super::last_number(key));
                } else if !key.starts_with(&kept[..kept.len() - 8]) {
                    self.staged.push(RecordWrite::remove(DATA, key.clone()));
                }
            }

            match page.last() {
                Some((last, _)) if last[..] < end[..] => after = last.to_vec(),
                _ => return Ok(()),
            }
        }
    }

    /// Drops everything since the last commit. Returns `None` if `stored` has another owner.
    pub fn rewind(self, stored: StoredHead) -> Option<Self> {
        self.owns(&stored.head).then(|| Self::new(&self.store, self.id, stored.head, stored.version))
    }

    /// Adds the result to the next commit.
    pub fn end(&mut self, result: &mut StoredResult) {
        self.head.ended = true;
        result.head = self.head.clone();
        self.staged.push(RecordWrite::put(RESULTS, self.store.key(&[self.id]), seal(result)));
    }

    /// Commits the head and the staged changes. It waits out a storage outage.
    pub async fn commit(&mut self) -> Result<(), Deposed> {
        self.remove_obsolete(self.obsolete.len().min(REMOVALS_PER_COMMIT));
        self.write(self.head_write()).await
    }

    /// Begins such a commit. The caller submits the write, and calls [`finish_commit`](Self::finish_commit) before it
    /// begins another.
    pub fn begin_commit(&mut self) -> Pending {
        self.remove_obsolete(self.obsolete.len().min(REMOVALS_PER_COMMIT));
        self.begin(self.head_write())
    }

    /// Returns whether the storage has responded to the commit that has begun.
    pub fn has_response(&self) -> bool {
        self.sent.as_ref().is_some_and(|sent| sent.applied.is_known())
    }

    fn remove_obsolete(&mut self, count: usize) {
        for last in self.obsolete.drain(..count).collect::<Vec<_>>() {
            self.remove(Part::Log(last));
        }
    }

    /// Removes the head of a settled match, and schedules the removal of its data.
    pub async fn close(mut self, expires_ms: Option<u64>) -> Result<(), Deposed> {
        let expiry = |time| RecordWrite::put(EXPIRIES, self.store.key(&[time, self.id]), Bytes::new());
        self.staged.extend(expires_ms.map(expiry));
        self.staged
            .extend(self.store.unloads.then(|| RecordWrite::remove(UNLOADED, self.store.key(&[self.id]))));
        self.write(RecordWrite::remove(HEADS, self.store.key(&[self.id]))).await
    }

    /// Removes a match that never became Ready.
    pub async fn discard(mut self) -> Result<(), Deposed> {
        self.remove(Part::Spec);
        self.close(None).await
    }

    async fn write(&mut self, head: RecordWrite) -> Result<(), Deposed> {
        self.finish_commit().await?;
        let pending = self.begin(head);
        self.store.storage.submit(vec![pending]).await;
        self.finish_commit().await
    }

    fn begin(&mut self, head: RecordWrite) -> Pending {
        debug_assert!(self.sent.is_none(), "a match has one commit at a time");
        let others = std::mem::take(&mut self.staged);
        let (pending, applied) = Pending::new(self.next_write(&head, &others));
        self.sent = Some(Sent { head, others, applied });
        pending
    }

    fn next_write(&self, head: &RecordWrite, others: &[RecordWrite]) -> ConditionalWrite {
        ConditionalWrite::new(head.clone(), self.version, self.version + 1, others.to_vec())
    }

    /// Waits for the commit that has begun, if there is one. A write whose outcome is unknown is repeated on the current
    /// version. That is idempotent, and its commit also proves that the first attempt is durable.
    pub async fn finish_commit(&mut self) -> Result<(), Deposed> {
        let Some(Sent { head, others, applied }) = self.sent.take() else { return Ok(()) };
        let mut applied = applied.wait().await;
        let mut has_warned = false;
        loop {
            let error = match applied {
                Ok(true) => {
                    self.version += 1;
                    if has_warned {
                        tracing::info!(match_id = self.id, "committed a paused match; it continues");
                    }
                    return Ok(());
                }
                Ok(false) => match self.store.head(self.id).await {
                    Ok(Some(stored)) if self.owns(&stored.head) => {
                        self.version = stored.version;
                        None
                    }
                    Ok(_) => return Err(Deposed),
                    Err(error) => Some(error),
                },
                Err(error) => Some(error),
            };
            if let Some(error) = error
                && !std::mem::replace(&mut has_warned, true)
            {
                tracing::warn!(match_id = self.id, %error, "failed to commit a match; pausing it and retrying");
            }
            tokio::time::sleep(RETRY_DELAY).await;
            applied = self.store.storage.commit(self.next_write(&head, &others)).await;
        }
    }

    fn owns(&self, stored: &Head) -> bool {
        let owner = |head: &Head| (head.incarnation, head.epoch, head.generation);
        stored.node == self.head.node && owner(stored) == owner(&self.head)
    }
}
