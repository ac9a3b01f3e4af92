//! Which results wait for the storage: those of tables without a durability, refusals, and late `grouped` commits.

use std::sync::Arc;
use std::time::Duration;

use servers::paused;
use tables::{Db, Error, LeaderboardConfig, Record, Table, Tx};

use crate::faulty::Faulty;
use crate::world::{self, Purse, Seen, purse};

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "order", id = 10, key = u64)]
struct Order {}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "member", id = 11, key = u64, durability = "sync", unique(by_name: name))]
struct Member {
    #[prost(string, tag = "1")]
    name: String,
}

const ALREADY_PAID: Error = Error::Unfit { table: "order", what: "it is paid already" };

struct Shop {
    storage: Arc<Faulty>,
    db: Db,
    orders: Table<u64, Order>,
    members: Table<u64, Member>,
    purses: Table<u64, Purse>,
}

impl Shop {
    /// The order 0 and the member 0 are durable.
    async fn start() -> Self {
        let storage = Faulty::new(world::backend());
        let db = world::alone(&(storage.clone() as _), 1);
        let orders = db.table().unwrap();
        let members = db.table().unwrap();
        let purses = db.table().unwrap();
        let shop = Self { storage, db, orders, members, purses };

        shop.pay(0).await.unwrap();
        shop.join(0, "first").await.unwrap();
        shop
    }

    async fn pay(&self, order: u64) -> Result<(), Error> {
        let pay = |tx: &mut Tx| {
            if self.orders.contains(tx, &order)? {
                return Err(ALREADY_PAID);
            }
            self.orders.put(tx, &order, Order {})
        };
        self.db.run(pay).await
    }

    async fn join(&self, member: u64, name: &str) -> Result<(), Error> {
        self.db.run(|tx| self.members.put(tx, &member, Member { name: name.to_owned() })).await
    }

    async fn set_coins(&self, coins: i64) -> Result<(), Error> {
        self.db.run(|tx| self.purses.put(tx, &1, purse(coins))).await
    }
}

#[test]
fn table_and_leaderboard_are_sync_by_default() {
    paused(async {
        let shop = Shop::start().await;
        let board = shop.db.leaderboard::<u64>("laps", LeaderboardConfig::default()).unwrap();
        shop.db.run(|tx| board.score(tx, &1)).await.unwrap();

        shop.storage.set_broken(true);
        let (paid, scored) = tokio::join!(shop.pay(1), shop.db.run(|tx| board.update(tx, &1, 5)));
        assert_eq!(paid, Err(Error::Unknown));
        assert_eq!(scored, Err(Error::Unknown));
    });
}

#[test]
fn top_of_a_sync_board_waits_for_its_scores() {
    paused(async {
        let shop = Shop::start().await;
        let config = LeaderboardConfig { cache: Duration::ZERO, ..LeaderboardConfig::default() };
        let board = shop.db.leaderboard::<u64>("laps", config).unwrap();
        shop.db.run(|tx| board.update(tx, &1, 4)).await.unwrap();
        let best = async || board.top(1).await.map(|top| top.entries[0].score.points);
        assert_eq!(best().await, Ok(4));

        shop.storage.set_broken(true);
        assert_eq!(shop.db.run(|tx| board.update(tx, &1, 5)).await, Err(Error::Unknown));
        assert_eq!(best().await, Err(Error::Unknown));

        shop.storage.set_broken(false);
        assert_eq!(best().await, Ok(5));
    });
}

#[test]
fn refusal_waits_for_the_commit_that_it_has_read() {
    paused(async {
        let shop = Shop::start().await;
        shop.storage.set_broken(true);
        assert_eq!(shop.pay(1).await, Err(Error::Unknown));

        assert_eq!(shop.pay(1).await, Err(Error::Unknown));
        assert_eq!(shop.pay(0).await, Err(ALREADY_PAID));

        shop.storage.set_broken(false);
        assert_eq!(shop.pay(1).await, Err(ALREADY_PAID));
    });
}

#[test]
fn duplicate_waits_for_the_owner_of_the_value() {
    paused(async {
        let shop = Shop::start().await;
        shop.storage.set_broken(true);
        assert_eq!(shop.join(1, "ann").await, Err(Error::Unknown));

        let early = shop.join(2, "ann").await;
        assert!(matches!(early, Err(Error::Unknown | Error::Timeout(_))), "{early:?}");
        assert!(matches!(shop.join(2, "first").await, Err(Error::Duplicate { .. })));

        shop.storage.set_broken(false);
        assert!(matches!(shop.join(2, "ann").await, Err(Error::Duplicate { .. })));
    });
}

/// The results come before any flush is late, so only the member that they have read can delay them.
#[test]
fn weaker_write_waits_for_the_sync_commit_that_it_has_read() {
    paused(async {
        let shop = Shop::start().await;
        let visits: Table<u64, Seen> = shop.db.table().unwrap();
        shop.storage.set_broken(true);
        let _ = tokio::time::timeout(Duration::from_millis(100), shop.join(1, "ann")).await;

        let grouped = |tx: &mut Tx| shop.members.get(tx, &1).and_then(|_| shop.purses.put(tx, &1, purse(1)));
        let memory = |tx: &mut Tx| shop.members.get(tx, &1).and_then(|_| visits.put(tx, &1, Seen::default()));
        let results = tokio::join!(shop.db.run(grouped), shop.db.run(memory));
        assert_eq!(results, (Err(Error::Unknown), Err(Error::Unknown)));
    });
}

#[test]
fn grouped_commits_wait_once_the_flush_is_a_second_late() {
    paused(async {
        let shop = Shop::start().await;
        shop.storage.set_broken(true);
        for coins in 1..=4 {
            shop.set_coins(coins).await.unwrap();
            // Sleep: virtual time.
            tokio::time::sleep(Duration::from_millis(300)).await;
        }

        assert_eq!(shop.set_coins(5).await, Err(Error::Unknown));
        assert_eq!(shop.db.run(|tx| shop.purses.get(tx, &1)).await, Err(Error::Unknown));

        shop.storage.set_broken(false);
        shop.set_coins(6).await.unwrap();
        shop.storage.set_broken(true);
        shop.set_coins(7).await.unwrap();
    });
}
