//! The workloads that disturb an index build or a migration under load. They have no targets, and fail unless the
//! data is right in the end.

use anyhow::{Result, ensure};
use base::hash;
use serde_json::json;

use super::Options;
use super::deployment::Deployment;
use super::game::{INDEXED, MIGRATING, PROVIDER};
use super::jobs::{self, Job};
use super::offers::{self, Offers, Write};
use crate::live::Live;

const RECORDS_MAX: u32 = 20_000;
const SESSIONS: usize = 8;
const PER_SECOND: u32 = 100;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Scenario {
    KillDuringBuild,
    KillDuringMigration,
    RollingUpgrade,
}

pub async fn run(options: &Options, workload: &str, scenario: Scenario) -> Result<()> {
    let count = options.count.min(RECORDS_MAX);
    let program = if scenario == Scenario::KillDuringMigration { MIGRATING } else { INDEXED };
    let mut deployment = Deployment::start(PROVIDER, jobs::QUICK_STOP).await?;
    let clients = deployment.clients(SESSIONS).await?;
    offers::create(&clients[..2], count, false).await?;
    let write = |session: u32, turn: u32| {
        let random = hash::mix(u64::from(session) << 32 | u64::from(turn));
        Write { is_baseline: false, key: (random % u64::from(count)) as u32, price: Some(random >> 32) }
    };
    let upgrading = async {
        jobs::upgrade(&mut deployment, 0, program).await?;
        jobs::until(&deployment, "the job waits for the old provider", |jobs| jobs[0].is_blocked).await?;
        jobs::upgrade(&mut deployment, 1, program).await
    };
    let live = Live { clients: &clients, per_second: PER_SECOND, rpc: Offers::WRITE, message: &write };
    let (upgrade, acknowledged_before, ()) = live.during(upgrading).await?;

    let clients = deployment.spread(clients).await?;
    let running = async {
        let killed_at = match scenario {
            Scenario::RollingUpgrade => Vec::new(),
            _ => kill_twice(&mut deployment, count.into()).await?,
        };
        jobs::until(&deployment, "the job has ended", |jobs| jobs.iter().all(|job| job.is_done)).await?;
        Ok(killed_at)
    };
    let live = Live { clients: &clients, per_second: PER_SECOND, rpc: Offers::WRITE, message: &write };
    let (mut measured, acknowledged_since, killed_at) = live.during(running).await?;
    measured.errors += upgrade.errors;
    let acknowledged = acknowledged_before + acknowledged_since;

    let totals = offers::totals(&clients[0], count).await?;
    // A write that failed may have committed.
    let possible = acknowledged..=acknowledged + measured.errors;
    ensure!(possible.contains(&totals.writes), "{} writes are stored, not {possible:?}", totals.writes);
    if program == MIGRATING {
        ensure!(
            totals.migrated_once == count,
            "only {} records were migrated exactly once",
            totals.migrated_once
        );
    } else {
        jobs::check_index(&deployment, count).await?;
    }
    let limits = format!("{count} records, {PER_SECOND} live writes a second on 2 providers");
    options.print_figures(
        workload,
        measured,
        &limits,
        &json!({ "writes": totals.writes, "killed_at": killed_at }),
    );
    Ok(())
}

/// Kills the provider that runs the job and restarts it at once. Then kills it again, and restarts it only when the
/// other one has finished the job. Returns the visited records at each kill.
async fn kill_twice(deployment: &mut Deployment, count: u64) -> Result<Vec<u64>> {
    let (first, first_at) = kill_runner(deployment, count / 20).await?;
    deployment.cluster.providers[first].restart().await?;
    let jobs =
        jobs::until(deployment, "the provider has found the job", |jobs| jobs[first].records > 0).await?;
    ensure!(jobs[first].records >= first_at, "the job went back from {first_at} to {}", jobs[first].records);

    let (second, second_at) = kill_runner(deployment, jobs[first].records).await?;
    jobs::until(deployment, "the other provider has ended the job", |jobs| jobs[1 - second].is_done).await?;
    deployment.cluster.providers[second].restart().await?;
    ensure!(second_at < count, "the job ended before the second kill; raise --count");
    Ok(vec![first_at, second_at])
}

/// Waits for more than `records` visits, and kills the provider that is ahead. Returns its position and its visits.
async fn kill_runner(deployment: &mut Deployment, records: u64) -> Result<(usize, u64)> {
    let is_ahead = |job: &Job| job.records > records || job.is_done;
    let jobs = jobs::until(deployment, "the job makes progress", |jobs| jobs.iter().any(is_ahead)).await?;
    let runner = usize::from(jobs[1].records > jobs[0].records);
    ensure!(jobs.iter().all(|job| !job.is_done), "the job ended before the kill; raise --count");
    deployment.cluster.providers[runner].kill();
    Ok((runner, jobs[runner].records))
}
