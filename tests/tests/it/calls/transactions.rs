//! Calls that are sent on commit, and transactional methods.

use linkstead::code;
use linkstead::testing::simulated;
use servers::Poll;

use crate::calls::world::{WAIT_MAX, World, until};

#[simulated]
async fn call_in_a_transaction_is_sent_only_on_commit() {
    let world = World::start(2).await;
    let one = &world.providers[0];
    for hash in 0..8 {
        one.calls.count_both(&one.cx, hash, hash + 32, false).await.unwrap();
        let failed = one.calls.count_both(&one.cx, hash, hash + 32, true).await.unwrap_err();
        assert_eq!(failed.to_string(), "code 9: it was to fail");
    }
    let sent = |world: &World| -> u64 {
        let counts = world.providers.iter().map(|provider| provider.running.status());
        counts.map(|status| status["counts"]["calls_served"].as_u64().unwrap()).sum()
    };
    // Per hash, two direct calls and one on commit; plus two per provider at startup.
    until(|| sent(&world) == 8 * 3 + 4).await;
    for hash in 0..8 {
        let (count, _) = one.calls.count(&one.cx, hash, 0).await.unwrap();
        let (other, _) = one.calls.count(&one.cx, hash + 32, 0).await.unwrap();
        assert_eq!((count, other), (1, 1));
    }
    world.stop().await;
}

#[simulated]
async fn remote_call_waits_until_its_commit_is_durable() {
    let world = World::start(2).await;
    let (ours, theirs) = (world.hash_of(1).await, world.hash_of(2).await);
    let (one, other) = (&world.providers[0], &world.providers[1]);
    let (calls, cx, served) = (one.calls.clone(), one.cx.clone(), other.served());
    world.storage.set_open(false);
    let call = tokio::spawn(async move { calls.count_both(&cx, ours, theirs, false).await });
    until(|| world.storage.waiting() > 0).await;
    // Sleep: gives a premature call time to arrive.
    tokio::time::sleep(std::time::Duration::from_millis(300)).await;
    assert_eq!(other.served(), served, "the call was sent before its commit was durable");
    world.storage.set_open(true);
    call.await.unwrap().unwrap();
    until(|| other.served() > served).await;
    world.stop().await;
}

#[simulated]
async fn oversized_result_rolls_back_the_transaction() {
    let world = World::start(2).await;
    let (ours, theirs) = (world.hash_of(1).await, world.hash_of(2).await);
    let one = &world.providers[0];
    for hash in [ours, theirs] {
        let failed = one.calls.count_large(&one.cx, hash, hash + 8, 5 << 20).await.unwrap_err().to_string();
        assert!(failed.starts_with(code::LIMIT.name), "{failed}");
        let few = one.calls.count_large(&one.cx, hash, hash + 16, 5_000).await.unwrap();
        assert_eq!(few.len(), 5_000);
    }
    for hash in [ours, theirs] {
        until_counted(&world, hash + 16, 1).await;
        assert_eq!(
            one.calls.count(&one.cx, hash, 0).await.unwrap().0,
            1,
            "the failed transaction was committed"
        );
        assert_eq!(
            one.calls.count(&one.cx, hash + 8, 0).await.unwrap().0,
            0,
            "the failed transaction's call was sent"
        );
    }
    world.stop().await;
}

/// Waits until a hash's counter equals `times`.
async fn until_counted(world: &World, hash: u32, times: u64) {
    let one = &world.providers[0];
    let is_counted = async || one.calls.count(&one.cx, hash, 0).await.unwrap().0 == times;
    Poll::every_ms(5).within(WAIT_MAX).until(&format!("{hash} is counted"), is_counted).await;
}
