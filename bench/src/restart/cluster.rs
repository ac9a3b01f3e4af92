//! The eleven processes of the cluster, restarted as an operator does: SIGTERM, start, wait until ready.

use std::io::{BufRead, BufReader};
use std::os::unix::process::CommandExt;
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use node::admin::Client;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;
use tokio::sync::oneshot;

use super::PROVIDER;
use crate::process;

/// The settings that differ from the defaults and bear on the result.
pub const LIMITS: &str = "node.stop.propagation=1s, provider.max_online_new=10000";
const SERVICE_MANAGER: &str = "service-manager";
const GLOBAL_CACHE: &str = "global-cache";
const LINKD: &str = "linkd";
const GAME: &str = "game";
const PROVIDERS: usize = 3;
/// Timeout for every wait.
const WAIT_MAX: Duration = Duration::from_secs(90);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

struct Node {
    role: &'static str,
    name: String,
    ops: String,
    settings: Vec<String>,
    child: Option<Child>,
}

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
            let (name, ops) = (format!("{role}-{}", index + 1), process::free_addr()?);
            settings.extend([
                format!("node.id={name}"),
                format!("node.ops={ops}"),
                format!("node.log.level={log}"),
            ]);
            settings.extend(["node.insecure=true", "node.stop.propagation=1s"].map(String::from));
            settings.push(format!("node.directory={managers:?}"));
            nodes.push(Node { role, name, ops, settings, child: None });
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
            add(GAME, index, settings.split(' ').map(|setting| format!("provider.{setting}")).collect())?;
        }
        let mut cluster = Self { nodes, client_addrs: clients.join(","), _dir: dir };
        for role in [SERVICE_MANAGER, GLOBAL_CACHE, LINKD, GAME] {
            // The members of a new Raft group wait for each other.
            let of_role = cluster.nodes.iter_mut().filter(|node| node.role == role);
            for (name, ready) in
                of_role.map(|node| Ok((node.name.clone(), node.spawn()?))).collect::<Result<Vec<_>>>()?
            {
                wait_until_ready(&name, ready).await?;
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
        for role in [SERVICE_MANAGER, GLOBAL_CACHE, GAME, LINKD] {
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
        wait_until_ready(name, node.spawn()?).await?;
        match node.role {
            role @ (SERVICE_MANAGER | GLOBAL_CACHE) => drop(self.leader(role).await?),
            _ => self.connected().await?,
        }
        Ok(began.elapsed())
    }

    /// Stops the providers, so that the database has every commit.
    pub async fn stop_providers(&mut self) -> Result<()> {
        self.of(GAME).try_for_each(Node::terminate)?;
        for node in self.nodes.iter_mut().filter(|node| node.role == GAME) {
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
        poll(&format!("the {role} group has a leader and no member lags"), async || {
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
        poll("every linkd routes to every provider", async || {
            for node in self.of(LINKD) {
                let status = node.status().await?;
                status["modules"]["Bank"].as_array().filter(|providers| providers.len() == PROVIDERS)?;
            }
            Some(())
        })
        .await
    }
}

impl Node {
    /// Starts the process, and returns a receiver for its ready line.
    fn spawn(&mut self) -> Result<oneshot::Receiver<()>> {
        let mut command = process::ourselves(&[], false)?;
        if self.role == GAME {
            command.arg0(PROVIDER)
        } else {
            command.arg(self.role)
        };
        command.args(self.settings.iter().flat_map(|setting| ["--set", setting]));
        let spawned = command.stdin(Stdio::null()).stdout(Stdio::piped()).spawn();
        let child = self.child.insert(spawned.with_context(|| format!("failed to start {}", self.name))?);
        let output = child.stdout.take().context("the node has no output")?;
        let (sender, ready) = oneshot::channel();
        std::thread::spawn(move || {
            let mut lines = BufReader::new(output).lines().map_while(Result::ok);
            if lines.any(|line| line.contains(" ready")) {
                let _ = sender.send(());
            }
            lines.for_each(drop);
        });
        Ok(ready)
    }

    fn terminate(&self) -> Result<()> {
        let child = self.child.as_ref().context("the node is not running")?;
        kill_process(Pid::from_child(child), Signal::TERM)
            .with_context(|| format!("failed to signal {}", self.name))
    }

    async fn exited(&mut self) -> Result<()> {
        let child = self.child.as_mut().context("the node is not running")?;
        let status =
            poll(&format!("{} has exited", self.name), async || child.try_wait().transpose()).await??;
        ensure!(status.success(), "{} did not stop cleanly: {status}", self.name);
        Ok(())
    }

    async fn status(&self) -> Option<Value> {
        Client::connect(&self.ops).await.ok()?.status().await.ok()
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        if let Some(child) = &mut self.child {
            // It may have ended by itself.
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

async fn wait_until_ready(name: &str, ready: oneshot::Receiver<()>) -> Result<()> {
    match tokio::time::timeout(WAIT_MAX, ready).await {
        Ok(ready) => ready.with_context(|| format!("{name} exited before it was ready")),
        Err(_) => bail!("timed out waiting until {name} is ready"),
    }
}

async fn poll<T>(until: &str, mut check: impl AsyncFnMut() -> Option<T>) -> Result<T> {
    let began = Instant::now();
    loop {
        if let Some(found) = check().await {
            return Ok(found);
        }
        ensure!(began.elapsed() < WAIT_MAX, "timed out waiting until {until}");
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
