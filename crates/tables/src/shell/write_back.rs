//! The timers and retries of the commit log.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use storage::{Backend, BackendError, Batch};
use tokio::sync::oneshot;

use super::{BACKOFF, Shared};
use crate::cache::Cache;
use crate::cache::write_back::Admission;
use crate::commit_log::replay;
use crate::flush::pipeline::SealedBatch;
use crate::global_cache_client::Evicted;

/// Maintains the log while `flusher` runs, and then empties it.
pub(super) async fn beside(
    flusher: impl Future<Output = ()>,
    cache: Arc<Cache>,
    backend: Arc<dyn Backend>,
    shared: Arc<Shared>,
) {
    let maintaining = node::task::spawn_essential(
        "the write-back of the commit log",
        maintain(cache.clone(), backend, shared),
    );
    flusher.await;
    cache.log.with(|log| log.closing = true);
    cache.log.rescheduled.notify_one();
    if maintaining.await.is_err() {
        tracing::error!("failed to empty the commit log: its task panicked; leaving it to recovery");
        cache.io.abandon();
    }
}

async fn maintain(cache: Arc<Cache>, backend: Arc<dyn Backend>, shared: Arc<Shared>) {
    let mut backoff = BACKOFF;
    while !cache.log.with(|log| log.closing && log.is_closed()) {
        let now = cache.now();
        match cache.log.with(|log| log.due()) {
            None => cache.log.rescheduled.notified().await,
            Some(due) if due > now => {
                // A timeout and a notification are handled alike.
                let _ = tokio::time::timeout(due.since(now).into(), cache.log.rescheduled.notified()).await;
            }
            Some(_) => {}
        }
        while let Err(error) = cache.maintain_log(&*backend).await {
            cache.note_storage_error(&error);
            shared.write_errors.fetch_add(1, Ordering::Relaxed);
            if shared.log_failing.lock().replace(error.to_string()).is_none() {
                shared.failed.notify_one();
                tracing::error!(%error, "failed to write back the commit log; retrying");
            }
            tokio::time::sleep(backoff.next_delay().into()).await;
        }
        shared.log_failing.lock().take();
        backoff = BACKOFF;
    }
}

/// Waits until the log admits a batch, and returns it as it is to be written. Commits fill the open batch
/// meanwhile, and then block.
pub(super) async fn admit(cache: &Cache, sealed: &SealedBatch, mut batch: Batch) -> Option<Batch> {
    loop {
        match cache.admit(sealed, &mut batch) {
            Admission::Write => return Some(batch),
            Admission::Wait => cache.log.progressed.notified().await,
            Admission::Dropped => return None,
        }
    }
}

/// Applies the logs of fenced sessions, retrying until it succeeds. Returns the stored schema.
pub(super) async fn recover(cache: &Cache, backend: &dyn Backend, evicted: &[Evicted]) -> Bytes {
    let mut backoff = BACKOFF;
    cache.health.recoveries.fetch_add(1, Ordering::Relaxed);
    loop {
        let error = match replay::recover(backend, evicted).await {
            Ok(schema) => {
                cache.health.recoveries.fetch_sub(1, Ordering::Relaxed);
                return schema;
            }
            Err(error) => error,
        };
        cache.note_storage_error(&error);
        tracing::warn!(%error, "failed to recover commit logs; retrying, and loads are blocked until then");
        tokio::time::sleep(backoff.next_delay().into()).await;
    }
}

/// Applies all logs for a scan, unless the scan stops waiting. The limit on scans thus bounds these tasks.
pub(super) async fn apply_all(
    backend: Arc<dyn Backend>,
    mut answer: oneshot::Sender<Result<(), BackendError>>,
) {
    tokio::select! {
        biased;
        () = answer.closed() => {}
        applied = replay::apply_all(&*backend) => drop(answer.send(applied)),
    }
}
