//! Operators read and write records as JSON.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::{Value, json};
use servers::paused;
use tables::backend::Over;
use tables::history::By;
use tables::operator::RecordOperation::{Delete, Get, History, Scan, Set};
use tables::operator::{RecordFailure, RecordOperation, RecordRequest};
use tables::{Backend, Db, Error, Record, Shape};

use crate::faulty::Faulty;
use crate::world::{Account, Purse, Seen, alone, backend, pair, purse};

/// A record with every kind of field.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "hero", id = 10, key = (base::Account, i64), history = true, durability = "grouped")]
struct Hero {
    #[prost(uint64, tag = "1")]
    #[record(was = "gold")]
    coins: u64,
    #[prost(sint64, tag = "2")]
    debt: i64,
    #[prost(int32, optional, tag = "3")]
    level: Option<i32>,
    #[prost(string, tag = "4")]
    name: String,
    #[prost(bytes = "vec", tag = "5")]
    face: Vec<u8>,
    #[prost(float, tag = "6")]
    speed: f32,
    #[prost(double, repeated, tag = "7")]
    spot: Vec<f64>,
    #[prost(sfixed32, repeated, packed = "false", tag = "8")]
    marks: Vec<i32>,
    #[prost(btree_map = "int64, message", tag = "9")]
    slots: BTreeMap<i64, Item>,
    #[prost(message, repeated, tag = "10")]
    items: Vec<Item>,
    #[prost(oneof = "Job", tags = "11, 12")]
    job: Option<Job>,
}

#[derive(Clone, PartialEq, prost::Message, Shape)]
#[record(crate = "tables")]
struct Item {
    #[prost(bool, tag = "1")]
    bound: bool,
    #[prost(fixed64, optional, tag = "2")]
    charge: Option<u64>,
    #[prost(message, optional, boxed, tag = "3")]
    inside: Option<Box<Item>>,
}

#[derive(Clone, PartialEq, prost::Oneof, Shape)]
#[record(crate = "tables")]
enum Job {
    #[prost(uint32, tag = "11")]
    Smith(u32),
    #[prost(message, tag = "12")]
    Carrier(Item),
}

const ANN: &str = r#"["ann",-1]"#;

fn request(operation: RecordOperation, table: &str, key: &str, value: &str) -> RecordRequest {
    let mut request = RecordRequest::new(operation, table);
    (request.key, request.value) = (Some(key.to_owned()), value.to_owned());
    "ticket 7: refund".clone_into(&mut request.reason);
    request
}

async fn run(db: &Db, operation: RecordOperation, table: &str, key: &str, value: &str) -> Value {
    db.operate(&request(operation, table, key, value)).await.unwrap()
}

async fn invalid(db: &Db, request: &RecordRequest) -> String {
    match db.operate(request).await {
        Err(RecordFailure::Invalid(why)) => why,
        other => panic!("{request:?}: {other:?}"),
    }
}

/// Unset and zero stay distinct, and no number is rounded.
#[test]
fn every_field_type_round_trips() {
    paused(async {
        let db = alone(&backend(), 1);
        let (heroes, key) = (db.table::<_, Hero>().unwrap(), (base::Account::new("ann").unwrap(), -1));
        let item = Item { bound: true, charge: Some(0), inside: Some(Box::default()) };
        let hero = Hero {
            coins: u64::MAX,
            debt: i64::MIN,
            level: Some(-3),
            name: "玩\"\n".into(),
            face: vec![0, 255],
            speed: 0.1,
            spot: vec![0.1 + 0.2, f64::NEG_INFINITY, 5e-324],
            marks: vec![-1, 0],
            slots: [(0, Item::default()), (-9, item.clone())].into(),
            items: vec![item],
            job: Some(Job::Smith(0)),
        };
        let plain = json!({ "bound": false, "charge": null, "inside": null });
        let item = json!({ "bound": true, "charge": "0", "inside": plain });
        let full = json!({
            "coins": "18446744073709551615", "debt": "-9223372036854775808", "level": -3, "name": "玩\"\n",
            "face": "AP8=", "speed": 0.1, "spot": [0.1 + 0.2, "-Infinity", 5e-324], "marks": [-1, 0],
            "slots": { "0": plain, "-9": item }, "items": [item], "smith": 0, "carrier": null,
        });
        let empty = json!({
            "coins": "0", "debt": "0", "level": null, "name": "", "face": "", "speed": 0.0, "spot": [], "marks": [],
            "slots": {}, "items": [], "smith": null, "carrier": null,
        });
        for (hero, json) in [(hero, full), (Hero::default(), empty)] {
            db.run(|tx| heroes.put(tx, &key, hero.clone())).await.unwrap();
            assert_eq!(
                run(&db, Get, "hero", ANN, "").await,
                json!({ "table": "hero", "key": ["ann", "-1"], "value": json })
            );
            assert_eq!(run(&db, Delete, "hero", ANN, "").await["before"], json);
            assert_eq!(run(&db, Get, "10", ANN, "").await["value"], Value::Null);
            run(&db, Set, "hero", ANN, &json.to_string()).await;
            assert_eq!(*db.run(|tx| heroes.get(tx, &key)).await.unwrap().unwrap(), hero);
        }
        let bare = run(&db, Set, "hero", ANN, r#" {"gold": 9007199254740993} "#).await;
        assert_eq!(bare["value"]["coins"], "9007199254740993");
    });
}

#[test]
fn bad_input_names_its_cause_and_changes_nothing() {
    paused(async {
        let db = alone(&backend(), 1);
        let _tables = (db.table::<_, Hero>().unwrap(), db.table::<_, Seen>().unwrap());
        let before = run(&db, Set, "hero", ANN, r#"{"coins":5}"#).await["value"].take();
        let deep = format!(r#"{{"carrier":{}{{}}{}}}"#, r#"{"inside":"#.repeat(500), "}".repeat(500));
        let large = format!(r#"{{"name":"{}"}}"#, "x".repeat(1 << 20));
        for (value, cause) in [
            ("", "not JSON"),
            ("null", "expected an object"),
            (r#"{"coin":1}"#, "field `coin`: no such field; known fields: coins, debt"),
            (r#"{"coins":-1}"#, "field `coins`: expected an integer that fits uint64, found -1"),
            (r#"{"coins":18446744073709551616}"#, "field `coins`"),
            (r#"{"coins":1.5}"#, "field `coins`"),
            (r#"{"coins":null}"#, "field `coins`: expected an integer that fits uint64, found null"),
            (r#"{"name":null}"#, "field `name`"),
            (r#"{"items":null}"#, "field `items`"),
            (r#"{"coins":1,"gold":2}"#, "another of its names"),
            (r#"{"level":2147483648}"#, "field `level`"),
            (r#"{"name":5}"#, "field `name`: expected a string"),
            (r#"{"face":"?"}"#, "Base64"),
            (r#"{"speed":1e39}"#, "field `speed`"),
            (r#"{"items":{}}"#, "field `items`: expected an array"),
            (r#"{"items":[{},{"inside":{"bound":1}}]}"#, "field `items[1].inside.bound`"),
            (r#"{"slots":{"x":{}}}"#, "field `slots[\"x\"]`: expected a key"),
            (r#"{"smith":1,"carrier":{}}"#, "field `smith`: it is in a oneof with `carrier`"),
            (&deep, "nested more than 100"),
            (&large, "too large"),
        ] {
            let why = invalid(&db, &request(Set, "hero", ANN, value)).await;
            assert!(why.contains(cause), "{cause}: {why}");
        }
        for (table, key, cause) in [
            ("heroes", ANN, "known tables: seen, hero"),
            ("hero", "ann", "array of 2 parts"),
            ("hero", r#"["",1]"#, "key type rejects"),
            ("seen", "1", "in memory only"),
            ("_autokey", "a", "read-only"),
        ] {
            let why = invalid(&db, &request(Set, table, key, "{}")).await;
            assert!(why.contains(cause), "{cause}: {why}");
        }
        let mut unexplained = request(Delete, "hero", ANN, "");
        " ".clone_into(&mut unexplained.reason);
        assert!(invalid(&db, &unexplained).await.contains("needs a reason"));
        assert_eq!(run(&db, Get, "hero", ANN, "").await["value"], before);
        assert_eq!(run(&db, History, "hero", ANN, "").await["changes"].as_array().unwrap().len(), 1);
    });
}

#[test]
fn merge_changes_only_the_given_fields() {
    paused(async {
        let db = alone(&backend(), 1);
        let _heroes = db.table::<_, Hero>().unwrap();
        let first = r#"{"coins":5,"level":2,"marks":[1],"spot":[2],"carrier":{}}"#;
        let mut expected = run(&db, Set, "hero", ANN, first).await["value"].take();
        let mut merge = request(Set, "hero", ANN, r#"{"level":null,"marks":[7],"smith":1}"#);
        merge.merge = true;
        (expected["level"], expected["carrier"]) = (Value::Null, Value::Null);
        (expected["marks"], expected["smith"]) = (json!([7]), json!(1));
        assert_eq!(db.operate(&merge).await.unwrap()["value"], expected);
    });
}

/// The other provider has the record in its cache, with a commit that is not flushed yet.
#[tokio::test]
async fn caches_stay_coherent() {
    let (one, other) = pair(&backend());
    let (_purses, purses) = (one.table::<_, Purse>().unwrap(), other.table::<_, Purse>().unwrap());
    other.run(|tx| purses.put(tx, &7, purse(5))).await.unwrap();
    assert_eq!(run(&one, Set, "purse", "7", r#"{"coins":6}"#).await["before"]["coins"], "5");
    assert_eq!(other.run(|tx| purses.get(tx, &7)).await.unwrap().unwrap().coins, 6);
}

/// The table's own durability is `grouped`, and it keeps no history.
#[test]
fn write_returns_once_it_is_durable_and_recorded() {
    paused(async {
        let faulty = Faulty::new(backend());
        let db = alone(&(faulty.clone() as Arc<dyn Backend>), 1);
        let purses = db.table::<_, Purse>().unwrap();
        db.run(|tx| purses.put(tx, &7, purse(5))).await.unwrap();
        faulty.set_broken(true);
        let mut write = Box::pin(run(&db, Set, "purse", "7", r#"{"coins":6}"#));
        let waited = tokio::time::timeout(std::time::Duration::from_millis(100), &mut write).await;
        assert!(waited.is_err(), "it returned while the storage was failing");
        faulty.set_broken(false);
        write.await;
        assert!(faulty.over().load(Purse::ID, &7_u64.to_be_bytes()).await.unwrap().is_some());
        let history = run(&db, History, "purse", "7", "").await;
        let [change] = &history["changes"].as_array().unwrap()[..] else { panic!("{history}") };
        assert_eq!((&history["complete"], &change["value"]["coins"]), (&json!(false), &json!("6")));
        assert_eq!((&change["operator"], &change["reason"]), (&json!("local"), &json!("ticket 7: refund")));
    });
}

/// Each reply is limited to about 1 MiB.
#[test]
fn history_lists_one_record_in_pages() {
    paused(async {
        let db = alone(&backend(), 1);
        let heroes = db.table::<_, Hero>().unwrap();
        for coins in 0..200 {
            let key = (base::Account::new("ann").unwrap(), if coins % 2 == 0 { -1 } else { 1 });
            let write = db.run(|tx| {
                heroes.put(tx, &key, Hero { coins, name: "x".repeat(20_000), ..Hero::default() })?;
                tx.on_behalf_of(|| By { account: "bob".into(), handler: "Bank.pay".into() });
                Ok::<_, Error>(())
            });
            write.await.unwrap();
        }
        run(&db, Delete, "hero", ANN, "").await;
        let mut asked = request(History, "hero", ANN, "");
        let (mut changes, mut pages) = (Vec::new(), 0);
        while pages == 0 || asked.after.is_some() {
            let page = db.operate(&asked).await.unwrap();
            changes.extend(page["changes"].as_array().unwrap().clone());
            (asked.after, pages) = (page["next"].as_str().map(str::to_owned), pages + 1);
        }
        let coins: Vec<_> = changes.iter().map(|change| change["value"]["coins"].clone()).collect();
        let expected = (0..200).step_by(2).map(|coins| json!(coins.to_string())).chain([Value::Null]);
        assert_eq!((coins, pages > 1), (expected.collect(), true));
        assert_eq!((&changes[0]["account"], &changes[0]["handler"]), (&json!("bob"), &json!("Bank.pay")));
        asked.since_unix_ms = node::clock::unix_micros() / 1_000 + 60_000;
        assert_eq!(db.operate(&asked).await.unwrap()["changes"], json!([]));
    });
}

#[test]
fn scan_honours_start_prefix_and_count() {
    paused(async {
        let db = alone(&backend(), 1);
        let _tables = (db.table::<_, Account>().unwrap(), db.table::<_, Hero>().unwrap());
        for name in ["al", "ann", "anna", "bob"] {
            run(&db, Set, "account", name, "{}").await;
            run(&db, Set, "hero", &json!([name, 1]).to_string(), "{}").await;
        }
        for (table, [key, prefix, after], count, keys, next) in [
            ("account", [None, None, None], 4, json!(["al", "ann", "anna", "bob"]), None),
            ("account", [Some("ann"), None, None], 2, json!(["ann", "anna"]), Some("anna")),
            ("account", [None, None, Some("anna")], 2, json!(["bob"]), None),
            ("account", [None, Some("an"), Some("al")], 2, json!(["ann", "anna"]), None),
            ("hero", [None, Some("ann"), None], 9, json!([["ann", "1"]]), None),
            ("hero", [Some(r#"["anna"]"#), None, None], 1, json!([["anna", "1"]]), Some(r#"["anna","1"]"#)),
        ] {
            let mut scan = RecordRequest::new(Scan, table);
            [scan.key, scan.prefix, scan.after] = [key, prefix, after].map(|text| text.map(str::to_owned));
            scan.count = count;
            let page = db.operate(&scan).await.unwrap();
            let found: Value =
                page["records"].as_array().unwrap().iter().map(|record| record["key"].clone()).collect();
            assert_eq!((found, page["next"].as_str()), (keys, next), "{scan:?}");
        }
    });
}
