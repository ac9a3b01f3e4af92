//! Lookups, queries and the write paths of an index that is ready.

use std::time::Duration;

use servers::{Poll, paused};
use tables::Error;
use tables::operator::{RecordFailure, RecordOperation, RecordRequest};

use super::{Cluster, ENTRIES, Hero, assert_consistent, find, hero, listed, operate};

const TAKEN: &str = "another record of table hero has the same value in the unique index by_name";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_of_two_providers_gets_a_name() {
    let cluster = Cluster::new();
    let providers = ["game-1", "game-2"].map(|node| cluster.join::<Hero>(node));
    for round in 0..20 {
        let claims = [(0, "Ann"), (1, "ANN")].map(|(at, name): (usize, _)| {
            let (db, heroes) = providers[at].clone();
            let claim = hero(&format!("{name} {round}"), None, 0);
            tokio::spawn(
                async move { db.run(|tx| heroes.put(tx, &(round * 2 + at as u64), claim.clone())).await },
            )
        });
        let results: Vec<_> = futures_util::future::try_join_all(claims).await.unwrap();
        let winner = results.iter().position(Result::is_ok).unwrap();
        assert_eq!(results[1 - winner].as_ref().unwrap_err().to_string(), TAKEN);
        let (db, heroes) = &providers[1 - winner];
        assert_eq!(find(db, heroes, &format!("ann {round}")).await, Ok(Some(round * 2 + winner as u64)));
    }
}

#[test]
fn transaction_sees_its_own_names_and_can_swap_them() {
    paused(async {
        let (db, heroes) = Cluster::new().join::<Hero>("game-1");
        db.run(|tx| heroes.put(tx, &1, hero("ann", None, 0)).and(heroes.put(tx, &2, hero("bob", None, 0))))
            .await
            .unwrap();
        let seen = db.run(|tx| {
            let ann = |tx: &mut _| {
                heroes.find(tx, Hero::BY_NAME, &"ann".to_owned()).map(|found| found.map(|found| found.0))
            };
            heroes.get_or_default(tx, &1)?.name = "bob".into();
            let between = ann(tx)?;
            heroes.get_or_default(tx, &2)?.name = "Ann".into();
            let undone =
                tx.nested(|tx| heroes.put(tx, &3, hero("cy", None, 0)).and(Err::<(), _>(Error::Unknown)));
            assert!(undone.is_err());
            Ok::<_, Error>((between, ann(tx)?))
        });
        assert_eq!(seen.await, Ok((None, Some(2))));
        assert_eq!(find(&db, &heroes, "bob").await, Ok(Some(1)));
        assert_eq!(find(&db, &heroes, "cy").await, Ok(None));
        assert_consistent(&db).await;
    });
}

#[test]
fn operators_and_delayed_removals_maintain_entries() {
    paused(async {
        let cluster = Cluster::new();
        let (db, heroes) = cluster.join::<Hero>("game-1");
        let write = async |operation, key: &str, value: &str| {
            let mut request = RecordRequest::new(operation, "hero");
            (request.key, request.value, request.reason) = (Some(key.into()), value.into(), "test".into());
            db.operate(&request).await
        };
        write(RecordOperation::Set, "1", r#"{"name":"Ann","guild":"red"}"#).await.unwrap();
        write(RecordOperation::Set, "2", r#"{"name":"Bob"}"#).await.unwrap();
        assert_eq!(
            write(RecordOperation::Set, "2", r#"{"name":"ann"}"#).await,
            Err(RecordFailure::Invalid(format!(r#"{TAKEN}: record 1 has "ann""#)))
        );
        assert_eq!(cluster.stored_entries().await, 3);
        write(RecordOperation::Delete, "2", "").await.unwrap();
        db.run(|tx| heroes.remove_later(tx, &1, Duration::ZERO)).await.unwrap();
        Poll::every_ms(10).until("the entries are gone", async || cluster.stored_entries().await == 0).await;
    });
}

#[test]
fn unchanged_value_touches_no_entry() {
    paused(async {
        let cluster = Cluster::new();
        let (db, heroes) = cluster.join::<Hero>("game-1");
        db.run(|tx| heroes.put(tx, &1, hero("ann", None, 0))).await.unwrap();
        db.stop().await;
        let (db, heroes) = cluster.join::<Hero>("game-2");
        super::reaches(&db, "by_name", tables::jobs::JobState::Done).await;
        super::reaches(&db, "by_guild", tables::jobs::JobState::Done).await;
        let before = db.status().asked;
        db.run(|tx| heroes.get_or_default(tx, &1).map(|hero| hero.level += 1)).await.unwrap();
        assert_eq!(db.status().asked - before, 1);
    });
}

/// The storage still has the old entry, since the other provider has not written its commit yet.
#[test]
fn query_omits_a_record_that_has_changed() {
    paused(async {
        let cluster = Cluster::new();
        let slow = tables::Settings {
            flush_interval: Duration::from_secs(3_600),
            ..crate::world::settings("writer")
        };
        let writer =
            tables::Db::beside(slow, cluster.backend.clone(), &cluster.global_cache, base::Epoch(5)).unwrap();
        let written = writer.table::<u64, Hero>().unwrap();
        let (_reader, heroes) = cluster.join::<Hero>("reader");
        writer
            .run(|tx| (1..=2).try_for_each(|key| written.put(tx, &key, hero("", Some("red"), 1))))
            .await
            .unwrap();
        assert_eq!(written.query(Hero::BY_GUILD).page(9).await.unwrap().records.len(), 2);
        writer.run(|tx| written.put(tx, &1, hero("", Some("blue"), 1))).await.unwrap();
        let page = heroes.query(Hero::BY_GUILD).equal(&("red".to_owned(),)).page(9).await.unwrap();
        assert_eq!(page.records.iter().map(|(key, _)| *key).collect::<Vec<_>>(), [2]);
    });
}

#[test]
fn bad_input_is_named() {
    paused(async {
        let (db, heroes) = Cluster::new().join::<Hero>("game-1");
        let long = "a".repeat(1_100);
        let refused = db.run(|tx| heroes.put(tx, &1, hero(&long, None, 0))).await;
        assert!(matches!(refused, Err(Error::IndexValue { index: "by_name", .. })), "{refused:?}");
        assert_eq!(find(&db, &heroes, &long).await, Ok(None));
        let query = || heroes.query(Hero::BY_GUILD);
        for cursor in ["?", "oops", "AAAAAAAAAAAAAAAA"] {
            assert_eq!(
                query().after(cursor).page(1).await,
                Err(Error::Cursor { table: "hero", index: "by_guild" })
            );
        }
        assert!(matches!(query().page(0).await, Err(Error::Unfit { .. })));
        assert!(matches!(
            query().starts_with(&("red".to_owned(), 1)).page(1).await,
            Err(Error::Unfit { .. })
        ));
        let unknown = operate(&db, RecordOperation::CheckIndex, "by_age").await.unwrap_err();
        assert!(unknown.to_string().ends_with("known: by_name, by_guild"), "{unknown}");
    });
}

#[test]
fn cursor_cannot_widen_a_query() {
    paused(async {
        let (db, heroes) = Cluster::new().join::<Hero>("game-1");
        let guilds = ["a", "a", "b", "c", "c"];
        db.run(|tx| (0..5).try_for_each(|key| heroes.put(tx, &key, hero("", Some(guilds[key as usize]), 0))))
            .await
            .unwrap();
        let all = || heroes.query(Hero::BY_GUILD);
        for query in [|query| query, tables::index::Query::reverse] {
            let cursor = query(all()).page(1).await.unwrap().next.unwrap();
            let page = query(all()).equal(&("b".to_owned(),)).after(&cursor).page(9).await.unwrap();
            assert_eq!(page.records.iter().map(|(key, _)| *key).collect::<Vec<_>>(), [2]);
        }
    });
}

/// The keys of the entries are a stored format.
#[test]
fn check_finds_entries_that_were_changed_in_the_storage() {
    paused(async {
        use tables::backend::{Batch, Change, Csn};
        let cluster = Cluster::new();
        let (db, heroes) = cluster.join::<Hero>("game-1");
        db.run(|tx| heroes.put(tx, &7, hero("Ann", None, 0))).await.unwrap();
        db.stop().await;
        let (key, stored) =
            cluster.backend.scan(ENTRIES, std::ops::Bound::Unbounded, 9).await.unwrap().remove(0);
        assert_eq!(&key[..], b"\0\0\0\x01by_name\0\0ann\0\x01");
        assert_eq!(&stored.value[..], b"\x0a\x08\0\0\0\0\0\0\0\x07");
        let change = |key, value| Change { table: ENTRIES, key, granted: stored.granted, version: 1, value };
        let changes = vec![
            change(key, None),
            change(b"\0\0\0\x01by_name\0\0bob\0\x01"[..].into(), Some(stored.value.clone())),
        ];
        let fence = base::Fence::new(base::Epoch(5), 99);
        let batch =
            Batch { node: base::NodeId::new("editor").unwrap(), fence, first: Csn(1), last: Csn(1), changes };
        cluster.backend.apply(batch).await.unwrap();
        let (db, heroes) = cluster.join::<Hero>("game-2");
        let pages = operate(&db, RecordOperation::CheckIndex, "by_name").await.unwrap();
        let expected = ["record 7 has no entry", "the entry \"bob\" names record 7, which has another value"];
        assert_eq!(listed(&pages, "differences"), expected);
        assert_eq!(find(&db, &heroes, "bob").await, Ok(None));
    });
}

#[derive(Clone, PartialEq, prost::Message, tables::Record)]
#[record(crate = "tables", table = "member", id = 2, key = (u64, u64), durability = "grouped")]
struct Member {}

/// Neither the name nor the entry exists when the view reads it.
#[test]
fn view_follows_a_lookup_and_a_range() {
    paused(async {
        let cluster = Cluster::new();
        let [(viewer, heroes), (writer, written)] =
            ["game-1", "game-2"].map(|node| cluster.join::<Hero>(node));
        let [members, joined] = [&viewer, &writer].map(|db| db.ordered_map::<u64, u64, Member>().unwrap());
        let view = |tx: &mut tables::Tx| {
            let ann = heroes.find(tx, Hero::BY_NAME, &"ann".to_owned())?;
            Ok::<_, Error>((ann.is_some(), members.page(tx, &7, None, 9)?.entries.len()))
        };
        let (value, watch) = viewer.watch(view).await.unwrap();
        assert_eq!(value, Ok((false, 0)));
        writer.run(|tx| written.put(tx, &1, hero("Ann", None, 0))).await.unwrap();
        assert!(!watch.is_current());
        let (value, watch) = viewer.watch(view).await.unwrap();
        assert_eq!(value, Ok((true, 0)));
        writer.run(|tx| joined.insert(tx, &7, &1, Member {})).await.unwrap();
        assert!(!watch.is_current());
        assert_eq!(viewer.watch(view).await.unwrap().0, Ok((true, 1)));
    });
}
