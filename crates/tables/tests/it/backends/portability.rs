//! Real servers that are made to differ as TiDB and CockroachDB are reported to. Neither of those is run.

use ::servers::{Kind, Proxy, Server, variant};
use tables::backend::{Database, DatabaseSettings};

use crate::backends::conditional::one_concurrent_conditional_write_wins;
use crate::backends::servers::name;
use crate::backends::world::World;

/// Races two writers on a server that receives `replacement` in place of `text`.
async fn race_with_rewritten_sql(kind: Kind, text: &str, replacement: &str) {
    let server = Server::start(kind).unwrap();
    server.create("game").unwrap();
    let proxy = Proxy::start(server.port).unwrap();
    proxy.rewrite(text, replacement);
    let url = format!("{}?sslmode=disable", server.url_at(proxy.port, "game"));
    one_concurrent_conditional_write_wins(&World::Server(name(kind), url)).await;
    assert!(proxy.rewrites() > 0, "no statement contains {text:?}");
}

#[tokio::test]
async fn one_write_wins_without_locking_reads() {
    race_with_rewritten_sql(Kind::Mariadb, "for update skip locked", "").await;
}

#[tokio::test]
async fn unknown_planner_setting_is_skipped() {
    race_with_rewritten_sql(Kind::Postgres, "enable_hashjoin", "enable_nonesuch").await;
}

#[tokio::test]
async fn tables_are_created_without_advisory_locks() {
    race_with_rewritten_sql(Kind::Postgres, "pg_advisory", "pg_nonesuch").await;
}

async fn warnings(url: &str) -> String {
    Database::open(&DatabaseSettings::new(url)).await.unwrap().warnings().await.unwrap().join("\n")
}

async fn lacks_standby(url: &str) -> bool {
    Database::open(&DatabaseSettings::new(url)).await.unwrap().standby_warning().await.unwrap().is_some()
}

#[tokio::test]
async fn unsafe_mysql_server_causes_warnings() {
    let mut server = Server::start(Kind::Mariadb).unwrap();
    let url = server.create("game").unwrap();
    assert_eq!(warnings(&url).await, "");
    assert!(lacks_standby(&url).await);
    server.sql("game", "set global innodb_flush_log_at_trx_commit = 2").unwrap();
    assert!(warnings(&url).await.contains("power failure"));
    // Only MariaDB can report another version.
    if variant::mysqld().is_none() {
        server.sql("game", "set global rpl_semi_sync_master_enabled = ON").unwrap();
        assert!(!lacks_standby(&url).await);
        server.restart_with("--version=8.0.11-TiDB-v8.5.6").unwrap();
        assert!(warnings(&url).await.contains("TiDB"));
    }
}

#[tokio::test]
async fn unsafe_postgres_server_causes_warnings() {
    let mut server = Server::start(Kind::Postgres).unwrap();
    server.restart_with("-cfsync=off").unwrap();
    let url = server.create("game").unwrap();
    let version =
        "create function public.version() returns text language sql as $$select 'CockroachDB CCL'$$";
    server.sql("game", version).unwrap();
    let found = warnings(&format!("{url}?schema=public,pg_catalog")).await;
    assert!(found.contains("CockroachDB") && found.contains("fsync"), "{found}");
    assert!(lacks_standby(&url).await);
    server.restart_with("-csynchronous_standby_names=standby").unwrap();
    assert!(!lacks_standby(&url).await);
}
