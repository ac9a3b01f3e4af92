//! Clocks that stop while a match cannot be played.

use std::sync::atomic::Ordering;

use servers::paused;

use super::crashes::play;
use super::duel::*;
use super::world::{World, eventually};
use crate::config::millis;
use crate::host::{Condition, Host};

fn start_stopping(world: &World, name: &str) -> Host {
    start::<1>(world, name)
}

fn start_without_stopping(world: &World, name: &str) -> Host {
    start_with::<1>(world, name, |game| game.stops_clock = false)
}

/// Waits until a host has written a heartbeat that shows its present condition.
pub async fn next_heartbeats(host: &Host) {
    let key = crate::shared::membership::key(&host.0.store, &host.0.record().id());
    let version = async || host.0.store.load(crate::storage::HOSTS, &key).await.unwrap().map(|it| it.version);
    let before = version().await.unwrap_or(0);
    eventually(async || version().await.filter(|version| *version > before + 2)).await;
}

/// Returns the whole hours on the clock of the match's last commit.
async fn hours(host: &Host, id: u64) -> u64 {
    let head = host.0.store.find_head(id).await.unwrap().unwrap().head;
    head.clock.unwrap().elapsed_ms / 3_600_000
}

/// Half of the turn passes before the outage, and the other half after it.
#[test]
fn unloaded_match_loses_no_time_without_hosts() {
    paused(async {
        let world = World::new(|_| {});
        let a = start_stopping(&world, "a");
        let (id, _) = open(&world, &a, "r").await;
        unloaded(&world, &a, id, 0).await;
        world.clock.advance(DAY / 2);
        world.kill("a").await;
        world.clock.advance(10 * DAY);

        let b = start_stopping(&world, "b");
        eventually(async || (hours(&b, id).await == 12).then_some(())).await;
        unloaded(&world, &b, id, 0).await;
        let wake_ms = b.0.store.find_head(id).await.unwrap().unwrap().head.wake_ms;
        assert!(wake_ms <= b.0.now_ms() + millis(DAY / 2));

        world.clock.advance(DAY / 2);
        unloaded(&world, &b, id, TIMED_OUT).await;
        assert!(b.replay(id).await.unwrap()["problem"].is_null());
    });
}

/// The other host runs throughout, but takes the match only a day after its owner's death.
#[tokio::test]
async fn takeover_continues_at_the_last_heartbeat() {
    let world = World::new(|_| {});
    let a = start_stopping(&world, "a");
    let (id, mut ann) = open(&world, &a, "r").await;
    a.join(&ann.connection, "ann", ann.join.clone()).await.unwrap();
    let b = start_stopping(&world, "b");
    next_heartbeats(&b).await;
    world.clock.advance(DAY / 2);

    let paused = world.pause("b").await;
    world.kill("a").await;
    world.clock.advance(DAY);
    drop(paused);

    assert_eq!(play(&world, &mut ann, 1, 5).await, Some(Ok(5)));
    assert_eq!(hours(&b, id).await, 12);
    assert!(b.replay(id).await.unwrap()["problem"].is_null());
}

#[test]
fn clock_stops_while_hosts_or_gateways_are_drained() {
    paused(async {
        let world = World::new(|_| {});
        let host = start_stopping(&world, "a");
        let (id, mut ann) = open(&world, &host, "r").await;
        host.join(&ann.connection, "ann", ann.join.clone()).await.unwrap();

        world.network.conditions.lock().insert("a".to_owned(), Condition::Draining);
        next_heartbeats(&host).await;
        world.clock.advance(2 * DAY);

        world.network.are_gateways_drained.store(true, Ordering::Relaxed);
        world.network.conditions.lock().clear();
        next_heartbeats(&host).await;
        world.clock.advance(2 * DAY);

        assert_eq!(play(&world, &mut ann, 1, 5).await, Some(Ok(5)));
        assert_eq!(hours(&host, id).await, 0);
    });
}

/// A host without the option, such as one of an earlier release, ignores the new field and reads `started_ms`.
#[test]
fn stopped_time_stays_uncharged_without_the_option() {
    paused(async {
        let world = World::new(|_| {});
        let a = start_without_stopping(&world, "a");
        let (id, mut ann) = open(&world, &a, "r").await;
        unloaded(&world, &a, id, 0).await;
        world.kill("a").await;

        start_stopping(&world, "b");
        assert_eq!(play(&world, &mut ann, 1, 5).await, Some(Ok(5)));
        world.kill("b").await;
        world.clock.advance(2 * DAY);
        let c = start_stopping(&world, "c");
        assert_eq!(play(&world, &mut ann, 2, 5).await, Some(Err(NOT_YOUR_TURN)));
        assert_eq!(hours(&c, id).await, 0);
        world.kill("c").await;

        let d = start_without_stopping(&world, "d");
        assert_eq!(play(&world, &mut ann, 3, 5).await, Some(Err(NOT_YOUR_TURN)));
        assert!(d.0.store.find_head(id).await.unwrap().unwrap().head.clock.is_none());
    });
}
