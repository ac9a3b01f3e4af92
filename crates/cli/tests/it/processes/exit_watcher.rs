//! The report of a killed provider's exit. The leases are so long that only the report can end them in time.

use std::process::Command;
use std::time::Duration;

use servers::{Kind, Poll, Process, Server};

use super::deployment::{Deployment, Node, open_with_retry};
use super::world::game;
use crate::process::{free_addr, output};

const EVICTED: &str = "its watcher reported that its process has exited";

struct Site {
    server: Server,
    cluster: Deployment,
    service_manager: Node,
    global_cache: Node,
    global_cache_addr: String,
    _linkd: Node,
}

impl Site {
    fn start() -> Self {
        let server = Server::start(Kind::Postgres).unwrap();
        server.create("bazaar").unwrap();
        let cluster = Deployment::new();
        let global_cache_addr = free_addr();
        let listen = format!("global_cache.listen={global_cache_addr}");
        Self {
            service_manager: cluster.service_manager_with(&["service_manager.ttl=60s"]),
            global_cache: cluster.global_cache(&[&listen, "global_cache.eviction=60s"]),
            _linkd: cluster.linkd(),
            global_cache_addr,
            server,
            cluster,
        }
    }

    fn settings(&self, more: &str) -> Vec<String> {
        let url = format!("provider.records.url={}", self.server.url("bazaar"));
        let fixed = ["provider.records.backend=postgres", "provider.records.arbiter=directory", &url, more];
        fixed.map(str::to_owned).into()
    }

    /// Starts a provider that holds ann's account, and then a second one.
    async fn providers(&self, setting: &str) -> [Node; 2] {
        let settings = self.settings(setting);
        let settings: Vec<_> = settings.iter().map(String::as_str).collect();
        let first = self.cluster.provider_with(1, &settings).ready();
        assert!(self.cluster.open("ann").await);
        [first, self.cluster.provider(2, &self.server.url("bazaar")).ready()]
    }

    fn lists_first(&self) -> bool {
        let (code, nodes, error) = output(&["topology", "--ops", &self.service_manager.ops, "--json"]);
        assert!(nodes.contains("game-2"), "{code}: {nodes}{error}");
        nodes.contains("game-1")
    }

    async fn expect_takeover(&mut self) {
        self.global_cache.process.wait_for(EVICTED);
        assert!(!open_with_retry(&self.cluster.login("ann").await).await);
        Poll::every_ms(50).until("the node is removed", async || (!self.lists_first()).then_some(())).await;
    }

    /// Runs another command of the first provider's program.
    fn command(&self, setting: &str, arguments: &[&str]) -> Process {
        let mut command = Command::new(game("bazaar"));
        let manager = format!("node.directory={}", self.cluster.service_manager);
        for setting in self.settings(setting).iter().chain([&manager, &"node.insecure=true".to_owned()]) {
            command.args(["--set", setting]);
        }
        command.args(["--profile", "dev"]).args(arguments);
        Process::spawn_with_log(command)
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn kill_ends_the_leases_and_a_freeze_does_not() {
    let mut site = Site::start();
    let [first, _second] = site.providers("provider.exit_watcher.enabled=true").await;

    first.process.signal("STOP");
    let other =
        serde_json::json!({ "node": "game-1", "epoch": 1, "global_caches": [site.global_cache_addr] });
    let mut report = site.command("provider.exit_watcher.enabled=true", &["report-exit", &other.to_string()]);
    assert!(report.end().success() && !report.seen.join("\n").contains("failed"), "{:?}", report.seen);
    // Sleep: a wrong report would have arrived by then.
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert!(site.lists_first());
    assert_eq!(site.global_cache.status().await["counts"]["evicted"], 0);

    first.process.signal("KILL");
    site.expect_takeover().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn separate_watcher_reports_a_kill() {
    let mut site = Site::start();
    let dir = tempfile::tempdir().unwrap();
    let socket = format!("provider.exit_watcher.socket={}/exits", dir.path().display());
    // The first one leaves its socket behind.
    let mut killed = site.command(&socket, &["watch-exit"]);
    killed.wait_for("watching for the exits");
    killed.signal("KILL");
    killed.end();
    let mut watcher = site.command(&socket, &["watch-exit"]);
    watcher.wait_for("watching for the exits");

    let [first, _second] = site.providers(&socket).await;
    first.process.signal("KILL");
    site.expect_takeover().await;

    watcher.signal("TERM");
    assert!(watcher.end().success());
}
