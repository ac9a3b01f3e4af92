//! The workloads `turns` and `crowd`: many event-driven matches, and one large match. Each has one host on PostgreSQL.

use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use client::Client;
use client::arena::MatchClient;
use futures_util::{StreamExt, TryStreamExt, stream};
use linkstead::arena::Match;
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

use super::games::{Crowd, ENTITIES, Hall, PROVIDER, Turns};
use super::trial::{all_available, one_host, operate};
use super::{BENCH, Options};
use crate::cluster::{Cluster, Node, POLL};
use crate::load::Measured;
use crate::process;
use crate::report::{self, Row};
use crate::transfer::LINKD_SETTINGS;

/// Concurrent allocations, logins and joins.
const CONCURRENT: usize = 32;
const OPEN_PER_ATTENDED: u32 = 20;

/// A cluster with one linkd, and the players that send inputs.
pub struct Site {
    pub players: Vec<MatchClient>,
    addr: String,
    _linkd: Node,
    pub cluster: Cluster,
}

/// The baseline is the same load before the unattended matches exist.
pub async fn turns(options: &Options) -> Result<()> {
    let attended = options.matches.unwrap_or(5_000);
    let moves_per_s = f64::from(attended) / 5.0;
    let mut site = Site::start(options).await?;
    site.open_duels(0..attended).await?;
    site.join(Turns::MODULE, 2 * attended).await?;
    let mut p99_ms = 0.0;
    for (subject, open) in [("attended-only", attended), ("linkstead", attended * OPEN_PER_ATTENDED)] {
        site.open_duels(attended..open).await?;
        let is_settled = async || (site.status(0, false).await.ok()?["matches"] == attended).then_some(());
        POLL.try_until("the unattended matches are unloaded", is_settled).await?;
        let before = site.match_versions()?;
        sleep(options.seconds).await;
        let idle_writes = site.match_versions()? - before;
        let measured = site.play(moves_per_s, options.seconds).await?;
        p99_ms = measured.p99_us / 1e3;
        let figures = json!({ "matches": open, "attended": attended, "idle_writes": idle_writes });
        let row = Row {
            bench: BENCH,
            subject,
            workload: "turns",
            measured,
            pinned: false,
            limits: "two players a match, postgres, hosts: 1",
        };
        report::row_with(&row, &figures, options.json);
        options.at_most("turns", "idle_writes", idle_writes as f64, 0.0);
    }
    options.at_most("turns", "reply_p99_ms", p99_ms, 30.0);
    Ok(())
}

/// The baseline is the same match with a tenth of its players.
pub async fn crowd(options: &Options) -> Result<()> {
    let mut site = Site::start(options).await?;
    let client = site.connect("opener").await?;
    POLL.try_until("the match is allocated", async || client.request(Hall::OPEN_CROWD, ()).await.ok())
        .await?;
    let mut tick_p99_us = 0.0;
    for (subject, players) in [("50-players", 50), ("linkstead", Crowd::SEATS_MAX)] {
        site.join(Crowd::MODULE, players).await?;
        site.status(1, true).await?;
        let measured = site.play(f64::from(5 * players), options.seconds).await?;
        let phases = site.status(1, false).await?["ticks"].take();
        tick_p99_us = phases["total"]["p99_us"].as_f64().context("the host reported no tick")?;
        let visible: usize =
            site.players.iter().filter_map(MatchClient::state).map(|it| it.entities.len()).sum();
        let figures =
            json!({ "tick_p99_us": tick_p99_us, "visible": visible / site.players.len(), "phases": phases });
        let limits =
            format!("{ENTITIES} entities at 10 Hz, {players} players with 5 inputs a second, postgres");
        let row = Row { bench: BENCH, subject, workload: "crowd", measured, pinned: false, limits: &limits };
        report::row_with(&row, &figures, options.json);
    }
    options.at_most("crowd", "tick_p99_ms", tick_p99_us / 1e3, 50.0);
    Ok(())
}

impl Site {
    async fn start(options: &Options) -> Result<Self> {
        Self::open(one_host(options, PROVIDER, "Hall").await?).await
    }

    pub async fn open(mut cluster: Cluster) -> Result<Self> {
        let addr = process::free_addr()?;
        let linkd = cluster.linkd("linkd", &addr, LINKD_SETTINGS).await?;
        all_available(&cluster.providers).await?;
        Ok(Self { players: Vec::new(), addr, _linkd: linkd, cluster })
    }

    pub async fn connect(&self, account: &str) -> Result<Client> {
        Client::connect(client::Options::new(&self.addr, account).without_reconnect())
            .await
            .context("failed to log in")
    }

    async fn open_duels(&self, numbers: std::ops::Range<u32>) -> Result<()> {
        let client = &self.connect("opener").await?;
        // A full or slow host refuses for a while.
        let open = |number| {
            POLL.try_until("a match is allocated", async move || {
                client.request(Hall::OPEN_DUEL, number).await.ok()
            })
        };
        stream::iter(numbers).map(open).buffer_unordered(CONCURRENT).try_collect().await
    }

    /// Adds players up to this number.
    async fn join(&mut self, module: i32, count: u32) -> Result<()> {
        let join = async |number: u32| {
            anyhow::Ok(MatchClient::join_current(&self.connect(&number.to_string()).await?, module).await?)
        };
        let joined: Vec<_> = stream::iter(self.players.len() as u32..count)
            .map(join)
            .buffered(CONCURRENT)
            .try_collect()
            .await?;
        self.players.extend(joined);
        Ok(())
    }

    /// Sends inputs of random players at a fixed rate, and times each from when it was due.
    pub async fn play(&self, rate: f64, length: Duration) -> Result<Measured> {
        let start = Instant::now();
        let mut replies = JoinSet::new();
        for number in 0..(rate * length.as_secs_f64()).ceil() as u32 {
            let due = start + Duration::from_secs_f64(f64::from(number) / rate);
            sleep_until(due).await;
            let reply = self.players[base::hash::mix(number.into()) as usize % self.players.len()]
                .input::<()>(&number);
            replies.spawn(async move {
                reply.await?.outcome.map_err(|code| anyhow!("an input was rejected with {code}"))?;
                anyhow::Ok(due.elapsed())
            });
        }
        let times = replies.join_all().await.into_iter().collect::<Result<Vec<_>>>()?;
        let ops_per_s = times.len() as f64 / start.elapsed().max(length).as_secs_f64();
        Ok(Measured { ops_per_s, ..report::percentiles(times) })
    }

    /// Returns the status of the game's first or second match type.
    pub async fn status(&self, position: usize, reset: bool) -> Result<Value> {
        Ok(operate(&self.cluster.providers[0], "match.statistics", json!({ "reset": reset })).await?
            [position]
            .take())
    }

    /// Returns the sum of the versions of all loaded and unloaded heads, which every write of a match raises.
    fn match_versions(&self) -> Result<i64> {
        let database = self.cluster.database.as_ref().context("the cluster has no database")?;
        let query = "select sum(version) from linkstead_record where tbl in (x'F0000051'::bigint, x'F0000055'::bigint)";
        Ok(database.sql("game", query)?.trim().parse()?)
    }
}
