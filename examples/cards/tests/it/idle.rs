//! The storage calls of providers whose players do nothing, and their return to work. `UPDATE_EXPECT=1` rewrites the
//! counts.

use std::time::Duration;

use expect_test::expect;
use linkstead::testing::{Cluster, Result, simulated};
use tokio::time::Instant;

use crate::duels::{equip, join, start};

async fn wait(seconds: u64) {
    // Sleep: virtual time.
    tokio::time::sleep(Duration::from_secs(seconds)).await;
}

/// Returns the reads and the writes of an idle minute, and checks that a duel then starts at once.
async fn idle_minute(cluster: Cluster) -> Result<[u64; 2]> {
    let mut players = equip(&cluster).await?;
    // The ledger's first audit begins within a minute.
    wait(70).await;

    let [reads_before, writes_before] = cluster.storage_calls();
    wait(60).await;
    let [reads, writes] = cluster.storage_calls();

    let began = Instant::now();
    start(&mut players).await?;
    assert!(began.elapsed() < Duration::from_secs(1), "the duel took {:?} to start", began.elapsed());
    Ok([reads - reads_before, writes - writes_before])
}

#[simulated(seed = 1)]
async fn idle_provider_seldom_calls_the_storage() -> Result {
    let cluster = Cluster::start(cards::provider).await?;
    let [reads, writes] = idle_minute(cluster).await?;
    expect!["173 reads, 74 writes"].assert_eq(&format!("{reads} reads, {writes} writes"));
    Ok(())
}

/// The match hosts keep reading each other's heartbeats, and one polls for the other's parties and deadlines.
#[simulated(seed = 1)]
async fn two_idle_providers_seldom_write() -> Result {
    let cluster = Cluster::builder(cards::provider).providers(2).start().await?;
    // Their polls follow each other after random latencies, so the counts are rounded.
    let [reads, writes] = idle_minute(cluster).await?.map(|calls| (calls + 30) / 60);
    expect!["26 reads and 2 writes a second"]
        .assert_eq(&format!("{reads} reads and {writes} writes a second"));
    Ok(())
}

#[simulated(seed = 1)]
async fn only_user_of_a_storage_hardly_polls_it() -> Result {
    let cluster = Cluster::builder(cards::provider).exclusive_storage().start().await?;
    let [reads, writes] = idle_minute(cluster).await?;
    expect!["9 reads, 14 writes"].assert_eq(&format!("{reads} reads, {writes} writes"));
    Ok(())
}

/// Both players are connected to their duel, so it stays loaded. Its clock stops in an outage, which takes a write a second.
#[simulated(seed = 1)]
async fn silent_match_hardly_calls_an_exclusive_storage() -> Result {
    let cluster = Cluster::builder(cards::provider).exclusive_storage().start().await?;
    let mut players = equip(&cluster).await?;
    start(&mut players).await?;
    let _duels = [join(&players[0]).await?, join(&players[1]).await?];
    wait(70).await;

    let [reads_before, writes_before] = cluster.storage_calls();
    wait(60).await;
    let [reads, writes] = cluster.storage_calls();
    assert_eq!(cluster.provider(0)?.status()["matches"][0]["matches"], 1);
    expect!["9 reads, 74 writes"].assert_eq(&format!(
        "{} reads, {} writes",
        reads - reads_before,
        writes - writes_before
    ));
    Ok(())
}
