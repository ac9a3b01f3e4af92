//! Set-up links, sessions, tokens and login limits.

use control::Store;
use futures_util::future::join_all;
use node::config::Time;
use serde_json::{Value, json};

use crate::http::client::Client;
use crate::http::world::{PASSWORD, World, column, config, eventually, instance};

#[tokio::test]
async fn first_link_works_once_on_any_instance() {
    let store = Store::memory().unwrap();
    let (a, b) = (instance(&config(), "a", &store).await, instance(&config(), "b", &store).await);
    let (guest, links) = (Client::new(b.http_addr()), [a.setup_link().unwrap(), b.setup_link().unwrap()]);
    assert_eq!(guest.get("/info").await.ok()["setup_needed"], true);
    guest.login("admin", PASSWORD).await.fails(401, "bad_credentials");
    guest.use_link("/#setup=guess", "ann", PASSWORD).await.fails(401, "bad_credentials");
    guest.use_link(&links[0], "ann", "short").await.fails(400, "invalid");
    guest.use_link(&links[0], "Ann Lee", PASSWORD).await.fails(400, "invalid");
    let names = ["ann", "bob", "cy", "di"];
    let replies = join_all((0..4).map(|n| guest.use_link(&links[n / 2], names[n], PASSWORD))).await;
    assert_eq!(replies.iter().filter(|reply| reply.status == 200).count(), 1, "{replies:?}");
    assert_eq!(guest.get("/info").await.ok()["setup_needed"], false);
    assert_eq!(instance(&config(), "c", &store).await.setup_link(), None);
}

#[tokio::test]
async fn recovery_link_resets_a_locked_administrator() {
    let world = World::with(|config| config.access.login_failures_per_name = 1).await;
    let (guest, (token, _)) = (world.guest(), world.admin.token(false).await);
    guest.login("root", "a wrong password").await.fails(401, "bad_credentials");
    guest.login("root", PASSWORD).await.fails(429, "rate_limited");
    let link = world.instances[1].recovery_link().await.unwrap();
    assert_eq!(guest.use_link(&link, "root", "another password").await.ok()["admin"], true);
    guest.use_link(&link, "eve", PASSWORD).await.fails(401, "bad_credentials");
    guest.login("root", "another password").await.ok();
    world.admin.get("/session").await.fails(401, "unauthenticated");
    token.get("/session").await.fails(401, "unauthenticated");
}

#[tokio::test]
async fn session_is_shared_and_ends_everywhere() {
    let world = World::start().await;
    let reply = world.guest().login("root", PASSWORD).await;
    assert!(reply.header("set-cookie").ends_with("HttpOnly; SameSite=Strict"));
    let second = world.guest().in_session(reply);
    assert_eq!(world.other(&second).get("/session").await.ok()["instance"], "b");
    world.other(&second).post("/logout", Value::Null).await.ok();
    second.get("/session").await.fails(401, "unauthenticated");

    let change = |current| json!({ "current": current, "new": "another password" });
    world.admin.post("/password", change("a wrong password")).await.fails(401, "bad_credentials");
    let renewed = world.guest().in_session(world.admin.post("/password", change(PASSWORD)).await);
    world.other(&world.admin).get("/session").await.fails(401, "unauthenticated");
    renewed.get("/session").await.ok();
    world.guest().login("root", PASSWORD).await.fails(401, "bad_credentials");
}

#[tokio::test]
async fn session_and_token_expire() {
    let world = World::start().await;
    let (token, id) = world.admin.token(false).await;
    let set_expired = |row: Option<Value>| {
        let mut row = row.unwrap();
        row["expires_ms"] = json!(1);
        (control_store::Update::Put(row), ())
    };
    token.get("/session").await.ok();
    world.store.update(&format!("token/{id}"), set_expired).await.unwrap();
    token.get("/session").await.fails(401, "unauthenticated");
    world.admin.post("/tokens", json!({ "name": "long", "days": 366 })).await.fails(400, "invalid");
    let brief = World::with(|config| config.access.session_lifetime = Time::secs(1)).await;
    eventually(async || (brief.admin.get("/session").await.status == 401).then_some(())).await;
}

/// Holds: BI-100.
#[tokio::test]
async fn token_follows_its_owner() {
    let world = World::start().await;
    let (ann, bob) = (world.operator("ann", "viewer").await, world.operator("bob", "viewer").await);
    let ((token, id), (kept, _)) = (ann.token(false).await, ann.token(false).await);
    for wrong in ["Bearer lst_00", "Bearer", ""] {
        // The valid cookie is ignored.
        ann.with("authorization", wrong).get("/session").await.fails(401, "unauthenticated");
    }
    bob.send("DELETE", &format!("/tokens/{id}"), Value::Null).await.fails(404, "not_found");
    ann.send("DELETE", &format!("/tokens/{id}"), Value::Null).await.ok();
    world.other(&token).get("/session").await.fails(401, "unauthenticated");
    world.admin.send("PUT", "/operators/ann", json!({ "roles": [], "disabled": true })).await.ok();
    kept.get("/session").await.fails(401, "unauthenticated");
    world.guest().login("ann", PASSWORD).await.fails(401, "bad_credentials");
    world.admin.send("PUT", "/operators/ann", json!({ "roles": [{ "role": "auditor" }] })).await.ok();
    assert_eq!(kept.get("/session").await.ok()["audit"], true);
    world.admin.send("DELETE", "/operators/ann", Value::Null).await.ok();
    world.operator("ann", "admin").await;
    kept.get("/session").await.fails(401, "unauthenticated");
}

/// Concurrent guesses at two instances.
#[tokio::test]
async fn login_limits_hold_across_instances() {
    let world = World::with(|config| {
        (config.access.login_failures_per_name, config.access.login_failures_per_address) = (3, 8);
        config.http.trusted_proxies = vec!["127.0.0.1".into()];
    })
    .await;
    let guests =
        [world.guest(), world.other(&world.guest())].map(|one| one.with("x-forwarded-for", "192.0.2.1"));
    let replies = join_all((0..6).map(|n| guests[n % 2].login("root", "a wrong password"))).await;
    assert_eq!(replies.iter().filter(|reply| reply.status == 401).count(), 3);
    let locked = world.guest().login("root", PASSWORD).await;
    assert!((1..=900).contains(&locked.header("retry-after").parse::<u32>().unwrap()));
    guests[0].login("x", PASSWORD).await.fails(401, "bad_credentials");
    guests[1].login("y", PASSWORD).await.fails(401, "bad_credentials");
    guests[0].login("z", PASSWORD).await.fails(429, "rate_limited");
    world.guest().login("z", PASSWORD).await.fails(401, "bad_credentials");
    let entries = world.audit("action=login&outcome=denied").await;
    assert_eq!(column(&entries, "actor"), json!(["root", "root", "root", "", "", ""]));
    assert_eq!((&entries[0]["address"], &entries[5]["address"]), (&json!("192.0.2.1"), &json!("127.0.0.1")));
}

/// Holds: BI-106.
#[tokio::test]
async fn foreign_origin_and_missing_csrf_token_are_refused() {
    let world = World::with(|config| config.http.public_url = "https://gm.test".into()).await;
    let body = || json!({ "name": "script" });
    for origin in ["https://other.test", "http://gm.test", "null", ""] {
        world.admin.with("origin", origin).post("/tokens", body()).await.fails(403, "csrf");
        world.guest().with("origin", origin).login("root", PASSWORD).await.fails(403, "csrf");
    }
    world.admin.with("x-csrf-token", "").post("/tokens", body()).await.fails(403, "csrf");
    assert_eq!(world.admin.get("/tokens").await.ok()["tokens"], json!([]));
    for origin in ["https://gm.test".to_owned(), format!("http://{}", world.admin.addr)] {
        world.admin.with("origin", &origin).post("/tokens", body()).await.ok();
    }
    assert!(world.guest().login("root", PASSWORD).await.header("set-cookie").ends_with("; Secure"));
    assert!(world.instances[0].setup_link().unwrap().starts_with("https://gm.test/#setup="));
}

#[tokio::test]
async fn store_holds_no_secret() {
    let world = World::start().await;
    let new = json!({ "name": "ann", "roles": [], "password": PASSWORD });
    world.admin.post("/operators", new).await.ok();
    let link = world.admin.post("/operators/ann/reset", Value::Null).await.ok()["setup_link"].take();
    let token = world.admin.post("/tokens", json!({ "name": "script" })).await.ok()["secret"].take();
    let session = world.guest().login("ann", PASSWORD).await;
    world.guest().login("typed-password", PASSWORD).await.fails(401, "bad_credentials");
    world.audit("").await;
    let mut stored = String::new();
    for prefix in ["audit/", "operator/", "session/", "token/", "login/", "setup/"] {
        stored += &format!("{:?}", world.store.scan_all::<Value>(prefix).await.unwrap());
    }
    assert!(stored.contains("$argon2id$v=19$m=19456"));
    let between =
        |text: &str, from, to| text.split(from).nth(1).unwrap().split(to).next().unwrap().to_owned();
    let (link, cookie) =
        (between(link.as_str().unwrap(), '=', '&'), between(session.header("set-cookie"), ':', ';'));
    for secret in [PASSWORD, "typed-password", &link, &cookie, token.as_str().unwrap()] {
        assert!(!stored.contains(secret), "{secret}");
    }
}
