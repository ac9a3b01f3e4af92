//! Watched transactions, which live views are built on.

use base::Epoch;
use servers::paused;
use tables::tx::{Invalidation, WATCHED_RECORDS_MAX, Watch};
use tables::{Db, Error, Settings, Table};

use crate::world::{Purse, Seen, alone, backend, pair, purse, settings};

async fn watch(db: &Db, purses: &Table<u64, Purse>, key: u64) -> Watch {
    let (read, watch) = db.watch(|tx| purses.get(tx, &key)).await.unwrap();
    read.unwrap();
    watch
}

#[tokio::test]
async fn only_writes_to_its_records_end_a_watch() {
    let (a, b) = pair(&backend());
    let of_a = a.table::<u64, Purse>().unwrap();
    let of_b = b.table::<u64, Purse>().unwrap();
    let absent = watch(&a, &of_a, 1).await;
    b.run(|tx| of_b.get(tx, &1)).await.unwrap();
    a.run(|tx| of_a.put(tx, &2, purse(1))).await.unwrap();
    assert!(absent.is_current());
    b.run(|tx| of_b.put(tx, &1, purse(1))).await.unwrap();
    assert_eq!(absent.invalidation(), Some(Invalidation::Revoked));
    let present = watch(&a, &of_a, 1).await;
    a.run(|tx| of_a.remove(tx, &1)).await.unwrap();
    assert_eq!(present.invalidated().await, Invalidation::Committed);
    assert!(!present.is_current());
}

/// The cache holds about 100 records, and keeps watched ones until it has twice as many.
#[test]
fn watched_records_are_evicted_last() {
    paused(async {
        let settings = Settings { cache_bytes_max: 64 * 1024, ..settings("game-1") };
        let db = Db::embedded(settings, backend(), Epoch(1)).unwrap();
        let purses = db.table::<u64, Purse>().unwrap();
        let first = watch(&db, &purses, 0).await;
        for key in 1..600 {
            db.run(|tx| purses.get(tx, &key)).await.unwrap();
        }
        assert!(first.is_current());
        let mut watches = vec![first];
        for key in 1..600 {
            watches.push(watch(&db, &purses, key).await);
        }
        let evicted = watches.iter().filter(|watch| watch.invalidation() == Some(Invalidation::Evicted));
        assert!(evicted.count() > 300);
    });
}

#[test]
fn writes_memory_tables_and_many_reads_are_refused() {
    paused(async {
        let db = alone(&backend(), 1);
        let purses = db.table::<u64, Purse>().unwrap();
        let seen = db.table::<u64, Seen>().unwrap();
        let error = db.watch(|tx| purses.put(tx, &1, purse(1))).await.unwrap_err();
        assert_eq!(error, Error::ReadOnly { table: "purse" });
        assert_eq!(db.run(|tx| purses.get(tx, &1)).await.unwrap(), None);
        let error = db.watch(|tx| seen.get(tx, &1)).await.unwrap_err();
        assert!(matches!(error, Error::Unfit { table: "seen", .. }), "{error}");
        let keys: Vec<u64> = (0..=WATCHED_RECORDS_MAX as u64).collect();
        let read = async |keys: &[u64]| {
            db.watch(|tx| {
                purses.prefetch(tx, keys)?;
                keys.iter().try_for_each(|key| purses.get(tx, key).map(drop))
            })
            .await
        };
        assert!(read(&keys[1..]).await.unwrap().0.is_ok());
        assert_eq!(read(&keys).await.unwrap_err(), Error::TooMany { max: WATCHED_RECORDS_MAX });
    });
}
