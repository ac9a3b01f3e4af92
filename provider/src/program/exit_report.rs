//! Ends the leases of a provider whose process has exited: at the global cache, the service manager and the match hosts.
//! The report has the provider's own credentials, and names one incarnation. If it fails, the leases expire.

use std::ffi::OsString;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use base::{Epoch, NodeId};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use game_program::exit_watcher::{Lifeline, listen};
use game_program::output::{exit, usable};
use game_program::sources::SourceArgs;
use net::InOrder;
use net::hello::{LocalIdentity, Role};
use node::{Clock, Directory, Join, Shutdown, signal, startup, telemetry};
use serde::{Deserialize, Serialize};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use super::load::Start;
use crate::runtime::start::Builder;
use crate::shared::config::Config;
use crate::shared::exit_watcher_config::ExitWatcherConfig;
use crate::shared::records_config::Arbiter;

/// The target by which operators' filters select these log lines.
const LOG_TARGET: &str = "linkstead::runtime::program::exit_report";
/// Long enough for an election. A supervisor may wait for the watcher before it restarts the provider.
const REPORT_TIMEOUT: Duration = Duration::from_secs(3);
const ELECTION_WAIT: Duration = Duration::from_millis(200);
const RECONNECT_INTERVAL: Duration = Duration::from_secs(3);

/// The line that a provider leaves with its watcher.
#[derive(Serialize, Deserialize)]
struct Incarnation {
    node: String,
    epoch: u64,
    /// The members of the first shard.
    global_caches: Vec<String>,
}

/// The task that keeps a provider's watcher up to date.
pub(super) struct Watcher {
    stop: CancellationToken,
    task: JoinHandle<()>,
}

impl Watcher {
    /// Returns `None` if no other provider can be waiting for this one's leases.
    pub fn start(
        config: &ExitWatcherConfig,
        provider: &Config,
        mut flags: Vec<OsString>,
        node: &NodeId,
        service_manager: &Directory,
    ) -> Option<Self> {
        let has_global_cache = provider.records.arbiter != Arbiter::Embedded;
        if !config.enabled || !has_global_cache && provider.mesh_listen().is_none() {
            return None;
        }

        flags.push("report-exit".into());
        let lifeline = match config.socket.as_os_str().is_empty() {
            true => Lifeline::to_child(flags),
            false => Lifeline::to_socket(config.socket.clone()),
        };
        let stop = CancellationToken::new();
        let task = node::task::spawn(inform(
            lifeline,
            config.socket.clone(),
            node.clone(),
            service_manager.clone(),
            stop.clone(),
        ));
        Some(Self { stop, task })
    }

    /// Cancels the report, after a stop that has ended all leases.
    pub async fn stop(self) {
        self.stop.cancel();
        // After a panic the report is sent, and finds nothing to end.
        let _ = self.task.await;
    }
}

async fn inform(
    mut lifeline: Lifeline,
    socket: PathBuf,
    node: NodeId,
    service_manager: Directory,
    stop: CancellationToken,
) {
    let informing = async {
        let Ok(epoch) = service_manager.epoch().await else { return };
        let mut global_caches = crate::records::global_caches(&service_manager);
        let connected = metrics::gauge!("linkstead_exit_watcher_connected");
        let mut is_failing = false;
        loop {
            let addresses = global_caches.borrow_and_update().clone();
            let line = Incarnation { node: node.to_string(), epoch: epoch.0, global_caches: addresses };
            let written = lifeline.set(&serde_json::json!(line).to_string()).await;
            connected.set(u8::from(written.is_ok()));
            match (&written, std::mem::replace(&mut is_failing, written.is_err())) {
                (Err(error), false) => tracing::warn!(
                    target: LOG_TARGET,
                    %error,
                    ?socket,
                    "failed to reach the exit watcher, so after a crash the players wait for the leases; \
                     check provider.exit_watcher; retrying"
                ),
                (Ok(()), true) => tracing::info!(target: LOG_TARGET, "the exit watcher is reachable again"),
                _ => {}
            }

            if let Ok(Err(_)) =
                tokio::time::timeout(RECONNECT_INTERVAL, global_caches.changed().in_order()).await
            {
                return;
            }
        }
    };
    stop.run_until_cancelled(informing).await;
    stop.cancelled().await;
    lifeline.clear();
}

impl Builder {
    pub(super) async fn report_once(mut self, sources: &SourceArgs, line: &str) {
        let failed =
            |error| format!("failed to report a provider's exit: {error}; its leases expire instead");
        let start = usable(self.prepare(sources).map_err(failed));
        usable(startup::begin(&start.root.node, &[]));
        self.report_exit(&start, line).await;
        telemetry::flush();
    }

    pub(super) async fn watch_exits(mut self, sources: &SourceArgs) {
        let start = usable(self.prepare(sources));
        let socket = self.game.exit_watcher.socket.clone();
        if socket.as_os_str().is_empty() {
            exit(
                2,
                &"watch-exit needs provider.exit_watcher.socket; set it to the same path as in the provider",
            );
        }
        usable(startup::begin(&start.root.node, &[]));
        let shutdown = usable(Shutdown::new(start.root.node.budgets(), Clock::start()));
        usable(signal::take_over(shutdown.clone()));
        let failed = |error: std::io::Error| {
            let is_taken = error.kind() == std::io::ErrorKind::AddrInUse;
            let remedy =
                if is_taken { "; another watcher or a file has this path, so choose another" } else { "" };
            format!(
                "failed to listen on {} (provider.exit_watcher.socket): {error}{remedy}",
                socket.display()
            )
        };
        let mut exits = usable(listen(&socket).map_err(failed));
        tracing::info!(target: LOG_TARGET, socket = %socket.display(), "watching for the exits of providers");

        while let Some(line) = shutdown.stopping().run_until_cancelled(exits.recv()).await {
            let Some(line) = line else {
                exit(1, &failed(std::io::Error::other("it accepts no more connections")))
            };
            // The certificate may have been renewed.
            let renewed = self.prepare(sources);
            self.report_exit(renewed.as_ref().unwrap_or(&start), &line).await;
        }
        telemetry::flush();
    }

    async fn report_exit(&mut self, start: &Start, line: &str) {
        let parsed = serde_json::from_str::<Incarnation>(line).ok();
        let Some((node, exited)) = parsed.and_then(|it| Some((NodeId::new(&it.node).ok()?, it))) else {
            return tracing::warn!(
                target: LOG_TARGET,
                "failed to report a provider's exit: its description is invalid; its leases expire instead"
            );
        };
        let epoch = Epoch(exited.epoch);
        let settings = &start.root.node;
        let security = &start.prepared.security.security;
        let join = Join::new(settings, node.clone(), "provider", String::new(), security.clone());
        let identity = LocalIdentity {
            cluster: settings.cluster.clone(),
            node: node.clone(),
            role: Role::Provider,
            epoch,
            worker: 0,
        };
        tracing::warn!(target: LOG_TARGET, %node, %epoch, "a provider's process has exited and may still hold leases; ending them");

        let modules: Vec<_> = self.match_types.iter().map(|it| it.game.module).collect();
        let records = &start.root.provider.records;
        let global_caches =
            if records.arbiter == Arbiter::Embedded { &[][..] } else { &exited.global_caches };
        let global_cache =
            to_leader(global_caches, |at| tables::arbiter::client::report_exit(at, security, &identity));
        let service_manager = to_leader(&join.directory, |at| node::discovery::report_exit(at, &join, epoch));
        let hosts = async {
            let storage =
                if modules.is_empty() { None } else { crate::records::shared(None, records).await? };
            let Some(backend) = storage else { return Ok(()) };
            let storage =
                arena::host::Storage::start(Arc::downgrade(&backend), &tokio::runtime::Handle::current());
            for module in modules {
                arena::host::report_exit(storage.clone(), module, node.as_str(), epoch.0).await?;
            }
            Ok(())
        };
        tokio::join!(
            log_failure(&node, "the global cache", global_cache),
            log_failure(&node, "the service manager", service_manager),
            log_failure(&node, "the match hosts", hosts),
        );
    }
}

type Reported = Result<(), Box<dyn std::error::Error + Send + Sync>>;

/// Sends a report to all members of a service, again while one is a follower and none the leader.
async fn to_leader<'a, F>(members: &'a [String], send: impl Fn(&'a str) -> F) -> Reported
where
    F: Future<Output = Result<bool, String>>,
{
    let send = &send;
    let until_leader = |member: &'a String| async move {
        while !send(member).await? {
            tokio::time::sleep(ELECTION_WAIT).await;
        }
        Ok::<_, String>(())
    };

    let mut attempts: FuturesUnordered<_> = members.iter().map(until_leader).collect();
    let mut reported = Ok(());
    while let Some(attempt) = attempts.next().await {
        reported = attempt;
        if reported.is_ok() {
            break;
        }
    }
    Ok(reported?)
}

async fn log_failure(node: &NodeId, recipient: &str, report: impl Future<Output = Reported>) {
    if let Err(error) =
        tokio::time::timeout(REPORT_TIMEOUT, report).await.unwrap_or_else(|late| Err(late.into()))
    {
        tracing::warn!(target: LOG_TARGET, %node, recipient, %error, "failed to report a provider's exit; its lease there expires instead");
    }
}
