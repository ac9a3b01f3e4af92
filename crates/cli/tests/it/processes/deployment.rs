//! A game's processes on loopback, started one at a time by the test.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use base::Retry;
use bazaar::Bank;
use bazaar::messages::Open;
use client::{Client, Error, Options};
use servers::Poll;
pub use servers::cluster::Node;
use servers::cluster::{Layout, Member, Role, Spec};
use servers::mongodb::Fault;

use super::world::game;
use crate::process::{PATIENCE, free_addr, linkstead};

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

    pub fn layout(&self) -> Layout {
        Layout::insecure(vec![self.service_manager.clone()]).with(["node.stop.propagation=0s"])
    }

    /// Starts a node with the profile, without waiting for it.
    pub fn spawn(&self, spec: Spec, mut command: Command) -> Node {
        command.args(["--profile", self.profile]);
        spec.spawn(command)
    }

    /// Starts any node but a provider, and waits for it.
    pub fn service(&self, spec: Spec) -> Node {
        let command = linkstead(&[spec.role.command()]);
        self.spawn(spec, command).ready()
    }

    pub fn service_manager(&self) -> Node {
        self.service_manager_with(&[])
    }

    pub fn service_manager_from(&self, command: Command) -> Node {
        self.spawn(self.layout().service_manager("service-manager-1"), command).ready()
    }

    pub fn service_manager_with(&self, sets: &[&str]) -> Node {
        self.service(self.layout().service_manager("service-manager-1").with(sets))
    }

    pub fn global_cache(&self, sets: &[&str]) -> Node {
        self.service(self.layout().global_cache("global-cache-1").with(sets))
    }

    /// Starts a Raft group of global caches, with data in `dir`.
    pub fn global_caches(&self, dir: &Path, members: &[Member], sets: &[&str]) -> Vec<Node> {
        // After a restart, providers must discover the new addresses.
        let start = |spec: Spec| {
            self.spawn(
                spec.with([format!("global_cache.listen={}", free_addr())]).with(sets),
                linkstead(&["global-cache"]),
            )
        };
        let specs = self.layout().raft_group(Role::GlobalCache, members, dir);

        let started: Vec<Node> = specs.into_iter().map(start).collect();
        started.into_iter().map(Node::ready).collect()
    }

    pub fn linkd(&self) -> Node {
        self.linkd_at(1, &self.players)
    }

    pub fn linkd_at(&self, number: usize, players: &str) -> Node {
        self.linkd_with(number, players, &[])
    }

    pub fn linkd_with(&self, number: usize, players: &str, sets: &[&str]) -> Node {
        let spec = self.layout().linkd(&format!("linkd-{number}"), players);
        self.service(spec.with(["linkd.ws_listen=127.0.0.1:0"]).with(sets))
    }

    /// Starts a provider on a database, without waiting for it.
    pub fn provider(&self, number: usize, url: &str) -> Node {
        let backend = format!("provider.records.backend={}", url.split(':').next().unwrap());
        let url = format!("provider.records.url={url}");
        self.provider_with(number, &[&backend, &url, "provider.records.global_cache=service_manager"])
    }

    pub fn provider_with(&self, number: usize, sets: &[&str]) -> Node {
        let spec = self.layout().provider(number).with(["provider.max_online_new=10000"]).with(sets);
        let mut command = Command::new(game(self.game));
        command.envs(self.game_environment.iter().copied());
        self.spawn(spec, command)
    }

    pub async fn login(&self, account: &str) -> Client {
        let options = Options {
            reconnect: None,
            deadline: PATIENCE,
            ..Options::new(&self.players, account).without_reconnect()
        };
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

pub fn is_temporary(error: &Error) -> bool {
    error.retry() != Retry::Never && !error.to_string().contains("EXCEPTION")
}

/// Returns the time limit for progress after a fault of MongoDB.
pub fn patience_after(fault: Fault) -> Duration {
    match fault {
        // A commit may wait for the frozen primary's vote until `transactionLifetimeLimitSeconds`, and keeps its locks.
        Fault::FreezeShardPrimary => PATIENCE + Duration::from_secs(60),
        _ => PATIENCE,
    }
}
