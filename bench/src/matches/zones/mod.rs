//! The workloads with zones, all on PostgreSQL: `crossing`, `entries`, `sleeping` and `walking`.

pub mod game;
pub(super) mod sleeping;

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::{Args, value_parser};
use client::Client;
use client::arena::{MatchClient, ZoneClient};
use futures_util::future::try_join_all;
use futures_util::{StreamExt, TryStreamExt, stream};
use linkstead::arena::Match;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep_until, timeout};

use self::game::{CROSS, Land10, Land20, PROVIDER};
use super::genres::Site;
use super::trial::{hosts, operate};
use super::{BENCH, Options};
use crate::acquire::resident;
use crate::cluster::POLL;
use crate::load::Measured;
use crate::report::{self, Row};

/// Concurrent logins and entries of the set-up.
const CONCURRENT: usize = 100;
const WALKERS_PER_ZONE: u32 = 100;
const CROSSING_TIMEOUT: Duration = Duration::from_secs(60);

/// The sizes of the zone workloads. `--matches N` limits each default to ten times N.
#[derive(Debug, Clone, Args)]
pub struct Sizes {
    /// Crossings a second of `crossing`, and its players; 100 by default.
    #[arg(long, value_parser = value_parser!(u32).range(1..=400))]
    crossings: Option<u32>,
    /// Entries of `entries`; 100,000 by default.
    #[arg(long, value_parser = value_parser!(u32).range(2..=10_000_000))]
    entries: Option<u32>,
    /// Players that make those entries; 200 by default.
    #[arg(long, value_parser = value_parser!(u32).range(1..=400))]
    visitors: Option<u32>,
    /// Zones of `sleeping`; 100,000 by default.
    #[arg(long, value_parser = value_parser!(u32).range(1..=10_000_000))]
    zones: Option<u32>,
    /// Players of `walking`, 100 a zone; 2,000 by default.
    #[arg(long, value_parser = value_parser!(u32).range(1..=50_000))]
    walkers: Option<u32>,
}

/// The baseline is the same load with both zones on one host.
pub(super) async fn crossing(options: &Options) -> Result<()> {
    let count = size(options, options.sizes.crossings, 100);
    let site = start(options, 2, "").await?;
    // The first two stay, so that neither zone falls asleep and wakes on another host.
    let side = |number| if number % 2 == 0 { "east" } else { "west" }.to_owned();
    let players = populate(&site, Land20::MODULE, count + 2, side).await?;

    let mut p99_ms = 0.0;
    for (subject, west) in [("one-host", 0), ("linkstead", 1)] {
        let places =
            [("east", &site.cluster.providers[0].name), ("west", &site.cluster.providers[west].name)];
        for (zone, host) in places {
            place(&site, zone, host).await?;
        }
        cross(&players[2..], Duration::from_secs(1)).await?;

        let measured = cross(&players[2..], options.seconds).await?;
        p99_ms = measured.p99_us / 1e3;
        for (zone, host) in places {
            ensure!(describe(&site, zone).await?["node"] == **host, "{zone} has left {host} during the run");
        }
        print(options, "crossing", subject, measured, &json!({ "players": count }));
    }
    options.at_most("crossing", "p99_ms", p99_ms, 250.0);
    Ok(())
}

async fn place(site: &Site, zone: &str, host: &str) -> Result<()> {
    let arguments = json!({ "module": Land20::MODULE, "zone": zone, "to": host });
    // A host that is briefly slow takes no zone.
    POLL.try_until("the zone is on its host", async || {
        if describe(site, zone).await?["node"] != host {
            operate(&site.cluster.providers[0], "zone.move", arguments.clone()).await?;
        }
        anyhow::Ok(())
    })
    .await
}

/// Has each player cross once a second, and times each crossing from when its input was due.
async fn cross(players: &[ZoneClient], length: Duration) -> Result<Measured> {
    let start = Instant::now();
    let walk = async |number: u32, player: &ZoneClient| {
        let mut times = Vec::new();
        let mut due = start + Duration::from_secs(1) * number / players.len() as u32;
        while due < start + length {
            sleep_until(due).await;
            timeout(CROSSING_TIMEOUT, cross_once(player)).await.context("a crossing timed out")??;
            times.push(due.elapsed());
            due += Duration::from_secs(1);
        }
        anyhow::Ok(times)
    };
    let times = try_join_all((0..).zip(players).map(|(number, player)| walk(number, player))).await?;
    Ok(rated(times.concat(), start.elapsed().max(length)))
}

async fn cross_once(player: &ZoneClient) -> Result<()> {
    let from = player.visit();
    let _reply = from.input::<()>(&CROSS);
    let to = player.next_visit().await?;
    ensure!(to.zone() != from.zone(), "a player was returned: {}", to.reason());

    to.next_state().await.context("a visit ended without a state")?;
    Ok(())
}

/// The baseline is the same zone after its first 1,000 entries.
pub(super) async fn entries(options: &Options) -> Result<()> {
    let total = size(options, options.sizes.entries, 100_000);
    let first = (total / 2).min(1_000);
    let site = start(options, 1, "provider.matches.snapshot_every=40").await?;
    // A zone that unloads would free any memory that it has leaked.
    let keeper = enter(&site.connect("keeper").await?, Land20::MODULE, "town").await?;
    let mut visitors = Vec::new();
    for number in 0..size(options, options.sizes.visitors, 200).min(first) {
        visitors.push(site.connect(&number.to_string()).await?);
    }

    let mut sizes = Vec::new();
    for (subject, entries) in [("first-entries", 0..first), ("linkstead", first..total)] {
        let measured = visit(&visitors, entries.end - entries.start).await?;
        let snapshot = next_snapshot_bytes(&site, keeper.visit().match_id()).await?;
        let memory = resident(site.cluster.providers[0].pid()?)?;
        let figures = json!({ "entries": entries.end, "snapshot_bytes": snapshot, "host_bytes": memory });
        print(options, "entries", subject, measured, &figures);
        sizes.push([snapshot as f64, memory as f64]);
    }
    for (at, figure) in ["snapshot_ratio", "memory_ratio"].into_iter().enumerate() {
        options.at_most("entries", figure, sizes[1][at] / sizes[0][at], 1.1);
    }
    Ok(())
}

/// Has the clients enter and leave without a pause, `count` times in all, and times each entry.
async fn visit(clients: &[Client], count: u32) -> Result<Measured> {
    let start = Instant::now();
    let started = AtomicU32::new(0);
    let repeat = async |client| {
        let mut times = Vec::new();
        while started.fetch_add(1, Ordering::Relaxed) < count {
            let began = Instant::now();
            let player = enter(client, Land20::MODULE, "town").await?;
            times.push(began.elapsed());
            player.leave().await?;
        }
        anyhow::Ok(times)
    };
    Ok(rated(try_join_all(clients.iter().map(repeat)).await?.concat(), start.elapsed()))
}

/// Waits for a snapshot of the town that is taken after this call, and returns its size.
async fn next_snapshot_bytes(site: &Site, id: u64) -> Result<u64> {
    let head = async |field: &str| {
        let shown = operate(&site.cluster.providers[0], "match.show", json!({ "id": id })).await?;
        shown["head"][field].as_u64().context("the zone has no head")
    };
    let now = head("tick").await?;
    POLL.try_until("the zone takes a snapshot", async || {
        head("snapshot_tick").await.is_ok_and(|it| it > now)
    })
    .await?;
    describe(site, "town").await?["snapshot_bytes"].as_u64().context("the zone has no snapshot")
}

pub(super) async fn walking(options: &Options) -> Result<()> {
    let count = size(options, options.sizes.walkers, 2_000);
    let zones = count.div_ceil(WALKERS_PER_ZONE);
    let mut site = start(options, 1, "").await?;
    let players =
        populate(&site, Land10::MODULE, count, |number| format!("field:{}", number % zones)).await?;
    site.players = players.iter().map(|player| MatchClient::clone(&player.visit())).collect();
    let rate = f64::from(5 * count);
    site.play(rate, options.seconds.min(Duration::from_secs(2))).await?;

    let states = || -> u64 {
        site.players.iter().map(MatchClient::stats).map(|it| it.full_states + it.delta_states).sum()
    };
    site.status(1, true).await?;
    let began = Instant::now();
    let before = states();
    let measured = site.play(rate, options.seconds).await?;
    let states_per_s = (states() - before) as f64 / f64::from(count) / began.elapsed().as_secs_f64();

    let visible: usize = site.players.iter().filter_map(MatchClient::state).map(|it| it.entities.len()).sum();
    let figures = json!({
        "players": count,
        "zones": zones,
        "visible": visible / players.len(),
        "states_per_s": states_per_s,
        "tick_p99_us": site.status(1, false).await?["ticks"]["total"]["p99_us"],
    });
    print(options, "walking", "linkstead", measured, &figures);
    options.at_most("walking", "reply_p99_ms", measured.p99_us / 1e3, 150.0);
    // An overloaded host skips states, which the replies alone would not show.
    options.at_least("walking", "states_per_s", states_per_s, 9.8);
    Ok(())
}

fn size(options: &Options, given: Option<u32>, default: u32) -> u32 {
    given.unwrap_or(options.matches.map_or(default, |matches| default.min(10 * matches)))
}

async fn start(options: &Options, count: u32, settings: &str) -> Result<Site> {
    Site::open(hosts(options, PROVIDER, "Post", count, settings).await?).await
}

/// Logs players in, each to the zone for its number.
async fn populate(
    site: &Site,
    module: i32,
    count: u32,
    zone: impl Fn(u32) -> String,
) -> Result<Vec<ZoneClient>> {
    let add =
        async |number: u32| enter(&site.connect(&number.to_string()).await?, module, &zone(number)).await;
    stream::iter(0..count).map(add).buffered(CONCURRENT).try_collect().await
}

/// Returns at the first state.
async fn enter(client: &Client, module: i32, zone: &str) -> Result<ZoneClient> {
    let player =
        ZoneClient::enter(client, module, zone).await.with_context(|| format!("failed to enter {zone}"))?;
    player.visit().next_state().await.context("a visit ended without a state")?;
    Ok(player)
}

async fn describe(site: &Site, zone: &str) -> Result<Value> {
    operate(&site.cluster.providers[0], "zone.show", json!({ "module": Land20::MODULE, "zone": zone })).await
}

fn rated(times: Vec<Duration>, length: Duration) -> Measured {
    Measured { ops_per_s: times.len() as f64 / length.as_secs_f64(), ..report::percentiles(times) }
}

fn print(options: &Options, workload: &str, subject: &str, measured: Measured, figures: &Value) {
    let row = Row { bench: BENCH, subject, workload, measured, pinned: false, limits: "postgres, one linkd" };
    report::row_with(&row, figures, options.json);
}
