//! Ordered maps and queues: isolation, cost, clearing, limits and schema evolution.

mod format;
mod model;
mod operator;

use std::ops::{Bound, Range};
use std::sync::Arc;

use servers::{Poll, paused};
use tables::collections::{ENTRY_BYTES_MAX, OrderedMap, Queue};
use tables::tx::End;
use tables::{Backend, Db, Error, Level, OpenError, Options, Record, Tx};

use crate::stops::Stops;
use crate::world::{Purse, alone, backend, pair};

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "item", id = 20, key = (String, u64), durability = "grouped")]
struct Item {
    #[prost(uint64, tag = "1")]
    count: u64,
    #[prost(string, tag = "2")]
    text: String,
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "line", id = 21, key = (u8, u64), durability = "grouped")]
struct Line {
    #[prost(string, tag = "1")]
    text: String,
}

/// `Item` in an earlier version of the game.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "item", id = 20, key = (String, u64), durability = "grouped")]
struct OldItem {
    #[prost(uint64, tag = "1")]
    count: u64,
}

type Items = OrderedMap<String, u64, Item>;
type Lines = Queue<u8, Line>;

fn ann() -> String {
    "ann".to_owned()
}

fn item(count: u64) -> Item {
    Item { count, text: String::new() }
}

fn line(text: impl ToString) -> Line {
    Line { text: text.to_string() }
}

/// Each page that is not cached costs an attempt, so a large transaction is slow on a busy machine.
fn patient() -> Options {
    Options { timeout: base::Span::secs(120), ..Options::default() }
}

/// Inserts the keys `2 * n` with the count `n`.
async fn fill(db: &Db, owner: &str, numbers: Range<u64>) -> Items {
    let items: Items = db.ordered_map().unwrap();
    let owner = owner.to_owned();
    for first in numbers.clone().step_by(1_000) {
        let part = first..numbers.end.min(first + 1_000);
        let insert = |tx: &mut Tx| {
            part.clone().try_for_each(|n| items.insert(tx, &owner, &(2 * n), item(n)).map(drop))
        };
        db.run_with(patient(), insert).await.unwrap();
    }
    items
}

async fn stored_pages<V: Record>(storage: &Arc<dyn Backend>) -> usize {
    storage.scan(V::ID, Bound::Unbounded, 10_000).await.unwrap().len()
}

async fn until_pages<V: Record>(storage: &Arc<dyn Backend>, count: usize) {
    let is_reached = async || (stored_pages::<V>(storage).await == count).then_some(());
    Poll::every_ms(5).until("the cleared pages are freed", is_reached).await;
}

/// A transaction finds a range empty. Before it commits, another one inserts a key. Returns whether it commits.
async fn commits_after_insert(entries: u64, key: u64, is_remote: bool) -> bool {
    let (a, b) = pair(&backend());
    let items = fill(&a, "ann", 0..entries).await;
    let purses = a.table::<u64, Purse>().unwrap();
    let decide = |tx: &mut Tx| {
        let found = items.range(tx, &ann(), 127..128, 10)?;
        purses.get_or_default(tx, &1)?.coins = found.entries.len() as i64;
        Ok::<_, Error>(())
    };
    a.run(decide).await.unwrap();
    let mut attempt = a.attempt(Options::default());
    let mut tx = attempt.begin();
    decide(&mut tx).unwrap();
    let writer = if is_remote { &b } else { &a };
    let theirs: Items = writer.ordered_map().unwrap();
    writer.run(|tx| theirs.insert(tx, &ann(), &key, item(1))).await.unwrap();
    matches!(attempt.end(tx, true).await, Some(End::Over(_)))
}

/// The range lies in an absent map, in a single page, and at the end of a full leaf.
#[test]
fn range_read_admits_no_phantom() {
    paused(async {
        for entries in [0, 10, 500] {
            assert!(!commits_after_insert(entries, 127, false).await, "{entries} entries");
            assert!(!commits_after_insert(entries, 127, true).await, "{entries} entries");
        }
    });
}

#[test]
fn insert_into_another_leaf_does_not_conflict() {
    paused(async {
        assert!(commits_after_insert(500, 999, false).await);
        assert!(commits_after_insert(500, 999, true).await);
    });
}

/// Each transaction adds a member only if a range read counts fewer than the limit, while pages split.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn limit_holds_under_concurrent_inserts() {
    const MEMBERS_MAX: usize = 150;
    let (a, b) = pair(&backend());
    let joining = (0..6_u64).map(|task| {
        let db = if task % 2 == 0 { a.clone() } else { b.clone() };
        tokio::spawn(async move {
            let items: Items = db.ordered_map().unwrap();
            for n in 0..40 {
                let join = db.run_with(patient(), |tx| {
                    if items.page(tx, &ann(), None, 1_000)?.entries.len() < MEMBERS_MAX {
                        items.insert(tx, &ann(), &base::hash::mix(task * 100 + n), item(n))?;
                    }
                    Ok::<_, Error>(())
                });
                join.await.unwrap();
            }
        })
    });
    for task in joining.collect::<Vec<_>>() {
        task.await.unwrap();
    }
    let items: Items = a.ordered_map().unwrap();
    assert_eq!(a.run(|tx| items.len(tx, &ann())).await, Ok(MEMBERS_MAX as u64));
}

/// On a cold provider, each operation on 10,000 entries loads a few of the 160 pages.
#[test]
fn operations_load_few_pages() {
    paused(async {
        let (a, b) = pair(&backend());
        fill(&a, "ann", 0..10_000).await;
        let items: Items = b.ordered_map().unwrap();
        let loads = async |operation: &(dyn Fn(&mut Tx) -> Result<(), Error> + Sync)| {
            let before = b.status().loads;
            b.run(operation).await.unwrap();
            b.status().loads - before
        };
        assert!(loads(&|tx| items.get(tx, &ann(), &5_000).map(drop)).await <= 4);
        assert!(loads(&|tx| items.len(tx, &ann()).map(drop)).await <= 1);
        assert!(loads(&|tx| items.page_rev(tx, &ann(), Some(&19_000), 50).map(drop)).await <= 4);
        assert!(loads(&|tx| items.insert(tx, &ann(), &9_001, item(1)).map(drop)).await <= 8);
        assert!(loads(&|tx| items.remove(tx, &ann(), &12_000).map(drop)).await <= 4);
    });
}

#[test]
fn removals_merge_pages_down_to_one() {
    paused(async {
        let storage = backend();
        let db = alone(&storage, 1);
        let items = fill(&db, "ann", 0..2_000).await;
        let remove = |tx: &mut Tx| {
            (0..2_000).filter(|n| n % 100 > 0).try_for_each(|n| items.remove(tx, &ann(), &(2 * n)).map(drop))
        };
        db.run(remove).await.unwrap();
        db.stop().await;
        assert_eq!(stored_pages::<Item>(&storage).await, 1);
    });
}

/// The provider crashes at one of its storage calls. The next one finds all entries or none, and in the second
/// case frees every page of the old tree, but not the entry that was inserted after the clear.
#[test]
fn clear_is_atomic_and_frees_pages_after_a_crash() {
    paused(async {
        let mut outcomes = Vec::new();
        for call in [6, 16, 40, 80] {
            let storage = backend();
            let first = alone(&storage, 1);
            fill(&first, "ann", 0..5_000).await;
            first.stop().await;
            let stops = Stops::new(&storage, call, true);
            let crashing = alone(&(stops.clone() as Arc<dyn Backend>), 2);
            let items: Items = crashing.ordered_map().unwrap();
            let clearing = async {
                let clear = |tx: &mut Tx| {
                    items.clear(tx, &ann()).and_then(|()| items.insert(tx, &ann(), &1, item(1)))
                };
                crashing.run(clear).await.unwrap();
                std::future::pending().await
            };
            tokio::select! {
                biased;
                () = stops.stopped() => {}
                () = clearing => {}
            }
            drop(crashing);
            assert!(stored_pages::<Item>(&storage).await > 1, "the crash at call {call} came too late");
            let db = alone(&storage, 3);
            let items: Items = db.ordered_map().unwrap();
            let len = db.run(|tx| items.len(tx, &ann())).await.unwrap();
            if len == 1 {
                until_pages::<Item>(&storage, 1).await;
                assert_eq!(db.run(|tx| items.last(tx, &ann())).await, Ok(Some((1, item(1)))));
            }
            outcomes.push(len);
        }
        outcomes.dedup();
        assert_eq!(outcomes, [5_000, 1]);
    });
}

/// The older version changes one entry, replaces another and splits their page.
#[test]
fn entries_keep_unknown_fields() {
    paused(async {
        let (new, old) = pair(&backend());
        let items: Items = new.ordered_map().unwrap();
        let named = |count| Item { count, text: "new".to_owned() };
        new.run(|tx| (0..60).try_for_each(|key| items.insert(tx, &ann(), &key, named(0)).map(drop)))
            .await
            .unwrap();
        let old_items: OrderedMap<String, u64, OldItem> = old.ordered_map().unwrap();
        let change = old.run(|tx| {
            old_items.update(tx, &ann(), &1, |item| item.count = 5)?;
            (59..200).try_for_each(|key| old_items.insert(tx, &ann(), &key, OldItem { count: 6 }).map(drop))
        });
        change.await.unwrap();
        for (key, expected) in [(1, named(5)), (58, named(0)), (59, named(6)), (60, item(6))] {
            assert_eq!(new.run(|tx| items.get(tx, &ann(), &key)).await, Ok(Some(expected)));
        }
    });
}

#[test]
fn incompatible_declarations_are_refused() {
    paused(async {
        #[derive(Clone, PartialEq, prost::Message, Record)]
        #[record(crate = "tables", table = "item", id = 20, key = (String, u64), durability = "grouped")]
        struct Retyped {
            #[prost(string, tag = "1")]
            count: String,
        }
        let storage = backend();
        let db = alone(&storage, 1);
        fill(&db, "ann", 0..1).await;
        assert!(matches!(db.table::<_, Item>(), Err(OpenError::Table { .. })));
        assert!(matches!(db.queue::<_, Item>(), Err(OpenError::Table { .. })));
        let refusal = async |open: fn(&Db) -> Result<(), OpenError>| {
            let db = alone(&storage, 2);
            open(&db).unwrap();
            db.registered().await.unwrap_err().to_string()
        };
        assert!(refusal(|db| db.ordered_map::<_, _, Retyped>().map(drop)).await.contains("field `count`"));
        assert!(refusal(|db| db.table::<_, Item>().map(drop)).await.contains("from `map of u64 per text`"));
        assert!(refusal(|db| db.queue::<_, Item>().map(drop)).await.contains("to `queue per text`"));
    });
}

#[test]
fn limits_have_errors_that_name_them() {
    paused(async {
        let db = alone(&backend(), 1);
        let items = fill(&db, "ann", 0..1).await;
        let failure = async |level, operation: &(dyn Fn(&mut Tx) -> Result<(), Error> + Sync)| {
            db.run_with(Options { level, ..Options::default() }, operation).await.unwrap_err().to_string()
        };
        let large = Item { count: 0, text: "x".repeat(ENTRY_BYTES_MAX) };
        let level = Level::Serializable;
        assert!(
            failure(level, &|tx| items.insert(tx, &ann(), &1, large.clone()).map(drop))
                .await
                .contains("256 KiB")
        );
        assert!(failure(level, &|tx| items.len(tx, &"x".repeat(1_020)).map(drop)).await.contains("1,024"));
        assert!(failure(level, &|tx| items.page(tx, &ann(), None, 1_001).map(drop)).await.contains("1,000"));
        assert!(failure(Level::Snapshot, &|tx| items.clear(tx, &ann())).await.contains("read-only"));
        assert!(
            failure(Level::ReadCommitted, &|tx| items.len(tx, &ann()).map(drop)).await.contains("isolation")
        );
    });
}

/// The entries have nearly the maximum size and arrive out of order.
#[test]
fn range_of_large_entries_ends_early() {
    paused(async {
        let db = alone(&backend(), 1);
        let items: Items = db.ordered_map().unwrap();
        let large = Item { count: 0, text: "x".repeat(ENTRY_BYTES_MAX - 4) };
        for n in 0..20 {
            db.run(|tx| items.insert(tx, &ann(), &(n * 7 % 20), large.clone())).await.unwrap();
        }
        let page = db.run(|tx| items.page(tx, &ann(), None, 100)).await.unwrap();
        assert_eq!((page.entries.len(), page.next), (16, Some(15)));
    });
}
