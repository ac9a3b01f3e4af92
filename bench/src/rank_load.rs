//! The load of `bench rank`: many tasks at two databases of this process set scores in one leaderboard.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use anyhow::{Result, anyhow};
use base::{NodeId, hash};
use node::Clock;
use serde::{Deserialize, Serialize};
use tables::global_cache_client::client::Client;
use tables::rank::{Leaderboard, LeaderboardConfig};
use tables::{Backend, Db, Settings};

use super::acquire_load::client;
use super::load::Measured;
use super::records::Storage;
use super::tally::{Pace, Tally};

/// Members of the leaderboard.
const MEMBERS: u64 = 10_000;

/// One run of the load.
#[derive(Debug, Clone, clap::Args)]
pub struct Plan {
    /// The global cache's address.
    #[arg(long)]
    pub addr: String,
    #[arg(long, default_value_t = 128)]
    pub groups: u32,
    /// Update each partition on one database only, as when updates are redirected to its owner.
    #[arg(long)]
    pub apart: bool,
    /// Tasks, half of them at each database: `window`.
    #[command(flatten)]
    pub pace: Pace,
}

/// The result of a run.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct RunResult {
    #[serde(flatten)]
    pub measured: Measured,
    /// Acquires per update.
    pub asked: f64,
    /// Retries per update.
    pub again: f64,
}

/// Runs the plan.
pub async fn run(plan: &Plan) -> Result<RunResult> {
    let (backend, folder) = Storage::Memory.here()?;
    let providers =
        [open(plan, "rank-1", &backend).await?, open(plan, "rank-2", &backend).await?].map(Arc::new);
    let (updates, runs) = (Arc::new(AtomicU64::new(0)), Arc::new(AtomicU64::new(0)));
    let (mut tasks, apart) = (Vec::new(), plan.apart);
    for number in 0..plan.pace.window.max(2) as u64 {
        let provider = providers[usize::from(number % 2 == 1)].clone();
        let (updates, runs, mut tally) = (updates.clone(), runs.clone(), Tally::new(&plan.pace)?);
        tasks.push(tokio::spawn(async move {
            let mut now = Instant::now();
            for step in 0.. {
                let began = now;
                let member = provider.member(number << 40 | step, apart.then_some(number % 2));
                provider.update(member, &runs).await?;
                updates.fetch_add(1, Ordering::Relaxed);
                now = Instant::now();
                tally.note(began, now);
                if tally.is_over(now) {
                    break;
                }
                // Yield, since each update models a separate request.
                tokio::task::yield_now().await;
                now = Instant::now();
            }
            Ok::<_, tables::Error>(tally)
        }));
    }
    let mut all = Tally::new(&plan.pace)?;
    for task in tasks {
        let tally = task.await.map_err(|_| anyhow!("a task panicked"))??;
        all.add(&tally)?;
    }
    let updates = updates.load(Ordering::Relaxed).max(1) as f64;
    let asked: u64 = providers.iter().map(|provider| provider.db.status().asked).sum();
    let again = runs.load(Ordering::Relaxed) as f64 - updates;
    for provider in &providers {
        provider.db.stop().await;
        provider.client.leave().await;
    }
    drop(folder);
    Ok(RunResult { measured: all.measured(), asked: asked as f64 / updates, again: again / updates })
}

struct Provider {
    client: Arc<Client>,
    db: Db,
    board: Leaderboard<u64>,
}

impl Provider {
    /// Draws a member and its points. `parity` restricts its partition to even or odd.
    fn member(&self, number: u64, parity: Option<u64>) -> (u64, i64) {
        let mut drawn = hash::mix(number);
        let fits = |member| {
            let group = u64::from(self.board.groups().of(self.board.hash(&member)));
            parity.is_none_or(|parity| group % 2 == parity)
        };
        while !fits(drawn % MEMBERS) {
            drawn = hash::mix(drawn.wrapping_add(1));
        }
        (drawn % MEMBERS, (drawn >> 32) as i64)
    }

    async fn update(&self, (member, points): (u64, i64), runs: &AtomicU64) -> Result<(), tables::Error> {
        let mut again = 0;
        let updated = self.db.run(|tx| {
            again += 1;
            self.board.update(tx, &member, points)
        });
        let updated = updated.await;
        runs.fetch_add(again, Ordering::Relaxed);
        updated
    }
}

async fn open(plan: &Plan, node: &str, backend: &Arc<dyn Backend>) -> Result<Provider> {
    let clock = Clock::start();
    let client = Arc::new(client(&plan.addr, node, clock)?);
    let opening = Db::with(Settings::new(NodeId::new(node)?), backend.clone(), client.clone(), clock)?;
    client.start(opening.listener())?;
    let db = opening.done();
    let config = LeaderboardConfig {
        groups: plan.groups,
        durability: tables::Durability::Grouped,
        ..LeaderboardConfig::default()
    };
    let board = db.leaderboard("arena", config)?;
    db.registered().await?;
    Ok(Provider { client, db, board })
}
