//! Creates a new group from a snapshot or from a stopped member's data directory.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufReader};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use base::{Epoch, NodeId};
use store::{Batch, Durability, Kind, Options, StoreError};

use super::KvState;
use crate::group::{Config, Storage};
use crate::log::{self, LogError};
use crate::machine::format::{Damage, Reader};
use crate::machine::{Machine, Replica, SnapshotError, SnapshotStore};
use crate::types::{Header, Id, Member, Members, Meta, member_id, read_header};

/// Epochs to skip, because leaders may have used them after the backup was taken.
const LEADS_SINCE: u64 = 1 << 20;

/// Why a restore failed. The new directory then holds nothing that a member would start from.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    #[error("{path} is not empty; specify an empty or new directory")]
    NotEmpty { path: PathBuf },
    #[error("{path} contains no Raft data")]
    Nothing { path: PathBuf },
    /// The source belongs to another service or a newer release.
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

/// The recovered state and its log position.
struct Recovered {
    facts: KvState,
    last: Id,
    log_ms: u64,
}

/// Creates the data directory of a new group's first member from `from`: a snapshot file or a stopped
/// member's data directory. The other members are added later. Blocks, and returns the number of keys.
///
/// The old group may have committed more than `from` contains, so `adjust` returns changes to apply, such as
/// skipping IDs that may have been allocated since.
pub fn restore(
    from: &Path,
    to: &Path,
    member: &Member,
    adjust: impl FnOnce(&KvState) -> Result<Batch, String>,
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
    let changes = adjust(&left.facts).map_err(unreadable)?;
    left.facts.restored_as(&changes, LEADS_SINCE);
    found(to, member, &left)?;
    Ok(left.facts.len())
}

fn of_snapshot(path: &Path) -> Result<Recovered, RestoreError> {
    let damaged = |damage| SnapshotError::Damaged { path: path.to_owned(), damage };
    let invalid = |what: String| damaged(Damage { offset: 0, what });
    let file = File::open(path).map_err(|error| RestoreError::Io { path: path.to_owned(), error })?;
    let (mut reader, meta) = Reader::begin(BufReader::new(file)).map_err(damaged)?;
    let facts = KvState::default().restored(&mut reader).map_err(|error| invalid(error.to_string()))?;
    reader.check().map_err(damaged)?;
    let Header { meta, log_ms, .. } = read_header(&meta).map_err(|error| invalid(error.to_string()))?;
    let last = meta.last_log_id.ok_or_else(|| RestoreError::Nothing { path: path.to_owned() })?;
    Ok(Recovered { facts, last, log_ms })
}

/// Recovers everything that a member persisted, including uncommitted entries.
fn of_member(path: &Path) -> Result<Recovered, RestoreError> {
    // Do not create files in an unrelated directory.
    if !path.join("log").is_dir() {
        return Err(RestoreError::Nothing { path: path.to_owned() });
    }
    let storage = Storage::open(path, Kind::Sled, &Options::default())?;
    let snapshots = SnapshotStore::open(storage.files.clone(), Config::new("").snapshot_bytes_max)?;
    let replica = Replica::open(KvState::default(), snapshots, 0, node::Placement::Here)?;
    log::entries(&*storage.store, path, replica.next_index(), |entry| {
        replica.take(entry);
        ControlFlow::Continue(())
    })?;
    let last = replica.applied().ok_or_else(|| RestoreError::Nothing { path: path.to_owned() })?;
    Ok(Recovered {
        facts: replica.look(KvState::clone),
        last,
        log_ms: replica.now().0 / base::Span::millis(1).0,
    })
}

/// Writes the data directory of a single-member group whose log was just compacted into a snapshot.
fn found(to: &Path, member: &Member, left: &Recovered) -> Result<(), RestoreError> {
    let node = NodeId::new(&member.node)
        .map_err(|error| RestoreError::Unreadable { path: to.to_owned(), why: error.to_string() })?;
    let id = member_id(&node);
    let storage = Storage::open(to, Kind::Sled, &Options::default())?;
    let members = BTreeMap::from([(id, member.clone())]);
    let meta =
        Meta { last_log_id: Some(left.last), last_membership: Members::new(Some(left.last), members.into()) };
    let header = Header { id: format!("restored-{}-{id:x}", left.last.index), meta, log_ms: left.log_ms };
    let snapshots = SnapshotStore::open(storage.files.clone(), Config::new("").snapshot_bytes_max)?;
    snapshots.write(header, left.facts.snapshot())?;
    storage.store.write(&log::begun_behind(&left.last, id), Durability::Durable)?;
    Ok(())
}

impl KvState {
    /// Applies `changes` and advances the epoch by `leads`.
    fn restored_as(&mut self, changes: &Batch, leads: u64) {
        for change in changes.changes() {
            match change {
                store::Change::Put { key, value } => self.put(key, value),
                store::Change::Remove { key } => self.remove(key),
            }
        }
        self.epoch = Epoch(self.epoch.0.saturating_add(leads));
        self.address.clear();
    }
}
