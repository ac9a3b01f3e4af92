//! Runs a provider in its process: its start, its readiness and the reload of its thresholds.

use std::sync::Arc;
use std::time::Duration;

use base::NodeId;
use game_program::output::usable;
use game_program::process::Process;
use game_program::resolve::Start;
use game_program::sources::SourceArgs;
use net::InOrder;
use node::admin::Operate;
use node::watchdog::{Runs, watch_pool, watch_thread};
use node::{Directory, ops, output};
use tables::Backend;

use super::exit_report::Watcher;
use super::reload::Reload;
use engine::Builder;
use engine::Result;
use engine::embedding::Config;
use engine::embedding::Env;
use engine::embedding::Linkds;
use engine::embedding::Running;
use engine::embedding::StartError;
use engine::embedding::UnsavedCommits;
use engine::launch::Operator;
use engine::launch::in_cluster;
use engine::launch::save_abandoned_start;

/// The target by which operators' filters select these log lines.
const LOG_TARGET: &str = "linkstead::runtime::program::serve";
/// If startup takes longer than this, the provider logs what it is waiting for.
const LINKDS_EXPECTED: Duration = Duration::from_secs(1);
/// Nodes that start together wait for each other, so waiting is a warning only after this long.
const LINKDS_OVERDUE: Duration = Duration::from_secs(10);

/// Joins the cluster and serves until a signal or an operator stops the provider. Returns the commits that
/// call for an exit code of their own.
pub(super) async fn run_in_cluster(mut game: Builder, args: &SourceArgs) -> Result<Option<UnsavedCommits>> {
    let (start, sections) = usable(game.prepare(args));
    let reload = Reload { sources: args.sources(), mode: in_cluster, sections };
    let mut provider = ProviderProcess::open(start, &game.name, reload, "directory");
    let service_manager = provider.process.join();

    let watcher = Watcher::start(&game, &provider.process, &provider.config, &service_manager);
    let ended = provider.run(game, service_manager, None, |operator| operator).await;
    if let Some(watcher) = watcher.filter(|_| matches!(ended, Ok(None)) && provider.role.get().is_some()) {
        watcher.stop().await;
    }

    provider.process.close().await;
    ended
}

/// A process before its provider has started. `O` handles the operators' requests.
pub(super) struct ProviderProcess<O> {
    pub process: Process,
    pub config: Config,
    reload: Reload,
    role: Arc<ops::RoleSlot<O>>,
}

impl<O: Operate> ProviderProcess<O> {
    /// `/status` names `waits_for` until the provider has started.
    pub fn open(start: Start, game: &str, reload: Reload, waits_for: &'static str) -> Self {
        let readiness = ops::Readiness::new(&["linkds"]);
        readiness.unmet("linkds", "the service manager has not admitted this node yet");

        let mut process = Process::open(start, game, readiness);
        let role = process.serve_ops(waits_for);
        Self { process, config: reload.sections.provider.config.clone(), reload, role }
    }

    /// Starts the provider, and serves until it has stopped.
    pub async fn run(
        &mut self,
        game: Builder,
        service_manager: Directory,
        storage: Option<Arc<dyn Backend>>,
        operator: impl FnOnce(Operator) -> O,
    ) -> Result<Option<UnsavedCommits>> {
        let Process { settings, node, security, shutdown, readiness, hangups, cancel, .. } =
            &mut self.process;
        let env = Env {
            budgets: settings.budgets(),
            reconnect: settings.backoff(node),
            security: security.clone(),
            storage,
            ..Env::new(&settings.cluster, node.clone(), Linkds::Directory(service_manager.clone()))
        };

        let starting = game.program.starting.clone();
        let config = self.config.clone();
        let running = tokio::select! {
            biased;
            () = shutdown.stopping().cancelled_owned() => {
                let unsaved = save_abandoned_start(starting.get(), settings.stop.save.0 / 2).await;
                service_manager.leave().await;
                return Ok(unsaved);
            }
            () = show_admission(&service_manager, readiness) => return Ok(None),
            running = game.begin_boxed(config, env, shutdown.clone(), cancel.clone()) => running?,
        };

        engine::launch::serve_routes(&running, None).map_err(StartError::from)?;
        self.role.serve(operator(Operator { status: running.reader(), directory: service_manager }));

        // Only now, since the start opens a local store on this thread.
        let _pool = watch_pool("main", Runs::GameCode, &tokio::runtime::Handle::current());
        let stopped = tokio::select! {
            biased;
            stopped = watch_thread("main", Runs::GameCode, running.stopped()) => stopped,
            () = follow(node, &running, readiness) => Ok(()),
            () = self.reload.follow(hangups, &running) => Ok(()),
        };

        running.unsaved_for_exit().map_or(stopped.map(|()| None), |unsaved| Ok(Some(unsaved)))
    }
}

/// Stops blaming the service manager for the rest of a slow start. Never returns.
async fn show_admission(service_manager: &Directory, readiness: &ops::Readiness) {
    if service_manager.epoch().await.is_ok() {
        readiness.unmet(
            "linkds",
            "this provider is still starting; its log shows whether it waits for its storage",
        );
    }
    std::future::pending().await
}

/// Updates the readiness condition and prints the ready line once. Never returns.
async fn follow(node: &NodeId, running: &Running, readiness: &ops::Readiness) {
    let mut changes = running.changes();
    let mut printed = false;
    let mut logged = 0;
    let patience = tokio::time::sleep(LINKDS_EXPECTED);
    tokio::pin!(patience);
    let mut had_records = true;
    let mut has_waited_for_hosts = false;

    loop {
        let unavailable = running.records_unavailable();
        if !std::mem::replace(&mut had_records, unavailable.is_none()) && had_records {
            // A rolling restart stops the next provider as soon as this one is ready.
            running.confirm_report(LINKDS_EXPECTED).await;
            continue;
        }

        let conditions = [("records", unavailable), ("linkds", running.waits_for())];
        let is_ready = conditions.iter().all(|(_, unmet)| unmet.is_none());
        if is_ready && !std::mem::replace(&mut has_waited_for_hosts, true) {
            running.until_hosts_serve().await;
            continue;
        }

        for (name, unmet) in &conditions {
            match unmet {
                Some(why) => readiness.unmet(name, why),
                None => readiness.met(name),
            }
        }
        if is_ready && !std::mem::replace(&mut printed, true) {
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
