//! Ends the leases of a provider whose process has exited: at the global cache, the service manager and the match hosts.
//! The report has the provider's own credentials, and names one incarnation. If it fails, the leases expire.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use base::{Epoch, NodeId};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use game_program::exit_watcher::{IS_SUPPORTED, Lifeline, listen};
use game_program::output::{exit, usable};
use game_program::process::Process;
use game_program::resolve::Start;
use game_program::sources::SourceArgs;
use net::hello::{LocalIdentity, Role};
use net::{InOrder, Security};
use node::config::{NamedFiles, NodeConfig};
use node::{Clock, Directory, Join, Shutdown, signal, startup, telemetry};
use serde::{Deserialize, Serialize};
use tables::backend::{Backend, Claim, Purpose};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use engine::Builder;
use engine::embedding::Config;
use engine::embedding::GlobalCache;
use engine::embedding::RecordsConfig;

/// The target by which operators' filters select these log lines.
const LOG_TARGET: &str = "linkstead::runtime::program::exit_report";
/// Long enough for an election. A supervisor may wait for the watcher before it restarts the provider.
const REPORT_TIMEOUT: Duration = Duration::from_secs(3);
const ELECTION_WAIT: Duration = Duration::from_millis(200);
const RECONNECT_INTERVAL: Duration = Duration::from_secs(3);

/// The line that a provider leaves with its watcher.
#[derive(Serialize, Deserialize)]
pub(super) struct Incarnation {
    node: String,
    epoch: u64,
    /// The members of the first shard.
    global_caches: Vec<String>,
    /// `watch-exit` uses its own configuration instead, except for a claim.
    pub recipients: Recipients,
}

/// The part of a provider's configuration and of its game that a report needs.
#[derive(Serialize, Deserialize)]
pub(super) struct Recipients {
    /// It names the certificate files, which are read for the report because they may have been renewed.
    pub settings: NodeConfig,
    has_global_cache: bool,
    /// `None` if the game can have no matches, and without a claim. The watcher then gets no password.
    hosts: Option<MatchHosts>,
    /// The token of a `serve` process's claim. Its other recipients have exited with it.
    claim: Option<u64>,
}

/// The place of the match hosts' records.
#[derive(Serialize, Deserialize)]
struct MatchHosts {
    /// Only a watcher of 1859de7 reads them.
    modules: Vec<i32>,
    records: RecordsConfig,
    /// Serialising `records` masks the password in its URL.
    url: String,
    /// The content of the pipes that `records` names.
    piped: BTreeMap<PathBuf, String>,
}

/// The task that keeps a provider's watcher up to date.
pub(super) struct Watcher {
    stop: CancellationToken,
    task: JoinHandle<()>,
}

impl Watcher {
    /// Returns `None` if no other provider can be waiting for this one's leases, and on Windows.
    pub fn start(
        game: &Builder,
        process: &Process,
        provider: &Config,
        service_manager: &Directory,
    ) -> Option<Self> {
        let config = &provider.exit_watcher;
        let recipients = recipients(game, &process.settings, provider);
        if !config.enabled
            || !IS_SUPPORTED
            || !recipients.has_global_cache && provider.mesh_listen().is_none()
        {
            return None;
        }

        let lifeline = match config.socket.as_os_str().is_empty() {
            true => Lifeline::to_own_executable(),
            false => Lifeline::to_socket(config.socket.clone()),
        };
        let stop = CancellationToken::new();
        let task = node::task::spawn(inform(
            lifeline,
            config.socket.clone(),
            process.node.clone(),
            recipients,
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
    recipients: Recipients,
    service_manager: Directory,
    stop: CancellationToken,
) {
    let informing = async {
        let Ok(epoch) = service_manager.epoch().await else { return };
        let mut global_caches = engine::launch::global_caches(&service_manager);
        let connected = metrics::gauge!("linkstead_exit_watcher_connected");
        let mut line =
            Incarnation { node: node.to_string(), epoch: epoch.0, global_caches: Vec::new(), recipients };
        let mut is_failing = false;
        loop {
            line.global_caches = global_caches.borrow_and_update().clone();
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

pub(super) async fn watch_exits(mut game: Builder, sources: &SourceArgs) {
    let (mut start, mut sections) = usable(game.prepare(sources));
    let socket = sections.provider.config.exit_watcher.socket.clone();
    if socket.as_os_str().is_empty() {
        exit(2, &"watch-exit needs provider.exit_watcher.socket; set it to the same path as in the provider");
    }
    usable(startup::begin(&start.resolved.node, &[]));
    let mut exits = Exits::listen(socket, &start.resolved.node);
    tracing::info!(target: LOG_TARGET, socket = %exits.socket.display(), "watching for the exits of providers");

    while let Some(line) = exits.recv().await {
        // The certificate may have been renewed.
        if let Ok(renewed) = game.prepare(sources) {
            (start, sections) = renewed;
        }
        let own = recipients(&game, &start.resolved.node, &sections.provider.config);
        report_exit(own, &start, &line).await;
    }
    telemetry::flush();
}

async fn report_exit(own: Recipients, start: &Start, line: &str) {
    let Some((node, exited)) = Incarnation::parse(line) else {
        return tracing::warn!(
            target: LOG_TARGET,
            "failed to report a provider's exit: its description is invalid; its leases expire instead"
        );
    };
    // Only the exited process knows its claim.
    let recipients = if exited.recipients.claim.is_some() { &exited.recipients } else { &own };
    exited.report(&node, recipients, &start.prepared.security.security).await;
}

fn recipients(game: &Builder, settings: &NodeConfig, provider: &Config) -> Recipients {
    let records = &provider.records;
    let claim = game.game.claim.as_ref().map(|claim| claim.token());
    let needs_database = game.may_host_matches() || claim.is_some();

    Recipients {
        settings: settings.clone(),
        has_global_cache: records.global_cache != GlobalCache::Embedded,
        claim,
        hosts: needs_database.then(|| MatchHosts {
            modules: game.match_types.iter().map(|declared| declared.game.module).collect(),
            records: records.clone(),
            url: records.url.clone(),
            piped: records.files.piped(),
        }),
    }
}

/// The socket of a watcher that is a process of its own. Its errors end that process.
pub(super) struct Exits {
    pub socket: PathBuf,
    lines: mpsc::Receiver<String>,
    shutdown: Shutdown,
}

impl Exits {
    pub fn listen(socket: PathBuf, settings: &NodeConfig) -> Self {
        let shutdown = usable(Shutdown::new(settings.budgets(), Clock::start()));
        usable(signal::take_over(shutdown.clone()));

        let lines = usable(listen(&socket).map_err(|error| {
            let is_taken = error.kind() == std::io::ErrorKind::AddrInUse;
            let remedy =
                if is_taken { "; another watcher or a file has this path, so choose another" } else { "" };
            format!(
                "failed to listen on {} (provider.exit_watcher.socket): {error}{remedy}",
                socket.display()
            )
        }));
        Self { socket, lines, shutdown }
    }

    /// Returns the line of the next provider that exits, or `None` after a stop signal.
    pub async fn recv(&mut self) -> Option<String> {
        let line = self.shutdown.stopping().run_until_cancelled(self.lines.recv()).await?;
        if line.is_none() {
            exit(
                1,
                &format!("failed to accept providers on {}; restart this watcher", self.socket.display()),
            );
        }
        line
    }
}

impl Incarnation {
    /// Returns no cause of a failure, because that could quote a password.
    pub fn parse(line: &str) -> Option<(NodeId, Self)> {
        let exited: Self = serde_json::from_str(line).ok()?;
        Some((NodeId::new(&exited.node).ok()?, exited))
    }

    /// Sends the report to all recipients at once, and logs each failure.
    pub async fn report(&self, node: &NodeId, recipients: &Recipients, security: &Security) {
        let epoch = Epoch(self.epoch);
        let settings = &recipients.settings;
        let join = Join::new(settings, node.clone(), "provider", String::new(), security.clone());
        let identity = LocalIdentity {
            cluster: settings.cluster.clone(),
            node: node.clone(),
            role: Role::Provider,
            epoch,
            worker: 0,
        };
        tracing::warn!(target: LOG_TARGET, %node, %epoch, "a provider's process has exited and may still hold leases; ending them");

        if recipients.claim.is_some() {
            return log_failure(node, "the database", to_database(recipients, node, epoch)).await;
        }

        let global_caches = if recipients.has_global_cache { &self.global_caches[..] } else { &[] };
        let global_cache = to_leader(global_caches, |at| {
            tables::global_cache_client::client::report_exit(at, security, &identity)
        });
        let service_manager = to_leader(&join.directory, |at| node::discovery::report_exit(at, &join, epoch));
        tokio::join!(
            log_failure(node, "the global cache", global_cache),
            log_failure(node, "the service manager", service_manager),
            log_failure(node, "the match hosts", to_database(recipients, node, epoch)),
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

async fn to_database(recipients: &Recipients, node: &NodeId, epoch: Epoch) -> Reported {
    let Some(hosts) = &recipients.hosts else { return Ok(()) };
    let files = NamedFiles::new(hosts.piped.clone());
    let records = RecordsConfig { url: hosts.url.clone(), files, ..hosts.records.clone() };
    let purpose = if recipients.claim.is_some() { Purpose::Claim } else { Purpose::Share };
    let Some(database) = engine::launch::connect_database(&records, purpose).await?.map(Arc::new) else {
        return Ok(());
    };
    let backend: Arc<dyn Backend> = database.clone();

    let storage = arena::host::Storage::start(Arc::downgrade(&backend), &tokio::runtime::Handle::current());
    arena::host::report_exit(storage, node.as_str(), epoch.0).await?;

    if let Some(token) = recipients.claim {
        Claim::report_exit(&database, token).await?;
    }
    Ok(())
}

async fn log_failure(node: &NodeId, recipient: &str, report: impl Future<Output = Reported>) {
    if let Err(error) =
        tokio::time::timeout(REPORT_TIMEOUT, report).await.unwrap_or_else(|late| Err(late.into()))
    {
        tracing::warn!(target: LOG_TARGET, %node, recipient, %error, "failed to report a provider's exit; its lease there expires instead");
    }
}
