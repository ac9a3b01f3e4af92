//! The provider of `bench overload`: handlers that compute for 1 ms, and transactions on a storage with slow reads.

use std::hint::black_box;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use base::{NodeId, TypeId};
use linkstead::embedding::{Config, Env, Linkds, Overload};
use linkstead::requests::Level;
use linkstead::transactions::{Record, Table};
use linkstead::{Cx, Result, Tx, module};
use net::Security;
use net::hello::Role;
use node::config::{NodeConfig, Time};
use tables::backend::{self, Answer, Backend, LocalKind, Over, Stored, TableId};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use crate::{limits, parts, process};

/// The storage serves this many reads at a time, and each takes this long.
const CONNECTIONS: usize = 8;
const READ_TIME: Duration = Duration::from_millis(4);

/// The resource that limits the provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Bottleneck {
    Cpu,
    Storage,
}

impl Bottleneck {
    pub fn name(self) -> &'static str {
        match self {
            Self::Cpu => "cpu",
            Self::Storage => "storage",
        }
    }

    /// Returns the request of a level.
    pub fn request(self, level: Level) -> TypeId {
        match (self, level) {
            (Self::Cpu, Level::CriticalPlus) => Game::COMPUTE_CRITICAL.type_id,
            (Self::Cpu, Level::Sheddable) => Game::COMPUTE_SHEDDABLE.type_id,
            (Self::Cpu, _) => Game::COMPUTE.type_id,
            (Self::Storage, Level::CriticalPlus) => Game::STORE_CRITICAL.type_id,
            (Self::Storage, Level::Sheddable) => Game::STORE_SHEDDABLE.type_id,
            (Self::Storage, _) => Game::STORE.type_id,
        }
    }
}

/// The arguments of the provider's process.
#[derive(Debug, clap::Args)]
pub struct Plan {
    service_manager: String,
    threshold_ms: u64,
    /// The work of one handler.
    rounds: u64,
}

/// A request. Each has a key of its own, so that every transaction has a cache miss.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Item {
    #[prost(uint64, tag = "1")]
    pub key: u64,
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "counts", id = 1, key = u64, durability = "sync")]
struct Count {
    #[prost(uint64, tag = "1")]
    count: u64,
}

struct Game {
    rounds: u64,
    counts: Table<u64, Count>,
}

#[module(id = 901, choice = "hash_account")]
impl Game {
    #[handler(level = "critical_plus")]
    async fn compute_critical(&self, _cx: &Cx, item: Item) -> Result<Item> {
        Ok(Item { key: spin(item.key, self.rounds) })
    }

    #[handler]
    async fn compute(&self, _cx: &Cx, item: Item) -> Result<Item> {
        Ok(Item { key: spin(item.key, self.rounds) })
    }

    #[handler(level = "sheddable")]
    async fn compute_sheddable(&self, _cx: &Cx, item: Item) -> Result<Item> {
        Ok(Item { key: spin(item.key, self.rounds) })
    }

    #[handler(level = "critical_plus")]
    async fn store_critical(&self, tx: &mut Tx, item: Item) -> Result<()> {
        self.counts.get_or_default(tx, &item.key)?.count += 1;
        Ok(())
    }

    #[handler]
    async fn store(&self, tx: &mut Tx, item: Item) -> Result<()> {
        self.counts.get_or_default(tx, &item.key)?.count += 1;
        Ok(())
    }

    #[handler(level = "sheddable")]
    async fn store_sheddable(&self, tx: &mut Tx, item: Item) -> Result<()> {
        self.counts.get_or_default(tx, &item.key)?.count += 1;
        Ok(())
    }
}

/// A fixed amount of work. A loop on the clock would count the time in which the thread is preempted.
#[inline(never)]
fn spin(seed: u64, rounds: u64) -> u64 {
    (0..rounds).fold(seed, |state, _| black_box(state.rotate_left(17).wrapping_mul(0x9e37_79b9_7f4a_7c15)))
}

/// Returns the rounds of [`spin`] that take 1 ms on an idle core.
pub fn rounds_per_millisecond() -> u64 {
    const ROUNDS: u64 = 200_000;
    let once = |_| {
        let began = Instant::now();
        black_box(spin(1, ROUNDS));
        began.elapsed().as_nanos() as u64
    };
    ROUNDS * 1_000_000 / (0..100).map(once).min().unwrap_or(1).max(1)
}

/// The memory backend behind a simulated connection pool. A real database on the same machine would make the
/// CPU the bottleneck.
#[derive(Debug)]
struct SlowReads {
    storage: Arc<dyn Backend>,
    connections: Semaphore,
}

impl Over for SlowReads {
    fn over(&self) -> &dyn Backend {
        &*self.storage
    }

    fn load<'a>(&'a self, table: TableId, key: &'a [u8]) -> Answer<'a, Option<Stored>> {
        Box::pin(async move {
            let _connection = self.connections.acquire().await;
            tokio::time::sleep(READ_TIME).await;
            self.storage.load(table, key).await
        })
    }
}

/// Serves until the process is killed.
pub async fn serve(Plan { service_manager, threshold_ms, rounds }: Plan) -> anyhow::Result<()> {
    let node = NodeId::new("game-1")?;
    let service_manager = parts::join_as(&service_manager, Role::Provider, &node, Security::Insecure);
    let mut env = Env::new(&NodeConfig::default().cluster, node, Linkds::Directory(service_manager));
    let storage = backend::open(LocalKind::Memory, Path::new(""))?;
    env.storage = Some(Arc::new(SlowReads { storage, connections: Semaphore::new(CONNECTIONS) }));
    let (threshold, overload) = (Time::millis(threshold_ms), Time::millis(threshold_ms * 2));
    let config =
        Config { overload: Overload { threshold, overload, ..Overload::default() }, ..limits::provider() };
    let running = linkstead::provider("overload")
        .module(move |setup| Ok(Game { rounds, counts: setup.table()? }))
        .start(config, env, CancellationToken::new())
        .await?;
    running.ready().await;
    running.records_available().await;
    process::print_ready("");
    std::future::pending().await
}
