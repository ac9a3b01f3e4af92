//! `bench nakama`: the same players and requests against `cards` and against Nakama, one after the other.
//!
//! | module | purpose |
//! |---|---|
//! | `product` | the operations that both servers offer |
//! | `ours`, `theirs` | each server and its client |
//! | `deployment` | the processes of `cards`, as `serve` or as a cluster |
//! | `messages` | the parts of Nakama's API that are used |
//! | `workloads` | the players and their requests |
//! | `meter` | runs a workload, and measures its cost |
//! | `targets` | compares the results with their targets |

pub mod deployment;
mod messages;
pub mod meter;
mod ours;
mod product;
mod targets;
mod theirs;
mod workloads;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::value_parser;
use serde_json::{Value, json};
use servers::{Kind, Server};
use tokio::runtime::Runtime;

use self::deployment::Form;
use self::meter::{Alone, Idle, Meter, Outcome};
pub use self::ours::{PROVIDER, RELAY_PROVIDER, SCRIPT_PROVIDER, provider, relay_provider, script_provider};
use self::product::Product;
use self::targets::Targets;
use self::workloads::{Population, RELAY_PLAYERS, Workload};
use crate::report::{self, Row};

const BENCH: &str = "nakama";
/// PostgreSQL's own defaults, enough connections for Nakama's pool, and a count of statements.
const DATABASE_SETTINGS: &str = "-cshared_buffers=128MB -cmax_wal_size=1GB -cmin_wal_size=80MB -cmax_connections=200 \
     -cshared_preload_libraries=pg_stat_statements";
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
    /// Measured seconds without requests. The default is three times `--seconds`.
    #[arg(long, value_parser = value_parser!(u64).range(1..=300))]
    idle_seconds: Option<u64>,
    /// Only this form of Linkstead.
    #[arg(long)]
    form: Option<Form>,
    /// Only this workload; may be given more than once. `script` runs only if it is named, and so does `relay`, which includes `relay-durable`.
    #[arg(long)]
    workload: Vec<Workload>,
    /// Number of online players.
    #[arg(long, default_value_t = 2_000, value_parser = value_parser!(u32).range(100..=10_000))]
    players: u32,
    /// One JSON object a line.
    #[arg(long)]
    json: bool,
}

impl Options {
    fn has_relay(&self) -> bool {
        self.workload.iter().any(|it| it.is_relay())
    }

    fn has_script(&self) -> bool {
        self.workload.contains(&Workload::Script)
    }
}

/// The results of one product.
struct Results {
    idle: Idle,
    logins: Vec<(Workload, Alone)>,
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

    ensure!(
        !options.has_relay() || options.players as usize >= RELAY_PLAYERS,
        "the workload `relay` needs more players; raise --players to {RELAY_PLAYERS}"
    );
    ensure!(!(options.has_relay() && options.has_script()), "run `relay` and `script` separately");

    let binary = options.binary.as_ref().map(|path| {
        path.canonicalize().with_context(|| format!("failed to find Nakama at {}", path.display()))
    });
    let binary = binary.transpose()?;

    node::descriptors::raise();
    let mut ours = Vec::new();
    for cards in runtime()?.block_on(start_forms(options))? {
        let targets = Targets::of(cards.form, options.json);
        let results = examine(options, async { Ok(cards) })?;
        targets.print_counts(&results);
        ours.push((targets, results));
    }

    if let Some(binary) = binary {
        let starting = theirs::Nakama::start(&binary, start_database()?, options.has_script());
        let theirs = examine(options, starting)?;
        ours.iter().for_each(|(targets, results)| targets.print_ratios(results, &theirs));
    }
    Ok(())
}

fn runtime() -> Result<Runtime> {
    Ok(tokio::runtime::Builder::new_current_thread().enable_all().build()?)
}

/// Starts the forms together, so that they share the wait for the audit.
async fn start_forms(options: &Options) -> Result<Vec<ours::Cards>> {
    let program = if options.has_relay() {
        RELAY_PROVIDER
    } else if options.has_script() {
        SCRIPT_PROVIDER
    } else {
        PROVIDER
    };

    let mut started = Vec::new();
    for form in options.form.map_or(vec![Form::Serve, Form::Cluster], |form| vec![form]) {
        started.push(ours::Cards::start(form, program, start_database()?).await?);
    }

    if options.binary.is_some() {
        ours::wait_for_daily_audit().await;
    }
    Ok(started)
}

fn start_database() -> Result<Server> {
    let mut database = Server::start(Kind::Postgres)?;
    database.restart_with(DATABASE_SETTINGS)?;
    Ok(database)
}

/// Each product has its own runtime, whose end also ends its players.
fn examine<P: Product>(options: &Options, starting: impl Future<Output = Result<P>>) -> Result<Results> {
    runtime()?.block_on(async {
        let product = starting.await?;
        measure(options, &product).await.with_context(|| format!("failed to measure {}", product.name()))
    })
}

async fn measure<P: Product>(options: &Options, product: &P) -> Result<Results> {
    let duration = Duration::from_secs_f64(options.seconds);
    let mut population = Population::create(product, options.players as usize).await?;
    if options.has_relay() {
        population.start_matches(product).await?;
    }

    let meter = Meter { servers: product.pids()?, database: product.database() };
    meter.database.sql(product::DATABASE, "analyze")?;

    // By default that is 15 s, the interval of Nakama's pings.
    let idle = meter.idle(options.idle_seconds.map_or(duration * 3, Duration::from_secs)).await?;
    print_idle(product.name(), &json!(idle), options.json);

    let mut logins = Vec::new();
    let mut workloads = Vec::new();
    for workload in Workload::selected(&options.workload) {
        let operation = async |serial| population.perform(product, workload, serial).await;
        // First, because the logouts of a saturated server continue for a while.
        let mut alone = None;
        if workload.is_login() {
            alone = Some(meter.count_alone(product, &idle, duration, operation).await?);
        }

        let outcome = meter.measure(workload.per_second(), duration, operation).await;
        let outcome = outcome.with_context(|| format!("workload {}", workload.name()))?;

        let mut figures = json!(outcome.cost);
        if let Some(alone) = alone {
            figures["alone"] = json!(alone);
            logins.push((workload, alone));
        }

        let limits = format!("{} players; {} a second", options.players, workload.per_second());
        let measured = outcome.measured;
        let row = Row {
            bench: BENCH,
            subject: product.name(),
            workload: &workload.name(),
            measured,
            pinned: false,
            limits: &limits,
        };
        report::row_with(&row, &figures, options.json);
        workloads.push((workload, outcome));
    }
    Ok(Results { idle, logins, workloads })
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
