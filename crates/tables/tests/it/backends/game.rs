//! A game database on a server, and a continuous write workload.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use base::{Epoch, NodeId, Span};
use servers::Poll;
use tables::backend::{Database, DatabaseSettings};
use tables::{Db, Error, Options, Record, Settings, Status, Table};
use tokio::task::JoinHandle;

/// Upper bound for any wait, even on a busy machine.
pub const PATIENCE: Duration = Duration::from_secs(60);

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "purse", id = 1, key = u64, durability = "sync")]
pub struct Purse {
    #[prost(uint64, tag = "1")]
    pub coins: u64,
}

/// Mirrors the purse, and is written in the same transaction.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "book", id = 2, key = u64, durability = "sync")]
pub struct Book {
    #[prost(uint64, tag = "1")]
    pub coins: u64,
    #[prost(bytes = "vec", tag = "2")]
    pub notes: Vec<u8>,
}

#[derive(Clone)]
pub struct Game {
    pub db: Db,
    pub purses: Table<u64, Purse>,
    books: Table<u64, Book>,
}

impl Game {
    pub async fn open(url: &str, epoch: u64) -> Self {
        let settings =
            DatabaseSettings { timeout: Duration::from_millis(1_000), ..DatabaseSettings::new(url) };
        let backend = Arc::new(Database::open(&settings).await.unwrap());
        let db = Db::embedded(Settings::new(NodeId::new("game-1").unwrap()), backend, Epoch(epoch)).unwrap();
        let (purses, books) = (db.table().unwrap(), db.table().unwrap());
        Self { db, purses, books }
    }

    /// One more coin, in both.
    pub async fn earn(&self, key: u64, notes: usize) -> Result<u64, Error> {
        let options = Options { timeout: Span::secs(60), ..Options::default() };
        let earned = self.db.run_with(options, |tx| {
            let purse = self.purses.get_or_default(tx, &key)?;
            purse.coins += 1;
            let coins = purse.coins;
            let book = self.books.get_or_default(tx, &key)?;
            (book.coins, book.notes) = (coins, vec![coins as u8; notes]);
            Ok(coins)
        });
        earned.await
    }

    pub async fn coins(&self, key: u64) -> (u64, u64) {
        let read = self.db.run(|tx| {
            let purse = self.purses.get(tx, &key)?.map_or(0, |purse| purse.coins);
            Ok::<_, Error>((purse, self.books.get(tx, &key)?.map_or(0, |book| book.coins)))
        });
        read.await.unwrap()
    }

    /// Waits until the status satisfies `is`.
    pub async fn until(&self, what: &str, is: impl Fn(&Status) -> bool) -> Status {
        let check = async || {
            let status = self.db.status();
            if is(&status) { Ok(status) } else { Err(format!("{status:?}")) }
        };
        Poll::every_ms(10).until(what, check).await
    }
}

const KEYS: u64 = 4;

/// Earns coins on a few keys until it is stopped.
pub struct Earning {
    earners: Vec<JoinHandle<(u64, u64)>>,
    acknowledged: Arc<AtomicU64>,
    end: Arc<AtomicBool>,
}

impl Earning {
    /// Begins when each key has its first one and is in memory.
    pub async fn start(game: &Game, notes: usize) -> Self {
        for key in 0..KEYS {
            game.earn(key, 0).await.unwrap();
        }
        let (acknowledged, end) = (Arc::new(AtomicU64::new(0)), Arc::new(AtomicBool::new(false)));
        let earner = |key: u64| {
            let (game, acknowledged, end) = (game.clone(), acknowledged.clone(), end.clone());
            tokio::spawn(async move {
                let (mut tried, mut sure) = (1, 1);
                while !end.load(Ordering::SeqCst) {
                    tried += 1;
                    if game.earn(key, notes).await.is_ok() {
                        sure += 1;
                        acknowledged.fetch_add(1, Ordering::SeqCst);
                    }
                }
                (sure, tried)
            })
        };
        let earners = (0..KEYS).map(earner).collect();
        Self { earners, acknowledged, end }
    }

    /// Waits until so many more are acknowledged.
    pub async fn more(&self, count: u64) {
        let wanted = self.acknowledged.load(Ordering::SeqCst) + count;
        let is_reached = async || self.acknowledged.load(Ordering::SeqCst) >= wanted;
        Poll::every_ms(2).until("more commits are acknowledged", is_reached).await;
    }

    /// Stops, and returns the acknowledged and attempted counts of each key.
    pub async fn end(self) -> Vec<(u64, u64)> {
        self.end.store(true, Ordering::SeqCst);
        let mut all = Vec::new();
        for earner in self.earners {
            all.push(tokio::time::timeout(PATIENCE, earner).await.unwrap().unwrap());
        }
        all
    }
}

/// Reopens the database and checks that acknowledged writes survived, both tables agree, and nothing was
/// applied twice.
pub async fn check(url: &str, counts: &[(u64, u64)]) {
    let game = Game::open(url, 99).await;
    for (key, (sure, tried)) in (0..).zip(counts) {
        let (purse, book) = game.coins(key).await;
        assert_eq!(purse, book, "key {key}: a transaction was partly written");
        assert!(purse >= *sure && purse <= *tried, "key {key}: {purse}, {sure} of {tried} acknowledged");
    }
    game.db.stop().await;
}
