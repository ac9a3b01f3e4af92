//! The cluster of the session benchmarks, and its players.

use anyhow::{Context, Result};
use linkstead::client::{Client, Options};
use tokio::task::JoinSet;

use super::game::{self, Town};
use crate::cluster::{Cluster, Plan};
use crate::records::Storage;

/// Logins in progress at once.
const LOGINS_MAX: usize = 128;
/// The settings of the linkds. One client may send for many.
pub const LINKD: &str = "linkd.workers=1 linkd.frames_per_second=100000 linkd.frames_burst=200000 \
                         linkd.bytes_per_second=16MiB linkd.bytes_burst=32MiB";

/// Starts `providers` of the game with this program name, on PostgreSQL.
pub async fn start(program: &'static str, providers: u32) -> Result<Cluster> {
    let plan = Plan {
        program,
        module: "Town",
        providers,
        storage: Storage::Postgres,
        node_settings: "node.log.level=error",
        provider_settings: "",
        // Huge pages would round the provider's memory to 2 MiB per thread and size class.
        provider_environment: &[("MIMALLOC_ALLOW_THP", "0")],
    };
    Cluster::start(&plan).await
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
