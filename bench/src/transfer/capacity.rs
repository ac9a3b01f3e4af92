//! `bench capacity`: the CPU time and memory of each role, as nodes and sessions are added under a constant load. The
//! baseline is the smallest cluster.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use base::hash;
use client::Client;
use futures_util::{StreamExt, TryStreamExt, stream};
use serde_json::json;

use super::bank::{Bank, Layout, pids};
use super::game::{Ledger, Transfer};
use crate::acquire::resident;
use crate::load::on_schedule;
use crate::process::{self, cpu_time};
use crate::records::Storage;
use crate::report::{self, Row, Target};

const BENCH: &str = "capacity";
/// Each workload with its providers, which is also its linkds, and its sessions.
const WORKLOADS: [(&str, u32, u32); 6] = [
    ("1x1000", 1, 1_000),
    ("2x1000", 2, 1_000),
    ("4x1000", 4, 1_000),
    ("8x1000", 8, 1_000),
    ("1x10000", 1, 10_000),
    ("8x10000", 8, 10_000),
];
/// One request in this many pays another player. The others write only the player's own record.
const TRADE_INTERVAL: u64 = 10;
const LOGINS_MAX: usize = 64;
const IDLE: Duration = Duration::from_secs(1);
const ROLES: [&str; 4] = ["linkd", "provider", "services", "database"];

/// How to measure.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Measured seconds per workload.
    #[arg(long, default_value_t = 4.0)]
    seconds: f64,
    /// Only this workload, as providers and linkds x sessions; may be given more than once.
    #[arg(long, value_parser = WORKLOADS.map(|(name, ..)| name))]
    workload: Vec<String>,
    /// Requests per second of all sessions together.
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    rate: u32,
    /// One JSON object a line.
    #[arg(long)]
    json: bool,
}

pub async fn run(options: &Options) -> Result<()> {
    for (workload, nodes, sessions) in WORKLOADS {
        if options.workload.is_empty() || options.workload.iter().any(|name| name == workload) {
            measure(workload, nodes, sessions, options)
                .await
                .with_context(|| format!("workload {workload}"))?;
        }
    }
    Ok(())
}

async fn measure(workload: &str, nodes: u32, sessions: u32, options: &Options) -> Result<()> {
    let layout = Layout {
        storage: Storage::Postgres,
        providers: nodes,
        linkds: nodes,
        accounts: sessions,
        settings: "",
    };
    let bank = Bank::start(&layout).await?;
    bank.open_accounts().await?;
    let players = Arc::new(log_in(&bank, sessions).await?);
    let database = bank
        .cluster
        .database
        .as_ref()
        .and_then(servers::Server::pid)
        .context("the database is not running")?;
    let cluster = &bank.cluster;
    let roles = [
        pids(&bank.linkds)?,
        pids(&cluster.providers)?,
        pids(&cluster.services)?,
        process::family(database)?,
    ];
    let cpu = || roles.iter().map(|pids| cpu_time(pids)).collect::<Result<Vec<_>>>();
    let before = cpu()?;
    tokio::time::sleep(IDLE).await;
    let idle = cpu()?;
    let count = ((f64::from(options.rate) * options.seconds) as u32).max(1);
    let measured = on_schedule(options.rate, count, |number| play(players.clone(), number)).await;
    let after = cpu()?;
    let mut figures = json!({ "nodes": nodes, "sessions": sessions });
    for (at, role) in ROLES.into_iter().enumerate() {
        let (idle, busy) = (idle[at].saturating_sub(before[at]), after[at].saturating_sub(idle[at]));
        figures[format!("{role}_cpu_us")] = (busy / count).as_micros().try_into().unwrap_or(u64::MAX).into();
        figures[format!("{role}_idle_percent")] = ((idle.div_duration_f64(IDLE) * 1e3).round() / 10.0).into();
    }
    // The database's processes share their memory, so a sum would be wrong.
    for (role, pids) in ROLES.into_iter().zip(&roles[..3]) {
        figures[format!("{role}_mib")] =
            (pids.iter().copied().map(resident).sum::<Result<u64>>()? >> 20).into();
    }
    bank.audit(u64::from(sessions + count) - measured.errors, measured.errors).await?;
    let limits =
        format!("{} durable requests a second, 1 in {TRADE_INTERVAL} between two players", options.rate);
    let row = Row { bench: BENCH, subject: "linkstead", workload, measured, pinned: false, limits: &limits };
    report::row_with(&row, &figures, options.json);
    let cpu_us = |role| figures[format!("{role}_cpu_us")].as_f64().unwrap_or(f64::NAN);
    for (figure, measured, target) in
        [("provider_cpu_us", cpu_us("provider"), 200.0), ("cpu_us", ROLES.map(cpu_us).iter().sum(), 700.0)]
    {
        report::target(BENCH, workload, &Target { figure, least: false, measured, target }, options.json);
    }
    Ok(())
}

/// Logs the players in. Each one's first request brings its record to its provider.
async fn log_in(bank: &Bank, sessions: u32) -> Result<Vec<Client>> {
    let log_in = |player: u32| async move {
        let addr = &bank.addrs[player as usize % bank.addrs.len()];
        let client =
            Client::connect(client::Options::new(addr, format!("player-{player}")).without_reconnect())
                .await?;
        client.request(Ledger::TRANSFER, Transfer { from: player, to: player, request: 0 }).await?;
        anyhow::Ok(client)
    };
    stream::iter(0..sessions).map(log_in).buffered(LOGINS_MAX).try_collect().await.context("failed to log in")
}

/// Sends the request of this number from a random player. Returns whether it succeeded.
async fn play(players: Arc<Vec<Client>>, number: u64) -> bool {
    let pick = |seed: u64| (hash::mix(seed) % players.len() as u64) as u32;
    let from = pick(2 * number);
    let to = if number.is_multiple_of(TRADE_INTERVAL) { pick(2 * number + 1) } else { from };
    players[from as usize].request(Ledger::TRANSFER, Transfer { from, to, request: 0 }).await.is_ok()
}
