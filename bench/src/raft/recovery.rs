//! The `bench failover` workloads in which a lease expires: an outage of all global caches, and a crashed provider.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Result;
use base::NodeId;
use node::Clock;
use servers::Poll;
use servers::cluster::Node;
use tables::{Backend, Db, Settings, Table};
use tokio::task::LocalSet;

use super::super::acquire_load::client;
use super::super::records::{Purse, Storage, change};
use super::services::{GLOBAL_CACHE, Group, LOW_LATENCY, WAIT_MAX};

/// The row of `crash` with the default lease.
pub const CRASH_BASELINE: &str = "crash-default";
/// Longer than the default lease.
const OUTAGE: Duration = Duration::from_secs(12);
const POLL: Poll = Poll::every_ms(5).within(WAIT_MAX);

/// A provider's database. Its session runs in the current `LocalSet`, and ends without a logout if that is dropped.
struct Provider {
    db: Db,
    purses: Table<u64, Purse>,
}

impl Provider {
    fn start(name: &str, group: &Group, backend: &Arc<dyn Backend>) -> Result<Self> {
        let clock = Clock::start();
        let client = Arc::new(client(&group.addrs.join(","), name, clock)?);
        let opening = Db::with(Settings::new(NodeId::new(name)?), backend.clone(), client.clone(), clock)?;
        client.start_here(opening.listener())?;
        let db = opening.done();
        Ok(Self { purses: db.table()?, db })
    }

    /// Retries until it has changed the record.
    async fn change(&self, key: u64) -> Result<()> {
        let attempt = || self.db.run(|tx| change(&self.purses, tx, key));
        POLL.try_until("a record can be changed", attempt).await
    }
}

/// Returns the seconds of each round, by the name of their row.
pub async fn run(
    workload: &str,
    rounds: u32,
    service_managers: &[String],
) -> Result<Vec<(&'static str, Vec<f64>)>> {
    let rows = match workload {
        "outage" => vec![("outage", GLOBAL_CACHE)],
        _ => vec![(CRASH_BASELINE, GLOBAL_CACHE), ("crash-low-latency", LOW_LATENCY)],
    };
    let mut results = Vec::new();
    for (name, role) in rows {
        let (mut group, (backend, _)) =
            (Group::start(&role, service_managers).await?, Storage::Memory.here()?);
        let measuring = async {
            let (provider, mut seconds) = (Provider::start("game-1", &group, &backend)?, Vec::new());
            provider.change(0).await?;
            for key in 1..=u64::from(rounds) {
                seconds.push(match workload {
                    "outage" => outage(&mut group, &provider, key).await?,
                    _ => crash(&group, &backend, &provider, key).await?,
                });
            }
            anyhow::Ok(seconds)
        };
        results.push((name, LocalSet::new().run_until(measuring).await?));
    }
    Ok(results)
}

/// Kills all members for a while. Returns the seconds from the next election until a transaction commits.
async fn outage(group: &mut Group, provider: &Provider, key: u64) -> Result<f64> {
    group.nodes.iter_mut().for_each(Node::kill);
    tokio::time::sleep(OUTAGE).await;
    group.nodes.iter_mut().try_for_each(Node::respawn)?;
    let has_leader = async || {
        for node in &group.nodes {
            if node.try_status().await.is_ok_and(|status| status["raft"]["part"] == "leader") {
                return true;
            }
        }
        false
    };
    POLL.try_until("the Raft group has a leader", has_leader).await?;
    let elected = Instant::now();
    provider.change(key).await?;
    Ok(elected.elapsed().as_secs_f64())
}

/// Lets another provider change a record and vanish with a fresh lease. Returns the seconds until `survivor` has
/// changed that record.
async fn crash(group: &Group, backend: &Arc<dyn Backend>, survivor: &Provider, key: u64) -> Result<f64> {
    let holding = async {
        let holder = Provider::start(&format!("holder-{key}"), group, backend)?;
        holder.change(key).await
    };
    LocalSet::new().run_until(holding).await?;
    let crashed = Instant::now();
    survivor.change(key).await?;
    Ok(crashed.elapsed().as_secs_f64())
}
