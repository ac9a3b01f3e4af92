//! Runs a provider as a process: telemetry, the ops port, readiness and signal handling.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use base::NodeId;
use net::InOrder;
use net::hello::Role;
use node::config::BadSetting;
use node::startup::{self, Prepared};
use node::watchdog::{Runs, watch_pool, watch_thread};
use node::{Clock, Join, Shutdown, ops, output, signal, telemetry};
use tokio_util::sync::CancellationToken;

use super::exit_report::Watcher;
use super::load::{OPS_PORT, Start};
use super::reload::Reload;
use crate::runtime::handle::Running;
use crate::runtime::operator::Operator;
use crate::runtime::parts::Parts;
use crate::runtime::start::{Builder, Env, Linkds};
use crate::runtime::unsaved::{self, UnsavedCommits};
use crate::shared::error::Result;
use crate::shared::start_error::StartError;

/// The target by which operators' filters select these log lines.
const LOG_TARGET: &str = "linkstead::runtime::program::serve";
/// If startup takes longer than this, the provider logs what it is waiting for.
const LINKDS_EXPECTED: Duration = Duration::from_secs(1);
/// Nodes that start together wait for each other, so waiting is a warning only after this long.
const LINKDS_OVERDUE: Duration = Duration::from_secs(10);

impl Builder {
    /// Joins the cluster and serves until a signal or an operator stops the provider. Returns the commits that
    /// call for an exit code of their own.
    pub(crate) async fn serve(self, start: Start) -> Result<Option<UnsavedCommits>> {
        let Start { root, http, prepared, probes, warnings, reload, watchdog, .. } = start;
        let settings = &root.node;
        let Prepared { node, security: proven, .. } = prepared;
        startup::begin(settings, &warnings).map_err(StartError::from)?;
        let metrics = telemetry::metrics().map_err(StartError::from)?;

        let security = proven.security.clone();
        let taken = |error: io::Error| StartError::from(BadSetting::new("node", "ops", error.to_string()));
        let listener = net::Tcp::listen(settings.ops_or(OPS_PORT)).map_err(taken)?;
        let ops_address = startup::ops_address(settings, listener.local_addr().map_err(StartError::from)?);

        let shutdown = Shutdown::new(settings.budgets(), Clock::start()).map_err(StartError::from)?;
        // Installed before anything advertises the process, so that the first signal always stops it
        // gracefully.
        signal::take_over(shutdown.clone()).map_err(StartError::from)?;
        node::watchdog::start(&watchdog, shutdown.clone()).map_err(StartError::from)?;
        let hangups = Reload::trigger();

        let cancel = CancellationToken::new();
        let service_manager = node::discovery::join(
            Join::new(settings, node.clone(), "provider", ops_address, security.clone()),
            cancel.clone(),
        );
        let mut env = Env::new(&settings.cluster, node.clone(), Linkds::Directory(service_manager.clone()));
        env.budgets = settings.budgets();
        env.reconnect = settings.backoff(&node);
        env.security = security.clone();

        let readiness = ops::Readiness::new(&["linkds"]);
        readiness.unmet("linkds", "the service manager has not admitted this node yet");
        let keeping = proven.keep(readiness.clone());
        let shown =
            ops::Ops { shutdown: shutdown.clone(), readiness: readiness.clone(), metrics: Some(metrics) };
        let late = Arc::new(ops::RoleSlot::new(node.clone(), Role::Provider, shutdown.clone()));
        startup::show_warnings(&warnings, &readiness);
        startup::open_probes(probes, &shown, &cancel).map_err(StartError::from)?;
        let serving =
            node::task::spawn(ops::serve_secured(listener, shown, late.clone(), security, cancel.clone()));

        let watcher = Watcher::start(&self, &root, &node, &service_manager);
        let starting = self.program.starting.clone();
        let running = tokio::select! {
            biased;
            () = shutdown.stopping().cancelled_owned() => {
                let unsaved = save_abandoned_start(starting.get(), settings.stop.save.0 / 2).await;
                service_manager.leave().await;
                cancel.cancel();
                return Ok(unsaved);
            }
            () = show_admission(&service_manager, &readiness) => return Ok(None),
            running = self.begin_boxed(root.provider, env, shutdown.clone(), cancel.clone()) => running?,
        };

        super::http::serve(&running, &http).map_err(StartError::from)?;
        late.serve(Operator { status: running.reader(), directory: service_manager });
        // Only now, since the start opens a local store on this thread.
        let _pool = watch_pool("main", Runs::GameCode, &tokio::runtime::Handle::current());
        let stopped = tokio::select! {
            biased;
            stopped = watch_thread("main", Runs::GameCode, running.stopped()) => stopped,
            () = follow(&node, &running, &readiness) => Ok(()),
            () = reload.follow(hangups, &running) => Ok(()),
        };

        cancel.cancel();
        if let Some(watcher) = watcher.filter(|_| stopped.is_ok() && running.unsaved_for_exit().is_none()) {
            watcher.stop().await;
        }
        if let Some(keeping) = keeping {
            keeping.abort();
        }
        if let Ok(Err(error)) = serving.await {
            tracing::warn!(target: LOG_TARGET, %error, "the ops port failed");
        }
        running.unsaved_for_exit().map_or(stopped.map(|()| None), |unsaved| Ok(Some(unsaved)))
    }
}

/// Stops blaming the service manager for the rest of a slow start. Never returns.
async fn show_admission(service_manager: &node::Directory, readiness: &ops::Readiness) {
    if service_manager.epoch().await.is_ok() {
        readiness.unmet(
            "linkds",
            "this provider is still starting; its log shows whether it waits for its storage",
        );
    }
    std::future::pending().await
}

/// Writes the commits that `#[on_start]` hooks have made before a stop interrupted the start.
async fn save_abandoned_start(parts: Option<&Arc<Parts>>, timeout: Duration) -> Option<UnsavedCommits> {
    let parts = parts?;
    let lost_before = unsaved::lost_commits(parts);
    // The report has the result.
    let _ = tokio::time::timeout(timeout, parts.records.get()?.end()).await;
    unsaved::report(parts, lost_before);
    parts.unsaved.get().copied()
}

/// Updates the readiness condition and prints the ready line once. Never returns.
async fn follow(node: &NodeId, running: &Running, readiness: &ops::Readiness) {
    let mut changes = running.changes();
    let mut printed = false;
    let mut logged = 0;
    let patience = tokio::time::sleep(LINKDS_EXPECTED);
    tokio::pin!(patience);
    let mut had_records = true;

    loop {
        let unavailable = running.records_unavailable();
        if !std::mem::replace(&mut had_records, unavailable.is_none()) && had_records {
            // A rolling restart stops the next provider as soon as this one is ready.
            running.confirm_report(LINKDS_EXPECTED).await;
            continue;
        }

        let conditions = [("records", unavailable), ("linkds", running.waits_for())];
        for (name, unmet) in &conditions {
            match unmet {
                Some(why) => readiness.unmet(name, why),
                None => readiness.met(name),
            }
        }
        if conditions.iter().all(|(_, unmet)| unmet.is_none()) && !std::mem::replace(&mut printed, true) {
            output::print_line(&format!("{node} ready"));
        }

        tokio::select! {
            biased;
            changed = changes.changed().in_order() => if changed.is_err() { return std::future::pending().await },
            () = &mut patience, if !printed && logged < 2 => {
                logged += 1;
                log_wait(node, running, logged == 2);
                patience.set(tokio::time::sleep(LINKDS_OVERDUE - LINKDS_EXPECTED));
            }
        }
    }
}

/// Logs what a starting provider is waiting for.
fn log_wait(node: &NodeId, running: &Running, overdue: bool) {
    const LINKDS: &str = "waiting for linkds; no player can reach this provider until one is connected";
    match running.waits_for() {
        Some(why) if overdue => tracing::warn!(target: LOG_TARGET, %node, %why, "{LINKDS}"),
        Some(why) => tracing::info!(target: LOG_TARGET, %node, %why, "{LINKDS}"),
        None => {}
    }
    // The global cache's grace period is part of a healthy start.
    if let Some(why) = running.records_unavailable() {
        tracing::info!(target: LOG_TARGET, %node, %why, "waiting until records are available");
    }
}

/// Returns whether the configuration or the game's code must change before a restart can succeed.
pub(crate) fn needs_a_fix(error: &StartError) -> bool {
    match error {
        StartError::Join(error) => error.is_misconfiguration(),
        StartError::Telemetry(error) => matches!(error, telemetry::TelemetryError::Level { .. }),
        // The first module that asks for a table opens a local store, and passes its error on as text.
        StartError::Module { why, .. } => {
            why.contains("provider.records.") && why.contains("in use by another process")
        }
        #[cfg(feature = "cluster")]
        StartError::Mesh(mesh::StartError::NoEpoch | mesh::StartError::Thread(_)) => false,
        StartError::Stopped | StartError::Threads(_) => false,
        _ => true,
    }
}
