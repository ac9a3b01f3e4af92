//! The task that writes sealed batches to the storage.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use storage::{Backend, BackendError};
use tokio::sync::Notify;
use tokio::time::Instant;

use super::{BACKOFF, Shared, write_back};
use crate::cache::Cache;
use crate::commit_log::scheduler::Scheduler;
use crate::flush::open;
use crate::flush::pipeline::SealedBatch;

/// Writes batches one at a time.
pub(super) async fn flush(
    cache: Arc<Cache>,
    backend: Arc<dyn Backend>,
    shared: Arc<Shared>,
    interval: Duration,
    stop: Arc<Notify>,
) {
    if backend.batch_time().is_some() {
        cache.pipeline.open.start_small();
        cache.log.with(Scheduler::start_small);
    }
    let stopped = stop.notified();
    tokio::pin!(stopped);
    let mut stopping = false;
    loop {
        if !stopping {
            tokio::select! {
                biased;
                () = &mut stopped => stopping = true,
                () = shared.flush.notified() => {}
            }
        }
        let began = Instant::now();
        let due = tokio::time::sleep_until(began + interval);
        tokio::pin!(due);
        while !stopping && !shared.soon.swap(false, Ordering::AcqRel) {
            tokio::select! {
                biased;
                () = &mut stopped => stopping = true,
                () = &mut due => break,
                () = shared.flush.notified() => {}
            }
        }
        let Some(sealed) = cache.take() else {
            if stopping {
                return;
            }
            continue;
        };
        write(&cache, &*backend, &shared, sealed).await;
        complete_cancellation(&cache, &*backend, &shared).await;
        let lag = u64::try_from(began.elapsed().as_micros()).unwrap_or(u64::MAX);
        shared.lag_us.store(lag, Ordering::Relaxed);
        if cache.pipeline.open.records() > 0 {
            // Commits made during the write sent no notification, since records were already pending.
            shared.flush.notify_one();
        }
    }
}

/// Writes a batch, retrying until it is durable or permanently rejected.
async fn write(cache: &Cache, backend: &dyn Backend, shared: &Shared, sealed: SealedBatch) {
    let batch = sealed.batch(node::clock::unix_micros() / 1_000);
    let Some(batch) = write_back::admit(cache, &sealed, batch).await else { return };
    cache.costs.add_batch(&batch.changes);

    let mut backoff = BACKOFF;
    loop {
        let began = cache.now();
        let error = match backend.apply(batch.clone()).await {
            Ok(_) => {
                shared.failing.lock().take();
                if let Some(write_time) = backend.batch_time() {
                    // Deferred changes count only as their entries, since a quick append does not show the speed of rows.
                    let bytes = batch
                        .changes
                        .iter()
                        .filter_map(|change| change.value.as_ref())
                        .map(|value| value.len())
                        .sum();
                    let cost = open::cost(batch.changes.len(), bytes);
                    cache.pipeline.open.adapt(cost, cache.now().since(began), write_time.into());
                    cache.changed.notify_waiters();
                }
                return cache.applied(sealed.cut);
            }
            Err(error) => error,
        };
        if !note_failure(cache, shared, &error) {
            return cache.refused(&sealed, &error);
        }
        tokio::time::sleep(backoff.next_delay().into()).await;
    }
}

/// Finds the outcome of a batch that is being cancelled, if the storage is back before another provider has done so.
async fn complete_cancellation(cache: &Cache, backend: &dyn Backend, shared: &Shared) {
    let mut backoff = BACKOFF;
    while let Err(error) = cache.complete_cancellation(backend).await {
        note_failure(cache, shared, &error);
        tokio::time::sleep(backoff.next_delay().into()).await;
    }
    shared.failing.lock().take();
}

/// Publishes the failure of a write, and returns whether to retry it.
fn note_failure(cache: &Cache, shared: &Shared, error: &BackendError) -> bool {
    cache.note_storage_error(error);
    match error {
        BackendError::Busy { .. } => true,
        BackendError::Storage(_) | BackendError::Database { .. } | BackendError::Damaged { .. } => {
            shared.write_errors.fetch_add(1, Ordering::Relaxed);
            if shared.failing.lock().replace(error.to_string()).is_none() {
                shared.failed.notify_one();
                tracing::error!(%error, "failed to write to the storage; keeping the commits in memory and retrying");
            }
            true
        }
        _ => {
            // The storage has responded.
            shared.failing.lock().take();
            false
        }
    }
}
