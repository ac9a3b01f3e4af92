//! A small game for the tests of the test cluster.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use linkstead::client::bots::{Bot, Failure, Scenario};
use linkstead::transactions::{Record, Table};
use linkstead::{Builder, Cx, Result, Tx, module};

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "vault", id = 1, key = String, durability = "sync")]
pub struct Vault {
    #[prost(uint64, tag = "1")]
    pub gold: u64,
}

/// Has the default durability, so a reply does not wait for the storage.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "visits", id = 2, key = String, durability = "grouped")]
pub struct Visits {
    #[prost(uint64, tag = "1")]
    pub count: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Deposited {
    #[prost(uint64, tag = "1")]
    pub total: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Welcome {}

pub struct Guild {
    vaults: Table<String, Vault>,
    visits: Table<String, Visits>,
    departures: Arc<AtomicU32>,
}

#[module(id = 1, choice = "hash_account", pushes(Deposited, Welcome))]
impl Guild {
    /// All players share one vault.
    #[handler]
    async fn deposit(&self, tx: &mut Tx, request: Vault) -> Result<Vault> {
        let vault = self.vaults.get_or_default(tx, &"guild".to_owned())?;
        vault.gold += request.gold;
        let gold = vault.gold;
        tx.push(&Deposited { total: gold });
        Ok(Vault { gold })
    }

    #[handler]
    async fn visit(&self, tx: &mut Tx, _request: Welcome) -> Result<Visits> {
        tx.push(&Welcome {});
        let account = tx.account().to_string();
        let visits = self.visits.get_or_default(tx, &account)?;
        visits.count += 1;
        Ok(visits.clone())
    }

    #[handler]
    async fn hang(&self, cx: &Cx, _request: Welcome) -> Result<()> {
        let _ = cx.push(&Welcome {});
        std::future::pending().await
    }

    #[on_broken]
    async fn left(&self, _cx: &Cx) {
        self.departures.fetch_add(1, Ordering::SeqCst);
    }
}

pub struct Donor;

impl Scenario for Donor {
    async fn run(&self, bot: &mut Bot) -> Result<(), Failure> {
        bot.request(Guild::DEPOSIT, Vault { gold: 1 }).await?;
        bot.think().await;
        Ok(())
    }
}

pub fn provider() -> Builder {
    counting(Arc::default())
}

/// Counts ended sessions in `departures`.
pub fn counting(departures: Arc<AtomicU32>) -> Builder {
    linkstead::provider("guild")
        .module(|setup| Ok(Guild { vaults: setup.table()?, visits: setup.table()?, departures }))
        .bots(|| Donor)
}
