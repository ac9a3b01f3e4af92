//! `bench presence`: a provider's memory per online player. The baseline is the same game without sessions.

use std::time::Duration;

use anyhow::Result;
use clap::Args;
use serde_json::json;

use super::cluster::{self, LINKD};
use super::game;
use crate::acquire::resident;
use crate::process;
use crate::report::{self, Target};

const BENCH: &str = "presence";
const WORKLOAD: &str = "online";
/// Players that log in before the first reading, to exclude one-time allocations.
const WARM_UP: u32 = 500;
/// Time for the allocator to return freed memory.
const SETTLE: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Args)]
pub struct Options {
    /// Online players.
    #[arg(long, default_value_t = 15_000, value_parser = clap::value_parser!(u32).range(1..=40_000))]
    count: u32,
    /// One JSON object a line.
    #[arg(long)]
    json: bool,
}

pub async fn run(options: &Options) -> Result<()> {
    let mut costs = Vec::new();
    for (subject, program) in [("sessions", game::WITH_SESSIONS), ("no-sessions", game::WITHOUT_SESSIONS)] {
        let bytes = bytes_per_player(program, options.count).await?;
        if options.json {
            let row = json!({
                "bench": BENCH, "subject": subject, "workload": WORKLOAD, "count": options.count,
                "bytes_per_player": bytes,
            });
            println!("{row}");
        } else {
            println!("{BENCH:<10} {subject:<12} {} players: {bytes:.0} bytes each", options.count);
        }
        costs.push(bytes);
    }
    let target =
        Target { figure: "presence_bytes", least: false, measured: costs[0] - costs[1], target: 1_024.0 };
    report::target(BENCH, WORKLOAD, &target, options.json);
    Ok(())
}

async fn bytes_per_player(program: &'static str, count: u32) -> Result<f64> {
    let (mut cluster, addr) = (cluster::start(program, 1).await?, process::free_addr()?);
    let _linkd = cluster.linkd("linkd-1", &addr, LINKD).await?;
    let (mut online, mut readings) = (Vec::new(), Vec::new());
    for players in [0..WARM_UP, WARM_UP..WARM_UP + count] {
        online.push(cluster::log_in(&addr, players).await?);
        tokio::time::sleep(SETTLE).await;
        readings.push(resident(cluster.providers[0].pid()?)?);
    }
    Ok(readings[1].saturating_sub(readings[0]) as f64 / f64::from(count))
}
