//! Service manager fixtures: the same state in sled, redb and Raft, and a snapshot of its first half.

use anyhow::{Context, Result};
use consensus::Member;
use linkstead_compat_tests::manager::{Manager, NODE, claim};
use linkstead_compat_tests::{TIMEOUT, retry};
use service_manager::config::StoreKind;

use crate::Fixture;

/// The lower bound of new epochs. It is below the stored epochs, so only the fixture can raise them.
const EPOCH_START: u64 = 1;

#[tokio::test(flavor = "multi_thread")]
async fn v1_sled_store_retains_epochs_claims_and_ids() -> Result<()> {
    check(StoreKind::Sled, "service-manager-sled").await
}

#[tokio::test(flavor = "multi_thread")]
async fn v1_redb_store_retains_epochs_claims_and_ids() -> Result<()> {
    check(StoreKind::Redb, "service-manager-redb").await
}

/// The snapshot holds the changes of `game-1`; those of `game-2` are only in the log after it.
#[tokio::test(flavor = "multi_thread")]
async fn v1_raft_member_retains_epochs_claims_and_ids() -> Result<()> {
    check(StoreKind::Raft, "service-manager-raft").await
}

/// The backup was taken before `game-2` joined. The restore skips 100 IDs of each sequence.
#[tokio::test(flavor = "multi_thread")]
async fn v1_snapshot_restores_a_new_raft_group() -> Result<()> {
    let fixture = Fixture::unpack("v1", "service-manager.snapshot")?;
    let data_dir = fixture.scratch.path().join("restored");
    let member = Member { node: NODE.to_owned(), address: net::port::reserve()?.to_string() };
    service_manager::restore(&fixture.path, &data_dir, &member, 100, EPOCH_START)?;

    let mut manager = Manager::start(StoreKind::Raft, &data_dir, EPOCH_START)?;
    let status = manager.loaded().await?;
    assert_eq!((&status["epoch_max"], &status["claims"]), (&"1001".into(), &1.into()), "{status}");
    let client = manager.join("game-3")?;
    client.epoch().await?;
    assert!(!claim(&client, "ticket/1", "other").await?);
    assert!(claim(&client, "ticket/2", "other").await?);
    assert_eq!(client.allocate_ids("guild", 1, TIMEOUT).await?, 111..112);
    assert_eq!(client.allocate_ids("match", 1, TIMEOUT).await?, 601..602);
    manager.stop().await
}

async fn check(store: StoreKind, name: &str) -> Result<()> {
    let fixture = Fixture::unpack("v1", name)?;
    let mut manager = Manager::start(store, &fixture.path, EPOCH_START)?;
    let status = manager.loaded().await?;
    assert_eq!((&status["epoch_max"], &status["claims"]), (&"1002".into(), &2.into()), "{status}");
    if store == StoreKind::Raft {
        assert_eq!(status["raft"]["snapshot"], 7, "{status}");
    }

    let client = manager.join("game-3")?;
    let mut orphaned = client.name_offline("timers");
    assert!(client.epoch().await?.0 > 1_002);
    for (key, value) in [("ticket/1", "alice"), ("ticket/2", "bob")] {
        assert!(!claim(&client, key, "other").await?, "{key} was lost");
        assert!(claim(&client, key, value).await?, "{key} has another value");
    }
    assert_eq!(client.allocate_ids("guild", 1, TIMEOUT).await?, 16..17);
    assert_eq!(client.allocate_ids("match", 1, TIMEOUT).await?, 501..502);
    let work = tokio::time::timeout(TIMEOUT, orphaned.recv()).await?.context("the client stopped")?;
    assert_eq!((work.id.as_str(), work.node.as_str(), work.epoch.0), ("timers", "game-1", 1_001));
    assert!(claim(&client, "ticket/3", "carol").await?);
    manager.stop().await?;

    // Retries because background threads may hold the data directory's lock briefly after the stop.
    let (status, manager) = retry(async || {
        let mut manager = Manager::start(store, &fixture.path, EPOCH_START)?;
        Ok((manager.loaded().await?, manager))
    })
    .await?;
    assert_eq!(status["claims"], 3, "{status}");
    let client = manager.join("game-4")?;
    client.epoch().await?;
    assert_eq!(client.allocate_ids("guild", 1, TIMEOUT).await?, 17..18);
    manager.stop().await
}
