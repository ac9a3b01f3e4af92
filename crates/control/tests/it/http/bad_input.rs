//! Malformed, oversized and slow requests, written directly to the socket.

use node::config::Time;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::http::world::World;

const LOGIN: &str = "POST /api/v1/login HTTP/1.1\r\nhost: x\r\ncontent-type: application/json\r\n";

/// Sends the bytes, and returns the statuses of all responses until the instance closes the connection.
async fn statuses(world: &World, request: &str) -> Vec<u16> {
    let mut stream = net::Tcp::dial(&world.admin.addr.to_string()).await.unwrap();
    let ((mut reader, mut writer), mut received) = (stream.split(), Vec::new());
    // The instance may close the connection before it has read everything.
    let _ = tokio::join!(writer.write_all(request.as_bytes()), reader.read_to_end(&mut received));
    let received = String::from_utf8_lossy(&received);
    received.split("HTTP/1.1 ").skip(1).map(|response| response[..3].parse().unwrap()).collect()
}

async fn check(world: &World, cases: &[(String, u16)]) {
    for (request, status) in cases {
        assert_eq!(statuses(world, request).await, [*status], "{}", &request[..request.len().min(150)]);
    }
    world.admin.get("/session").await.ok();
}

/// Holds: BI-102.
#[tokio::test]
async fn header_floods_get_431() {
    let get = |headers: String| (format!("GET /livez HTTP/1.1\r\n{headers}\r\n"), 431);
    let cases = [get("a: b\r\n".repeat(100_000)), get(format!("a: {}\r\n", "b".repeat(1 << 20)))];
    check(&World::start().await, &cases).await;
}

/// Holds: BI-102, BI-104.
#[tokio::test]
async fn slow_requests_get_408() {
    let world = World::with(|config| {
        (config.http.header_timeout, config.http.body_timeout) = (Time::secs(3), Time::secs(3))
    })
    .await;
    let slow_body = format!("{LOGIN}content-length: 50\r\n\r\n{{");
    let idle = "GET /livez HTTP/1.1\r\nhost: x\r\n\r\n";
    let found = tokio::join!(statuses(&world, LOGIN), statuses(&world, &slow_body), statuses(&world, idle));
    assert_eq!(found, (vec![408], vec![408], vec![200]));
}

/// The request that follows the ambiguous one is never served.
/// Holds: BI-103.
#[tokio::test]
async fn ambiguous_lengths_get_400_and_a_close() {
    let cases = [
        "content-length: -1",
        "content-length: 5\r\ncontent-length: 0",
        "content-length: 5\r\ntransfer-encoding: chunked",
        "transfer-encoding: chunked\r\ncontent-length: 5",
    ];
    let request = |headers| {
        (format!("GET /livez HTTP/1.1\r\n{headers}\r\n\r\n0\r\n\r\nGET /livez HTTP/1.1\r\n\r\n"), 400)
    };
    check(&World::start().await, &cases.map(request)).await;
}

/// Holds: BI-104.
#[tokio::test]
async fn huge_body_gets_413_before_it_is_sent() {
    let world = World::start().await;
    check(&world, &[(format!("{LOGIN}content-length: 1073741824\r\n\r\n"), 413)]).await;
    world.admin.post("/tokens", "x".repeat(1 << 20).into()).await.fails(413, "too_large");
}

/// Holds: BI-105.
#[tokio::test]
async fn hostile_paths_and_methods_are_refused() {
    let long = |bytes| format!("GET /?{}", "a".repeat(bytes));
    let cases = [
        ("GET /../Cargo.toml", 400),
        ("GET /api/v1/%2e%2e/session", 400),
        ("GET /index.html%00", 400),
        ("GET /a\\b", 400),
        (&long(5_000), 414),
        (&long(64 * 1024), 414),
        ("TRACE /", 405),
        ("CONNECT localhost:1", 405),
        ("POST /", 405),
        ("DELETE /api/v1/session", 405),
        ("GET /api/v1/nothing", 404),
    ];
    let request = |(line, status)| (format!("{line} HTTP/1.1\r\nconnection: close\r\n\r\n"), status);
    check(&World::start().await, &cases.map(request)).await;
}

/// Holds: BI-106.
#[tokio::test]
async fn form_posts_and_broken_json_are_refused() {
    let post = |headers: &str, body: &str, status| {
        let length = body.len();
        (
            format!(
                "POST /api/v1/login HTTP/1.1\r\nconnection: close\r\n{headers}\r\ncontent-length: {length}\r\n\r\n{body}"
            ),
            status,
        )
    };
    let (form, json) = ("content-type: application/x-www-form-urlencoded", "content-type: application/json");
    let cases = [
        post(&format!("{form}\r\norigin: https://other.test"), "name=root", 403),
        post(form, "name=root", 415),
        post(json, "{\"name\":", 400),
        post(json, &"[".repeat(5_000), 400),
    ];
    check(&World::start().await, &cases).await;
}
