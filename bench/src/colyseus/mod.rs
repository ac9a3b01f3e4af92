//! `bench colyseus`: the same real-time room on Linkstead, on Colyseus and on a bare server, one after the other.
//! `bench fanout` compares the broadcast of messages.
//!
//! | module | purpose |
//! |---|---|
//! | `game`, `floor` | the room on Linkstead, and the bare server |
//! | `socket`, `connection` | a player's WebSocket, and its protocol for each server |
//! | `player` | sends inputs, and validates states |
//! | `trial` | fills the rooms of a server, and measures its costs |

mod connection;
pub mod floor;
pub mod game;
mod player;
mod socket;
mod trial;

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result};
use clap::{ValueEnum, value_parser};
use linkstead::arena::Match;
use serde_json::json;
use servers::{Kind, Server};

use self::connection::Connection;
use self::game::{Pitch, SEATS};
use self::trial::{Figures, Trial};
use crate::nakama::deployment::{Deployment, Form};
use crate::process::{self, free_addr};
use crate::report::{self, Row, Target};
use crate::sessions::colyseus;

const BENCH: &str = "colyseus";
/// PostgreSQL's own defaults.
const DATABASE_SETTINGS: &str = "-cshared_buffers=128MB -cmax_wal_size=1GB -cmin_wal_size=80MB";
/// PostgreSQL waits 30 ms before each flush of its log.
const SLOW_COMMITS: &str = "-ccommit_delay=30000 -ccommit_siblings=0";
const LINKSTEAD_JOINS_MAX: usize = 40;
/// The floor's sizes in a run without `every-tick`, which are about Linkstead's.
const STATE_BYTES: f64 = 100.0;
const INPUT_BYTES: f64 = 30.0;

const EVERY_TICK_CPU_RATIO_MAX: f64 = 1.0;
const BOUNDED_LOSS_CPU_RATIO_MAX: f64 = 0.8;
const SCRIPT_CPU_RATIO_MAX: f64 = 1.0;
const SCRIPT_MEMORY_RATIO_MAX: f64 = 1.1;
const WAKE_UPS_MAX: f64 = 0.25;
const COMMITS_PER_S_MAX: f64 = 25.0;
const SLOW_MEAN_RATIO_MAX: f64 = 1.1;

/// How to measure.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Only this product; may be given more than once.
    #[arg(long)]
    workload: Vec<Product>,
    /// Rooms of 10 players.
    #[arg(long, default_value_t = 60, value_parser = value_parser!(u32).range(1..=250))]
    matches: u32,
    /// Measured seconds per product, 0.1 to 300.
    #[arg(long, default_value = "10", value_parser = crate::matches::seconds)]
    seconds: Duration,
    /// One JSON object a line.
    #[arg(long)]
    json: bool,
}

impl Options {
    fn players(&self) -> u32 {
        self.matches * SEATS
    }
}

/// They run in this order: a missing Node.js fails the run at once, and the floor takes Linkstead's sizes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
enum Product {
    /// Colyseus with its `ws` transport, which npm installs in a temporary directory. It needs Node.js 26.
    Colyseus,
    /// Linkstead with its default, a commit before each state.
    EveryTick,
    /// Linkstead with `provider.matches.commit = "every_n"`.
    BoundedLoss,
    /// The same with commits that take 30 ms.
    BoundedLossSlow,
    /// The rules as a script, with `commit: "every_n"`.
    Script,
    /// The same with 50 shots in its state.
    ScriptShots,
    /// A server that only moves as many packets of the same size.
    Floor,
}

impl Product {
    fn name(self) -> String {
        self.to_possible_value().expect("no variant is skipped").get_name().to_owned()
    }
}

type Results = BTreeMap<Product, Figures>;

/// Measures and prints; fails if a state is wrong or missing.
pub fn run(options: &Options) -> Result<()> {
    node::descriptors::raise();
    let limits = format!("{} rooms of {SEATS} WebSocket players at {} Hz", options.matches, Pitch::TICK_RATE);
    let is_chosen = |product: &&Product| options.workload.is_empty() || options.workload.contains(product);

    let mut results = Results::new();
    for &product in Product::value_variants().iter().filter(is_chosen) {
        // The players share the worker, so the blocking calls of a measurement do not delay them, and no state
        // arrives between a player's reads of its `MatchClient`.
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let subject = &product.name();
        let figures = runtime.block_on(measure(options, product, &results));
        let figures = figures.with_context(|| format!("failed to measure {subject}"))?;

        let measured = figures.measured;
        let row = Row { bench: BENCH, subject, workload: "room", measured, pinned: false, limits: &limits };
        report::row_with(&row, &json!(figures), options.json);
        results.insert(product, figures);
    }

    print_targets(&results, options.json);
    Ok(())
}

async fn measure(options: &Options, product: Product, results: &Results) -> Result<Figures> {
    match product {
        Product::Colyseus => measure_colyseus(options).await,
        Product::EveryTick => measure_linkstead(options, game::PROVIDER, "every_tick", "").await,
        Product::BoundedLoss => measure_linkstead(options, game::PROVIDER, "every_n", "").await,
        Product::BoundedLossSlow => measure_linkstead(options, game::PROVIDER, "every_n", SLOW_COMMITS).await,
        Product::Script => measure_linkstead(options, game::SCRIPT_PROVIDER, "every_n", "").await,
        Product::ScriptShots => measure_linkstead(options, game::SHOTS_PROVIDER, "every_n", "").await,
        Product::Floor => measure_floor(options, results.get(&Product::EveryTick)).await,
    }
}

async fn measure_colyseus(options: &Options) -> Result<Figures> {
    let (server, _dir) = colyseus::start()?;
    let trial = Trial { options, servers: vec![server.pid()], database: None, joins_max: 1 };
    trial.run(async |player, tally| Connection::colyseus(&server.addr, player, tally).await).await
}

async fn measure_linkstead(
    options: &Options,
    program: &'static str,
    commit: &str,
    database_settings: &str,
) -> Result<Figures> {
    let mut database = Server::start(Kind::Postgres)?;
    database.restart_with(&format!("{DATABASE_SETTINGS} {database_settings}"))?;

    let addr = free_addr()?;
    let mut settings = format!("linkd.ws_listen={addr} provider.matches.commit={commit}");
    let design = tempfile::tempdir()?;
    if program != game::PROVIDER {
        settings += &format!(" game.data.path={}", design.path().display());
    }
    let serve = Deployment::start(Form::Serve, program, database, &free_addr()?, &settings).await?;

    let database = Some(serve.database());
    let trial = Trial { options, servers: serve.pids()?, database, joins_max: LINKSTEAD_JOINS_MAX };
    trial.run(async |player, tally| Connection::linkstead(&addr, player, tally).await).await
}

async fn measure_floor(options: &Options, ours: Option<&Figures>) -> Result<Figures> {
    let state_bytes = ours.map_or(STATE_BYTES, |it| it.bytes).round().to_string();
    let input_bytes = ours.map_or(INPUT_BYTES, |it| it.bytes_per_input).round() as usize;
    let arguments = ["bench-part", "floor", &options.players().to_string(), &state_bytes];
    let server = process::start(process::ourselves(&arguments, false)?)?;

    let trial = Trial { options, servers: vec![server.pid()], database: None, joins_max: 1 };
    trial.run(async |_, tally| Connection::floor(&server.addr, input_bytes, tally).await).await
}

/// Prints the targets whose products have run.
fn print_targets(results: &Results, as_json: bool) {
    let at_most = |product: Product, figure, measured, target| {
        report::target(BENCH, &product.name(), &Target { figure, least: false, measured, target }, as_json);
    };

    for (product, cpu_ratio_max) in [
        (Product::EveryTick, EVERY_TICK_CPU_RATIO_MAX),
        (Product::BoundedLoss, BOUNDED_LOSS_CPU_RATIO_MAX),
        (Product::Script, SCRIPT_CPU_RATIO_MAX),
    ] {
        let Some(ours) = results.get(&product) else { continue };
        if let Some(theirs) = results.get(&Product::Colyseus) {
            at_most(product, "cpu_ratio", ours.cpu_us / theirs.cpu_us, cpu_ratio_max);
        }
        at_most(product, "wake_ups", ours.wake_ups, WAKE_UPS_MAX);
        at_most(product, "commits_per_s", ours.commits_per_s, COMMITS_PER_S_MAX);
    }

    if let Some(script) = results.get(&Product::Script) {
        at_most(
            Product::Script,
            "memory_ratio",
            script.final_mib / script.early_mib,
            SCRIPT_MEMORY_RATIO_MAX,
        );
    }
    if let Some(fast) = results.get(&Product::BoundedLoss)
        && let Some(slow) = results.get(&Product::BoundedLossSlow)
    {
        at_most(Product::BoundedLossSlow, "mean_ratio", slow.mean_us / fast.mean_us, SLOW_MEAN_RATIO_MAX);
    }
}
