//! The processes of `examples/configs`, with certificates and ports of their own.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use base::NodeId;
use client::{Options, Reconnect, Token};
use net::Security;
use net::hello::Role;
use node::config::NodeConfig;
use serde_json::Value;

use crate::process::{Process, free_addr, linkstead, output};
use crate::tickets::{signer, ticket_for};

pub const SERVICE_MANAGER: &str = "service-manager";
pub const GLOBAL_CACHE: &str = "global-cache";
/// In the documented order.
pub const NODES: [&str; 6] = [SERVICE_MANAGER, GLOBAL_CACHE, "linkd-1", "linkd-2", "game-1", "game-2"];
const CLUSTER: &str = "isles";

pub fn configs() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../examples/configs")
}

/// A node's ready line.
pub fn ready(node: &str) -> String {
    match node {
        SERVICE_MANAGER => "service-manager ready".to_owned(),
        GLOBAL_CACHE => "global-cache ready".to_owned(),
        _ if node.starts_with("linkd") => "linkd ready".to_owned(),
        _ => format!("{node} ready"),
    }
}

pub struct World {
    dir: tempfile::TempDir,
    /// Settings of each node that differ from its file.
    sets: BTreeMap<&'static str, Vec<String>>,
    players: [String; 2],
    ops: BTreeMap<&'static str, String>,
}

impl World {
    /// Creates certificates and keys as in the guide, and starts nothing.
    pub fn new() -> Self {
        // Build the game before any timing starts.
        tavern();
        let dir = tempfile::tempdir().unwrap();
        let certs = dir.path().join("certs");
        let certs_text = certs.to_str().unwrap();
        run(&["cert", "init", "--dir", certs_text, "--cluster", CLUSTER]);
        for node in NODES {
            let (role, id) = match node {
                SERVICE_MANAGER => ("service-manager", id(node)),
                GLOBAL_CACHE => ("global-cache", id(node)),
                _ if node.starts_with("linkd") => ("linkd", node),
                _ => ("provider", node),
            };
            let issue = ["cert", "issue", "--dir", certs_text, "--role", role, "--node", id];
            run(&[&issue[..], &["--name", "localhost"]].concat());
        }
        std::fs::write(certs.join("ticket-1.pub"), signer().public().to_string()).unwrap();
        let service_manager = free_addr();
        let players = [free_addr(), free_addr()];
        let ops: BTreeMap<_, _> = NODES.into_iter().map(|node| (node, free_addr())).collect();
        let sets = NODES.into_iter().map(|node| (node, sets(node, &service_manager, &players, &ops[node])));
        Self { sets: sets.collect(), dir, players, ops }
    }

    pub fn set(&mut self, node: &'static str, setting: &str) {
        self.sets.get_mut(node).unwrap().push(setting.to_owned());
    }

    /// The command for a node with its configuration file; with `check`, only validates the file.
    pub fn command(&self, node: &'static str, check: bool) -> Command {
        let mut command = match (node, check) {
            (_, true) if node.starts_with("game") => {
                let mut tavern = Command::new(tavern());
                tavern.arg("check-config");
                tavern
            }
            (SERVICE_MANAGER, true) => linkstead(&["check-config", "--role", "service-manager"]),
            (GLOBAL_CACHE, true) => linkstead(&["check-config", "--role", "global-cache"]),
            (_, true) => linkstead(&["check-config", "--role", "linkd"]),
            (SERVICE_MANAGER, false) => linkstead(&["service-manager"]),
            (GLOBAL_CACHE, false) => linkstead(&["global-cache"]),
            _ if node.starts_with("linkd") => linkstead(&["linkd"]),
            _ => Command::new(tavern()),
        };
        command.current_dir(self.dir.path()).arg("--config").arg(configs().join(format!("{node}.toml")));
        // The tests read logs as text, and their clients do not retry a request that was shed.
        command.args(["--set=node.log.format=text", "--set=provider.overload.threshold=2s"]);
        for set in &self.sets[node] {
            command.args(["--set", set]);
        }
        command
    }

    /// The program of a node that was started already, with an ops port of its own.
    pub fn beside(&self, node: &'static str) -> Command {
        let mut command = self.command(node, false);
        command.args(["--set", "node.ops=127.0.0.1:0"]);
        command
    }

    /// Loads this node's TLS credentials.
    pub fn proven(&self, role: Role, id: &NodeId) -> Security {
        let mut config = NodeConfig { cluster: CLUSTER.to_owned(), ..NodeConfig::default() };
        config.tls.dir = self.dir.path().join("certs");
        node::tls::secure(&config, role, id).unwrap().security
    }

    /// Starts a node; it may have to wait.
    pub fn start(&self, node: &'static str) -> Process {
        Process::spawn_with_log(self.command(node, false))
    }

    /// Starts everything in the documented order.
    pub fn start_all(&self) -> BTreeMap<&'static str, Process> {
        let begun = NODES.into_iter().map(|node| {
            let mut process = self.start(node);
            process.wait_for(&ready(node));
            (node, process)
        });
        begun.collect()
    }

    /// A player's way in: TLS, a new ticket for each login, either gateway.
    pub fn options(&self, account: &str) -> Options {
        static TICKETS: AtomicU64 = AtomicU64::new(0);
        let owner = account.to_owned();
        let token = Token::fresh(move || {
            let id = TICKETS.fetch_add(1, Ordering::Relaxed);
            std::future::ready(Ok(ticket_for(CLUSTER, id, &owner)))
        });
        let roots = std::fs::read_to_string(self.dir.path().join("certs/ca.pem")).unwrap();
        let options = Options {
            deadline: Duration::from_secs(3),
            reconnect: Some(Reconnect { wait_max: Duration::from_secs(1), ..Reconnect::default() }),
            ..Options::new(&self.players.join(","), account).without_reconnect().token(token)
        };
        options.tls(&roots, "localhost").unwrap()
    }

    /// The players' address of the first or the second linkd.
    pub fn gateway(&self, index: usize) -> &str {
        &self.players[index]
    }

    pub fn ops(&self, node: &str) -> &str {
        &self.ops[node]
    }

    /// Returns a node's status.
    pub fn status(&self, node: &str) -> Value {
        let (code, out, err) = output(&["status", "--ops", self.ops(node), "--json"]);
        let status: Value = serde_json::from_str(&out).unwrap_or_else(|_| panic!("{code}: {out}{err}"));
        status[id(node)].clone()
    }

    /// The epoch of each registered node.
    pub fn epochs(&self) -> BTreeMap<String, u64> {
        let (_, out, err) = output(&["topology", "--ops", self.ops(SERVICE_MANAGER), "--json"]);
        let nodes: Vec<Value> = serde_json::from_str(&out).unwrap_or_else(|_| panic!("{out}{err}"));
        let epoch = |node: &Value| {
            (node["node"].as_str().unwrap().to_owned(), node["epoch"].as_str().unwrap().parse().unwrap())
        };
        nodes.iter().map(epoch).collect()
    }
}

/// The id of a node by the name of its file.
pub fn id(node: &str) -> &str {
    match node {
        SERVICE_MANAGER => "service-manager-1",
        GLOBAL_CACHE => "global-cache-1",
        _ => node,
    }
}

fn sets(node: &str, service_manager: &str, players: &[String; 2], ops: &str) -> Vec<String> {
    let mut sets = vec![
        format!("node.service_manager=[\"{service_manager}\"]"),
        format!("node.ops={ops}"),
        // No balancer has to notice that a node of a test stops.
        "node.stop.propagation=200ms".to_owned(),
    ];
    match node {
        SERVICE_MANAGER => sets.push(format!("service_manager.listen={service_manager}")),
        GLOBAL_CACHE => sets.push("global_cache.listen=127.0.0.1:0".to_owned()),
        "linkd-1" | "linkd-2" => {
            let own = &players[usize::from(node == "linkd-2")];
            sets.push(format!("linkd.listen={own}"));
            sets.push("linkd.ws_listen=127.0.0.1:0".to_owned());
            sets.push("linkd.provider_listen=127.0.0.1:0".to_owned());
        }
        _ => sets.push("provider.mesh.listen=127.0.0.1:0".to_owned()),
    }
    sets
}

fn run(args: &[&str]) {
    let (code, out, err) = output(args);
    assert_eq!(code, 0, "{args:?}: {out}{err}");
}

/// The provider of the tavern.
fn tavern() -> PathBuf {
    game("tavern")
}

/// The program of an example, or of a test game if the name starts with `game_`.
pub fn game(name: &str) -> PathBuf {
    let find = if name.starts_with("game_") { servers::ours::test_game } else { servers::ours::program };
    find(name).unwrap()
}
