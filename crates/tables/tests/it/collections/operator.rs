//! Operators see and change the entries of collections, not their pages.

use serde_json::{Value, json};
use servers::paused;
use tables::Db;
use tables::operator::RecordOperation::{Delete, Get, History, Scan, Set};
use tables::operator::{RecordFailure, RecordOperation, RecordRequest};

use super::{Lines, ann, fill, item, line};
use crate::world::{alone, backend};

async fn run(
    db: &Db,
    operation: RecordOperation,
    table: &str,
    key: &str,
    value: &str,
) -> Result<Value, RecordFailure> {
    let mut request = RecordRequest::new(operation, table);
    request.key = Some(key.to_owned());
    request.value = value.to_owned();
    request.reason = "refund".to_owned();
    db.operate(&request).await
}

/// Returns the keys of all pages of a scan.
async fn scan(db: &Db, mut request: RecordRequest) -> Vec<Value> {
    let mut keys = Vec::new();
    loop {
        let reply = db.operate(&request).await.unwrap();
        keys.extend(reply["records"].as_array().unwrap().iter().map(|record| record["key"].clone()));
        let Some(next) = reply["next"].as_str() else { return keys };
        request.after = Some(next.to_owned());
    }
}

/// Small maps surround two large ones and one that was just cleared.
#[test]
fn scan_lists_entries_in_key_order() {
    paused(async {
        let db = alone(&backend(), 1);
        let mut all = Vec::new();
        for number in 10..60 {
            let owner = format!("p{number}");
            let len = match number {
                20 => 2_500,
                21 | 59 => 100,
                _ => 3,
            };
            let items = fill(&db, &owner, 0..len).await;
            if number == 21 {
                db.run(|tx| items.clear(tx, &owner)).await.unwrap();
            } else {
                all.extend((0..len).map(|n| json!([owner, (2 * n).to_string()])));
            }
        }
        let request = |prefix: Option<&str>, start: Option<&str>, count| {
            let mut request = RecordRequest::new(Scan, "item");
            request.prefix = prefix.map(str::to_owned);
            request.key = start.map(str::to_owned);
            request.count = count;
            request
        };
        assert_eq!(scan(&db, request(None, None, 10_000)).await, all);
        assert_eq!(scan(&db, request(None, None, 29)).await, all);
        assert_eq!(scan(&db, request(Some("p20"), None, 1_000)).await, all[30..2_530]);
        assert_eq!(scan(&db, request(Some("p11"), None, 2)).await, all[3..6]);
        assert_eq!(scan(&db, request(None, Some(r#"["p20",3]"#), 1_000)).await, all[32..]);
    });
}

#[test]
fn writes_change_one_entry_and_have_a_history() {
    paused(async {
        let db = alone(&backend(), 1);
        let items = fill(&db, "ann", 0..100).await;
        let key = r#"["ann",8]"#;
        assert_eq!(run(&db, Get, "item", key, "").await.unwrap()["value"]["count"], "4");
        assert_eq!(run(&db, Set, "item", key, r#"{"count":9}"#).await.unwrap()["before"]["count"], "4");
        assert_eq!(db.run(|tx| items.get(tx, &ann(), &8)).await, Ok(Some(item(9))));
        run(&db, Delete, "item", r#"["ann",10]"#, "").await.unwrap();
        run(&db, Delete, "item", key, "").await.unwrap();
        assert_eq!(db.run(|tx| items.len(tx, &ann())).await, Ok(98));
        let history = run(&db, History, "item", key, "").await.unwrap();
        let changes = history["changes"].as_array().unwrap().iter();
        let changes: Vec<_> =
            changes.map(|change| json!([change["reason"], change["value"]["count"]])).collect();
        assert_eq!(changes, [json!(["refund", "9"]), json!(["refund", null])]);
    });
}

#[test]
fn new_queue_entry_needs_the_next_number() {
    paused(async {
        let db = alone(&backend(), 1);
        let lines: Lines = db.queue().unwrap();
        db.run(|tx| lines.push(tx, &7, line("first"))).await.unwrap();
        let refusal = run(&db, Set, "line", "[7,5]", "{}").await.unwrap_err();
        assert!(refusal.to_string().contains("the next number, 2"), "{refusal}");
        run(&db, Set, "line", "[7,2]", "{}").await.unwrap();
        assert_eq!(db.run(|tx| lines.push(tx, &7, line("third"))).await, Ok(3));
    });
}
