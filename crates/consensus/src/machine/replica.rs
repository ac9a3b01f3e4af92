//! One member's state machine: applies committed entries in order, and builds and installs snapshots.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use base::{Mono, Span};
use bytes::Bytes;
use node::Placement;
use openraft::EntryPayload;
use parking_lot::Mutex;

use super::adapter::{Adapter, AnyReplica};
use super::file::SnapshotFile;
use super::snapshots::{SnapshotError, SnapshotStore, restore, verify};
use super::{Machine, View};
use crate::types::{Entry, Header, Id, Members, Meta, Outputs, Snapshot};

/// A cloneable handle to a member's state machine.
pub struct Replica<M>(Arc<Inner<M>>);

struct Inner<M> {
    held: Mutex<AppliedState<M>>,
    snapshots: SnapshotStore,
    home: Placement,
    /// `member` and `built` make snapshot IDs unique.
    member: u64,
    built: AtomicU64,
}

struct AppliedState<M> {
    machine: M,
    applied: Option<Id>,
    membership: Members,
    /// The time of the log, in milliseconds since the group began.
    log_ms: u64,
}

impl<M> Clone for Replica<M> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<M> fmt::Debug for Replica<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let held = self.0.held.lock();
        f.debug_struct("Replica").field("applied", &held.applied).finish_non_exhaustive()
    }
}

impl<M: Machine> Replica<M> {
    /// Restores the newest snapshot in `snapshots`, or starts with `machine` if there is none. Blocks. `member`
    /// is this member's ID.
    ///
    /// # Errors
    ///
    /// [`SnapshotError::Damaged`].
    pub fn open(
        machine: M,
        snapshots: SnapshotStore,
        member: u64,
        home: Placement,
    ) -> Result<Self, SnapshotError> {
        let mut held = AppliedState { machine, applied: None, membership: Members::default(), log_ms: 0 };
        let current = snapshots.newest().zip(snapshots.current()?);
        if let Some((kept, Snapshot { meta, snapshot: mut file })) = current {
            held.machine = restore(&mut file, &held.machine)?;
            (held.applied, held.membership) = (meta.last_log_id, meta.last_membership);
            held.log_ms = kept.log_ms;
        }
        let (held, built) = (Mutex::new(held), AtomicU64::new(0));
        Ok(Self(Arc::new(Inner { held, snapshots, home, member, built })))
    }

    /// Returns the handle through which openraft applies entries and snapshots.
    pub fn adapter(&self) -> Adapter {
        Adapter { replica: self.0.clone(), snapshots: self.0.snapshots.clone(), home: self.0.home }
    }

    /// Reads the locally applied state.
    pub fn look<T>(&self, look: impl FnOnce(&M) -> T) -> T {
        look(&self.0.held.lock().machine)
    }

    /// Applies the next entry of an idle log.
    pub(crate) fn take(&self, entry: Entry) {
        drop(self.0.held.lock().apply(entry));
    }

    pub(crate) fn applied(&self) -> Option<Id> {
        self.0.held.lock().applied
    }

    /// The index of the entry that is to be applied next.
    pub(crate) fn next_index(&self) -> u64 {
        self.applied().map_or(0, |id| id.index + 1)
    }

    /// Path of the newest snapshot.
    pub(crate) fn snapshot_path(&self) -> Option<PathBuf> {
        self.0.snapshots.path()
    }

    /// The log's time at the last applied entry.
    pub fn now(&self) -> Mono {
        now(self.0.held.lock().log_ms)
    }
}

fn now(log_ms: u64) -> Mono {
    Mono::ZERO + Span::millis(log_ms)
}

impl<M: Machine> AppliedState<M> {
    fn apply(&mut self, entry: Entry) -> Outputs {
        self.applied = Some(entry.log_id);
        match entry.payload {
            EntryPayload::Blank => Outputs::default(),
            EntryPayload::Membership(membership) => {
                self.membership = Members::new(Some(entry.log_id), membership);
                Outputs::default()
            }
            EntryPayload::Normal(commands) => {
                self.log_ms = self.log_ms.saturating_add(commands.elapsed_ms);
                let now = now(self.log_ms);
                let apply = |command: Bytes| self.machine.apply(now, command);
                let outputs: Vec<M::Output> = commands.commands.into_iter().map(apply).collect();
                Outputs(Some(Box::new(outputs)))
            }
        }
    }
}

impl<M: Machine> AnyReplica for Inner<M> {
    fn applied_state(&self) -> (Option<Id>, Members) {
        let held = self.held.lock();
        (held.applied, held.membership.clone())
    }

    fn apply(&self, entry: Entry) -> Outputs {
        self.held.lock().apply(entry)
    }

    fn capture(&self) -> (Header, View) {
        let held = self.held.lock();
        let index = held.applied.map_or(0, |id| id.index);
        let count = self.built.fetch_add(1, Ordering::Relaxed);
        let header = Header {
            id: format!("{index}-{:x}-{count}", self.member),
            meta: Meta { last_log_id: held.applied, last_membership: held.membership.clone() },
            log_ms: held.log_ms,
        };
        (header, held.machine.snapshot())
    }

    fn install(&self, wanted: &Meta, file: SnapshotFile) -> Result<(), SnapshotError> {
        let mut file = self.snapshots.take(file)?;
        let header = verify(&mut file)?;
        if header.meta != *wanted {
            let what = "the snapshot does not match its announced metadata".to_owned();
            let damage = super::format::Damage { offset: 0, what };
            return Err(SnapshotError::Damaged { path: file.path(), damage });
        }

        // Nothing is applied meanwhile, since openraft's worker waits. Readers see the old state until the
        // new one is complete.
        let machine = restore(&mut file, &self.held.lock().machine)?;
        let log_ms = header.log_ms;
        self.snapshots.publish(file, header)?;

        let membership = wanted.last_membership.clone();
        *self.held.lock() = AppliedState { machine, applied: wanted.last_log_id, membership, log_ms };
        Ok(())
    }
}
