//! The clusters of processes that run a game for a benchmark. [`Cluster`] has unreplicated services; a benchmark
//! with another topology builds it from a [`Layout`].

mod node;

use std::time::Duration;

use anyhow::{Context, Result};
use servers::cluster::Layout;
pub use servers::cluster::Node;
use servers::{Poll, Server};
use tempfile::TempDir;

pub use self::node::{admin, provider, restart_under, spawn, start};
use crate::process::free_addr;
use crate::records::Storage;

pub const POLL: Poll = Poll::every_ms(50).within(Duration::from_secs(90));
/// The settings of a linkd whose clients all share one address.
pub const ONE_ADDRESS: [&str; 2] = ["linkd.per_address_max=50000", "linkd.unauthed_max=50000"];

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
    layout: Layout,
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
        let layout = Layout::insecure(vec![free_addr()?])
            .with_visible_logs()
            .with(["node.log.format=text"])
            .with(plan.node_settings.split_whitespace());

        let mut services = vec![start(layout.service_manager("service-manager")).await?];
        let records = match &database {
            Some(database) => {
                let settings = [&format!("global_cache.listen={}", free_addr()?), "global_cache.grace=0s"];
                services.push(start(layout.global_cache("global-cache").with(settings)).await?);
                let url = database.create("game")?;
                format!("provider.records.global_cache=service_manager provider.records.url={url}")
            }
            None => format!("provider.records.data_dir={}/records", dir.path().display()),
        };

        let settings = format!(
            "provider.max_online_new=1000000 provider.mesh.listen=127.0.0.1:0 {} {records} {}",
            plan.storage.settings(),
            plan.provider_settings
        );
        let mut providers = Vec::new();
        for number in 1..=plan.providers as usize {
            let mut command = provider(plan.program)?;
            command.envs(plan.provider_environment.iter().copied());
            providers.push(layout.provider(number).with(settings.split_whitespace()).try_spawn(command)?);
        }
        Ok(Self { providers, services, database, module: plan.module, layout, _dir: dir })
    }

    /// Starts a linkd on `addr`, and returns once every provider serves it.
    pub async fn linkd(&mut self, name: &str, addr: &str, more: &str) -> Result<Node> {
        let linkd =
            start(self.layout.linkd(name, addr).with(ONE_ADDRESS).with(more.split_whitespace())).await?;

        for provider in &mut self.providers {
            provider.wait_ready().await?;
        }
        linkd.routes(self.module, self.providers.len()).await?;
        Ok(linkd)
    }
}
