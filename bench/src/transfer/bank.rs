//! A running cluster of the ledger game, with its accounts.

use anyhow::{Context, Result, ensure};
use client::Client;
use servers::{Poll, Server};

use super::game::{Accounts, Ledger, MODULE, PROVIDER, START_COINS, Totals};
use crate::cluster::{Cluster, Node, Plan};
use crate::process::free_addr;
use crate::records::Storage;

/// Accounts per request, when they are opened and when they are added up.
const PAGE: u32 = 1_000;
/// The clients exceed a player's rate limits.
pub const LINKD_SETTINGS: &str = "linkd.workers=1 linkd.frames_per_second=100000 linkd.frames_burst=200000 \
                                  linkd.bytes_per_second=16MiB linkd.bytes_burst=32MiB";

pub struct Layout<'a> {
    pub storage: Storage,
    pub providers: u32,
    pub linkds: u32,
    pub accounts: u32,
    /// Settings of the providers, separated by spaces.
    pub settings: &'a str,
}

pub struct Bank {
    pub linkds: Vec<Node>,
    /// The client address of each linkd.
    pub addrs: Vec<String>,
    pub cluster: Cluster,
    accounts: u32,
}

impl Bank {
    /// Starts the processes. The accounts do not exist yet.
    pub async fn start(layout: &Layout<'_>) -> Result<Self> {
        Self::start_on(layout, None).await
    }

    /// As [`start`](Self::start), on this database server if one is given.
    pub async fn start_on(layout: &Layout<'_>, database: Option<Server>) -> Result<Self> {
        Self::start_program(PROVIDER, layout, database).await
    }

    /// As [`start_on`](Self::start_on), with any program that serves the ledger's module.
    pub async fn start_program(
        program: &'static str,
        layout: &Layout<'_>,
        database: Option<Server>,
    ) -> Result<Self> {
        let plan = Plan {
            program,
            module: MODULE,
            providers: layout.providers,
            storage: layout.storage,
            node_settings: "node.log.level=error",
            provider_settings: layout.settings,
            // Huge pages would round the provider's memory to 2 MiB per thread and size class.
            provider_environment: &[("MIMALLOC_ALLOW_THP", "0")],
        };
        let mut cluster = Cluster::start_on(&plan, database).await?;
        let (mut linkds, mut addrs) = (Vec::new(), Vec::new());
        for number in 1..=layout.linkds {
            let addr = free_addr()?;
            linkds.push(cluster.linkd(&format!("linkd-{number}"), &addr, LINKD_SETTINGS).await?);
            addrs.push(addr);
        }
        Ok(Self { linkds, addrs, cluster, accounts: layout.accounts })
    }

    pub async fn open_accounts(&self) -> Result<()> {
        let client = self.admin().await?;
        for accounts in self.pages() {
            client.request(Ledger::OPEN, accounts).await.context("failed to open the accounts")?;
        }
        Ok(())
    }

    /// Waits for the commit log of deferred tables, which starts with the first lease renewal after a write.
    pub async fn wait_for_log(&self) -> Result<()> {
        let has_log = async || {
            for provider in &self.cluster.providers {
                if provider
                    .try_status()
                    .await
                    .is_ok_and(|status| status["records"]["commit_log"]["active"] != false)
                {
                    return Some(());
                }
            }
            None
        };
        Poll::every_ms(50).try_until("the commit log is active", has_log).await
    }

    /// Checks that the coins add up and that every acknowledged transfer is stored. Returns the stored transfers.
    pub async fn audit(&self, acknowledged: u64, failed: u64) -> Result<u64> {
        let (client, mut totals) = (self.admin().await?, Totals::default());
        for accounts in self.pages() {
            let part =
                client.request(Ledger::TOTALS, accounts).await.context("failed to add up the accounts")?;
            totals =
                Totals { coins: totals.coins + part.coins, transfers: totals.transfers + part.transfers };
        }
        ensure!(
            totals.coins == i64::from(self.accounts) * START_COINS,
            "the accounts have {} coins",
            totals.coins
        );
        // A request that failed may have committed.
        let possible = acknowledged..=acknowledged + failed;
        ensure!(
            possible.contains(&totals.transfers),
            "{} transfers are stored, not {possible:?}",
            totals.transfers
        );
        Ok(totals.transfers)
    }

    async fn admin(&self) -> Result<Client> {
        Ok(Client::connect(client::Options::new(&self.addrs[0], "admin").without_reconnect()).await?)
    }

    fn pages(&self) -> impl Iterator<Item = Accounts> + use<> {
        let end = self.accounts;
        (0..end).step_by(PAGE as usize).map(move |first| Accounts { first, end: end.min(first + PAGE) })
    }
}

pub fn pids(nodes: &[Node]) -> Result<Vec<u32>> {
    nodes.iter().map(Node::pid).collect()
}
