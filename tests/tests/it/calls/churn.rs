//! Providers join and leave under a load of calls.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use crate::calls::world::World;

const HASHES: u32 = 8;
/// Number of joins and leaves.
const CHANGES: u32 = 6;

/// Holds: Z-41, Z-36.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn hash_never_runs_on_two_providers_during_churn() {
    let mut world = World::start(2).await;
    let (stop, ran) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicU64::new(0)));
    let mut callers = Vec::new();
    for (caller, provider) in world.providers.iter().enumerate() {
        for hash in 0..HASHES {
            let (calls, cx) = (provider.calls.clone(), provider.cx.clone());
            let (stop, ran) = (stop.clone(), ran.clone());
            callers.push(tokio::spawn(async move {
                for round in 0.. {
                    if stop.load(Ordering::Relaxed) {
                        return;
                    }
                    // Errors are expected while an owner is leaving.
                    let name = format!("{hash}/{caller}/{round}");
                    ran.fetch_add(
                        u64::from(calls.linger(&cx, hash, name, 20).await.is_ok()),
                        Ordering::Relaxed,
                    );
                }
            }));
        }
    }
    for change in 0..CHANGES {
        if change % 2 == 0 {
            world.add(3 + change).await;
            world.settled().await;
        } else {
            world.stop_one(2).await;
        }
        let before = ran.load(Ordering::Relaxed);
        crate::calls::world::until(|| ran.load(Ordering::Relaxed) >= before + u64::from(HASHES) * 4).await;
    }
    stop.store(true, Ordering::Relaxed);
    for caller in callers {
        caller.await.unwrap();
    }
    check_log(&world.log.take());
    world.stop().await;
}

/// Checks that each hash runs one call at a time across all providers, and that each call runs once.
fn check_log(lines: &[String]) {
    let (mut runs, mut begun) = (BTreeMap::<&str, &str>::new(), BTreeSet::new());
    for line in lines {
        let (name, what) = line.split_once(' ').unwrap();
        let hash = name.split('/').next().unwrap();
        if what == "begins" {
            assert!(begun.insert(name), "{name} was run twice");
            let other = runs.insert(hash, name);
            assert_eq!(other, None, "{name} begins while the other one runs");
        } else {
            assert_eq!(runs.remove(hash), Some(name), "{line}");
        }
    }
}
