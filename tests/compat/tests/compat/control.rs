//! The control store on each server. It has the rows of the embedded fixture, which the tests of `control` use
//! through the HTTP API.

use anyhow::Result;
use control_store::{DatabaseSettings, Store, Write};
use serde_json::Value;
use servers::{Kind, Redis};

use crate::Fixture;

#[tokio::test]
async fn v1_control_store_opens_on_postgres_and_mariadb() -> Result<()> {
    for (kind, name) in [(Kind::Postgres, "control-postgres.sql"), (Kind::Mariadb, "control-mariadb.sql")] {
        let (_server, url) = Fixture::unpack("v1", name)?.restore(kind)?;
        check(&Store::database(&DatabaseSettings::new(&url)).await?).await?;
    }
    Ok(())
}

#[tokio::test]
async fn v1_control_store_opens_on_redis() -> Result<()> {
    let fixture = Fixture::unpack("v1", "control-redis.rdb")?;
    let dir = fixture.scratch.path().to_string_lossy();
    let redis = Redis::start(&["--appendonly", "no", "--dir", &dir, "--dbfilename", "control-redis.rdb"])?;
    // Redis loads the snapshot only if it starts without an append-only file.
    redis.cli("config set appendonly yes")?;
    check(&Store::redis(&DatabaseSettings::new(&redis.url()), "control:").await?).await
}

async fn check(store: &Store) -> Result<()> {
    let fixture = Fixture::unpack("../../crates/control/tests/it/http", "store-v1")?;
    let embedded = Store::embedded(&fixture.scratch.path().join("control")).await?;
    let expected = embedded.scan_all::<Value>("").await?;
    assert!(expected.len() > 30, "the embedded fixture has only {} rows", expected.len());
    let rows = store.scan_all::<Value>("").await?;
    assert_eq!(rows.len(), expected.len());
    for (row, expected) in rows.iter().zip(&expected) {
        assert_eq!((&row.key, &row.value), (&expected.key, &expected.value));
    }
    let write = Write::put(&rows[0].key, rows[0].version, &"changed");
    assert!(store.commit(write.clone()).await?);
    assert!(!store.commit(write).await?, "the stored version still guards the row");
    Ok(())
}
