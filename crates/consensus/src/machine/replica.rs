//! One member's state machine: applies committed entries in order, and builds and installs snapshots.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use base::{Mono, Span};
use bytes::Bytes;
use node::Placement;
use openraft::storage::RaftStateMachine;
use openraft::{
    AnyError, EntryPayload, ErrorSubject, ErrorVerb, OptionalSend, RaftSnapshotBuilder, Snapshot,
    SnapshotMeta, StorageError, StorageIOError,
};
use parking_lot::Mutex;

use super::file::SnapshotFile;
use super::snapshots::{SnapshotError, SnapshotStore, restore, verify};
use super::{Machine, View};
use crate::types::{Entry, Id, Members, Meta, Outputs, Types};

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
        if let Some((kept, (meta, mut file))) = current {
            held.machine = restore(&mut file, &held.machine)?;
            (held.applied, held.membership) = (meta.last_log_id, meta.last_membership);
            held.log_ms = kept.log_ms;
        }
        let (held, built) = (Mutex::new(held), AtomicU64::new(0));
        Ok(Self(Arc::new(Inner { held, snapshots, home, member, built })))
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

/// Runs disk I/O on a blocking thread.
async fn blocking<T: Send + 'static>(
    home: Placement,
    work: impl FnOnce() -> Result<T, SnapshotError> + Send + 'static,
    verb: ErrorVerb,
) -> Result<T, StorageError<u64>> {
    let done = match home {
        Placement::Here => work(),
        Placement::Threads => tokio::task::spawn_blocking(work)
            .await
            .map_err(|error| StorageIOError::new(ErrorSubject::StateMachine, verb, AnyError::new(&error)))?,
    };
    done.map_err(|error| {
        tracing::error!(%error, "snapshot operation failed");
        error.of(verb)
    })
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

    fn meta(&self, snapshot_id: String) -> Meta {
        SnapshotMeta { last_log_id: self.applied, last_membership: self.membership.clone(), snapshot_id }
    }
}

impl<M: Machine> RaftStateMachine<Types> for Replica<M> {
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> Result<(Option<Id>, Members), StorageError<u64>> {
        let held = self.0.held.lock();
        Ok((held.applied, held.membership.clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> Result<Vec<Outputs>, StorageError<u64>>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut held = self.0.held.lock();
        Ok(entries.into_iter().map(|entry| held.apply(entry)).collect())
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        let inner = &*self.0;
        let held = inner.held.lock();
        let index = held.applied.map_or(0, |id| id.index);
        let count = inner.built.fetch_add(1, Ordering::Relaxed);
        Builder {
            meta: held.meta(format!("{index}-{:x}-{count}", inner.member)),
            log_ms: held.log_ms,
            view: Mutex::new(Some(held.machine.snapshot())),
            snapshots: inner.snapshots.clone(),
            home: inner.home,
        }
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Box<SnapshotFile>, StorageError<u64>> {
        self.0.snapshots.draft().map(Box::new).map_err(|error| error.of(ErrorVerb::Write))
    }

    /// The receiver has already verified the snapshot. An error here stops the member and keeps its state.
    async fn install_snapshot(
        &mut self,
        meta: &Meta,
        snapshot: Box<SnapshotFile>,
    ) -> Result<(), StorageError<u64>> {
        let (replica, wanted) = (self.clone(), meta.clone());
        let work = move || replica.install(&wanted, *snapshot);
        blocking(self.0.home, work, ErrorVerb::Write).await.inspect_err(|error| {
            tracing::error!(%error, "failed to install a received snapshot; stopping the Raft member");
            self.0.snapshots.fail();
        })
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot<Types>>, StorageError<u64>> {
        let current = self.0.snapshots.current().map_err(|error| error.of(ErrorVerb::Read))?;
        Ok(current.map(|(meta, file)| Snapshot { meta, snapshot: Box::new(file) }))
    }
}

impl<M: Machine> Replica<M> {
    fn install(&self, wanted: &Meta, file: SnapshotFile) -> Result<(), SnapshotError> {
        let inner = &*self.0;
        let mut file = inner.snapshots.take(file)?;
        let (meta, log_ms) = verify(&mut file)?;
        if meta != *wanted {
            let what = "the snapshot does not match its announced metadata".to_owned();
            let damage = super::format::Damage { offset: 0, what };
            return Err(SnapshotError::Damaged { path: file.path(), damage });
        }
        // Nothing is applied meanwhile, since openraft's worker waits. Readers see the old state until the
        // new one is complete.
        let machine = {
            let held = inner.held.lock();
            restore(&mut file, &held.machine)?
        };
        inner.snapshots.publish(file, &meta, log_ms)?;
        let mut held = inner.held.lock();
        (held.machine, held.log_ms) = (machine, log_ms);
        (held.applied, held.membership) = (meta.last_log_id, meta.last_membership);
        Ok(())
    }
}

/// Writes a point-in-time snapshot.
pub struct Builder {
    meta: Meta,
    log_ms: u64,
    /// Taken when written. The lock exists only because openraft requires `Sync`.
    view: Mutex<Option<View>>,
    snapshots: SnapshotStore,
    home: Placement,
}

impl fmt::Debug for Builder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Builder").field("snapshot", &self.meta.snapshot_id).finish_non_exhaustive()
    }
}

impl RaftSnapshotBuilder<Types> for Builder {
    async fn build_snapshot(&mut self) -> Result<Snapshot<Types>, StorageError<u64>> {
        let Builder { meta, log_ms, view, snapshots, home } = self;
        let (view, snapshots) = (view.get_mut().take(), snapshots.clone());
        let (wanted, log_ms) = (meta.clone(), *log_ms);
        let work = move || {
            if let Some(view) = view {
                snapshots.write(&wanted, log_ms, view)?;
            }
            snapshots.current()
        };
        let current = blocking(*home, work, ErrorVerb::Write).await?;
        // A newer snapshot may have been installed meanwhile; return that one.
        let (meta, file) = current.ok_or_else(|| {
            StorageIOError::read_snapshot(
                None,
                AnyError::error("the snapshot that was just written is missing"),
            )
        })?;
        Ok(Snapshot { meta, snapshot: Box::new(file) })
    }
}
