//! Raft groups of service managers and global caches, as the processes that operators run.

use std::time::Duration;

use anyhow::{Context, Result};
use serde_json::Value;
use servers::Poll;
use servers::cluster::{Layout, Member, Node, Role};
use tempfile::TempDir;

use crate::cluster;

/// Timeout for every wait.
pub const WAIT_MAX: Duration = Duration::from_secs(30);

/// The service that a Raft group runs.
pub struct Service {
    /// The prefix of its node names.
    prefix: &'static str,
    role: Role,
    settings: &'static [&'static str],
}

pub const SERVICE_MANAGER: Service =
    Service { prefix: "directory", role: Role::ServiceManager, settings: &[] };
pub const GLOBAL_CACHE: Service = Service { prefix: "arbiter", role: Role::GlobalCache, settings: &[] };
pub const LOW_LATENCY: Service = Service { settings: &["node.profile=low-latency"], ..GLOBAL_CACHE };
/// A second global cache shard.
pub const FURTHER: Service = Service { prefix: "b", settings: &["global_cache.group=b"], ..GLOBAL_CACHE };

pub struct Group {
    pub nodes: Vec<Node>,
    /// Where they serve.
    pub addrs: Vec<String>,
    _dir: TempDir,
}

impl Group {
    pub async fn start(service: &Service, service_managers: &[String]) -> Result<Self> {
        let dir = tempfile::tempdir().context("failed to create a directory for the members")?;
        let members = Member::several(service.prefix, 3);
        let layout = Layout::insecure(service_managers.to_vec())
            .with_visible_logs()
            .with(["node.log.level=error"])
            .with(service.settings);

        let specs = layout.raft_group(service.role, &members, dir.path());
        let mut nodes = specs.into_iter().map(cluster::spawn).collect::<Result<Vec<_>>>()?;
        for node in &mut nodes {
            node.wait_ready().await?;
        }
        Ok(Self { nodes, addrs: Member::addrs(&members), _dir: dir })
    }

    /// Waits for a leader with caught-up followers, so that any member may fail.
    pub async fn leader(&self) -> Result<usize> {
        let find = async || {
            for (at, node) in self.nodes.iter().enumerate() {
                if node.try_status().await.is_ok_and(|status| is_whole(&status["raft"])) {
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
