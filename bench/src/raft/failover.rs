//! `bench failover`: repeatedly kills the service manager and global cache leaders under load, and measures
//! the time until the first new claim or grant succeeds.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use node::Clock;
use node::admin::Client;
use node::discovery::Claim;
use serde_json::json;
use servers::Poll;
use tables::{Db, Settings, Table};
use tokio::task::JoinSet;

use super::super::acquire_load::client;
use super::super::records::{Purse, Storage, change};
use super::super::report::{self, Target};
use super::recovery;
use super::services::{FURTHER, GLOBAL_CACHE, Group, SERVICE_MANAGER, WAIT_MAX};

const BENCH: &str = "failover";
/// Tasks of the background load. Each waits `PACE` between requests.
const TASKS: u64 = 16;
const PACE: Duration = Duration::from_millis(5);
/// The provider's cache size: about a hundred thousand records.
const CACHE_BYTES: usize = 16 << 20;
/// Targets in seconds, for p95 and the worst round.
const P95_MAX_S: f64 = 2.0;
const WORST_MAX_S: f64 = 3.5;
/// Target for an acquire during a slot migration.
const MOVE_MAX_S: f64 = 1.0;
/// Target for the workloads of `recovery`.
const RECOVERY_MAX_S: f64 = 3.0;

/// How to measure.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// How often each leader is killed.
    #[arg(long, default_value_t = 50)]
    pub rounds: u32,
    /// Only this workload: `grants`, `claims` or `moves`. `outage` and `crash` are slow, and run only if named.
    #[arg(long)]
    pub workload: Option<String>,
    /// One JSON object a line.
    #[arg(long)]
    pub json: bool,
}

/// A provider whose tasks acquire fresh records and claim fresh keys.
struct Provider {
    db: Db,
    purses: Table<u64, Purse>,
    service_manager: node::Directory,
    next: AtomicU64,
    /// The longest acquire latency.
    longest_us: AtomicU64,
}

impl Provider {
    async fn join(service_managers: &[String], global_caches: &[String]) -> Result<Self> {
        let node = base::NodeId::new("game-1")?;
        let config =
            node::config::NodeConfig { service_manager: service_managers.to_vec(), ..Default::default() };
        let (role, cancel) = (net::hello::Role::Provider, tokio_util::sync::CancellationToken::new());
        let security = net::Security::Insecure;
        let join = node::Join::new(&config, node.clone(), role.as_str(), String::new(), security);
        let service_manager = node::discovery::join(join, cancel);
        service_manager.epoch().await?;
        let (backend, _) = Storage::Memory.here()?;
        let clock = Clock::start();
        let client = client(&global_caches.join(","), node.as_str(), clock)?;
        let client =
            Arc::new(client.with_groups(tables::global_cache_client::client::groups(&service_manager)));
        let settings = Settings { cache_bytes_max: CACHE_BYTES, ..Settings::new(node) };
        let opening = Db::with(settings, backend, client.clone(), clock)?;
        client.start(opening.listener())?;
        let db = opening.done();
        let purses = db.table()?;
        Ok(Self { db, purses, service_manager, next: AtomicU64::new(1), longest_us: AtomicU64::new(0) })
    }

    fn fresh(&self) -> u64 {
        self.next.fetch_add(1, Ordering::Relaxed)
    }

    async fn grant(&self) -> bool {
        let (key, began) = (self.fresh(), Instant::now());
        let granted = self.db.run(|tx| change(&self.purses, tx, key)).await.is_ok();
        let took = u64::try_from(began.elapsed().as_micros()).unwrap_or(u64::MAX);
        self.longest_us.fetch_max(took, Ordering::Relaxed);
        granted
    }

    async fn claim(&self) -> bool {
        let key = format!("ticket/{}", self.fresh());
        let claim = Claim { key, value: vec![1], ttl: Duration::from_secs(30), outlives_node: true };
        self.service_manager.claim(claim, WAIT_MAX).await.is_ok()
    }
}

/// The kind of request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Asked {
    Grants,
    Claims,
}

impl Asked {
    async fn once(self, provider: &Provider) -> bool {
        match self {
            Self::Grants => provider.grant().await,
            Self::Claims => provider.claim().await,
        }
    }
}

/// Measures and prints; fails when something could not be measured.
pub async fn run(options: &Options) -> Result<()> {
    let mut service_managers = Group::start(&SERVICE_MANAGER, &[]).await?;
    if let Some(workload @ ("outage" | "crash")) = options.workload.as_deref() {
        for (name, seconds) in recovery::run(workload, options.rounds, &service_managers.addrs).await? {
            let measured = print_rounds(name, seconds, None, options.json).1;
            if name != recovery::CRASH_BASELINE {
                let target = Target { figure: "worst_s", least: false, measured, target: RECOVERY_MAX_S };
                report::target(BENCH, name, &target, options.json);
            }
        }
        return Ok(());
    }
    let mut global_caches = Group::start(&GLOBAL_CACHE, &service_managers.addrs).await?;
    let provider = Arc::new(Provider::join(&service_managers.addrs, &global_caches.addrs).await?);
    // No record is granted until the initial grace period ends.
    let granted = async { while !provider.grant().await {} };
    tokio::time::timeout(WAIT_MAX, granted).await.context("the first record was not granted")?;
    for (workload, asked, group) in
        [("grants", Asked::Grants, &mut global_caches), ("claims", Asked::Claims, &mut service_managers)]
    {
        if options.workload.as_ref().is_some_and(|wanted| wanted != workload) {
            continue;
        }
        let mut load = self::load(&provider, asked);
        let mut seconds = Vec::new();
        for _ in 0..options.rounds {
            seconds.push(round(group, asked, &provider).await?);
        }
        load.shutdown().await;
        say(workload, seconds, provider.db.status().losses, options.json);
    }
    if options.workload.as_ref().is_none_or(|wanted| wanted == "moves") {
        moves(options, &service_managers, &global_caches, &provider).await?;
    }
    Ok(())
}

/// Starts the background load, which runs until it is dropped.
fn load(provider: &Arc<Provider>, asked: Asked) -> JoinSet<()> {
    let mut load = JoinSet::new();
    for _ in 0..TASKS {
        let provider = provider.clone();
        load.spawn(async move {
            loop {
                asked.once(&provider).await;
                tokio::time::sleep(PACE).await;
            }
        });
    }
    load
}

/// Migrates all slots to a second shard and back in alternating rounds, and reports the longest acquire
/// latency.
async fn moves(
    options: &Options,
    service_managers: &Group,
    global_caches: &Group,
    provider: &Arc<Provider>,
) -> Result<()> {
    let further = Group::start(&FURTHER, &service_managers.addrs).await?;
    let mut load = load(provider, Asked::Grants);
    let mut seconds = Vec::new();
    for round in 0..options.rounds {
        let (from, to) = if round % 2 == 0 { (global_caches, "b") } else { (&further, "arbiter") };
        let leader = from.leader().await?;
        provider.longest_us.store(0, Ordering::Relaxed);
        let mut operator = Client::connect(&from.nodes[leader].ops).await?;
        operator.move_slots("0-255".to_owned(), to.to_owned()).await?;
        // Let the acquires that wait for the last slots finish.
        tokio::time::sleep(Duration::from_millis(200)).await;
        seconds.push(provider.longest_us.load(Ordering::Relaxed) as f64 / 1e6);
    }
    load.shutdown().await;
    say("moves", seconds, provider.db.status().losses, options.json);
    Ok(())
}

/// Kills the leader and returns the seconds until a new request succeeds. Then restarts the killed member.
async fn round(group: &mut Group, asked: Asked, provider: &Provider) -> Result<f64> {
    let leader = group.leader().await?;
    let node = &mut group.nodes[leader];
    node.kill();
    let killed = Instant::now();
    let what = format!("a request succeeds after the kill of {}", node.name);
    Poll::every_ms(5).within(WAIT_MAX).try_until(&what, || asked.once(provider)).await?;
    let seconds = killed.elapsed().as_secs_f64();
    node.restart().await?;
    Ok(seconds)
}

/// Reports the results. `losses` counts how often the provider released all its records, which must be zero.
fn say(workload: &str, seconds: Vec<f64>, losses: u64, as_json: bool) {
    let (p95, worst) = print_rounds(workload, seconds, Some(losses), as_json);
    let worst_max = if workload == "moves" { MOVE_MAX_S } else { WORST_MAX_S };
    for (figure, measured, target) in
        [("p95_s", p95, P95_MAX_S), ("worst_s", worst, worst_max), ("self_released", losses as f64, 0.0)]
    {
        report::target(BENCH, workload, &Target { figure, least: false, measured, target }, as_json);
    }
}

/// Prints the distribution of the rounds, and returns its p95 and maximum.
fn print_rounds(workload: &str, mut seconds: Vec<f64>, losses: Option<u64>, as_json: bool) -> (f64, f64) {
    seconds.sort_by(f64::total_cmp);
    let at = |share: f64| {
        let rank = (seconds.len() as f64 * share).ceil() as usize;
        seconds.get(rank.clamp(1, seconds.len().max(1)) - 1).copied().unwrap_or(f64::NAN)
    };
    let (rounds, p50, p95, worst) = (seconds.len(), at(0.5), at(0.95), at(1.0));
    if as_json {
        println!(
            "{}",
            json!({ "bench": BENCH, "workload": workload, "rounds": rounds, "p50_s": p50, "p95_s": p95, "worst_s": worst, "self_released": losses })
        );
    } else {
        let losses = losses.map(|losses| format!("; {losses} lost leases")).unwrap_or_default();
        println!(
            "{BENCH:<10} {workload:<16} {rounds} rounds: p50 {p50:.2} s  p95 {p95:.2} s  worst {worst:.2} s{losses}"
        );
    }
    (p95, worst)
}
