//! The data of matches in the record storage. It bypasses the record cache and the global cache, so a takeover does
//! not wait for the eviction of the old owner.
//!
//! Keys start with the module id, and their numbers are big-endian. Every value ends with a checksum.
//!
//! | table | rest of the key | value |
//! |---|---|---|
//! | [`HOSTS`] | incarnation, node | [`HostRecord`](records::HostRecord) |
//! | [`HEADS`] | match | [`Head`] |
//! | [`DATA`] | match, [`Part`] | the spec, snapshot parts, log segments and events |
//! | [`RESULTS`] | match | [`StoredResult`] |
//! | [`EXPIRIES`] | time, match | none; schedules the removal of a match's data |
//! | [`UNLOADED`] | match | the [`Head`] of an unloaded match, or a copy from when it was last loaded |
//! | [`WAKEUPS`] | time, match | none; schedules the loading of a match |
//! | [`ALERTS`] | none | none; a new version makes every host read all of [`HOSTS`] |

mod committer;
pub(crate) mod data_use;
mod host_record;
pub(crate) mod journal;
pub(crate) mod records;
pub(crate) mod zone;

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use prost::Message;
use tables::backend::{ConditionalWrite, RecordWrite, Stored};
use tables::{BackendError, TableId};

use crate::abort::{Abort, AbortCause};
pub(crate) use committer::Pending;
pub use committer::Storage;
use records::{Head, LogSegment, SnapshotRef, StoredResult};

pub(crate) const HOSTS: TableId = TableId(0xF000_0050);
pub(crate) const HEADS: TableId = TableId(0xF000_0051);
pub(crate) const DATA: TableId = TableId(0xF000_0052);
pub(crate) const RESULTS: TableId = TableId(0xF000_0053);
pub(crate) const EXPIRIES: TableId = TableId(0xF000_0054);
pub(crate) const UNLOADED: TableId = TableId(0xF000_0055);
pub(crate) const WAKEUPS: TableId = TableId(0xF000_0056);
pub(crate) const ALERTS: TableId = TableId(0xF000_0057);

/// Records per page of a scan.
pub(crate) const PAGE: usize = 256;
const SEGMENTS_PER_PAGE: usize = 64;

/// A record of a match in [`DATA`].
#[derive(Debug, Clone, Copy)]
pub(crate) enum Part {
    Spec,
    Snapshot(SnapshotRef, u32),
    /// A segment, by its last tick.
    Log(u64),
    Event(u64),
    /// The bytes of a head that failed its checksum.
    DamagedHead,
    /// A copy for the case that the head is damaged.
    ZoneName,
}

/// Why stored data could not be read.
#[derive(Debug, Clone, thiserror::Error)]
pub(crate) enum ReadError {
    /// The read may succeed later.
    #[error(transparent)]
    Storage(#[from] BackendError),
    /// The data tables may be available later.
    #[error(transparent)]
    Data(crate::data::DataError),
    #[error(transparent)]
    Fatal(#[from] Abort),
}

impl From<ReadError> for crate::Error {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Storage(error) => error.into(),
            other => Self::Unavailable(other.to_string()),
        }
    }
}

/// A head as it was read.
#[derive(Debug, Clone)]
pub(crate) struct StoredHead {
    pub id: u64,
    pub version: u64,
    /// The default if the record is damaged.
    pub head: Head,
    /// The bytes of a damaged record.
    pub damaged: Option<Bytes>,
    pub is_unloaded: bool,
}

impl StoredHead {
    fn new(id: u64, stored: Stored) -> Self {
        let head = unseal(&stored.value);
        let damaged = head.is_none().then_some(stored.value);
        Self { id, version: stored.version, head: head.unwrap_or_default(), damaged, is_unloaded: false }
    }

    fn from_unloaded(id: u64, stored: Stored) -> Self {
        let stored = Self::new(id, stored);
        Self { is_unloaded: stored.head.wake_ms != 0 || stored.damaged.is_some(), ..stored }
    }
}

/// The stored data of one match type.
#[derive(Clone)]
pub(crate) struct MatchStore {
    pub storage: Arc<Storage>,
    pub module: i32,
    /// The type is event-driven, or has zones.
    pub unloads: bool,
}

impl MatchStore {
    pub fn key(&self, numbers: &[u64]) -> Vec<u8> {
        let mut key = self.module.to_be_bytes().to_vec();
        key.extend(numbers.iter().flat_map(|number| number.to_be_bytes()));
        key
    }

    pub fn part_key(&self, id: u64, part: Part) -> Vec<u8> {
        match part {
            Part::Spec => self.key(&[id, 0]),
            Part::Snapshot(snapshot, index) => {
                self.key(&[id, 1, snapshot.epoch, snapshot.tick, index.into()])
            }
            Part::Log(tick) => self.key(&[id, 2, tick]),
            Part::Event(number) => self.key(&[id, 3, number]),
            Part::DamagedHead => self.key(&[id, 4]),
            Part::ZoneName => self.key(&[id, 5]),
        }
    }

    pub async fn load(&self, table: TableId, key: &[u8]) -> Result<Option<Stored>, BackendError> {
        self.storage.backend()?.load(table, key).await
    }

    /// Returns one page of the records under `prefix` whose keys follow `after`.
    pub async fn page(
        &self,
        table: TableId,
        prefix: &[u8],
        after: Option<&[u8]>,
        count: usize,
    ) -> Result<Vec<(Bytes, Stored)>, BackendError> {
        let from = after.map_or(Bound::Included(prefix), Bound::Excluded);
        let mut rows = self.storage.backend()?.scan(table, from, count).await?;
        rows.retain(|(key, _)| key.starts_with(prefix));
        Ok(rows)
    }

    /// Returns all records of this match type in a table.
    pub async fn all(&self, table: TableId) -> Result<Vec<(Bytes, Stored)>, BackendError> {
        let mut rows: Vec<(Bytes, Stored)> = Vec::new();
        loop {
            let page = self.page(table, &self.key(&[]), rows.last().map(|(key, _)| &key[..]), PAGE).await?;
            let is_last = page.len() < PAGE;
            rows.extend(page);
            if is_last {
                return Ok(rows);
            }
        }
    }

    pub async fn head(&self, id: u64) -> Result<Option<StoredHead>, BackendError> {
        Ok(self.load(HEADS, &self.key(&[id])).await?.map(|stored| StoredHead::new(id, stored)))
    }

    /// Like [`head`](Self::head), and also finds an unloaded match. If that is loaded between the two reads, it
    /// returns the copy, so an open match is never missed.
    pub async fn find_head(&self, id: u64) -> Result<Option<StoredHead>, BackendError> {
        match self.head(id).await? {
            None if self.unloads => {
                Ok(self.load(UNLOADED, &self.key(&[id])).await?.map(|it| StoredHead::from_unloaded(id, it)))
            }
            head => Ok(head),
        }
    }

    /// Returns the head of an open match, or the final one of an ended match.
    pub async fn last_head(&self, id: u64) -> Result<Option<Head>, ReadError> {
        match self.find_head(id).await? {
            Some(stored) => Ok(Some(stored.head)),
            None => Ok(self.result(id).await?.map(|result| result.head)),
        }
    }

    /// Returns the first unloaded match of each build. It reads their whole table, a page at a time.
    pub async fn unloaded_of_each_build(&self) -> Result<Vec<StoredHead>, BackendError> {
        let mut found: Vec<StoredHead> = Vec::new();
        let mut after: Option<Bytes> = None;
        loop {
            let page = self.page(UNLOADED, &self.key(&[]), after.as_deref(), PAGE).await?;
            after = page.get(PAGE - 1).map(|(key, _)| key.clone());

            for (key, row) in page {
                let stored = StoredHead::from_unloaded(last_number(&key), row);
                let is_first = found.iter().all(|other| other.head.build != stored.head.build);
                if is_first && stored.is_unloaded && !stored.head.is_new_zone() {
                    found.push(stored);
                }
            }
            if after.is_none() {
                return Ok(found);
            }
        }
    }

    /// Returns the unloaded matches in the first page of their table.
    pub async fn first_unloaded(&self) -> Result<Vec<StoredHead>, BackendError> {
        let rows = self.page(UNLOADED, &self.key(&[]), None, PAGE).await?.into_iter();
        Ok(rows
            .map(|(key, it)| StoredHead::from_unloaded(last_number(&key), it))
            .filter(|it| it.is_unloaded)
            .collect())
    }

    /// Returns a page of the log segments after tick `after`, up to tick `last`. The owner may have appended more.
    pub async fn segments(&self, id: u64, after: u64, last: u64) -> Result<Vec<LogSegment>, ReadError> {
        let after = self.part_key(id, Part::Log(after));
        let page = self.page(DATA, &after[..after.len() - 8], Some(&after), SEGMENTS_PER_PAGE).await?;
        let segments = page.iter().filter(|(key, _)| last_number(key) <= last).map(|(key, stored)| {
            let tick = last_number(key);
            let segment = unseal(&stored.value).filter(|segment: &LogSegment| segment.last == tick);
            segment.ok_or_else(|| damaged(format_args!("the log segment of tick {tick}")).into())
        });
        segments.collect()
    }

    pub async fn heads(&self) -> Result<Vec<StoredHead>, BackendError> {
        let rows = self.all(HEADS).await?;
        Ok(rows.into_iter().map(|(key, stored)| StoredHead::new(last_number(&key), stored)).collect())
    }

    /// Loads a record that must exist.
    pub async fn part<T: Message + Default>(&self, id: u64, part: Part) -> Result<T, ReadError> {
        let stored = self.load(DATA, &self.part_key(id, part)).await?;
        let stored =
            stored.ok_or_else(|| AbortCause::Damaged.because(format!("record {part:?} is missing")))?;
        Ok(unseal(&stored.value).ok_or_else(|| damaged(format_args!("record {part:?}")))?)
    }

    /// Loads a snapshot and verifies its checksum.
    pub async fn snapshot(&self, id: u64, snapshot: SnapshotRef) -> Result<Vec<u8>, ReadError> {
        let mut bytes = Vec::new();
        for index in 0..snapshot.parts {
            bytes.extend(self.part::<Vec<u8>>(id, Part::Snapshot(snapshot, index)).await?);
        }
        match checksum(&bytes) == snapshot.checksum {
            true => Ok(bytes),
            false => Err(damaged(format_args!("the snapshot of tick {}", snapshot.tick)).into()),
        }
    }

    pub async fn result(&self, id: u64) -> Result<Option<StoredResult>, ReadError> {
        let stored = self.load(RESULTS, &self.key(&[id])).await?;
        Ok(stored.map(|stored| unseal_result(id, &stored)).transpose()?)
    }

    /// Returns up to `count` results whose ids follow `after`.
    pub async fn results(&self, after: u64, count: usize) -> Result<Vec<StoredResult>, ReadError> {
        let rows = self.page(RESULTS, &self.key(&[]), Some(&self.key(&[after])), count).await?;
        Ok(rows
            .iter()
            .map(|(key, stored)| unseal_result(last_number(key), stored))
            .collect::<Result<_, _>>()?)
    }

    /// Removes the data of a match whose replay retention has passed. Returns whether there was one.
    pub async fn remove_expired(&self, now_ms: u64) -> Result<bool, BackendError> {
        let first = self.page(EXPIRIES, &self.key(&[]), None, 1).await?.pop();
        let Some((key, expiry)) = first.filter(|(key, _)| key[..] < self.key(&[now_ms])[..]) else {
            return Ok(false);
        };
        let rows = self.page(DATA, &self.key(&[last_number(&key)]), None, PAGE).await?;
        let guard = match rows.len() < PAGE {
            true => RecordWrite::remove(EXPIRIES, key),
            false => RecordWrite::put(EXPIRIES, key, expiry.value),
        };
        let removals = rows.into_iter().map(|(key, _)| RecordWrite::remove(DATA, key)).collect();
        self.storage.commit(ConditionalWrite::new(guard, expiry.version, expiry.version + 1, removals)).await
    }
}

fn unseal_result(id: u64, stored: &Stored) -> Result<StoredResult, Abort> {
    unseal(&stored.value).ok_or_else(|| damaged(format_args!("result {id}")))
}

pub(crate) fn damaged(what: std::fmt::Arguments<'_>) -> Abort {
    AbortCause::Damaged.because(format!("{what} fails its checksum"))
}

pub(crate) fn last_number(key: &[u8]) -> u64 {
    key.last_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes))
}

pub(crate) fn checksum(bytes: &[u8]) -> u64 {
    base::hash::wide(bytes) as u64
}

/// Encodes a message and appends its checksum.
pub(crate) fn seal(message: &impl Message) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(message.encoded_len() + 8);
    message.encode_raw(&mut bytes);
    bytes.extend(checksum(&bytes).to_le_bytes());
    bytes
}

pub(crate) fn unseal<T: Message + Default>(bytes: &[u8]) -> Option<T> {
    let (message, sum) = bytes.split_last_chunk()?;
    (checksum(message) == u64::from_le_bytes(*sum)).then(|| T::decode(message).ok())?
}
