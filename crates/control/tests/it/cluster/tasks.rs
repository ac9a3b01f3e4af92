//! Tasks: events, cancellation, retries, dead letters and lost agents.

use std::time::Duration;

use agent::Caller;
use agent::protocol::{Event, Kind};
use control::cluster::{Cluster, ErrorKind, Invocation, Task, TaskState};
use node::config::Time;
use serde_json::json;
use servers::Proxy;
use servers::proxy::Way;

use crate::cluster::harness::{Plane, call, connect, port, scope, until};

async fn reaches(cluster: &Cluster, id: &str, condition: impl Fn(&Task) -> bool) -> Task {
    until("the task", async || condition(&cluster.task(&scope(), id).await.unwrap())).await;
    cluster.task(&scope(), id).await.unwrap()
}

/// Returns the types of the stored events, except progress, which is coalesced.
async fn events(cluster: &Cluster, id: &str) -> Vec<String> {
    let events = cluster.task_events(&scope(), id, 0, 100).await.unwrap();
    assert!(events.iter().map(|event| event.seq).eq(1..=events.len() as u64));
    let kept = events.iter().filter(|event| !matches!(event.event, Event::Progress { .. }));
    kept.map(|event| json!(event)["type"].as_str().unwrap().to_owned()).collect()
}

/// Holds: H-26, H-30.
#[tokio::test]
async fn task_continues_when_its_owner_stops() {
    let plane = Plane::new();
    let (a, b, c) = (plane.start("a").await, plane.start("b").await, plane.start("c").await);
    let balancer = Proxy::start(port(&a)).unwrap();
    let (_agent, game) = connect("game-1", balancer.port).await;
    let export = Invocation { idempotency_key: Some("k".to_owned()), ..call(&b, "export", json!(1)).await };
    let id = b.start_task(export.clone()).await.unwrap().id;
    assert_eq!(c.start_task(export).await.unwrap().id, id);
    game.permits.add_permits(1);
    reaches(&c, &id, |task| task.done == 1).await;

    balancer.set(Way::Broken);
    a.stop().await;
    game.permits.add_permits(2);
    balancer.lead_to(port(&c));
    balancer.set(Way::Open);
    let task = reaches(&b, &id, |task| task.state.is_terminal()).await;
    assert_eq!((task.state, task.done, task.attempt), (TaskState::Succeeded, 3, 1));
    for instance in [&b, &c] {
        assert_eq!(events(instance, &id).await, ["started", "log", "log", "log", "succeeded"]);
    }
    assert_eq!((b.tasks(&scope(), None, 10).await.unwrap(), game.runs.lock().len()), (vec![task], 1));
    assert_eq!(
        b.task(&agent::Scope::new("game", "live").unwrap(), &id).await.unwrap_err().kind,
        ErrorKind::NotFound
    );
}

/// Holds: H-28.
#[tokio::test]
async fn any_instance_cancels_a_task_once() {
    let plane = Plane::new();
    let (a, b) = (plane.start("a").await, plane.start("b").await);
    let (_agent, _game) = connect("game-1", port(&a)).await;
    let id = a.start_task(call(&a, "export", json!(1)).await).await.unwrap().id;
    reaches(&b, &id, |task| task.state == TaskState::Running).await;
    assert!(b.cancel_task(&scope(), &id, Caller::new("other")).await.unwrap().changed);
    assert!(!a.cancel_task(&scope(), &id, Caller::new("other")).await.unwrap().changed);
    let task = reaches(&a, &id, |task| task.state.is_terminal()).await;
    assert_eq!((task.state, task.dead_letter), (TaskState::Cancelled, false));
    let deliveries = plane.deliveries.lock();
    assert!(
        deliveries.iter().all(|d| d.kind == Kind::CancelTask && d.caller.name == "other"),
        "{deliveries:?}"
    );
}

/// `flaky` has one retry, and succeeds in the attempt that its argument names.
#[tokio::test]
async fn failed_task_is_retried_and_then_a_dead_letter() {
    let a = Plane::new().start("a").await;
    let (_agent, _game) = connect("game-1", port(&a)).await;
    let mut ids = Vec::new();
    for succeeds_in in [2, 3, 9] {
        ids.push(a.start_task(call(&a, "flaky", json!(succeeds_in)).await).await.unwrap().id);
    }
    for id in &ids {
        reaches(&a, id, |task| task.state.is_terminal()).await;
    }
    assert_eq!(events(&a, &ids[0]).await, ["started", "failed", "started", "succeeded"]);
    let dead =
        async |after| a.dead_letters(&scope(), after, 10).await.unwrap().into_iter().map(|task| task.id);
    assert!(dead(None).await.eq([ids[2].clone(), ids[1].clone()]));
    assert!(dead(Some(&ids[2])).await.eq([ids[1].clone()]));

    a.retry_task(&scope(), &ids[1], Caller::new("other")).await.unwrap();
    let task = reaches(&a, &ids[1], |task| task.state.is_terminal()).await;
    assert_eq!(task.result, Some(json!({"by": "other", "arguments": 3})));
    assert_eq!(
        a.retry_task(&scope(), &ids[1], Caller::new("x")).await.unwrap_err().kind,
        ErrorKind::Conflict
    );
    assert_eq!(a.dismiss_task(&scope(), &ids[2]).await.unwrap().state, TaskState::Failed);
    assert_eq!(dead(None).await.count(), 0);
}

/// Holds: H-49.
#[tokio::test]
async fn lost_task_times_out_and_a_late_success_counts() {
    let mut plane = Plane::new();
    plane.config.task_lease = Time::secs(4);
    let (a, b) = (plane.start("a").await, plane.start("b").await);
    let balancer = Proxy::start(port(&a)).unwrap();
    let (_agent, game) = connect("game-1", balancer.port).await;
    let id = a.start_task(call(&a, "export", json!(1)).await).await.unwrap().id;
    balancer.set(Way::Broken);
    a.stop().await;
    game.permits.add_permits(3);
    let task = reaches(&b, &id, |task| task.state.is_terminal()).await;
    assert_eq!((task.state, task.dead_letter), (TaskState::TimedOut, true));

    balancer.lead_to(port(&b));
    balancer.set(Way::Open);
    assert!(!reaches(&b, &id, |task| task.state == TaskState::Succeeded).await.dead_letter);
}

/// Holds: H-27.
#[tokio::test]
async fn task_without_an_agent_fails_and_later_expires() {
    let mut plane = Plane::new();
    let a = plane.start("a").await;
    let (agent, _game) = connect("game-1", port(&a)).await;
    let flaky = Invocation { idempotency_key: Some("k".to_owned()), ..call(&a, "flaky", json!(1)).await };
    agent.stop(Duration::from_secs(10)).await;
    until("the disconnect", async || a.topology().await.unwrap().agents.iter().all(|agent| !agent.live))
        .await;
    assert_eq!(a.start_task(flaky.clone()).await.unwrap_err().http_status(), 503);
    let tasks = a.tasks(&scope(), None, 10).await.unwrap();
    assert_eq!(
        tasks.iter().map(|task| (task.state, task.dead_letter)).collect::<Vec<_>>(),
        [(TaskState::Failed, false)]
    );

    plane.config.task_retention = Time::millis(1);
    let _b = plane.start("b").await;
    until("the sweep", async || a.tasks(&scope(), None, 10).await.unwrap().is_empty()).await;
    assert_eq!(plane.store.scan_all::<serde_json::Value>("event/").await.unwrap(), []);

    let _restarted = connect("game-2", port(&a)).await;
    assert_eq!(a.start_task(flaky).await.unwrap().state, TaskState::Running, "the key is free again");
}

#[tokio::test]
async fn time_limit_and_provider_stop_end_a_task() {
    let a = Plane::new().start("a").await;
    let (agent, _game) = connect("game-1", port(&a)).await;
    let mut export = call(&a, "export", json!(1)).await;
    let stopped = a.start_task(export.clone()).await.unwrap().id;
    export.function.timeout_ms = 50;
    let late = a.start_task(export).await.unwrap().id;
    assert_eq!(reaches(&a, &late, |task| task.state.is_terminal()).await.state, TaskState::TimedOut);
    agent.stop(Duration::from_secs(30)).await;
    let task = a.task(&scope(), &stopped).await.unwrap();
    assert_eq!(
        (task.state, task.error.unwrap().as_str()),
        (TaskState::Failed, "the provider stopped before the task ended")
    );
}
