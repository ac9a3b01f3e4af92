//! Versions of a raw table that are opened and activated while providers use it.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::Epoch;
use prost::Message;
use serde_json::json;
use servers::{Poll, paused};
use tables::jobs::JobState;
use tables::operator::{RecordOperation, RecordRequest};
use tables::privacy::Erasure;
use tables::raw::{RawField, RawSchema, RawTable};
use tables::schema::{Scalar, TableShape, stored};
use tables::{Db, Durability, Error, Key, Record, Settings, TableId};

use super::{Cluster, Plain, listed, operate, reaches};
use crate::world::{backend, settings};

/// The fields of [`Plain`] in an earlier version.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "hero", id = 1, key = u64)]
struct Early {
    #[prost(string, tag = "1")]
    name: String,
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "hero", id = 1, key = u64)]
struct Retyped {
    #[prost(uint32, tag = "1")]
    name: u32,
}

const NOT_READY: Error = Error::IndexNotReady { table: "hero", index: "by_name" };

fn schema<V: Record>() -> RawSchema {
    let shape = TableShape::of::<V>();
    let mut schema = RawSchema::new("hero", V::ID, shape.key, shape.graph);
    schema.durability = Durability::Grouped;
    schema
}

fn indexed(is_lowercase: bool) -> RawSchema {
    let mut schema = schema::<Plain>();
    let mut name = RawField::new("name", 1, Scalar::String);
    name.is_lowercase = is_lowercase;
    schema.add_index("by_name", true, vec![name]).unwrap();
    schema
}

fn encoded(key: &impl Key) -> Vec<u8> {
    let mut bytes = Vec::new();
    Key::encode(key, &mut bytes);
    bytes
}

async fn open(db: &Db, schema: RawSchema) -> RawTable {
    db.raw_tables(vec![schema]).await.unwrap().remove(0)
}

async fn activate(db: &Db, schema: RawSchema) -> RawTable {
    let table = open(db, schema).await;
    table.activate();
    table
}

async fn put(db: &Db, table: &RawTable, key: u64, record: &impl Message) {
    db.run(|tx| table.put(tx, &encoded(&key), record.encode_to_vec())).await.unwrap();
}

async fn get(db: &Db, table: &RawTable, key: u64) -> Plain {
    Plain::decode(db.run(|tx| table.get(tx, &encoded(&key))).await.unwrap().unwrap().record()).unwrap()
}

async fn find(db: &Db, table: &RawTable, name: &str) -> Result<Option<Vec<u8>>, Error> {
    let found = db.run(|tx| table.find(tx, 0, &encoded(&name.to_owned()))).await?;
    Ok(found.map(|row| row.key().to_vec()))
}

async fn until_ready(db: &Db, table: &RawTable) {
    let is_ready = async || db.run(|tx| table.unready_indexes(tx)).await.unwrap().is_empty().then_some(());
    Poll::every_ms(5).try_until("the indexes are ready", is_ready).await.unwrap();
}

async fn until_freed(cluster: &Cluster) {
    let is_freed = async || (cluster.stored_entries().await == 0).then_some(());
    Poll::every_ms(5).try_until("the entries are freed", is_freed).await.unwrap();
}

fn named(name: &str) -> Early {
    Early { name: name.to_owned() }
}

/// The record is cached before the new version opens, and another provider has only the earlier one.
#[test]
fn earlier_version_keeps_and_hides_new_fields() {
    paused(async {
        let cluster = Cluster::new();
        let [db, other] = ["a", "b"].map(|node| cluster.start(node));
        let early = activate(&db, schema::<Early>()).await;
        let other_early = activate(&other, schema::<Early>()).await;
        put(&db, &early, 1, &named("Ann")).await;

        let late = open(&db, schema::<Plain>()).await;
        put(&db, &late, 1, &Plain { level: 7, ..get(&db, &late, 1).await }).await;
        assert_eq!(get(&db, &early, 1).await.level, 0);

        put(&db, &early, 1, &named("Bea")).await;
        put(&other, &other_early, 1, &named("Cat")).await;
        assert_eq!(get(&db, &late, 1).await, Plain { name: "Cat".into(), guild: None, level: 7 });

        // The version that has the field can clear it.
        put(&db, &late, 1, &named("Cat")).await;
        assert_eq!(get(&db, &late, 1).await.level, 0);
    });
}

#[test]
fn operators_use_the_active_version_and_keep_other_fields() {
    paused(async {
        let db = Cluster::new().start("a");
        activate(&db, schema::<Early>()).await;
        let late = open(&db, schema::<Plain>()).await;
        put(&db, &late, 1, &Plain { name: "Ann".into(), guild: None, level: 7 }).await;

        let mut set = RecordRequest::new(RecordOperation::Set, "hero");
        set.key = Some("1".into());
        set.reason = "a test".into();
        for (merge, name) in [(false, "Bea"), (true, "Cat")] {
            set.merge = merge;
            set.value = json!({ "name": name }).to_string();
            assert_eq!(db.operate(&set).await.unwrap()["value"], json!({ "name": name }));
        }
        let stored = db.run(|tx| late.get(tx, &encoded(&1_u64))).await.unwrap().unwrap();
        assert_eq!(stored.record(), b"\x18\x0e\x0a\x03Cat", "the level is there once");

        late.activate();
        assert_eq!(operate(&db, RecordOperation::Get, "1").await.unwrap()[0]["value"]["level"], 7);
    });
}

#[test]
fn refusal_registers_and_opens_no_table() {
    paused(async {
        let cluster = Cluster::new();
        let db = cluster.start("a");
        let early = activate(&db, schema::<Early>()).await;
        db.registered().await.unwrap();
        let before = stored::read(&cluster.backend.schema().await.unwrap().1).unwrap();

        let mut new = schema::<Plain>();
        new.id = TableId(2);
        new.name = "guest";
        let refused = db.raw_tables(vec![new.clone(), schema::<Retyped>()]).await.unwrap_err();
        assert!(matches!(&refused, Error::Schema(why) if why.contains("field `name`")), "{refused}");

        assert_eq!(stored::read(&cluster.backend.schema().await.unwrap().1).unwrap(), before);
        assert!(db.tables().iter().all(|table| table.name != "guest"));
        db.registered().await.unwrap();
        put(&db, &early, 1, &named("Ann")).await;
        open(&db, new).await;
    });
}

#[test]
fn table_in_rust_keeps_its_id() {
    paused(async {
        let (db, _) = Cluster::new().join::<Plain>("a");
        assert!(db.has_typed_table(Plain::ID));
        assert!(matches!(db.raw_tables(vec![schema::<Plain>()]).await, Err(Error::Schema(_))));
    });
}

#[test]
fn activation_changes_durability_history_and_rules() {
    paused(async {
        let db = Cluster::new().start("a");
        let grouped = activate(&db, schema::<Early>()).await;
        put(&db, &grouped, 1, &named("Ann")).await;
        assert_eq!(db.status().unwritten, 1);

        let mut strict = schema::<Early>();
        strict.durability = Durability::Sync;
        strict.history = true;
        strict.rules.erasure = Some(Erasure::Kept);
        let strict = activate(&db, strict).await;
        assert_eq!(db.player_tables()[0].1.erasure, Some(Erasure::Kept));

        // A read of the cached record now waits for its commit too.
        get(&db, &strict, 1).await;
        assert_eq!(db.status().unwritten, 0);
        put(&db, &grouped, 1, &named("Bea")).await;
        assert_eq!(db.status().unwritten, 0);

        grouped.activate();
        put(&db, &grouped, 1, &named("Cat")).await;
        assert_eq!(db.status().unwritten, 1);
        assert!(db.player_tables().is_empty());

        let history = operate(&db, RecordOperation::History, "1").await.unwrap();
        assert_eq!(history[0]["changes"].as_array().unwrap().len(), 1, "{history:?}");
    });
}

/// Both providers insert and rename records with the earlier version while the index is added, removed and added again.
#[tokio::test(flavor = "multi_thread", worker_threads = 3)]
async fn index_is_built_and_rebuilt_beside_earlier_writers() {
    let cluster = Cluster::new();
    let dbs = ["a", "b"].map(|node| cluster.start(node));
    let is_over = std::sync::Arc::new(AtomicBool::new(false));

    let mut writers = tokio::task::JoinSet::new();
    let mut earlier = Vec::new();
    for (number, db) in (0_u64..).zip(dbs.clone()) {
        let early = activate(&db, schema::<Early>()).await;
        earlier.push(early.clone());
        let is_over = is_over.clone();
        writers.spawn(async move {
            for step in (0_u64..).take_while(|_| !is_over.load(Ordering::Relaxed)) {
                put(&db, &early, step * 7 % 500, &named(&format!("{number} {step}"))).await;
                tokio::task::yield_now().await;
            }
        });
    }

    for _ in 0..2 {
        let first = open(&dbs[0], indexed(false)).await;
        assert_eq!(find(&dbs[0], &first, "0 0").await, Err(NOT_READY));
        let second = open(&dbs[1], indexed(false)).await;
        until_ready(&dbs[0], &first).await;
        first.activate();
        second.activate();

        let pages = operate(&dbs[1], RecordOperation::CheckIndex, "by_name").await.unwrap();
        assert_eq!(listed(&pages, "differences"), Vec::<serde_json::Value>::new());
        assert!(cluster.stored_entries().await > 0);

        earlier.iter().for_each(RawTable::activate);
        until_freed(&cluster).await;
    }

    is_over.store(true, Ordering::Relaxed);
    writers.join_all().await;
    assert!(dbs.iter().all(|db| db.status().failing.is_none()));
}

#[test]
fn rollback_right_after_a_removal_rebuilds_the_index() {
    paused(async {
        let cluster = Cluster::new();
        let dbs = ["a", "b"].map(|node| cluster.start(node));
        let first = activate(&dbs[0], indexed(false)).await;
        activate(&dbs[1], indexed(false)).await;
        put(&dbs[0], &first, 1, &named("Ann")).await;

        // The other provider skips the version without the index.
        let without = activate(&dbs[0], schema::<Plain>()).await;
        let is_removed = async || (find(&dbs[0], &first, "Ann").await == Err(NOT_READY)).then_some(());
        Poll::every_ms(1).try_until("the index is removed", is_removed).await.unwrap();
        put(&dbs[0], &without, 2, &named("Bea")).await;

        let again = activate(&dbs[0], indexed(false)).await;
        until_ready(&dbs[0], &again).await;
        assert_eq!(find(&dbs[0], &again, "Bea").await, Ok(Some(encoded(&2_u64))));
        assert_eq!(cluster.stored_entries().await, 2);
    });
}

#[test]
fn changed_index_is_rebuilt_after_its_activation() {
    paused(async {
        let db = Cluster::new().start("a");
        let exact = activate(&db, indexed(false)).await;
        put(&db, &exact, 1, &named("Ann")).await;

        let lowercase = open(&db, indexed(true)).await;
        assert_eq!(find(&db, &lowercase, "ann").await, Err(NOT_READY));
        assert_eq!(find(&db, &exact, "Ann").await, Ok(Some(encoded(&1_u64))));

        lowercase.activate();
        until_ready(&db, &lowercase).await;
        assert_eq!(find(&db, &lowercase, "ANN").await, Ok(Some(encoded(&1_u64))));
        assert_eq!(find(&db, &exact, "Ann").await, Err(NOT_READY));
    });
}

/// A provider starts with a stale version, and then opens the current one.
#[test]
fn table_stays_closed_until_it_has_the_required_index() {
    paused(async {
        let cluster = Cluster::new();
        let first = cluster.start("a");
        let current = activate(&first, indexed(false)).await;
        put(&first, &current, 1, &named("Ann")).await;

        let db = cluster.start("b");
        let stale = open(&db, schema::<Early>()).await;
        let write = db.run(|tx| stale.put(tx, &encoded(&2_u64), named("Bea").encode_to_vec()));
        assert!(write.await.is_err());

        activate(&db, indexed(false)).await;
        put(&db, &stale, 2, &named("Bea")).await;
        assert_eq!(find(&first, &current, "Bea").await, Ok(Some(encoded(&2_u64))));
        assert_eq!(reaches(&db, "by_name", JobState::Done).await.records, 0, "it was not rebuilt");
    });
}

#[test]
fn first_activation_removes_an_index_of_an_earlier_process() {
    paused(async {
        let cluster = Cluster::new();
        let first = cluster.start("a");
        let current = activate(&first, indexed(false)).await;
        put(&first, &current, 1, &named("Ann")).await;
        first.stop().await;

        let db = cluster.start("b");
        let without = activate(&db, schema::<Plain>()).await;
        put(&db, &without, 2, &named("Ann")).await;
        until_freed(&cluster).await;
    });
}

/// A provider starts, and activates a version that the cluster has just replaced.
#[test]
fn outdated_activation_removes_no_index() {
    paused(async {
        let cluster = Cluster::new();
        let first = cluster.start("a");
        let current = activate(&first, indexed(false)).await;
        put(&first, &current, 1, &named("Ann")).await;

        let db = cluster.start("b");
        let (asked, mut was_asked) = tokio::sync::watch::channel(());
        db.check_activations(move |_| Ok(asked.send(()).is_err()));
        activate(&db, schema::<Early>()).await;
        for _ in 0..3 {
            tokio::time::timeout(Duration::from_secs(60), was_asked.changed()).await.unwrap().unwrap();
        }
        assert_eq!(find(&first, &current, "Ann").await, Ok(Some(encoded(&1_u64))));

        activate(&db, indexed(false)).await;
        assert_eq!(reaches(&db, "by_name", JobState::Done).await.records, 0, "it was not rebuilt");
    });
}

#[test]
fn next_process_frees_the_entries_of_a_removed_index() {
    paused(async {
        let cluster = Cluster::new();
        let first = cluster.start("a");
        let current = activate(&first, indexed(false)).await;
        for key in 0..3_000 {
            put(&first, &current, key, &named(&key.to_string())).await;
        }

        operate(&first, RecordOperation::DropIndex, "by_name").await.unwrap();
        first.stop().await;
        assert!(cluster.stored_entries().await > 0);

        let db = cluster.start("b");
        activate(&db, schema::<Plain>()).await;
        until_freed(&cluster).await;
    });
}

/// Each version adds or removes the index, and changes the durability and the fields.
#[test]
fn memory_stays_flat_over_1000_versions() {
    let grown = |versions: u32| {
        let run = || {
            paused(async move {
                // Each build leaves records in the cache, until they are evicted.
                let small = Settings { cache_bytes_max: 32 * 1024, ..settings("a") };
                let db = Db::embedded(small, backend(), Epoch(5)).unwrap();
                for version in 0..versions {
                    let mut next = if version % 2 == 0 { indexed(false) } else { schema::<Early>() };
                    next.durability = if version % 3 == 0 { Durability::Sync } else { Durability::Grouped };
                    let table = activate(&db, next).await;
                    until_ready(&db, &table).await;
                    put(&db, &table, 1, &named(&version.to_string())).await;
                }
                assert!(db.jobs().len() <= 2, "{:?}", db.jobs());
            });
        };
        allocation_counter::measure(run).bytes_max
    };

    let few = grown(200);
    let many = grown(1_200);
    assert!(many < few + 100 * 1_000, "{few} bytes at most for 200 versions, and {many} for 1,200");
}
