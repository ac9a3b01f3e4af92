//! A second operator's approval of `danger` calls.

use futures_util::future::join_all;
use node::config::Time;
use serde_json::{Value, json};

use crate::http::client::Client;
use crate::http::world::{S, World, call_path, column, eventually, id};

/// Requests `server.wipe`, and returns the approval's path.
async fn request(client: &Client, arguments: Value) -> String {
    let call = json!({ "arguments": arguments, "reason": "ticket 7" });
    let reply = client.post(&call_path("server.wipe", "invoke"), call).await.expect(202);
    format!("/approvals/{}", id(&reply["approval"]))
}

/// Eight approvals race at two instances.
/// Holds: H-22.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn approved_call_runs_once_with_its_arguments() {
    let world = World::start().await;
    let (ann, bob) = (world.operator("ann", "supervisor").await, world.operator("bob", "supervisor").await);
    let path = request(&ann, json!({ "realm": 3 })).await;
    assert_eq!(world.other(&bob).get(&path).await.ok()["can_approve"], true);
    assert!(world.game.calls("server.wipe").is_empty());
    let (approve, clients) = (format!("{path}/approve"), [world.other(&bob), bob]);
    let replies = join_all((0..8).map(|n| clients[n % 2].post(&approve, json!({ "comment": "fine" })))).await;
    let mut statuses: Vec<_> = replies.iter().map(|reply| reply.status).collect();
    statuses.sort_unstable();
    assert_eq!(statuses, [200, 409, 409, 409, 409, 409, 409, 409]);
    let [(arguments, caller)] = &world.game.calls("server.wipe")[..] else { panic!("not exactly one call") };
    assert_eq!(*arguments, json!({ "realm": 3 }));
    assert_eq!(
        (&*caller.name, caller.approved_by.as_deref(), &*caller.reason),
        ("ann", Some("bob"), "ticket 7")
    );
    let approval = ann.get(&path).await.ok();
    assert_eq!((&approval["state"], &approval["result"]["result"]), (&json!("succeeded"), arguments));
    assert_eq!(ann.get("/approvals?pending=true").await.ok()["approvals"], json!([]));
    let mut entries = world.audit("action=invoke&text=approved_by").await;
    entries.retain(|entry| entry["forwarded"] == false);
    assert_eq!(column(&entries, "outcome"), json!(["started", "ok"]));
    assert_eq!(column(&entries, "actor"), json!(["ann", "ann"]));
}

#[tokio::test]
async fn requester_cannot_approve_even_by_token() {
    let world = World::start().await;
    let (token, _) = world.admin.token(false).await;
    for (requester, approver) in [(&world.admin, &token), (&token, &world.admin)] {
        let path = request(requester, json!({})).await;
        assert_eq!(approver.get(&path).await.ok()["can_approve"], false);
        approver.post(&format!("{path}/approve"), Value::Null).await.fails(403, "forbidden");
        assert_eq!(requester.post(&format!("{path}/reject"), Value::Null).await.ok()["state"], "rejected");
    }
    world
        .admin
        .post(&call_path("server.wipe", "invoke"), json!({ "reason": " " }))
        .await
        .fails(400, "invalid");
    assert!(world.game.calls("server.wipe").is_empty());
}

#[tokio::test]
async fn rejected_or_unauthorized_call_never_runs() {
    let world = World::start().await;
    let ann = world.operator("ann", "supervisor").await;
    let (rejected, demoted) = (request(&ann, json!({})).await, request(&ann, json!({})).await);
    world.admin.post(&format!("{rejected}/reject"), json!({ "comment": "no" })).await.ok();
    world.admin.post(&format!("{rejected}/approve"), Value::Null).await.fails(409, "conflict");
    world.admin.send("PUT", "/operators/ann", json!({ "roles": [{ "role": "operator" }] })).await.ok();
    world.admin.post(&format!("{demoted}/approve"), Value::Null).await.fails(409, "conflict");
    assert!(world.game.calls("server.wipe").is_empty());
}

#[tokio::test]
async fn expired_approval_cannot_be_approved() {
    let world = World::with(|config| config.access.approval_lifetime = Time::secs(1)).await;
    let path = request(&world.operator("ann", "supervisor").await, json!({})).await;
    eventually(async || (world.admin.get(&path).await.ok()["state"] == "expired").then_some(())).await;
    world.admin.post(&format!("{path}/approve"), Value::Null).await.fails(409, "conflict");
    assert_eq!(world.admin.get("/approvals?pending=true").await.ok()["approvals"], json!([]));
}

#[tokio::test]
async fn repeated_request_returns_the_same_approval() {
    let world = World::start().await;
    let client = world.admin.with("idempotency-key", "k1");
    assert_eq!(request(&client, json!({})).await, request(&world.other(&client), json!({})).await);
    let other = json!({ "arguments": { "realm": 4 }, "reason": "ticket 7" });
    client.post(&call_path("server.wipe", "invoke"), other).await.fails(409, "conflict");
}

#[tokio::test]
async fn pending_approvals_are_limited_and_paged() {
    let world = World::start().await;
    for _ in 0..50 {
        request(&world.admin, json!({})).await;
    }
    world
        .admin
        .post(&call_path("server.wipe", "invoke"), json!({ "reason": "x" }))
        .await
        .fails(409, "conflict");
    let first = world.admin.get("/approvals?pending=true&count=30").await.ok();
    let rest =
        world.admin.get(&format!("/approvals?count=30&after={}", first["next"].as_str().unwrap())).await.ok();
    assert_eq!((rest["approvals"].as_array().unwrap().len(), &rest["next"]), (20, &Value::Null));
}

#[tokio::test]
async fn danger_dead_letter_needs_a_new_approval() {
    let world = World::start().await;
    let bob = world.other(&world.operator("bob", "supervisor").await);
    let approve = async |reply: Value| {
        bob.post(&format!("/approvals/{}/approve", id(&reply["approval"])), Value::Null).await.ok()["result"]
            .take()
    };
    let call = json!({ "arguments": { "fail": true }, "reason": "clean up" });
    let task = approve(world.admin.post(&call_path("job.purge", "start"), call).await.expect(202)).await;
    assert_eq!(world.ended(&task).await["dead_letter"], true);
    let retry = format!("{S}/tasks/{}/retry", id(&task));
    let pending = world.admin.post(&retry, json!({ "reason": "fixed" })).await.expect(202);
    assert_eq!(world.game.calls("job.purge").len(), 1);
    world.ended(&approve(pending).await).await;
    assert_eq!(world.game.calls("job.purge").len(), 2);
}
