//! `bench restart`: a rolling restart of every process of a replicated cluster, while bots transfer coins in the
//! bazaar. The same load without restarts is the baseline.

mod cluster;
mod players;

use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::json;
use servers::{Kind, Server};
use tables::backend::{Database, DatabaseSettings};

use super::report::{self, Row, Target};
use cluster::Cluster;
use players::{Figures, Players};

const BENCH: &str = "restart";
const WORKLOAD: &str = "transfers";
/// The program name that makes this binary a provider.
const PROVIDER: &str = "bazaar-provider";
/// Unmeasured load, which fills the caches.
const WARM_UP: Duration = Duration::from_secs(2);
const LONGEST_WAIT_MAX_MS: f64 = 1_000.0;

/// How to measure.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Connected players.
    #[arg(long, default_value_t = 2_000, value_parser = clap::value_parser!(u32).range(2..=50_000))]
    pub bots: u32,
    /// Transfers per second of all bots together.
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    pub rate: u32,
    /// How often every process is restarted.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..))]
    pub rounds: u32,
    /// Seconds of the baseline without restarts.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..))]
    pub seconds: u32,
    /// The log filter of the nodes, which write to standard error.
    #[arg(long, default_value = "error")]
    pub log: String,
    /// One JSON object a line.
    #[arg(long)]
    pub json: bool,
}

/// Returns whether this process was started as a provider of this benchmark.
pub fn is_provider() -> bool {
    std::env::args_os().next().is_some_and(|name| name == PROVIDER)
}

/// Runs the bazaar with cluster-wide sessions, which its players need to resume.
pub async fn provide() -> Result<()> {
    Ok(linkstead::run(|| bazaar::provider().sessions(|_| Ok(()))).await?)
}

/// Measures and prints; fails if a process does not restart or the audit finds lost coins.
pub async fn run(options: &Options) -> Result<()> {
    node::descriptors::raise();
    let server = Server::start(Kind::Postgres)?;
    let url = server.create("bazaar")?;
    let mut cluster = Cluster::start(&url, &options.log).await?;
    let players = Players::start(&cluster.client_addrs, options.bots, options.rate).await?;
    tokio::time::sleep(WARM_UP).await;
    players.take_figures();
    tokio::time::sleep(Duration::from_secs(options.seconds.into())).await;
    let steady = players.take_figures();
    for round in 1..=options.rounds {
        for name in cluster.restart_order().await? {
            let took = cluster.restart(&name).await?;
            let (failed, longest) = players.take_recent();
            eprintln!(
                "round {round}: {name:<17} restarted in {took:>5.1?}; {failed} failed, longest wait {longest:.0?}"
            );
        }
    }
    let (rolling, wrong_balances) = players.finish().await?;
    cluster.stop_providers().await?;
    let audit = bazaar::audit::audit(&Database::open(&DatabaseSettings::new(&url)).await?).await?;
    let limits = format!(
        "{} resumable bots, {} transfers/s, {} new logins/s, PostgreSQL, 3 service managers, 3 global caches, 2 linkds, \
         3 providers, {}",
        options.bots,
        options.rate,
        players::NEWCOMERS_PER_SECOND,
        cluster::LIMITS
    );
    print_row("no-restarts", &steady, json!({ "restarts": 0 }), &limits, options.json);
    let audit_ok = audit.holds() && wrong_balances == 0;
    let more = json!({
        "restarts": options.rounds as usize * cluster.len(),
        "audit_ok": audit_ok,
        "wrong_balances": wrong_balances,
        "audit": audit,
    });
    print_row("rolling", &rolling, more, &limits, options.json);
    report::ratio(BENCH, WORKLOAD, "no-restarts", &rolling.measured(), &steady.measured(), options.json);
    for (figure, measured, target) in [
        ("failed_requests", rolling.failed_requests as f64, 0.0),
        ("refused_connections", rolling.refused_connections as f64, 0.0),
        ("logins_lost", rolling.logins_lost as f64, 0.0),
        ("longest_wait_ms", rolling.longest_wait_ms(), LONGEST_WAIT_MAX_MS),
    ] {
        report::target(BENCH, WORKLOAD, &Target { figure, least: false, measured, target }, options.json);
    }
    ensure!(
        audit_ok,
        "the audit failed: {audit}; {wrong_balances} balances differ from the acknowledged transfers"
    );
    if !options.json {
        println!("{BENCH:<10} audit: {audit}");
    }
    Ok(())
}

fn print_row(subject: &str, figures: &Figures, more: serde_json::Value, limits: &str, as_json: bool) {
    let row = Row {
        bench: BENCH,
        subject,
        workload: WORKLOAD,
        measured: figures.measured(),
        pinned: false,
        limits,
    };
    let mut counts = json!({
        "failed_requests": figures.failed_requests,
        "refused_connections": figures.refused_connections,
        "logins_lost": figures.logins_lost,
        "longest_wait_ms": figures.longest_wait_ms(),
        "moves": figures.moves,
        "disconnects": figures.disconnects,
        "reports": figures.reports,
        "failures": figures.failures,
    });
    if !as_json {
        report::row(&row, false);
        return println!("{BENCH:<10} {subject:<10} {counts}");
    }
    more.as_object().into_iter().flatten().for_each(|(name, value)| counts[name] = value.clone());
    report::row_with(&row, &counts, true);
}
