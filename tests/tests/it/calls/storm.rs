//! More concurrent calls than a provider can queue.

use linkstead::code;

use crate::calls::world::{World, until};

/// Concurrent calls to all partitions.
const STORM: usize = 1_000;
/// Maximum inbound calls per provider.
const KEPT_MAX: u64 = 65_536;

/// Holds: BI-076, Z-37, Z-39.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn excess_calls_are_shed_as_busy_without_leaks() {
    let world = World::patient().await;
    let one = &world.providers[0];
    let storm: Vec<_> = (0..STORM)
        .map(|_| {
            let (calls, cx) = (one.calls.clone(), one.cx.clone());
            tokio::spawn(async move { calls.group(&cx).collect().await })
        })
        .collect();
    let (mut right, mut busy, mut most) = (0, 0, 0);
    for asked in storm {
        let answers = asked.await.unwrap();
        assert_eq!(answers.len(), 128, "one outcome for each group");
        for (group, answer) in (0..).zip(answers) {
            match answer {
                Ok(answer) => {
                    assert_eq!(answer, group);
                    right += 1;
                }
                Err(error) => {
                    assert!(error.to_string().starts_with(code::BUSY.name), "{error}");
                    busy += 1;
                }
            }
        }
        for provider in &world.providers {
            most = most.max(provider.running.status()["calls_here"].as_u64().unwrap());
        }
    }
    assert!(most <= KEPT_MAX, "{most} calls at once");
    assert!(right > busy, "{busy} of {} were refused", right + busy);
    for provider in &world.providers {
        until(|| provider.running.status()["calls_here"] == 0).await;
    }
    // The providers still serve calls.
    let sums = one.calls.group(&one.cx).all().await.unwrap();
    assert_eq!(sums.len(), 128);
    world.stop().await;
}
