//! A cluster of processes for the session benchmarks, and its players.

use std::os::unix::process::CommandExt;
use std::time::Duration;

use anyhow::{Context, Result};
use linkstead::client::{Client, Options};
use servers::{Kind, Server};
use tokio::task::JoinSet;

use super::game::{self, Town};
use crate::process::{self, Part, free_addr};

/// Logins in progress at once.
const LOGINS_MAX: usize = 128;
const WAIT_MAX: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const ANY: &str = "127.0.0.1:0";
/// All clients share one address, and one of them may send for many.
const LINKD: &str = "linkd.workers=1 linkd.ws_listen=off linkd.per_address_max=50000 linkd.unauthed_max=50000 \
                     linkd.frames_per_second=100000 linkd.frames_burst=200000 linkd.bytes_per_second=16MiB \
                     linkd.bytes_burst=32MiB";

/// A service manager, a global cache and providers on PostgreSQL. Its owner adds the linkds.
pub struct Cluster {
    pub providers: Vec<Part>,
    _services: [Part; 2],
    manager: String,
    _database: Server,
}

impl Cluster {
    /// Starts `providers` of the game with this program name.
    pub async fn start(program: &str, providers: u32) -> Result<Self> {
        node::descriptors::raise();
        let database = Server::start(Kind::Postgres)?;
        let (url, manager, cache) = (database.create("town")?, free_addr()?, free_addr()?);
        let settings = format!("node.ops={ANY} service_manager.listen={manager} service_manager.warming=0s");
        let first = start(None, "service-manager", &manager, &manager, &settings).await?;
        let settings = format!("node.ops={ANY} global_cache.listen={cache} global_cache.grace=0s");
        let services = [first, start(None, "global-cache", &manager, &cache, &settings).await?];
        let mut started = Vec::new();
        for id in 1..=providers {
            let ops = free_addr()?;
            let settings = format!(
                "node.id=game-{id} node.ops={ops} provider.server_id={id} provider.max_online_new=1000000 \
                 provider.mesh.listen={ANY} provider.records.global_cache=service_manager \
                 provider.records.backend=postgres provider.records.url={url}"
            );
            started.push(start(Some(program), "run", &manager, &ops, &settings).await?);
        }
        Ok(Self { providers: started, _services: services, manager, _database: database })
    }

    /// Starts a linkd on `addr`, and returns once every provider serves it.
    pub async fn linkd(&self, name: &str, addr: &str, more: &str) -> Result<Part> {
        let ops = free_addr()?;
        let settings = format!(
            "node.id={name} node.ops={ops} linkd.listen={addr} linkd.provider_listen={ANY} {LINKD} {more}"
        );
        let linkd = start(None, "linkd", &self.manager, addr, &settings).await?;
        let served = async {
            while !self.serves(&ops, addr).await.unwrap_or(false) {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        tokio::time::timeout(WAIT_MAX, served).await.context("timed out waiting for the providers")?;
        Ok(linkd)
    }

    async fn serves(&self, ops: &str, addr: &str) -> Result<bool> {
        let status = node::admin::Client::connect(ops).await?.status().await?;
        let client = Client::connect(Options::new(addr, "probe")).await?;
        client.request(Town::PING, ()).await?;
        Ok(status["providers"].as_object().is_some_and(|providers| providers.len() == self.providers.len()))
    }
}

/// Starts a node with settings that are separated by spaces, and waits until `addr` listens.
async fn start(program: Option<&str>, role: &str, manager: &str, addr: &str, settings: &str) -> Result<Part> {
    let mut command = process::ourselves(&[role], false)?;
    if let Some(program) = program {
        // Huge pages would round the provider's memory to 2 MiB per thread and size class.
        command.arg0(program).env("MIMALLOC_ALLOW_THP", "0");
    }
    let common = format!("node.insecure=true node.log.level=error node.directory={manager}");
    for setting in common.split(' ').chain(settings.split_whitespace()) {
        command.args(["--set", setting]);
    }
    process::start_silent(command, addr).await
}

/// Logs in resumable players, each of which then makes one request. Returns them in order.
pub async fn log_in(addrs: &str, players: impl Iterator<Item = u32>) -> Result<Vec<(u32, Client)>> {
    let (mut pending, mut clients) = (JoinSet::new(), Vec::new());
    for player in players {
        if pending.len() == LOGINS_MAX
            && let Some(done) = pending.join_next().await
        {
            clients.push(done??);
        }
        let options = Options::new(addrs, game::account(player)).resumable();
        pending.spawn(async move {
            let client = Client::connect(options).await.context("failed to log in")?;
            client.request(Town::PING, ()).await.context("the first request failed")?;
            anyhow::Ok((player, client))
        });
    }
    while let Some(done) = pending.join_next().await {
        clients.push(done??);
    }
    clients.sort_unstable_by_key(|(player, _)| *player);
    Ok(clients)
}
