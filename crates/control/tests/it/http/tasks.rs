//! Tasks and their events, at the instance that does not own the agent.

use axum::http::Response;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use serde_json::{Value, json};

use crate::http::client::{Client, read};
use crate::http::world::{S, World, call_path, id};

/// Starts `job.run`, and returns the task with its path.
async fn start(client: &Client, arguments: Value) -> (Value, String) {
    let task = client.post(&call_path("job.run", "start"), json!({ "arguments": arguments })).await.ok();
    let path = format!("{S}/tasks/{}", id(&task));
    (task, path)
}

async fn stream(client: &Client, path: &str) -> Response<Incoming> {
    client.open("GET", &format!("/api/v1{path}/stream"), Value::Null).await
}

async fn read_until(stream: &mut Response<Incoming>, wanted: &str) -> String {
    let mut text = String::new();
    while !(text.contains(wanted) && text.ends_with("\n\n")) {
        text += str::from_utf8(&stream.frame().await.unwrap().unwrap().into_data().unwrap()).unwrap();
    }
    text
}

fn fields(text: &str, name: &str) -> Vec<Value> {
    text.lines().filter_map(|line| line.strip_prefix(name)).map(|value| value.parse().unwrap()).collect()
}

/// The first stream ends with its instance, and the reader resumes at the other.
/// Holds: H-53.
#[tokio::test]
async fn stream_resumes_without_gap_or_repeat() {
    let world = World::start().await;
    let client = world.other(&world.admin);
    let (_, path) = start(&client, json!({ "lines": 120, "wait": true })).await;
    let mut first = stream(&client, &path).await;
    assert_eq!(first.headers()["content-type"], "text/event-stream");
    let mut text = read_until(&mut first, "line\\n119").await;
    text += &tokio::join!(read(first), world.instances[1].stop()).0.text;
    assert!(!text.contains("event: end"));

    world.game.gate.add_permits(1);
    let last = fields(&text, "id: ").pop().unwrap();
    text += &read(stream(&world.admin.with("last-event-id", &last.to_string()), &path).await).await.text;
    let (events, end) = text.split_once("event: end\n").unwrap();
    assert_eq!(fields(end, "data: ")[0]["state"], "succeeded");
    let polled = world.admin.get(&format!("{path}/events?count=200")).await.ok();
    assert_eq!(json!(fields(events, "data: ")), polled["events"]);
    assert_eq!(
        json!(fields(events, "id: ")),
        json!(Vec::from_iter(1..=polled["task"]["events"].as_u64().unwrap()))
    );
    let bad = world.admin.with("last-event-id", "x");
    read(stream(&bad, &path).await).await.fails(400, "invalid");
}

#[tokio::test]
async fn streams_leave_connections_for_other_requests() {
    let world = World::with(|config| config.http.connections_max = 4).await;
    let (_, path) = start(&world.admin, json!({ "wait": true })).await;
    let _open = stream(&world.admin, &path).await;
    read(stream(&world.admin, &path).await).await.fails(503, "busy");
    world.admin.get(&path).await.ok();
}

#[tokio::test]
async fn stream_ends_after_its_reader_logs_out() {
    let world = World::start().await;
    let (_, path) = start(&world.admin, json!({ "wait": true })).await;
    let open = stream(&world.admin, &path).await;
    world.admin.post("/logout", Value::Null).await.ok();
    assert!(!read(open).await.text.contains("event: end"));
}

#[tokio::test]
async fn task_is_cancelled_retried_and_dismissed() {
    let world = World::start().await;
    let client = world.other(&world.admin);
    let (task, path) = start(&client, json!({ "wait": true })).await;
    for changed in [true, false] {
        assert_eq!(client.post(&format!("{path}/cancel"), Value::Null).await.ok()["changed"], changed);
    }
    assert_eq!(world.ended(&task).await["state"], "cancelled");
    client.post(&format!("{path}/retry"), Value::Null).await.fails(409, "conflict");

    let (task, path) = start(&client, json!({ "fail": true })).await;
    world.ended(&task).await;
    let again = client.post(&format!("{path}/retry"), Value::Null).await.ok();
    world.ended(&again).await;
    assert_eq!(world.game.calls("job.run").len(), 3);
    let dead_letters = async || client.get(&format!("{S}/dead-letters")).await.ok()["tasks"].take();
    assert_eq!(id(&dead_letters().await[0]), id(&again));
    client.post(&format!("{S}/tasks/{}/dismiss", id(&again)), Value::Null).await.ok();
    assert_eq!(dead_letters().await, json!([]));
    client.get(&format!("{S}/tasks/none")).await.fails(404, "not_found");
}
