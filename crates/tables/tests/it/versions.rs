//! Two versions of a game change the same records in turn, and the later version's fields survive.

use std::collections::BTreeMap;
use std::sync::Arc;

use base::Epoch;
use node::Clock;
use prost::Message;
use servers::paused;
use tables::backend::RECORD_BYTES_MAX;
use tables::global_cache_client::embedded::Embedded;
use tables::operator::{RecordFailure, RecordOperation, RecordRequest};
use tables::{Backend, Db, Error, Record, Shape, Table, TableId, Tx};

use crate::world::{backend, settings};

/// Version N-1.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "hero", id = 1, key = u64, durability = "grouped")]
struct Old {
    #[prost(uint64, tag = "1")]
    level: u64,
    #[prost(message, optional, tag = "2")]
    home: Option<OldHome>,
    #[prost(message, repeated, tag = "3")]
    items: Vec<OldItem>,
    #[prost(btree_map = "string, message", tag = "4")]
    friends: BTreeMap<String, OldItem>,
}

#[derive(Clone, PartialEq, prost::Message, Shape)]
#[record(crate = "tables")]
struct OldHome {
    #[prost(string, tag = "1")]
    town: String,
}

#[derive(Clone, PartialEq, prost::Message, Shape)]
#[record(crate = "tables")]
struct OldItem {
    #[prost(string, tag = "1")]
    kind: String,
}

/// Version N.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "hero", id = 1, key = u64, durability = "grouped")]
struct New {
    #[prost(uint64, tag = "1")]
    level: u64,
    #[prost(message, optional, tag = "2")]
    home: Option<NewHome>,
    #[prost(message, repeated, tag = "3")]
    items: Vec<NewItem>,
    #[prost(btree_map = "string, message", tag = "4")]
    friends: BTreeMap<String, NewItem>,
    #[prost(string, tag = "5")]
    title: String,
    #[prost(bytes = "vec", tag = "6")]
    face: Vec<u8>,
}

#[derive(Clone, PartialEq, prost::Message, Shape)]
#[record(crate = "tables")]
struct NewHome {
    #[prost(string, tag = "1")]
    town: String,
    #[prost(sint32, tag = "2")]
    floor: i32,
}

#[derive(Clone, PartialEq, prost::Message, Shape)]
#[record(crate = "tables")]
struct NewItem {
    #[prost(string, tag = "1")]
    kind: String,
    #[prost(fixed64, tag = "2")]
    charge: u64,
}

fn item(kind: &str, charge: u64) -> NewItem {
    NewItem { kind: kind.to_owned(), charge }
}

fn hero() -> New {
    New {
        level: 1,
        home: Some(NewHome { town: "north".into(), floor: -1 }),
        items: vec![item("sword", 3), item("ring", 4)],
        friends: [("ann".to_owned(), item("bow", 5))].into(),
        title: "the first".into(),
        face: vec![1, 2, 3],
    }
}

/// Two providers, one of each version, at one storage.
struct World {
    backend: Arc<dyn Backend>,
    old: (Db, Table<u64, Old>),
    new: (Db, Table<u64, New>),
}

impl World {
    async fn new() -> Self {
        let (backend, clock) = (backend(), Clock::start());
        let global_cache = Embedded::new(Epoch(5), Box::new(move || clock.now()));
        let db = |name| Db::beside(settings(name), backend.clone(), &global_cache, Epoch(5)).unwrap();
        let (old, new) = (db("game-1"), db("game-2"));
        // The earlier one has looked at the schema before the later one came.
        let olds = old.table::<u64, Old>().unwrap();
        old.registered().await.unwrap();
        let news = new.table::<u64, New>().unwrap();
        new.registered().await.unwrap();
        Self { backend, old: (old, olds), new: (new, news) }
    }

    async fn old<T>(&self, code: impl Fn(&Table<u64, Old>, &mut Tx) -> Result<T, Error>) -> Result<T, Error> {
        self.old.0.run(|tx| code(&self.old.1, tx)).await
    }

    async fn new_<T>(
        &self,
        code: impl Fn(&Table<u64, New>, &mut Tx) -> Result<T, Error>,
    ) -> Result<T, Error> {
        self.new.0.run(|tx| code(&self.new.1, tx)).await
    }

    async fn seen(&self) -> New {
        self.new_(|table, tx| table.get(tx, &7)).await.unwrap().unwrap().as_ref().clone()
    }
}

/// The providers alternate, and the earlier one also changes the record many times before it is written.
#[tokio::test]
async fn unknown_fields_survive_an_earlier_version() {
    let world = World::new().await;
    world.new_(|table, tx| table.put(tx, &7, hero())).await.unwrap();
    let mut expected = hero();
    for round in 0..10 {
        for _ in 0..5 {
            world
                .old(|table, tx| {
                    let hero = table.get_mut(tx, &7)?.unwrap();
                    hero.level += 1;
                    hero.home.as_mut().unwrap().town += "!";
                    hero.items.rotate_left(1);
                    hero.friends.get_mut("ann").unwrap().kind = format!("bow {round}");
                    Ok(())
                })
                .await
                .unwrap();
            expected.level += 1;
            expected.home.as_mut().unwrap().town += "!";
            expected.items.rotate_left(1);
        }
        expected.friends.insert("ann".into(), item(&format!("bow {round}"), 5 + round));
        assert_eq!(world.seen().await, expected, "round {round}");
        world
            .new_(|table, tx| {
                let hero = table.get_mut(tx, &7)?.unwrap();
                hero.title = format!("the {round}th");
                hero.items[0].charge += 100;
                hero.friends.get_mut("ann").unwrap().charge += 1;
                Ok(())
            })
            .await
            .unwrap();
        expected.title = format!("the {round}th");
        expected.items[0].charge += 100;
        expected.friends.get_mut("ann").unwrap().charge += 1;
    }
    let stored = world.backend.load(TableId(1), &7_u64.to_be_bytes()).await.unwrap().unwrap();
    assert!(stored.version > 20, "{}", stored.version);
}

/// A put after a read preserves unknown fields. A blind put, or a remove and insert, drops them.
#[test]
fn replaced_record_drops_unknown_fields() {
    paused(async {
        let world = World::new().await;
        let again = async || world.new_(|table, tx| table.put(tx, &7, hero())).await.unwrap();
        let bare = || New { level: 9, ..New::default() };
        let old = || Old { level: 9, ..Old::default() };
        again().await;
        world
            .old(|table, tx| {
                let was = table.get(tx, &7)?.unwrap();
                table.put(tx, &7, Old { level: 9, ..was.as_ref().clone() })
            })
            .await
            .unwrap();
        assert_eq!(world.seen().await, New { level: 9, ..hero() });
        again().await;
        world.old(|table, tx| table.put(tx, &7, old())).await.unwrap();
        assert_eq!(world.seen().await, bare());
        again().await;
        world
            .old(|table, tx| {
                assert!(table.remove(tx, &7)?);
                table.get_or_default(tx, &7)?.level = 9;
                Ok(())
            })
            .await
            .unwrap();
        assert_eq!(world.seen().await, bare());
        again().await;
        world.old(|table, tx| table.remove(tx, &7)).await.unwrap();
        world.old(|table, tx| table.put(tx, &7, old())).await.unwrap();
        assert_eq!(world.seen().await, bare());
    });
}

/// A rolled-back replacement does not drop unknown fields.
#[test]
fn rollback_restores_unknown_fields() {
    paused(async {
        let world = World::new().await;
        world.new_(|table, tx| table.put(tx, &7, hero())).await.unwrap();
        for part in [0, 1] {
            world
                .old(|table, tx| {
                    let undone: Result<(), Error> = tx.nested(|tx| {
                        match part {
                            0 => table.put(tx, &7, Old::default())?,
                            _ => drop(table.remove(tx, &7)?),
                        }
                        Err(Error::Stopping)
                    });
                    if let Err(error @ Error::NotYet) = undone {
                        return Err(error);
                    }
                    table.get_mut(tx, &7)?.unwrap().level += 1;
                    Ok(())
                })
                .await
                .unwrap();
        }
        assert_eq!(world.seen().await, New { level: 3, ..hero() });
    });
}

/// Unknown fields can push a record over the size limit. That fails the commit, not the batch.
#[test]
fn unknown_fields_count_toward_record_size() {
    paused(async {
        let world = World::new().await;
        let large = || New { face: vec![7; RECORD_BYTES_MAX - 1_000], ..hero() };
        world.new_(|table, tx| table.put(tx, &7, large())).await.unwrap();
        let town = |length: usize| {
            world.old(move |table, tx| {
                table.get_mut(tx, &7)?.unwrap().home.as_mut().unwrap().town = "t".repeat(length);
                Ok(())
            })
        };
        let refused = town(2_000).await.unwrap_err();
        assert!(
            matches!(refused, Error::TooLarge { table: "hero", bytes } if bytes > RECORD_BYTES_MAX),
            "{refused}"
        );
        town(100).await.unwrap();
        let home = Some(NewHome { town: "t".repeat(100), floor: -1 });
        assert_eq!(world.seen().await, New { home, ..large() });
        // And for the memory that it takes.
        assert!(world.old.0.status().bytes > RECORD_BYTES_MAX - 1_000);
        world.old(|table, tx| table.remove(tx, &7)).await.unwrap();
    });
}

/// The axe may be the sword or the ring under another name.
#[test]
fn write_that_would_lose_an_elements_fields_is_refused() {
    paused(async {
        let world = World::new().await;
        world.new_(|table, tx| table.put(tx, &7, hero())).await.unwrap();
        let keep_only = |kind: &'static str| {
            world.old(move |table, tx| {
                table.get_mut(tx, &7)?.unwrap().items = vec![OldItem { kind: kind.into() }];
                Ok(())
            })
        };

        let refused = keep_only("axe").await;
        assert!(matches!(refused, Err(Error::Unfit { table: "hero", .. })), "{refused:?}");
        assert_eq!(world.seen().await, hero());

        keep_only("ring").await.unwrap();
        assert_eq!(world.seen().await, New { items: vec![item("ring", 4)], ..hero() });
    });
}

/// A record without anything that is new is written as it is.
#[test]
fn record_without_unknown_fields_is_unchanged() {
    paused(async {
        let world = World::new().await;
        world.old(|table, tx| table.put(tx, &7, Old { level: 1, ..Old::default() })).await.unwrap();
        let level = |level| New { level, ..New::default() };
        world.new_(|table, tx| table.put(tx, &7, level(2))).await.unwrap();
        world.old(|table, tx| Ok(table.get_mut(tx, &7)?.map(|hero| hero.level += 1))).await.unwrap();
        world.old.0.stop().await;
        let stored = world.backend.load(TableId(1), &7_u64.to_be_bytes()).await.unwrap().unwrap();
        assert_eq!(stored.value, Old { level: 3, ..Old::default() }.encode_to_vec());
    });
}

/// A write that would lose a list element's newer fields is rejected.
#[test]
fn operator_write_preserves_unknown_fields() {
    paused(async {
        let world = World::new().await;
        world.new_(|table, tx| table.put(tx, &7, hero())).await.unwrap();
        let mut request = RecordRequest::new(RecordOperation::Get, "hero");
        (request.key, request.reason) = (Some("7".into()), "a test".into());
        let mut value = world.old.0.operate(&request).await.unwrap()["value"].take();
        value["level"] = 2.into();
        (request.operation, request.value) = (RecordOperation::Set, value.to_string());
        world.old.0.operate(&request).await.unwrap();
        assert_eq!(world.seen().await, New { level: 2, ..hero() });
        (request.value, request.merge) = (r#"{"items":[{"kind":"axe"}]}"#.into(), true);
        let refused = world.old.0.operate(&request).await;
        assert!(matches!(refused, Err(RecordFailure::Invalid(why)) if why.contains("newer game version")));
        assert_eq!(world.seen().await, New { level: 2, ..hero() });
    });
}
