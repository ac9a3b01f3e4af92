//! The report of a killed provider's exit. The leases are so long that only the report can end them in time.

use std::io::Write;
use std::process::Command;
use std::time::Duration;

use servers::ours::program;
use servers::{Capture, Kind, Launcher, Poll, Process, Server};

use super::deployment::{Deployment, Node, open_with_retry};
use super::world::game;
use crate::process::{free_addr, output};

const EVICTED: &str = "its watcher reported that its process has exited";
const ENABLED: &str = "provider.exit_watcher.enabled=true";
/// The output of the `main` of `test-game` under any name but a game's.
const MAIN_HAS_RUN: &str = "there is no test game";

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
        let fixed = [
            "provider.records.backend=postgres",
            "provider.records.global_cache=service_manager",
            &url,
            more,
        ];
        fixed.map(str::to_owned).into()
    }

    async fn providers(&self, setting: &str) -> [Node; 2] {
        self.providers_from(Command::new(game("bazaar")), &self.settings(setting)).await
    }

    /// Starts `command` as a provider that holds ann's account, and then a second provider.
    async fn providers_from(&self, command: Command, settings: &[String]) -> [Node; 2] {
        let first = self.cluster.spawn(self.cluster.layout().provider(1).with(settings), command).ready();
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
        let manager = format!("node.service_manager={}", self.cluster.service_manager);
        for setting in self.settings(setting).iter().chain([&manager, &"node.insecure=true".to_owned()]) {
            command.args(["--set", setting]);
        }
        command.args(["--profile", "dev"]).args(arguments);
        Process::spawn_with_log(command)
    }
}

/// Starts a watcher whose provider has left this line and exited.
fn report(line: &serde_json::Value) -> Process {
    let mut command = Command::new(program("test-game").unwrap());
    command.env("LINKSTEAD_WATCH_EXITS", "-");
    let mut report = Launcher::new(Capture::Both).with_input().start(&mut command).unwrap();
    writeln!(report.input.take().unwrap(), "{line}").unwrap();
    report
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn kill_ends_the_leases_and_a_freeze_does_not() {
    let mut site = Site::start();
    let [first, _second] = site.providers(ENABLED).await;

    first.process.signal("STOP");
    // With the key that a provider of 0.1.3 sends.
    let settings = serde_json::json!({ "insecure": true, "directory": [site.cluster.service_manager] });
    let mut report = report(&serde_json::json!({
        "node": "game-1",
        "epoch": 1,
        "global_caches": [site.global_cache_addr],
        "recipients": { "settings": settings, "has_global_cache": true },
    }));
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

/// A pipe can be read only once.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn kill_is_reported_with_a_piped_config() {
    let mut site = Site::start();
    let url = site.server.url("bazaar");
    let config = format!("[provider.records]\nurl = '{url}'\nglobal_cache = 'service_manager'");
    let mut piped = Command::new("bash");
    piped.args(["-c", r#"exec "$0" --config <(echo "$CONFIG") "$@""#]).arg(game("bazaar"));
    piped.env("CONFIG", config);

    let [first, _second] =
        site.providers_from(piped, &["provider.records.backend=postgres".to_owned()]).await;
    first.process.signal("KILL");
    site.expect_takeover().await;
}

/// The game has matches, so the report also opens the database, with a password. A deployment has removed the executable.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn report_needs_neither_main_nor_the_programs_path() {
    let mut site = Site::start();
    site.server.add_user("bazaar", "player", "plum").unwrap();
    let url = site.server.url("bazaar").replace("linkstead@", "player:plum@");
    let settings = site.settings(&format!("provider.records.url={url}"));

    let built = program("test-game").unwrap();
    let dir = tempfile::tempdir_in(built.parent().unwrap()).unwrap();
    let path = dir.path().join("game_turns");
    std::fs::hard_link(&built, &path).unwrap();
    let spec = site.cluster.layout().provider(1).with(settings);
    let mut first = site.cluster.spawn(spec, Command::new(&path)).ready();

    dir.close().unwrap();
    first.kill();
    site.global_cache.process.wait_for(EVICTED);

    first.process.wait_for("may still hold leases");
    first.process.end();
    let log = first.process.seen.join("\n");
    for text in [MAIN_HAS_RUN, "failed to report", "plum"] {
        assert!(!log.contains(text), "{log}");
    }
}

/// The watcher has the arguments of the chart's sidecar, but no configuration, and its `main` would fail.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn separate_watcher_reports_without_main() {
    let mut site = Site::start();
    let dir = tempfile::tempdir().unwrap();
    let socket = dir.path().join("exits");
    let mut command = Command::new(program("test-game").unwrap());
    command.arg("watch-exit").env("LINKSTEAD_WATCH_EXITS", &socket);
    let mut watcher = Process::spawn_with_log(command);
    watcher.wait_for("watching for the exits");

    let setting = format!("provider.exit_watcher.socket={}", socket.display());
    let [first, _second] = site.providers(&setting).await;
    first.process.signal("KILL");
    site.expect_takeover().await;

    watcher.signal("TERM");
    assert!(watcher.end().success(), "{:?}", watcher.seen);
}

/// The password file is a named pipe without a writer, so opening it blocks.
#[test]
fn blocked_report_ends_at_its_time_limit() {
    let dir = tempfile::tempdir().unwrap();
    let password = dir.path().join("password");
    servers::program::run(Command::new("mkfifo").arg(&password)).unwrap();
    let records = serde_json::json!({ "backend": "postgres", "password_file": password });
    let recipients = serde_json::json!({
        "settings": { "insecure": true, "service_manager": [] },
        "has_global_cache": false,
        "hosts": { "modules": [1], "records": records, "piped": {}, "url": format!("postgres://game@{}/game", free_addr()) },
    });
    let line =
        serde_json::json!({ "node": "game-1", "epoch": 1, "global_caches": [], "recipients": recipients });

    let mut report = report(&line);
    report.wait_for("timed out, perhaps on a");
    assert_eq!(report.end().code(), Some(1));
}
