//! Sessions whose record shows a connection, which may have ended.

use super::*;

const NAMES: [&str; 6] = ["ann", "bob", "cat", "dan", "eve", "fay"];

/// Starts providers that wait 15 s for an unreachable gateway, and connects players who have a device each.
async fn connected(providers: usize) -> Result<(World, Recorder, Vec<Player>)> {
    let recorder = Recorder::default();
    let sender = recorder.clone();
    let settings = [("provider.sessions.link_grace", "15s")];
    let world = World::start(move || Ok(sender.clone()), providers, &settings).await?;

    let mut players = Vec::new();
    for name in NAMES {
        let player = world.cluster.player(name).await?;
        register(&player, "phone", name).await?;
        players.push(player);
    }
    Ok((world, recorder, players))
}

/// Waits until the sessions are disconnected, and for the attempt that follows a postponed one.
async fn assert_all_get(world: &World, recorder: &Recorder, key: &str) -> Result {
    for account in NAMES.map(id) {
        let is_online = || world.transact(|game, tx| game.presence.is_online(tx, &account));
        eventually("the player is offline", async || Ok(!is_online().await?)).await?;
    }
    world.cluster.advance(2 * MINUTE).await?;
    assert_eq!(recorder.take().await, NAMES.map(|name| format!("{name}: {key}")).join(", "));
    Ok(())
}

#[simulated]
async fn session_from_before_a_stop_drops_nothing() -> Result {
    downtime(false).await
}

#[simulated]
async fn session_from_before_a_crash_drops_nothing() -> Result {
    downtime(true).await
}

async fn downtime(is_crash: bool) -> Result {
    let (mut world, recorder, players) = connected(1).await?;
    for name in NAMES {
        world.schedule(name, "energy", 10).await?;
    }
    match is_crash {
        true => world.cluster.kill_provider(0).await?,
        false => world.cluster.stop_provider(0).await?,
    }
    players.iter().for_each(Player::go_offline);

    world.cluster.advance(30 * MINUTE).await?;
    world.cluster.restart_provider(0).await?;
    assert_all_get(&world, &recorder, "energy").await
}

#[simulated]
async fn only_a_confirmed_connection_drops_a_notification() -> Result {
    let (world, recorder, players) = connected(2).await?;
    assert!((0..2).all(|index| players.iter().any(|it| world.cluster.provider_of(it) == Some(index))));
    for name in NAMES {
        world.send(name, "needless").await?;
    }
    assert_eq!(recorder.take().await, "");

    world.cluster.kill_service("linkd-1").await?;
    assert_eq!(recorder.take().await, "");
    for name in NAMES {
        world.send(name, "raid").await?;
    }
    assert_eq!(recorder.take().await, "");
    assert_all_get(&world, &recorder, "raid").await
}
