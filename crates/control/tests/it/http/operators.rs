//! Changes of operators and roles.

use serde_json::{Value, json};

use crate::http::world::{PASSWORD, World, call_path, column};

#[tokio::test]
async fn last_administrator_cannot_be_removed() {
    let world = World::start().await;
    // An invited administrator without a password does not count.
    world.admin.post("/operators", json!({ "name": "ann", "roles": [{ "role": "admin" }] })).await.ok();
    world.admin.send("DELETE", "/operators/root", Value::Null).await.fails(409, "conflict");
    for change in [
        json!({ "roles": [] }),
        json!({ "roles": [{ "role": "admin", "env": "live" }] }),
        json!({ "roles": [{ "role": "admin" }], "disabled": true }),
    ] {
        world.admin.send("PUT", "/operators/root", change).await.fails(409, "conflict");
    }
    world.admin.send("PUT", "/roles/owner", json!({ "permissions": ["admin"] })).await.ok();
    world.admin.send("PUT", "/operators/root", json!({ "roles": [{ "role": "owner" }] })).await.ok();
    world.admin.send("PUT", "/roles/owner", json!({})).await.fails(409, "conflict");
    world.admin.send("DELETE", "/roles/owner", Value::Null).await.fails(409, "conflict");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_administrators_cannot_both_resign() {
    let world = World::start().await;
    let ann = world.other(&world.operator("ann", "admin").await);
    let (first, second) = tokio::join!(
        world.admin.send("DELETE", "/operators/root", Value::Null),
        ann.send("DELETE", "/operators/ann", Value::Null)
    );
    assert_eq!((first.status.min(second.status), first.status.max(second.status)), (200, 409));
}

#[tokio::test]
async fn role_change_applies_at_once_everywhere() {
    let world = World::start().await;
    let rules = |risk| json!({ "functions": [{ "pattern": "mail.send", "risk": risk }] });
    world.admin.send("PUT", "/roles/mailer", rules("write")).await.ok();
    let ann = world.other(&world.operator("ann@example.com", "mailer").await);
    ann.post(&call_path("mail.send", "invoke"), Value::Null).await.ok();
    world.admin.send("PUT", "/roles/mailer", rules("read")).await.ok();
    ann.post(&call_path("mail.send", "invoke"), Value::Null).await.fails(403, "forbidden");
    world.admin.send("DELETE", "/operators/ann%40example.com", Value::Null).await.ok();
    world.admin.send("DELETE", "/roles/mailer", Value::Null).await.ok();
    let entries = world.audit("action=role.put").await;
    assert_eq!(column(&entries, "outcome"), json!(["started", "ok", "started", "ok"]));
    assert_eq!(entries[2]["detail"]["role"]["functions"], rules("read")["functions"]);
}

#[tokio::test]
async fn invalid_changes_are_refused() {
    let world = World::start().await;
    let operator = |name: &str, roles: Value| json!({ "name": name, "roles": roles });
    for (method, path, body, status) in [
        ("POST", "/operators", operator("root", json!([])), 409),
        ("POST", "/operators", operator("a/b", json!([])), 400),
        ("POST", "/operators", operator("ann", json!([{ "role": "king" }])), 400),
        ("POST", "/operators", operator("ann", json!([{ "role": "admin", "game": "is*" }])), 400),
        ("POST", "/operators", operator("ann", json!([{ "role": "admin", "enviroment": "test" }])), 400),
        ("POST", "/operators", operator("ann", vec![json!({ "role": "viewer" }); 33].into()), 400),
        ("PUT", "/roles/viewer", json!({}), 409),
        ("DELETE", "/roles/viewer", Value::Null, 409),
        ("PUT", "/roles/odd", json!({ "functions": [{ "pattern": "*.send", "risk": "read" }] }), 400),
    ] {
        world.admin.send(method, path, body).await.expect(status);
    }
    assert_eq!(world.admin.get("/operators").await.ok()["operators"].as_array().unwrap().len(), 1);
}

#[tokio::test]
async fn reset_link_serves_only_its_operator() {
    let world = World::start().await;
    let ann = world.operator("ann", "viewer").await;
    let reset = world.admin.post("/operators/ann/reset", Value::Null).await.ok();
    let (guest, link) = (world.guest(), reset["setup_link"].as_str().unwrap());
    guest.use_link(link, "root", PASSWORD).await.fails(401, "bad_credentials");
    assert_eq!(guest.use_link(link, "ann", "another password").await.ok()["admin"], false);
    guest.use_link(link, "ann", PASSWORD).await.fails(401, "bad_credentials");
    ann.get("/session").await.fails(401, "unauthenticated");
}
