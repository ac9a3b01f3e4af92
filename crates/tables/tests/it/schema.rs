//! Several versions of a game register their tables at one storage.

use std::sync::Arc;
use std::time::Duration;

use base::Epoch;
use bytes::Bytes;
use servers::paused;
use tables::backend::{Answer, Over};
use tables::schema::{Schema, stored};
use tables::{Backend, Db, Error, Options, Record};
use tokio_util::sync::CancellationToken;

use crate::stopping::{Fate, Stopping};
use crate::world::{self, Purse, Seen, alone, backend, settings};

/// [`Purse`] in another version.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "wallet", id = 1, key = u64, was = "purse", durability = "grouped")]
struct Wallet {
    #[prost(int64, tag = "1")]
    #[record(was = "coins")]
    gold: i64,
    #[prost(string, tag = "3")]
    note: String,
}

/// And in one that does not fit.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "bag", id = 1, key = u64, durability = "grouped")]
struct Bag {
    #[prost(int64, tag = "1")]
    coins: i64,
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "score", id = 9, key = (u64, String), durability = "grouped")]
struct Score {
    #[prost(string, tag = "1")]
    best: String,
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "score", id = 9, key = (u64, String), durability = "grouped")]
struct BadScore {
    #[prost(uint64, tag = "1")]
    best: u64,
    #[prost(uint64, tag = "2")]
    worst: u64,
}

async fn schema(backend: &Arc<dyn Backend>) -> (u64, Schema) {
    let (revision, bytes) = backend.schema().await.unwrap();
    let mut schema = stored::read(&bytes).unwrap();
    // Those of the framework are registered with the first of a database.
    schema.tables.retain(|table| table.id.0 < 0xf000_0000);
    (revision, schema)
}

/// Each table, with its names and its tags.
fn shown(schema: &Schema) -> Vec<String> {
    let tags = |table: &tables::schema::TableShape| {
        let fields = table.graph.messages[0].iter();
        fields.map(|field| format!("{}={}", field.tag, field.names.join("/"))).collect::<Vec<_>>().join(" ")
    };
    schema
        .tables
        .iter()
        .map(|table| format!("{} {} {}", table.id.0, table.names.join("/"), tags(table)))
        .collect()
}

#[test]
fn tables_of_two_versions_are_registered_and_those_of_memory_are_not() {
    paused(async {
        let backend = backend();
        let (old, new) = (alone(&backend, 1), alone(&backend, 2));
        let (_purses, _seen) = (old.table::<u64, Purse>().unwrap(), old.table::<u64, Seen>().unwrap());
        old.registered().await.unwrap();
        let (_wallets, _scores) =
            (new.table::<u64, Wallet>().unwrap(), new.table::<(u64, String), Score>().unwrap());
        new.registered().await.unwrap();
        let (revision, registered) = schema(&backend).await;
        let expected = ["1 purse/wallet 1=coins/gold 2=changes 3=note", "9 score 1=best"];
        assert_eq!(shown(&registered), expected);
        // Beside those of the framework.
        let status = new.status().schema;
        assert!(status.revision == revision && status.tables > 2, "{status:?}");
        // The earlier one comes back, and changes nothing.
        let again = alone(&backend, 3);
        let purses = again.table::<u64, Purse>().unwrap();
        again.run(|tx| purses.put(tx, &7, world::purse(5))).await.unwrap();
        assert_eq!((schema(&backend).await.0, again.status().schema.revision), (revision, revision));
    });
}

/// A storage whose first registration is late.
#[derive(Debug)]
struct LateOnce {
    over: Arc<dyn Backend>,
    has_begun: CancellationToken,
}

impl Over for LateOnce {
    fn over(&self) -> &dyn Backend {
        &*self.over
    }

    fn register(&self, before: u64, schema: Bytes) -> Answer<'_, bool> {
        let delay = if self.has_begun.is_cancelled() { Duration::ZERO } else { Duration::from_secs(1) };
        self.has_begun.cancel();
        Box::pin(async move {
            // Sleep: a later registration has the time to overtake this one.
            tokio::time::sleep(delay).await;
            self.over.register(before, schema).await
        })
    }
}

/// Another provider decides from the stored tables whether the storage is new.
#[test]
fn table_is_not_stored_before_an_earlier_one() {
    paused(async {
        let has_begun = CancellationToken::new();
        let late: Arc<dyn Backend> = Arc::new(LateOnce { over: backend(), has_begun: has_begun.clone() });
        let db = alone(&late, 1);
        let _purses = db.table::<u64, Purse>().unwrap();
        has_begun.cancelled().await;

        let scores = db.table::<(u64, String), Score>().unwrap();
        db.run(|tx| scores.contains(tx, &(1, String::new()))).await.unwrap();
        assert_eq!(shown(&schema(&late).await.1), ["1 purse 1=coins 2=changes", "9 score 1=best"]);
    });
}

/// All incompatibilities are reported together, and again on use. Other tables are unaffected.
#[test]
fn incompatible_tables_are_rejected_with_reasons() {
    paused(async {
        let backend = backend();
        let old = alone(&backend, 1);
        let (_purses, _scores) =
            (old.table::<u64, Purse>().unwrap(), old.table::<(u64, String), Score>().unwrap());
        old.registered().await.unwrap();
        let before = schema(&backend).await;

        let new = alone(&backend, 2);
        let bags = new.table::<u64, Bag>().unwrap();
        let scores = new.table::<(u64, String), BadScore>().unwrap();
        let error = new.registered().await.unwrap_err();
        let bag = "table `bag`: id 1 is registered to table `purse`; give the new table its own id, or add `was = \
             \"purse\"` if `purse` was renamed";
        let score = "table `score`, field `best`: tag 1 cannot change from string to uint64; leave tag 1 to `best` \
             and use a new tag";
        assert_eq!(error, Error::Schema(format!("{bag}\n{score}")));
        assert_eq!(new.run(|tx| bags.get(tx, &7)).await, Err(Error::Schema(bag.to_owned())));
        let (blame, retry) = (error.blame(), error.retry());
        assert_eq!((error.code().name, blame, retry), ("EXCEPTION", base::Blame::Us, base::Retry::Never));
        // Even if the code ignores the error.
        let ignored = new.run(|tx| Ok::<_, Error>(scores.get(tx, &(1, String::new())).is_err())).await;
        assert_eq!(ignored, Err(Error::Schema(score.to_owned())));
        assert_eq!(schema(&backend).await, before);
        assert_eq!(new.run(|tx| new.auto_key("offers").next(tx)).await, Ok(1));
    });
}

/// The schema guide quotes the real messages.
#[test]
fn guide_quotes_the_real_messages() {
    let page = include_str!("../../../../docs/reference/schema.md");
    let said = concat!(
        include_str!("../../src/schema/check/tests.rs"),
        include_str!("../../src/schema/check/tests/meaning.rs")
    );
    let shown: Vec<_> = page.lines().filter(|line| line.starts_with("table `")).collect();
    assert_eq!(shown.len(), 7);
    for line in shown {
        assert!(said.contains(line), "not a real message: {line}");
    }
}

/// An unregistered table is neither read nor written. Waiting transactions proceed when the storage recovers.
#[test]
fn table_is_unusable_until_registered() {
    paused(async {
        let over = backend();
        let backend = Stopping::new(&over, 0, Fate::Away);
        let db = alone(&(backend.clone() as Arc<dyn Backend>), 1);
        let purses = db.table::<u64, Purse>().unwrap();
        let seen = db.table::<u64, Seen>().unwrap();
        backend.met().await;
        let waited = db.run(|tx| purses.put(tx, &7, world::purse(5))).await;
        assert_eq!((waited, backend.loads()), (Err(Error::Timeout(Options::default().timeout)), 0));
        assert!(tokio::time::timeout(Duration::from_millis(20), db.registered()).await.is_err());
        // Memory tables need no storage.
        db.run(|tx| seen.put(tx, &7, Seen { times: 1 })).await.unwrap();
        let waiting = tokio::spawn({
            let (db, purses) = (db.clone(), purses.clone());
            async move { db.run(|tx| purses.put(tx, &7, world::purse(6))).await }
        });
        backend.recover();
        waiting.await.unwrap().unwrap();
        db.registered().await.unwrap();
        assert_eq!(db.run(|tx| purses.get(tx, &7)).await.unwrap().unwrap().coins, 6);
        // The framework's tables come with the game's, or just before them.
        assert!(schema(&over).await.0 <= 2);
    });
}

/// Callers waiting on an unavailable storage fail when the provider stops.
#[test]
fn a_stop_ends_the_wait() {
    paused(async {
        let backend = Stopping::new(&backend(), 0, Fate::DiesBefore);
        let db = alone(&(backend.clone() as Arc<dyn Backend>), 1);
        let purses = db.table::<u64, Purse>().unwrap();
        backend.met().await;
        let (waits, runs) = (db.registered(), db.run(|tx| purses.get(tx, &7)));
        let (waited, ran, ()) = tokio::join!(waits, runs, db.stop());
        assert_eq!((waited, ran), (Err(Error::Stopping), Err(Error::Stopping)));
    });
}

/// Wherever a provider dies while it registers, the storage has the old schema or the new one; then a provider of another version
/// registers, and the first one again.
#[test]
fn a_crash_leaves_the_old_schema_or_the_new_one() {
    paused(async {
        let (read, write) = (0, 1);
        for (at, fate, tables) in [
            (read, Fate::DiesBefore, 1),
            (read, Fate::DiesAfter, 1),
            (write, Fate::DiesBefore, 1),
            (write, Fate::DiesAfter, 2),
        ] {
            let over = backend();
            let first = alone(&over, 1);
            let _purses = first.table::<u64, Purse>().unwrap();
            first.registered().await.unwrap();
            {
                let backend = if at == write {
                    Stopping::at_write(&over, fate)
                } else {
                    Stopping::new(&over, at, fate)
                };
                let dying = alone(&(backend.clone() as Arc<dyn Backend>), 2);
                let _scores = dying.table::<(u64, String), Score>().unwrap();
                backend.met().await;
            }
            assert_eq!(schema(&over).await.1.tables.len(), tables, "{at} {fate:?}");
            let other = alone(&over, 3);
            let _wallets = other.table::<u64, Wallet>().unwrap();
            other.registered().await.unwrap();
            let again = alone(&over, 4);
            let (scores, purses) =
                (again.table::<(u64, String), Score>().unwrap(), again.table::<u64, Purse>().unwrap());
            again.registered().await.unwrap();
            let key = (1, "a".to_owned());
            let both = |tx: &mut _| {
                purses.put(tx, &7, world::purse(1))?;
                scores.put(tx, &key, Score { best: "b".into() })
            };
            again.run(both).await.unwrap();
            let (_, registered) = schema(&over).await;
            let expected = ["1 purse/wallet 1=coins/gold 2=changes 3=note", "9 score 1=best"];
            assert_eq!(shown(&registered), expected);
        }
    });
}

/// After a lost response or a backend panic, the provider rereads the schema and registers only once.
#[test]
fn a_lost_answer_registers_nothing_twice() {
    paused(async {
        for (at, fate) in [(0, Fate::AnswerLost), (1, Fate::AnswerLost), (0, Fate::Panics), (1, Fate::Panics)]
        {
            let over = backend();
            let db = alone(&(Stopping::new(&over, at, fate) as Arc<dyn Backend>), 1);
            let _purses = db.table::<u64, Purse>().unwrap();
            db.registered().await.unwrap();
            // The framework's tables come with the game's, or just before them.
            let (revision, seen) = (schema(&over).await.0, db.status().schema.revision);
            assert!((1..=2).contains(&revision) && seen == revision, "{at} {fate:?}: {revision}, {seen}");
        }
    });
}

/// Many providers of two versions register concurrently, and no table is lost.
#[tokio::test]
async fn many_register_at_once() {
    for _ in 0..10 {
        let backend = backend();
        let all: Vec<Db> = (1..=12)
            .map(|node| {
                let name = settings(&format!("game-{node}"));
                Db::embedded(name, backend.clone(), Epoch(node)).unwrap()
            })
            .collect();
        for (at, db) in all.iter().enumerate() {
            match at % 3 {
                0 => drop(db.table::<u64, Purse>().unwrap()),
                1 => drop(db.table::<u64, Wallet>().unwrap()),
                _ => drop(db.table::<(u64, String), Score>().unwrap()),
            }
        }
        for db in &all {
            db.registered().await.unwrap();
        }
        let (revision, registered) = schema(&backend).await;
        assert_eq!(shown(&registered), ["1 purse/wallet 1=coins/gold 2=changes 3=note", "9 score 1=best"]);
        assert!(revision <= 4, "{revision}");
    }
}

/// A schema in an unknown newer format is left unchanged.
#[test]
fn a_schema_of_a_later_release_is_not_written_over() {
    paused(async {
        let backend = backend();
        let later = bytes::Bytes::from_static(&[8, 3]);
        assert!(backend.register(0, later.clone()).await.unwrap());
        let db = alone(&backend, 1);
        let _purses = db.table::<u64, Purse>().unwrap();
        let error = db.registered().await.unwrap_err();
        assert!(error.to_string().contains("a later release has written it in format 3"), "{error}");
        assert_eq!(backend.schema().await.unwrap(), (1, later));
    });
}
