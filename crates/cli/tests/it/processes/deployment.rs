//! A game's processes on loopback, started one at a time by the test.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use base::Retry;
use bazaar::Bank;
use bazaar::messages::Open;
use client::{Client, Error, Options};
use serde_json::Value;
use servers::Poll;

use super::world::game;
use crate::process::{PATIENCE, Process, free_addr, linkstead};
use crate::up::get;

/// A process and its ops port.
pub struct Node {
    pub process: Process,
    pub ops: String,
}

impl Node {
    /// Waits for its ready line.
    pub fn ready(mut self) -> Self {
        while !is_ready_line(&self.process.wait_for(" ready")) {}
        self
    }

    pub fn kill(&mut self) {
        self.process.signal("KILL");
        self.process.end();
    }

    /// Stops it gracefully.
    pub fn stop(&mut self) {
        self.process.signal("TERM");
        assert!(self.process.end().success(), "{:#?}", self.process.seen);
    }

    pub async fn status(&self) -> Value {
        serde_json::from_str(&get(&self.ops, "/status").await.1).unwrap()
    }

    /// Polls a path of the ops port until the response contains `text`.
    pub async fn shows(&self, path: &str, text: &str) {
        let check = async || {
            let (head, body) = get(&self.ops, path).await;
            let response = head + &body;
            if response.contains(text) { Ok(()) } else { Err(response) }
        };
        // Sleep: gives a signal that the caller has just sent the time to take effect.
        tokio::time::sleep(Duration::from_millis(20)).await;
        Poll::every_ms(20).until(&format!("{path} shows {text:?}"), check).await;
    }

    /// Returns a counter's value; 0 if it has none yet.
    pub async fn counter(&self, name: &str) -> u64 {
        let metrics = get(&self.ops, "/metrics").await.1;
        metrics.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok()).unwrap_or(0)
    }

    pub async fn has_metric(&self, line: &str) -> bool {
        get(&self.ops, "/metrics").await.1.lines().any(|shown| shown == line)
    }
}

/// Whether this is a node's own ready line and not a log line.
fn is_ready_line(line: &str) -> bool {
    line.split(' ').nth(1).is_some_and(|word| word.starts_with("ready"))
}

pub struct Deployment {
    pub profile: &'static str,
    /// The providers' program.
    pub game: &'static str,
    pub game_environment: &'static [(&'static str, &'static str)],
    /// The service manager's address.
    pub service_manager: String,
    /// The linkd's client address.
    pub players: String,
}

impl Deployment {
    pub fn new() -> Self {
        Self {
            profile: "dev",
            game: "bazaar",
            game_environment: &[],
            service_manager: free_addr(),
            players: free_addr(),
        }
    }

    pub fn spawn(&self, mut command: Command, own: &[String], more: &[&str]) -> Node {
        let ops = free_addr();
        let always = [
            format!("node.directory=[{:?}]", self.service_manager),
            format!("node.ops={ops}"),
            "node.insecure=true".to_owned(),
            "node.stop.propagation=0s".to_owned(),
        ];
        command.args(["--profile", self.profile]);
        for set in always.iter().chain(own).map(String::as_str).chain(more.iter().copied()) {
            command.args(["--set", set]);
        }
        Node { process: Process::spawn_with_log(command), ops }
    }

    pub fn service_manager(&self) -> Node {
        self.service_manager_from(linkstead(&["service-manager"]))
    }

    pub fn service_manager_from(&self, command: Command) -> Node {
        let listen = format!("service_manager.listen={}", self.service_manager);
        self.spawn(command, &[listen], &["service_manager.warming=0s"]).ready()
    }

    pub fn service_manager_with(&self, sets: &[&str]) -> Node {
        let own =
            [format!("service_manager.listen={}", self.service_manager), "service_manager.warming=0s".into()];
        self.spawn(linkstead(&["service-manager"]), &own, sets).ready()
    }

    pub fn global_cache(&self, sets: &[&str]) -> Node {
        let listen = "global_cache.listen=127.0.0.1:0".to_owned();
        self.spawn(linkstead(&["global-cache"]), &[listen], sets).ready()
    }

    /// Starts a Raft group of global caches with a member at each address, and data in `dir`.
    pub fn global_caches(&self, dir: &Path, addresses: &[String], sets: &[&str]) -> Vec<Node> {
        let member = |(index, address)| format!("gc-{index}={address}");
        let members: Vec<String> = addresses.iter().enumerate().map(member).collect();
        let start = |(index, address)| {
            let own = [
                format!("node.id=gc-{index}"),
                "global_cache.listen=127.0.0.1:0".to_owned(),
                "global_cache.mode=raft".to_owned(),
                format!("global_cache.raft.listen={address}"),
                format!("global_cache.raft.data_dir={}/gc-{index}", dir.display()),
                format!("global_cache.raft.members={members:?}"),
            ];
            self.spawn(linkstead(&["global-cache"]), &own, sets)
        };
        let started: Vec<Node> = addresses.iter().enumerate().map(start).collect();
        started.into_iter().map(Node::ready).collect()
    }

    pub fn linkd(&self) -> Node {
        self.linkd_at(1, &self.players)
    }

    pub fn linkd_at(&self, number: usize, players: &str) -> Node {
        self.linkd_with(number, players, &[])
    }

    pub fn linkd_with(&self, number: usize, players: &str, sets: &[&str]) -> Node {
        let own = [format!("node.id=linkd-{number}"), format!("linkd.listen={players}")];
        let ports = ["linkd.ws_listen=127.0.0.1:0", "linkd.provider_listen=127.0.0.1:0"];
        self.spawn(linkstead(&["linkd"]), &own, &[&ports, sets].concat()).ready()
    }

    /// Starts a provider on a database, without waiting for it.
    pub fn provider(&self, number: usize, url: &str) -> Node {
        let backend = format!("provider.records.backend={}", url.split(':').next().unwrap());
        let url = format!("provider.records.url={url}");
        self.provider_with(number, &[&backend, &url, "provider.records.arbiter=directory"])
    }

    pub fn provider_with(&self, number: usize, sets: &[&str]) -> Node {
        let own = [
            format!("node.id=game-{number}"),
            format!("provider.server_id={number}"),
            "provider.max_online_new=10000".to_owned(),
        ];
        let mut command = Command::new(game(self.game));
        command.envs(self.game_environment.iter().copied());
        self.spawn(command, &own, sets)
    }

    pub async fn login(&self, account: &str) -> Client {
        let options = Options { reconnect: None, deadline: PATIENCE, ..Options::new(&self.players, account) };
        Client::connect(options).await.unwrap()
    }

    /// Opens an account in a new session, and returns whether it was new.
    pub async fn open(&self, account: &str) -> bool {
        self.login(account).await.request(Bank::OPEN, Open {}).await.unwrap().fresh
    }
}

/// Opens the client's account, and retries until the cluster has recovered.
pub async fn open_with_retry(client: &Client) -> bool {
    let open = async || {
        client.request(Bank::OPEN, Open {}).await.inspect_err(|error| assert!(is_temporary(error), "{error}"))
    };
    Poll::every_ms(50).until("the account opens", open).await.fresh
}

/// A storage outage is reported as EXCEPTION.
pub fn is_temporary(error: &Error) -> bool {
    error.retry() != Retry::Never || error.to_string().contains("EXCEPTION")
}
