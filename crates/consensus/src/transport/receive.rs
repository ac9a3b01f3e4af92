//! A snapshot on its way here, one at a time: pieces in order, bounded, and nothing is done with it before it was read whole
//! and found right. Whatever is given up is removed with its file.

use std::time::Duration;

use node::Home;
use tokio::time::Instant;
use wire::code::{self, Code};

use crate::machine::{Shelf, SnapshotError, SnapshotFile, verify};
use crate::types::{Ballot, Meta};

/// A snapshot of which no piece came for so long is given up.
const IDLE: Duration = Duration::from_secs(30);

/// One that has begun.
#[derive(Debug)]
struct Coming {
    vote: Ballot,
    id: String,
    at: u64,
    draft: SnapshotFile,
    heard: Instant,
}

/// See the module.
#[derive(Debug)]
pub(crate) struct Receiver {
    shelf: Shelf,
    home: Home,
    coming: Option<Coming>,
}

/// What is to be done after a piece.
#[derive(Debug)]
pub(crate) enum Step {
    /// Wait for the next.
    More,
    /// This piece does not follow the one before.
    Restart,
    /// It is whole and right.
    Whole(SnapshotFile),
}

/// Why a snapshot was given up.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Rejected {
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    #[error("the disk fails: {0}")]
    Io(#[from] std::io::Error),
    #[error("it is another snapshot than was announced")]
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
    pub fn new(shelf: Shelf, home: Home) -> Self {
        Self { shelf, home, coming: None }
    }

    /// Takes a piece of the snapshot that `meta` describes, from who has this vote.
    pub async fn piece(
        &mut self,
        vote: Ballot,
        meta: &Meta,
        offset: u64,
        bytes: &[u8],
        done: bool,
    ) -> Result<Step, Rejected> {
        let (id, heard) = (&meta.snapshot_id, Instant::now());
        if offset == 0 {
            // What was coming is removed first: two are never there at once.
            self.coming = None;
            let draft = self.shelf.draft()?;
            self.coming = Some(Coming { vote, id: id.clone(), at: 0, draft, heard });
        }
        let follows = |coming: &&mut Coming| coming.vote == vote && coming.id == *id && coming.at == offset;
        let Some(coming) = self.coming.as_mut().filter(follows) else {
            self.coming = None;
            return Ok(Step::Restart);
        };
        if let Err(error) = coming.draft.append(bytes) {
            self.coming = None;
            return Err(error.into());
        }
        (coming.at, coming.heard) = (offset + bytes.len() as u64, heard);
        if !done {
            return Ok(Step::More);
        }
        let Some(Coming { mut draft, .. }) = self.coming.take() else { return Ok(Step::Restart) };
        let check = move || verify(&mut draft).map(|(meta, _)| (meta, draft));
        let (found, draft) = match self.home {
            Home::Here => check()?,
            Home::Threads => tokio::task::spawn_blocking(check).await.map_err(std::io::Error::other)??,
        };
        if found != *meta {
            return Err(Rejected::Other);
        }
        Ok(Step::Whole(draft))
    }

    /// Gives up what nobody goes on with.
    pub fn tick(&mut self) {
        if self.coming.as_ref().is_some_and(|coming| coming.heard.elapsed() >= IDLE) {
            tracing::warn!("a snapshot that was coming has stopped; it is given up");
            self.coming = None;
        }
    }
}
