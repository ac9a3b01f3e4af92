//! `linkstead up`: a whole cluster in this process, started in the documented order and stopped in its reverse.

mod certs;
mod cluster;
mod ports;
mod storage;
mod web;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context;
use base::Span;
use bazaar::audit::Audit;
use client::bots::Summary;
use node::config::{Log, LogFormat, NodeConfig};
use node::lifecycle::Budgets;
use node::{Clock, Shutdown, descriptors, signal, startup, telemetry};

use crate::game::Game;
use crate::{Failed, bot};
use cluster::Cluster;
use ports::Ports;
use storage::GameStorage;
use web::Web;

/// Options of `up`.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Number of service managers. Three tolerate one failure, five tolerate two.
    #[arg(long, alias = "directories", default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=7))]
    pub service_managers: u16,
    /// Number of gateways.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u16).range(1..=9))]
    pub linkds: u16,
    /// Number of global caches. Three tolerate one failure, five tolerate two.
    #[arg(long, alias = "arbiters", default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=7))]
    pub global_caches: u16,
    /// Number of providers.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u16).range(1..=9))]
    pub providers: u16,
    /// The example game to serve.
    #[arg(long, value_enum, default_value_t = Game::Tavern)]
    pub game: Game,
    /// A directory that persists the game's records across restarts. Without it, they are lost on exit.
    #[arg(long)]
    pub data_dir: Option<PathBuf>,
    /// Number of bots to run. The cluster stops when they finish.
    #[arg(long)]
    pub bots: Option<u32>,
    /// How long the bots play.
    #[arg(long, default_value_t = 10)]
    pub seconds: u64,
    /// Seed for the bots' random choices.
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// How players log in: unauthenticated, or with tickets signed by an in-memory key. The web page gets a
    /// ticket for any name.
    #[arg(long, value_enum, default_value_t = AuthMode::Open)]
    pub auth: AuthMode,
    /// Print only the bots' summary, as one JSON object.
    #[arg(long)]
    pub json: bool,
    /// Base port. Ops ports start at +0, gateways use +10 to +12, the service manager +20 (Raft +21), the
    /// global cache +30 (Raft +31) and the provider mesh +40. 0 picks free ports.
    #[arg(long, default_value_t = 7700)]
    pub base_port: u16,
    /// A certificate directory, filled if empty, so that other processes can join. Without it, certificates
    /// exist only in memory and no other process can join.
    #[arg(long)]
    pub certs: Option<PathBuf>,
    /// Address of the tavern's web page, or `off`. Defaults to the base port +80.
    #[arg(long, value_name = "ADDR|off")]
    web: Option<Web>,
    /// Log filter for standard error. The default hides the warnings that the service manager is in-memory and
    /// that logins are open.
    #[arg(long, default_value = "warn,service_manager=error,linkd::auth::config=error")]
    pub log: String,
}

/// How players of `up` log in.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum AuthMode {
    Open,
    Ticket,
}

/// How long a stop may take in all; a second signal ends it at once.
const STOP: Budgets = Budgets {
    propagation: Span::ZERO,
    close: Span::secs(1),
    drain: Span::secs(20),
    save: Span::secs(1),
    grace: Span::secs(30),
};

/// Prints progress lines, unless standard output is JSON.
#[derive(Clone, Copy)]
struct Progress {
    quiet: bool,
}

impl Progress {
    fn line(self, text: &str) {
        if !self.quiet {
            node::output::print_line(text);
        }
    }
}

/// Runs until the bots have ended or a signal comes.
pub async fn run(options: Options) -> Result<(), Failed> {
    let log = Log { level: options.log.clone(), format: LogFormat::Text };
    let config = NodeConfig { log, ..NodeConfig::default() };
    startup::begin(&config, &[]).map_err(|error| Failed::Usage(error.to_string()))?;
    telemetry::level_warnings(&config.log).iter().for_each(|why| tracing::warn!("--log: {why}"));
    // Players, bots and all nodes are in this process.
    descriptors::raise();
    let shutdown = Shutdown::new(STOP, Clock::start()).context("invalid shutdown budgets")?;
    signal::take_over(shutdown.clone()).context("failed to install signal handlers")?;
    // The cluster counts as one in-flight request: the drain waits for it, a second signal does not. Enter
    // before printing "the cluster is up", since a reader of that line may stop the cluster immediately.
    let Ok(pass) = shutdown.enter() else { return without_summary(&options) };
    let progress = Progress { quiet: options.json };
    let ports = Ports::new(options.base_port);
    let storage = GameStorage::open(&options, progress).await?;
    let started = tokio::select! {
        biased;
        started = Cluster::start(&options, storage.as_ref(), ports, progress) => started,
        () = shutdown.stopping().cancelled_owned() => return without_summary(&options),
    };
    let cluster = started?;
    let page = match options.web.unwrap_or(Web::At(ports.web())) {
        // The page is the tavern's.
        Web::At(addr) if options.game == Game::Tavern => {
            Some(web::serve(addr, &cluster.ws_addrs(), cluster.issuer())?)
        }
        Web::At(_) | Web::Off => None,
    };
    greet(&cluster, page.as_ref(), options.game, progress);

    let live = async {
        let summary = tokio::select! {
            biased;
            summary = play(&options, &cluster) => Some(summary),
            () = shutdown.stopping().cancelled_owned() => None,
        };
        shutdown.stop();
        shutdown.stopping().cancelled_owned().await;
        cluster.stop(progress).await;
        drop(pass);
        summary
    };
    let stopped = shutdown.run(|| async { cluster.close_ports() }, || async { Ok(()) });
    let (summary, stopped) = end(live, stopped).await;
    if let Err(error) = stopped {
        progress.line(&format!("stopped without waiting: {error}"));
    } else {
        progress.line("stopped");
    }
    let audit = match storage {
        Some(storage) => storage.audit().await?,
        None => None,
    };
    if let Some(audit) = &audit {
        progress.line(&format!("audit             {audit}"));
    }
    match summary.flatten() {
        Some(summary) => bot::report(&summary, audit.as_ref(), options.json),
        None => without_summary(&options),
    }?;
    check(audit.as_ref())
}

/// Fails if the audit found lost or duplicated goods.
fn check(audit: Option<&Audit>) -> Result<(), Failed> {
    match audit {
        Some(audit) if !audit.holds() => Err(Failed::Running(anyhow::anyhow!("the audit failed: {audit}"))),
        _ => Ok(()),
    }
}

/// The result of an interrupted run: success without bots, failure with them.
fn without_summary(options: &Options) -> Result<(), Failed> {
    match options.bots {
        Some(_) => Err(Failed::Running(anyhow::anyhow!(
            "interrupted before the bots had ended; there is no summary"
        ))),
        None => Ok(()),
    }
}

/// Runs both futures to completion, but abandons `live` if the shutdown finishes first.
async fn end<A, B>(live: impl Future<Output = A>, stopped: impl Future<Output = B>) -> (Option<A>, B) {
    tokio::pin!(live, stopped);
    tokio::select! {
        biased;
        result = &mut live => {
            let stopped = stopped.await;
            (Some(result), stopped)
        }
        stopped = &mut stopped => (None, stopped),
    }
}

/// Runs the bots. Without bots, never returns.
async fn play(options: &Options, cluster: &Cluster) -> Summary {
    let Some(bots) = options.bots else { return std::future::pending().await };
    let (seconds, seed, json) = (options.seconds, options.seed, options.json);
    let (addrs, audience) = (cluster.client_addrs().join(","), cluster.name().to_owned());
    let tokens =
        cluster.issuer().map(|issuer| client::bots::Tokens::new(move |account| issuer.issue(account)));
    let client = client::Options::new(&addrs, "bot");
    let (ticket_key, tls_ca, tls_name) = Default::default();
    let game = options.game;
    let options =
        bot::Options { game, addrs, bots, seconds, seed, json, ticket_key, audience, tls_ca, tls_name };
    bot::play(&options, client, tokens).await
}

fn greet(cluster: &Cluster, page: Option<&web::Page>, game: Game, progress: Progress) {
    let addrs = cluster.client_addrs();
    progress.line("");
    progress.line(&format!("the cluster is up; clients connect to {}", addrs.join(" or ")));
    // The chat in a terminal has no ticket.
    if let (Some(addr), None, Game::Tavern) = (addrs.first(), cluster.issuer(), game) {
        progress.line(&format!("  play:   cargo run --release -p tavern -- chat NAME --addr {addr}"));
    }
    if let Some(page) = page {
        progress.line(&format!("  page:   http://{}", page.addr));
    }
    if let Some(ops) = cluster.ops_addr() {
        progress.line(&format!("  status: linkstead status --ops {ops}"));
    }
    progress.line("  stop:   Ctrl-C; press it again to skip the waits");
}

/// Longer than any part takes to come up on a busy machine.
const READY: Duration = Duration::from_secs(30);
