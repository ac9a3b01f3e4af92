//! The workload `sleeping`: the idle cost of unloaded zones, and the time to wake one.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures_util::future::try_join_all;
use futures_util::{StreamExt, TryStreamExt, stream};
use linkstead::arena::Match;
use serde_json::json;
use tokio::time::{Instant, sleep, sleep_until};

use super::game::{Land20, Post};
use super::{describe, enter, print, rated, size, start};
use crate::cluster::POLL;
use crate::load::Measured;
use crate::matches::Options;
use crate::matches::genres::Site;
use crate::matches::players::request;
use crate::process;

/// The zones that one transaction creates, and the number of such batches that start at once.
const BATCH: u32 = 25;
const BATCHES: usize = 12;
const WAKES_PER_S: u32 = 50;
/// The table in which a host renews its lease, with or without zones.
const HEARTBEATS: u32 = 0xF000_0050;
/// The table with one record for each sleeping zone.
const UNLOADED: u32 = 0xF000_0055;

/// The cost of a period without requests.
struct Idle {
    /// The stored records that were inserted or changed.
    writes: u64,
    /// The share of one core that the host, the services and the database use.
    cpu_percent: f64,
}

/// The baseline is the same cluster before it has a zone.
pub async fn run(options: &Options) -> Result<()> {
    let zones = size(options, options.sizes.zones, 100_000);
    let site = start(options, 1, "").await?;
    let empty = idle(&site, options.seconds).await?;

    let began = Instant::now();
    create(&site, zones).await?;
    let creation = began.elapsed();
    let asleep = idle(&site, options.seconds).await?;

    let measured = wake(&site, zones, options.seconds).await?;
    let figures = json!({
        "zones": zones,
        "creation_s": creation.as_secs(),
        "idle_writes": asleep.writes,
        "idle_cpu_percent": asleep.cpu_percent,
        "empty_cpu_percent": empty.cpu_percent,
    });
    print(options, "sleeping", "linkstead", measured, &figures);
    options.at_most("sleeping", "idle_writes", asleep.writes as f64, 0.0);
    options.at_most("sleeping", "added_cpu_percent", asleep.cpu_percent - empty.cpu_percent, 1.0);
    options.at_most("sleeping", "wake_p99_ms", measured.p99_us / 1e3, 100.0);
    Ok(())
}

async fn idle(site: &Site, length: Duration) -> Result<Idle> {
    let database = site.cluster.database.as_ref().context("the cluster has no database")?;
    // The database would otherwise clean up after the creation during the period.
    database.sql("game", "vacuum analyze")?;
    database.sql("game", "checkpoint")?;
    let transaction = database.sql("game", "select txid_current()")?;

    let mut pids = process::family(database.pid().context("the database has stopped")?)?;
    for node in site.cluster.providers.iter().chain(&site.cluster.services) {
        pids.push(node.pid()?);
    }
    // Each is read alone, so that a process that ends takes nothing from the sum of the others.
    let times = || Vec::from_iter(pids.iter().map(|pid| process::cpu_time(&[*pid]).unwrap_or_default()));
    let before = times();
    sleep(length).await;
    let cpu: Duration = times().iter().zip(before).map(|(after, before)| after.saturating_sub(before)).sum();

    let query = format!(
        "select count(*) from linkstead_record where xmin::text::bigint > {} and tbl <> {HEARTBEATS}",
        transaction.trim()
    );
    let writes = database.sql("game", &query)?.trim().parse()?;
    Ok(Idle { writes, cpu_percent: 100.0 * cpu.div_duration_f64(length) })
}

/// Creates the zones by messages, and waits until all of them sleep.
async fn create(site: &Site, zones: u32) -> Result<()> {
    let client = site.connect("builder").await?;
    let batch = async |first: u32| {
        let names: Vec<_> = (first..zones.min(first + BATCH)).map(house).collect();
        request(&client, Post::NOTIFY, names.join(" ")).await?;

        let has_started = async || {
            let last = describe(site, &names[names.len() - 1]).await;
            last.is_ok_and(|zone| zone["state"] == "running" || zone["state"] == "sleeping")
        };
        POLL.try_until("a new zone starts", has_started).await
    };
    stream::iter((0..zones).step_by(BATCH as usize))
        .map(batch)
        .buffer_unordered(BATCHES)
        .try_collect::<()>()
        .await?;

    let database = site.cluster.database.as_ref().context("the cluster has no database")?;
    let query = format!("select count(*) from linkstead_record where tbl = {UNLOADED}");
    POLL.try_until("all zones sleep", async || {
        ensure!(site.status(0, false).await?["matches"] == 0, "some are loaded");
        let count: u32 = database.sql("game", &query)?.trim().parse()?;
        ensure!(count == zones, "{count} are stored");
        anyhow::Ok(())
    })
    .await
}

/// Enters sleeping zones at a fixed rate, and times each entry from when it was due until its first state.
async fn wake(site: &Site, zones: u32, length: Duration) -> Result<Measured> {
    let count = zones.min((length * WAKES_PER_S).as_secs() as u32);
    let mut guests = Vec::new();
    for number in 0..count {
        let zone = house(number * (zones / count));
        guests.push((site.connect(&number.to_string()).await?, zone));
    }

    let start = Instant::now();
    let visits = (0..).zip(guests).map(|(number, (client, zone))| async move {
        let due = start + Duration::from_secs(number) / WAKES_PER_S;
        sleep_until(due).await;
        let player = enter(&client, Land20::MODULE, &zone).await?;
        let time = due.elapsed();
        player.leave().await?;
        anyhow::Ok(time)
    });
    Ok(rated(try_join_all(visits).await?, start.elapsed()))
}

fn house(number: u32) -> String {
    format!("house:{number}")
}
