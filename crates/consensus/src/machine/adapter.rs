//! Presents a replica to openraft. It erases the machine's type, which would otherwise become a parameter of
//! openraft and of everything that calls it.

use std::io;
use std::sync::Arc;

use node::Placement;
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::{OptionalSend, RaftSnapshotBuilder};
use parking_lot::Mutex;
use tokio_stream::{Stream, StreamExt};

use super::{SnapshotError, SnapshotFile, SnapshotStore, View};
use crate::types::{Entry, Header, Id, Members, Meta, Outputs, Snapshot, Types};

/// The operations of a [`Replica`](super::Replica) that do not depend on its machine's type.
pub(super) trait AnyReplica: Send + Sync {
    /// Returns the last applied entry and membership.
    fn applied_state(&self) -> (Option<Id>, Members);

    fn apply(&self, entry: Entry) -> Outputs;

    /// Captures the current state for a snapshot.
    fn capture(&self) -> (Header, View);

    /// Verifies and stores a received snapshot, and replaces the state by it. Blocks.
    fn install(&self, wanted: &Meta, file: SnapshotFile) -> Result<(), SnapshotError>;
}

/// openraft's handle to a member's state machine.
pub struct Adapter {
    pub(super) replica: Arc<dyn AnyReplica>,
    pub(super) snapshots: SnapshotStore,
    pub(super) home: Placement,
}

impl RaftStateMachine<Types> for Adapter {
    type SnapshotData = SnapshotFile;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> io::Result<(Option<Id>, Members)> {
        Ok(self.replica.applied_state())
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + OptionalSend,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            let outputs = self.replica.apply(entry);
            if let Some(responder) = responder {
                responder.send(outputs);
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        let captured = Mutex::new(Some(self.replica.capture()));
        Builder { captured, snapshots: self.snapshots.clone(), home: self.home }
    }

    /// The receiver has already verified the snapshot. An error here stops the member and keeps its state.
    async fn install_snapshot(&mut self, meta: &Meta, file: SnapshotFile) -> io::Result<()> {
        let replica = self.replica.clone();
        let wanted = meta.clone();
        blocking(self.home, move || replica.install(&wanted, file)).await.inspect_err(|error| {
            tracing::error!(%error, "failed to install a received snapshot; stopping the Raft member");
            self.snapshots.fail();
        })
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        self.snapshots.current().map_err(io::Error::other)
    }
}

/// Writes a point-in-time snapshot.
pub struct Builder {
    /// Taken when written. The lock exists only because openraft requires `Sync`.
    captured: Mutex<Option<(Header, View)>>,
    snapshots: SnapshotStore,
    home: Placement,
}

impl RaftSnapshotBuilder<Types> for Builder {
    type SnapshotData = SnapshotFile;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        let captured = self.captured.get_mut().take();
        let snapshots = self.snapshots.clone();
        let work = move || {
            if let Some((header, view)) = captured {
                snapshots.write(header, view)?;
            }
            // A newer snapshot may have been installed meanwhile; return that one.
            snapshots.current()
        };

        let current = blocking(self.home, work).await;
        let current = current.inspect_err(|error| tracing::error!(%error, "failed to write a snapshot"))?;
        current.ok_or_else(|| io::Error::other("the snapshot that was just written is missing"))
    }
}

/// Runs disk I/O on a blocking thread.
async fn blocking<T: Send + 'static>(
    home: Placement,
    work: impl FnOnce() -> Result<T, SnapshotError> + Send + 'static,
) -> io::Result<T> {
    let done = match home {
        Placement::Here => work(),
        Placement::Threads => tokio::task::spawn_blocking(work).await?,
    };
    done.map_err(io::Error::other)
}
