//! The time from `kill -9` of a host until each of its players has a new input acknowledged. The baseline has the
//! default leases.

use std::time::Duration;

use anyhow::Result;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::trial::{self, Setup, Trial};
use super::{BENCH, Options};
use crate::load::Measured;
use crate::report;

const WORKLOAD: &str = "recovery";
const BASELINE: &str = "default-leases";
const LOW_LATENCY: &str = "low-latency";
const WATCHED: &str = "exit-watcher";
const MATCHES: u32 = 100;
const RECOVERY_P99_MAX_S: f64 = 3.0;
const WATCHED_P99_MAX_S: f64 = 1.0;
/// A player that has not recovered by then counts with this time, and as an error.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub async fn run(options: &Options) -> Result<()> {
    let setup = Setup::new(options, MATCHES);
    let (watched, watched_lost) = measure(options, WATCHED, setup).await?;

    // As after the loss of a whole machine, only the leases show the death.
    let setup = Setup { has_exit_watcher: false, ..setup };
    let (ours, lost) = measure(options, LOW_LATENCY, Setup { profile: Some(LOW_LATENCY), ..setup }).await?;
    let (baseline, _) = measure(options, BASELINE, setup).await?;

    report::ratio(BENCH, WORKLOAD, BASELINE, &ours, &baseline, options.json);
    options.at_most(WORKLOAD, "recovery_p99_s", ours.p99_us / 1e6, RECOVERY_P99_MAX_S);
    options.at_most(WORKLOAD, "watched_p99_s", watched.p99_us / 1e6, WATCHED_P99_MAX_S);
    options.at_most(WORKLOAD, "lost", (lost + watched_lost) as f64, 0.0);
    Ok(())
}

/// Returns the recovery times with the rate of inputs, and the audit's differences.
async fn measure(options: &Options, subject: &str, setup: Setup) -> Result<(Measured, u64)> {
    let mut trial = Trial::start(options, setup).await?;
    let (mut times, mut orphaned, began) = (Vec::new(), Vec::new(), Instant::now());
    for _ in 0..options.rounds {
        sleep(options.seconds / options.rounds).await;
        let (host, matches) = trial.busiest_host().await?;
        times.extend(kill(&mut trial, host, &matches).await);
        orphaned.push(matches.len());
        // The host restarts only now, so that the others had to detect its death without its successor.
        trial.cluster.providers[host].restart().await?;
        trial::all_available(&trial.cluster.providers).await?;
    }
    let (period, longest) = (began..Instant::now(), times.iter().max().copied().unwrap_or_default());
    let (players, outcome) = (times.len(), trial.finish().await?);
    let measured = Measured { ops_per_s: outcome.inputs(&period)?.ops_per_s, ..outcome.percentiles(times)? };
    let figures = json!({
        "recovery_p99_s": measured.p99_us / 1e6,
        "recovery_max_s": longest.as_secs_f64(),
        "matches_per_kill": orphaned,
        "samples": players,
    });
    outcome.print(options, [WORKLOAD, subject], measured, figures)?;
    Ok((measured, outcome.losses.total()))
}

/// Kills a host, and returns the recovery time of each player of its matches.
async fn kill(trial: &mut Trial, host: usize, matches: &[u64]) -> Vec<Duration> {
    let killed = Instant::now();
    trial.cluster.providers[host].kill();
    // Only a successor can have applied an input that was sent after this.
    let dead = Instant::now();
    let mut times = Vec::new();
    for player in trial.players.all.iter().filter(|player| matches.contains(&player.game.match_id())) {
        times.push(loop {
            let first = player.log.lock().inputs.iter().find(|input| input.start >= dead).cloned();
            match first {
                Some(input) => break input.end - killed,
                None if killed.elapsed() < RECOVERY_TIMEOUT => sleep(POLL_INTERVAL).await,
                None => {
                    player.log.lock().fail("timed out waiting for a recovery");
                    break RECOVERY_TIMEOUT;
                }
            }
        });
    }
    times
}
