//! Replaying the history reproduces the tables, for any writers and any row order.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use base::{Epoch, NodeId};
use servers::paused;
use store::StoreId;
use tables::global_cache_client::embedded::Embedded;
use tables::history::{By, Replay, Row, RowKey};
use tables::{Backend, Db, Error, Key, Local, Record, Settings, Table, Tx};

/// A table with a history.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "ledger", id = 1, key = u64, durability = "sync", history = true)]
struct Ledger {
    #[prost(uint64, tag = "1")]
    coins: u64,
    #[prost(bytes = "vec", tag = "2")]
    seal: Vec<u8>,
}

/// Has no history.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "visits", id = 2, key = u64, durability = "grouped")]
struct Visits {
    #[prost(uint64, tag = "1")]
    count: u64,
}

#[derive(Clone)]
struct Provider {
    db: Db,
    ledgers: Table<u64, Ledger>,
    visits: Table<u64, Visits>,
}

/// Several providers on one storage and one global cache.
fn providers(backend: &Arc<dyn Backend>, count: usize) -> Vec<Provider> {
    let clock = node::Clock::start();
    let global_cache = Embedded::new(Epoch(1), Box::new(move || clock.now()));
    let provider = |number| {
        let settings = Settings::new(NodeId::new(&format!("game-{number}")).unwrap());
        let db = Db::beside(settings, backend.clone(), &global_cache, Epoch(1)).unwrap();
        let (ledgers, visits) = (db.table().unwrap(), db.table().unwrap());
        Provider { db, ledgers, visits }
    };
    (0..count).map(provider).collect()
}

async fn all<V: Record>(backend: &dyn Backend) -> BTreeMap<V::Key, V> {
    let found = backend.scan(V::ID, Bound::Unbounded, 1_000_000).await.unwrap();
    let read = |(key, stored): (bytes::Bytes, tables::backend::Stored)| {
        (V::Key::decode(&mut &key[..]).unwrap(), V::decode(stored.value).unwrap())
    };
    found.into_iter().map(read).collect()
}

/// Replays all rows in a seeded order and compares the result with the tables.
async fn check(backend: &dyn Backend, seed: u64) -> BTreeMap<RowKey, Row> {
    let rows = all::<Row>(backend).await;
    let mut order: Vec<_> = rows.iter().enumerate().collect();
    order.sort_by_key(|(at, _)| base::hash::mix(*at as u64 ^ seed));
    let mut replay = Replay::default();
    for (at, (key, row)) in order {
        replay.add(key, row.clone());
        if at % 3 == 0 {
            replay.add(key, row.clone());
        }
    }
    let replayed = replay.records().map(|(table, key, value)| {
        assert_eq!(table, Ledger::ID);
        (u64::decode(&mut &key[..]).unwrap(), Ledger::decode_of(value))
    });
    assert_eq!(replayed.collect::<BTreeMap<_, _>>(), all::<Ledger>(backend).await, "seed {seed}");
    rows
}

impl Ledger {
    fn decode_of(bytes: &[u8]) -> Self {
        prost::Message::decode(bytes).unwrap()
    }
}

fn act(provider: &Provider, tx: &mut Tx, number: u64) -> Result<(), Error> {
    let (one, other) = (number % 7, number / 7 % 7);
    match number % 5 {
        0 => drop(provider.ledgers.remove(tx, &one)?),
        1 => provider.ledgers.put(tx, &one, Ledger { coins: number, seal: vec![7; 100] })?,
        _ => {
            provider.ledgers.get_or_default(tx, &one)?.coins += 1;
            provider.ledgers.get_or_default(tx, &other)?.coins += 2;
        }
    }
    provider.visits.get_or_default(tx, &one)?.count += 1;
    tx.on_behalf_of(|| By { account: format!("player-{one}"), handler: "Bank.act".to_owned() });
    Ok(())
}

/// After many hand-overs between providers, removals and records that come back.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replay_matches_the_tables() {
    let backend: Arc<dyn Backend> = Arc::new(Local::memory(StoreId(1)).unwrap());
    let all = providers(&backend, 3);
    let mut acting = tokio::task::JoinSet::new();
    for (which, provider) in all.iter().cloned().enumerate() {
        acting.spawn(async move {
            let mut done = 0;
            for number in 0..300 {
                let mixed = base::hash::mix(number * 3 + which as u64);
                let acted = provider.db.run(|tx| act(&provider, tx, mixed)).await;
                done += u64::from(acted.is_ok());
            }
            done
        });
    }
    let done: u64 = acting.join_all().await.into_iter().sum();
    for provider in &all {
        provider.db.stop().await;
    }
    let mut written = 0;
    for seed in 0..4 {
        let rows = check(&*backend, seed).await;
        written = rows.len() as u64;
        assert!(rows.values().all(|row| row.handler == "Bank.act" && row.account.starts_with("player-")));
    }
    // Removing a missing record writes no row.
    assert!(written > done / 2 && written <= done, "{written} rows of {done} transactions");
}

/// Aborted transactions and those that change no history table write no row and do not compute the actor.
#[test]
fn no_change_writes_no_row() {
    paused(async {
        let backend: Arc<dyn Backend> = Arc::new(Local::memory(StoreId(1)).unwrap());
        let provider = providers(&backend, 1).remove(0);
        let Provider { db, ledgers, visits } = &provider;
        let visited = db.run(|tx| {
            visits.get_or_default(tx, &1)?.count += 1;
            ledgers.get(tx, &1)?;
            tx.on_behalf_of(|| panic!("the actor must not be computed"));
            Ok::<_, Error>(())
        });
        visited.await.unwrap();
        let failed = db.run(|tx| {
            ledgers.get_or_default(tx, &1)?.coins += 1;
            Err::<(), Error>(Error::Stopping)
        });
        failed.await.unwrap_err();
        db.stop().await;
        assert!(all::<Row>(&*backend).await.is_empty());
    });
}

/// More than one row can hold is several, under one number.
#[test]
fn a_large_transaction_is_a_row_in_parts() {
    paused(async {
        let backend: Arc<dyn Backend> = Arc::new(Local::memory(StoreId(1)).unwrap());
        let provider = providers(&backend, 1).remove(0);
        let large = tables::backend::RECORD_BYTES_MAX - 10;
        let written = provider.db.run(|tx| {
            for key in 0..3 {
                provider.ledgers.put(tx, &key, Ledger { coins: 0, seal: vec![1; large] })?;
            }
            Ok::<_, Error>(())
        });
        written.await.unwrap();
        provider.db.stop().await;
        let rows = check(&*backend, 0).await;
        let parts: Vec<_> = rows.keys().map(|(.., part)| *part).collect();
        let number = parts[0].0;
        assert_eq!(parts, [(number, 0), (number, 1), (number, 2)]);
    });
}

/// The ledger of a later version.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "ledger", id = 1, key = u64, durability = "sync", history = true)]
struct Named {
    #[prost(uint64, tag = "1")]
    coins: u64,
    #[prost(bytes = "vec", tag = "2")]
    seal: Vec<u8>,
    #[prost(string, tag = "3")]
    owner: String,
}

/// Rows of an earlier version include the preserved unknown fields, as the table does.
#[test]
fn rows_include_unknown_fields() {
    paused(async {
        let backend: Arc<dyn Backend> = Arc::new(Local::memory(StoreId(1)).unwrap());
        let clock = node::Clock::start();
        let global_cache = Embedded::new(Epoch(1), Box::new(move || clock.now()));
        let beside = |name: &str| {
            let settings = Settings::new(NodeId::new(name).unwrap());
            Db::beside(settings, backend.clone(), &global_cache, Epoch(1)).unwrap()
        };
        let (old, new) = (beside("old-1"), beside("new-1"));
        let (ledgers, named): (Table<u64, Ledger>, Table<u64, Named>) =
            (old.table().unwrap(), new.table().unwrap());
        let owner = "somebody".to_owned();
        new.run(|tx| named.put(tx, &1, Named { owner: owner.clone(), ..Named::default() })).await.unwrap();
        let earned = old.run(|tx| {
            ledgers.get_or_default(tx, &1)?.coins += 7;
            Ok::<_, Error>(())
        });
        earned.await.unwrap();
        old.stop().await;
        new.stop().await;
        let mut replay = Replay::default();
        for (key, row) in all::<Row>(&*backend).await {
            replay.add(&key, row);
        }
        let (_, _, replayed) = replay.records().next().unwrap();
        let there = backend.load(Ledger::ID, &1u64.to_be_bytes()).await.unwrap().unwrap();
        assert_eq!(replayed, &there.value);
        let replayed: Named = prost::Message::decode(replayed.clone()).unwrap();
        assert_eq!(replayed, Named { coins: 7, seal: Vec::new(), owner });
    });
}
