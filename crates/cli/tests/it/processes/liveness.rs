//! What the probes and systemd's watchdog see of a provider that is blocked, paused or without its storage.

use std::net::SocketAddr;
use std::os::unix::net::UnixDatagram;
use std::process::Command;
use std::time::Duration;

use bazaar::Bank;
use bazaar::messages::Open;
use servers::proxy::Way;
use servers::{Kind, Poll, Proxy, Server};
use wire::Rpc;

use super::deployment::{Deployment, Node};
use super::world::game;
use crate::dev_cluster::get;
use crate::process::PATIENCE;

/// Long enough that a busy machine stalls no healthy thread for that long.
const TIMEOUT: Duration = Duration::from_secs(4);
const TIMEOUT_SETTING: &str = "node.watchdog.timeout=4s";
const OPEN: Rpc<(), u64> = Rpc::new(1, 1, "open");
const BLOCK_INLINE: Rpc<(), ()> = Rpc::new(1, 2, "block_inline");
const BLOCK_POOL: Rpc<(), ()> = Rpc::new(1, 3, "block_pool");

/// A provider that expects systemd's watchdog at `socket`.
struct Supervised {
    node: Node,
    socket: UnixDatagram,
    _dir: tempfile::TempDir,
}

impl Supervised {
    fn start(cluster: &Deployment, settings: &[&str]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("notify");
        let socket = UnixDatagram::bind(&path).unwrap();

        // systemd names the process that must send the messages.
        let mut command = Command::new("sh");
        command.args(["-c", r#"WATCHDOG_PID=$$ exec "$0" "$@""#]).arg(game("game_turns"));
        command.env("NOTIFY_SOCKET", path).env("WATCHDOG_USEC", "30000000");
        let own = [TIMEOUT_SETTING, "provider.records.backend=memory", "provider.workers=2"];
        let spec = cluster.layout().provider(1).with(own).with(settings);
        Self { node: cluster.spawn(spec, command).ready(), socket, _dir: dir }
    }

    /// Discards the earlier messages, and returns whether another comes within `limit`.
    fn notifies_within(&self, limit: Duration) -> bool {
        let mut message = [0; 64];
        self.socket.set_nonblocking(true).unwrap();
        while self.socket.recv(&mut message).is_ok() {}

        self.socket.set_nonblocking(false).unwrap();
        self.socket.set_read_timeout(Some(limit)).unwrap();
        self.socket.recv(&mut message).is_ok_and(|length| message[..length] == *b"WATCHDOG=1\n")
    }
}

async fn is_live(node: &Node) -> bool {
    get(&node.ops, "/livez").await.0.contains("200 ok")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn blocked_game_code_is_logged_and_counted() {
    let cluster = Deployment::new();
    let _services = [cluster.service_manager(), cluster.linkd()];
    let mut provider = Supervised::start(&cluster, &[]);
    let client = cluster.login("ann").await;
    tokio::spawn(async move { client.request(BLOCK_POOL, ()).await });

    let line = provider.node.process.wait_for("of the pool linkstead-pool has made no progress for 4s");
    assert!(line.contains("the game's code"), "{line}");
    provider.node.shows("/metrics", r#"linkstead_stalls_total{code="game"} 1"#).await;
    assert!(provider.notifies_within(PATIENCE));
    assert!(is_live(&provider.node).await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn hang_fails_the_probes_and_systemds_watchdog() {
    let cluster = Deployment::new();
    let _services = [cluster.service_manager(), cluster.linkd()];
    let provider = Supervised::start(&cluster, &["node.watchdog.include_game_code=true"]);
    assert!(provider.notifies_within(PATIENCE));
    let client = cluster.login("ann").await;
    // The first request waits for the player's ban, and so continues on the pool.
    let _ = client.request(OPEN, ()).await;
    tokio::spawn(async move { client.request(BLOCK_INLINE, ()).await });

    provider.node.shows("/livez", "thread linkstead-io-0 makes no progress").await;
    assert!(!is_live(&provider.node).await);
    provider.node.shows("/readyz", r#""condition":"watchdog""#).await;
    assert!(!provider.notifies_within(TIMEOUT));
}

/// A file size limit has the effect of a full disk, on this process alone.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failed_local_store_fails_liveness() {
    let cluster = Deployment::new();
    let _services = [cluster.service_manager(), cluster.linkd()];
    let dir = tempfile::tempdir().unwrap();
    let data_dir = format!("provider.records.data_dir={}", dir.path().display());
    let settings = ["provider.records.backend=redb", &data_dir];
    let provider = cluster.provider_with(1, &settings).ready();
    let client = cluster.login("ann").await;
    assert!(is_live(&provider).await);

    let pid = provider.process.id().to_string();
    assert!(Command::new("prlimit").args(["--fsize=0", "--pid", &pid]).status().unwrap().success());
    tokio::spawn(async move { client.request(Bank::OPEN, Open {}).await });

    provider.shows("/livez", "the store has failed").await;
    assert!(!is_live(&provider).await);

    // After exit code 2, systemd would not try again.
    drop(provider);
    let mut cramped = Command::new("prlimit");
    cramped.arg("--fsize=0").arg(game("bazaar"));
    let mut restarted = cluster.spawn(cluster.layout().provider(1).with(settings), cramped);
    restarted.process.wait_for("free some space");
    assert_eq!(restarted.process.end().code(), Some(1));
}

/// It has no gateway and is cut off from the service manager, so only the global cache can reject it.
#[test]
fn provider_that_the_global_cache_supersedes_exits() {
    const LOGGED_IN: &str = "logged in to the global cache";
    let server = Server::start(Kind::Postgres).unwrap();
    let url = server.create("bazaar").unwrap();
    let game_environment = &[("LINKSTEAD_NODE__LOG__LEVEL", "info")];
    let cluster = Deployment { game_environment, ..Deployment::new() };
    let _services = [cluster.service_manager(), cluster.global_cache(&[])];

    let proxy = Proxy::start(cluster.service_manager.parse::<SocketAddr>().unwrap().port()).unwrap();
    let service_manager = format!("127.0.0.1:{}", proxy.port);
    let mut first = Deployment { service_manager, game_environment, ..Deployment::new() }.provider(1, &url);
    first.process.wait_for(LOGGED_IN);
    proxy.set(Way::Broken);

    let _second = cluster.provider(1, &url);
    first.process.wait_for("a newer process with this node id was admitted");
    assert_eq!(first.process.end().code(), Some(1));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn frozen_database_and_paused_process_are_not_hangs() {
    let server = Server::start(Kind::Postgres).unwrap();
    let game_environment = &[("LINKSTEAD_NODE__WATCHDOG__TIMEOUT", "4s")];
    let cluster = Deployment { game_environment, ..Deployment::new() };
    let _services = [cluster.service_manager(), cluster.global_cache(&[]), cluster.linkd()];
    let provider = cluster.provider(1, &server.create("bazaar").unwrap()).ready();

    server.signal("STOP").unwrap();
    provider.shows("/readyz", "did not respond").await;
    // Sleep: the outage outlasts the watchdog's timeout.
    tokio::time::sleep(TIMEOUT).await;
    provider.process.signal("STOP");
    // Sleep: so does the pause.
    tokio::time::sleep(TIMEOUT + Duration::from_secs(1)).await;
    provider.process.signal("CONT");
    server.signal("CONT").unwrap();

    Poll::every_ms(50)
        .until("it is ready", async || get(&provider.ops, "/readyz").await.0.contains("200 ok"))
        .await;
    for code in ["framework", "game"] {
        assert!(
            provider.has_metric(&format!(r#"linkstead_stalls_total{{code="{code}"}} 0"#)).await,
            "{code}"
        );
    }
}
