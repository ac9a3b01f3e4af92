//! Data migrations.

use serde_json::json;
use servers::paused;
use tables::jobs::JobState;
use tables::operator::RecordOperation;
use tables::{Error, Table, Tx};

use super::{Cluster, Hero, Plain, assert_consistent, hero, job, listed, operate, reaches};

fn double(_: &mut Tx, _: &u64, hero: &mut Plain) -> Result<(), Error> {
    hero.level *= 2;
    Ok(())
}

async fn levels(table: &Table<u64, Plain>) -> Vec<i32> {
    table.scan(.., 10_000).await.unwrap().iter().map(|(_, hero)| hero.level).collect()
}

#[tokio::test]
async fn migrations_run_once_and_in_order() {
    let (cluster, old, _) = Cluster::with_heroes(400).await;
    let start = |node| {
        let (db, table) = cluster.join::<Plain>(node);
        db.migration(&table, 1, |_, _, hero| {
            hero.level += 2;
            Ok::<_, Error>(())
        })
        .unwrap();
        db.migration(&table, 5, double).unwrap();
        assert!(matches!(db.migration(&table, 5, double), Err(Error::Unfit { .. })));
        (db, table)
    };
    let providers = ["game-1", "game-2"].map(start);
    job(&providers[0].0, "1", |job| job.waiting_for.as_ref().is_some_and(|it| it.starts_with("old, which")))
        .await;
    job(&providers[0].0, "5", |job| job.waiting_for.as_deref() == Some("migration 1")).await;
    old.stop().await;
    // All three must stay: a dropped database keeps its records, and an embedded global cache evicts no provider.
    let late = start("game-3");
    for (db, table) in providers.iter().chain([&late]) {
        let done = reaches(db, "5", JobState::Done).await;
        assert_eq!((done.records, done.changed), (400, 400));
        assert_eq!(levels(table).await, [6; 400]);
    }
}

#[test]
fn failed_migration_names_the_record_and_resumes() {
    paused(async {
        let (cluster, db, table) = Cluster::with_heroes(100).await;
        db.migration(
            &table,
            1,
            |tx, key, hero| if *key == 61 { panic!("a test") } else { double(tx, key, hero) },
        )
        .unwrap();
        let failed = job(&db, "1", |job| job.error.is_some()).await;
        assert!(failed.error.unwrap().starts_with("record 61: the game's function panicked"));
        db.stop().await;
        let (db, table) = cluster.join::<Plain>("old");
        assert_eq!(levels(&table).await, [[2; 61].as_slice(), &[1; 39]].concat());
        db.migration(&table, 1, double).unwrap();
        reaches(&db, "1", JobState::Done).await;
        assert_eq!(levels(&table).await, [2; 100]);
    });
}

#[test]
fn dry_run_changes_nothing_before_a_manual_start() {
    paused(async {
        let (db, heroes) = Cluster::new().join::<Hero>("game-1");
        db.run(|tx| (0..100).try_for_each(|key| heroes.put(tx, &key, hero(&format!("{key}"), None, 0))))
            .await
            .unwrap();
        let rename = |_: &mut Tx, key: &u64, hero: &mut Hero| match key {
            70 | 90 => {
                hero.name = format!("{}", key + 20);
                Ok(())
            }
            80 if hero.level == 0 => Err("level 0"),
            _ => Ok(()),
        };
        db.manual_migration(&heroes, 1, rename).unwrap();
        job(&db, "1", |job| job.waiting_for.as_deref() == Some("`linkstead record migrate hero 1`")).await;
        let pages = operate(&db, RecordOperation::DryRun, "1").await.unwrap();
        let changes = listed(&pages, "changes");
        assert_eq!(
            (changes.len(), &changes[0]["before"]["name"], &changes[0]["value"]["name"]),
            (1, &json!("90"), &json!("110"))
        );
        let failures: Vec<_> = listed(&pages, "failures").iter().map(|one| one["error"].clone()).collect();
        assert_eq!(
            failures,
            ["another record of table hero has the same value in the unique index by_name", "level 0"]
        );
        assert_eq!(super::find(&db, &heroes, "90").await, Ok(Some(90)));
        db.run(|tx| heroes.put(tx, &80, hero("80", None, 1)).and(heroes.remove(tx, &70))).await.unwrap();
        operate(&db, RecordOperation::Migrate, "1").await.unwrap();
        assert_eq!(reaches(&db, "1", JobState::Done).await.changed, 1);
        assert_eq!(super::find(&db, &heroes, "110").await, Ok(Some(90)));
        assert_consistent(&db).await;
        assert!(
            operate(&db, RecordOperation::DryRun, "1").await.unwrap_err().to_string().contains("already run")
        );
    });
}
