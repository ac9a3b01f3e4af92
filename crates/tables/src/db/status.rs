//! The statistics of a database, for `status` and metrics.

use base::Span;

use super::{Db, Shared};
use crate::delayed::sweeper::Totals;
use crate::outbox::OutboxStatus;
use crate::schema::Registered;

/// Database statistics.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Status {
    /// The name of the storage backend.
    pub storage: &'static str,
    /// Number of cached records.
    pub records: usize,
    /// Approximate size of the cached records.
    pub bytes: usize,
    /// Whether the lease is valid, so that commits are allowed.
    pub leased: bool,
    /// Records that are committed and not written.
    pub unwritten: usize,
    /// How long the last batch took from its first commit until it was durable.
    pub flush_lag: Span,
    /// Failed attempts to write a batch.
    pub write_errors: u64,
    /// The current error, if the storage rejects writes or does not respond.
    pub failing: Option<String>,
    /// Acquires sent to the global cache.
    pub asked: u64,
    /// Grants released or downgraded.
    pub reduced: u64,
    /// Records loaded from the storage.
    pub loads: u64,
    /// Loads that failed.
    pub load_errors: u64,
    /// Records evicted from the cache.
    pub evicted: u64,
    /// Sessions that ended with all records dropped.
    pub losses: u64,
    /// Commits lost with those sessions.
    pub lost: u64,
    /// Batches that the storage rejected.
    pub refused: u64,
    /// The schema at the time this provider registered its tables.
    pub schema: Registered,
    /// Totals of delayed removals.
    pub removals: Totals,
    /// The status of each outbox.
    pub outboxes: Vec<OutboxStatus>,
    /// Stored entries whose outbox is not registered on this provider. Updated periodically.
    pub unclaimed: u64,
}

impl Db {
    /// Returns why transactions cannot currently use records, or `None` if they can.
    pub fn unavailable(&self) -> Option<String> {
        let unleased = || match self.is_exclusive() {
            true => "the claim on the database has not been renewed".to_owned(),
            false => "no lease from the global cache".to_owned(),
        };
        let failing = self.shared.work.failing().or_else(|| self.shared.cache.survey.closed());
        failing.or_else(|| (!self.shared.cache.is_leased()).then(unleased))
    }

    /// Returns the totals that make up the cost of an operation, by name. The bytes are those of the written keys and
    /// values, and the reruns are those after a cache miss.
    #[doc(hidden)]
    pub fn costs(&self) -> Vec<(&'static str, u64)> {
        let cache = &self.shared.cache;
        vec![
            ("batches", cache.costs.batches.get()),
            ("rows", cache.costs.rows.get()),
            ("bytes", cache.costs.bytes.get()),
            ("grants", cache.counts.asked.get()),
            ("loads", cache.counts.loads.get()),
            ("reruns", cache.costs.reruns.get()),
        ]
    }

    /// Waits until the storage fails or the lease may have ended, so that one task can poll
    /// [`unavailable`](Self::unavailable) less often.
    #[doc(hidden)]
    pub async fn possible_outage(&self) {
        let Shared { cache, work, .. } = &*self.shared;
        tokio::select! {
            biased;
            () = work.failed.notified() => {}
            () = cache.lease.closed.notified() => {}
            () = tokio::time::sleep(cache.lease.valid_until().since(cache.now()).into()) => {}
        }
    }

    /// Returns whether no other process writes to the storage.
    #[doc(hidden)]
    pub fn is_exclusive(&self) -> bool {
        self.shared.work.is_exclusive
    }

    /// Returns the current statistics.
    pub fn status(&self) -> Status {
        let Shared { cache, work, .. } = &*self.shared;
        let (outboxes, unclaimed) = self.shared.outboxes.status();
        let ((bytes, records), counts) = (cache.size(), &cache.counts);
        Status {
            storage: cache.storage(),
            records,
            bytes,
            leased: cache.is_leased(),
            unwritten: cache.pipeline.open.records(),
            flush_lag: work.lag(),
            write_errors: work.write_errors(),
            failing: work.failing(),
            asked: counts.asked.get(),
            reduced: counts.reduced.get(),
            loads: counts.loads.get(),
            load_errors: counts.load_errors.get(),
            evicted: counts.evicted.get(),
            losses: counts.losses.get(),
            lost: cache.pipeline.lost(),
            refused: counts.refused.get(),
            schema: work.registered(),
            removals: self.shared.delayed.totals(),
            outboxes,
            unclaimed,
        }
    }
}
