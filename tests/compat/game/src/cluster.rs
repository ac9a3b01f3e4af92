//! A launcher that embeds the cluster's services, as a game's integration tests do.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Result;
use base::{Blame, Epoch, NodeId, Retry};
use net::Security;
use net::dial::Backoff;
use node::config::{NodeConfig, RaftConfig, Time};
use node::directory::{Claim, Join};
use service_manager::ServiceManagerConfig;
use service_manager::config::StoreKind;
use tokio_util::sync::CancellationToken;

pub async fn run_service_manager(
    listen: SocketAddr,
    data_dir: PathBuf,
    cancel: CancellationToken,
) -> Result<()> {
    let raft = RaftConfig { listen: Some(net::port::reserve()?), data_dir, members: Vec::new() };
    let config =
        ServiceManagerConfig { store: StoreKind::Raft, raft, outbox_max: 4_096, ..Default::default() };
    let parts = service_manager::server::Parts::new(&NodeConfig::default(), None, None)?;
    Ok(service_manager::run(&config, net::Tcp::listen(listen)?, parts, cancel).await?)
}

pub fn restore_service_manager(snapshot: &Path, data_dir: &Path) -> Result<usize, consensus::RestoreError> {
    let member = consensus::Member { node: "directory-1".to_owned(), address: "host:7721".to_owned() };
    service_manager::restore(snapshot, data_dir, &member, 1_000, node::clock::unix_micros())
}

pub async fn start_global_cache() -> Result<global_cache::Server> {
    let config = global_cache::Config {
        waited_for_max: 1_000,
        strangers_max: 64,
        strangers_per_address_max: 8,
        ..Default::default()
    };
    let (cluster, node) = ("game".to_owned(), NodeId::new("arbiter-1")?);
    let env = global_cache::Env { cluster, node, epoch: Epoch(1), security: Security::Insecure };
    Ok(global_cache::start(&config, env).await?)
}

pub fn gateway_config(cert: PathBuf, key: PathBuf) -> linkd::Config {
    let tls = linkd::config::Tls { cert, key, look: Time::secs(60) };
    linkd::Config { workers: 1, tls, strangers_max: 64, strangers_per_address_max: 8, ..Default::default() }
}

pub fn mesh_config(peers: Vec<String>) -> linkstead::MeshConfig {
    mesh::Config { listen: None, peers, dial: mesh::Dial::Lazy, heartbeat: Time::secs(1), proxied_max: 64 }
}

/// Joins the cluster, claims a name and allocates an ID for it.
pub async fn register_guild(addr: String, name: &str, cancel: CancellationToken) -> Result<u64> {
    let timeout = Duration::from_secs(5);
    let join = Join {
        cluster: "game".to_owned(),
        node: NodeId::new("tool-1")?,
        role: "provider".to_owned(),
        host: "host".to_owned(),
        directory: vec![addr],
        ops_address: String::new(),
        reconnect: Backoff::new(Duration::from_millis(50), timeout, base::hash::bytes(name.as_bytes())),
        security: Security::Insecure,
    };
    let directory: linkstead::Directory = node::directory::join(join, cancel);
    let claim = Claim { key: name.to_owned(), value: Vec::new(), ttl: timeout, outlives_node: true };
    directory.claim(claim, timeout).await?;
    Ok(directory.allocate_ids("guild", 1, timeout).await?.start)
}

pub fn is_reachable(state: linkstead::NodeState) -> bool {
    match state {
        mesh::State::Online | mesh::State::Suspect => true,
        mesh::State::Connecting | mesh::State::Offline | mesh::State::Removed => false,
    }
}

pub fn has_vote(status: &consensus::Status) -> bool {
    match status.part {
        consensus::Part::Leader | consensus::Part::Follower | consensus::Part::Candidate => true,
        consensus::Part::Learner | consensus::Part::Stopped => false,
    }
}

pub fn is_sheddable(level: linkstead::Level) -> bool {
    match level {
        wire::Level::Sheddable => true,
        wire::Level::Normal | wire::Level::Critical | wire::Level::CriticalPlus => false,
    }
}

pub fn needs_alert(code: &wire::Code) -> bool {
    match (code.blame, code.retry) {
        (Blame::Client, _) | (_, Retry::Now | Retry::After(_)) => false,
        (Blame::Peer | Blame::Us, Retry::Never | Retry::Unknown) => true,
    }
}
