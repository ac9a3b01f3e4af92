//! Two providers trade on the same accounts while they and the global cache fail.

use std::sync::Arc;
use std::time::Instant;

use servers::{Kind, Server};
use store::StoreId;
use tables::Local;

use super::bank::Bank;
use super::part::{EVICTION, Part, connect};
use super::storage;

struct World {
    storage: String,
    server: Option<Server>,
    global_cache: Part,
    addr: String,
}

impl World {
    async fn new() -> Self {
        let storage = storage::serve(Arc::new(Local::memory(StoreId(1)).unwrap())).await;
        Self::over(storage.to_string(), None)
    }

    /// Over a database server of its own.
    fn on(kind: Kind) -> Self {
        let server = Server::start(kind).unwrap();
        Self::over(server.create("bank").unwrap(), Some(server))
    }

    fn over(storage: String, server: Option<Server>) -> Self {
        let mut global_cache = Part::start(&format!("arbiter {} 1", net::port::reserve().unwrap()));
        let addr = global_cache.wait_for("arbiter ");
        Self { storage, server, global_cache, addr }
    }

    fn provider(&self, node: &str, epoch: u64) -> Part {
        Part::start(&format!("provider {node} {epoch} {} {}", self.addr, self.storage))
    }

    /// Checks from another provider that acknowledged trades exist and the total is unchanged.
    async fn check(&self, acknowledged: [(&str, u64); 2]) {
        let bank = Bank::new(connect("checker", 1, &self.addr, &self.storage).await);
        for (node, acknowledged) in acknowledged {
            let count = bank.count(node).await;
            assert!(count >= acknowledged, "{node}: {acknowledged} were acknowledged, {count} are there");
        }
        bank.check().await;
    }
}

/// A provider that is frozen beyond its eviction writes nothing late, notices, and goes on; then the other one.
async fn freeze(world: World) {
    let mut parts = [world.provider("game-1", 1), world.provider("game-2", 1)];
    parts.iter_mut().for_each(|part| part.trades(30));
    for _ in 0..2 {
        let [a, b] = &mut parts;
        a.signal("STOP");
        // Until everything that the frozen one held was taken from it.
        let frozen = Instant::now();
        while frozen.elapsed() < EVICTION {
            b.trades(1);
        }
        b.trades(30);
        a.signal("CONT");
        a.trades(20);
        parts.reverse();
    }
    let [a, b] = parts;
    let acknowledged = [("game-1", a.kill()), ("game-2", b.kill())];
    world.check(acknowledged).await;
}

/// Holds: Z-52, Z-58, Z-59, Z-60.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_frozen_provider_writes_nothing_late_and_goes_on() {
    freeze(World::new().await).await;
}

/// Holds: Z-52, Z-60.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_frozen_provider_writes_nothing_late_to_postgres() {
    freeze(World::on(Kind::Postgres)).await;
}

/// Holds: Z-61.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_provider_that_is_killed_mid_trade_comes_back() {
    let world = World::new().await;
    let (mut a, mut b) = (world.provider("game-1", 1), world.provider("game-2", 1));
    for epoch in 2..6 {
        a.trades(10);
        b.trades(10);
        let before = a.kill();
        a = world.provider("game-1", epoch);
        a.trades(10);
        assert!(a.acknowledged > before, "{} after {before}", a.acknowledged);
    }
    let acknowledged = [("game-1", a.kill()), ("game-2", b.kill())];
    world.check(acknowledged).await;
}

/// Providers reconnect to a restarted global cache, which grants nothing until earlier holders have
/// reasserted or their leases have expired.
///
/// Holds: Z-54.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn providers_reconnect_to_restarted_global_cache() {
    let mut world = World::new().await;
    let (mut a, mut b) = (world.provider("game-1", 1), world.provider("game-2", 1));
    for epoch in 2..4 {
        a.trades(20);
        b.trades(20);
        let dead = std::mem::replace(&mut world.global_cache, Part::start("nobody"));
        dead.kill();
        world.global_cache = Part::start(&format!("arbiter {} {epoch}", world.addr));
        world.global_cache.wait_for("arbiter ");
    }
    a.trades(20);
    b.trades(20);
    let acknowledged = [("game-1", a.kill()), ("game-2", b.kill())];
    world.check(acknowledged).await;
}

/// How many providers and servers are killed.
fn rounds() -> u64 {
    std::env::var("LINKSTEAD_KILL_ROUNDS").ok().and_then(|text| text.parse().ok()).unwrap_or(20)
}

/// Providers, and sometimes the server, are killed at random moments and restarted at once. No acknowledged
/// trade is lost.
async fn kill(mut world: World) {
    let names = ["game-1", "game-2"];
    let mut parts = names.map(|node| world.provider(node, 1));
    parts.iter_mut().for_each(|part| part.trades(3));
    let mut acknowledged = [0; 2];
    for round in 0..rounds() {
        let mixed = base::hash::mix(round);
        let which = (mixed % 2) as usize;
        // Any moment of a trade, and sometimes none at all.
        parts[which].trades(mixed >> 8 & 3);
        if mixed >> 16 & 3 == 0 {
            let server = world.server.as_mut().unwrap();
            server.kill();
            server.run().unwrap();
        }
        let dead = std::mem::replace(&mut parts[which], Part::start("nobody"));
        acknowledged[which] = acknowledged[which].max(dead.kill());
        parts[which] = world.provider(names[which], round + 2);
    }
    for (part, sure) in parts.iter_mut().zip(acknowledged) {
        part.trades(3);
        assert!(part.acknowledged > sure, "{} after {sure}", part.acknowledged);
    }
    let [a, b] = parts;
    let acknowledged = [("game-1", a.kill()), ("game-2", b.kill())];
    world.check(acknowledged).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn providers_and_postgres_are_killed() {
    kill(World::on(Kind::Postgres)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn providers_and_mariadb_are_killed() {
    kill(World::on(Kind::Mariadb)).await;
}
