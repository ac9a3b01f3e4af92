//! One scenario for each rule of leases, claims and fencing, with the default intervals.

use std::time::Duration;

use agent::protocol::{Kind, Request, Risk};
use serde_json::json;
use tokio::time::Instant;

use super::advance;
use super::world::{Instance, World, heartbeat, invocation, scope};
use crate::cluster::forward::{Forwarded, Outcome};
use crate::cluster::registry::Owner;
use crate::cluster::{ErrorKind, Invocation};

async fn wait(seconds: u64) {
    advance(Duration::from_secs(seconds)).await;
}

async fn members(instance: &Instance) -> Vec<String> {
    instance.cluster.topology().await.unwrap().instances.into_iter().map(|member| member.id).collect()
}

async fn error_of(instance: &Instance, number: u64) -> ErrorKind {
    instance.cluster.invoke(invocation(number)).await.unwrap_err().kind
}

/// Returns the reason that `instance` has not delivered a frame.
async fn rejection(instance: &Instance, owner: Owner, kind: Kind) -> ErrorKind {
    let Invocation { function, arguments, caller, .. } = invocation(0);
    let (function, idempotency_key) = (function.id, String::new());
    let request = Request {
        kind,
        function,
        risk: Risk::Write,
        arguments,
        caller,
        idempotency_key,
        task: None,
        timeout_ms: 9_000,
    };
    match instance.cluster.serve_forwarded(Forwarded { from: "x".to_owned(), owner, request }).await {
        Outcome::NotDelivered(error) => error.kind,
        other => panic!("{other:?}"),
    }
}

/// Holds: H-11, H-55.
#[tokio::test(start_paused = true)]
async fn lease_survives_two_missed_heartbeats_only() {
    let world = World::new(0);
    let (a, b) = (world.start("a").await, world.start("b").await);
    wait(11).await;
    a.store.lock().down = true;
    wait(12).await;
    a.store.lock().down = false;
    for _ in 0..20 {
        assert_eq!(members(&b).await, ["a", "b"]);
        wait(1).await;
    }
    a.store.lock().down = true;
    wait(17).await;
    assert_eq!(members(&b).await, ["b"]);
    a.store.lock().down = false;
    wait(2).await;
    assert_eq!(members(&b).await, ["a", "b"]);
}

/// Holds: H-09, H-10.
#[tokio::test(start_paused = true)]
async fn later_start_with_the_same_id_fences_the_first() {
    let world = World::new(0);
    let first = world.start("a").await;
    let session = world.connect("game-1", &first).await;
    let second = world.start("a").await;
    assert!(second.cluster.0.member.epoch > first.cluster.0.member.epoch);
    wait(6).await;
    assert_eq!(rejection(&first, session.owner.clone(), Kind::Invoke).await, ErrorKind::NotOwner);
    first.cluster.stop().await;
    assert_eq!(members(&second).await, ["a"]);
    assert!(!second.cluster.0.superseded.is_cancelled());
}

/// Holds: H-15.
#[tokio::test(start_paused = true)]
async fn forwarding_continues_while_the_store_is_down() {
    let world = World::new(0);
    let (a, b) = (world.start("a").await, world.start("b").await);
    world.connect("game-1", &a).await;
    wait(3).await;
    [&a, &b].iter().for_each(|instance| instance.store.lock().down = true);
    wait(600).await;
    assert!(b.cluster.invoke(invocation(1)).await.unwrap().forwarded);
    // The outage has used up no lease.
    b.store.lock().down = false;
    wait(10).await;
    assert_eq!(members(&b).await, ["a", "b"]);
    assert_eq!(world.database.claims().len(), 1);
}

/// Its lease ends, so no call would reach its agents again.
#[tokio::test(start_paused = true)]
async fn instance_that_alone_loses_the_store_releases_agents() {
    let world = World::new(0);
    let (a, _b) = (world.start("a").await, world.start("b").await);
    let session = world.connect("game-1", &a).await;
    wait(3).await;
    a.store.lock().down = true;
    wait(12).await;
    assert!(session.close.is_cancelled());
}

/// Holds: H-03, H-04, H-06, H-32.
#[tokio::test(start_paused = true)]
async fn zombie_owner_is_fenced_and_forwards_nothing() {
    let world = World::new(0);
    let (a, b, c) = (world.join("a").await, world.join("b").await, world.join("c").await);
    world.connect("game-1", &a).await;
    assert_eq!(c.cluster.invoke(invocation(1)).await.unwrap().owner, "a");
    world.connect("game-1", &b).await;
    assert_eq!(c.cluster.invoke(invocation(2)).await.unwrap().owner, "b");
    let hops = [("c", "a"), ("c", "a"), ("c", "b")].map(|(from, to)| (from.to_owned(), to.to_owned()));
    assert_eq!(*world.frames.lock(), hops);
    assert_eq!(world.deliveries.lock()[1].error.as_ref().unwrap().kind, ErrorKind::NotOwner);
    assert_eq!((world.agents.lock()["game-1"].stale_requests, a.cluster.sessions().len()), (0, 0));
}

/// Holds: H-07, H-08, H-21.
#[tokio::test(start_paused = true)]
async fn other_epochs_and_unknown_kinds_are_rejected() {
    let world = World::new(0);
    let a = world.join("a").await;
    let owner = world.connect("game-1", &a).await.owner.clone();
    for kind in [Kind::Invoke, Kind::StartTask, Kind::CancelTask] {
        for epoch in [owner.epoch - 1, owner.epoch + 1] {
            assert_eq!(rejection(&a, Owner { epoch, ..owner.clone() }, kind).await, ErrorKind::NotOwner);
        }
    }
    let future_kind = serde_json::from_value(json!("migrate")).unwrap();
    assert_eq!(rejection(&a, owner, future_kind).await, ErrorKind::Invalid);
    assert_eq!((world.runs_of(0), world.deliveries.lock().len()), (0, 7));
}

/// Holds: H-04, H-48, H-58.
#[tokio::test(start_paused = true)]
async fn lost_connection_differs_from_dead_owner() {
    let world = World::new(0);
    let (a, b) = (world.join("a").await, world.start("b").await);
    let session = world.connect("game-1", &a).await;
    a.cluster.remove(&session);
    assert_eq!(error_of(&b, 1).await, ErrorKind::AgentUnreachable);
    assert_eq!(world.frames.lock().len(), 4, "the first attempt and three further resolutions");
    a.crash();
    wait(17).await;
    assert_eq!((error_of(&b, 2).await, world.database.claims().len()), (ErrorKind::NoLiveAgent, 1));
}

/// Holds: H-31.
#[tokio::test(start_paused = true)]
async fn slow_registry_costs_a_call_one_second() {
    let world = World::new(3);
    let a = world.join("a").await;
    a.store.lock().slow_ms = u64::from(u32::MAX);
    for number in 0..20 {
        let began = Instant::now();
        assert_eq!(error_of(&a, number).await, ErrorKind::NoLiveAgent);
        assert!(began.elapsed() < Duration::from_millis(2_350));
    }
}

/// Every order of the old owner's claim, touch and release and the new owner's claim and touch.
///
/// Holds: H-40, H-43, H-45.
#[tokio::test(start_paused = true)]
async fn newest_connection_holds_the_claim_in_any_order() {
    for order in (0..5_u64.pow(5)).map(|n| [0, 1, 2, 3, 4].map(|digit| n / 5_u64.pow(digit) % 5)) {
        if !order.contains(&3) {
            continue;
        }
        let world = World::new(0);
        let (a, b) = (world.join("a").await, world.join("b").await);
        let (old, new) = (world.dial("game-1", &a), world.dial("game-1", &b));
        let (at_a, at_b) = (&a.cluster.0.registry, &b.cluster.0.registry);
        for step in order {
            match step {
                0 => drop(at_a.claim(&old.owner, &old.snapshot()).await.unwrap()),
                1 => drop(at_a.touch(&old.owner, &old.snapshot()).await.unwrap()),
                2 => at_a.release(&old.owner).await.unwrap(),
                3 => assert!(at_b.claim(&new.owner, &new.snapshot()).await.unwrap()),
                _ => assert!(at_b.touch(&new.owner, &new.snapshot()).await.unwrap()),
            }
        }
        assert_eq!(world.database.claims(), std::slice::from_ref(&new.owner), "{order:?}");
    }
}

/// Holds: H-46.
#[tokio::test(start_paused = true)]
async fn heartbeat_restores_only_an_own_entry() {
    let world = World::new(0);
    let (a, b) = (world.join("a").await, world.join("b").await);
    let session = world.connect("game-1", &a).await;
    a.cluster.0.sessions.lock().clear();
    assert!(a.cluster.heartbeat(&session, heartbeat("a")).await);
    assert_eq!(a.cluster.sessions().len(), 1);
    a.cluster.0.sessions.lock().clear();
    let moved = world.connect("game-1", &b).await;
    assert!(!a.cluster.heartbeat(&session, heartbeat("a")).await);
    assert_eq!((a.cluster.sessions().len(), world.database.claims()), (0, vec![moved.owner.clone()]));
}

/// Holds: H-34, H-36, H-37, H-58.
#[tokio::test(start_paused = true)]
async fn untouched_claim_and_then_its_snapshot_expire() {
    let world = World::new(0);
    let (a, b) = (world.join("a").await, world.start("b").await);
    world.connect("game-1", &a).await;
    wait(179).await;
    assert_eq!(world.database.claims().len(), 1);
    wait(65).await;
    assert_eq!(world.database.claims(), []);
    assert_eq!(b.cluster.functions(&invocation(0).scope).await.unwrap()[0].agents, [""; 0]);
    wait(940).await;
    assert_eq!(b.cluster.scopes().await.unwrap(), []);
}

/// Holds: H-35.
#[tokio::test(start_paused = true)]
async fn orphaned_entry_is_removed_after_the_grace() {
    let (world, grace) = (World::new(0), Duration::from_secs(300));
    let a = world.join("a").await;
    world.connect("game-1", &a).await;
    for (seconds, entries) in [(299, 1), (2, 0)] {
        wait(seconds).await;
        a.cluster.reconcile_sessions(&[], grace).await.unwrap();
        assert_eq!(a.cluster.sessions().len(), entries);
    }
}

/// Holds: H-47, H-54.
#[tokio::test(start_paused = true)]
async fn lost_claim_shows_as_drift_and_is_restored() {
    let world = World::new(0);
    let (a, b) = (world.start("a").await, world.start("b").await);
    let session = world.connect("game-1", &a).await;
    let drift = async || b.cluster.topology().await.unwrap().agents[0].drift;
    for _ in 0..150 {
        a.cluster.heartbeat(&session, heartbeat("a")).await;
        wait(2).await;
    }
    assert!(!drift().await);
    assert!(world.database.claim_changes.lock().len() <= 11, "one write per 30 s");

    a.cluster.heartbeat(&session, heartbeat("b")).await;
    wait(2).await;
    assert!(drift().await, "the agent reports another owner");
    a.cluster.heartbeat(&session, heartbeat("a")).await;
    wait(2).await;
    a.cluster.0.registry.release(&session.owner).await.unwrap();
    assert!(drift().await, "the connection has no claim");
    wait(32).await;
    assert!(!drift().await);
}

/// The claim of its agent outlasts `owner_ttl`, and a task without reports still times out after its lease.
#[tokio::test(start_paused = true)]
async fn idle_instance_seldom_calls_an_exclusive_store() {
    let world = World::new(0);
    *world.database.is_exclusive.lock() = true;
    let instance = world.start("a").await;
    wait(10).await;
    let session = world.connect("game-1", &instance).await;
    instance.cluster.heartbeat(&session, heartbeat("a")).await;
    wait(10).await;
    assert_eq!(instance.cluster.first_agents("grant").len(), 1);

    *world.database.calls.lock() = 0;
    wait(3_600).await;
    assert_eq!(*world.database.calls.lock(), 83);
    assert!(world.database.claim_changes.lock().iter().all(|(_, new)| new.is_some()));

    let mut call = invocation(1);
    call.function.task = true;
    let task = instance.cluster.start_task(call).await.unwrap();
    let stored = async || instance.cluster.task(&task.scope, &task.id).await.unwrap();
    let before = stored().await;
    advance(instance.cluster.0.config.task_lease.0 * 2).await;
    assert_ne!(stored().await, before);
}

/// An agent of an earlier release names no storage.
#[tokio::test(start_paused = true)]
async fn namesake_with_another_storage_takes_no_claim() {
    let world = World::new(0);
    let a = world.start("a").await;
    let b = world.start("b").await;
    let connect = async |instance: &Instance, storage: &str| {
        let storages = instance.cluster.check_storage(&scope(), "game-1", storage).await?;
        let session = world.dial_with("game-1", instance, storages);
        instance.cluster.register(&session).await.map(|()| session)
    };

    let own = connect(&a, "own").await.unwrap();
    assert!(connect(&a, "foreign").await.is_err() && connect(&b, "foreign").await.is_err());
    assert!(!own.close.is_cancelled());

    // A free name goes to any storage, as after a restore, but the previous one can take it back.
    a.cluster.disconnect(&own).await;
    world.set_epoch("game-1", 9);
    let foreign = connect(&b, "foreign").await.unwrap();
    world.set_epoch("game-1", 1);
    assert!(connect(&a, "own").await.is_ok());

    assert!(!b.cluster.0.registry.touch(&foreign.owner, &foreign.snapshot()).await.unwrap());
    assert!(connect(&b, "foreign").await.is_err());
    assert!(connect(&a, "").await.is_ok());
}
