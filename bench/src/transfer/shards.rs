//! The division of work between the shards of a MongoDB cluster.

use anyhow::{Context, Result};
use serde_json::Value;
use servers::Server;
use servers::mongodb::Member;

/// The unit of `/proc/PID/stat` on Linux.
const TICK_US: u64 = 10_000;

/// A shard's totals since its start.
pub struct Work {
    /// Those of records, fences and log entries.
    updates: u64,
    cpu_us: u64,
}

/// Returns nothing for another database.
pub fn sample(server: Option<&Server>) -> Result<Vec<Work>> {
    let cluster = server.and_then(|server| server.mongodb.as_ref());
    cluster.iter().flat_map(|cluster| cluster.shards.iter().flatten()).map(work).collect()
}

fn work(shard: &Member) -> Result<Work> {
    let status = shard.command("admin", r#"{"serverStatus": 1}"#)?;
    // Unlike the threads' own figures, it includes those that have ended.
    let stat = std::fs::read_to_string(format!("/proc/{}/stat", shard.pid().context("a shard has exited")?))?;
    let ticks: Result<u64, _> = stat.split(' ').skip(13).take(2).map(str::parse::<u64>).sum();
    let updates = status["opcounters"]["update"].as_u64().context("a shard has no count of updates")?;
    Ok(Work { updates, cpu_us: ticks? * TICK_US })
}

/// Adds the busiest shard's CPU time per transfer, and its updates as a multiple of an even share.
pub fn add_figures(figures: &mut Value, before: &[Work], after: &[Work], transfers: u64) {
    let pairs = || before.iter().zip(after);
    let updates = || pairs().map(|(before, after)| after.updates - before.updates);
    let cpu_us = pairs().map(|(before, after)| after.cpu_us - before.cpu_us).max();
    if let Some((most, cpu_us)) = updates().max().zip(cpu_us) {
        figures["shard_share"] = (most as f64 * after.len() as f64 / updates().sum::<u64>() as f64).into();
        figures["shard_cpu_us"] = (cpu_us / transfers.max(1)).into();
    }
}
