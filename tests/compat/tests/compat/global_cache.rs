//! The global cache fixture: a Raft snapshot and the log entries after it.

use anyhow::{Context, Result};
use global_cache::Server;
use global_cache::lock_manager::Mode::{self, Modify, Share};
use linkstead_compat_tests::cache::{self, Provider};
use linkstead_compat_tests::retry;
use wire::cache::mode::MODIFY;

use crate::Fixture;

/// The snapshot holds the session and grants of `game-1`; the rest is only in the log after it.
#[tokio::test(flavor = "multi_thread")]
async fn v1_raft_member_retains_sessions_and_grants() -> Result<()> {
    let fixture = Fixture::unpack("v1", "global-cache-raft")?;
    let server = cache::start(&fixture.path, 100).await?;
    for (node, epoch, session) in [("game-1", 11, 1), ("game-2", 12, 2), ("game-3", 14, 4)] {
        let welcome = Provider::login(&server, node, epoch).await?.welcome;
        assert_eq!((welcome.fresh, welcome.epoch, welcome.session), (false, 7, session), "{node}");
    }
    assert_eq!(server.group().context("no Raft group")?.status().snapshot, Some(5));
    check_holders(&server, "role/1", &[("game-1", Modify, 1)]).await?;
    check_holders(&server, "role/2", &[("game-1", Share, 2), ("game-2", Share, 3)]).await?;
    check_holders(&server, "role/3", &[]).await?;
    check_holders(&server, "role/4", &[("game-3", Modify, 5)]).await?;

    let mut provider = Provider::login(&server, "game-4", 15).await?;
    assert_eq!((provider.welcome.epoch, provider.welcome.session), (7, 5));
    let (grant, evictions) = provider.acquire("role/3", MODIFY).await?;
    // Sequence numbers are reserved in blocks of 2^20, and a new leader skips the rest of the block.
    assert!(grant.seq > 1 << 20, "{grant:?}");
    let fences: Vec<_> = evictions.iter().map(|fence| (&*fence.node, fence.epoch, fence.session)).collect();
    assert_eq!(fences, [("", 7, 0), ("game-3", 7, 4)]);
    server.stop().await;
    drop(server);

    // Retries because background threads may hold the data directory's lock briefly after the stop.
    let server = retry(async || cache::start(&fixture.path, 200).await).await?;
    assert!(!Provider::login(&server, "game-4", 15).await?.welcome.fresh);
    check_holders(&server, "role/3", &[("game-4", Modify, grant.seq)]).await?;
    server.stop().await;
    Ok(())
}

/// `expected` lists the node, mode and grant sequence number of each holder.
async fn check_holders(server: &Server, key: &str, expected: &[(&str, Mode, u64)]) -> Result<()> {
    let record = server.record(key.into()).await?;
    let mut holders: Vec<_> =
        record.holders.iter().map(|(node, mode, seq)| (node.as_str(), *mode, seq.0)).collect();
    holders.sort_by_key(|holder| holder.0);
    assert_eq!(holders, expected, "{key}");
    Ok(())
}
