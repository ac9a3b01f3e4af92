//! Remembers the orphans that this host has failed to restore, so that it leaves them to other hosts.

use std::time::Duration;

use tokio::time::Instant;

use super::Shared;
use crate::abort::{Abort, AbortCause};
use crate::storage::StoredHead;

/// Delay before a restore is repeated after its child process failed. Longer than the interval of the scans.
const RESTORE_BACKOFF: Duration = Duration::from_secs(3);

/// This host's last attempt to restore an orphan.
#[derive(Clone)]
pub(crate) struct FailedRestore {
    /// The version of the head.
    version: u64,
    at: Instant,
    pub abort: Abort,
}

impl Shared {
    /// Stops the scans from repeating a restore that has failed.
    pub fn record_failed_restore(&self, old: &StoredHead, abort: Abort) {
        self.stats.failed_restores.increment(1);
        let failed = FailedRestore { version: old.version, at: Instant::now(), abort: abort.clone() };
        if self.failed_restores.lock().insert(old.id, failed).is_some() {
            return;
        }

        if let Some(zone) = &old.head.zone {
            tracing::warn!(
                zone = zone.name, cause = %abort.cause, details = abort.details,
                "failed to restore a zone; start a host of the release that ran it, or delete its state with \
                 `linkstead zone reset`"
            );
        } else {
            tracing::warn!(
                match_id = old.id, cause = %abort.cause, details = abort.details,
                "failed to restore a match; leaving it to another host; start one of the release that ran it before \
                 provider.matches.orphan_timeout aborts it"
            );
        }
    }
}

impl FailedRestore {
    /// Returns whether another attempt is useless for now. Only the failure of a child process may be temporary.
    pub fn applies_to(&self, stored: &StoredHead) -> bool {
        self.version == stored.version
            && (self.abort.cause != AbortCause::Crash || self.at.elapsed() < RESTORE_BACKOFF)
    }
}
