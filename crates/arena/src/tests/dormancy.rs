//! A host that has stopped polling does its work as soon as one that polls.

use std::time::Duration;

use servers::paused;

use super::duel::*;
use super::world::{World, eventually};
use crate::host::Host;

async fn until_dormant(host: &Host) {
    eventually(async || host.0.dormancy().is_dormant().then_some(())).await;
    // Each loop ends its current interval.
    wait_ms(2_000).await;
}

async fn wait_ms(millis: u64) {
    // Sleep: on the paused clock.
    tokio::time::sleep(Duration::from_millis(millis)).await;
}

async fn dormant_with_unloaded_match(world: &World) -> (Host, u64) {
    let host = start::<1>(world, "a");
    let (id, _) = open(world, &host, "r").await;
    unloaded(world, &host, id, 0).await;
    until_dormant(&host).await;
    (host, id)
}

#[test]
fn dormant_host_meets_a_deadline() {
    paused(async {
        let world = World::new(|_| {});
        let (host, id) = dormant_with_unloaded_match(&world).await;
        world.clock.advance(DAY - Duration::from_secs(60));
        wait_ms(1_000).await;
        until_dormant(&host).await;

        let wake_ms = host.0.store.find_head(id).await.unwrap().unwrap().head.wake_ms;
        wait_ms(wake_ms - host.0.now_ms() + 300).await;
        assert_eq!(world.rewards(id).await.0, TIMED_OUT);
    });
}

#[test]
fn dormant_host_cancels_an_unloaded_match() {
    paused(async {
        let world = World::new(|_| {});
        let (host, id) = dormant_with_unloaded_match(&world).await;
        world.run(|tx| duels(&host).cancel(tx, id)).await.unwrap();
        wait_ms(300).await;
        assert!(duels(&host).result(id).await.unwrap().is_some());
    });
}

#[test]
fn idle_hosts_stay_placeable_for_each_other() {
    paused(async {
        let world = World::new(|_| {});
        let first = start::<1>(&world, "a");
        until_dormant(&first).await;
        let second = start::<1>(&world, "b");
        wait_ms(2_500).await;

        for _ in 0..200 {
            assert_eq!([first.placeable(), second.placeable()], [2, 2]);
            assert!(!first.0.dormancy().is_dormant());
            wait_ms(100).await;
        }
        assert!(first.0.dormancy().is_idle());
    });
}

/// With this lease, the next scan for orphans is due after the host has become dormant.
#[test]
fn dormant_host_adopts_its_last_orphan() {
    paused(async {
        let world = World::new(|config| config.lease = node::config::Time::secs(30));
        let host = start::<1>(&world, "a");
        let (id, _) = open(&world, &host, "r").await;
        unloaded(&world, &host, id, 0).await;

        let store = &host.0.store;
        let before = store.find_head(id).await.unwrap().unwrap();
        crate::storage::journal::Journal::orphan(store, &before).await.unwrap();
        wait_ms(35_000).await;
        assert!(store.find_head(id).await.unwrap().unwrap().head.epoch > before.head.epoch);
    });
}
