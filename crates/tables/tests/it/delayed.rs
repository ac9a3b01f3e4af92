//! Records that are removed later.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base::Epoch;
use node::Clock;
use servers::paused;
use tables::backend::{Answer, Over, Stored};
use tables::global_cache_client::embedded::Embedded;
use tables::{Backend, Db, Error, GameClock, Settings, Table, TableId};
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::faulty::Faulty;
use crate::world::{Purse, Seen, backend, purse, quick_settings};

/// The sweeper's default interval.
const INTERVAL: Duration = Duration::from_secs(10);
const MONTH: Duration = Duration::from_secs(30 * 24 * 3_600);

fn quick(node: &str) -> Settings {
    quick_settings(node, Duration::from_millis(80))
}

fn alone(backend: &Arc<dyn Backend>, epoch: u64) -> Db {
    Db::embedded(quick("game-1"), backend.clone(), Epoch(epoch)).unwrap()
}

fn pair(backend: &Arc<dyn Backend>) -> (Db, Db) {
    let clock = Clock::start();
    let global_cache = Embedded::new(Epoch(5), Box::new(move || clock.now()));
    let db = |name| Db::beside(quick(name), backend.clone(), &global_cache, Epoch(5)).unwrap();
    (db("game-1"), db("game-2"))
}

/// The table, and the keys of the records that are removed here.
fn purses(db: &Db) -> (Table<u64, Purse>, mpsc::UnboundedReceiver<u64>) {
    let purses = db.table::<u64, Purse>().unwrap();
    let (gone, removed) = mpsc::unbounded_channel();
    purses.listen(move |changed| {
        if changed.after.is_none() {
            let _ = gone.send(changed.key);
        }
    });
    (purses, removed)
}

async fn put(db: &Db, purses: &Table<u64, Purse>, key: u64, delay: Duration) {
    db.run(|tx| {
        purses.put(tx, &key, purse(1))?;
        purses.remove_later(tx, &key, delay)
    })
    .await
    .unwrap();
}

async fn next(removed: &mut mpsc::UnboundedReceiver<u64>) -> u64 {
    tokio::time::timeout(INTERVAL * 12, removed.recv()).await.unwrap().unwrap()
}

async fn is_there(db: &Db, purses: &Table<u64, Purse>, key: u64) -> bool {
    db.run(|tx| purses.contains(tx, &key)).await.unwrap()
}

/// Removals happen in due order, regardless of scheduling order.
#[test]
fn records_are_removed_when_due_and_not_before() {
    paused(async {
        let db = alone(&backend(), 1);
        let (purses, mut removed) = purses(&db);
        put(&db, &purses, 1, MONTH).await;
        put(&db, &purses, 2, Duration::MAX).await;
        let begins = Instant::now();
        put(&db, &purses, 3, INTERVAL * 5).await;
        put(&db, &purses, 4, Duration::ZERO).await;
        assert_eq!(next(&mut removed).await, 4);
        assert_eq!(next(&mut removed).await, 3);
        assert!(begins.elapsed() >= INTERVAL * 5);
        assert!(is_there(&db, &purses, 1).await && is_there(&db, &purses, 2).await);
        assert!(!is_there(&db, &purses, 3).await);
        assert_eq!(db.status().removals.failed, 0);
    });
}

#[test]
fn latest_schedule_wins() {
    paused(async {
        let db = alone(&backend(), 1);
        let (purses, mut removed) = purses(&db);
        let soon = INTERVAL * 5 / 4;
        put(&db, &purses, 1, soon).await;
        // Rescheduled; scheduled by a failed transaction; cancelled; rewritten; nonexistent.
        db.run(|tx| purses.remove_later(tx, &1, MONTH)).await.unwrap();
        let failed = db.run(|tx| {
            purses.put(tx, &2, purse(1))?;
            purses.remove_later(tx, &2, soon)?;
            Err::<(), _>(Error::Stopping)
        });
        failed.await.unwrap_err();
        db.run(|tx| purses.put(tx, &2, purse(2))).await.unwrap();
        put(&db, &purses, 3, soon).await;
        assert!(db.run(|tx| purses.cancel_removal(tx, &3)).await.unwrap());
        assert!(!db.run(|tx| purses.cancel_removal(tx, &3)).await.unwrap());
        put(&db, &purses, 4, MONTH).await;
        db.run(|tx| purses.remove_later(tx, &4, soon)).await.unwrap();
        db.run(|tx| purses.put(tx, &4, purse(9))).await.unwrap();
        db.run(|tx| purses.remove_later(tx, &5, soon)).await.unwrap();
        put(&db, &purses, 6, INTERVAL * 8).await;
        assert_eq!(next(&mut removed).await, 4);
        assert_eq!(next(&mut removed).await, 6);
        for key in 1..=3 {
            assert!(is_there(&db, &purses, key).await, "{key}");
        }
    });
}

/// Pending removals are done by the provider's next instance, or by another provider that has the table.
#[tokio::test]
async fn any_provider_with_the_table_removes() {
    let backend = backend();
    let db = alone(&backend, 1);
    let (first, _) = purses(&db);
    put(&db, &first, 1, Duration::from_millis(50)).await;
    db.stop().await;
    drop((db, first));
    let db = alone(&backend, 2);
    let (second, mut removed) = purses(&db);
    assert_eq!(next(&mut removed).await, 1);
    assert!(!is_there(&db, &second, 1).await);
    db.stop().await;

    let (one, other) = pair(&backend);
    let (theirs, _) = purses(&one);
    let (ours, mut removed) = purses(&other);
    put(&one, &theirs, 2, Duration::from_millis(50)).await;
    one.stop().await;
    assert_eq!(next(&mut removed).await, 2);
    assert!(!is_there(&other, &ours, 2).await);
}

/// Removals of a table that is not open here are skipped and block nothing.
#[tokio::test]
async fn unknown_tables_are_left_to_other_providers() {
    let backend = backend();
    let db = alone(&backend, 1);
    let seen = db.table::<u64, Seen>().unwrap();
    let refused = db.run(|tx| seen.remove_later(tx, &1, MONTH)).await;
    assert!(matches!(refused, Err(Error::Unfit { table: "seen", .. })));
    let (first, _) = purses(&db);
    for key in 0..600 {
        put(&db, &first, key, Duration::ZERO).await;
    }
    db.stop().await;
    drop((db, first));
    let db = alone(&backend, 2);
    let accounts = db.table::<String, crate::world::Account>().unwrap();
    let (gone, mut removed) = mpsc::unbounded_channel();
    accounts.listen(move |changed| {
        let _ = gone.send(changed.after.is_none());
    });
    let ann = "ann".to_owned();
    let delayed = |tx: &mut tables::Tx| {
        accounts.put(tx, &ann, crate::world::Account { coins: 1 })?;
        accounts.remove_later(tx, &ann, Duration::ZERO)
    };
    db.run(delayed).await.unwrap();
    assert_eq!((removed.recv().await, removed.recv().await), (Some(false), Some(true)));
    // Of the sweep that has ended since.
    while db.status().removals.left == 0 {
        db.run(|tx| accounts.put(tx, &ann, crate::world::Account { coins: 2 })).await.unwrap();
    }
    let left = db.status().removals.left;
    assert!((1..600).contains(&left), "{left}");
}

/// The removing transaction rechecks the schedule.
#[test]
fn last_moment_cancellation_wins() {
    paused(async {
        let faulty = Faulty::new(backend());
        let over: Arc<dyn Backend> = faulty.clone();
        let db = alone(&over, 1);
        let (purses, mut removed) = purses(&db);
        put(&db, &purses, 9, MONTH).await;
        faulty.holds.store(true, Ordering::SeqCst);
        put(&db, &purses, 1, Duration::ZERO).await;
        put(&db, &purses, 2, Duration::ZERO).await;
        faulty.held.notified().await;
        // Sleep: both are due then, for the scan that comes next, which is held until one of them is kept.
        tokio::time::sleep(INTERVAL * 10).await;
        faulty.let_go.notify_one();
        faulty.held.notified().await;
        db.run(|tx| purses.cancel_removal(tx, &1)).await.unwrap();
        faulty.holds.store(false, Ordering::SeqCst);
        faulty.let_go.notify_one();
        assert_eq!(next(&mut removed).await, 2);
        put(&db, &purses, 3, Duration::ZERO).await;
        assert_eq!(next(&mut removed).await, 3);
        assert!(is_there(&db, &purses, 1).await);
    });
}

/// The sweeper writes nothing while no removal is scheduled.
#[test]
fn unused_sweeper_writes_nothing() {
    paused(async {
        let faulty = Faulty::new(backend());
        let over: Arc<dyn Backend> = faulty.clone();
        let db = alone(&over, 1);
        let (purses, _) = purses(&db);
        // Sleep: an unwanted write would happen within this time.
        tokio::time::sleep(INTERVAL * 10).await;
        db.run(|tx| purses.put(tx, &1, purse(1))).await.unwrap();
        db.stop().await;
        assert_eq!(faulty.written.lock().len(), 1);
    });
}

#[test]
fn game_time_is_stable_within_an_attempt() {
    paused(async {
        let (db, clock) = (alone(&backend(), 1), GameClock::default());
        db.set_game_clock(clock.clone());
        let first = db.run(|tx| {
            let now = tx.now();
            clock.advance(MONTH);
            assert_eq!(tx.now(), now);
            Ok::<_, Error>(now)
        });
        let first = first.await.unwrap();
        let second = db.run(|tx| Ok::<_, Error>(tx.now())).await.unwrap();
        assert!(second >= first + MONTH && second <= clock.now());
    });
}

/// With the default interval, the sweeper would need ten seconds. The provider that scheduled the removals is
/// gone, and one of them was postponed.
#[test]
fn advancing_the_game_clock_removes_due_records() {
    paused(async {
        let (backend, clock, hour) = (backend(), GameClock::default(), Duration::from_secs(3_600));
        let start = |epoch| {
            let db = crate::world::alone(&backend, epoch);
            db.set_game_clock(clock.clone());
            let (purses, removed) = purses(&db);
            (db, purses, removed)
        };
        let (db, purses, _) = start(1);
        put(&db, &purses, 1, hour).await;
        put(&db, &purses, 2, hour).await;
        clock.advance(hour / 2);
        put(&db, &purses, 2, hour).await;
        db.stop().await;
        let (db, purses, mut removed) = start(2);
        clock.advance(hour / 2 - Duration::from_secs(60));
        db.remove_due().await.unwrap();
        assert!(is_there(&db, &purses, 1).await);
        clock.advance(Duration::from_secs(60));
        assert_eq!(tokio::time::timeout(Duration::from_secs(5), removed.recv()).await.unwrap(), Some(1));
        db.remove_due().await.unwrap();
        assert!(is_there(&db, &purses, 2).await);
        clock.advance(hour / 2);
        db.remove_due().await.unwrap();
        assert!(!is_there(&db, &purses, 2).await);
    });
}

#[derive(Debug)]
struct SlowLoads(Arc<dyn Backend>);

impl Over for SlowLoads {
    fn over(&self) -> &dyn Backend {
        &*self.0
    }

    fn load<'a>(&'a self, table: TableId, key: &'a [u8]) -> Answer<'a, Option<Stored>> {
        let loading = self.0.load(table, key);
        Box::pin(async {
            // Sleep: it is the time of the load.
            tokio::time::sleep(Duration::from_millis(80)).await;
            loading.await
        })
    }
}

/// The due time is part of a key. If a retry computed a later one, it would have to load again.
#[test]
fn removal_is_scheduled_despite_slow_loads() {
    paused(async {
        let db = alone(&(Arc::new(SlowLoads(backend())) as Arc<dyn Backend>), 1);
        let (purses, mut removed) = purses(&db);
        put(&db, &purses, 1, Duration::ZERO).await;
        assert_eq!(next(&mut removed).await, 1);
    });
}
