//! Two providers over one storage.

use servers::paused;
use tables::{Db, Error, Table};

use crate::world::{Account, Purse, backend, pair, pair_at, purse};

/// Each provider immediately sees the other's writes.
///
/// Holds: Z-50.
#[test]
fn record_moves_between_providers() {
    paused(async {
        let backend = backend();
        let (a, b) = pair(&backend);
        let (of_a, of_b) = (a.table::<u64, Purse>().unwrap(), b.table::<u64, Purse>().unwrap());
        for n in 0..50 {
            a.run(|tx| of_a.put(tx, &1, purse(n))).await.unwrap();
            assert_eq!(b.run(|tx| of_b.get(tx, &1)).await.unwrap().unwrap().coins, n);
            b.run(|tx| {
                of_b.get_mut(tx, &1)?.unwrap().coins += 1_000;
                Ok::<_, Error>(())
            })
            .await
            .unwrap();
            assert_eq!(a.run(|tx| of_a.get(tx, &1)).await.unwrap().unwrap().coins, n + 1_000);
        }
        // Removals and reinsertions are seen as well.
        a.run(|tx| of_a.remove(tx, &1)).await.unwrap();
        assert_eq!(b.run(|tx| of_b.get(tx, &1)).await.unwrap(), None);
        b.run(|tx| of_b.put(tx, &1, purse(3))).await.unwrap();
        assert_eq!(a.run(|tx| of_a.get(tx, &1)).await.unwrap().unwrap().coins, 3);
    });
}

/// The failing code has changed the first purse, which is now shared and newer. It has seen the two purses differ,
/// which they never did, so its error must not be the result.
#[test]
fn error_from_inconsistent_reads_is_retried() {
    paused(async {
        let (a, b) = pair(&backend());
        let (of_a, of_b) = (a.table::<u64, Purse>().unwrap(), b.table::<u64, Purse>().unwrap());
        a.run(|tx| [1, 2].iter().try_for_each(|key| of_a.put(tx, key, purse(10)))).await.unwrap();
        let mut attempt = a.attempt(tables::Options::default());
        let mut failing = attempt.begin();
        let first = of_a.get_or_default(&mut failing, &1).unwrap().coins;

        b.run(|tx| [1, 2].iter().try_for_each(|key| of_b.put(tx, key, purse(20)))).await.unwrap();
        a.run(|tx| [1, 2].iter().try_for_each(|key| of_a.get(tx, key).map(drop))).await.unwrap();
        let second = of_a.get(&mut failing, &2).unwrap().unwrap().coins;

        assert_eq!((first, second), (10, 20));
        let ended = attempt.end(failing, false).await;
        assert!(ended.is_none(), "{ended:?}");
    });
}

/// Coins go to and fro between accounts by both providers; none is made and none is lost.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn the_sum_of_all_coins_stays() {
    const ACCOUNTS: u64 = 8;
    let backend = backend();
    let (a, b) = pair(&backend);
    let tables =
        [(a.clone(), a.table::<u64, Purse>().unwrap()), (b.clone(), b.table::<u64, Purse>().unwrap())];
    let (db, purses) = &tables[0];
    db.run(|tx| (0..ACCOUNTS).try_for_each(|key| purses.put(tx, &key, purse(100)))).await.unwrap();
    let trading = (0..6u64).map(|trader| {
        let (db, purses) = tables[(trader % 2) as usize].clone();
        tokio::spawn(async move {
            for n in 0..40u64 {
                let (from, to) = ((trader + n) % ACCOUNTS, (trader * 3 + n * 5 + 1) % ACCOUNTS);
                trade(&db, &purses, from, to).await;
                assert_eq!(sum(&db, &purses, ACCOUNTS).await, 800);
            }
        })
    });
    for one in trading.collect::<Vec<_>>() {
        one.await.unwrap();
    }
    for (db, purses) in &tables {
        assert_eq!(sum(db, purses, ACCOUNTS).await, 800);
    }
}

/// Each transfer first misses a record of its own, as a deduplicated request does, and then needs two of three
/// records that both providers use.
#[tokio::test]
async fn one_handover_serves_many_transactions() {
    const TRADERS: u64 = 64;
    const TRADES: u64 = 20;
    let (a, b) = pair(&backend());
    let tables =
        [&a, &b].map(|db| (db, db.table::<u64, Purse>().unwrap(), db.table::<String, Account>().unwrap()));
    let trading = (0..TRADERS).map(async |trader| {
        let (db, purses, receipts) = &tables[(trader % 2) as usize];
        for n in 0..TRADES {
            let (receipt, from) = (format!("{trader}-{n}"), (trader / 2 + n) % 3);
            let traded = db.run(|tx| {
                receipts.get(tx, &receipt)?;
                purses.get_or_default(tx, &from)?.coins -= 1;
                purses.get_or_default(tx, &((from + 1) % 3))?.coins += 1;
                receipts.put(tx, &receipt, Account { coins: 1 })
            });
            traded.await.unwrap();
        }
    });
    futures_util::future::join_all(trading).await;
    assert_eq!(sum(&a, &tables[0].1, 3).await, 0);
    let handovers = a.status().reduced + b.status().reduced;
    assert!(handovers < TRADERS * TRADES / 2, "{handovers} handovers");
}

async fn trade(db: &Db, purses: &Table<u64, Purse>, from: u64, to: u64) {
    let traded = db.run(|tx| {
        purses.get_or_default(tx, &from)?.coins -= 1;
        purses.get_or_default(tx, &to)?.coins += 1;
        Ok::<_, Error>(())
    });
    traded.await.unwrap();
}

async fn sum(db: &Db, purses: &Table<u64, Purse>, accounts: u64) -> i64 {
    let keys: Vec<u64> = (0..accounts).collect();
    let summed = db.run(|tx| {
        purses.prefetch(tx, &keys)?;
        keys.iter()
            .try_fold(0, |sum, key| Ok::<_, Error>(sum + purses.get(tx, key)?.map_or(0, |purse| purse.coins)))
    });
    summed.await.unwrap()
}

/// An acknowledged commit is in the storage.
#[tokio::test]
async fn a_sync_commit_is_durable_before_its_answer() {
    let backend = backend();
    let (a, _b) = pair(&backend);
    let accounts = a.table::<String, Account>().unwrap();
    for n in 0..20 {
        let name = format!("n{n}");
        a.run(|tx| accounts.put(tx, &name, Account { coins: n })).await.unwrap();
        let mut key = Vec::new();
        tables::Key::encode(&name, &mut key);
        let stored = backend.load(tables::TableId(2), &key).await.unwrap().unwrap();
        assert_eq!(<Account as prost::Message>::decode(stored.value).unwrap().coins, n);
    }
}

/// Two providers give out numbers; none is given twice, also not after a crash that took everything that was not durable.
#[test]
fn a_number_is_given_once() {
    paused(async {
        let backend = backend();
        let mut given = std::collections::BTreeSet::new();
        for epoch in 5..8 {
            let (a, b) = pair_at(&backend, epoch);
            let keys = [(a.clone(), a.auto_key("offer")), (b.clone(), b.auto_key("offer"))];
            for n in 0..100 {
                let (db, key) = &keys[n % 2];
                let number = db.run(|tx| key.next(tx)).await.unwrap();
                assert!(number > 0 && given.insert(number), "{number} is given twice");
            }
            assert_eq!(a.run(|tx| a.auto_key("other").next(tx)).await.unwrap() % 16, 1);
            // Dropped without a stop.
        }
    });
}
