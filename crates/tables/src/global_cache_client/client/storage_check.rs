//! The provider's side of the storage check, on one connection to the global cache: it writes marks, reports its
//! last writes, and looks for the marks of others. See `docs/design/storage.md`.

use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base::{Epoch, Fence, NodeId};
use net::link::Link;
use storage::{Backend, BackendError, Batch, Csn};
use wire::cache::{self, message};
use wire::code;

use super::guard::{Guard, Mark};
use super::session_task::SessionTask;
use crate::global_cache_client::session::Event;

/// Delay between attempts, and between polls during the grace period.
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// Minimum interval between reports of the last write.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);
const REPORT_TIMEOUT: Duration = Duration::from_secs(1);
/// The global cache runs one check at a time, and each may wait for witnesses.
const CHECK_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) struct StorageCheck {
    task: Rc<SessionTask>,
    guard: Arc<Guard>,
    backend: Arc<dyn Backend>,
    link: Link,
    fence: Fence,
    /// No provider had written to the storage when this check began.
    empty: Cell<bool>,
}

/// Why a check did not complete.
enum Interrupted {
    Storage(BackendError),
    /// The storage has seen a newer epoch than the session's.
    Epoch(Epoch),
    Reconnected,
}

impl From<BackendError> for Interrupted {
    fn from(error: BackendError) -> Self {
        Self::Storage(error)
    }
}

impl StorageCheck {
    /// Returns `None` without a guarded storage, or without a session.
    pub fn of(task: &Rc<SessionTask>) -> Option<Self> {
        let guard = task.shared.guard.get()?.clone();
        let (backend, link) = (guard.backend.upgrade()?, task.shared.inside.read().clone()?);
        let fence = task.shared.shown.lock().0?;
        Some(Self { task: task.clone(), guard, backend, link, fence, empty: Cell::new(false) })
    }

    /// Checks the storage when needed and reports writes, until the session must end.
    pub async fn run(self) {
        if self.guard.newest_epoch() > self.fence.epoch {
            return self.outdated(self.guard.newest_epoch());
        }
        self.guard.state.send_modify(|state| state.can_check = true);
        let mut reported = None;
        loop {
            let passed = self.guard.state.borrow().passed;
            let due = passed.is_none_or(|passed| passed != self.backend.write_connections());
            if due {
                match self.check(passed.is_some()).await {
                    Ok(()) if self.guard.state.borrow().diverged.is_some() => return,
                    Ok(()) | Err(Interrupted::Reconnected) => continue,
                    Err(Interrupted::Storage(error @ BackendError::Fenced { .. })) => {
                        self.guard.saw_error(&error);
                        return self.task.step(Event::Abandon { fence: self.fence });
                    }
                    Err(Interrupted::Epoch(epoch)) => return self.outdated(epoch),
                    Err(Interrupted::Storage(error)) => {
                        self.guard.state.send_modify(|state| state.error = Some(error));
                        tokio::time::sleep(RETRY_DELAY).await;
                        continue;
                    }
                }
            }
            let (written, warming) = (self.guard.written.lock().clone(), &self.task.shared.warming);
            let is_news = reported.as_ref() != Some(&written);
            if (is_news || warming.load(Ordering::Acquire))
                && self.report(written.as_ref().filter(|_| is_news)).await
            {
                reported = Some(written);
            }
            let delay = if warming.load(Ordering::Acquire) { RETRY_DELAY } else { REPORT_INTERVAL };
            // A timeout and a notification are handled alike.
            let _ = tokio::time::timeout(delay, self.guard.wanted.notified()).await;
        }
    }

    /// Ends the session, so that the next login reports the storage's epoch.
    fn outdated(&self, stored: Epoch) {
        let epoch = self.fence.epoch;
        tracing::warn!(
            %epoch, %stored,
            "the global cache's epoch is lower than the storage's; requesting a higher one; if this repeats, another \
             cluster uses the same database"
        );
        let is_news = self.guard.saw_epoch(stored);
        self.task.step(Event::Abandon { fence: self.fence });
        if !is_news {
            // The last request had no effect.
            self.task.redial_delay.set(REPORT_INTERVAL.into());
        }
    }

    /// Runs one check and publishes its verdict.
    async fn check(&self, reconnected: bool) -> Result<(), Interrupted> {
        let stored = self.backend.newest_epoch().await?;
        if let Some(stored) = stored.filter(|stored| *stored > self.fence.epoch) {
            return Err(Interrupted::Epoch(stored));
        }
        self.empty.set(self.empty.get() || stored == Some(Epoch::NONE));
        let mark = self.write_mark().await?;
        let connections = self.backend.write_connections();
        self.guard.state.send_modify(|state| state.error = None);
        let request =
            message::CheckStorage { mark: Some(encode(&mark)), empty: self.empty.get(), reconnected };
        let verdict: message::StorageVerdict = loop {
            match self.link.call(cache::CHECK_STORAGE, &request, CHECK_TIMEOUT).await {
                Ok(verdict) => break verdict,
                Err(_) => tokio::time::sleep(RETRY_DELAY).await,
            }
        };
        if connections != self.backend.write_connections() {
            return Err(Interrupted::Reconnected);
        }
        *self.guard.written.lock() = Some(mark);
        self.guard.state.send_modify(|state| match verdict.diverged.is_empty() {
            true => state.passed = Some(connections),
            false => state.diverged = Some(verdict.diverged),
        });
        Ok(())
    }

    /// Makes a write that no earlier copy of the storage contains: an empty batch of a writer that only this
    /// provider uses.
    async fn write_mark(&self) -> Result<Mark, BackendError> {
        let mut last = self.task.last_mark.lock().await;
        let name = format!("check.{:016x}", base::hash::bytes(self.task.identity.node.as_str().as_bytes()));
        let node = NodeId::new(&name).map_err(|error| BackendError::Bounds { what: error.to_string() })?;
        let stored = self.backend.durable(node.clone()).await?.filter(|(fence, _)| *fence == self.fence);
        let first = Csn(stored.map_or(0, |(_, csn)| csn.0) + 1);
        // A copy may lack earlier marks, whose numbers must not be reused.
        *last = first.max(Csn(last.0 + 1));
        let batch = Batch { node: node.clone(), fence: self.fence, first, last: *last, changes: Vec::new() };
        self.backend.apply(batch).await?;
        Ok((node, (self.fence, *last)))
    }

    /// Reports a write, and learns whether the grace period has ended. Returns whether that succeeded.
    async fn report(&self, written: Option<&Mark>) -> bool {
        let state = report(&self.link, written).await;
        state.map(|state| self.task.shared.warming.store(state.warming, Ordering::Release)).is_some()
    }

    /// Responds to the global cache's request to look for marks.
    pub async fn find(self, call: u64, request: message::FindMarks) {
        // The global cache treats a missing response like a refusal.
        let _ = match self.verdict(&request).await {
            Some(diverged) => self.link.reply(call, &message::StorageVerdict { diverged }),
            None => self.link.refuse(call, &code::UNAVAILABLE, "this provider cannot reach its storage"),
        };
    }

    async fn verdict(&self, request: &message::FindMarks) -> Option<String> {
        let Some(missing) = self.first_missing(&request.marks).await? else { return Some(String::new()) };
        if !request.witness {
            let writer = &missing.writer;
            return Some(format!("it lacks writes that the cluster has acknowledged (of writer {writer})"));
        }
        // This provider may still be connected to a former primary. It is a witness only if it can write there.
        self.write_mark().await.ok()?;
        if self.guard.state.borrow().passed != Some(self.backend.write_connections()) {
            self.guard.wanted.notify_one();
            return None;
        }
        let node = &self.task.identity.node;
        let missing = self.first_missing(&request.marks).await?;
        Some(missing.map_or_else(String::new, |_| {
            format!("provider {node} does not see a write that was made to it")
        }))
    }

    /// Returns the first mark that the storage lacks, or `None` if it cannot be read.
    async fn first_missing<'a>(&self, marks: &'a [message::Mark]) -> Option<Option<&'a message::Mark>> {
        for mark in marks {
            let stored = self.backend.durable(NodeId::new(&mark.writer).ok()?).await.ok()?;
            if stored < Some((Fence::new(Epoch(mark.epoch), mark.session), Csn(mark.csn))) {
                return Some(Some(mark));
            }
        }
        Some(None)
    }
}

/// Reports a provider's last write.
pub(super) async fn report(link: &Link, written: Option<&Mark>) -> Option<message::GraceState> {
    let report = message::StorageReport { marks: written.map(encode).into_iter().collect() };
    link.call(cache::STORAGE_REPORT, &report, REPORT_TIMEOUT).await.ok()
}

fn encode((writer, (fence, csn)): &Mark) -> message::Mark {
    message::Mark { writer: writer.to_string(), epoch: fence.epoch.0, session: fence.session, csn: csn.0 }
}
