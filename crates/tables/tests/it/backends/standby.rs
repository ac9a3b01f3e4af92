//! Nothing is acknowledged while the synchronous standby is absent, although a restarted server shows the
//! commits that were waiting for it.

use std::fmt::Debug;
use std::time::Duration;

use ::servers::{Kind, Server, variant};
use bytes::Bytes;
use servers::Poll;
use tables::Backend;
use tables::backend::{Applied, BackendError, Database, DatabaseSettings};

use crate::backends::contract::{ROLES, batch, fence, node, put, value};
use crate::backends::game::PATIENCE;

/// The documented settings, under the names of MariaDB and of MySQL.
const SEMI_SYNC: [&str; 2] = [
    "--log-bin=binlog --sync-binlog=1 --binlog-format=ROW --rpl-semi-sync-master-enabled=ON \
     --rpl-semi-sync-master-wait-point=AFTER_SYNC --rpl-semi-sync-master-wait-no-slave=ON \
     --rpl-semi-sync-master-timeout=4294967295",
    "--log-bin=binlog --sync-binlog=1 --binlog-format=ROW --plugin-load-add=semisync_source.so \
     --rpl-semi-sync-source-enabled=ON --rpl-semi-sync-source-wait-point=AFTER_SYNC \
     --rpl-semi-sync-source-wait-no-replica=ON --rpl-semi-sync-source-timeout=4294967295",
];

/// Restarts the server so that its commits wait for a standby that does not exist.
fn lose_standby(server: &mut Server) {
    let arguments = match server.kind {
        Kind::Postgres => "-csynchronous_standby_names=absent",
        _ => SEMI_SYNC[usize::from(variant::mysqld().is_some())],
    };
    server.restart_with(arguments).unwrap();
}

async fn open(url: &str) -> Database {
    let settings = DatabaseSettings { timeout: Duration::from_secs(1), ..DatabaseSettings::new(url) };
    eventually(async || Database::open(&settings).await.ok()).await
}

async fn eventually<T>(attempt: impl AsyncFnMut() -> Option<T>) -> T {
    Poll::every_ms(50).until("the attempt succeeds", attempt).await
}

/// Retries a write, with a restart after each attempt, until `query` shows it. Neither these attempts nor one
/// that finds the write may succeed.
async fn never_acknowledged<T: Debug>(
    server: &mut Server,
    query: &str,
    write: impl AsyncFn(&Database) -> Result<T, BackendError>,
) {
    eventually(async || {
        write(&open(&server.url("game")).await).await.unwrap_err();
        lose_standby(server);
        (server.sql("game", query).unwrap().trim() == "1").then_some(())
    })
    .await;
    write(&open(&server.url("game")).await).await.unwrap_err();
    lose_standby(server);
}

async fn found_results_wait_for_the_standby(kind: Kind) {
    let mut server = Server::start(kind).unwrap();
    let url = server.create("game").unwrap();
    let database = Database::open(&DatabaseSettings::new(&url)).await.unwrap();
    database.apply(batch(1, 1, 1, Vec::new())).await.unwrap();
    database.raise_fence(Some(node("game-1")), fence(1)).await.unwrap();
    lose_standby(&mut server);
    let second = || batch(1, 2, 2, vec![put(ROLES, "a", 1, "1")]);
    let query = "select count(*) from linkstead_record";
    never_acknowledged(&mut server, query, async |database| database.apply(second()).await).await;
    // The fence is already raised, so the statement itself writes nothing.
    open(&url).await.raise_fence(Some(node("game-1")), fence(1)).await.unwrap_err();
    lose_standby(&mut server);
    let query = "select revision from linkstead_schema";
    never_acknowledged(&mut server, query, async |database| database.register(0, Bytes::from("s")).await)
        .await;
    open(&url).await.schema().await.unwrap_err();
    // Once commits complete again, the batch is acknowledged, and the confirmations have changed nothing.
    server.restart_with(if kind == Kind::Mariadb { "--log-bin=binlog" } else { "" }).unwrap();
    assert_eq!(eventually(async || database.apply(second()).await.ok()).await, Applied::Before);
    assert_eq!(value(&database, ROLES, "a").await.as_deref(), Some("1"));
    assert_eq!(database.apply(batch(1, 3, 3, Vec::new())).await, Ok(Applied::Now));
}

#[tokio::test]
async fn postgres_confirms_found_results() {
    found_results_wait_for_the_standby(Kind::Postgres).await;
}

#[tokio::test]
async fn mariadb_confirms_found_results() {
    found_results_wait_for_the_standby(Kind::Mariadb).await;
}

/// Waits until a commit is waiting for the standby.
async fn commit_waits(server: &Server) {
    let query = "select count(*) from pg_stat_activity where wait_event = 'SyncRep'";
    eventually(async || (server.sql("postgres", query).unwrap().trim() != "0").then_some(())).await;
}

/// A batch that is resent, as a provider does, stays unacknowledged through restarts of the primary. It is
/// acknowledged when the standby returns, and survives the failover.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn postgres_batch_waits_for_the_absent_standby() {
    let mut primary = Server::start(Kind::Postgres).unwrap();
    let url = primary.create("game").unwrap();
    let database = open(&url).await;
    database.apply(batch(1, 1, 1, Vec::new())).await.unwrap();
    let mut standby = primary.standby().unwrap();
    standby.kill();
    let writing = tokio::spawn(async move {
        while database.apply(batch(1, 2, 2, vec![put(ROLES, "a", 1, "1")])).await.is_err() {
            // Sleep: the backoff of a provider.
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    });
    commit_waits(&primary).await;
    for _ in 0..2 {
        primary.restart_with("").unwrap();
        commit_waits(&primary).await;
        assert!(!writing.is_finished(), "acknowledged after a restart");
    }
    standby.run().unwrap();
    tokio::time::timeout(PATIENCE, writing).await.unwrap().unwrap();
    primary.kill();
    standby.promote().unwrap();
    assert_eq!(value(&open(&standby.url("game")).await, ROLES, "a").await.as_deref(), Some("1"));
}

/// PostgreSQL reports a commit as successful after its wait for the standby is cancelled.
#[tokio::test]
async fn postgres_cancelled_wait_fails_the_batch() {
    let mut server = Server::start(Kind::Postgres).unwrap();
    let settings =
        DatabaseSettings { timeout: PATIENCE, ..DatabaseSettings::new(&server.create("game").unwrap()) };
    Database::open(&settings).await.unwrap().apply(batch(1, 1, 1, Vec::new())).await.unwrap();
    lose_standby(&mut server);
    let database = eventually(async || Database::open(&settings).await.ok()).await;
    let applying = database.apply(batch(1, 2, 2, Vec::new()));
    commit_waits(&server).await;
    let cancel = "select pg_cancel_backend(pid) from pg_stat_activity where wait_event = 'SyncRep'";
    server.sql("postgres", cancel).unwrap();
    let error = applying.await.unwrap_err();
    assert!(error.to_string().contains("standby was cancelled"), "{error}");
}
