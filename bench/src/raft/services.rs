//! Raft groups of service managers and global caches, as the processes that operators run.

use std::time::Duration;

use anyhow::{Context, Result};
use node::admin::Client;
use serde_json::Value;
use servers::Poll;
use tempfile::TempDir;

use super::super::process::{self, Part};
use super::group::Member;

/// Timeout for every wait.
pub const WAIT_MAX: Duration = Duration::from_secs(30);

/// One member: the command that operators run, and its process while it lives.
pub struct Node {
    pub name: String,
    args: Vec<String>,
    pub ops: String,
    pub process: Option<Part>,
}

/// The service that a Raft group runs.
pub struct Role {
    /// The prefix of its node names.
    name: &'static str,
    command: &'static str,
    /// Its configuration section. `several` holds the settings that enable replication.
    section: &'static str,
    several: &'static [&'static str],
    profile: &'static str,
}

pub const SERVICE_MANAGER: Role = Role {
    name: "directory",
    command: "service-manager",
    section: "service_manager",
    several: &["store=raft"],
    profile: "",
};
pub const GLOBAL_CACHE: Role = Role {
    name: "arbiter",
    command: "global-cache",
    section: "global_cache",
    several: &["mode=raft"],
    profile: "",
};
pub const LOW_LATENCY: Role = Role { profile: "low-latency", ..GLOBAL_CACHE };
/// A second global cache shard.
pub const FURTHER: Role = Role { name: "b", several: &["mode=raft", "group=b"], ..GLOBAL_CACHE };

pub struct Group {
    pub nodes: Vec<Node>,
    /// Where they serve.
    pub addrs: Vec<String>,
    _dir: TempDir,
}

impl Group {
    pub async fn start(role: &Role, service_managers: &[String]) -> Result<Self> {
        let dir = tempfile::tempdir().context("failed to create a directory for the members")?;
        let (mut nodes, mut addrs) = (Vec::new(), Vec::new());
        for member in Member::three(dir.path())? {
            let section = role.section;
            let [addr, ops] = [process::free_addr()?, process::free_addr()?];
            let quoted = |texts: &[String]| {
                texts.iter().map(|text| format!("\"{text}\"")).collect::<Vec<_>>().join(",")
            };
            let name = format!("{}-{}", role.name, member.node);
            let members: Vec<String> =
                member.members.iter().map(|entry| format!("{}-{entry}", role.name)).collect();
            let mut sets = vec![
                format!("node.id={name}"),
                format!("node.ops={ops}"),
                format!("node.profile={:?}", role.profile),
                "node.insecure=true".to_owned(),
                "node.log.level=error".to_owned(),
                format!("node.directory=[{}]", quoted(service_managers)),
                format!("{section}.listen={addr}"),
                format!("{section}.raft.listen={}", member.raft_listen),
                format!("{section}.raft.data_dir={}", member.data_dir.display()),
                format!("{section}.raft.members=[{}]", quoted(&members)),
            ];
            sets.extend(role.several.iter().map(|set| format!("{section}.{set}")));
            let mut args = vec![role.command.to_owned()];
            args.extend(sets.into_iter().flat_map(|set| ["--set".to_owned(), set]));
            addrs.push(addr);
            nodes.push(Node { name, args, ops, process: None });
        }
        for node in &mut nodes {
            node.start().await?;
        }
        Ok(Self { nodes, addrs, _dir: dir })
    }

    /// Waits for a leader with caught-up followers, so that any member may fail.
    pub async fn leader(&self) -> Result<usize> {
        let find = async || {
            for (at, node) in self.nodes.iter().enumerate() {
                if node.status().await.is_some_and(|raft| is_whole(&raft)) {
                    return Some(at);
                }
            }
            None
        };
        Poll::every_ms(50)
            .within(WAIT_MAX)
            .try_until("the Raft group has a leader and all its members", find)
            .await
    }
}

/// Returns whether this member is the leader and all followers have caught up.
fn is_whole(raft: &Value) -> bool {
    let Some(applied) = raft["applied"].as_u64().filter(|_| raft["part"] == "leader") else { return false };
    // Under load the others are always a little behind.
    let near = |member: &Value| member["matched"].as_u64().is_some_and(|matched| matched + 1_000 >= applied);
    raft["members"].as_array().is_some_and(|members| members.len() == 3 && members.iter().all(near))
}

impl Node {
    pub async fn start(&mut self) -> Result<()> {
        let args: Vec<&str> = self.args.iter().map(String::as_str).collect();
        self.process = Some(process::start_silent(process::ourselves(&args, false)?, &self.ops).await?);
        Ok(())
    }

    pub async fn status(&self) -> Option<Value> {
        let mut client = Client::connect(&self.ops).await.ok()?;
        Some(client.status().await.ok()?["raft"].take())
    }
}
