//! `bench kit`: logins, mail, friends, chat, the ledger, ranks and progression on PostgreSQL, from clients over TCP
//! through a linkd.

mod bulk;
pub mod data;
mod ledger;
mod logins;
mod mail;
pub mod progression;
mod ranks;
mod social;

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use clap::value_parser;
use client::Client;
use futures_util::{StreamExt, TryStreamExt, stream};
use linkstead_kit::Kit;
use linkstead_kit::economy::FixedCatalog;
use linkstead_kit::leaderboards::{Board, Scoring};

use crate::cluster::{Cluster, Node, Plan};
use crate::load::Measured;
use crate::process::free_addr;
use crate::records::Storage;
use crate::report::{self, Row, Target};
use crate::transfer::LINKD_SETTINGS;

/// The program name under which this binary is a provider of the game.
pub const PROVIDER: &str = "kit-provider";
const BENCH: &str = "kit";
const WORKLOADS: [&str; 15] = [
    "guests",
    "passwords",
    "mail",
    "friends",
    "chat",
    "transfers",
    "grants",
    "audit",
    "reaudit",
    "ranks",
    "workbook",
    "publication",
    "quests",
    "draws",
    "reset",
];
/// The rate limits that are raised, because all clients share one address and each sends for many.
pub const RATES: [&str; 7] = [
    "requests_per_minute",
    "lines_per_minute",
    "rankings_per_minute",
    "invitations_per_minute",
    "signups_per_hour",
    "attempts_per_minute",
    "address_attempts_per_minute",
];
/// Logins in progress at once.
const LOGINS_MAX: usize = 128;

/// How to measure.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Measured seconds of each load with a fixed rate.
    #[arg(long, default_value_t = 10.0)]
    seconds: f64,
    /// Only this workload; may be given more than once.
    #[arg(long, value_parser = WORKLOADS)]
    workload: Vec<String>,
    /// Accounts that get the mail or are ranked, and entries that are audited. The other workloads have at most this many players.
    #[arg(long, default_value_t = 1_000_000, value_parser = value_parser!(u32).range(10..=10_000_000))]
    count: u32,
    /// One JSON object a line.
    #[arg(long)]
    json: bool,
}

pub fn provider() -> linkstead::Builder {
    let kit = Kit::new().passwords().friends().guilds().parties().chat().mail();
    let kit = kit.economy(|_| Ok(FixedCatalog::default().countable("coins")));
    let kit = kit.leaderboards([Board::new(ranks::BOARD).scoring(Scoring::Sum)]);
    linkstead::provider("kit")
        .module(mail::Sender::open)
        .module(ledger::Treasury::open)
        .module(ranks::Scorer::open)
        .with(kit)
}

/// Measures and prints; fails if a result is wrong.
pub async fn run(options: &Options) -> Result<()> {
    let is_selected =
        |name: &&str| options.workload.is_empty() || options.workload.iter().any(|one| one == name);
    for name in WORKLOADS.into_iter().filter(is_selected) {
        run_workload(options, name).await.with_context(|| format!("workload {name}"))?;
    }
    Ok(())
}

async fn run_workload(options: &Options, name: &str) -> Result<()> {
    let duration = Duration::try_from_secs_f64(options.seconds).context("invalid --seconds")?;
    match name {
        "workbook" => return data::workbook(options).await,
        "publication" => return data::publication(options, duration).await,
        "quests" => return progression::quests(options, duration).await,
        "draws" => return progression::draws(options, duration).await,
        "reset" => return progression::reset(options).await,
        _ => {}
    }
    let site = start(if matches!(name, "transfers" | "audit" | "reaudit") { 1 } else { 2 }).await?;
    let addr = site.addr.clone();
    match name {
        "guests" => logins::guests(options, &addr).await,
        "passwords" => logins::passwords(options, &addr, duration).await,
        "mail" => mail::run(options, &site).await,
        "friends" => social::friends(options, &addr, duration).await,
        "chat" => social::chat(options, &addr, duration).await,
        "transfers" => ledger::transfers(options, &addr, duration).await,
        "grants" => ledger::grants(options, &addr, duration).await,
        "audit" => ledger::audit(options, &addr, site.cluster.providers[0].pid()?).await,
        "reaudit" => ledger::reaudit(options, &addr).await,
        "ranks" => ranks::run(options, &site, duration).await,
        _ => unreachable!("the command line admits only the listed workloads"),
    }
}

/// A running cluster and the address of its linkd.
struct Site {
    _linkd: Node,
    cluster: Cluster,
    addr: String,
}

async fn start(providers: u32) -> Result<Site> {
    start_program(PROVIDER, providers, "").await
}

async fn start_program(program: &'static str, providers: u32, settings: &str) -> Result<Site> {
    let rates = RATES.map(|rate| format!("game.kit.rates.{rate}=100000000")).join(" ");
    let plan = Plan {
        program,
        module: "Treasury",
        providers,
        storage: Storage::Postgres,
        node_settings: "node.log.level=error",
        provider_settings: &format!("{rates} {settings}"),
        provider_environment: &[],
    };
    let mut cluster = Cluster::start(&plan).await?;
    let addr = free_addr()?;
    let linkd = cluster.linkd("linkd", &addr, &format!("{LINKD_SETTINGS} linkd.auth=module")).await?;
    Ok(Site { _linkd: linkd, cluster, addr })
}

async fn new_guests(addr: &str, count: u32) -> Result<Vec<Client>> {
    let logins = (0..count).map(|_| {
        log_in(client::Options::guest(addr).storage(client::MemoryStorage::default()).without_reconnect())
    });
    Ok(saturate(logins).await?.0)
}

async fn log_in(options: client::Options) -> Result<Client> {
    Client::connect(options).await.context("failed to log in")
}

/// Runs `LOGINS_MAX` operations at a time. Returns their results in any order, and their figures.
async fn saturate<T>(
    operations: impl Iterator<Item: Future<Output = Result<T>>>,
) -> Result<(Vec<T>, Measured)> {
    let began = Instant::now();
    let timed = stream::iter(operations).map(|operation| async move {
        let began = Instant::now();
        anyhow::Ok((operation.await?, began.elapsed()))
    });
    let (results, times): (Vec<_>, Vec<_>) = timed.buffer_unordered(LOGINS_MAX).try_collect().await?;
    let ops_per_s = results.len() as f64 / began.elapsed().as_secs_f64();
    Ok((results, Measured { ops_per_s, ..report::percentiles(times) }))
}

impl Options {
    fn print_baseline(&self, workload: &str, subject: &str, measured: Measured, limits: &str) {
        report::row(&Row { bench: BENCH, subject, workload, measured, pinned: false, limits }, self.json);
    }

    fn print_result(&self, workload: &str, measured: Measured, limits: &str, target: &Target) {
        self.print_baseline(workload, "linkstead", measured, limits);
        report::target(BENCH, workload, target, self.json);
    }
}
