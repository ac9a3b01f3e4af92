//! Logins, URL parameters and server limits on real servers.

use std::time::Duration;

use ::servers::{Kind, Server, variant};
use base::Retry;
use bytes::Bytes;
use tables::Backend;
use tables::backend::{Applied, BackendError, Change, Database, DatabaseSettings, FailureKind};

use crate::backends::contract::{ROLES, batch, put};

async fn open(url: &str) -> Result<Database, BackendError> {
    Database::open(&DatabaseSettings::new(url)).await
}

/// The first host accepts connections and never responds.
async fn frozen_first_host(kind: Kind) {
    let (frozen, live) = (Server::start(kind).unwrap(), Server::start(kind).unwrap());
    live.create("game").unwrap();
    let both = frozen.create("game").unwrap().replace("/game", &format!(",127.0.0.1:{}/game", live.port));
    frozen.signal("STOP").unwrap();
    let settings = DatabaseSettings { timeout: Duration::from_secs(3), ..DatabaseSettings::new(&both) };
    let database = Database::open(&settings).await.unwrap();
    database.apply(batch(1, 1, 1, vec![put(ROLES, "a", 1, "1")])).await.unwrap();
    assert_eq!(live.sql("game", "select count(*) from linkstead_record").unwrap().trim(), "1");
}

#[tokio::test]
async fn frozen_postgres_host_is_skipped() {
    frozen_first_host(Kind::Postgres).await;
}

#[tokio::test]
async fn frozen_mariadb_host_is_skipped() {
    frozen_first_host(Kind::Mariadb).await;
}

/// The password is accepted escaped, unescaped and as a parameter. Mistakes are permanent errors without it.
async fn logins(kind: Kind) {
    let mut server = Server::start(kind).unwrap();
    server.create("game").unwrap();
    server.add_user("game", "player", "pl/u@m#?%").unwrap();
    let url = server.url("game");
    let (scheme, location) = (url.split_once("://").unwrap().0, url.split_once('@').unwrap().1);
    for (login, query) in [
        ("player:pl/u@m#?%", ""),
        ("player:pl%2Fu%40m%23%3F%25", "?charset=utf8mb4&connect_timeout=30"),
        ("player", "?password=pl/u@m#?%&sslmode=prefer"),
    ] {
        open(&format!("{scheme}://{login}@{location}{query}")).await.unwrap();
    }
    // MySQL always offers TLS, with a certificate of its own.
    let tls = if kind == Kind::Mariadb && variant::mysqld().is_some() { "verify-full" } else { "require" };
    for url in [
        format!("{scheme}://player:wrong-plum@{location}"),
        format!("{scheme}://player@{location}"),
        format!("{scheme}://player:pl/u@m#?%@{location}-missing"),
        format!("{url}?sslmode={tls}"),
        format!("{url}?require_ssl=true"),
    ] {
        let error = open(&url).await.unwrap_err();
        let text = error.to_string();
        assert!(
            error.retry() == Retry::Never && !text.contains("plum") && !text.contains("pl/u"),
            "{url}: {text}"
        );
    }
}

#[tokio::test]
async fn postgres_login_mistakes_are_permanent() {
    logins(Kind::Postgres).await;
}

#[tokio::test]
async fn mariadb_login_mistakes_are_permanent() {
    logins(Kind::Mariadb).await;
}

#[tokio::test]
async fn postgres_options_apply_to_the_session() {
    let server = Server::start(Kind::Postgres).unwrap();
    let url = server.create("game").unwrap();
    server.sql("game", "create schema isles").unwrap();
    let database = open(&format!("{url}?options=-c%20search_path%3Disles,public")).await.unwrap();
    database.apply(batch(1, 1, 1, vec![put(ROLES, "a", 1, "1")])).await.unwrap();
    assert_eq!(server.sql("game", "select count(*) from isles.linkstead_record").unwrap().trim(), "1");
    for (query, words) in [("options=-c colour=blue", "colour"), ("schema=missing", "no schema")] {
        let error = open(&format!("{url}?{query}")).await.unwrap_err();
        assert!(error.retry() == Retry::Never && error.to_string().contains(words), "{error}");
    }
}

/// An Aurora reader sets only this variable.
#[tokio::test]
async fn innodb_read_only_mariadb_is_skipped() {
    let mut server = Server::start(Kind::Mariadb).unwrap();
    let url = server.create("game").unwrap();
    open(&url).await.unwrap();
    server.shut_down().unwrap();
    server.restart_with("--innodb-read-only=ON").unwrap();
    let error = open(&url).await.unwrap_err();
    assert!(matches!(error, BackendError::Database { trouble: FailureKind::ReadOnly, .. }), "{error}");
}

/// Statements are split to fit. A record that cannot fit names the variable, and is written once it is raised.
#[tokio::test]
async fn mariadb_max_allowed_packet_is_respected() {
    let server = Server::start(Kind::Mariadb).unwrap();
    let url = server.create("game").unwrap();
    server.sql("game", "set global max_allowed_packet = 65536").unwrap();
    let database = open(&url).await.unwrap();
    let keys: Vec<_> = (0..300).map(|number| format!("{number:01000}")).collect();
    let puts: Vec<_> = keys.iter().map(|key| put(ROLES, key, 1, &"v".repeat(3_000))).collect();
    database.apply(batch(1, 1, 1, puts.clone())).await.unwrap();
    let loads: Vec<_> = keys.iter().map(|key| database.load(ROLES, key.as_bytes())).collect();
    for load in loads {
        assert!(load.await.unwrap().is_some());
    }
    let removes = puts.into_iter().map(|change| Change { value: None, ..change }).collect();
    database.apply(batch(1, 2, 2, removes)).await.unwrap();
    let large = Change { value: Some(Bytes::from(vec![0; 100_000])), ..put(ROLES, "a", 1, "") };
    let error = database.apply(batch(1, 3, 3, vec![large.clone()])).await.unwrap_err();
    assert!(error.to_string().contains("max_allowed_packet is 65536"), "{error}");
    server.sql("game", "set global max_allowed_packet = 2097152").unwrap();
    assert_eq!(database.apply(batch(1, 3, 3, vec![large])).await, Ok(Applied::Now));
}
