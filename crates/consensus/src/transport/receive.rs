//! Receives one snapshot at a time, in order and within a size limit, and verifies it before use. An
//! abandoned transfer's file is removed.

use std::time::Duration;

use node::Placement;
use tokio::time::Instant;
use wire::code::{self, Code};

use crate::machine::{SnapshotError, SnapshotFile, SnapshotStore, verify};
use crate::types::{Ballot, Header};

/// A transfer is abandoned after this long without a chunk.
const IDLE: Duration = Duration::from_secs(30);

/// A transfer in progress.
#[derive(Debug)]
struct Transfer {
    vote: Ballot,
    id: String,
    at: u64,
    draft: SnapshotFile,
    received_at: Instant,
}

/// Assembles incoming snapshots.
#[derive(Debug)]
pub(crate) struct Receiver {
    snapshots: SnapshotStore,
    home: Placement,
    transfer: Option<Transfer>,
}

/// The outcome of receiving a chunk.
#[derive(Debug)]
pub(crate) enum Step {
    /// Wait for the next.
    More,
    /// The chunk is out of sequence.
    Restart,
    /// The snapshot is complete and verified.
    Whole(SnapshotFile),
}

/// Why a snapshot was rejected.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Rejected {
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    #[error("failed to write the snapshot: {0}")]
    Io(#[from] std::io::Error),
    #[error("the snapshot does not match its announced metadata")]
    Other,
}

impl Rejected {
    pub fn code(&self) -> &'static Code {
        match self {
            Rejected::Snapshot(SnapshotError::Full { .. }) => &code::NO_ROOM,
            Rejected::Snapshot(SnapshotError::TooLarge(_)) => &code::LIMIT,
            Rejected::Io(error) if error.kind() == std::io::ErrorKind::FileTooLarge => &code::LIMIT,
            Rejected::Io(error) if error.kind() == std::io::ErrorKind::StorageFull => &code::NO_ROOM,
            Rejected::Snapshot(SnapshotError::Io { .. }) | Rejected::Io(_) => &code::UNAVAILABLE,
            Rejected::Snapshot(_) | Rejected::Other => &code::BAD_MESSAGE,
        }
    }
}

impl Receiver {
    pub fn new(snapshots: SnapshotStore, home: Placement) -> Self {
        Self { snapshots, home, transfer: None }
    }

    /// Receives a chunk of the snapshot `announced` from the leader with `vote`.
    pub async fn piece(
        &mut self,
        vote: Ballot,
        announced: &Header,
        offset: u64,
        bytes: &[u8],
        done: bool,
    ) -> Result<Step, Rejected> {
        let (id, received_at) = (&announced.id, Instant::now());
        let writing = node::watchdog::Activity::DiskAccess.begin();
        if offset == 0 {
            // Remove the previous draft first, so that two never coexist.
            self.transfer = None;
            let draft = self.snapshots.draft()?;
            self.transfer = Some(Transfer { vote, id: id.clone(), at: 0, draft, received_at });
        }
        let follows =
            |transfer: &&mut Transfer| transfer.vote == vote && transfer.id == *id && transfer.at == offset;
        let Some(transfer) = self.transfer.as_mut().filter(follows) else {
            self.transfer = None;
            return Ok(Step::Restart);
        };
        if let Err(error) = transfer.draft.append(bytes) {
            self.transfer = None;
            return Err(error.into());
        }
        drop(writing);
        (transfer.at, transfer.received_at) = (offset + bytes.len() as u64, received_at);
        if !done {
            return Ok(Step::More);
        }
        let Some(Transfer { mut draft, .. }) = self.transfer.take() else { return Ok(Step::Restart) };
        let check = move || verify(&mut draft).map(|found| (found, draft));
        let (found, draft) = match self.home {
            Placement::Here => check()?,
            Placement::Threads => {
                tokio::task::spawn_blocking(check).await.map_err(std::io::Error::other)??
            }
        };
        if found.id != announced.id || found.meta != announced.meta {
            return Err(Rejected::Other);
        }
        Ok(Step::Whole(draft))
    }

    /// Abandons an idle transfer.
    pub fn tick(&mut self) {
        if self.transfer.as_ref().is_some_and(|transfer| transfer.received_at.elapsed() >= IDLE) {
            tracing::warn!("incoming snapshot transfer timed out; discarding it");
            self.transfer = None;
        }
    }
}
