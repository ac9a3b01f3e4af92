//! Rewards delivered any number of times, in any order, are applied once.

use base::NodeId;
use parking_lot::Mutex;
use proptest::prelude::*;
use tables::{Db, EntryId, Error, Record, Table, Tx};

use crate::outboxes::{charges, coins, pair, send, until_none_is_left};
use crate::world::{Purse, backend};

/// Marks a reward as claimed.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "claim", id = 9, key = u64, durability = "outbox")]
struct Claim {
    #[prost(int64, tag = "1")]
    coins: i64,
}

/// Deliveries of each reward: of which, and by which of the two providers.
fn deliveries() -> impl Strategy<Value = (Vec<i64>, Vec<(usize, bool)>)> {
    let times = prop_oneof![Just(1), Just(2), Just(100)];
    prop::collection::vec((1..50i64, times), 1..4)
        .prop_flat_map(|rewards| {
            let coins: Vec<i64> = rewards.iter().map(|(coins, _)| *coins).collect();
            let times = rewards.iter().enumerate();
            let all: Vec<usize> = times.flat_map(|(at, (_, times))| vec![at; *times]).collect();
            let count = all.len();
            (Just(coins), Just(all).prop_shuffle(), prop::collection::vec(any::<bool>(), count))
        })
        .prop_map(|(coins, order, who)| (coins, order.into_iter().zip(who).collect()))
}

/// A reward that comes from another service, once or a hundred times: the claim and the coins are one transaction.
async fn claim(db: &Db, claims: &Table<u64, Claim>, purses: &Table<u64, Purse>, id: EntryId, coins: i64) {
    let claim = |tx: &mut Tx| {
        if claims.contains(tx, &id.0)? {
            return Ok(());
        }
        claims.put(tx, &id.0, Claim { coins })?;
        purses.get_or_default(tx, &2)?.coins += coins;
        Ok::<_, Error>(())
    };
    db.run(claim).await.unwrap();
}

async fn rewards_come((coins_of, order): (Vec<i64>, Vec<(usize, bool)>)) {
    let storage = backend();
    let (one, other) = pair(&storage);
    let ((purses, ours), (their_purses, theirs)) = (charges(&one), charges(&other));
    let claims = (one.table::<u64, Claim>().unwrap(), other.table::<u64, Claim>().unwrap());
    let mut sent = Vec::new();
    for coins in &coins_of {
        sent.push(send(&one, &ours, 1, *coins).await);
    }
    let sender = NodeId::new("game-1").unwrap();
    let failures = Mutex::new(Vec::new());
    let deliver = async |(at, by_other): (usize, bool)| {
        let (outbox, db, claims, purses) = match by_other {
            false => (&ours, &one, &claims.0, &purses),
            true => (&theirs, &other, &claims.1, &their_purses),
        };
        if let Err(error) = outbox.deliver(&sender, sent[at]).await {
            failures.lock().push(error);
        }
        claim(db, claims, purses, sent[at], coins_of[at]).await;
    };
    // A few at a time, so that they meet.
    for some in order.chunks(8) {
        futures_util::future::join_all(some.iter().map(|one| deliver(*one))).await;
    }
    until_none_is_left(&storage).await;
    let all: i64 = coins_of.iter().sum();
    assert_eq!((coins(&one, &purses, 1).await, coins(&other, &their_purses, 2).await), (all, all));
    assert_eq!(failures.into_inner(), Vec::<String>::new());
    one.stop().await;
    other.stop().await;
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, ..ProptestConfig::default() })]

    /// Holds: M-31.
    #[test]
    fn rewards_are_the_same_however_often_they_come(deliveries in deliveries()) {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
        runtime.block_on(rewards_come(deliveries));
    }
}
