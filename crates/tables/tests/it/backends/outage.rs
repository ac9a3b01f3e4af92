//! Servers die, stall, fill up, are partitioned and fail over during writes. Waiters get a result, the
//! process survives, and no acknowledged commit is lost or duplicated.

use std::time::Duration;

use ::servers::proxy::Way;
use ::servers::{Kind, Proxy, Server};
use tables::backend::{BackendError, Database, DatabaseSettings, FailureKind};
use tables::{Backend, Error};

use crate::backends::contract::{ROLES, batch, put, value};
use crate::backends::game::{Earning, Game, check};

async fn killed_mid_flush(kind: Kind) {
    let mut server = Server::start(kind).unwrap();
    let url = server.create("game").unwrap();
    let game = Game::open(&url, 1).await;
    let earning = Earning::start(&game, 2_000).await;
    for _ in 0..4 {
        earning.more(40).await;
        server.kill();
        game.until("failing", |status| status.failing.is_some()).await;
        server.run().unwrap();
    }
    earning.more(40).await;
    let counts = earning.end().await;
    assert_eq!(game.db.status().lost, 0);
    game.db.stop().await;
    check(&url, &counts).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn postgres_is_killed_mid_flush() {
    killed_mid_flush(Kind::Postgres).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn mariadb_is_killed_mid_flush() {
    killed_mid_flush(Kind::Mariadb).await;
}

/// Answers get lost, connections break, and every commit is made exactly once.
async fn disconnected(kind: Kind) {
    let server = Server::start(kind).unwrap();
    let proxy = Proxy::start(server.port).unwrap();
    server.create("game").unwrap();
    let game = Game::open(&server.url_at(proxy.port, "game"), 1).await;
    let earning = Earning::start(&game, 100).await;
    for round in 0..6 {
        earning.more(20).await;
        if round % 2 == 0 {
            proxy.set(Way::Broken);
        } else {
            // Requests in flight are applied, but their responses are lost.
            proxy.set(Way::Deaf);
        }
        game.until("failing", |status| status.failing.is_some()).await;
        proxy.set(Way::Open);
        proxy.break_all();
    }
    earning.more(20).await;
    let counts = earning.end().await;
    game.db.stop().await;
    for (sure, tried) in &counts {
        assert_eq!(sure, tried, "each is answered in the end");
    }
    check(&server.url("game"), &counts).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn postgres_is_disconnected() {
    disconnected(Kind::Postgres).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn mariadb_is_disconnected() {
    disconnected(Kind::Mariadb).await;
}

async fn stalls(kind: Kind) {
    let server = Server::start(kind).unwrap();
    let url = server.create("game").unwrap();
    let game = Game::open(&url, 1).await;
    let earning = Earning::start(&game, 100).await;
    earning.more(20).await;
    server.signal("STOP").unwrap();
    let status = game.until("failing", |status| status.failing.is_some()).await;
    let why = status.failing.unwrap();
    assert!(why.contains("too slow") || why.contains("is unreachable"), "{why}");
    // A cache miss fails with an error.
    let cold = game.db.run(|tx| game.purses.get(tx, &77)).await.unwrap_err();
    let slow = matches!(
        cold,
        Error::Storage(BackendError::Database { trouble: FailureKind::Slow | FailureKind::Away, .. })
    );
    assert!(slow, "{cold}");
    server.signal("CONT").unwrap();
    earning.more(20).await;
    game.until("well", |status| status.failing.is_none()).await;
    let counts = earning.end().await;
    game.db.stop().await;
    check(&url, &counts).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn postgres_stalls() {
    stalls(Kind::Postgres).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn mariadb_stalls() {
    stalls(Kind::Mariadb).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn outages_lose_nothing_needs_mongodb() {
    for kind in [Kind::REPLICA_SET, Kind::SHARDED] {
        killed_mid_flush(kind).await;
        disconnected(kind).await;
        stalls(kind).await;
    }
}

/// A server may exit when its disk is full, so the test restarts it as a supervisor would.
async fn disk_full(kind: Kind, mib: u32, while_full: fn(&Server)) {
    let mut server = Server::on_small_disk(kind, mib).unwrap();
    let url = server.create("game").unwrap();
    let game = Game::open(&url, 1).await;
    let earning = Earning::start(&game, 700_000).await;
    server.fill_disk(true).unwrap();
    let status = game.until("failing", |status| status.failing.is_some()).await;
    println!("{}", status.failing.unwrap());
    while_full(&server);
    server.fill_disk(false).unwrap();
    let mut recovered = Box::pin(earning.more(8));
    while tokio::time::timeout(Duration::from_millis(100), &mut recovered).await.is_err() {
        server.run_if_exited().unwrap();
    }
    drop(recovered);
    let counts = earning.end().await;
    assert_eq!(game.db.status().lost, 0);
    game.db.stop().await;
    check(&url, &counts).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn postgres_disk_is_full_needs_mount() {
    disk_full(Kind::Postgres, 120, |_| ()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn mariadb_disk_is_full_needs_mount() {
    disk_full(Kind::Mariadb, 220, |_| ()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn mariadb_exits_on_a_full_disk_needs_mount() {
    disk_full(Kind::Mariadb, 220, |server| server.signal("KILL").unwrap()).await;
}

/// A read-only server is skipped, and reported if there is no other.
async fn read_only(kind: Kind, (say, unsay): (&str, &str)) {
    let servers = [Server::start(kind).unwrap(), Server::start(kind).unwrap()];
    let urls = servers.each_ref().map(|server| server.create("game").unwrap());
    let both = urls[0].replace("/game", &format!(",127.0.0.1:{}/game", servers[1].port));
    let home = if kind == Kind::Postgres { "postgres" } else { "mysql" };
    servers[0].sql(home, say).unwrap();
    let refused = Database::open(&DatabaseSettings::new(&urls[0])).await.unwrap_err();
    let known =
        matches!(refused, BackendError::Database { trouble: FailureKind::ReadOnly | FailureKind::Away, .. });
    assert!(known, "{refused}");
    let backend = Database::open(&DatabaseSettings::new(&both)).await.unwrap();
    backend.apply(batch(1, 1, 1, vec![put(ROLES, "a", 1, "1")])).await.unwrap();
    let second = Database::open(&DatabaseSettings::new(&urls[1])).await.unwrap();
    assert_eq!(value(&second, ROLES, "a").await.as_deref(), Some("1"));
    // A different database has a different storage id.
    servers[0].sql(home, unsay).unwrap();
    let other = Database::open(&DatabaseSettings::new(&urls[0])).await.unwrap();
    assert_ne!(other.id(), second.id());
    drop(servers);
    let gone = backend.load(ROLES, b"a").await.unwrap_err();
    assert!(matches!(gone, BackendError::Database { trouble: FailureKind::Away, .. }), "{gone}");
}

#[tokio::test]
async fn read_only_postgres_is_skipped() {
    read_only(
        Kind::Postgres,
        (
            "alter database game set default_transaction_read_only = on",
            "alter database game set default_transaction_read_only = off",
        ),
    )
    .await;
}

#[tokio::test]
async fn read_only_mariadb_is_skipped() {
    read_only(Kind::Mariadb, ("set global read_only = 1", "set global read_only = 0")).await;
}

/// A different database appears at the same address.
async fn other_database(kind: Kind) {
    let servers = [Server::start(kind).unwrap(), Server::start(kind).unwrap()];
    for server in &servers {
        server.create("game").unwrap();
    }
    let proxy = Proxy::start(servers[0].port).unwrap();
    let url = servers[0].url_at(proxy.port, "game");
    let backend = Database::open(&DatabaseSettings::new(&url)).await.unwrap();
    backend.apply(batch(1, 1, 1, vec![put(ROLES, "a", 1, "1")])).await.unwrap();
    proxy.lead_to(servers[1].port);
    proxy.break_all();
    let is_refused = async |cause: &str| {
        let refused = backend.apply(batch(1, 2, 2, vec![put(ROLES, "a", 1, "2")])).await.unwrap_err();
        let denied = matches!(&refused, BackendError::Database { trouble: FailureKind::Denied, .. });
        if denied && refused.to_string().contains(cause) { Ok(()) } else { Err(refused) }
    };
    is_refused("tables are missing").await.unwrap();

    let other = Database::open(&DatabaseSettings::new(&servers[1].url("game"))).await.unwrap();
    let is_other = async || is_refused("but the server has storage").await;
    servers::Poll::every_ms(50).until("the other storage is refused", is_other).await;
    assert_eq!(other.tables().await, Ok(Vec::new()));
}

#[tokio::test]
async fn different_database_is_rejected() {
    for kind in Kind::selected() {
        other_database(kind).await;
    }
}

/// The primary dies, the standby is promoted, and the game continues on it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn postgres_fails_over() {
    let mut first = Server::start(Kind::Postgres).unwrap();
    let url = first.create("game").unwrap();
    let second = first.standby().unwrap();
    let both = url.replace("/game", &format!(",127.0.0.1:{}/game", second.port));
    let game = Game::open(&both, 1).await;
    let earning = Earning::start(&game, 100).await;
    earning.more(40).await;
    first.kill();
    game.until("failing", |status| status.failing.is_some()).await;
    second.promote().unwrap();
    earning.more(40).await;
    let counts = earning.end().await;
    assert_eq!(game.db.status().lost, 0);
    game.db.stop().await;
    check(&second.url("game"), &counts).await;
}
