//! A new group from what is left of another one: from a snapshot, or from the folder of a member that has stopped.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufReader};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use base::{Epoch, NodeId};
use openraft::{Membership, StoredMembership};
use store::{Batch, Durability, Kind, Options, StoreError};

use super::Facts;
use crate::group::{Config, Storage};
use crate::log::{self, LogError};
use crate::machine::format::{Damage, Reader};
use crate::machine::{Machine, Replica, Shelf, SnapshotError};
use crate::types::{Id, Member, Meta, member_id};

/// Leads that there may have been since what is restored was written: each had an epoch, none of which comes again.
const LEADS_SINCE: u64 = 1 << 20;

/// Why nothing was restored. The new folder holds nothing then that a member would start with.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    #[error("{path} holds something already; name a folder that is empty or not there")]
    NotEmpty { path: PathBuf },
    #[error("{path} holds nothing that a member has written")]
    Nothing { path: PathBuf },
    /// What is restored is of another service, or of a newer release.
    #[error("{path}: {why}")]
    Unreadable { path: PathBuf, why: String },
    #[error("{path}: {error}")]
    Io { path: PathBuf, error: io::Error },
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    #[error(transparent)]
    Log(#[from] LogError),
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// What was left, with what is to be known of it to go on.
struct Left {
    facts: Facts,
    last: Id,
    log_ms: u64,
}

/// Makes the folder of a first member, `member`, of the newest facts in `from`: a snapshot's file, or the folder of a member
/// that has stopped. All others are added to it. This blocks.
///
/// A majority may have known more than `from` says, so `mend` is given the facts and answers what must be different: numbers
/// that were given since would else be given again. Answers how many facts there are.
pub fn restore(
    from: &Path,
    to: &Path,
    member: &Member,
    mend: impl FnOnce(&Facts) -> Result<Batch, String>,
) -> Result<usize, RestoreError> {
    let io = |path: &Path, error| RestoreError::Io { path: path.to_owned(), error };
    match std::fs::read_dir(to).map(|mut entries| entries.next().is_some()) {
        Ok(true) => return Err(RestoreError::NotEmpty { path: to.to_owned() }),
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(io(to, error)),
        _ => {}
    }
    let kind = std::fs::metadata(from).map_err(|error| io(from, error))?;
    let mut left = if kind.is_dir() { of_member(from)? } else { of_snapshot(from)? };
    let unreadable = |why| RestoreError::Unreadable { path: from.to_owned(), why };
    let changes = mend(&left.facts).map_err(unreadable)?;
    left.facts.restored_as(&changes, LEADS_SINCE);
    found(to, member, &left)?;
    Ok(left.facts.len())
}

fn of_snapshot(path: &Path) -> Result<Left, RestoreError> {
    let damaged = |damage| SnapshotError::Damaged { path: path.to_owned(), damage };
    let odd = |what: String| damaged(Damage { offset: 0, what });
    let file = File::open(path).map_err(|error| RestoreError::Io { path: path.to_owned(), error })?;
    let (mut reader, meta) = Reader::begin(BufReader::new(file)).map_err(damaged)?;
    let facts = Facts::default().restored(&mut reader).map_err(|error| odd(error.to_string()))?;
    reader.check().map_err(damaged)?;
    let log_ms = meta.log_ms;
    let meta = crate::types::read_meta(&meta).map_err(|error| odd(error.to_string()))?;
    let last = meta.last_log_id.ok_or_else(|| RestoreError::Nothing { path: path.to_owned() })?;
    Ok(Left { facts, last, log_ms })
}

/// All that a member had written down, also what no majority may ever have heard of.
fn of_member(path: &Path) -> Result<Left, RestoreError> {
    // Nothing is made in a folder that is no member's.
    if !path.join("log").is_dir() {
        return Err(RestoreError::Nothing { path: path.to_owned() });
    }
    let storage = Storage::open(path, Kind::Sled, &Options::default())?;
    let shelf = Shelf::open(storage.files.clone(), Config::new("").snapshot_bytes_max)?;
    let replica = Replica::open(Facts::default(), shelf, 0, node::Home::Here)?;
    log::entries(&*storage.store, path, replica.next_index(), |entry| {
        replica.take(entry);
        ControlFlow::Continue(())
    })?;
    let last = replica.applied().ok_or_else(|| RestoreError::Nothing { path: path.to_owned() })?;
    Ok(Left { facts: replica.look(Facts::clone), last, log_ms: replica.now().0 / base::Span::millis(1).0 })
}

/// Writes a folder as if its member had been alone from the beginning, and had just given up its log for a snapshot.
fn found(to: &Path, member: &Member, left: &Left) -> Result<(), RestoreError> {
    let node = NodeId::new(&member.node)
        .map_err(|error| RestoreError::Unreadable { path: to.to_owned(), why: error.to_string() })?;
    let id = member_id(&node);
    let storage = Storage::open(to, Kind::Sled, &Options::default())?;
    let members = BTreeMap::from([(id, member.clone())]);
    let membership = Membership::new(vec![BTreeSet::from([id])], members);
    let meta = Meta {
        last_log_id: Some(left.last),
        last_membership: StoredMembership::new(Some(left.last), membership),
        snapshot_id: format!("restored-{}-{id:x}", left.last.index),
    };
    let shelf = Shelf::open(storage.files.clone(), Config::new("").snapshot_bytes_max)?;
    shelf.write(&meta, left.log_ms, left.facts.snapshot())?;
    storage.store.write(&log::begun_behind(&left.last, id), Durability::Durable)?;
    Ok(())
}

impl Facts {
    /// The facts with these changes, and as if there had been so many leads more.
    fn restored_as(&mut self, changes: &Batch, leads: u64) {
        for change in changes.changes() {
            match change {
                store::Change::Put { key, value } => self.put(key, value),
                store::Change::Remove { key } => self.remove(key),
            }
        }
        self.epoch = Epoch(self.epoch.0.saturating_add(leads));
        self.place.clear();
    }
}
