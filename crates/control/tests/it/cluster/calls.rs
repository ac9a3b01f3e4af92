//! Invokes and broadcasts, while agents and instances come and go.

use std::time::Duration;

use agent::protocol::{Kind, PAYLOAD_BYTES_MAX};
use agent::{Function, Risk, Scope, Settings};
use control::cluster::{ErrorKind, Invocation};
use net::Security;
use serde_json::json;
use servers::Proxy;
use servers::proxy::Way;

use crate::cluster::harness::{Plane, call, connect, port, scope, settings, start_agent, until};

/// Holds: H-13, H-22, H-23.
#[tokio::test]
async fn new_instance_reaches_an_agent_through_its_owner() {
    let plane = Plane::new();
    let a = plane.start("a").await;
    let (_agent, game) = connect("game-1", port(&a)).await;
    let b = plane.start_with(None, Security::Insecure).await;
    assert_eq!(b.instance().len(), 36, "a UUID");

    let local = a.invoke(call(&a, "grant", json!(1)).await).await.unwrap();
    let remote = b.invoke(call(&b, "grant", json!(u64::MAX)).await).await.unwrap();
    assert_eq!((local.forwarded, remote.forwarded, remote.owner.as_str()), (false, true, "a"));
    assert_eq!(remote.result, json!({"by": "gm", "arguments": u64::MAX}));
    let refused = b.invoke(call(&b, "refuse", json!(2)).await).await.unwrap_err();
    assert_eq!(
        (refused.kind, refused.code, refused.message.as_str()),
        (ErrorKind::Failed, 10_001, "no such player")
    );

    assert_eq!(game.runs.lock().len(), 3);
    let deliveries = plane.deliveries.lock();
    let audited: Vec<_> =
        deliveries.iter().map(|d| (d.kind, d.caller.name.as_str(), d.error.is_some())).collect();
    assert_eq!(audited, [(Kind::Invoke, "gm", false), (Kind::Invoke, "gm", true)]);
}

/// The other instance has cached the first list, and a call is running on the connection.
#[tokio::test]
async fn changed_functions_reach_all_instances() {
    let plane = Plane::new();
    let a = plane.start("a").await;
    let b = plane.start("b").await;
    let (agent, game) = connect("game-1", port(&a)).await;
    let slow = call(&b, "slow", json!(1)).await;

    let release = async {
        until("the call runs", async || !game.runs.lock().is_empty()).await;
        game.released.lock().push(Function::new("added", Risk::Read));
        agent.reload_functions();

        for instance in [&a, &b] {
            until("the function is listed", async || instance.function(&scope(), "added").await.is_ok())
                .await;
            instance.invoke(call(instance, "added", json!(2)).await).await.unwrap();
        }
        game.permits.add_permits(1);
    };
    let (reply, ()) = tokio::join!(a.invoke(slow), release);
    reply.unwrap();
}

#[tokio::test]
async fn invalid_calls_run_nothing_and_a_panic_is_contained() {
    let a = Plane::new().start("a").await;
    let (_agent, game) = connect("game-1", port(&a)).await;
    let grant = call(&a, "grant", json!(1)).await;
    let mut as_read = grant.clone();
    as_read.function.risk = Risk::Read;
    let cases = [
        (as_read, ErrorKind::NotFound),
        (Invocation { scope: Scope::new("game", "live").unwrap(), ..grant.clone() }, ErrorKind::NoLiveAgent),
        (Invocation { agent: Some("game-2".to_owned()), ..grant.clone() }, ErrorKind::NoLiveAgent),
        (Invocation { arguments: json!("x".repeat(PAYLOAD_BYTES_MAX)), ..grant.clone() }, ErrorKind::Invalid),
        (call(&a, "export", json!(1)).await, ErrorKind::Invalid),
    ];
    for (invocation, kind) in cases {
        assert_eq!(a.invoke(invocation).await.unwrap_err().kind, kind);
    }
    assert_eq!(a.function(&scope(), "absent").await.unwrap_err().kind, ErrorKind::NotFound);
    assert_eq!(game.runs.lock().len(), 0);
    assert!(a.invoke(call(&a, "panic", json!(1)).await).await.unwrap_err().message.contains("panicked"));
    a.invoke(grant).await.unwrap();
}

/// Holds: H-29.
#[tokio::test]
async fn broadcast_reports_failures_per_agent() {
    let mut plane = Plane::new();
    plane.config.call_timeout = node::config::Time::secs(3);
    let (a, b) = (plane.start("a").await, plane.start("b").await);
    let agents = [
        connect("game-1", port(&a)).await,
        connect("game-2", port(&b)).await,
        connect("game-3", port(&b)).await,
    ];
    agents[..2].iter().for_each(|(_, game)| game.permits.add_permits(1));
    let broadcast = a.broadcast(call(&a, "slow", json!(1)).await).await.unwrap();
    let replies: Vec<_> =
        broadcast.replies.iter().map(|reply| (reply.agent.as_str(), reply.forwarded)).collect();
    assert_eq!(replies, [("game-1", false), ("game-2", true)]);
    let failures: Vec<_> = broadcast.failures.iter().map(|f| (f.agent.as_str(), f.error.as_str())).collect();
    assert_eq!(failures, [("game-3", "outcome_unknown")]);
    assert!(agents.iter().all(|(_, game)| game.runs.lock().len() == 1));
}

/// Holds: H-25.
#[tokio::test]
async fn idempotency_key_holds_across_instances_and_agents() {
    let plane = Plane::new();
    let (a, b) = (plane.start("a").await, plane.start("b").await);
    let agents = [connect("game-1", port(&a)).await, connect("game-2", port(&b)).await];
    let keyed = Invocation { idempotency_key: Some("k".to_owned()), ..call(&a, "grant", json!(1)).await };
    let (first, second) = tokio::join!(a.invoke(keyed.clone()), b.invoke(keyed.clone()));
    assert_eq!(first.unwrap().agent, second.unwrap().agent);
    for (agent, _) in &agents {
        agent.stop(Duration::from_secs(10)).await;
    }
    assert!(b.invoke(keyed.clone()).await.unwrap().replayed);
    assert_eq!(agents.iter().map(|(_, game)| game.runs.lock().len()).sum::<usize>(), 1);
    assert_eq!(
        b.invoke(Invocation { arguments: json!(2), ..keyed }).await.unwrap_err().kind,
        ErrorKind::Conflict
    );
}

/// The connection breaks while the function runs, and the agent moves. The other agent must not be used.
///
/// Holds: H-25.
#[tokio::test]
async fn interrupted_call_is_completed_by_the_same_process() {
    let plane = Plane::new();
    let (a, b) = (plane.start("a").await, plane.start("b").await);
    let balancer = Proxy::start(port(&a)).unwrap();
    let ((agent, game), (_other, other)) =
        (connect("game-1", balancer.port).await, connect("game-2", port(&b)).await);
    let slow = Invocation { idempotency_key: Some("k".to_owned()), ..call(&a, "slow", json!(1)).await };
    let interrupt = async {
        until("the call", async || game.runs.lock().len() == 1).await;
        balancer.lead_to(port(&b));
        balancer.break_all();
        until("the move", async || agent.owner().as_deref() == Some("b")).await;
        game.permits.add_permits(1);
    };
    // On a busy machine the move may outlast the instance's own retries.
    let reply = match tokio::join!(a.invoke(slow.clone()), interrupt).0 {
        Err(error) if error.kind == ErrorKind::OutcomeUnknown => a.invoke(slow).await.unwrap(),
        reply => reply.unwrap(),
    };
    assert_eq!((reply.agent.as_str(), reply.owner.as_str()), ("game-1", "b"));
    assert_eq!((game.runs.lock().len(), other.runs.lock().len()), (1, 0));
}

/// Holds: H-39, H-40, H-41.
#[tokio::test]
async fn agent_leaves_a_half_open_connection() {
    let plane = Plane::new();
    let (a, b) = (plane.start("a").await, plane.start("b").await);
    let balancer = Proxy::start(port(&a)).unwrap();
    let (agent, _game) =
        start_agent(Settings { heartbeat: Duration::from_millis(300), ..settings("game-1", balancer.port) });
    agent.registered().await;
    // First, because the agent dials again as soon as it gives up.
    balancer.lead_to(port(&b));
    balancer.set(Way::Deaf);
    until("the missed heartbeats", async || agent.owner().is_none()).await;
    balancer.set(Way::Open);
    until("the move", async || agent.owner().as_deref() == Some("b")).await;
    until("agreement", async || {
        let agents = a.topology().await.unwrap().agents;
        agents.len() == 1 && agents[0].reported_owner.as_deref() == Some("b") && !agents[0].drift
    })
    .await;
    assert!(a.functions(&scope()).await.unwrap().iter().all(|offered| offered.agents == ["game-1"]));
}

#[tokio::test]
async fn stop_finishes_calls_and_gives_up_the_lease() {
    let plane = Plane::new();
    let (a, b) = (plane.start("a").await, plane.start("b").await);
    let balancer = Proxy::start(port(&a)).unwrap();
    let (agent, game) = connect("game-1", balancer.port).await;
    balancer.lead_to(port(&b));
    let stop = async {
        until("the call", async || game.runs.lock().len() == 1).await;
        tokio::join!(a.stop(), async { game.permits.add_permits(1) });
    };
    let slow = call(&b, "slow", json!(1)).await;
    assert_eq!(tokio::join!(b.invoke(slow), stop).0.unwrap().owner, "a");
    until("the move", async || agent.owner().as_deref() == Some("b")).await;
    assert_eq!(b.topology().await.unwrap().instances.len(), 1);
}
