//! Range scans.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use servers::paused;
use tables::backend::BackendError;
use tables::{Backend, Db, Error, Record, Table};

use crate::faulty::Faulty;
use crate::world::{Purse, Seen, alone, backend, pair, purse};

const NONE: [u64; 0] = [];

/// A record with a tuple key.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "letter", id = 4, key = (String, u64), durability = "grouped")]
struct Letter {
    #[prost(bytes = "vec", tag = "1")]
    text: Vec<u8>,
}

async fn put(db: &Db, purses: &Table<u64, Purse>, keys: impl IntoIterator<Item = u64>) {
    let keys: Vec<u64> = keys.into_iter().collect();
    db.run(|tx| keys.iter().try_for_each(|key| purses.put(tx, key, purse(*key as i64)))).await.unwrap();
}

fn keys(page: &[(u64, Arc<Purse>)]) -> Vec<u64> {
    page.iter().map(|(key, _)| *key).collect()
}

#[test]
fn count_includes_own_commits_and_stops_at_its_limit() {
    paused(async {
        let db = alone(&backend(), 1);
        let purses = db.table::<u64, Purse>().unwrap();
        put(&db, &purses, 0..700).await;

        for (keys, count_max, expected) in [(0..512, 1_000, 512), (100..900, 1_000, 600), (0..900, 300, 300)]
        {
            assert_eq!(purses.count_range(keys, count_max).await, Ok(expected));
        }
        assert!(matches!(purses.count_range(0..9, 0).await, Err(Error::Unfit { .. })));
    });
}

#[test]
fn own_commits_are_seen_in_the_order_of_the_keys() {
    paused(async {
        let db = alone(&backend(), 1);
        let purses = db.table::<u64, Purse>().unwrap();
        assert_eq!(purses.scan(.., 10).await.unwrap(), []);
        for round in 0..20 {
            put(&db, &purses, [300 + round, 5, 70_000, round]).await;
            let all = purses.scan(.., 100).await.unwrap();
            assert!(keys(&all).contains(&(300 + round)), "a fresh commit is missing");
            assert!(all.is_sorted_by_key(|(key, _)| *key));
            assert!(all.iter().all(|(key, purse)| purse.coins == *key as i64));
        }
        db.run(|tx| purses.remove(tx, &5)).await.unwrap();
        assert!(!keys(&purses.scan(.., 100).await.unwrap()).contains(&5));
        db.stop().await;
        assert_eq!(purses.scan(.., 1).await, Err(Error::Stopping));
    });
}

#[test]
fn scan_respects_its_bounds() {
    paused(async {
        let db = alone(&backend(), 1);
        let purses = db.table::<u64, Purse>().unwrap();
        put(&db, &purses, [1, 3, 5, 7, 9]).await;
        let scan =
            async |range: (Bound<u64>, Bound<u64>), count| keys(&purses.scan(range, count).await.unwrap());
        use Bound::{Excluded, Included, Unbounded};
        assert_eq!(scan((Included(3), Included(7)), 10).await, [3, 5, 7]);
        assert_eq!(scan((Excluded(3), Excluded(7)), 10).await, [5]);
        assert_eq!(scan((Included(2), Included(8)), 2).await, [3, 5]);
        assert_eq!(scan((Unbounded, Excluded(3)), 10).await, [1]);
        assert_eq!(scan((Excluded(9), Unbounded), 10).await, NONE);
        // Empty and reversed ones.
        assert_eq!(scan((Included(7), Excluded(7)), 10).await, NONE);
        assert_eq!(scan((Excluded(7), Excluded(7)), 10).await, NONE);
        assert_eq!(scan((Included(8), Included(2)), 10).await, NONE);
        assert_eq!(keys(&purses.scan(3..6, 10).await.unwrap()), [3, 5]);
    });
}

#[test]
fn invalid_scans_are_rejected() {
    paused(async {
        let db = alone(&backend(), 1);
        let (purses, seen) = (db.table::<u64, Purse>().unwrap(), db.table::<u64, Seen>().unwrap());
        assert!(matches!(purses.scan(.., 0).await, Err(Error::Unfit { table: "purse", .. })));
        assert!(matches!(purses.scan(.., 10_001).await, Err(Error::Unfit { .. })));
        assert!(matches!(seen.scan(.., 1).await, Err(Error::Unfit { table: "seen", .. })));
        let letters = db.table::<(String, u64), Letter>().unwrap();
        let long = ("x".repeat(2_000), 0);
        assert!(matches!(letters.scan(long.clone().., 1).await, Err(Error::Key { .. })));
        assert_eq!(letters.scan(..long, 1).await.unwrap(), []);
    });
}

/// Consecutive pages return each surviving record once, despite concurrent commits.
#[tokio::test(flavor = "multi_thread", worker_threads = 3)]
async fn pages_have_each_record_once_while_others_commit() {
    let (db, other) = pair(&backend());
    let (purses, theirs) = (db.table::<u64, Purse>().unwrap(), other.table::<u64, Purse>().unwrap());
    put(&db, &purses, (0..1_000).map(|key| key * 2)).await;
    let writing = tokio::spawn(async move {
        for round in 0..300 {
            // Every record that stays is changed, and others come and go.
            let (stays, goes) = (round * 6 % 2_000, round * 7 % 1_000 * 2 + 1);
            other
                .run(|tx| {
                    theirs.get_or_default(tx, &stays)?.changes += 1;
                    theirs.put(tx, &goes, purse(0))
                })
                .await
                .unwrap();
            other.run(|tx| theirs.remove(tx, &goes)).await.unwrap();
        }
    });
    for count in [7, 64, 100, 999, 5_000] {
        let (mut found, mut from) = (Vec::new(), Bound::Unbounded);
        loop {
            let page = purses.scan((from, Bound::Unbounded), count).await.unwrap();
            assert!(page.len() <= count);
            let Some((last, _)) = page.last() else { break };
            from = Bound::Excluded(*last);
            found.extend(keys(&page));
        }
        assert!(found.is_sorted_by(|a, b| a < b));
        let stayed: Vec<u64> = found.into_iter().filter(|key| key % 2 == 0).collect();
        assert_eq!(stayed, (0..1_000).map(|key| key * 2).collect::<Vec<_>>(), "pages of {count}");
    }
    writing.await.unwrap();
}

#[test]
fn prefix_scan_returns_matching_records() {
    paused(async {
        let db = alone(&backend(), 1);
        let letters = db.table::<(String, u64), Letter>().unwrap();
        let mut there = BTreeMap::new();
        for (name, number) in
            [("ann", 1), ("ann", 2), ("ann", u64::MAX), ("anna", 1), ("an\0", 4), ("bob", 0)]
        {
            let (key, text) = ((name.to_owned(), number), vec![number as u8]);
            db.run(|tx| letters.put(tx, &key, Letter { text: text.clone() })).await.unwrap();
            there.insert(key, text);
        }
        let numbers =
            |page: &[((String, u64), Arc<Letter>)]| page.iter().map(|(key, _)| key.1).collect::<Vec<_>>();
        let of = async |name: &str, after: Option<(&str, u64)>, count| {
            let after = after.map(|(name, number)| (name.to_owned(), number));
            numbers(&letters.scan_prefix(&(name.to_owned(),), after.as_ref(), count).await.unwrap())
        };
        assert_eq!(of("ann", None, 10).await, [1, 2, u64::MAX]);
        assert_eq!(of("ann", None, 2).await, [1, 2]);
        assert_eq!(of("ann", Some(("ann", 2)), 10).await, [u64::MAX]);
        assert_eq!(of("ann", Some(("a", 9)), 10).await, [1, 2, u64::MAX]);
        assert_eq!(of("ann", Some(("bob", 9)), 10).await, NONE);
        assert_eq!(of("an", None, 10).await, NONE);
        assert_eq!(of("an\0", None, 10).await, [4]);
        // An equivalent range gives the same result.
        let ann = |number| ("ann".to_owned(), number);
        assert_eq!(numbers(&letters.scan(ann(0)..=ann(u64::MAX), 10).await.unwrap()), [1, 2, u64::MAX]);
    });
}

/// A page ends before it is larger than memory should hold, and the next one goes on there.
#[test]
fn a_page_of_large_records_ends_early() {
    paused(async {
        let db = alone(&backend(), 1);
        let letters = db.table::<(String, u64), Letter>().unwrap();
        for number in 0..24 {
            let text = vec![7; 1_000_000];
            db.run(|tx| letters.put(tx, &(String::new(), number), Letter { text: text.clone() }))
                .await
                .unwrap();
        }
        let first = letters.scan(.., 10_000).await.unwrap();
        assert!((16..20).contains(&first.len()), "{}", first.len());
        let last = first.last().unwrap().0.clone();
        let rest = letters.scan((Bound::Excluded(last), Bound::Unbounded), 10_000).await.unwrap();
        assert_eq!(first.len() + rest.len(), 24);
    });
}

/// A read failure is an error, and a write outage leads to a timeout.
#[test]
fn a_storage_that_fails_is_an_error() {
    paused(async {
        let faulty = Faulty::new(backend());
        let over: Arc<dyn Backend> = faulty.clone();
        let db = alone(&over, 1);
        let purses = db.table::<u64, Purse>().unwrap();
        put(&db, &purses, [1]).await;
        assert_eq!(keys(&purses.scan(.., 10).await.unwrap()), [1]);
        faulty.unread.store(true, Ordering::SeqCst);
        assert!(matches!(purses.scan(.., 10).await, Err(Error::Storage(BackendError::Storage(_)))));
        faulty.unread.store(false, Ordering::SeqCst);
        faulty.set_broken(true);
        put(&db, &purses, [2]).await;
        assert!(matches!(purses.scan(.., 10).await, Err(Error::Timeout(_))));
        faulty.set_broken(false);
        assert_eq!(keys(&purses.scan(.., 10).await.unwrap()), [1, 2]);
    });
}

#[test]
fn reverse_scans_page_down() {
    paused(async {
        let db = alone(&backend(), 1);
        let purses = db.table::<u64, Purse>().unwrap();
        let letters = db.table::<(String, u64), Letter>().unwrap();
        put(&db, &purses, (0..200).chain([u64::MAX])).await;
        assert_eq!(keys(&purses.scan_reverse(.., 2).await.unwrap()), [u64::MAX, 199]);
        assert_eq!(
            keys(&purses.scan_reverse(3..150, 999).await.unwrap()),
            (3..150).rev().collect::<Vec<_>>()
        );
        assert_eq!(keys(&purses.scan_reverse(..=1, 9).await.unwrap()), [1, 0]);
        let all = [("al", 1), ("ann", 1), ("ann", 2), ("ann", u64::MAX), ("anna", 1)];
        db.run(|tx| {
            all.iter()
                .try_for_each(|(to, number)| letters.put(tx, &((*to).to_owned(), *number), Letter::default()))
        })
        .await
        .unwrap();
        let ann = ("ann".to_owned(),);
        for (before, expected) in
            [(None, &[u64::MAX, 2, 1][..]), (Some(("ann", 2)), &[1]), (Some(("bob", 0)), &[u64::MAX, 2, 1])]
        {
            let before = before.map(|(to, number)| (to.to_owned(), number));
            let page = letters.scan_prefix_reverse(&ann, before.as_ref(), 9).await.unwrap();
            assert_eq!(page.iter().map(|(key, _)| key.1).collect::<Vec<_>>(), expected);
        }
    });
}
