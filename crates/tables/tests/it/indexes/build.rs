//! Adding an index to a table with records, and removing it.

use servers::{Poll, paused};
use tables::jobs::JobState;
use tables::operator::RecordOperation;
use tables::schema::stored;
use tables::{Error, backend};

use super::{Changed, Cluster, Hero, Later, Plain, assert_consistent, find, hero, job, operate, reaches};

const NOT_READY: Error = Error::IndexNotReady { table: "hero", index: "by_name" };

#[test]
fn build_waits_for_the_last_earlier_version() {
    paused(async {
        let (cluster, old, plain) = Cluster::with_heroes(300).await;
        let (db, heroes) = cluster.join::<Hero>("new");
        job(&db, "by_name", |job| job.waiting_for.as_ref().is_some_and(|it| it.starts_with("old, which")))
            .await;
        assert_eq!(find(&db, &heroes, "hero 7").await, Err(NOT_READY));
        assert!(matches!(heroes.query(Hero::BY_GUILD).page(1).await, Err(Error::IndexNotReady { .. })));
        // The rollout is not complete, so that version may still restart.
        let (restarted, _) = cluster.join::<Plain>("restarted");
        restarted.registered().await.unwrap();
        restarted.stop().await;
        old.run(|tx| plain.get_or_default(tx, &7).map(|hero| hero.name = "Ann".into())).await.unwrap();
        old.stop().await;
        assert_eq!(reaches(&db, "by_name", JobState::Done).await.records, 300);
        reaches(&db, "by_guild", JobState::Done).await;
        assert_eq!(find(&db, &heroes, "ann").await, Ok(Some(7)));
        assert_eq!(cluster.stored_entries().await, 600);
        assert_consistent(&db).await;
    });
}

/// The new record is only in the first provider's memory when the second begins the build.
#[tokio::test]
async fn build_includes_unwritten_commits() {
    let (cluster, old, _) = Cluster::with_heroes(1).await;
    old.registered().await.unwrap();
    let (builder, heroes) = cluster.join::<Hero>("builder");
    let hour = std::time::Duration::from_secs(3_600);
    let slow = tables::Settings {
        flush_interval: hour,
        background_interval: hour,
        ..crate::world::settings("writer")
    };
    let writer =
        tables::Db::beside(slow, cluster.backend.clone(), &cluster.global_cache, base::Epoch(5)).unwrap();
    let written = writer.table::<u64, Hero>().unwrap();
    job(&writer, "by_name", |job| job.waiting_for.as_ref().is_some_and(|it| it.starts_with("old"))).await;
    writer.run(|tx| written.put(tx, &9, hero("Ann", None, 0))).await.unwrap();
    old.stop().await;
    reaches(&builder, "by_name", JobState::Done).await;
    assert_eq!(find(&builder, &heroes, "ann").await, Ok(Some(9)));
}

#[test]
fn duplicates_are_listed_until_they_are_resolved() {
    paused(async {
        let (cluster, old, plain) = Cluster::with_heroes(50).await;
        old.run(|tx| {
            [3, 20, 41]
                .iter()
                .try_for_each(|key| plain.get_or_default(tx, key).map(|it| it.name = "Ann".into()))
        })
        .await
        .unwrap();
        old.stop().await;
        let (db, heroes) = cluster.join::<Hero>("new");
        let listed = reaches(&db, "by_name", JobState::Duplicates).await.duplicates;
        let listed: Vec<_> =
            listed.iter().map(|one| format!("{} {}", one.value, one.keys.join(" "))).collect();
        assert_eq!(listed, ["\"ann\" 3 20", "\"ann\" 3 41"]);
        assert_eq!(
            heroes.scan(.., 99).await.unwrap().iter().filter(|(_, hero)| hero.name == "Ann").count(),
            3
        );
        assert_eq!(find(&db, &heroes, "hero 1").await, Err(NOT_READY));
        db.run(|tx| heroes.remove(tx, &3)).await.unwrap();
        job(&db, "by_name", |job| job.duplicates.len() == 1).await;
        db.run(|tx| heroes.put(tx, &41, hero("Bob", None, 0))).await.unwrap();
        reaches(&db, "by_name", JobState::Done).await;
        reaches(&db, "by_guild", JobState::Done).await;
        assert_eq!(find(&db, &heroes, "ann").await, Ok(Some(20)));
        assert_consistent(&db).await;
    });
}

#[test]
fn long_value_stops_the_build_until_it_is_changed() {
    paused(async {
        let (cluster, old, plain) = Cluster::with_heroes(50).await;
        old.run(|tx| plain.get_or_default(tx, &33).map(|hero| hero.name = "a".repeat(2_000))).await.unwrap();
        old.stop().await;
        let (db, heroes) = cluster.join::<Hero>("new");
        let error = job(&db, "by_name", |job| job.error.is_some()).await.error.unwrap();
        assert!(error.starts_with("record 33: an entry of index by_name"), "{error}");
        db.run(|tx| heroes.put(tx, &33, hero("Ann", None, 0))).await.unwrap();
        assert_eq!(reaches(&db, "by_name", JobState::Done).await.error, None);
    });
}

#[test]
fn version_without_the_index_is_refused() {
    paused(async {
        let cluster = Cluster::new();
        let (db, _) = cluster.join::<Hero>("new");
        db.registered().await.unwrap();
        for (db, index) in
            [(cluster.join::<Plain>("old").0, "by_guild"), (cluster.join::<Changed>("other").0, "by_name")]
        {
            let error = db.registered().await.unwrap_err().to_string();
            assert!(error.contains(&format!("linkstead record drop-index hero {index}")), "{error}");
        }
        // Earlier releases compare the key type, and only an index that was added later keeps them from the storage.
        let (_, bytes) = cluster.backend.schema().await.unwrap();
        let expected = "u64, with indexes that need Linkstead 0.1.2: by_guild=index(to_lowercase(guild), level); \
                        by_name=unique(to_lowercase(name) where is_named)";
        assert_eq!(stored::read(&bytes).unwrap().tables[0].key, expected);
        assert!(!bytes.ends_with(backend::HAS_LOGS));
    });
}

/// No survey has included the provider, as if it had been frozen and evicted.
#[test]
fn returning_provider_cannot_write_the_table() {
    paused(async {
        let cluster = Cluster::new();
        let node = crate::world::settings("old");
        let session = cluster.global_cache.register(node.node.clone(), base::Epoch(5));
        let opening =
            tables::Db::with(node, cluster.backend.clone(), session.clone(), node::Clock::start()).unwrap();
        let listener = opening.listener();
        let old = opening.done();
        let plain = old.table::<u64, Plain>().unwrap();
        old.registered().await.unwrap();
        let (db, _) = cluster.join::<Hero>("new");
        reaches(&db, "by_name", JobState::Done).await;
        assert!(cluster.backend.schema().await.unwrap().1.ends_with(backend::HAS_LOGS));
        session.open(&listener);
        let written = old.run(|tx| plain.put(tx, &1, Plain::default())).await;
        assert!(
            matches!(&written, Err(Error::Schema(why)) if why.contains("it has the index")),
            "{written:?}"
        );
        assert!(old.unavailable().unwrap().contains("table `hero`"));
    });
}

#[test]
fn removal_frees_the_entries_and_admits_earlier_versions() {
    paused(async {
        let (cluster, old, _) = Cluster::with_heroes(100).await;
        old.stop().await;
        let (db, heroes) = cluster.join::<Hero>("new");
        reaches(&db, "by_name", JobState::Done).await;
        reaches(&db, "by_guild", JobState::Done).await;
        let (later, table) = cluster.join::<Later>("later");
        later.run(|tx| table.put(tx, &1, Later { name: "Hero 2".into(), ..Later::default() })).await.unwrap();
        assert_eq!(find(&db, &heroes, "hero 2").await, Err(NOT_READY));
        reaches(&db, "by_name", JobState::Removed).await;
        reaches(&db, "by_guild", JobState::Removed).await;
        assert_eq!(cluster.stored_entries().await, 0);
        assert!(!cluster.backend.schema().await.unwrap().1.ends_with(backend::HAS_LOGS));
        cluster.join::<Plain>("rolled-back").0.registered().await.unwrap();
        Poll::every_ms(5).until("the removals leave the list", async || later.jobs().is_empty()).await;
    });
}

#[test]
fn dropped_index_is_rebuilt_after_a_restart() {
    paused(async {
        let cluster = Cluster::new();
        let (db, heroes) = cluster.join::<Hero>("game-1");
        db.run(|tx| heroes.put(tx, &1, hero("Ann", None, 0))).await.unwrap();
        reaches(&db, "by_name", JobState::Done).await;
        operate(&db, RecordOperation::DropIndex, "by_name").await.unwrap();
        db.run(|tx| heroes.put(tx, &1, hero("Bob", None, 0))).await.unwrap();
        reaches(&db, "by_name", JobState::Removed).await;
        let (_restarted, _) = cluster.join::<Hero>("game-2");
        reaches(&db, "by_name", JobState::Done).await;
        assert_eq!(find(&db, &heroes, "bob").await, Ok(Some(1)));
        assert_eq!(cluster.stored_entries().await, 1);
    });
}
