//! Changes a group count in a storage that no provider is using.
//!
//! The new groups are written next to the old ones, read back and verified. One write then switches the
//! count, and the old groups are removed. An interrupted run leaves either count with all its groups, and
//! running it again removes the leftovers.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use base::{Fence, NodeId};
use bytes::Bytes;
use prost::Message;
use storage::{Backend, BackendError, Batch, Change, Csn, Granted, TableId};

use super::spread::{Period, check, spread};
use super::{Group, GroupKey};
use crate::cache::arbiter_key;
use crate::delayed::{Due, Scheduled};
use crate::key::Key;
use crate::record::Record;
use crate::schema::{Grouping, logs, stored};

/// The node name under which a regroup writes.
const NODE: &str = "linkstead-regroup";
/// Records that are read or written at once.
const PAGE: usize = 200;

/// The result of a regroup.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Regrouped {
    /// The old group count.
    pub before: u32,
    /// The new group count.
    pub after: u32,
    pub periods: usize,
    /// Members that are kept.
    pub members: u64,
    /// Members dropped because fewer groups retain fewer members.
    pub let_go: u64,
    /// Groups left over from an interrupted run.
    pub leftovers: usize,
}

/// A failed regroup. After [`Storage`](Self::Storage) it may have completed; run it again.
#[derive(Debug, Clone, thiserror::Error)]
pub enum RegroupError {
    #[error("{0}")]
    Storage(#[from] BackendError),
    /// The name or group count is invalid.
    #[error("failed to regroup {name:?}: {what}")]
    Count { name: String, what: &'static str },
    #[error("nothing called `{name}` is divided into groups here{}", others(.known))]
    Unknown { name: String, known: Vec<String> },
    #[error("failed to read the stored schema: {0}")]
    Unreadable(String),
    #[error("the storage is in use; stop every provider and run it again")]
    InUse,
    /// Verification failed. The old group count is still in effect.
    #[error("failed to verify the new groups: {0}; nothing was changed")]
    Wrong(String),
}

fn others(known: &[String]) -> String {
    if known.is_empty() { String::new() } else { format!("; there are {}", known.join(", ")) }
}

/// Repartitions `name` into `count` groups. No provider may be using the storage.
///
/// # Errors
///
/// See [`RegroupError`].
pub async fn regroup(backend: &dyn Backend, name: &str, count: u32) -> Result<Regrouped, RegroupError> {
    Grouping::new(name, count).map_err(|what| RegroupError::Count { name: name.to_owned(), what })?;
    let (revision, bytes) = backend.schema().await?;
    let mut schema = stored::read(&bytes).map_err(RegroupError::Unreadable)?;
    let Some(before) = schema.groups.get(name).copied() else {
        let known = schema.groups.into_keys().collect();
        return Err(RegroupError::Unknown { name: name.to_owned(), known });
    };
    let mut writer = Writer::new(backend).await?;
    let mut done = Regrouped { before, after: count, ..Regrouped::default() };
    let (mine, leftovers): (Vec<_>, Vec<_>) =
        keys(backend, name).await?.into_iter().partition(|(_, _, groups, _)| *groups == before);
    done.leftovers = leftovers.len();
    remove(backend, &mut writer, &leftovers).await?;
    let periods: BTreeSet<_> = mine.iter().map(|(_, period, _, _)| period.clone()).collect();
    done.periods = periods.len();
    for period in periods {
        let old = read(backend, name, &period, before).await?;
        if before == count {
            done.members += old.groups.values().map(|group| group.entries.len() as u64).sum::<u64>();
            continue;
        }
        let (groups, let_go) = spread(&old.groups, before, count);
        let all = Stored { groups, due: old.due };
        write(&mut writer, name, &period, count, &all).await?;
        let read = read(backend, name, &period, count).await?;
        check(&old.groups, &read.groups, count).map_err(RegroupError::Wrong)?;
        if read != all {
            return Err(RegroupError::Wrong("the data read back differs from the data written".to_owned()));
        }
        done.members += read.groups.values().map(|group| group.entries.len() as u64).sum::<u64>();
        done.let_go += let_go;
    }
    if before == count {
        return Ok(done);
    }
    schema.groups.insert(name.to_owned(), count);
    if !backend.register(revision, logs::rewrite(&bytes, &schema)?).await? {
        return Err(RegroupError::InUse);
    }
    remove(backend, &mut writer, &mine).await?;
    Ok(done)
}

/// A period as it is stored.
#[derive(Debug, PartialEq)]
struct Stored {
    groups: Period,
    /// The latest removal time of its groups.
    due: Option<u64>,
}

fn bytes(key: &impl Key) -> Vec<u8> {
    let mut bytes = Vec::new();
    key.encode(&mut bytes);
    bytes
}

fn damaged(what: &str) -> BackendError {
    BackendError::Damaged { what: format!("table {}: {what}", Group::TABLE) }
}

/// The keys of all groups, of every period and number.
async fn keys(backend: &dyn Backend, name: &str) -> Result<Vec<GroupKey>, BackendError> {
    let (begins, mut keys) = (bytes(&name.to_owned()), Vec::new());
    let mut from = Bound::Included(begins.clone());
    loop {
        let page = backend.scan(Group::ID, from.as_ref().map(Vec::as_slice), PAGE).await?;
        let Some((last, _)) = page.last() else { return Ok(keys) };
        from = Bound::Excluded(last.to_vec());
        for (key, _) in &page {
            if !key.starts_with(&begins) {
                return Ok(keys);
            }
            keys.push(GroupKey::decode(&mut &key[..]).ok_or_else(|| damaged("invalid key"))?);
        }
    }
}

async fn read(backend: &dyn Backend, name: &str, period: &str, count: u32) -> Result<Stored, BackendError> {
    let (mut groups, mut due) = (BTreeMap::new(), None);
    for group in 0..count {
        let key: GroupKey = (name.to_owned(), period.to_owned(), count, group);
        let Some(stored) = backend.load(Group::ID, &bytes(&key)).await? else { continue };
        groups.insert(group, Group::decode(stored.value).map_err(|error| damaged(&error.to_string()))?);
        due = due.max(removal(backend, &key).await?);
    }
    Ok(Stored { groups, due })
}

/// When a group is to be removed.
async fn removal(backend: &dyn Backend, key: &GroupKey) -> Result<Option<u64>, BackendError> {
    let stored = backend.load(Scheduled::ID, &bytes(&record(key))).await?;
    let due = stored.and_then(|stored| Scheduled::decode(stored.value).ok()).map(|scheduled| scheduled.due);
    Ok(due.filter(|due| *due > 0))
}

/// A group's record id, under which its removal is scheduled.
fn record(key: &GroupKey) -> u128 {
    base::hash::wide(&arbiter_key(Group::ID, &bytes(key)))
}

async fn write(
    writer: &mut Writer<'_>,
    name: &str,
    period: &str,
    count: u32,
    all: &Stored,
) -> Result<(), BackendError> {
    for (number, group) in &all.groups {
        let key: GroupKey = (name.to_owned(), period.to_owned(), count, *number);
        writer.put(Group::ID, bytes(&key), group).await?;
        if let Some(due) = all.due {
            let what = Due { table: Group::ID.0, key: bytes(&key) };
            writer.put(Due::ID, bytes(&(due, record(&key))), &what).await?;
            writer.put(Scheduled::ID, bytes(&record(&key)), &Scheduled { due }).await?;
        }
    }
    writer.flush().await
}

/// Removes these groups and their scheduled removals.
async fn remove(
    backend: &dyn Backend,
    writer: &mut Writer<'_>,
    keys: &[GroupKey],
) -> Result<(), BackendError> {
    for key in keys {
        if let Some(due) = removal(backend, key).await? {
            writer.remove(Due::ID, bytes(&(due, record(key)))).await?;
            writer.remove(Scheduled::ID, bytes(&record(key))).await?;
        }
        writer.remove(Group::ID, bytes(key)).await?;
    }
    writer.flush().await
}

/// Writes in batches, as a provider does.
struct Writer<'a> {
    backend: &'a dyn Backend,
    node: NodeId,
    fence: Fence,
    next: u64,
    changes: Vec<Change>,
}

impl<'a> Writer<'a> {
    async fn new(backend: &'a dyn Backend) -> Result<Self, BackendError> {
        let node = NodeId::new(NODE).map_err(|error| damaged(&error.to_string()))?;
        let (fence, last) = backend.durable(node.clone()).await?.unwrap_or_default();
        Ok(Self { backend, node, fence, next: last.0 + 1, changes: Vec::new() })
    }

    async fn put(&mut self, table: TableId, key: Vec<u8>, value: &impl Message) -> Result<(), BackendError> {
        self.change(table, key, Some(value.encode_to_vec().into())).await
    }

    async fn remove(&mut self, table: TableId, key: Vec<u8>) -> Result<(), BackendError> {
        self.change(table, key, None).await
    }

    /// Queues a change under the record's stored grant. No grants are issued during a regroup, so any later
    /// grant is newer.
    async fn change(
        &mut self,
        table: TableId,
        key: Vec<u8>,
        value: Option<Bytes>,
    ) -> Result<(), BackendError> {
        let there = self.backend.load(table, &key).await?;
        let (granted, version) =
            there.map_or((Granted::default(), 0), |stored| (stored.granted, stored.version));
        self.changes.push(Change { table, key: key.into(), granted, version: version + 1, value });
        if self.changes.len() >= PAGE { self.flush().await } else { Ok(()) }
    }

    async fn flush(&mut self) -> Result<(), BackendError> {
        if self.changes.is_empty() {
            return Ok(());
        }
        let changes = std::mem::take(&mut self.changes);
        let csn = Csn(self.next);
        let mut batch = Batch { node: self.node.clone(), fence: self.fence, first: csn, last: csn, changes };
        let applied = match self.backend.apply(batch.clone()).await {
            // A global-cache restart has fenced all earlier sessions. This writer has no session, so it
            // adopts the current minimum fence.
            Err(BackendError::Fenced { below, .. }) => {
                (self.fence, batch.fence) = (below, below);
                self.backend.apply(batch).await
            }
            applied => applied,
        };
        self.next += 1;
        applied.map(drop)
    }
}
