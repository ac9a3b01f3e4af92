//! The defaults of a new storage.

use std::time::Duration;

use linkstead::code;
use linkstead::prelude::*;
use linkstead::testing::{self, Cluster, eventually, simulated};

const DAY: Duration = Duration::from_secs(86_400);

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "purse", id = 1, key = String, durability = "sync")]
struct Purse {
    #[prost(uint64, tag = "1")]
    coins: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Earn {
    #[prost(uint64, tag = "1")]
    id: u64,
}

struct Till {
    purses: Table<String, Purse>,
}

#[module(id = 7, choice = "hash_account")]
impl Till {
    #[handler(once = id)]
    async fn earn(&self, tx: &mut Tx, _request: Earn) -> Result<String> {
        let account = tx.account().to_string();
        let purse = self.purses.get_or_default(tx, &account)?;
        purse.coins += 1;
        Ok(format!("has {} coins", purse.coins))
    }
}

#[simulated]
async fn replies_of_a_new_storage_expire() -> testing::Result {
    let game = || linkstead::provider("till").module(|setup| Ok(Till { purses: setup.table()? }));
    let mut cluster = Cluster::builder(game).providers(2).start().await?;
    for index in 0..2 {
        cluster.restart_provider(index).await?;
    }
    let ann = cluster.player("ann").await?;
    ann.request(Till::EARN, Earn { id: 1 }).await?;

    cluster.advance(9 * DAY).await?;
    eventually("the reply is removed", async || Ok(!cluster.storage_contains("has 1 coins")?)).await?;
    let refusal = ann.request(Till::EARN, Earn { id: 1 }).await.unwrap_err();
    assert_eq!(refusal.code(), Some(&code::RESYNC_REQUIRED));
    Ok(())
}
