//! The versions of the data tables that matches use.

use std::time::Duration;

use servers::paused;

use super::duel::*;
use super::manual::{Owner, head};
use super::world::{World, eventually};
use crate::host::{LoadedData, RawTiming, data_in_use};

/// A removal of the version either finds the head, or precedes the request to keep it.
#[test]
fn version_is_kept_after_the_head_and_used_while_unloaded() {
    paused(async {
        let world = World::new(|_| {});
        *world.network.data.lock() = Some("first".to_owned());
        let host = start::<1>(&world, "a");
        let (id, mut ann) = open(&world, &host, "r").await;
        assert_eq!(*world.network.used_when_kept.lock(), ["first"]);

        *world.network.data.lock() = Some("second".to_owned());
        assert_eq!(super::crashes::play(&world, &mut ann, 1, 5).await, Some(Ok(5)));
        host.disconnected(&ann.connection);
        unloaded(&world, &host, id, 1).await;
        assert_eq!(data_in_use(&*world.storage).await.unwrap(), [("first".to_owned(), id)].into());
    });
}

/// The hash of a version is its tick rate, and a match may last for 1,000 ticks.
fn timing_of(data: &LoadedData, _name: &str) -> Option<RawTiming> {
    let tick_rate = data.downcast_ref::<String>()?.parse().ok()?;
    Some(RawTiming {
        tick_rate,
        rewind_max: Duration::ZERO,
        duration_max: Duration::from_secs(1_000) / tick_rate,
        players_wait: Duration::ZERO,
    })
}

#[test]
fn matches_keep_the_tick_rates_of_their_versions() {
    paused(async {
        let world = World::new(|_| {});
        let host = |name| world.host_with(name, |game, _| *game = game.timed_by(Some(timing_of)));
        let first = host("a");
        first.start();

        let mut ids = Vec::new();
        for (rate, account) in [(10, "ann"), (40, "bob")] {
            *world.network.data.lock() = Some(rate.to_string());
            let request = crate::MatchRequest::new(account, &9).player(account);
            let id = world.allocate(&first, &request).await.id;
            let player = world.player(&first, account, id).await;
            let joined =
                eventually(async || first.join(&player.connection, account, player.join.clone()).await.ok());
            assert_eq!(joined.await.tick_rate, rate);
            ids.push(id);
        }

        let before = [head(&first, ids[0]).await.tick, head(&first, ids[1]).await.tick];
        // Sleep: on the paused clock.
        tokio::time::sleep(Duration::from_secs(10)).await;
        assert!(head(&first, ids[0]).await.tick.abs_diff(before[0] + 100) <= 5);
        assert!(head(&first, ids[1]).await.tick.abs_diff(before[1] + 400) <= 5);

        world.kill("a").await;
        let timing = Owner::take_over(&host("b"), ids[0]).await.runner.timing;
        assert_eq!((timing.tick_rate, timing.duration_max), (10, Duration::from_secs(100)));
    });
}
