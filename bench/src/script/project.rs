//! The workloads `move`, `payout` and `calls`, on the TypeScript template's rules. They run in a cluster inside this process, so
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

use super::prizes::Prizes;
use super::{BENCH, Options};
use crate::process::cpu_time;
use crate::report::{self, Target};

const FILES: [(&str, &str); 7] = [
    ("proto/blob.proto", "syntax = \"proto3\"; message Blob { string text = 1; bytes data = 2; }"),
    ("proto/game.proto", include_str!("../../../crates/cli/template-typescript/proto/game.proto")),
    ("src/duel.ts", include_str!("../../../crates/cli/template-typescript/src/duel.ts")),
    ("src/sacks.ts", include_str!("../../../crates/cli/template-typescript/src/sacks.ts")),
    ("design/assets.csv", "id\ncoins\n"),
    ("design/offers.csv", "id,goods,price\n"),
    ("package.json", r#"{ "dependencies": { "esbuild": "0.28.2", "lodash": "4.17.21", "zod": "4.1.5" } }"#),
];
const INDEX: &str = r#"
import { Empty, type Tx, action, handler, module } from "linkstead";
import { Blob } from "../generated/messages";
import { duels } from "./duel";
import { sacks } from "./sacks";

const winners = Array.from({ length: 1000 }, (_, number) => `winner${number}`);
const edit = (tx: Tx, player: string) => void (sacks.edit(tx, player).nuggets += 1n);
const pay = (tx: Tx, player: string) => tx.kit.wallet.grant(player, "prize", { coins: 1 });

module("Bench", { id: 1 }, {
  duel: handler(Empty, Empty, (tx) => {
    const players = [tx.account, `${tx.account}b`];
    for (const player of players) edit(tx, player);
    duels.start(tx, tx.account, { players });
  }),
  together: handler(Empty, Empty, (tx) => void tx.each(winners, (player) => (edit(tx, player), pay(tx, player)))),
  text: handler(Blob, Blob, (_tx, { text }) => ({ text })),
  bytes: handler(Blob, Blob, (_tx, { data }) => ({ data })),
  returns: action(Empty, Empty, async () => {}),
  throws: action(Empty, Empty, async () => { throw new Error("a mistake"); }),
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
const PAYOUT_RATIO_MAX: f64 = 2.0;
const CALLS: usize = 2_000;
const BLOB_BYTES: usize = 32 * 1024;
const BYTES_RATIO_MAX: f64 = 1.0;
const THROW_RATIO_MAX: f64 = 1.5;

#[derive(Clone, PartialEq, prost::Message)]
struct Blob {
    #[prost(string, tag = "1")]
    text: String,
    #[prost(bytes = "vec", tag = "2")]
    data: Vec<u8>,
}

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

/// Compares a loop that edits and pays 1,000 players with the same in Rust.
pub async fn payout(options: &Options) -> Result<()> {
    let dir = install()?;
    let cluster = start(dir.path(), "").await?;
    for number in 0..1_000 {
        log_in(&cluster, &format!("winner{number}")).await?;
    }
    let operator = log_in(&cluster, "operator").await?;
    // It fills the cache.
    request(&operator, "together").await?;
    operator.request(Prizes::PAY, ()).await?;

    let mut meter = Meter::start()?;
    for _ in 0..PAYOUTS {
        meter.time(async { Ok(operator.request(Prizes::PAY, ()).await?) }).await?;
    }
    let rust = meter.print(options, "payout", "rust")?;

    let mut meter = Meter::start()?;
    for _ in 0..PAYOUTS {
        meter.time(request(&operator, "together")).await?;
    }
    let script = meter.print(options, "payout", "linkstead")?;

    let target =
        Target { figure: "ratio_cpu", least: false, measured: script / rust, target: PAYOUT_RATIO_MAX };
    report::target(BENCH, "payout", &target, options.json);
    Ok(())
}

/// Compares bytes with a text in a request and its reply, and an action that throws with one that returns.
pub async fn calls(options: &Options) -> Result<()> {
    let dir = install()?;
    let cluster = start(dir.path(), "").await?;
    let player = log_in(&cluster, "caller").await?;

    let measure = async |member: &str, blob: Blob| {
        let rpc = Rpc::<Blob, Blob>::new(1, hash32(&format!("Bench.{member}")), "Bench");
        let mut meter = Meter::start()?;
        for _ in 0..CALLS {
            let reply = meter.time(async { Ok(player.request(rpc, blob.clone()).await) }).await?;
            let is_thrown =
                reply.as_ref().is_err_and(|error| error.code() == Some(&linkstead::code::EXCEPTION));
            ensure!(
                if member == "throws" { is_thrown } else { reply.as_ref().is_ok_and(|it| *it == blob) },
                "{member} has a wrong reply: {:?}",
                reply.err()
            );
        }
        meter.print(options, "calls", member)
    };

    let text = measure("text", Blob { text: "a".repeat(BLOB_BYTES), data: Vec::new() }).await?;
    let bytes = measure("bytes", Blob { text: String::new(), data: vec![7; BLOB_BYTES] }).await?;
    let returns = measure("returns", Blob::default()).await?;
    let throws = measure("throws", Blob::default()).await?;

    for target in [
        Target { figure: "bytes_ratio", least: false, measured: bytes / text, target: BYTES_RATIO_MAX },
        Target { figure: "throw_ratio", least: false, measured: throws / returns, target: THROW_RATIO_MAX },
    ] {
        report::target(BENCH, "calls", &target, options.json);
    }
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
        let game = linkstead::provider("gold").data(&design, Schema::new()).module(Prizes::open);
        scripts.add_to(game.with(scripts.add_hooks(Kit::new().economy_from_tables())))
    };
    let cluster = Cluster::builder(game)
        .set("game.scripts.fresh_vms", false)
        .set("game.scripts.time_max", "10s")
        // One player sends all requests of `calls`.
        .set("linkd.frames_burst", 1_000_000)
        .set("linkd.bytes_burst", "1GiB");
    cluster.start().await.map_err(|error| anyhow!("{error}"))
}

async fn log_in(cluster: &Cluster, account: &str) -> Result<Player> {
    cluster.player(account).await.map_err(|error| anyhow!("{error}"))
}

async fn request(player: &Player, member: &str) -> Result<()> {
    let rpc = Rpc::<(), ()>::new(1, hash32(&format!("Bench.{member}")), "Bench");
    player.request(rpc, ()).await.with_context(|| format!("failed to call {member}"))
}
