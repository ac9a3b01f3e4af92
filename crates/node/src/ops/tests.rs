//! The ops port as a probe, a scraper and an operator see it.

use std::time::Duration;

use base::{Account, LinkSid};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::*;
use crate::admin::{AdminError, Change, Client, Kick, OperateError, Target};
use crate::clock::Clock;
use crate::lifecycle::Budgets;
use crate::stub::health::HealthCheckRequest;
use crate::stub::health::health_check_response::ServingStatus;
use crate::stub::health::health_client::HealthClient;

struct Role {
    shutdown: Shutdown,
}

impl Operate for Role {
    fn status(&self) -> Value {
        let hot = json!([{ "account": "eve", "percent": 90 }]);
        let jobs = json!([
            { "table": "erasure", "kind": "job", "name": "eve", "error": "eve is locked" },
            { "kind": "index", "name": "by_name", "duplicates": [{ "keys": ["eve"] }] },
        ]);
        json!({
            "role": "linkd",
            "sessions": 3,
            "hot_accounts": hot,
            "gateway": { "hot_accounts": hot },
            "records": { "jobs": jobs, "outboxes": [{ "name": "mail", "last_error": "eve is unknown" }] },
        })
    }

    async fn kick(&self, kick: Kick) -> Result<u32, OperateError> {
        match kick.target {
            Target::Account(account) if account.as_str() == "eve" => Ok(2),
            Target::LinkSid(LinkSid(7)) => Err(OperateError::Busy("workers".to_owned())),
            _ => Ok(0),
        }
    }

    async fn group(&self, _change: Change) -> Result<Value, OperateError> {
        // Sleep: the work that takes long; a paused clock would outrun the real socket.
        tokio::time::sleep(SILENCE_MAX + Duration::from_secs(1)).await;
        Ok(json!("at last"))
    }

    fn stop(&self, _now: bool) -> bool {
        let already = !self.shutdown.statistics().ready;
        self.shutdown.stop();
        already
    }
}

async fn port(conditions: &[&'static str]) -> (String, Ops, CancellationToken) {
    let shutdown = Shutdown::new(Budgets::NONE, Clock::start()).unwrap();
    let metrics = Some(crate::telemetry::metrics().unwrap());
    let ops = Ops { shutdown: shutdown.clone(), readiness: Readiness::new(conditions), metrics };
    let listener = net::Tcp::listen(net::port::reserve().unwrap()).unwrap();
    let addr = listener.local_addr().unwrap().to_string();
    let cancel = CancellationToken::new();
    tokio::spawn(serve(listener, ops.clone(), Arc::new(Role { shutdown }), cancel.clone()));
    (addr, ops, cancel)
}

async fn get(addr: &str, path: &str) -> (u16, String) {
    send(addr, &format!("GET {path} HTTP/1.1\r\nHost: x"), "").await
}

async fn send(addr: &str, head: &str, body: &str) -> (u16, String) {
    let mut stream = net::Tcp::dial(addr).await.unwrap();
    let request = format!("{head}\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut text = String::new();
    stream.read_to_string(&mut text).await.unwrap();
    let (head, body) = text.split_once("\r\n\r\n").unwrap();
    (head.split(' ').nth(1).unwrap().parse().unwrap(), body.to_owned())
}

/// Holds: G-02.
#[tokio::test]
async fn readiness_names_its_reasons_and_goes_off_first() {
    let (addr, ops, _cancel) = port(&["directory"]).await;
    let (code, body) = get(&addr, "/readyz").await;
    assert_eq!((code, body.contains("\"directory\"")), (503, true), "{body}");
    ops.readiness.met("directory");
    ops.readiness.ready().await;
    assert_eq!(get(&addr, "/readyz").await, (200, "{\"ready\":true,\"reasons\":[]}".to_owned()));
    ops.readiness.unmet("directory", "lost");
    assert!(get(&addr, "/readyz").await.1.contains("lost"));
    ops.readiness.met("directory");
    ops.shutdown.stop();
    let (code, body) = get(&addr, "/readyz").await;
    assert_eq!((code, body.contains("stopping")), (503, true), "{body}");
    assert_eq!(get(&addr, "/livez").await.0, 200);
}

#[tokio::test]
async fn the_pages_are_there_and_others_are_not() {
    let (addr, _ops, cancel) = port(&[]).await;
    ::metrics::counter!("linkstead_ops_test_total").increment(1);
    assert!(get(&addr, "/metrics").await.1.contains("linkstead_ops_test_total 1"));
    assert!(get(&addr, "/healthz").await.1.contains("\"in_flight\":0"));
    let status: Value = serde_json::from_str(&get(&addr, "/status").await.1).unwrap();
    assert_eq!(status["role"], "linkd");
    assert_eq!(get(&addr, "/nothing").await.0, 404);
    cancel.cancel();
    let gone = async { while net::Tcp::dial(&addr).await.is_ok() {} };
    tokio::time::timeout(Duration::from_secs(10), gone).await.unwrap();
}

#[tokio::test]
async fn status_names_players_only_to_operators() {
    let (addr, _ops, _cancel) = port(&[]).await;
    let (_, page) = get(&addr, "/status").await;
    assert!(!page.contains("\"eve"), "{page}");
    for kept in ["erasure", "by_name", "mail"] {
        assert!(page.contains(kept), "{page}");
    }

    let status = Client::connect(&addr).await.unwrap().status().await.unwrap();
    assert_eq!(status["hot_accounts"][0]["account"], "eve");
    assert_eq!(status["records"]["jobs"][0]["name"], "eve");
}

#[tokio::test]
async fn operator_api_shares_the_ops_port() {
    let (addr, ops, _cancel) = port(&[]).await;
    let mut client = Client::connect(&addr).await.unwrap();
    assert_eq!(client.status().await.unwrap()["sessions"], 3);
    assert_eq!(client.topology().await.unwrap(), json!([]));
    let kick = |target: Target| Kick { target, code: wire::code::KICKED, text: String::new() };
    assert_eq!(client.kick(kick(Target::Account(Account::new("eve").unwrap()))).await, Ok(2));
    let busy = client.kick(kick(Target::LinkSid(LinkSid(7)))).await.unwrap_err();
    assert!(busy.to_string().contains("workers"), "{busy}");
    assert_eq!(client.stop(false).await, Ok(false));
    assert_eq!(client.stop(true).await, Ok(true));
    assert!(!ops.shutdown.statistics().ready);
    let nobody = Client::connect("127.0.0.1:1").await.unwrap_err();
    assert!(matches!(nobody, AdminError::Unreachable { .. }), "{nobody}");
}

/// A page needs no preflight for these requests. Five zero bytes are an empty gRPC message.
#[tokio::test]
async fn web_pages_are_refused_and_probes_are_not() {
    let (addr, ops, _cancel) = port(&[]).await;
    let stop = "/linkstead.admin.Admin/Stop HTTP/1.1";
    for headers in [
        "Host: 127.0.0.1\r\nOrigin: https://other.example",
        "Host: 127.0.0.1\r\nOrigin: http://localhost:8080",
        "Host: localhost\r\nOrigin: null",
        "Host: other.example:7700\r\nOrigin: http://other.example:7700",
    ] {
        assert_eq!(send(&addr, &format!("POST {stop}\r\n{headers}"), "\0\0\0\0\0").await.0, 403, "{headers}");
    }
    // An image's request has no origin, and no body either.
    send(&addr, &format!("GET {stop}\r\nHost: 127.0.0.1"), "").await;
    assert!(ops.shutdown.statistics().ready);

    let status = async |path, host| send(&addr, &format!("GET {path} HTTP/1.1\r\nHost: {host}"), "").await.0;
    assert_eq!(status("/status", "other.example:7700").await, 403);
    for host in ["localhost:17700", "10.0.0.5:7700", "[::1]:7700", "game-1.prod.svc:7700"] {
        assert_eq!(status("/status", host).await, 200, "{host}");
    }
    for path in ["/livez", "/readyz", "/healthz", "/metrics"] {
        assert_eq!(status(path, "prod-game.games:7700").await, 200, "{path}");
    }

    ops.readiness.warn("config", "secret/path");
    for path in ["/readyz", "/healthz"] {
        for (host, is_shown) in [("localhost", true), ("other.example", false)] {
            let (_, body) = send(&addr, &format!("GET {path} HTTP/1.1\r\nHost: {host}"), "").await;
            assert_eq!(body.contains("secret/path"), is_shown, "{path} {host}");
        }
    }
}

/// Any local user, and any client of a local proxy, can send these requests.
#[tokio::test]
async fn loopback_alone_proves_no_operator() {
    let (addr, ops, _cancel) = port(&[]).await;

    for headers in ["Host: localhost", "Host: localhost\r\nlinkstead-secret: 0"] {
        send(&addr, &format!("POST /linkstead.admin.Admin/Stop HTTP/1.1\r\n{headers}"), "\0\0\0\0\0").await;
        assert!(ops.shutdown.statistics().ready, "{headers}");
    }
}

/// The new process has a new secret.
#[tokio::test]
async fn operator_reconnects_after_a_restart() {
    let (addr, ops, cancel) = port(&[]).await;
    let mut client = Client::connect(&addr).await.unwrap();
    client.status().await.unwrap();
    cancel.cancel();
    while client.status().await.is_ok() || net::Tcp::dial(&addr).await.is_ok() {}

    let listener = net::Tcp::listen(addr.parse().unwrap()).unwrap();
    let role = Arc::new(Role { shutdown: ops.shutdown.clone() });
    tokio::spawn(serve(listener, ops, role, CancellationToken::new()));
    let works = async { while client.status().await.is_err() {} };
    tokio::time::timeout(Duration::from_secs(10), works).await.unwrap();
}

/// A node that waits for the service manager still answers probes and operators, and can be stopped.
///
/// Holds: Z-66.
#[tokio::test]
async fn waiting_node_reports_that_it_is_waiting() {
    let shutdown = Shutdown::new(Budgets::NONE, Clock::start()).unwrap();
    let node = base::NodeId::new("linkd-1").unwrap();
    let late = Arc::new(RoleSlot::<Role>::new(node, net::hello::Role::Linkd, shutdown.clone()));
    let ops = Ops { shutdown: shutdown.clone(), readiness: Readiness::new(&["epoch"]), metrics: None };
    let listener = net::Tcp::listen("127.0.0.1:0".parse().unwrap()).unwrap();
    let addr = listener.local_addr().unwrap().to_string();
    tokio::spawn(serve_late(listener, ops, late.clone(), CancellationToken::new()));
    assert_eq!(get(&addr, "/readyz").await.0, 503);
    let mut client = Client::connect(&addr).await.unwrap();
    let status = client.status().await.unwrap();
    assert_eq!(
        (&status["node"], &status["role"], &status["waiting_for"]),
        (&json!("linkd-1"), &json!("linkd"), &json!("directory"))
    );
    assert_eq!(client.topology().await.unwrap(), json!([]));
    let kick = Kick { target: Target::LinkSid(LinkSid(7)), code: wire::code::KICKED, text: String::new() };
    let refused = client.kick(kick).await.unwrap_err();
    assert!(refused.to_string().contains("not registered with the service manager"), "{refused}");
    assert_eq!(client.stop(false).await, Ok(false));
    assert!(!shutdown.statistics().ready);
    late.serve(Role { shutdown });
    assert_eq!(client.status().await.unwrap()["sessions"], 3);
    assert_eq!(client.stop(false).await, Ok(true));
}

#[tokio::test]
async fn slow_operator_request_survives_the_idle_timeout() {
    let (addr, _ops, _cancel) = port(&[]).await;
    let mut client = Client::connect(&addr).await.unwrap();
    assert_eq!(client.group(Change::Snapshot).await, Ok(json!("at last")));
}

/// Opens a probe port for the same node, and returns its address.
fn probe_port(ops: &Ops) -> String {
    let listener = net::Tcp::listen(net::port::reserve().unwrap()).unwrap();
    let addr = listener.local_addr().unwrap().to_string();
    tokio::spawn(serve_probes(listener, ops.clone(), CancellationToken::new()));
    addr
}

#[tokio::test]
async fn probe_port_is_read_only() {
    let (_, ops, _cancel) = port(&[]).await;
    ops.readiness.warn("node_tls", "a file's name");
    let addr = probe_port(&ops);
    for (path, code) in [("/livez", 200), ("/metrics", 200), ("/status", 404), ("/healthz", 404)] {
        assert_eq!(get(&addr, path).await.0, code, "{path}");
    }
    assert_eq!(get(&addr, "/readyz").await, (200, "{\"ready\":true,\"reasons\":[]}".to_owned()));
    assert!(Client::connect(&addr).await.unwrap().stop(true).await.is_err());
    assert!(ops.shutdown.statistics().ready);
}

/// The client sends no pings, as most gRPC clients do not.
async fn health_client(addr: String) -> HealthClient<tonic::transport::Channel> {
    let connector = tower::service_fn(move |_| {
        let addr = addr.clone();
        async move { net::Tcp::dial(&addr).await.map(hyper_util::rt::TokioIo::new) }
    });
    let endpoint = tonic::transport::Endpoint::from_static("http://node");
    HealthClient::new(endpoint.connect_with_connector(connector).await.unwrap())
}

fn of(service: &str) -> HealthCheckRequest {
    HealthCheckRequest { service: service.to_owned() }
}

#[tokio::test]
async fn health_check_follows_readiness_on_both_ports() {
    let (addr, ops, _cancel) = port(&[]).await;
    for addr in [addr, probe_port(&ops)] {
        let mut client = health_client(addr).await;
        let mut check = async |service| client.check(of(service)).await.map(|reply| reply.get_ref().status());
        ops.readiness.unmet("epoch", "waiting");
        assert_eq!(check("").await.unwrap(), ServingStatus::NotServing);
        assert_eq!(check("liveness").await.unwrap(), ServingStatus::Serving);
        ops.readiness.met("epoch");
        assert_eq!(check("").await.unwrap(), ServingStatus::Serving);
        assert_eq!(check("other").await.unwrap_err().code(), tonic::Code::NotFound);
    }
}

#[tokio::test]
async fn health_watch_outlasts_the_idle_timeout() {
    let (_, ops, _cancel) = port(&["epoch"]).await;
    let mut client = health_client(probe_port(&ops)).await;
    let mut changes = client.watch(of("")).await.unwrap().into_inner();
    let mut next = async || changes.message().await.unwrap().unwrap().status();
    assert_eq!(next().await, ServingStatus::NotServing);
    ops.readiness.met("epoch");
    assert_eq!(next().await, ServingStatus::Serving);
    // Sleep: the idle time is under test; a paused clock would outrun the real socket.
    tokio::time::sleep(SILENCE_MAX + Duration::from_secs(1)).await;
    ops.shutdown.stop();
    assert_eq!(next().await, ServingStatus::NotServing);
}
