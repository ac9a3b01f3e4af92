//! Waits other than for records: registration, the lease, flush backpressure and durability.

use std::sync::Arc;
use std::time::Duration;

use node::trace::{Kind, Span};
use tokio::time::Instant;

use super::{Committed, RUN_TIMEOUT, Tx};
use crate::cache::Cache;
use crate::cache::timeouts::Awaited;
use crate::error::Error;
use crate::schema::registration::Registration;

impl Tx {
    /// Makes the commit start no flush. It is as durable as otherwise, and is written within the flush interval.
    pub(crate) fn join_later_batch(&mut self) {
        self.joins_later_batch = true;
    }

    #[inline]
    pub(crate) fn check_registered(&mut self, registration: &Arc<Registration>) -> Result<(), Error> {
        if registration.is_open() { Ok(()) } else { Err(self.wait_for_registration(registration)) }
    }

    /// Makes the transaction wait for a registration, or fails it if that was rejected.
    pub(crate) fn wait_for_registration(&mut self, registration: &Arc<Registration>) -> Error {
        if let Some(error) = registration.rejection() {
            return self.refuse(error);
        }
        let registration = registration.clone();
        self.wait_for(Box::pin(async move { registration.wait().await }))
    }
}

impl Cache {
    /// Whether commits may be made.
    pub fn is_leased(&self) -> bool {
        self.lease.term(self.now()).is_some()
    }

    /// Waits until commits may be made.
    pub(crate) async fn leased(&self) {
        loop {
            let changed = self.changed.notified();
            if self.is_leased() {
                return;
            }
            changed.await;
        }
    }

    /// Waits until shutdown begins.
    pub(crate) async fn stopped(&self) {
        loop {
            let changed = self.changed.notified();
            if self.is_stopping() {
                return;
            }
            changed.await;
        }
    }

    pub(super) fn may_begin_now(&self) -> bool {
        !self.is_stopping() && !self.pipeline.open.is_full()
    }

    /// Waits until the open batch has capacity for another commit.
    pub(crate) async fn may_begin(&self) -> Result<(), Error> {
        if self.is_stopping() {
            return Err(Error::Stopping);
        }
        while self.pipeline.open.is_full() {
            let changed = self.changed.notified();
            if !self.pipeline.open.is_full() {
                break;
            }
            // The timeout covers a missed notification.
            let _ = tokio::time::timeout(Duration::from_millis(100), changed).await;
        }
        Ok(())
    }

    /// Waits until all current commits are durable or lost.
    pub(crate) async fn settled(&self) {
        loop {
            let (batch, losses) = self.pipeline.latest();
            if batch <= self.pipeline.durable() {
                return;
            }
            self.flush(true);
            // A lost session discards its unflushed commits; check again for later ones.
            if self.pipeline.wait(batch, losses).await.is_ok() {
                return;
            }
        }
    }

    /// Waits until a commit is durable enough to be acknowledged.
    pub(crate) async fn durable(&self, committed: Committed) -> Result<(), Error> {
        self.durable_after(committed, std::future::ready(())).await
    }

    pub(crate) async fn durable_after(
        &self,
        committed: Committed,
        first: impl Future<Output = ()>,
    ) -> Result<(), Error> {
        if !committed.waits {
            first.await;
            return Ok(());
        }
        let (mut span, deadline) = (Span::child("flush", Kind::Client), Instant::now() + RUN_TIMEOUT.into());
        first.await;
        self.durable_by(committed, deadline).await.inspect_err(|error| span.fail(error))
    }

    /// A storage outage may be long, so this reports an unknown outcome at the deadline.
    pub(crate) async fn durable_by(&self, committed: Committed, deadline: Instant) -> Result<(), Error> {
        if let Some(outcome) = self.pipeline.outcome(committed.cut, committed.losses) {
            return outcome;
        }
        self.flush(true);
        let waited = self.pipeline.wait(committed.cut, committed.losses);
        // Boxed to keep callers small.
        Box::pin(tokio::time::timeout_at(deadline, waited)).await.unwrap_or_else(|_| {
            self.report_timeout(RUN_TIMEOUT, &Awaited::OwnFlush);
            Err(Error::Unknown)
        })
    }
}
