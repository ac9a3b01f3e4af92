//! A running cluster of the benchmark's game: PostgreSQL, two providers and a linkd.

use anyhow::{Context, Result, bail};
use client::Client;
use futures_util::future::{join_all, try_join_all};

use super::game::{Home, MODULE};
use crate::cluster::{Cluster, Node, Plan};
use crate::process::free_addr;
use crate::records::Storage;
use crate::transfer::LINKD_SETTINGS;

/// Accounts that are tried until one is routed to the wanted provider.
const ACCOUNTS_MAX: u32 = 64;

pub struct Deployment {
    pub linkd: Node,
    /// The linkd's client address.
    pub addr: String,
    pub cluster: Cluster,
}

impl Deployment {
    /// Starts the version of the game with this program name. `settings` are those of the providers.
    pub async fn start(program: &'static str, settings: &str) -> Result<Self> {
        let plan = Plan {
            program,
            module: MODULE,
            providers: 2,
            storage: Storage::Postgres,
            node_settings: "node.log.level=error",
            provider_settings: settings,
            // Huge pages would round the provider's memory to 2 MiB per thread and size class.
            provider_environment: &[("MIMALLOC_ALLOW_THP", "0")],
        };
        let mut cluster = Cluster::start(&plan).await?;
        let addr = free_addr()?;
        let linkd = cluster.linkd("linkd", &addr, LINKD_SETTINGS).await?;
        Ok(Self { linkd, addr, cluster })
    }

    /// Logs in `count` clients. Those at even positions are bound to the first provider, the others to the second.
    pub async fn clients(&self, count: usize) -> Result<Vec<Client>> {
        self.linkd.routes(MODULE, 2).await?;
        try_join_all((0..count).map(|number| self.client(number))).await
    }

    /// Replaces the clients, which a rolling restart has moved to one provider.
    pub async fn spread(&self, clients: Vec<Client>) -> Result<Vec<Client>> {
        join_all(clients.iter().map(Client::close)).await;
        self.clients(clients.len()).await
    }

    async fn client(&self, number: usize) -> Result<Client> {
        let server_id = 1 + number as u32 % 2;
        for attempt in 0..ACCOUNTS_MAX {
            let options =
                client::Options::new(&self.addr, format!("client-{number}-{attempt}")).without_reconnect();
            let client = Client::connect(options).await.context("failed to log in")?;
            if client.request(Home::SERVER_ID, ()).await.context("the first request failed")? == server_id {
                return Ok(client);
            }
            client.close().await;
        }
        bail!("none of {ACCOUNTS_MAX} accounts is routed to provider {server_id}")
    }
}
