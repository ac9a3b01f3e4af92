//! Every route by every kind of operator. The routes come from the OpenAPI document, so a new one fails this test
//! until it has a row.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::http::client::Client;
use crate::http::world::{S, World, call_path, id};

/// g: no credentials. n: no role. v, o, s, u, a: viewer, operator, supervisor, auditor, admin. e: admin of another
/// environment. m: a custom role for `mail.*`. t, r: the administrator's token and read-only token.
const EVERYONE: &str = "gnvosuaemtr";

/// The route, the function of the call, task or approval that it is used on, and the operators that may use it.
const ALLOWED: &[(&str, &str, &str)] = &[
    ("info", "", EVERYONE),
    ("openapi", "", EVERYONE),
    ("setup", "", EVERYONE),
    ("login", "", EVERYONE),
    ("session", "", "nvosuaemtr"),
    ("password", "", "nvosuaem"),
    ("scope.list", "", "nvosuaemtr"),
    ("function.list", "", "vosuamtr"),
    ("invoke", "mail.list", "vosamtr"),
    ("invoke", "mail.send", "osamt"),
    ("invoke", "coins.grant", "osat"),
    ("invoke", "server.wipe", "sat"),
    ("broadcast", "mail.list", "vosamtr"),
    ("broadcast", "coins.grant", "osat"),
    ("broadcast", "server.wipe", "sat"),
    ("start_task", "job.run", "osat"),
    ("start_task", "job.purge", "sat"),
    ("task.list", "", "vosuamtr"),
    ("task.dead_letters", "", "vosuamtr"),
    ("task.show", "job.run", "vosatr"),
    ("task.events", "job.run", "vosatr"),
    ("task.stream", "job.run", "vosatr"),
    ("cancel_task", "job.run", "osat"),
    ("cancel_task", "job.purge", "sat"),
    ("retry_task", "job.run", "osat"),
    ("retry_task", "job.purge", "sat"),
    ("dismiss_task", "job.run", "osat"),
    ("dismiss_task", "job.purge", "sat"),
    ("approval.list", "", "nvosuaemtr"),
    ("approval.show", "server.wipe", "vosatr"),
    ("approval.approve", "server.wipe", "sat"),
    ("approval.reject", "server.wipe", "sat"),
    ("topology", "", "nvosuaemtr"),
    ("node.list", "", "vosuamtr"),
    ("lock.list", "", "osatr"),
    ("audit.list", "", "uaetr"),
    ("audit.verify", "", "uatr"),
    ("audit.export", "", "uaetr"),
    ("operator.list", "", "atr"),
    ("operator.create", "", "at"),
    ("operator.update", "", "at"),
    ("operator.delete", "", "at"),
    ("operator.reset", "", "at"),
    ("role.list", "", "nvosuaemtr"),
    ("role.put", "", "at"),
    ("role.delete", "", "at"),
    ("token.list", "", "nvosuaemtr"),
    ("token.create", "", "nvosuaem"),
    ("token.delete", "", "nvosuaemt"),
    // Last, since it ends the sessions.
    ("logout", "", "nvosuaem"),
];

async fn clients(world: &World) -> Vec<Client> {
    let rules = json!({ "functions": [{ "pattern": "mail.*", "risk": "write" }] });
    world.admin.send("PUT", "/roles/mailer", rules).await.ok();
    let mut clients = vec![world.guest(), world.operator_with("n", json!([])).await];
    for role in ["viewer", "operator", "supervisor", "auditor", "admin"] {
        clients.push(world.operator(role, role).await);
    }
    clients
        .push(world.operator_with("e", json!([{ "role": "admin", "game": "isles", "env": "test" }])).await);
    clients.push(world.operator_with("m", json!([{ "role": "mailer", "game": "isles" }])).await);
    let admin = clients[6].clone();
    clients.extend([admin.token(false).await.0, admin.token(true).await.0]);
    clients.iter().map(|client| world.other(client)).collect()
}

/// Returns the id of a task or approval of `root`.
async fn object(world: &World, approver: &Client, function: &str) -> String {
    let call = json!({ "reason": "test" });
    let task = match function {
        "job.run" => world.admin.post(&call_path(function, "start"), call).await.ok(),
        "job.purge" => {
            let approval = world.admin.post(&call_path(function, "start"), call).await.expect(202);
            let path = format!("/approvals/{}/approve", id(&approval["approval"]));
            approver.post(&path, Value::Null).await.ok()["result"].take()
        }
        "server.wipe" => {
            return id(&world.admin.post(&call_path(function, "invoke"), call).await.expect(202)["approval"])
                .into();
        }
        _ => return "none".to_owned(),
    };
    id(&world.ended(&task).await).to_owned()
}

/// The bodies are empty, so an allowed request may still fail, but never with 401, 403 or a server error.
/// Holds: BI-100, BI-101.
#[tokio::test]
async fn every_route_admits_exactly_its_roles() {
    let (world, document) = (World::start().await, control::http::openapi());
    let clients = clients(&world).await;
    let mut routes = Vec::new();
    for (path, methods) in document["paths"].as_object().unwrap() {
        for (method, operation) in methods.as_object().unwrap() {
            routes.push((operation["operationId"].as_str().unwrap(), method.to_uppercase(), path));
        }
    }
    let listed: BTreeSet<_> = routes.iter().map(|route| route.0).collect();
    assert_eq!(listed, ALLOWED.iter().map(|row| row.0).collect());
    let mut denials = 0;
    for (route, function, allowed) in ALLOWED {
        let (_, method, path) = routes.iter().find(|found| found.0 == *route).unwrap();
        let object =
            if path.contains("{id}") { object(&world, &clients[4], function).await } else { String::new() };
        let path = path.replace("/scopes/{game}/{env}", S).replace("{function}", function);
        let path = path.replace("{id}", &object).replace("{name}", "unused");
        for (kind, client) in EVERYONE.chars().zip(&clients) {
            let reply = client.send(method, &path, Value::Null).await;
            let is_expected = match (allowed.contains(kind), kind) {
                (true, _) => [200, 400, 404, 409].contains(&reply.status) && !reply.text.contains("no route"),
                (false, 'g') => reply.status == 401,
                (false, _) => reply.status == 403,
            };
            assert!(is_expected, "{kind}: {method} {path}: {} {}", reply.status, reply.text);
            denials += usize::from(reply.status == 403);
        }
    }
    let audited = world.admin.get("/audit/export?outcome=denied").await.ok();
    assert_eq!(audited.as_array().unwrap().len(), denials);
    assert_eq!(world.game.calls("coins.grant").len(), 2 * "osat".len());
}

/// Lists show only the scopes and functions that the operator's roles cover.
#[tokio::test]
async fn lists_hide_other_scopes_and_functions() {
    let world = World::start().await;
    let clients = clients(&world).await;
    let [viewer, elsewhere, mailer] = [2, 7, 8].map(|index| &clients[index]);
    object(&world, viewer, "job.run").await;
    object(&world, viewer, "server.wipe").await;
    let tasks = format!("{S}/tasks");
    for (path, field, blind) in [
        ("/scopes", "scopes", elsewhere),
        ("/topology", "agents", elsewhere),
        ("/approvals", "approvals", elsewhere),
        ("/approvals?pending=true", "approvals", mailer),
        (&tasks, "tasks", mailer),
    ] {
        assert_eq!(viewer.get(path).await.ok()[field].as_array().unwrap().len(), 1, "{path}");
        assert_eq!(blind.get(path).await.ok()[field], json!([]), "{path}");
    }
    assert_eq!(elsewhere.get("/audit").await.ok()["entries"], json!([]));
    assert_eq!(elsewhere.get("/audit/export").await.ok(), json!([]));
    assert_eq!(viewer.get("/tokens").await.ok()["tokens"], json!([]));
    let functions = mailer.get(&format!("{S}/functions")).await.ok();
    let allowed = functions["functions"].as_array().unwrap().iter().filter(|one| one["allowed"] == true);
    assert_eq!(allowed.map(id).collect::<BTreeSet<_>>(), ["mail.list", "mail.send"].into());
}

/// `UPDATE_EXPECT=1` rewrites the file.
#[tokio::test]
async fn openapi_file_is_the_served_document() {
    let served = World::start().await.guest().get("/openapi.json").await.ok();
    let text = format!("{served:#}\n");
    for reference in text.split("\"$ref\": \"#").skip(1) {
        let pointer = reference.split('"').next().unwrap();
        assert!(served.pointer(pointer).is_some(), "{pointer}");
    }
    let path = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/openapi.json");
    expect_test::expect_file![path].assert_eq(&text);
}
