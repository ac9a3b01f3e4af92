//! One run of a workload: its cluster, its players, the operator's calls, and the rows of its outcome.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use linkstead::arena::Match;
use node::admin::FunctionCall;
use serde_json::{Value, json};
use skirmish::Skirmish;
use tokio::time::{Instant, sleep};

use super::audit::{self, Losses};
use super::players::{INPUT_PERIOD, Player, Players, Refused, SEATS, Watch, reply_times};
use super::{BENCH, Options, PROVIDER};
use crate::cluster::{Cluster, Node, POLL, Plan, admin};
use crate::load::Measured;
use crate::process;
use crate::records::Storage;
use crate::report::{self, Row};

/// Unmeasured play, which fills the caches.
pub const WARM_UP: Duration = Duration::from_secs(2);
const CALL_TIMEOUT: Duration = Duration::from_secs(20);

/// The parameters in which the workloads differ.
#[derive(Clone, Copy)]
pub struct Setup {
    pub matches: u32,
    pub storage: Storage,
    pub hosts: u32,
    pub profile: Option<&'static str>,
    pub has_exit_watcher: bool,
    pub commit: &'static str,
    pub watch: Watch,
}

impl Setup {
    /// Returns three hosts on PostgreSQL that commit every tick.
    pub fn new(options: &Options, default_matches: u32) -> Self {
        let (matches, storage) = (options.matches.unwrap_or(default_matches), Storage::Postgres);
        Self {
            matches,
            storage,
            hosts: 3,
            profile: None,
            has_exit_watcher: true,
            commit: "every_tick",
            watch: Watch::Nothing,
        }
    }
}

/// A running cluster with its players.
pub struct Trial {
    pub players: Players,
    pub linkd: Node,
    pub cluster: Cluster,
    pub setup: Setup,
}

impl Trial {
    /// Returns when all players have played for the warm-up.
    pub async fn start(options: &Options, setup: Setup) -> Result<Self> {
        Self::start_with(options, setup, setup.matches).await
    }

    /// Starts only the first matches of the setup.
    pub async fn start_with(options: &Options, setup: Setup, first_matches: u32) -> Result<Self> {
        let Setup { matches, storage, hosts, profile, has_exit_watcher, commit, watch } = setup;
        let profile = profile.map(|name| format!("node.profile={name}")).unwrap_or_default();
        let plan = Plan {
            program: PROVIDER,
            module: Skirmish::NAME,
            providers: hosts,
            storage,
            node_settings: &format!("{profile} node.log.level={}", options.log),
            // One host may end up with all matches, and none of them may end early.
            provider_settings: &format!(
                "provider.matches.commit={commit} provider.matches.capacity={} game.kills_max=0 \
                 provider.exit_watcher.enabled={has_exit_watcher}",
                2 * matches
            ),
            provider_environment: &[],
        };
        let (mut cluster, addr) = (Cluster::start(&plan).await?, process::free_addr()?);
        let linkd = cluster.linkd("linkd", &addr, "").await?;
        all_available(&cluster.providers).await?;
        let mut players = Players::new(addr, watch)?;
        players.add(first_matches, Refused::Retry).await?;
        sleep(WARM_UP).await;
        Ok(Self { players, linkd, cluster, setup })
    }

    /// Returns the index of the host with the most matches, and their ids.
    pub async fn busiest_host(&self) -> Result<(usize, Vec<u64>)> {
        let list = list(&self.cluster.providers[0]).await?;
        let ids = |host: &Node| -> Vec<u64> {
            let matches = list["matches"].as_array().into_iter().flatten();
            matches.filter(|it| it["node"] == *host.name).filter_map(|it| it["id"].as_u64()).collect()
        };
        let busiest = self.cluster.providers.iter().map(ids).enumerate().max_by_key(|(_, ids)| ids.len());
        busiest.filter(|(_, ids)| !ids.is_empty()).context("failed to choose a host: no match is running")
    }

    /// Ends the matches, and compares the players' replies with the stored results and purses.
    pub async fn finish(mut self) -> Result<Outcome> {
        self.players.leave().await;
        let players = self.players.all.clone();
        POLL.try_until("every match is settled", async || {
            (list(&self.cluster.providers[0]).await.ok()?["total"] == 0).then_some(())
        })
        .await?;
        let (losses, mut failures) = (audit::run(&players).await?, BTreeMap::new());
        for player in &players {
            for (text, count) in &player.log.lock().failures {
                *failures.entry(text.clone()).or_default() += count;
            }
        }
        Ok(Outcome { players, losses, failures, setup: self.setup })
    }
}

/// The players after their matches have ended.
pub struct Outcome {
    pub players: Vec<Arc<Player>>,
    pub losses: Losses,
    failures: BTreeMap<String, u64>,
    setup: Setup,
}

impl Outcome {
    /// Returns the rate and the acknowledgement latency of the inputs that were due in a period.
    pub fn inputs(&self, period: &Range<Instant>) -> Result<Measured> {
        let times = reply_times(&self.players, period);
        let ops_per_s = times.len() as f64 / (period.end - period.start).as_secs_f64();
        Ok(Measured { ops_per_s, ..self.percentiles(times)? })
    }

    /// Returns the percentiles of these times, with the errors of the whole run.
    pub fn percentiles(&self, times: Vec<Duration>) -> Result<Measured> {
        ensure!(!times.is_empty(), "nothing was measured; the players' errors are {:?}", self.failures);
        Ok(Measured { errors: self.failures.values().sum(), ..report::percentiles(times) })
    }

    /// Prints a row with the audit's counts and further figures, and then fails if anything was lost.
    pub fn print(
        &self,
        options: &Options,
        [workload, subject]: [&str; 2],
        measured: Measured,
        mut figures: Value,
    ) -> Result<()> {
        let Setup { matches, storage, hosts, profile, commit, .. } = self.setup;
        let limits = format!(
            "skirmish at {} Hz, {SEATS} players a match, one input each per {INPUT_PERIOD:?}, {commit}, {}, \
             hosts: {hosts}, profile: {}",
            Skirmish::TICK_RATE,
            storage.as_str(),
            profile.unwrap_or("none")
        );
        figures["matches"] = figures["matches"].as_u64().unwrap_or(matches.into()).into();
        figures["lost"] = self.losses.total().into();
        (figures["audit"], figures["failures"]) = (json!(self.losses), json!(self.failures));
        let row = Row { bench: BENCH, subject, workload, measured, pinned: false, limits: &limits };
        report::row_with(&row, &figures, options.json);
        ensure!(self.losses.total() == 0, "the audit of {workload} failed: {}", figures["audit"]);
        Ok(())
    }
}

/// Calls a built-in function at a host.
pub async fn operate(host: &Node, function: &str, arguments: Value) -> Result<Value> {
    let call = FunctionCall::builtin(function, &arguments, CALL_TIMEOUT);
    let reply = admin(host).await?.call_for_value(call).await;
    let reply = reply.with_context(|| format!("failed to call {function}"))?;
    reply.map_err(|failure| anyhow!("failed to call {function} at {}: {}", host.name, failure.text))
}

/// Returns the hosts and the unsettled matches of skirmish.
async fn list(host: &Node) -> Result<Value> {
    Ok(operate(host, "match.list", json!({ "limit": 10_000 })).await?[0].take())
}

/// Starts a game's only host, on PostgreSQL and without a linkd.
pub async fn one_host(options: &Options, program: &'static str, module: &'static str) -> Result<Cluster> {
    hosts(options, program, module, 1, "").await
}

/// As [`one_host`], with several hosts and further settings.
pub async fn hosts(
    options: &Options,
    program: &'static str,
    module: &'static str,
    count: u32,
    settings: &str,
) -> Result<Cluster> {
    let plan = Plan {
        program,
        module,
        providers: count,
        storage: Storage::Postgres,
        node_settings: &format!("node.log.level={}", options.log),
        provider_settings: &format!("provider.matches.capacity=10000 {settings}"),
        provider_environment: &[],
    };
    Cluster::start(&plan).await
}

/// Waits until every host lists every host as available.
pub async fn all_available(hosts: &[Node]) -> Result<()> {
    POLL.try_until("every match host is available", async || {
        for host in hosts {
            let list = list(host).await.ok()?;
            let available = list["hosts"].as_array()?.iter().filter(|it| it["available"] == true);
            (available.count() == hosts.len()).then_some(())?;
        }
        Some(())
    })
    .await
}
