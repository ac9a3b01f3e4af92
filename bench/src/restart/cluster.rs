//! The eleven processes of the cluster, restarted as an operator does: SIGTERM, start, wait until ready.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use serde_json::Value;
use servers::cluster::{Layout, Member, Node, Role, free_addr};
use tempfile::TempDir;

use super::PROVIDER;
use crate::cluster::{self, POLL};

/// The settings that differ from the defaults and bear on the result.
pub const LIMITS: &str = "node.stop.propagation=1s, provider.max_online_new=10000";
const PROVIDERS: usize = 3;

/// Dropping it kills the processes.
pub struct Cluster {
    nodes: Vec<Node>,
    /// The linkds' client addresses, separated by commas.
    pub client_addrs: String,
    _dir: TempDir,
}

impl Cluster {
    /// Starts every process, and waits until a request succeeds.
    pub async fn start(url: &str, log: &str) -> Result<Self> {
        let dir = tempfile::tempdir().context("failed to create a directory for the Raft members")?;
        let managers = Member::several("service-manager", 3);
        let caches = Member::several("global-cache", 3);
        let clients = [free_addr(), free_addr()];
        let layout = Layout::insecure(Member::addrs(&managers))
            .with_visible_logs()
            .with(["node.log.format=text"])
            .with([&format!("node.log.level={log}"), "node.stop.propagation=1s"]);

        let mut nodes = Vec::new();
        for (role, members) in [(Role::ServiceManager, managers), (Role::GlobalCache, caches)] {
            // The members of a new Raft group wait for each other.
            for spec in layout.raft_group(role, &members, dir.path()) {
                nodes.push(cluster::spawn(spec)?);
            }
            all_ready(&mut nodes).await?;
        }
        for (number, addr) in (1..).zip(&clients) {
            let spec = layout.linkd(&format!("linkd-{number}"), addr).with(["linkd.per_address_max=60000"]);
            nodes.push(cluster::start(spec).await?);
        }
        for number in 1..=PROVIDERS {
            let spec = layout.provider(number).with([
                "provider.max_online_new=10000",
                "provider.records.backend=postgres",
                &format!("provider.records.url={url}"),
                "provider.records.global_cache=service_manager",
            ]);
            nodes.push(spec.try_spawn(cluster::provider(PROVIDER)?)?);
        }

        all_ready(&mut nodes).await?;
        Ok(Self { nodes, client_addrs: clients.join(","), _dir: dir })
    }

    pub fn len(&self) -> usize {
        self.nodes.len()
    }

    /// Returns the names of all nodes: the Raft groups with their leaders last, the providers, the linkds.
    pub async fn restart_order(&self) -> Result<Vec<String>> {
        let mut order = Vec::new();
        for role in [Role::ServiceManager, Role::GlobalCache, Role::Provider, Role::Linkd] {
            let is_replicated = [Role::ServiceManager, Role::GlobalCache].contains(&role);
            let leader = if is_replicated { Some(self.leader(role).await?) } else { None };
            let mut names: Vec<_> = self.of(role).map(|node| node.name.clone()).collect();
            names.sort_by_key(|name| Some(name) == leader.as_ref());
            order.extend(names);
        }
        Ok(order)
    }

    /// Stops a node gracefully, starts it, and waits until the next may stop. Returns how long that took.
    pub async fn restart(&mut self, name: &str) -> Result<Duration> {
        let began = Instant::now();
        let node = self.nodes.iter_mut().find(|node| node.name == name).context("no such node")?;
        node.terminate()?;
        node.exited().await?;
        node.restart().await?;
        match node.role {
            role @ (Role::ServiceManager | Role::GlobalCache) => drop(self.leader(role).await?),
            _ => self.connected().await?,
        }
        Ok(began.elapsed())
    }

    /// Stops the providers, so that the database has every commit.
    pub async fn stop_providers(&mut self) -> Result<()> {
        self.of(Role::Provider).try_for_each(Node::terminate)?;
        for node in self.nodes.iter_mut().filter(|node| node.role == Role::Provider) {
            node.exited().await?;
        }
        Ok(())
    }

    fn of(&self, role: Role) -> impl Iterator<Item = &Node> {
        self.nodes.iter().filter(move |node| node.role == role)
    }

    /// Waits until every member follows one leader and has applied the entries that it had, and returns its name.
    async fn leader(&self, role: Role) -> Result<String> {
        let mut wanted = None;
        POLL.try_until(&format!("the {} group has a leader and no member lags", role.command()), async || {
            let mut members = Vec::new();
            for node in self.of(role) {
                members.push((&node.name, node.try_status().await.ok()?["raft"].take()));
            }
            let (leader, raft) = members.iter().find(|(_, raft)| raft["part"] == "leader")?;
            let wanted = *wanted.get_or_insert(raft["applied"].as_u64()?);
            let is_current =
                |other: &Value| other["term"] == raft["term"] && other["applied"].as_u64() >= Some(wanted);
            members.iter().all(|(_, other)| is_current(other)).then(|| (*leader).clone())
        })
        .await
    }

    /// Waits until every linkd can route to every provider.
    async fn connected(&self) -> Result<()> {
        for linkd in self.of(Role::Linkd) {
            linkd.routes("Bank", PROVIDERS).await?;
        }
        Ok(())
    }
}

async fn all_ready(nodes: &mut [Node]) -> Result<()> {
    for node in nodes {
        node.wait_ready().await?;
    }
    Ok(())
}
