//! Call completion: errors, timeouts, cancellation and cleanup.

use std::time::Duration;

use linkstead::code;
use linkstead::identifiers::ServerId;
use linkstead::testing::simulated;

use crate::calls::world::{World, until};

/// Holds: C-29, Z-40.
#[simulated]
async fn local_and_remote_errors_reach_the_caller() {
    let world = World::start(2).await;
    let one = &world.providers[0];
    for server in [1, 2] {
        let server = ServerId(server);
        let error = one.calls.refuse(&one.cx, server, 77).await.unwrap_err();
        assert_eq!(error.to_string(), "code 77: as it was asked to");
        let error = one.calls.panic(&one.cx, server).await.unwrap_err();
        assert!(error.to_string().starts_with(code::EXCEPTION.name), "{error}");
    }
    // Both providers survive.
    one.calls.name(&one.cx, ServerId(2)).await.unwrap();
    world.stop().await;
}

/// Holds: BI-077.
#[simulated]
async fn nested_calls_reject_excess_depth_and_reentry() {
    let world = World::start(2).await;
    let one = &world.providers[0];
    assert_eq!(one.calls.deeper(&one.cx, 0, 1, 7).await.unwrap(), 7);
    let error = one.calls.deeper(&one.cx, 0, 1, 100).await.unwrap_err();
    assert!(error.to_string().starts_with(code::DEPTH.name), "{error}");
    let error = one.calls.deeper(&one.cx, 3, 0, 1).await.unwrap_err();
    assert!(error.to_string().starts_with(code::REENTRANT.name), "{error}");
    // Reentry is also detected through another hash, which another provider may own.
    let error = one.calls.deeper(&one.cx, 3, u32::MAX / 2 + 1, 2).await.unwrap_err();
    assert!(error.to_string().starts_with(code::REENTRANT.name), "{error}");
    world.stop().await;
}

/// Holds: Z-39.
#[simulated]
async fn cancellation_stops_local_and_remote_calls() {
    let world = World::start(2).await;
    let one = &world.providers[0];
    for hash in 0..8 {
        let name = format!("call {hash}");
        let call = one.calls.stay(&one.cx, hash, name.clone());
        assert!(tokio::time::timeout(Duration::from_millis(100), call).await.is_err());
        until(|| world.log.contains(&format!("{name} is dropped"))).await;
    }
    // No call is left, and the hash is free again.
    for provider in &world.providers {
        until(|| provider.running.status()["calls_here"] == 0).await;
    }
    one.calls.linger(&one.cx, 0, "after".into(), 0).await.unwrap();
    world.stop().await;
}

#[simulated]
async fn nested_call_inherits_the_deadline() {
    let world = World::start(2).await;
    let one = &world.providers[0];
    for hash in 0..4 {
        let begun = tokio::time::Instant::now();
        // The inner call's own timeout is 5 s. Either call may time out first.
        match one.calls.nested(&one.cx, hash).await {
            Ok(waited) => assert!((1_500..=2_100).contains(&waited), "it waited {waited} ms"),
            Err(error) => assert!(error.to_string().starts_with(code::TIMEOUT.name), "{error}"),
        }
        assert!(begun.elapsed() < Duration::from_millis(2_500));
        // A spawned call inherits the deadline too, even after the outer call has returned.
        one.calls.nested_beside(&one.cx, hash).await.unwrap();
        let said = |what: &str| world.log.contains(&format!("beside {hash} ended {what}"));
        until(|| said("in time") || said("too late")).await;
        assert!(said("in time"), "the spawned call exceeded the outer call's deadline");
    }
    for provider in &world.providers {
        until(|| provider.running.status()["calls_here"] == 0).await;
    }
    world.stop().await;
}

/// Holds: Z-41.
#[simulated]
async fn hashes_move_without_loss_when_a_provider_leaves() {
    let mut world = World::start(3).await;
    for hash in 0..32 {
        let one = &world.providers[0];
        one.calls.count(&one.cx, hash, 1).await.unwrap();
    }
    world.stop_one(2).await;
    for hash in 0..32 {
        let one = &world.providers[0];
        let begun = tokio::time::Instant::now();
        let (count, by) = loop {
            match one.calls.count(&one.cx, hash, 1).await {
                Ok(counted) => break counted,
                Err(error) => {
                    assert!(begun.elapsed() < crate::calls::world::WAIT_MAX, "{hash}: {error}");
                    // Sleep: between retries, until the service manager's update arrives.
                    tokio::time::sleep(Duration::from_millis(10)).await;
                }
            }
        };
        assert_eq!(count, 2);
        assert_ne!(by, 3, "it has stopped");
    }
    world.add(4).await;
    world.settled().await;
    let mut by_new = 0;
    for hash in 0..32 {
        let one = &world.providers[0];
        let (count, by) = one.calls.count(&one.cx, hash, 1).await.unwrap();
        assert_eq!(count, 3);
        by_new += u32::from(by == 4);
    }
    assert!(by_new > 0, "the new one owns nothing");
    world.stop().await;
}

/// Holds: Z-39.
#[simulated]
async fn stopping_provider_drains_its_calls() {
    let mut world = World::start(2).await;
    let hash = world.hash_of(2).await;
    let (calls, cx) = (world.providers[0].calls.clone(), world.providers[0].cx.clone());
    // One running call, and one queued behind it.
    let linger = |name: &str, millis| {
        let (calls, cx, name) = (calls.clone(), cx.clone(), name.to_owned());
        tokio::spawn(async move { calls.linger(&cx, hash, name, millis).await })
    };
    let first = linger("first", 500);
    until(|| world.log.contains("first begins")).await;
    let second = linger("second", 1_000);
    until(|| world.providers[1].running.status()["calls_here"] == 2).await;
    let gone = tokio::spawn(world.providers.remove(1).stop());
    // The provider leaves the ring while it drains. Its hashes move, and no call is lost.
    while linger("third", 0).await.unwrap().unwrap() != 1 {}
    assert_eq!(first.await.unwrap().unwrap(), 2);
    assert_eq!(second.await.unwrap().unwrap(), 2);
    gone.await.unwrap();
    world.stop().await;
}
