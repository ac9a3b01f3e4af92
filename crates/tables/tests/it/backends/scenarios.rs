//! Scenarios on real servers: a small cache, two versions at once, delayed removals across restarts, and an
//! outbox whose sender dies.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use ::servers::{Kind, Poll, Server};
use base::{Epoch, NodeId};
use tables::backend::{Database, DatabaseSettings};
use tables::global_cache_client::embedded::Embedded;
use tables::jobs::JobState;
use tables::{Backend, Db, Error, Record, Settings, Table};

use crate::backends::game::{Book, Game, PATIENCE, Purse};

async fn backend(url: &str) -> Arc<dyn Backend> {
    Arc::new(Database::open(&DatabaseSettings::new(url)).await.unwrap())
}

fn settings(node: &str) -> Settings {
    Settings { background_interval: Duration::from_millis(200), ..Settings::new(NodeId::new(node).unwrap()) }
}

/// Far more records than the cache holds are changed repeatedly, and each reads back correctly.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn too_little_memory_loses_nothing() {
    const RECORDS: u64 = 400;
    for kind in Kind::selected() {
        let server = Server::start(kind).unwrap();
        let small = Settings { cache_bytes_max: 64 * 1024, ..settings("game-1") };
        let db = Db::embedded(small, backend(&server.create("game").unwrap()).await, Epoch(1)).unwrap();
        let books: Table<u64, Book> = db.table().unwrap();
        let mut tasks = tokio::task::JoinSet::new();
        for task in 0..8 {
            let (db, books) = (db.clone(), books.clone());
            tasks.spawn(async move {
                for round in 1..=3 {
                    for key in (task..RECORDS).step_by(8) {
                        let changed = db.run(|tx| {
                            let book = books.get_or_default(tx, &key)?;
                            assert_eq!(book.coins, round - 1, "record {key}");
                            (book.coins, book.notes) = (round, vec![round as u8; 1_000]);
                            Ok::<_, Error>(())
                        });
                        changed.await.unwrap();
                    }
                }
            });
        }
        tasks.join_all().await;
        let status = db.status();
        assert!(status.evicted > RECORDS && status.loads > RECORDS, "{status:?}");
        db.stop().await;
    }
}

/// The purse of a later version.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "purse", id = 1, key = u64, durability = "sync")]
struct Wallet {
    #[prost(uint64, tag = "1")]
    coins: u64,
    #[prost(string, tag = "2")]
    owner: String,
}

/// The purse of a version with an index and a commit log.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "purse", id = 1, key = u64, durability = "sync", write_back = true)]
#[record(unique(by_coins: coins))]
struct Ranked {
    #[prost(uint64, tag = "1")]
    coins: u64,
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "receipt", id = 77, key = (u64, u64), durability = "grouped")]
struct Receipt {}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn index_and_map_work_on_every_server() {
    for kind in Kind::selected() {
        let server = Server::start(kind).unwrap();
        let url = server.create("game").unwrap();
        let db = Db::embedded(settings("game-1"), backend(&url).await, Epoch(1)).unwrap();
        let wallets: Table<u64, Wallet> = db.table().unwrap();
        let wallet = |key| Wallet { coins: 1_000 - key, ..Wallet::default() };
        db.run(|tx| (0..100).try_for_each(|key| wallets.put(tx, &key, wallet(key)))).await.unwrap();
        db.stop().await;
        let db = Db::embedded(settings("game-1"), backend(&url).await, Epoch(2)).unwrap();
        let ranked: Table<u64, Ranked> = db.table().unwrap();
        let receipts = db.ordered_map::<u64, u64, Receipt>().unwrap();
        Poll::every_ms(20).until("the index is built", async || db.jobs()[0].state == JobState::Done).await;
        db.run(|tx| ranked.put(tx, &99, Ranked { coins: 2_000 })).await.unwrap();
        let taken = db.run(|tx| ranked.put(tx, &98, Ranked { coins: 2_000 })).await;
        assert!(matches!(taken, Err(Error::Duplicate { index: "by_coins", .. })), "{taken:?}");
        let richest = ranked.query(Ranked::BY_COINS).reverse().page(3).await.unwrap();
        assert_eq!(richest.records.iter().map(|(key, _)| *key).collect::<Vec<_>>(), [99, 0, 1]);
        db.run(|tx| (0..200).try_for_each(|number| receipts.insert(tx, &7, &number, Receipt {}).map(drop)))
            .await
            .unwrap();
        db.stop().await;
        let db = Db::embedded(settings("game-1"), backend(&url).await, Epoch(3)).unwrap();
        let receipts = db.ordered_map::<u64, u64, Receipt>().unwrap();
        assert_eq!(db.run(|tx| receipts.page(tx, &7, None, 999)).await.unwrap().entries.len(), 200);
        db.stop().await;
    }
}

/// Reuses the purse's first tag with another type.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "purse", id = 1, key = u64, durability = "sync")]
struct Wrong {
    #[prost(string, tag = "1")]
    coins: String,
}

/// Providers in two versions come and go over one database, one of them in the middle of its registration; both change the same
/// records and lose nothing of each other's.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_versions_share_a_database() {
    for kind in Kind::selected() {
        let server = Server::start(kind).unwrap();
        let url = server.create("game").unwrap();
        let clock = node::Clock::start();
        let global_cache = Embedded::new(Epoch(1), Box::new(move || clock.now()));
        let beside =
            async |name| Db::beside(settings(name), backend(&url).await, &global_cache, Epoch(1)).unwrap();
        let (old, new) = (beside("old-1").await, beside("new-1").await);
        let purses: Table<u64, Purse> = old.table().unwrap();
        {
            // Dropped at an unknown point of its registration.
            let dying = beside("new-2").await;
            let _wallets: Table<u64, Wallet> = dying.table().unwrap();
        }
        let wallets: Table<u64, Wallet> = new.table().unwrap();
        for round in 1..=10_u64 {
            let named = new.run(|tx| {
                let wallet = wallets.get_or_default(tx, &1)?;
                assert_eq!(
                    wallet.owner,
                    if round == 1 { String::new() } else { format!("owner-{}", round - 1) }
                );
                (wallet.coins, wallet.owner) = (wallet.coins + 1, format!("owner-{round}"));
                Ok::<_, Error>(())
            });
            named.await.unwrap();
            let earned = old.run(|tx| {
                purses.get_or_default(tx, &1)?.coins += 10;
                Ok::<_, Error>(())
            });
            earned.await.unwrap();
        }
        let wallet = new.run(|tx| wallets.get(tx, &1)).await.unwrap().unwrap();
        assert_eq!((wallet.coins, wallet.owner.as_str()), (110, "owner-10"));
        let wrong = beside("wrong-1").await;
        let _wrongs: Table<u64, Wrong> = wrong.table().unwrap();
        let refused = wrong.registered().await.unwrap_err().to_string();
        for word in ["purse", "coins", "tag 1", "use a new tag"] {
            assert!(refused.contains(word), "{word}: {refused}");
        }
        for db in [old, new, wrong] {
            db.stop().await;
        }
    }
}

/// A delayed removal happens after a restart and not early, and distant ones stay pending.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn removals_wait_over_restarts() {
    const SOON: Duration = Duration::from_millis(1_500);
    const MONTH: Duration = Duration::from_secs(30 * 24 * 3_600);
    for kind in Kind::selected() {
        let server = Server::start(kind).unwrap();
        let url = server.create("game").unwrap();
        let open = async |epoch| Db::embedded(settings("game-1"), backend(&url).await, Epoch(epoch)).unwrap();
        let db = open(1).await;
        let purses: Table<u64, Purse> = db.table().unwrap();
        let asked = Instant::now();
        let put = db.run(|tx| {
            for (key, delay) in [(1, SOON), (2, MONTH), (3, SOON)] {
                purses.put(tx, &key, Purse { coins: key })?;
                purses.remove_later(tx, &key, delay)?;
            }
            purses.cancel_removal(tx, &3)
        });
        put.await.unwrap();
        db.stop().await;
        let db = open(2).await;
        let purses: Table<u64, Purse> = db.table().unwrap();
        let there = async || {
            let all = db.run(|tx| {
                [1, 2, 3].iter().map(|key| purses.contains(tx, key)).collect::<Result<Vec<_>, _>>()
            });
            all.await.unwrap()
        };
        while there().await[0] {
            assert!(asked.elapsed() < PATIENCE, "it is never removed");
            // Sleep: removals can only be polled for.
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        assert!(asked.elapsed() >= SOON, "it is removed early, after {:?}", asked.elapsed());
        assert_eq!(there().await, [false, true, true]);
        db.stop().await;
    }
}

#[derive(Clone, PartialEq, prost::Message)]
struct Pay {
    #[prost(uint64, tag = "1")]
    to: u64,
    #[prost(uint64, tag = "2")]
    coins: u64,
}

/// Entries committed by a sender that dies are delivered exactly once by its successor.
///
/// Holds: M-23.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn outbox_delivers_once_after_sender_dies() {
    for kind in Kind::selected() {
        let server = Server::start(kind).unwrap();
        let url = server.create("game").unwrap();
        let delivered = Arc::new(AtomicUsize::new(0));
        let mut sent = BTreeMap::<u64, u64>::new();
        for epoch in 1..=4 {
            let game = Game::open(&url, epoch).await;
            let (purses, counted) = (game.purses.clone(), delivered.clone());
            let pays = game.db.outbox("pays", move |tx, _, pay: &Pay| {
                // The first instance delivers nothing.
                if epoch == 1 {
                    return Err(Error::Stopping);
                }
                purses.get_or_default(tx, &pay.to)?.coins += pay.coins;
                let counted = counted.clone();
                tx.on_commit(move || {
                    counted.fetch_add(1, Ordering::SeqCst);
                });
                Ok(())
            });
            let pays = pays.unwrap();
            for number in 0..10 {
                let (to, coins) = (number % 3, epoch * 100 + number);
                game.db.run(|tx| pays.send(tx, Pay { to, coins })).await.unwrap();
                *sent.entry(to).or_default() += coins;
            }
            if epoch < 4 {
                // Dropped without a stop, like a crash.
                continue;
            }
            let until = Instant::now() + PATIENCE;
            let mut purses = BTreeMap::new();
            while purses != sent {
                assert!(Instant::now() < until, "{purses:?} of {sent:?}");
                for to in 0..3 {
                    purses.insert(to, game.coins(to).await.0);
                }
                assert!(purses.iter().all(|(to, coins)| coins <= &sent[to]), "{purses:?} of {sent:?}");
                // Sleep: completion can only be polled for.
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
            game.db.stop().await;
        }
        assert!(delivered.load(Ordering::SeqCst) >= 40);
    }
}
