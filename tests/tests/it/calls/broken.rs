//! Exactly-once calls across broken connections, ownership changes and lease expiry.

use std::time::Duration;

use linkstead::code;
use linkstead::identifiers::ServerId;
use linkstead::named_services::NodeState;
use linkstead::testing::simulated;
use servers::Poll;
use tokio::time::Instant;

use crate::calls::line::{Line, Way};
use crate::calls::world::{Provider, World, until};

/// Waits until `callee` has finished its calls, whose responses the proxy drops.
async fn until_served(callee: &Provider, served: u64) {
    until(|| callee.served() > served && callee.running.status()["calls_here"] == 0).await;
}

/// Breaks the open connections and accepts new ones.
fn break_once(line: &Line) {
    line.set(Way::Broken);
    line.set(Way::Open);
}

#[simulated]
async fn transaction_with_a_lost_response_runs_once() {
    let (world, line) = World::with_proxy().await;
    let (callee, caller) = (&world.providers[0], &world.providers[1]);
    let hash = world.hash_of(1).await;
    let (calls, cx, served) = (caller.calls.clone(), caller.cx.clone(), callee.served());
    line.set(Way::Deaf);
    let call = tokio::spawn(async move { calls.count(&cx, hash, 1).await });
    until_served(callee, served).await;
    break_once(&line);
    assert_eq!(call.await.unwrap().unwrap(), (1, 1));
    assert_eq!(callee.calls.count(&callee.cx, hash, 0).await.unwrap(), (1, 1), "it was done twice");
    world.stop().await;
}

#[simulated]
async fn plain_call_with_a_lost_response_runs_once() {
    let (world, line) = World::with_proxy().await;
    let (callee, caller) = (&world.providers[0], &world.providers[1]);
    let hash = world.hash_of(1).await;
    let (calls, cx, served) = (caller.calls.clone(), caller.cx.clone(), callee.served());
    line.set(Way::Deaf);
    let call = tokio::spawn(async move { calls.linger(&cx, hash, "it".into(), 0).await });
    until_served(callee, served).await;
    break_once(&line);
    assert_eq!(call.await.unwrap().unwrap(), 1);
    assert_eq!(world.log.take(), ["it begins", "it ends"]);
    world.stop().await;
}

/// Holds: Z-41.
#[simulated]
async fn transaction_runs_once_across_an_owner_change() {
    let (world, line) = World::with_proxy().await;
    let (callee, caller) = (&world.providers[0], &world.providers[1]);
    let hash = world.hash_of(1).await;
    let (calls, cx, served) = (caller.calls.clone(), caller.cx.clone(), callee.served());
    line.set(Way::Deaf);
    let call = tokio::spawn(async move { calls.count(&cx, hash, 1).await });
    until_served(callee, served).await;
    // The caller now owns every hash; the former owner keeps running without noticing.
    callee.service_manager.register(Vec::new());
    let looks = || async {
        let other = caller.calls.count(&caller.cx, hash + 8, 0);
        tokio::time::timeout(Duration::from_millis(100), other).await.is_ok_and(|counted| counted.is_ok())
    };
    Poll::every_ms(5).until("the caller owns the hash", looks).await;
    break_once(&line);
    assert_eq!(call.await.unwrap().unwrap(), (1, 1), "the retry must return the first result");
    assert_eq!(caller.calls.count(&caller.cx, hash, 0).await.unwrap(), (1, 2), "it was done twice");
    world.stop().await;
}

/// The connection closes and stays down, as after a kill.
///
/// Holds: C-26, C-27.
#[simulated]
async fn calls_to_a_lost_provider_fail_in_time() {
    let (world, line) = World::with_proxy().await;
    let callee = &world.providers[0];
    let caller = &world.providers[1];
    let hash = world.hash_of(1).await;
    let served = callee.served();

    line.set(Way::Deaf);
    let calls = caller.calls.clone();
    let cx = caller.cx.clone();
    let pending = tokio::spawn(async move { calls.linger(&cx, hash, "it".into(), 0).await.map(drop) });
    until_served(callee, served).await;

    line.set(Way::Broken);
    let broken = Instant::now();
    pending.await.unwrap().unwrap_err();
    assert!(broken.elapsed() < Duration::from_secs(3), "{:?}", broken.elapsed());

    let asked = Instant::now();
    caller.calls.linger(&caller.cx, hash, "it".into(), 0).await.unwrap_err();
    caller.calls.name(&caller.cx, ServerId(1)).await.unwrap_err();
    assert!(asked.elapsed() < Duration::from_millis(50), "{:?}", asked.elapsed());
    world.stop().await;
}

/// No connection closes, as in a partition or a freeze. The caller misses three heartbeats of one second, and
/// then waits two seconds for the provider to return.
///
/// Holds: C-06, C-27.
#[simulated]
async fn calls_to_a_silent_provider_fail_in_time() {
    let (world, line) = World::with_proxy().await;
    let caller = &world.providers[1];
    let hash = world.hash_of(1).await;

    line.set(Way::Deaf);
    let silenced = Instant::now();
    let calls = caller.calls.clone();
    let cx = caller.cx.clone();
    let plain = tokio::spawn(async move { calls.linger(&cx, hash, "it".into(), 0).await.map(drop) });
    let calls = caller.calls.clone();
    let cx = caller.cx.clone();
    let transaction = tokio::spawn(async move { calls.count(&cx, hash + 8, 1).await.map(drop) });

    until(|| caller.running.nodes().list().iter().any(|node| node.state == NodeState::Offline)).await;
    assert!(silenced.elapsed() < Duration::from_millis(3_250), "{:?}", silenced.elapsed());

    for call in [plain, transaction] {
        let error = call.await.unwrap().unwrap_err().to_string();
        assert!(error.starts_with(code::UNAVAILABLE.name) && error.contains("unknown"), "{error}");
    }
    assert!(silenced.elapsed() < Duration::from_millis(5_250), "{:?}", silenced.elapsed());

    line.set(Way::Broken);
    world.stop().await;
}

/// A call whose retry cannot be sent must not be reported as not executed.
#[simulated]
async fn failed_retry_reports_an_unknown_outcome() {
    let (world, line) = World::with_proxy().await;
    let (callee, caller) = (&world.providers[0], &world.providers[1]);
    let hash = world.hash_of(1).await;
    let served = callee.served();
    line.set(Way::Deaf);
    let (calls, cx) = (caller.calls.clone(), caller.cx.clone());
    let plain = tokio::spawn(async move { calls.linger(&cx, hash, "it".into(), 0).await.map(drop) });
    let (calls, cx) = (caller.calls.clone(), caller.cx.clone());
    let kept = tokio::spawn(async move { calls.count(&cx, hash + 8, 1).await.map(drop) });
    until_served(callee, served + 1).await;
    line.set(Way::Broken);
    for call in [plain, kept] {
        let error = call.await.unwrap().unwrap_err().to_string();
        assert!(error.starts_with(code::UNAVAILABLE.name) && error.contains("unknown"), "{error}");
    }
    // A call that was never sent fails with a definite error.
    let error = caller.calls.linger(&caller.cx, hash, "it".into(), 0).await.unwrap_err().to_string();
    assert!(error.starts_with(code::NODE_OFFLINE.name), "{error}");
    assert_eq!(world.log.take(), ["it begins", "it ends"]);
    world.stop().await;
}

/// Holds: Z-41.
#[simulated]
async fn lease_loss_cancels_the_calls_of_a_partition() {
    let world = World::start(2).await;
    // Look up the hashes before a call blocks one of them.
    let hashes = [(1, world.hash_of(1).await), (2, world.hash_of(2).await)];
    for (server, hash) in hashes {
        let one = &world.providers[0];
        let (calls, cx) = (one.calls.clone(), one.cx.clone());
        tokio::spawn(async move { calls.stay(&cx, hash, format!("at {server}")).await });
        until(|| world.log.contains(&format!("at {server} begins"))).await;
    }
    world.stop_global_cache().await;
    for server in [1, 2] {
        until(|| world.log.contains(&format!("at {server} is dropped"))).await;
    }
    world.stop().await;
}
