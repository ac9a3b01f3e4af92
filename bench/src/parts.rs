//! The child processes of a benchmark. Each uses a current-thread runtime, unless it is a server with its own
//! threads.

use std::path::PathBuf;

use anyhow::Context;
use base::NodeId;
use clap::Subcommand;
use linkstead::embedding::{Env, Linkds};
use linkstead::{Cx, module};
use net::hello::Role;
use net::{Security, Tcp};
use node::config::NodeConfig;
use serde_json::{Value, json};
use service_manager::config::StoreKind;
use tokio_util::sync::CancellationToken;

use super::limits::{self, ANY};
use super::{
    acquire_load, call_echo, cold_load, dirty_load, echo, flush_load, hold, load, nats, node_echo, process,
    raft, rank_load, redirect_load, redis, service_manager_load, txn_load,
};
use raft::group::Member;

/// The role of a child process.
#[derive(Debug, Subcommand)]
pub enum Part {
    /// The bare echo.
    Echo,
    /// The load; prints its result as JSON.
    Load(load::Plan),
    /// Idle logged-in connections.
    Hold(hold::Plan),
    /// A service manager.
    ServiceManager(ServiceManager),
    /// The load on a service manager; prints its result as JSON.
    ServiceManagerLoad(service_manager_load::Plan),
    /// Transactions; prints its result as JSON.
    TxnLoad(txn_load::Plan),
    /// A global cache.
    GlobalCache,
    GlobalCacheMember(acquire_load::ReplicaOptions),
    /// One of three members that keep keys and values, and the load on them.
    RaftMember(Member),
    RaftLoad(raft::member::Plan),
    EtcdLoad(raft::member::Plan),
    /// The bare echo between nodes.
    NodeEcho,
    /// The loads on a global cache, the node echo and redis; each prints its result as JSON.
    AcquireLoad(acquire_load::Plan),
    DirtyLoad(dirty_load::Plan),
    /// Scores at two databases; prints its result as JSON.
    RankLoad(rank_load::Plan),
    NodeEchoLoad(node_echo::Plan),
    RedisLoad(redis::Plan),
    /// The bare echo of calls between nodes.
    CallEcho,
    CallEchoLoad(call_echo::Plan),
    /// A provider whose method is called.
    Callee(redirect_load::JoinOptions),
    /// The loads on it and on nats, and the nats responder; each load prints its result as JSON.
    CallLoad(redirect_load::Plan),
    NatsLoad(nats::Plan),
    NatsEcho(nats::Plan),
    /// Durable commits; prints its result as JSON.
    FlushLoad(flush_load::Plan),
    /// Reads of records that are not in memory; prints its result as JSON.
    ColdLoad(cold_load::Plan),
    /// The provider of `overload`.
    Overloaded(super::overload::game::Plan),
    /// The bare server of `colyseus`.
    Floor(super::colyseus::floor::Plan),
    /// A linkd with its in-memory clients; prints its result as JSON.
    Scale(super::scale::gateway::Plan),
    /// The players of one transport; prints their logs as JSON.
    #[cfg(feature = "quic")]
    Shooters(super::matches::network::shooters::Plan),
    /// A linkd.
    Linkd {
        #[arg(long)]
        service_manager: String,
        #[command(flatten)]
        proof: TlsOptions,
    },
    /// A provider with the echo module.
    Provider {
        #[arg(long)]
        service_manager: String,
        #[command(flatten)]
        proof: TlsOptions,
    },
}

/// The options of a service manager.
#[derive(Debug, clap::Args)]
pub struct ServiceManager {
    #[command(flatten)]
    proof: TlsOptions,
    #[arg(long, default_value = "memory", value_parser = store_kind)]
    store: StoreKind,
    /// The data directory of a persistent store.
    #[arg(long)]
    data_dir: Option<PathBuf>,
    /// The lease time of a node.
    #[arg(long, default_value_t = 15)]
    ttl_seconds: u64,
}

/// Parses the store kind of a single service manager.
pub fn store_kind(name: &str) -> Result<StoreKind, String> {
    match serde_json::from_value(json!(name)).map_err(|error| error.to_string())? {
        StoreKind::Raft => Err("use `bench raft` to measure a replicated service manager".to_owned()),
        kind => Ok(kind),
    }
}

/// A process's TLS settings: a certificate directory, or none.
#[derive(Debug, Clone, clap::Args)]
pub struct TlsOptions {
    #[arg(long)]
    certs: Option<PathBuf>,
}

impl TlsOptions {
    fn security(&self, role: Role) -> anyhow::Result<Security> {
        self.security_of(role, id(role))
    }

    /// Returns the security settings for a node with this name.
    pub fn security_of(&self, role: Role, node: &str) -> anyhow::Result<Security> {
        let mut config = NodeConfig { insecure: self.certs.is_none(), ..NodeConfig::default() };
        config.tls.dir = self.certs.clone().unwrap_or_default();
        Ok(node::tls::secure(&config, role, &NodeId::new(node)?)?.security)
    }
}

fn id(role: Role) -> &'static str {
    match role {
        Role::Provider => "game-1",
        other => cli::config::default_id(other),
    }
}

/// Creates certificates for all processes in a temporary directory.
pub fn certificates() -> anyhow::Result<tempfile::TempDir> {
    let folder = tempfile::tempdir()?;
    let roles = [Role::Directory, Role::Linkd, Role::Provider].map(|role| (role, id(role)));
    let nodes: Result<Vec<_>, _> = roles
        .into_iter()
        .chain([(Role::Provider, "game-2")])
        .map(|(role, node)| NodeId::new(node).map(|node| (role, node)))
        .collect();
    cli::cert::provide(folder.path(), &NodeConfig::default().cluster, &nodes?)?;
    Ok(folder)
}

/// Runs a part until the bench kills it.
pub fn run(part: Part) -> anyhow::Result<()> {
    // Ten thousand sessions are ten thousand files.
    node::descriptors::raise();
    // The service manager is multi-threaded, as in production. Transactions run on their own threads.
    let runtime = match part {
        Part::ServiceManager(_) | Part::TxnLoad(_) | Part::RankLoad(_) => {
            tokio::runtime::Builder::new_multi_thread().enable_all().build()?
        }
        // A game's tasks run on a pool: here of one thread.
        Part::CallLoad(_)
        | Part::CallEchoLoad(_)
        | Part::NatsLoad(_)
        | Part::RaftLoad(_)
        | Part::EtcdLoad(_) => {
            tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?
        }
        _ => tokio::runtime::Builder::new_current_thread().enable_all().build()?,
    };
    let measured = runtime.block_on(async {
        Ok::<_, anyhow::Error>(match part {
            Part::Echo => return serves(echo::serve(ANY).await),
            Part::Hold(plan) => return serves(hold::run(&plan).await),
            Part::ServiceManager(options) => return serves(service_manager(options).await),
            Part::GlobalCache => return serves(acquire_load::serve_global_cache(ANY, None).await),
            Part::GlobalCacheMember(one) => {
                return serves(acquire_load::serve_global_cache(ANY, Some(&one)).await);
            }
            Part::RaftMember(member) => return serves(raft::member::serve(&member).await),
            Part::RaftLoad(plan) => json!(raft::member::run(&plan).await?),
            Part::EtcdLoad(plan) => json!(raft::etcd::run(&plan).await?),
            Part::NodeEcho => return serves(node_echo::serve(ANY).await),
            Part::Linkd { service_manager, proof } => return serves(linkd(&service_manager, &proof).await),
            Part::Provider { service_manager, proof } => {
                return serves(provider(&service_manager, &proof).await);
            }
            Part::Overloaded(plan) => return serves(super::overload::game::serve(plan).await),
            Part::Floor(plan) => return serves(super::colyseus::floor::serve(&plan).await),
            Part::Scale(plan) => json!(super::scale::gateway::run(&plan).await?),
            #[cfg(feature = "quic")]
            Part::Shooters(plan) => json!(super::matches::network::shooters::run(&plan).await?),
            Part::Load(plan) => json!(load::run(&plan).await?),
            Part::ServiceManagerLoad(plan) => json!(service_manager_load::run(&plan).await?),
            Part::AcquireLoad(plan) => json!(acquire_load::run(&plan).await?),
            Part::DirtyLoad(plan) => json!(dirty_load::run(&plan).await?),
            Part::RankLoad(plan) => json!(rank_load::run(&plan).await?),
            Part::NodeEchoLoad(plan) => json!(node_echo::run(&plan).await?),
            Part::RedisLoad(plan) => json!(redis::run(&plan).await?),
            Part::CallEcho => serves(call_echo::serve(ANY).await)?,
            Part::CallEchoLoad(plan) => json!(call_echo::run(&plan).await?),
            Part::Callee(options) => serves(redirect_load::serve(&options).await)?,
            Part::CallLoad(plan) => json!(redirect_load::run(&plan).await?),
            Part::NatsLoad(plan) => json!(nats::run(&plan).await?),
            Part::NatsEcho(plan) => serves(nats::serve(&plan.addr).await)?,
            Part::FlushLoad(plan) => json!(flush_load::run(&plan).await?),
            Part::ColdLoad(plan) => json!(cold_load::run(&plan).await?),
            Part::TxnLoad(plan) => json!(tokio::task::block_in_place(|| txn_load::run(&plan))?),
        })
    })?;
    if !measured.is_null() {
        println!("{measured}");
    }
    Ok(())
}

/// A part that prints nothing at its end.
fn serves(ended: anyhow::Result<()>) -> anyhow::Result<Value> {
    ended.map(|()| Value::Null)
}

async fn service_manager(options: ServiceManager) -> anyhow::Result<()> {
    let ServiceManager { proof, store, data_dir, ttl_seconds } = options;
    let listener = Tcp::listen(ANY)?;
    process::print_ready(&listener.local_addr()?.to_string());
    let mut parts = service_manager::server::Parts::new(&NodeConfig::default(), None, None)?;
    parts.security = proof.security(Role::Directory)?;
    let config = service_manager::ServiceManagerConfig {
        warming: Some(node::config::Time::millis(0)),
        store: Some(store),
        data_dir: data_dir.unwrap_or_default(),
        ttl: node::config::Time::secs(ttl_seconds),
        ..Default::default()
    };
    service_manager::run(&config, listener, parts, CancellationToken::new()).await?;
    Ok(())
}

fn join(service_manager: &str, role: Role, security: Security) -> anyhow::Result<(NodeId, node::Directory)> {
    let node = NodeId::new(id(role))?;
    let joined = join_as(service_manager, role, &node, security);
    Ok((node, joined))
}

/// Joins the service manager as `node`.
pub fn join_as(service_manager: &str, role: Role, node: &NodeId, security: Security) -> node::Directory {
    let config = NodeConfig { service_manager: vec![service_manager.to_string()], ..NodeConfig::default() };
    let join = node::Join::new(&config, node.clone(), role.as_str(), String::new(), security);
    node::discovery::join(join, CancellationToken::new())
}

async fn linkd(service_manager: &str, proof: &TlsOptions) -> anyhow::Result<()> {
    let security = proof.security(Role::Linkd)?;
    let (node, service_manager) = join(service_manager, Role::Linkd, security.clone())?;
    let config = limits::linkd();
    let files = |end: &str| {
        proof.certs.as_ref().map(|folder| folder.join(format!("{node}.{end}"))).unwrap_or_default()
    };
    // A node's certificate serves players just as well.
    let players =
        linkd::config::Tls { cert: files("pem"), key: files("key"), ..Default::default() }.load()?;
    let tls = players.map(|players| players.tls);
    let cluster = NodeConfig::default().cluster;
    let env = linkd::Env { security, tls, ..linkd::Env::insecure(&cluster, node, service_manager) };
    let linkd = linkd::start(&config, env).await?;
    process::print_ready(&linkd.client_addr.to_string());
    std::future::pending().await
}

async fn provider(service_manager: &str, proof: &TlsOptions) -> anyhow::Result<()> {
    let security = proof.security(Role::Provider)?;
    let (node, service_manager) = join(service_manager, Role::Provider, security.clone())?;
    let mut env = Env::new(&NodeConfig::default().cluster, node, Linkds::Directory(service_manager));
    env.security = security;
    let running = linkstead::provider("echo")
        .module(|_| Ok(Echo))
        .start(limits::provider(), env, CancellationToken::new())
        .await
        .context("the echo provider")?;
    running.ready().await;
    process::print_ready("");
    std::future::pending().await
}

/// The request and response of the echo.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Payload {
    #[prost(bytes = "bytes", tag = "1")]
    pub bytes: bytes::Bytes,
}

struct Echo;

#[module(id = 900, choice = "hash_account")]
impl Echo {
    #[handler]
    async fn echo(&self, _cx: &Cx, request: Payload) -> linkstead::Result<Payload> {
        Ok(request)
    }
}
