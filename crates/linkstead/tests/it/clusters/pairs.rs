//! Two records of one table, changed together in transactions that have no type annotation.

use linkstead::prelude::*;
use linkstead::testing::{self, Cluster, simulated};
use linkstead::transactions::{Isolation, TxOptions};

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "purse", id = 1, key = u64)]
struct Purse {
    #[prost(int64, tag = "1")]
    coins: i64,
}

struct Bank {
    db: Db,
    purses: Table<u64, Purse>,
}

#[module(id = 1)]
impl Bank {
    /// Moves a coin from purse 1, and returns the number of attempts.
    #[handler]
    async fn pay(&self, _cx: &Cx, to: u64) -> Result<u32> {
        let mut attempts = 0;
        let paying = self.db.transact(|tx| {
            attempts += 1;
            let (payer, payee) = self.purses.get_pair_or_default(tx, &1, &to)?;
            payer.coins -= 1;
            payee.coins += 1;
            Ok(())
        });
        paying.await?;
        Ok(attempts)
    }
}

fn provider() -> Builder {
    linkstead::provider("bank").module(|setup| Ok(Bank { db: setup.db()?, purses: setup.table()? }))
}

async fn coins(cluster: &Cluster, key: u64) -> testing::Result<Option<i64>> {
    Ok(cluster.record::<Purse>(key).await?.map(|purse| purse.coins))
}

#[simulated]
async fn pair_is_fetched_in_one_batch_and_committed() -> testing::Result {
    let cluster = Cluster::start(provider).await?;
    // Waits for the lease, which could cost another attempt.
    cluster.put_record(9u64, Purse::default()).await?;
    let ann = cluster.player("ann").await?;
    let with_two_misses = ann.request(Bank::PAY, 2).await?;
    let with_one_miss = ann.request(Bank::PAY, 3).await?;
    assert_eq!(with_two_misses, with_one_miss);
    assert_eq!([coins(&cluster, 1).await?, coins(&cluster, 2).await?], [Some(-2), Some(1)]);
    Ok(())
}

#[simulated]
async fn pair_follows_savepoints_and_inserts_nothing() -> testing::Result {
    let cluster = Cluster::start(provider).await?;
    cluster.put_record(1u64, Purse { coins: 5 }).await?;
    let purses = cluster.table::<Purse>()?;
    let db = cluster.db()?;
    db.transact(|tx| {
        let (absent, present) = purses.get_pair_mut(tx, &2, &1)?;
        assert_eq!(absent, None);
        present.unwrap().coins += 1;
        let savepoint = tx.savepoint();
        let (first, second) = purses.get_pair_or_default(tx, &1, &2)?;
        std::mem::swap(first, second);
        tx.rollback(savepoint);
        Ok(())
    })
    .await?;
    assert_eq!([coins(&cluster, 1).await?, coins(&cluster, 2).await?], [Some(6), None]);
    Ok(())
}

#[simulated]
async fn pair_needs_two_keys_and_write_access() -> testing::Result {
    let cluster = Cluster::start(provider).await?;
    let purses = cluster.table::<Purse>()?;
    let db = cluster.db()?;
    for (level, key, cause) in
        [(Isolation::Serializable, 1, "are equal"), (Isolation::Snapshot, 2, "read-only")]
    {
        let options = TxOptions { level, ..TxOptions::default() };
        let refused = db.transact_with(options, |tx| Ok(purses.get_pair_or_default(tx, &1, &key)?.0.coins));
        let error = refused.await.unwrap_err().to_string();
        assert!(error.contains(cause), "{error}");
    }
    assert_eq!(coins(&cluster, 1).await?, None);
    Ok(())
}
