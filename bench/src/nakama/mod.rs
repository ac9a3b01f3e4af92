//! `bench nakama`: the same players and requests against `cards` and against Nakama, one after the other.
//!
//! | module | purpose |
//! |---|---|
//! | `product` | the operations that both servers offer |
//! | `ours`, `theirs` | each server and its client |
//! | `messages` | the parts of Nakama's API that are used |
//! | `workloads` | the players and their requests |
//! | `meter` | runs a workload, and measures its cost |

mod messages;
mod meter;
mod ours;
mod product;
mod theirs;
mod workloads;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::value_parser;
use serde_json::{Value, json};
use servers::{Kind, Server};

use self::meter::{Cost, Meter, Outcome};
pub use self::ours::{PROVIDER, provider};
use self::product::Product;
use self::workloads::{Population, Workload};
use crate::report::{self, Row, Target};

const BENCH: &str = "nakama";
/// PostgreSQL's own defaults, and enough connections for Nakama's pool.
const DATABASE_SETTINGS: &str =
    "-cshared_buffers=128MB -cmax_wal_size=1GB -cmin_wal_size=80MB -cmax_connections=200";
const SECONDS_MAX: f64 = 30.0;
/// The cards that a player can buy, with coins left for packs.
const PURCHASES_MAX: f64 = 30.0;

/// How to measure.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// The program of Nakama 3. Without it, only Linkstead is measured.
    #[arg(long, value_name = "PATH")]
    binary: Option<PathBuf>,
    /// Measured seconds of each workload at its fixed rate, up to 30.
    #[arg(long, default_value_t = 5.0)]
    seconds: f64,
    /// Only this workload; may be given more than once.
    #[arg(long)]
    workload: Vec<Workload>,
    /// Number of online players.
    #[arg(long, default_value_t = 2_000, value_parser = value_parser!(u32).range(100..=10_000))]
    players: u32,
    /// One JSON object a line.
    #[arg(long)]
    json: bool,
}

/// The results of one product.
struct Results {
    idle: Cost,
    memory_mib: f64,
    workloads: Vec<(Workload, Outcome)>,
}

/// Measures and prints; fails if a reply is wrong. The players share one thread, so that they cost little.
pub fn run(options: &Options) -> Result<()> {
    ensure!((0.1..=SECONDS_MAX).contains(&options.seconds), "--seconds must be from 0.1 to {SECONDS_MAX}");
    let purchases = meter::operations_max(Workload::Wallet.per_second(), options.seconds);
    let players_min = (purchases / PURCHASES_MAX).ceil();
    ensure!(
        f64::from(options.players) >= players_min,
        "the players would run out of coins; lower --seconds, or raise --players to {players_min}"
    );

    let binary = options.binary.as_ref().map(|path| {
        path.canonicalize().with_context(|| format!("failed to find Nakama at {}", path.display()))
    });
    let binary = binary.transpose()?;

    let ours = examine(options, async |database| {
        let cards = ours::Cards::start(database).await?;
        if binary.is_some() {
            ours::wait_for_daily_audit().await;
        }
        Ok(cards)
    })?;
    if let Some(binary) = binary {
        let theirs = examine(options, async |database| theirs::Nakama::start(&binary, database).await)?;
        compare(&ours, &theirs, options.json);
    }
    Ok(())
}

/// Each product has its own runtime, whose end also ends its players.
fn examine<P: Product>(options: &Options, start: impl AsyncFnOnce(Server) -> Result<P>) -> Result<Results> {
    let mut database = Server::start(Kind::Postgres)?;
    database.restart_with(DATABASE_SETTINGS)?;

    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let measuring = async { measure(options, &start(database).await?).await };
    runtime.block_on(measuring).with_context(|| format!("failed to measure {}", P::NAME))
}

async fn measure<P: Product>(options: &Options, product: &P) -> Result<Results> {
    let duration = Duration::from_secs_f64(options.seconds);
    let population = Population::create(product, options.players as usize).await?;
    let meter = Meter { servers: product.pids()?, database: product.database() };
    meter.database.sql(product::DATABASE, "analyze")?;

    // By default that is 15 s, the interval of Nakama's pings.
    let idle = meter.idle(duration * 3).await?;
    let memory_mib = meter.memory_mib()?;
    let figures =
        json!({ "server_us": idle.server_us, "database_us": idle.database_us, "memory_mib": memory_mib });
    print_idle(P::NAME, &figures, options.json);

    let mut workloads = Vec::new();
    for workload in Workload::selected(&options.workload) {
        let operation = async |serial| population.perform(product, workload, serial).await;
        let outcome = meter.measure(workload.per_second(), duration, operation).await;
        let outcome = outcome.with_context(|| format!("workload {}", workload.name()))?;

        let limits = format!("{} players; {} a second", options.players, workload.per_second());
        let measured = outcome.measured;
        let row = Row {
            bench: BENCH,
            subject: P::NAME,
            workload: &workload.name(),
            measured,
            pinned: false,
            limits: &limits,
        };
        report::row_with(&row, &json!(outcome.cost), options.json);
        workloads.push((workload, outcome));
    }
    Ok(Results { idle, memory_mib, workloads })
}

fn print_idle(subject: &str, figures: &Value, as_json: bool) {
    if !as_json {
        return println!("{BENCH:<10} {subject:<10} each idle second: {figures}");
    }

    let mut row = figures.clone();
    for (key, value) in [("bench", BENCH), ("subject", subject), ("workload", "idle")] {
        row[key] = value.into();
    }
    println!("{row}");
}

fn compare(ours: &Results, theirs: &Results, as_json: bool) {
    let at_most = |workload: &str, figure, measured, target| {
        report::target(BENCH, workload, &Target { figure, least: false, measured, target }, as_json);
    };
    at_most("idle", "cpu_ratio", ours.idle.total_us() / theirs.idle.total_us(), 1.0);
    at_most("idle", "memory_ratio", ours.memory_mib / theirs.memory_mib, 0.6);

    for ((workload, ours), (_, theirs)) in ours.workloads.iter().zip(&theirs.workloads) {
        at_most(&workload.name(), "cpu_ratio", ours.cost.total_us() / theirs.cost.total_us(), 0.7);

        let measured = ours.measured.ops_per_s / theirs.measured.ops_per_s;
        let target = Target { figure: "ratio_ops", least: true, measured, target: workload.rate_ratio_min() };
        report::target(BENCH, &workload.name(), &target, as_json);
    }
}
