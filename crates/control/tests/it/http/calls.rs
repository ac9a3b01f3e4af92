//! Calls over HTTP, their limits, reads while other nodes are down, and the graceful stop.

use std::time::Duration;

use futures_util::future::join_all;
use serde_json::{Value, json};

use crate::http::world::{S, World, call_path, column, eventually};

#[tokio::test]
async fn call_returns_its_result_or_error() {
    let world = World::start().await;
    let (client, send) = (world.other(&world.admin), call_path("mail.send", "invoke"));
    let trace = "4bf92f3577b34da6a3ce929d0e0e4736";
    let traced = client.with("traceparent", &format!("00-{trace}-00f067aa0ba902b7-01"));
    let reply = traced.post(&send, json!({ "arguments": { "to": "ann" } })).await.ok();
    assert_eq!((&reply["result"], &reply["forwarded"]), (&json!({ "to": "ann" }), &json!(true)));
    assert_eq!(world.game.calls("mail.send")[0].1.trace_id.as_deref(), Some(trace));
    let failure = client.post(&send, json!({ "arguments": { "fail": true } })).await.expect(422);
    assert_eq!((&failure["error"], &failure["code"]), (&json!("failed"), &json!(7)));
    let deep = (0..40).fold(json!(1), |inner, _| json!([inner]));
    for (path, body, status) in [
        (call_path("mail.burn", "invoke"), json!({}), 404),
        (call_path("mail.send", "start"), json!({}), 400),
        (call_path("job.run", "invoke"), json!({}), 400),
        (send.clone(), json!({ "args": {} }), 400),
        (send.clone(), json!({ "agent": "a/b" }), 400),
        (send.clone(), json!({ "reason": "x".repeat(1_025) }), 400),
        (send.clone(), json!({ "arguments": deep }), 400),
        (send.clone(), json!({ "arguments": "x".repeat(600_000) }), 413),
    ] {
        client.post(&path, body).await.expect(status);
    }
    client.with("idempotency-key", "two words").post(&send, Value::Null).await.fails(400, "invalid");
    assert_eq!(world.game.calls("mail.send").len(), 2);
}

#[tokio::test]
async fn idempotency_key_works_across_instances() {
    let world = World::start().await;
    let (client, send) = (world.admin.with("idempotency-key", "k1"), call_path("mail.send", "invoke"));
    assert_eq!(client.post(&send, Value::Null).await.ok()["replayed"], false);
    assert_eq!(world.other(&client).post(&send, Value::Null).await.ok()["replayed"], true);
    assert_eq!(world.game.calls("mail.send").len(), 1);
}

/// With a burst of one call, the owner would refuse the local call if it had counted the forwarded one.
/// Holds: H-52.
#[tokio::test]
async fn forwarded_call_is_counted_only_by_its_caller() {
    let world = World::with(|config| config.access.calls_per_second = 1).await;
    let (client, list) = (world.other(&world.admin), call_path("mail.list", "invoke"));
    client.post(&list, Value::Null).await.ok();
    world.admin.post(&list, Value::Null).await.ok();
    let replies = join_all((0..30).map(|_| client.post(&list, Value::Null))).await;
    let limited = replies.iter().filter(|reply| reply.status == 429).count();
    assert!(limited > 0);
    assert_eq!(world.game.calls("mail.list").len(), 32 - limited);
}

#[tokio::test]
async fn reads_survive_the_owner_and_its_agent() {
    let world = World::start().await;
    // A port that accepts connections and never replies.
    let frozen = net::Tcp::listen(([127, 0, 0, 1], 0).into()).unwrap();
    let cache = json!({ "node": "cache-1", "role": "arbiter", "ops": frozen.local_addr().unwrap() });
    *world.game.nodes.lock() = json!([{ "node": "game-1", "role": "provider" }, cache]);
    let (client, path) = (world.other(&world.admin), format!("{S}/nodes"));
    let is_current = |listed: &Value| listed["nodes"][0]["reachable"] == true;
    let listed = eventually(async || Some(client.get(&path).await.ok()).filter(is_current)).await;
    assert_eq!(column(listed["nodes"].as_array().unwrap(), "reachable"), json!([true, false]));
    assert_eq!(
        (&listed["nodes"][0]["version"], &listed["nodes"][0]["drain"]["sessions"]),
        (&json!("1.2.0"), &json!(3))
    );
    assert_eq!(world.audit("action=invoke").await, Vec::<Value>::new());

    world.agent.stop(Duration::ZERO).await;
    world.instances[0].stop().await;
    let listed = client.get(&path).await.ok();
    assert!(listed["error"].is_string());
    assert_eq!(column(listed["nodes"].as_array().unwrap(), "node"), json!(["game-1", "cache-1"]));
    assert_eq!(client.get(&format!("{S}/locks")).await.ok()["errors"].as_array().unwrap().len(), 2);
    for path in
        ["/topology", "/scopes", "/audit", "/approvals", &format!("{S}/functions"), &format!("{S}/tasks")]
    {
        client.get(path).await.ok();
    }
}

#[tokio::test]
async fn stop_finishes_requests_and_saves_their_audit() {
    let world = World::start().await;
    let (client, stopping) = (world.other(&world.admin), &world.instances[1]);
    assert_eq!(client.page("/readyz").await.status, 200);
    stopping.set_not_ready();
    let ready = client.page("/readyz").await;
    assert_eq!(
        (ready.status, ready.header("connection"), client.page("/livez").await.status),
        (503, "close", 200)
    );
    let path = call_path("mail.send", "invoke");
    let calling = client.post(&path, json!({ "arguments": { "wait": true } }));
    let stop = async {
        eventually(async || world.game.calls("mail.send").pop()).await;
        let release = async {
            eventually(async || net::Tcp::dial(&client.addr.to_string()).await.err()).await;
            world.game.gate.add_permits(1);
        };
        tokio::join!(stopping.stop(), release)
    };
    tokio::join!(calling, Box::pin(stop)).0.ok();
    let entries = world.admin.get("/audit?action=invoke&text=owner").await.ok();
    assert_eq!(column(entries["entries"].as_array().unwrap(), "instance"), json!(["b"]));
}

#[tokio::test]
async fn call_of_a_disconnected_client_is_audited() {
    let world = World::start().await;
    let path = call_path("mail.send", "invoke");
    tokio::select! {
        biased;
        _ = world.admin.post(&path, json!({ "arguments": { "wait": true } })) => panic!("the call returned early"),
        _ = eventually(async || world.game.calls("mail.send").pop()) => {}
    }
    assert_eq!(column(&world.audit("action=invoke").await, "outcome"), json!(["started"]));
    world.game.gate.add_permits(1);
    eventually(async || world.audit("action=invoke&outcome=ok").await.pop()).await;
}

#[tokio::test]
async fn console_is_served_with_a_strict_policy() {
    let guest = World::start().await;
    let page = guest.guest().page("/").await;
    assert_eq!((page.status, page.header("content-type")), (200, "text/html; charset=utf-8"));
    assert!(page.header("content-security-policy").starts_with("default-src 'none'; script-src 'self';"));
    guest.guest().page("/missing.js").await.fails(404, "not_found");
}
