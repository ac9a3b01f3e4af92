//! The transactional outbox.

use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use base::{Epoch, Fence};
use futures_util::FutureExt;
use node::Clock;
use servers::{Poll, paused};
use tables::global_cache_client::embedded::Embedded;
use tables::{Backend, Db, EntryId, Error, OpenError, Outbox, Settings, Table, TableId, Tx};
use tokio::sync::{Notify, mpsc};

use crate::stops::Stops;
use crate::world::{Account, Purse, backend, quick_settings};

const INTERVAL: Duration = Duration::from_millis(50);

#[derive(Clone, PartialEq, prost::Message)]
pub struct Charge {
    #[prost(uint64, tag = "1")]
    purse: u64,
    #[prost(int64, tag = "2")]
    coins: i64,
}

fn quick(node: &str) -> Settings {
    quick_settings(node, INTERVAL)
}

fn alone(backend: &Arc<dyn Backend>, epoch: u64) -> Db {
    Db::embedded(quick("game-1"), backend.clone(), Epoch(epoch)).unwrap()
}

pub fn pair(backend: &Arc<dyn Backend>) -> (Db, Db) {
    let clock = Clock::start();
    let global_cache = Embedded::new(Epoch(5), Box::new(move || clock.now()));
    let db = |name| Db::beside(quick(name), backend.clone(), &global_cache, Epoch(5)).unwrap();
    (db("game-1"), db("game-2"))
}

fn charge(purse: u64, coins: i64) -> Charge {
    Charge { purse, coins }
}

/// Charges that end in purses.
pub fn charges(db: &Db) -> (Table<u64, Purse>, Outbox<Charge>) {
    let purses = db.table::<u64, Purse>().unwrap();
    let there = purses.clone();
    let charges = db.outbox("charges", move |tx: &mut Tx, _, charge: &Charge| {
        there.get_or_default(tx, &charge.purse)?.coins += charge.coins;
        Ok::<_, Error>(())
    });
    (purses, charges.unwrap())
}

pub async fn send(db: &Db, outbox: &Outbox<Charge>, purse: u64, coins: i64) -> EntryId {
    db.run(|tx| outbox.send(tx, charge(purse, coins))).await.unwrap()
}

pub async fn coins(db: &Db, purses: &Table<u64, Purse>, key: u64) -> i64 {
    db.run(|tx| purses.get(tx, &key)).await.unwrap().map_or(0, |purse| purse.coins)
}

/// Number of entries in the storage.
async fn left(storage: &Arc<dyn Backend>) -> usize {
    storage.scan(TableId(0xF000_0006), Bound::Unbounded, 1_000).await.unwrap().len()
}

pub async fn until_none_is_left(storage: &Arc<dyn Backend>) {
    Poll::every_ms(5).until("no entry is left", async || left(storage).await == 0).await;
}

/// One game instance: a payment sends a charge, which fills a purse and then sends a mail.
struct Game {
    db: Db,
    accounts: Table<String, Account>,
    purses: Table<u64, Purse>,
    charges: Outbox<Charge>,
    mailed: mpsc::UnboundedReceiver<EntryId>,
}

fn game(storage: Arc<dyn Backend>, epoch: u64) -> Game {
    let db = alone(&storage, epoch);
    let (accounts, purses) = (db.table().unwrap(), db.table::<u64, Purse>().unwrap());
    let (mail, mailed) = mpsc::unbounded_channel();
    let mails = db.outbox_to("mails", move |id, _: Charge| {
        let sent = mail.send(id);
        async move { sent.map_err(|_| "the game is gone") }
    });
    let (mails, there) = (mails.unwrap(), purses.clone());
    let charges = db.outbox("charges", move |tx: &mut Tx, _, charge: &Charge| {
        there.get_or_default(tx, &charge.purse)?.coins += charge.coins;
        mails.send(tx, charge.clone()).map(drop)
    });
    Game { db, accounts, purses, charges: charges.unwrap(), mailed }
}

impl Game {
    async fn pay(&self) -> Result<(), Error> {
        let pay = |tx: &mut Tx| {
            self.accounts.get_or_default(tx, &"ann".to_owned())?.coins -= 5;
            self.charges.send(tx, charge(7, 5)).map(drop)
        };
        self.db.run(pay).await
    }
}

/// Crashes just before or after one storage call. The next instance has the whole payment or none of it, the
/// whole if it was acknowledged, and the mail under one id.
async fn dies_at(at: usize, done: bool) -> bool {
    let storage = backend();
    let stops = Stops::new(&storage, at, done);
    let mut first = game(stops.clone(), 1);
    let mut mailed = Vec::new();
    let life = async {
        let answered = first.pay().await.is_ok();
        (answered, first.mailed.recv().await)
    };
    let answered = Arc::new(AtomicUsize::new(0));
    tokio::select! {
        biased;
        (is_answered, id) = life => {
            answered.store(usize::from(is_answered), Ordering::SeqCst);
            mailed.extend(id);
        }
        () = stops.stopped() => {}
    }
    let dies = *stops.stopped.borrow();
    while let Ok(id) = first.mailed.try_recv() {
        mailed.push(id);
    }
    drop(first);
    // Fence the dead instance, so that its in-flight writes land now or never.
    storage.raise_fence(None, Fence::new(Epoch(2), 0)).await.unwrap();

    let mut second = game(storage.clone(), 2);
    second.charges.idle().await;
    until_none_is_left(&storage).await;
    while let Ok(id) = second.mailed.try_recv() {
        mailed.push(id);
    }
    let account = second.db.run(|tx| second.accounts.get(tx, &"ann".to_owned())).await.unwrap();
    let paid = account.map_or(0, |account| account.coins);
    let purse = coins(&second.db, &second.purses, 7).await;
    mailed.dedup();
    match paid {
        0 => assert_eq!((purse, mailed.len(), answered.load(Ordering::SeqCst)), (0, 0, 0), "at {at}"),
        _ => assert_eq!((paid, purse, mailed.len()), (-5, 5, 1), "at {at}"),
    }
    second.db.stop().await;
    dies
}

/// Holds: M-23.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn crash_at_any_step_loses_and_duplicates_nothing() {
    for done in [false, true] {
        let mut at = 0;
        while dies_at(at, done).await {
            at += 1;
        }
        assert!(at > 5, "only {at} steps");
    }
}

#[test]
fn aborted_entries_are_not_delivered() {
    paused(async {
        let storage = backend();
        let db = alone(&storage, 1);
        let (purses, charges) = charges(&db);
        let failed = db.run(|tx| {
            charges.send(tx, charge(1, 100))?;
            Err::<(), _>(Error::Stopping)
        });
        failed.await.unwrap_err();
        // A rolled-back savepoint.
        db.run(|tx| {
            let undone: Result<(), Error> = tx.nested(|tx| {
                charges.send(tx, charge(1, 10))?;
                Err(Error::Stopping)
            });
            assert!(undone.is_err());
            charges.send(tx, charge(1, 1))
        })
        .await
        .unwrap();
        until_none_is_left(&storage).await;
        assert_eq!(coins(&db, &purses, 1).await, 1);
        db.stop().await;
    });
}

/// One that fails, or panics, is tried again while others go on.
#[test]
fn failing_entry_does_not_block_others() {
    paused(async {
        let storage = backend();
        let db = alone(&storage, 1);
        let mended = Arc::new(AtomicUsize::new(0));
        let (there, (done, mut delivered)) = (mended.clone(), mpsc::unbounded_channel());
        let outbox = db.outbox_to("calls", move |_, charge: Charge| {
            let (mended, done) = (there.load(Ordering::SeqCst), done.clone());
            async move {
                match charge.purse {
                    1 if mended == 0 => Err("not yet"),
                    2 if mended == 0 => panic!("planned"),
                    number => done.send(number).map_err(|_| "gone"),
                }
            }
        });
        let outbox = outbox.unwrap();
        for number in 1..=20 {
            send(&db, &outbox, number, 0).await;
        }
        for number in 3..=20 {
            assert_eq!(delivered.recv().await, Some(number), "in order");
        }
        let status = db.status().outboxes.remove(0);
        assert!(status.failed >= 2 && status.failing == 2, "{status:?}");
        assert!(status.last_error.is_some());
        mended.store(1, Ordering::SeqCst);
        let mut rest = [delivered.recv().await, delivered.recv().await];
        rest.sort();
        assert_eq!(rest, [Some(1), Some(2)]);
        until_none_is_left(&storage).await;
        db.stop().await;
    });
}

/// Entries of a node that does not return are delivered once by another.
/// Holds: M-23.
#[test]
fn orphaned_entries_are_delivered() {
    paused(async {
        let storage = backend();
        let (one, other) = pair(&storage);
        let fails = |_: &mut Tx, _, _: &Charge| Err::<(), _>(Error::Stopping);
        let gone = one.outbox("charges", fails).unwrap();
        for _ in 0..50 {
            send(&one, &gone, 1, 1).await;
        }
        one.stop().await;
        assert_eq!(left(&storage).await, 50);
        let (purses, _charges) = charges(&other);
        until_none_is_left(&storage).await;
        assert_eq!(coins(&other, &purses, 1).await, 50);
        assert_eq!(other.status().outboxes[0].delivered, 50);
        other.stop().await;
    });
}

/// Sends `count` entries at the first of two providers. Returns the provider and the entry of each call of the handler,
/// which takes as long as `duration` gives for that provider.
async fn calls_of_a_backlog(count: u64, duration: fn(usize) -> Duration) -> Vec<(usize, u64)> {
    let storage = backend();
    let dbs = <[Db; 2]>::from(pair(&storage));
    let (calls, mut called) = mpsc::unbounded_channel();
    let outboxes = [0, 1].map(|provider| {
        let calls = calls.clone();
        let call = move |_, charge: Charge| {
            calls.send((provider, charge.purse)).unwrap();
            // Sleep: virtual time, in which an external service responds.
            tokio::time::sleep(duration(provider)).map(Ok::<_, Error>)
        };
        dbs[provider].outbox_to("calls", call).unwrap()
    });

    for number in 0..count {
        send(&dbs[0], &outboxes[0], number, 0).await;
    }
    while left(&storage).await > 0 {
        // Sleep: virtual time, for longer than a poll would wait.
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    std::iter::from_fn(|| called.try_recv().ok()).collect()
}

#[test]
fn a_working_sender_delivers_its_whole_backlog() {
    paused(async {
        let calls = calls_of_a_backlog(40, |_| Duration::from_secs(3)).await;
        assert_eq!(calls, Vec::from_iter((0..40).map(|number| (0, number))));
    });
}

/// The scans see no progress, so the other provider takes over.
#[test]
fn a_slow_delivery_is_not_repeated() {
    paused(async {
        let calls = calls_of_a_backlog(4, |_| Duration::from_secs(45)).await;
        let mut entries: Vec<_> = calls.iter().map(|(_, entry)| *entry).collect();
        entries.sort_unstable();
        assert_eq!(entries, [0, 1, 2, 3], "{calls:?}");
    });
}

#[test]
fn a_hung_delivery_is_repeated_last() {
    paused(async {
        let calls = calls_of_a_backlog(2, |provider| Duration::from_secs([86_400, 1][provider])).await;
        assert_eq!(calls, [(0, 0), (1, 1), (1, 0)]);
    });
}

/// Holds: M-23.
#[test]
fn entries_of_no_outbox_stay_and_are_counted() {
    paused(async {
        let storage = backend();
        let db = alone(&storage, 1);
        let fails = |_: &mut Tx, _, _: &Charge| Err::<(), _>(Error::Stopping);
        let gone = db.outbox("charges", fails).unwrap();
        for _ in 0..3 {
            send(&db, &gone, 1, 1).await;
        }
        db.stop().await;
        drop((db, gone));
        let db = alone(&storage, 2);
        let _another = db.outbox("others", fails).unwrap();
        Poll::every_ms(5).until("the entries are counted", async || db.status().unclaimed == 3).await;
        let (purses, charges) = charges(&db);
        charges.idle().await;
        until_none_is_left(&storage).await;
        assert_eq!(coins(&db, &purses, 1).await, 3);
        db.stop().await;
    });
}

/// Running deliveries finish, no new ones start, and the rest stay for the next start.
#[test]
fn a_stop_lets_deliveries_end() {
    paused(async {
        let storage = backend();
        let db = alone(&storage, 1);
        let (began, goes_on, ended) =
            (Arc::new(Notify::new()), Arc::new(Notify::new()), Arc::new(AtomicUsize::new(0)));
        let there = (began.clone(), goes_on.clone(), ended.clone());
        let outbox = db.outbox_to("calls", move |_, _: Charge| {
            let (began, goes_on, ended) = there.clone();
            async move {
                began.notify_one();
                goes_on.notified().await;
                ended.fetch_add(1, Ordering::SeqCst);
                Ok::<_, String>(())
            }
        });
        let outbox = outbox.unwrap();
        send(&db, &outbox, 1, 0).await;
        send(&db, &outbox, 2, 0).await;
        began.notified().await;
        let stopping = tokio::spawn({
            let db = db.clone();
            async move { db.stop().await }
        });
        tokio::task::yield_now().await;
        goes_on.notify_one();
        stopping.await.unwrap();
        assert_eq!((ended.load(Ordering::SeqCst), left(&storage).await), (1, 1));
    });
}

#[tokio::test]
async fn an_outbox_has_a_name_of_its_own() {
    let db = alone(&backend(), 1);
    let (_, _charges) = charges(&db);
    let nothing = |_: &mut Tx, _, _: &Charge| Ok::<_, Error>(());
    for name in ["charges", "", &"x".repeat(65)] {
        assert!(matches!(db.outbox(name, nothing), Err(OpenError::Outbox { .. })), "{name}");
    }
    let there = db.clone();
    let without = std::thread::spawn(move || there.outbox("without", nothing).map(drop));
    assert!(matches!(without.join().unwrap(), Err(OpenError::Outbox { .. })));
    db.stop().await;
}
