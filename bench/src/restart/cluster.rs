//! The eleven processes of the cluster, restarted as an operator does: SIGTERM, start, wait until ready.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use serde_json::Value;
use tempfile::TempDir;

use super::PROVIDER;
use crate::cluster::{GLOBAL_CACHE, LINKD, Node, POLL, SERVICE_MANAGER};
use crate::process;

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

fn free_addrs(count: usize) -> Result<Vec<String>> {
    (0..count).map(|_| process::free_addr()).collect()
}

impl Cluster {
    /// Starts every process, and waits until a request succeeds.
    pub async fn start(url: &str, log: &str) -> Result<Self> {
        let dir = tempfile::tempdir().context("failed to create a directory for the Raft members")?;
        let (managers, clients) = (free_addrs(3)?, free_addrs(2)?);
        let mut nodes = Vec::new();
        let mut add = |role, index: usize, mut settings: Vec<String>| {
            let name = format!("{}-{}", if role == PROVIDER { "game" } else { role }, index + 1);
            settings.extend([
                format!("node.log.level={log}"),
                format!("node.directory={managers:?}"),
                "node.stop.propagation=1s".to_owned(),
            ]);
            nodes.push(Node::new(role, &name, settings)?);
            anyhow::Ok(())
        };
        for (role, section, mode, listen) in [
            (SERVICE_MANAGER, "service_manager", "store", managers.clone()),
            (GLOBAL_CACHE, "global_cache", "mode", free_addrs(3)?),
        ] {
            let raft = free_addrs(3)?;
            let members: Vec<_> =
                raft.iter().zip(1..).map(|(addr, n)| format!("{role}-{n}={addr}")).collect();
            for index in 0..3 {
                let settings = [
                    format!("{mode}=raft"),
                    format!("listen={}", listen[index]),
                    format!("raft.listen={}", raft[index]),
                    format!("raft.members={members:?}"),
                    format!("raft.data_dir={}/{role}-{index}", dir.path().display()),
                ];
                add(role, index, settings.map(|setting| format!("{section}.{setting}")).into())?;
            }
        }
        for (index, addr) in clients.iter().enumerate() {
            let settings =
                format!("listen={addr} ws_listen=off provider_listen=127.0.0.1:0 per_address_max=60000");
            add(LINKD, index, settings.split(' ').map(|setting| format!("linkd.{setting}")).collect())?;
        }
        for index in 0..PROVIDERS {
            let settings = format!(
                "server_id={} max_online_new=10000 records.backend=postgres records.url={url} \
                 records.global_cache=service_manager",
                index + 1
            );
            add(PROVIDER, index, settings.split(' ').map(|setting| format!("provider.{setting}")).collect())?;
        }
        let mut cluster = Self { nodes, client_addrs: clients.join(","), _dir: dir };
        for role in [SERVICE_MANAGER, GLOBAL_CACHE, LINKD, PROVIDER] {
            // The members of a new Raft group wait for each other.
            cluster.nodes.iter_mut().filter(|node| node.role == role).try_for_each(Node::spawn)?;
            for node in &mut cluster.nodes {
                node.ready().await?;
            }
        }
        Ok(cluster)
    }

    pub fn len(&self) -> usize {
        self.nodes.len()
    }

    /// Returns the names of all nodes: the Raft groups with their leaders last, the providers, the linkds.
    pub async fn restart_order(&self) -> Result<Vec<String>> {
        let mut order = Vec::new();
        for role in [SERVICE_MANAGER, GLOBAL_CACHE, PROVIDER, LINKD] {
            let is_replicated = [SERVICE_MANAGER, GLOBAL_CACHE].contains(&role);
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
        node.start().await?;
        match node.role {
            role @ (SERVICE_MANAGER | GLOBAL_CACHE) => drop(self.leader(role).await?),
            _ => self.connected().await?,
        }
        Ok(began.elapsed())
    }

    /// Stops the providers, so that the database has every commit.
    pub async fn stop_providers(&mut self) -> Result<()> {
        self.of(PROVIDER).try_for_each(Node::terminate)?;
        for node in self.nodes.iter_mut().filter(|node| node.role == PROVIDER) {
            node.exited().await?;
        }
        Ok(())
    }

    fn of(&self, role: &str) -> impl Iterator<Item = &Node> {
        self.nodes.iter().filter(move |node| node.role == role)
    }

    /// Waits until every member follows one leader and has applied the entries that it had, and returns its name.
    async fn leader(&self, role: &str) -> Result<String> {
        let mut wanted = None;
        POLL.try_until(&format!("the {role} group has a leader and no member lags"), async || {
            let mut members = Vec::new();
            for node in self.of(role) {
                members.push((&node.name, node.status().await?["raft"].take()));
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
        for linkd in self.of(LINKD) {
            linkd.routes("Bank", PROVIDERS).await?;
        }
        Ok(())
    }
}
