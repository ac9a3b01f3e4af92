//! Call routing: by hash, to all partitions, and by server ID.

use std::collections::{BTreeMap, BTreeSet};

use linkstead::code;
use linkstead::identifiers::ServerId;
use linkstead::testing::simulated;

use crate::calls::world::World;

/// Holds: Z-35, Z-36, Z-40.
#[simulated]
async fn hash_has_one_owner_for_all_callers() {
    let world = World::start(3).await;
    let mut owners = BTreeMap::<u32, BTreeSet<u32>>::new();
    for round in 1..=2 {
        for (at, provider) in (1u64..).zip(&world.providers) {
            for hash in 0..24 {
                let (count, by) = provider.calls.count(&provider.cx, hash, 1).await.unwrap();
                assert_eq!(count, (round - 1) * 3 + at, "one count for all");
                owners.entry(hash).or_default().insert(by);
            }
        }
    }
    assert!(owners.values().all(|by| by.len() == 1), "{owners:?}");
    for (hash, by) in &owners {
        assert_eq!(by, &owners[&(hash % 8)], "hashes of one group have one owner");
    }
    let all: BTreeSet<_> = owners.values().flatten().collect();
    assert!(all.len() > 1, "all at one provider: {owners:?}");
    world.stop().await;
}

/// Holds: Z-36.
#[simulated]
async fn calls_are_serial_per_hash_and_parallel_across() {
    let world = World::start(2).await;
    let linger = |at: usize, hash: u32, name: &str| {
        let (calls, cx, name) =
            (world.providers[at].calls.clone(), world.providers[at].cx.clone(), name.to_owned());
        tokio::spawn(async move { calls.linger(&cx, hash, name, 30).await.unwrap() })
    };
    for call in [linger(0, 5, "a"), linger(1, 5, "b"), linger(0, 5, "c")] {
        call.await.unwrap();
    }
    let lines = world.log.take();
    for pair in lines.chunks(2) {
        let [begins, ends] = pair else { panic!("{lines:?}") };
        assert_eq!(begins.split(' ').next(), ends.split(' ').next(), "they overlap: {lines:?}");
    }
    let (one, other) = (linger(0, 5, "a"), linger(1, 6, "b"));
    one.await.unwrap();
    other.await.unwrap();
    let lines = world.log.take();
    assert!(lines[1].ends_with("begins"), "two hashes wait for each other: {lines:?}");
    world.stop().await;
}

/// Holds: Z-37.
#[simulated]
async fn each_partition_returns_one_result_or_error() {
    let world = World::start(3).await;
    let one = &world.providers[0];
    for hash in 0..64 {
        one.calls.count(&one.cx, hash, u64::from(hash) + 1).await.unwrap();
    }
    let sums = one.calls.sum(&one.cx, None).all().await.unwrap();
    assert_eq!((sums.len(), sums.iter().sum::<u64>()), (8, (1..=64).sum()));
    let mut seen = BTreeMap::new();
    let mut answers = one.calls.sum(&one.cx, Some(3));
    while let Some((group, sum)) = answers.next().await {
        assert!(seen.insert(group, sum.map_err(|error| error.to_string())).is_none(), "{group} twice");
    }
    assert_eq!(seen.keys().copied().collect::<Vec<_>>(), (0..8).collect::<Vec<_>>());
    assert_eq!(seen.values().filter(|sum| sum.is_err()).count(), 1);
    assert_eq!(seen[&3], Err("code 5: this group is broken".to_owned()));
    world.stop().await;
}

/// Holds: Z-38, BI-074.
#[simulated]
async fn server_id_reaches_only_that_server() {
    let world = World::start(2).await;
    let one = &world.providers[0];
    for server in [1, 2] {
        let name = one.calls.name(&one.cx, ServerId(server)).await.unwrap();
        assert_eq!(name, format!("{server} for @game-1"));
    }
    for nobody in [0, 3, 1 << 31, u32::MAX] {
        let begun = tokio::time::Instant::now();
        let error = one.calls.name(&one.cx, ServerId(nobody)).await.unwrap_err();
        assert!(error.to_string().starts_with(code::SERVER_NOT_FOUND.name), "{error}");
        assert!(begun.elapsed().as_millis() < 50, "it waited for a server that is not there");
        let other = one.calls.name_or_other(&one.cx, ServerId(nobody)).await.unwrap();
        assert!((1..=2).contains(&other));
    }
    assert_eq!(one.calls.name_or_other(&one.cx, ServerId(2)).await.unwrap(), 2);
    world.stop().await;
}
