//! Runs the modules' `#[on_start]` and `#[on_stop]` hooks.

use std::future::poll_fn;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;

use crate::api::call_context::CallContext;
use crate::dispatch::module::LifecycleHook;
use crate::dispatch::table::Lifecycle;
use crate::gateway::job;
use crate::runtime::building::parts::Parts;
use crate::shared::start_error::StartError;

/// Interval between checks whether records are available.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// A longer wait for records is logged.
const RECORDS_EXPECTED: Duration = Duration::from_secs(1);

/// Runs the `#[on_start]` hooks in module order. On failure, returns how many modules have started.
pub(crate) async fn start(
    parts: &Parts,
    modules: &[Lifecycle],
    cancel: &CancellationToken,
) -> Result<(), (usize, StartError)> {
    for (started, Lifecycle { module, is_built_in, on_start, .. }) in modules.iter().enumerate() {
        let Some(hook) = on_start else { continue };
        let starting = async {
            records_available(parts).await?;
            let failed = |why| match is_built_in {
                // A developer's own files are refused, so a restart would not help.
                true if parts.common.game.is_development => StartError::Module { name: "with the game", why },
                // The game has not written this module or its hook, so their names would mislead.
                true => StartError::Transient { name: "with the game", why },
                false => StartError::Transient { name: module, why: format!("`#[on_start]` failed: {why}") },
            };
            match run(parts, hook).await {
                Err(why) if *is_built_in => {
                    run_on_folder(parts, hook).await.unwrap_or(Err(why)).map_err(failed)
                }
                result => result.map_err(failed),
            }
        };
        let result = tokio::select! {
            biased;
            () = cancel.cancelled() => Err(StartError::Stopped),
            result = starting => result,
        };
        result.map_err(|error| (started, error))?;
    }
    Ok(())
}

/// Runs the `#[on_stop]` hooks in reverse module order. A failed hook does not prevent the others. Each gets an
/// equal share of the time that is left until `deadline`. Returns the first failure.
pub(crate) async fn stop(parts: &Parts, modules: &[Lifecycle], deadline: Instant) -> Result<(), String> {
    let hooks: Vec<_> = modules.iter().filter_map(|it| Some((it.module, it.on_stop.as_ref()?))).collect();
    let mut stopped = Ok(());
    for (waiting, (module, hook)) in hooks.into_iter().enumerate().rev() {
        let now = Instant::now();
        let share = deadline.saturating_duration_since(now) / (waiting as u32 + 1);
        let late = |_| Err(format!("timed out after {share:.0?}; shorten it or raise node.stop.save"));
        if let Err(why) = timeout_at(now + share, run(parts, hook)).await.unwrap_or_else(late) {
            tracing::error!(module, "`#[on_stop]` failed: {why}; continuing the shutdown");
            stopped = stopped.and(Err(format!("`#[on_stop]` of module {module} failed: {why}")));
        }
    }
    stopped
}

/// Waits for the lease and for the end of the global cache's grace period, which a transaction might not outlast.
async fn records_available(parts: &Parts) -> Result<(), StartError> {
    let Some(records) = parts.records.get() else { return Ok(()) };
    let mut diverged = std::pin::pin!(records.diverged());
    let (began, mut logged) = (Instant::now(), false);
    while let Some(why) = records.unavailable() {
        if began.elapsed() >= RECORDS_EXPECTED && !std::mem::replace(&mut logged, true) {
            tracing::info!(%why, "waiting until records are available for `#[on_start]`");
        }
        if let Ok(error) = tokio::time::timeout(POLL_INTERVAL, &mut diverged).await {
            return Err(error.into());
        }
    }
    Ok(())
}

/// The kit compares its choices with the tables. A new choice may need a row that the provider's folder has yet to release.
#[cfg(feature = "data")]
async fn run_on_folder(parts: &Parts, hook: &LifecycleHook) -> Option<Result<(), String>> {
    let tables = parts.data.get()?.tables().ok()?;
    let work = hook(CallContext::without_client(&parts.gateways));
    match tables.preview_folder(work).await {
        Ok(ran) => Some(ran?.map_err(|error| error.to_string())),
        Err(error) => Some(Err(format!("it needs the tables of this provider's folder: {error}"))),
    }
}

#[cfg(not(feature = "data"))]
fn run_on_folder(_: &Parts, _: &LifecycleHook) -> std::future::Ready<Option<Result<(), String>>> {
    std::future::ready(None)
}

/// Runs a hook on the pool, where the tasks that it spawns belong. Dropping the future aborts the hook.
async fn run(parts: &Parts, hook: &LifecycleHook) -> Result<(), String> {
    let mut work = hook(CallContext::without_client(&parts.gateways));
    let mut task = JoinSet::new();
    task.spawn_on(poll_fn(move |task| job::poll(&mut work, task)), parts.common.pool());
    match task.join_next().await {
        Some(Ok(Ok(result))) => result.map_err(|error| error.to_string()),
        Some(Ok(Err(panic))) => Err(format!("it panicked: {panic}")),
        Some(Err(_)) | None => Err("the worker pool has stopped".to_owned()),
    }
}
