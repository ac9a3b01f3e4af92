//! The clusters of processes that run a game for a benchmark. [`Cluster`] has unreplicated services; a benchmark
//! with another topology builds it from [`Node`]s.

mod node;

use anyhow::{Context, Result};
use servers::Server;
use tempfile::TempDir;

pub use self::node::{CONTROL, GLOBAL_CACHE, LINKD, Node, POLL, SERVICE_MANAGER};
use crate::process::free_addr;
use crate::records::Storage;

const ANY: &str = "127.0.0.1:0";

/// The contents of a cluster. Settings are `key=value`, separated by spaces.
pub struct Plan<'a> {
    /// The program name under which this binary is a provider of the game.
    pub program: &'static str,
    /// A module that every provider serves.
    pub module: &'static str,
    pub providers: u32,
    /// A local storage admits one provider, which embeds the global cache.
    pub storage: Storage,
    pub node_settings: &'a str,
    pub provider_settings: &'a str,
    pub provider_environment: &'static [(&'static str, &'static str)],
}

/// A service manager, a global cache, a storage and providers. Its owner adds the linkds.
pub struct Cluster {
    pub providers: Vec<Node>,
    pub services: Vec<Node>,
    pub database: Option<Server>,
    module: &'static str,
    node_settings: String,
    _dir: TempDir,
}

impl Cluster {
    /// Starts the processes. The providers become ready with the first linkd.
    pub async fn start(plan: &Plan<'_>) -> Result<Self> {
        Self::start_on(plan, None).await
    }

    /// As [`start`](Self::start), on this database server if one is given.
    pub async fn start_on(plan: &Plan<'_>, database: Option<Server>) -> Result<Self> {
        ::node::descriptors::raise();
        let dir = tempfile::tempdir().context("failed to create a directory for the records")?;
        let database = if database.is_some() { database } else { plan.storage.server()? };
        let manager = free_addr()?;
        let common = format!("node.directory={manager} {}", plan.node_settings);
        let settings = format!("service_manager.listen={manager} service_manager.warming=0s");
        let mut services = vec![describe(SERVICE_MANAGER, SERVICE_MANAGER, [&common, &settings])?];
        let records = match &database {
            Some(database) => {
                let settings = format!("global_cache.listen={} global_cache.grace=0s", free_addr()?);
                services.push(describe(GLOBAL_CACHE, GLOBAL_CACHE, [&common, &settings])?);
                let url = database.create("game")?;
                format!("provider.records.global_cache=service_manager provider.records.url={url}")
            }
            None => format!("provider.records.data_dir={}/records", dir.path().display()),
        };
        for service in &mut services {
            service.start().await?;
        }
        let mut providers = Vec::new();
        for id in 1..=plan.providers {
            let settings = format!(
                "provider.server_id={id} provider.max_online_new=1000000 provider.mesh.listen={ANY} \
                 {} {records} {}",
                plan.storage.settings(),
                plan.provider_settings
            );
            let mut provider = describe(plan.program, &format!("game-{id}"), [&common, &settings])?;
            provider.environment = plan.provider_environment;
            provider.spawn()?;
            providers.push(provider);
        }
        Ok(Self { providers, services, database, module: plan.module, node_settings: common, _dir: dir })
    }

    /// Starts a linkd on `addr`, and returns once every provider serves it.
    pub async fn linkd(&mut self, name: &str, addr: &str, more: &str) -> Result<Node> {
        // All clients share one address.
        let settings = format!(
            "linkd.listen={addr} linkd.provider_listen={ANY} linkd.ws_listen=off linkd.per_address_max=50000 \
             linkd.unauthed_max=50000 {more}"
        );
        let mut linkd = describe(LINKD, name, [&self.node_settings, &settings])?;
        linkd.start().await?;
        for provider in &mut self.providers {
            provider.ready().await?;
        }
        linkd.routes(self.module, self.providers.len()).await?;
        Ok(linkd)
    }
}

fn describe(role: &'static str, name: &str, settings: [&str; 2]) -> Result<Node> {
    Node::new(role, name, settings.into_iter().flat_map(str::split_whitespace).map(String::from).collect())
}
