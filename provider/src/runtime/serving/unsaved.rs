//! Reports the commits that a stop has left unsaved.

use std::sync::Arc;
use std::time::Duration;

use node::shutdown::{EXIT_COMMITS_IN_LOG, EXIT_COMMITS_UNWRITTEN};
use wire::code;

use crate::runtime::building::parts::Parts;
use crate::shared::error::Error;

/// The state of the commits after a stop that has not saved them all.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum UnsavedCommits {
    /// All commits are durable, but some are only in the commit log.
    #[error(
        "stopped before the commit log was written back (changes: {0}); nothing is lost: the next provider that \
         needs these records applies the log"
    )]
    InLog(usize),
    /// The storage has not confirmed this many commits.
    #[error(
        "stopped with commits that the storage has not confirmed (commits: {0}); treat them as lost, although \
         players may have seen those of `grouped` tables succeed; look for errors of the storage or the global cache \
         in this log, or raise node.stop.save"
    )]
    Unwritten(u64),
}

/// The code is that of the stop's own error.
impl From<UnsavedCommits> for Error {
    fn from(unsaved: UnsavedCommits) -> Self {
        Self::framework(&code::TIMEOUT, unsaved.to_string())
    }
}

impl UnsavedCommits {
    /// Returns the code with which a provider's program exits: 75 for [`InLog`](Self::InLog), and 74 for
    /// [`Unwritten`](Self::Unwritten).
    pub fn exit_code(&self) -> i32 {
        match self {
            Self::InLog(_) => EXIT_COMMITS_IN_LOG,
            Self::Unwritten(_) => EXIT_COMMITS_UNWRITTEN,
        }
    }
}

/// Returns the number of commits that were dropped so far.
pub(crate) fn lost_commits(parts: &Parts) -> u64 {
    parts.records.get().map_or(0, |records| records.db().unsaved().lost)
}

/// Logs and stores what a finished stop has left. `lost_before` is [`lost_commits`] at its start.
pub(crate) fn report(parts: &Parts, lost_before: u64) {
    let Some(db) = parts.records.get().map(|records| records.db()) else { return };
    let left = db.unsaved();
    let unsaved = match (left.pending + left.lost - lost_before, left.logged) {
        (0, 0) => return,
        (0, changes) => UnsavedCommits::InLog(changes),
        (commits, _) => UnsavedCommits::Unwritten(commits),
    };

    let storage_error = db.status().failing;
    match unsaved {
        UnsavedCommits::InLog(_) => tracing::warn!(storage_error, "{unsaved}"),
        UnsavedCommits::Unwritten(_) => tracing::error!(storage_error, "{unsaved}"),
    }
    parts.unsaved.get_or_init(|| unsaved);
}

/// Writes the commits that `#[on_start]` hooks have made before a stop interrupted the start.
pub async fn save_abandoned_start(parts: Option<&Arc<Parts>>, timeout: Duration) -> Option<UnsavedCommits> {
    let parts = parts?;
    let lost_before = lost_commits(parts);
    // The report has the result.
    let _ = tokio::time::timeout(timeout, parts.records.get()?.end()).await;
    report(parts, lost_before);
    parts.unsaved.get().copied()
}
