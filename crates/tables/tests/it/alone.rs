//! One provider.

use servers::paused;
use tables::{Db, Error, Level, Options, Table};

use crate::world::{Account, Purse, Seen, alone, backend, purse};

async fn transfer(db: &Db, purses: &Table<u64, Purse>, from: u64, to: u64, coins: i64) -> Result<(), Error> {
    db.run(|tx| {
        purses.get_or_default(tx, &from)?.coins -= coins;
        purses.get_or_default(tx, &to)?.coins += coins;
        Ok(())
    })
    .await
}

#[tokio::test]
async fn commits_are_readable_and_survive_restart() {
    let backend = backend();
    let db = alone(&backend, 1);
    let purses = db.table::<u64, Purse>().unwrap();
    db.run(|tx| purses.put(tx, &7, purse(100))).await.unwrap();
    transfer(&db, &purses, 7, 8, 30).await.unwrap();
    let both =
        |tx: &mut _| Ok::<_, Error>((purses.get(tx, &7)?.unwrap().coins, purses.get(tx, &8)?.unwrap().coins));
    assert_eq!(db.run(both).await.unwrap(), (70, 30));
    db.stop().await;
    assert_eq!(db.run(|tx| purses.get(tx, &7)).await, Err(Error::Stopping));

    let db = alone(&backend, 2);
    let purses = db.table::<u64, Purse>().unwrap();
    assert_eq!(db.run(|tx| purses.get(tx, &7)).await.unwrap().unwrap().coins, 70);
    assert!(db.run(|tx| purses.remove(tx, &7)).await.unwrap());
    assert!(!db.run(|tx| purses.contains(tx, &7)).await.unwrap());
    db.stop().await;
    let db = alone(&backend, 3);
    let purses = db.table::<u64, Purse>().unwrap();
    assert_eq!(db.run(|tx| purses.get(tx, &7)).await.unwrap(), None);
}

/// A failed nested scope is undone alone, and a kept one is undone with its enclosing scope.
#[test]
fn savepoints_roll_back_independently() {
    paused(async {
        let db = alone(&backend(), 1);
        let purses = db.table::<u64, Purse>().unwrap();
        let set = |tx: &mut _, key: u64, coins| purses.put(tx, &key, purse(coins));
        let got = db
            .run(|tx| {
                set(tx, 1, 10)?;
                let failed: Result<(), Error> = tx.nested(|tx| {
                    set(tx, 1, 11)?;
                    set(tx, 2, 20)?;
                    tx.nested(|tx| set(tx, 3, 30))?;
                    Err(Error::Stopping)
                });
                assert_eq!(failed, Err(Error::Stopping));
                assert_eq!(purses.get(tx, &1)?.unwrap().coins, 10);
                tx.nested(|tx| set(tx, 4, 40))?;
                let outer = tx.savepoint();
                set(tx, 4, 41)?;
                tx.nested(|tx| set(tx, 4, 42))?;
                tx.rollback(outer);
                purses.get_mut(tx, &1)?.unwrap().coins += 5;
                let mut all = Vec::new();
                for key in 1..=4 {
                    all.push(purses.get(tx, &key)?.map(|purse| purse.coins));
                }
                Ok::<_, Error>(all)
            })
            .await
            .unwrap();
        assert_eq!(got, [Some(15), None, None, Some(40)]);
        let after = db.run(|tx| purses.get(tx, &1)).await.unwrap().unwrap();
        assert_eq!(after.coins, 15);
    });
}

#[test]
fn a_failed_transaction_changes_nothing() {
    paused(async {
        let db = alone(&backend(), 1);
        let purses = db.table::<u64, Purse>().unwrap();
        db.run(|tx| purses.put(tx, &1, purse(10))).await.unwrap();
        let failed: Result<(), String> = db
            .run(|tx| {
                purses.get_mut(tx, &1).map_err(game_error)?.unwrap().coins = 0;
                Err("not today".to_owned().into())
            })
            .await
            .map_err(|GameError(text)| text);
        assert_eq!(failed, Err("not today".to_owned()));
        assert_eq!(db.run(|tx| purses.get(tx, &1)).await.unwrap().unwrap().coins, 10);
    });
}

/// A game's own error.
struct GameError(String);

fn game_error(error: Error) -> GameError {
    error.into()
}

impl From<Error> for GameError {
    fn from(error: Error) -> Self {
        Self(error.to_string())
    }
}

impl From<String> for GameError {
    fn from(text: String) -> Self {
        Self(text)
    }
}

/// Concurrent increments of one record are not lost.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn concurrent_increments_are_not_lost() {
    let db = alone(&backend(), 1);
    let purses = db.table::<u64, Purse>().unwrap();
    let counting = (0..8).map(|_| {
        let (db, purses) = (db.clone(), purses.clone());
        tokio::spawn(async move {
            for _ in 0..500 {
                let count = |tx: &mut _| {
                    purses.get_or_default(tx, &1)?.coins += 1;
                    Ok::<_, Error>(())
                };
                db.run(count).await.unwrap();
            }
        })
    });
    for one in counting.collect::<Vec<_>>() {
        one.await.unwrap();
    }
    assert_eq!(db.run(|tx| purses.get(tx, &1)).await.unwrap().unwrap().coins, 4_000);
}

#[test]
fn read_only_levels_reject_writes() {
    paused(async {
        let db = alone(&backend(), 1);
        let (purses, seen) = (db.table::<u64, Purse>().unwrap(), db.table::<u64, Seen>().unwrap());
        db.run(|tx| purses.put(tx, &1, purse(10))).await.unwrap();
        for level in [Level::Snapshot, Level::ReadCommitted] {
            let options = Options { level, ..Options::default() };
            assert_eq!(db.run_with(options, |tx| purses.get(tx, &1)).await.unwrap().unwrap().coins, 10);
            let refused = db.run_with(options, |tx| purses.put(tx, &1, purse(0))).await;
            assert_eq!(refused, Err(Error::ReadOnly { table: "purse" }));
            // Even if the code ignores the error.
            let swallowed = db.run_with(options, |tx| {
                let _ = seen.put(tx, &1, Seen { times: 1 });
                Ok(())
            });
            assert_eq!(swallowed.await, Err(Error::ReadOnly { table: "seen" }));
        }
    });
}

#[test]
fn invalid_tables_and_transactions_are_rejected() {
    paused(async {
        let db = alone(&backend(), 1);
        let other = alone(&backend(), 1);
        let accounts = db.table::<String, Account>().unwrap();
        assert!(db.table::<String, Account>().unwrap_err().to_string().contains("each table needs its own"));
        let theirs = other.table::<u64, Purse>().unwrap();
        let key = "k".repeat(2_000);
        let refused = db.run(|tx| accounts.get(tx, &key)).await.unwrap_err();
        assert!(matches!(refused, Error::Key { table: "account", .. }), "{refused}");
        let refused = db.run(|tx| theirs.get(tx, &1)).await.unwrap_err();
        assert_eq!(refused, Error::CrossStore { one: "memory", other: "memory" });
        let refused = db
            .run(|tx| {
                let keys: Vec<String> = (0..=tables::tx::RECORDS_MAX).map(|n| n.to_string()).collect();
                accounts.prefetch(tx, &keys)?;
                for key in &keys {
                    accounts.get(tx, key)?;
                }
                Ok(())
            })
            .await;
        assert_eq!(refused, Err(Error::TooMany { max: tables::tx::RECORDS_MAX }));
    });
}

/// Each write misses its record and continues. A prefetch of a cached record must not stop for that.
#[test]
fn prefetch_stops_only_for_its_own_records() {
    paused(async {
        let db = alone(&backend(), 1);
        let purses = db.table::<u64, Purse>().unwrap();
        db.run(|tx| purses.get(tx, &0)).await.unwrap();

        let mut runs = 0;
        let writes = db.run(|tx| {
            runs += 1;
            (1..=50).try_for_each(|key| {
                purses.put(tx, &key, Purse::default())?;
                purses.prefetch(tx, &[0])
            })
        });
        writes.await.unwrap();
        assert!(runs <= 3, "{runs} runs");
    });
}

/// A new key is a cache miss in the first attempt, so the retry must get the same ID.
#[test]
fn retry_reuses_its_auto_key() {
    paused(async {
        let backend: std::sync::Arc<dyn tables::Backend> =
            std::sync::Arc::new(tables::Local::memory(store::StoreId(1)).unwrap());
        let settings = tables::Settings::new(base::NodeId::new("game-1").unwrap());
        let db = tables::Db::embedded(settings, backend, base::Epoch(1)).unwrap();
        let purses: tables::Table<u64, crate::world::Purse> = db.table().unwrap();
        let keys = db.auto_key("purses");
        let mut all = Vec::new();
        for round in 0..40 {
            let options = tables::Options { timeout: base::Span::secs(5), ..tables::Options::default() };
            let put = db.run_with(options, |tx| {
                let key = keys.next(tx)?;
                purses.put(tx, &key, Default::default())?;
                Ok::<_, tables::Error>(key)
            });
            all.push(put.await.unwrap_or_else(|error| panic!("round {round}: {error}")));
            // An aborted transaction's ID is reused.
            let given_up = db.run(|tx| {
                keys.next(tx)?;
                Err::<(), _>(tables::Error::Stopping)
            });
            given_up.await.unwrap_err();
        }
        assert_eq!(all, (1..=40).collect::<Vec<_>>());
        db.stop().await;
    });
}

/// Concurrent transactions build their keys from an ID and the time, as timers do.
#[tokio::test]
async fn retries_keep_their_time_and_ids() {
    let db = alone(&backend(), 1);
    let (purses, keys) = (db.table::<u64, Purse>().unwrap(), db.auto_key("purses"));
    let insert = |(db, purses, keys): (Db, Table<u64, Purse>, tables::AutoKey)| async move {
        let mut drawn = Vec::new();
        let put = db.run(|tx| {
            let (id, now) = (keys.next(tx)?, tx.now());
            drawn.push((id, now));
            let micros = now.duration_since(std::time::UNIX_EPOCH).unwrap().as_micros() as u64;
            purses.put(tx, &(micros << 12 | id), purse(1))
        });
        put.await.unwrap();
        drawn.dedup();
        // The first attempt is a synchronous one of its own.
        assert!(drawn.len() <= 2, "{drawn:?}");
        drawn.pop().unwrap().0
    };
    let inserts: tokio::task::JoinSet<_> =
        (0..100).map(|_| insert((db.clone(), purses.clone(), keys.clone()))).collect();
    assert_eq!(std::collections::BTreeSet::from_iter(inserts.join_all().await).len(), 100);
}
