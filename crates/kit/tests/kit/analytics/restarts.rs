//! The sessions that a downtime leaves behind.

use super::*;

/// One provider crashes and the other stops. The players leave during the downtime of three days.
#[simulated]
async fn session_of_an_earlier_run_is_no_activity() -> testing::Result {
    let mut world = World::start(&[]).await?;
    let bob = world.cluster.player("bob").await?;
    let cat = world.cluster.player_with(world.cluster.options("cat").resumable()).await?;
    world.daily("", 1).await?;
    world.cluster.stop_provider(0).await?;
    world.cluster.kill_provider(1).await?;
    bob.go_offline();
    cat.go_offline();
    let stopped_ms = world.cluster.now().duration_since(UNIX_EPOCH)?.as_millis() as u64;

    world.cluster.advance(DAY * 3).await?;
    for provider in 0..2 {
        world.cluster.restart_provider(provider).await?;
    }
    // The first round disconnects the sessions, and the second ends the protection period.
    for seconds in [15, 2] {
        // Sleep: in virtual time, since the outcome is that no count changes.
        tokio::time::sleep(Duration::from_secs(seconds)).await;
        world.cluster.advance(Duration::from_secs(120)).await?;
    }

    let days = world.daily("", 4).await?;
    assert_eq!([&days[""][0]["active"], &days[""][3]["active"]], [3, 0]);
    for name in ["bob", "cat"] {
        let shown = world.cluster.call_function("support.player.show", json!({ "account": name }))?.await?;
        assert!(shown["is_online"] == false && shown["seen_ms"].as_u64().unwrap() <= stopped_ms, "{shown}");
    }
    Ok(())
}
