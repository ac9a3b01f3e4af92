//! The workloads `move` and `payout`, on the TypeScript template's rules. They run in a cluster inside this process, so
//! their processor time includes the gateway and the clients.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, ensure};
use base::hash::hash32;
use client::arena::MatchClient;
use linkstead::data::Schema;
use linkstead::requests::Rpc;
use linkstead::testing::{Cluster, Player};
use linkstead_kit::Kit;
use linkstead_script::Scripts;
use serde_json::json;

use super::{BENCH, Options};
use crate::process::cpu_time;
use crate::report::{self, Target};

const FILES: [(&str, &str); 6] = [
    ("proto/game.proto", include_str!("../../../crates/cli/template-typescript/proto/game.proto")),
    ("src/duel.ts", include_str!("../../../crates/cli/template-typescript/src/duel.ts")),
    ("src/sacks.ts", include_str!("../../../crates/cli/template-typescript/src/sacks.ts")),
    ("design/assets.csv", "id\ncoins\n"),
    ("design/offers.csv", "id,goods,price\n"),
    ("package.json", r#"{ "dependencies": { "esbuild": "0.28.2", "lodash": "4.17.21", "zod": "4.1.5" } }"#),
];
const INDEX: &str = r#"
import { Empty, type Tx, handler, module } from "linkstead";
import { duels } from "./duel";
import { sacks } from "./sacks";

const winners = Array.from({ length: 1000 }, (_, number) => `winner${number}`);
const edit = (tx: Tx, player: string) => void (sacks.edit(tx, player).nuggets += 1n);
const pay = (tx: Tx, player: string) => tx.kit.wallet.grant(player, "prize", { coins: 1 });

module("Bench", { id: 1 }, {
  duel: handler(Empty, Empty, (tx) => void duels.start(tx, tx.account, { players: [tx.account, `${tx.account}b`] })),
  apart: handler(Empty, Empty, (tx) => void [pay, edit].forEach((step) => tx.each(winners, (player) => step(tx, player)))),
  together: handler(Empty, Empty, (tx) => void tx.each(winners, (player) => (edit(tx, player), pay(tx, player)))),
});
"#;
const PACKAGES: &str =
    "import _ from 'lodash'; import { z } from 'zod'; Object.assign(globalThis, { _, z });";

const DUEL_MODULE: i32 = 2;
const MATCHES: usize = 32;
/// The duel ignores a seat's pulls that come sooner than 150 ms.
const MOVE_INTERVAL: Duration = Duration::from_millis(160);
const PAYOUTS: usize = 10;
const MOVE_MICROS_MAX: f64 = 500.0;
const PACKAGES_RATIO_MAX: f64 = 1.2;
const PAYOUT_RATIO_MAX: f64 = 1.5;

/// Compares a move in the duel without and with two large packages in the bundle.
pub async fn moves(options: &Options) -> Result<()> {
    let dir = install()?;
    let plain = play(options, "linkstead", &start(dir.path(), "").await?).await?;
    let large = play(options, "packages", &start(dir.path(), PACKAGES).await?).await?;

    for target in [
        Target { figure: "cpu_us", least: false, measured: plain, target: MOVE_MICROS_MAX },
        Target {
            figure: "packages_ratio",
            least: false,
            measured: large / plain,
            target: PACKAGES_RATIO_MAX,
        },
    ] {
        report::target(BENCH, "move", &target, options.json);
    }
    Ok(())
}

/// Compares one loop that edits and pays 1,000 players with the same work in two loops.
pub async fn payout(options: &Options) -> Result<()> {
    let dir = install()?;
    let cluster = start(dir.path(), "").await?;
    for number in 0..1_000 {
        log_in(&cluster, &format!("winner{number}")).await?;
    }
    let operator = log_in(&cluster, "operator").await?;
    // It fills the cache.
    request(&operator, "apart").await?;

    let mut costs = Vec::new();
    for member in ["apart", "together"] {
        let mut meter = Meter::start()?;
        for _ in 0..PAYOUTS {
            meter.time(request(&operator, member)).await?;
        }
        costs.push(meter.print(options, "payout", member)?);
    }

    let target =
        Target { figure: "ratio_cpu", least: false, measured: costs[1] / costs[0], target: PAYOUT_RATIO_MAX };
    report::target(BENCH, "payout", &target, options.json);
    Ok(())
}

/// Returns the processor time of one move, in microseconds.
async fn play(options: &Options, subject: &str, cluster: &Cluster) -> Result<f64> {
    let mut seats = Vec::new();
    for number in 0..MATCHES {
        let first = log_in(cluster, &format!("p{number}")).await?;
        let second = log_in(cluster, &format!("p{number}b")).await?;
        request(&first, "duel").await?;
        for player in [first, second] {
            seats.push((MatchClient::join_current(&player, DUEL_MODULE).await?, player));
        }
    }

    let mut rounds = tokio::time::interval(MOVE_INTERVAL);
    let mut meter = Meter::start()?;
    for _ in 0..(options.seconds / MOVE_INTERVAL.as_secs_f64()).ceil() as u32 {
        rounds.tick().await;
        for (seat, _) in &seats {
            let reply = meter.time(async { Ok(seat.input::<()>(&()).await?) }).await?;
            ensure!(reply.outcome.is_ok(), "a move was rejected: {:?}", reply.outcome);
        }
    }
    meter.print(options, "move", subject)
}

/// The latencies of some calls, and this process's processor time before them.
struct Meter(Vec<Duration>, Duration);

impl Meter {
    fn start() -> Result<Self> {
        Ok(Self(Vec::new(), cpu_time(&[std::process::id()])?))
    }

    async fn time<T>(&mut self, call: impl Future<Output = Result<T>>) -> Result<T> {
        let began = Instant::now();
        call.await.inspect(|_| self.0.push(began.elapsed()))
    }

    /// Prints the row, and returns the microseconds of one call.
    fn print(self, options: &Options, workload: &str, subject: &str) -> Result<f64> {
        let Self(times, before) = self;
        let spent = cpu_time(&[std::process::id()])?.saturating_sub(before);
        let cpu_us = (spent.as_micros() as f64 / times.len() as f64).round();

        let measured = report::percentiles(times);
        let limits = "one process, records in memory";
        let row = report::Row { bench: BENCH, subject, workload, measured, pinned: false, limits };
        report::row_with(&row, &json!({ "cpu_us": cpu_us }), options.json);
        Ok(cpu_us)
    }
}

fn install() -> Result<tempfile::TempDir> {
    let dir = tempfile::tempdir()?;
    for (name, text) in FILES {
        let path = dir.path().join(name);
        fs::create_dir_all(path.parent().unwrap_or(dir.path()))?;
        fs::write(path, text)?;
    }

    let mut npm = Command::new("npm");
    npm.args(["install", "--ignore-scripts", "--no-audit", "--no-fund"])
        .current_dir(&dir)
        .stdout(Stdio::null());
    let status = npm.status().context("failed to run npm; install Node.js")?;
    ensure!(status.success(), "failed to install esbuild, lodash and zod: npm ended with {status}");
    Ok(dir)
}

async fn start(project: &Path, imports: &str) -> Result<Cluster> {
    fs::write(project.join("src/index.ts"), format!("{imports}{INDEX}"))?;
    let scripts = Scripts::load(project)?;
    let design = project.join("design");

    let game = move || {
        let game = linkstead::provider("gold").data(&design, Schema::new());
        scripts.add_to(game.with(scripts.add_hooks(Kit::new().economy_from_tables())))
    };
    let cluster =
        Cluster::builder(game).set("game.scripts.fresh_vms", false).set("game.scripts.time_max", "10s");
    cluster.start().await.map_err(|error| anyhow!("{error}"))
}

async fn log_in(cluster: &Cluster, account: &str) -> Result<Player> {
    cluster.player(account).await.map_err(|error| anyhow!("{error}"))
}

async fn request(player: &Player, member: &str) -> Result<()> {
    let rpc = Rpc::<(), ()>::new(1, hash32(&format!("Bench.{member}")), "Bench");
    player.request(rpc, ()).await.with_context(|| format!("failed to call {member}"))
}
