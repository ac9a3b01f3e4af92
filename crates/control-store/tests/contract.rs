//! One suite for every store, on real servers.
#![allow(clippy::unwrap_used)]

use std::os::unix::fs::PermissionsExt;

use control_store::{
    DatabaseSettings, Error, Row, Store, Update, VALUE_BYTES_MAX, Write, ascending, descending,
};
use futures_util::future::join_all;
use servers::{Kind, Redis, Server};

/// `a` and `b` are two connections to one store.
async fn contract(a: &Store, b: &Store) {
    guard_decides_the_whole_write(a, b).await;
    recreated_key_has_another_version(a).await;
    scans_are_ordered_and_stay_in_their_prefix(a).await;
    concurrent_updates_lose_nothing(a, b).await;
    limits_are_enforced(a).await;
}

async fn text(store: &Store, key: &str) -> Option<Row<String>> {
    store.get(key).await.unwrap()
}

async fn guard_decides_the_whole_write(a: &Store, b: &Store) {
    assert!(a.commit(Write::put("g", 0, &"one").and_put("g/other", &"'); drop--\0 玩家")).await.unwrap());
    assert!(!b.commit(Write::put("g", 0, &"two").and_delete("g/other")).await.unwrap());
    let first = text(b, "g").await.unwrap();
    assert_eq!(text(b, "g/other").await.unwrap().value, "'); drop--\0 玩家");
    assert!(b.commit(Write::put("g", first.version, &"two").and_delete("g/other")).await.unwrap());
    assert!(!a.commit(Write::delete("g", first.version).and_put("g/other", &"late")).await.unwrap());
    assert_eq!((text(a, "g").await.unwrap().value.as_str(), text(a, "g/other").await), ("two", None));
    assert_eq!(text(a, "G").await, None, "keys are case-sensitive");
    assert!(matches!(a.get::<u64>("g").await, Err(Error::Damaged { key, .. }) if key == "g"));
}

async fn recreated_key_has_another_version(store: &Store) {
    assert!(store.commit(Write::put("r", 0, &"old")).await.unwrap());
    let old = text(store, "r").await.unwrap().version;
    assert!(store.commit(Write::delete("r", old)).await.unwrap());
    assert!(!store.commit(Write::put("r", old, &"late")).await.unwrap());
    assert!(store.commit(Write::put("r", 0, &"new")).await.unwrap());
    assert!(!store.commit(Write::delete("r", old)).await.unwrap());
}

async fn scans_are_ordered_and_stay_in_their_prefix(store: &Store) {
    let mut write = Write::put("up", 0, &0).and_put("up0", &0).and_put("up/玩家", &1_200);
    for n in 0..1_200 {
        write = write
            .and_put(&format!("up/{}", ascending(n)), &n)
            .and_put(&format!("down/{}", descending(n)), &n);
    }
    assert!(store.commit(write).await.unwrap());
    let values =
        |rows: Result<Vec<Row<u64>>, Error>| rows.unwrap().iter().map(|row| row.value).collect::<Vec<_>>();
    assert_eq!(values(store.scan_all("up/").await), Vec::from_iter(0..=1_200));
    assert_eq!(values(store.scan("down/", None, 2).await), [1_199, 1_198]);
    assert_eq!(values(store.scan("up/", Some(&format!("up/{}", ascending(7))), 2).await), [8, 9]);
    assert_eq!(values(store.scan("up/", Some("a"), 1).await), [0]);
    assert!(values(store.scan("up/", Some("z"), 1).await).is_empty());
    assert!(values(store.scan_all("absent/").await).is_empty());
}

async fn concurrent_updates_lose_nothing(a: &Store, b: &Store) {
    let writer = async |store: &Store| {
        let mut drawn = Vec::new();
        for _ in 0..10 {
            let next = |n: Option<u64>| (Update::Put(n.unwrap_or(0) + 1), n.unwrap_or(0));
            drawn.push(store.update("counter", next).await.unwrap());
        }
        drawn
    };
    let mut drawn = join_all([a, b, a, b, a, b, a, b].map(writer)).await.concat();
    drawn.sort_unstable();
    assert_eq!(drawn, Vec::from_iter(0..80));
}

async fn limits_are_enforced(store: &Store) {
    let largest = "x".repeat(VALUE_BYTES_MAX - 2);
    assert!(store.commit(Write::put("big", 0, &largest)).await.unwrap());
    assert_eq!(text(store, "big").await.unwrap().value, largest);
    let long_key = "k".repeat(2_000);
    let rejected = [
        Write::put("bigger", 0, &format!("{largest}x")),
        Write::put(&long_key, 0, &0),
        Write::put("twice", 0, &0).and_delete("twice"),
    ];
    for write in rejected {
        assert!(matches!(store.commit(write).await, Err(Error::Limit(_))));
    }
    assert_eq!(text(store, &long_key).await, None);
}

async fn on_database(kind: Kind) {
    let server = Server::start(kind).unwrap();
    let settings = DatabaseSettings::new(&server.create("control").unwrap());
    contract(&Store::database(&settings).await.unwrap(), &Store::database(&settings).await.unwrap()).await;
}

#[tokio::test]
async fn memory_meets_the_contract() {
    let store = Store::memory().unwrap();
    contract(&store, &store).await;
}

#[tokio::test]
async fn embedded_store_meets_the_contract() {
    let parent = tempfile::tempdir().unwrap();
    let dir = parent.path().join("control");
    let store = Store::embedded(&dir).await.unwrap();
    assert_eq!(dir.metadata().unwrap().permissions().mode() & 0o077, 0);
    contract(&store, &store).await;
    assert!(matches!(Store::embedded(&dir).await, Err(Error::Setting(_))), "a second process is rejected");
}

#[tokio::test]
async fn postgres_meets_the_contract() {
    on_database(Kind::Postgres).await;
}

#[tokio::test]
async fn mariadb_meets_the_contract() {
    on_database(Kind::Mariadb).await;
}

#[tokio::test]
async fn contract_needs_mongodb() {
    on_database(Kind::SHARDED).await;
}

#[tokio::test]
async fn redis_meets_the_contract_and_reconnects() {
    let mut server = Redis::start(&[]).unwrap();
    let settings = DatabaseSettings::new(&server.url());
    let open = async |prefix| Store::redis(&settings, prefix).await.unwrap();
    let store = open("a:").await;
    contract(&store, &open("a:").await).await;
    assert_eq!(text(&open("b:").await, "g").await, None);
    assert_eq!(store.warnings(), [""; 0]);

    server.kill();
    assert!(matches!(store.get::<String>("g").await, Err(Error::Unavailable(_))));
    server.run().unwrap();
    assert_eq!(text(&store, "g").await.unwrap().value, "two");
}

#[tokio::test]
async fn redis_login_and_unsafe_settings_are_reported() {
    let arguments = ["--requirepass", "s3cret", "--maxmemory-policy", "allkeys-lru"];
    let server = Redis::start(&arguments).unwrap();
    let mut settings = DatabaseSettings::new(&server.url());
    for password in [None, Some("wrong".to_owned())] {
        settings.password = password;
        assert!(
            matches!(Store::redis(&settings, "").await, Err(Error::Setting(why)) if why.contains("login"))
        );
    }
    settings.password = Some("s3cret".to_owned());
    assert_eq!(Store::redis(&settings, "").await.unwrap().warnings().len(), 1);
}

#[tokio::test]
async fn redis_with_a_later_format_is_rejected() {
    let server = Redis::start(&[]).unwrap();
    let settings = DatabaseSettings::new(&server.url());
    Store::redis(&settings, "").await.unwrap().update("format", |_| (Update::Put(2), ())).await.unwrap();
    assert!(
        matches!(Store::redis(&settings, "").await, Err(Error::Setting(why)) if why.contains("format 2"))
    );
}
