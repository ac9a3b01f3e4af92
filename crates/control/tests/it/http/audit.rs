//! The entries that requests leave, and their listing and export.

use control::audit::{AuditLog, Entry};
use control_store::Update;
use serde_json::{Value, json};

use crate::http::world::{World, call_path, column};

/// Holds: H-23.
#[tokio::test]
async fn forwarded_call_leaves_one_entry_at_the_owner() {
    let world = World::start().await;
    let (ann, _) = world.other(&world.operator("ann", "operator").await).token(false).await;
    let send = call_path("mail.send", "invoke");
    ann.post(&send, json!({ "arguments": { "to": "bob", "password": "p" }, "reason": "ticket 7" }))
        .await
        .ok();
    ann.post(&send, json!({ "arguments": { "fail": true } })).await.expect(422);
    world.admin.post(&send, Value::Null).await.ok();
    let entries = world.audit("function=mail.send").await;
    let (owner, mut caller): (Vec<_>, Vec<_>) =
        entries.into_iter().partition(|entry| entry["forwarded"] == true);
    assert_eq!(column(&owner, "outcome"), json!(["ok", "failed"]));
    for (field, value) in [("actor", "ann"), ("instance", "a"), ("agent", "game-1"), ("action", "invoke")] {
        assert_eq!(column(&owner, field), json!([value, value]));
    }
    caller.retain(|entry| entry["instance"] == "b");
    assert_eq!(column(&caller, "outcome"), json!(["started", "ok", "started", "failed"]));
    assert_eq!((&caller[0]["call"], &caller[0]["token"]), (&caller[1]["call"], &json!("script")));
    assert_eq!(
        caller[0]["detail"],
        json!({ "arguments": { "to": "bob", "password": "***" }, "reason": "ticket 7" })
    );
    assert_eq!(world.admin.get("/audit/verify").await.ok()["ok"], true);
}

/// An unreadable head record makes every append fail, and leaves the rest of the store usable.
#[tokio::test]
async fn write_does_not_run_without_its_entry() {
    let world = World::start().await;
    world.audit("").await;
    let head = world
        .store
        .update("audit-head", |head| (Update::Put(json!("damaged")), head.unwrap()))
        .await
        .unwrap();
    world.admin.post(&call_path("mail.send", "invoke"), Value::Null).await.fails(503, "store_unavailable");
    world.admin.post(&call_path("mail.list", "invoke"), Value::Null).await.ok();
    world.admin.get("/audit").await.ok();
    world.store.update("audit-head", |_| (Update::Put(head.clone()), ())).await.unwrap();
    assert_eq!(column(&world.audit("action=invoke").await, "outcome"), json!(["started", "failed", "ok"]));
    assert!(world.game.calls("mail.send").is_empty());
}

#[tokio::test]
async fn pages_and_exports_cover_every_entry() {
    let world = World::start().await;
    let log = AuditLog::start(world.store.clone(), "c");
    (0..600).for_each(|n| log.note(Entry::new(["ann", "bob"][n % 2], "test").with("n", n)));
    log.flush().await.unwrap();
    let (mut seen, mut after) = (Vec::new(), String::new());
    loop {
        let page = world.admin.get(&format!("/audit?actor=bob&count=70{after}")).await.ok();
        seen.extend(
            page["entries"].as_array().unwrap().iter().map(|entry| entry["detail"]["n"].as_u64().unwrap()),
        );
        let Some(next) = page["next"].as_str() else { break };
        after = format!("&after={next}");
    }
    assert_eq!(seen, Vec::from_iter((0..300).rev().map(|n| 2 * n + 1)));
    assert_eq!(world.audit("until_ms=5").await.len() + world.audit("game=other").await.len(), 0);
    for query in ["count=0", "count=201", "outcome=fine", "actr=ann", "after=x"] {
        world.admin.get(&format!("/audit?{query}")).await.fails(400, "invalid");
    }
    let export = world.admin.get("/audit/export").await;
    let verified = control::audit::verify_file(export.text.as_bytes(), None).unwrap();
    assert_eq!((verified.ok, verified.entries), (true, 603));
    assert_eq!(world.admin.get("/audit/verify").await.ok()["head"], verified.head);
}

#[tokio::test]
async fn csv_cells_cannot_become_formulas() {
    let world = World::start().await;
    let log = AuditLog::start(world.store.clone(), "c");
    let actors = ["=1+1", "+1", "-1", "@sum", "\t=1", " =1", "a,\"b\"\n=1"];
    actors.iter().for_each(|actor| log.note(Entry::new(actor, "test").with("reason", "=1")));
    log.flush().await.unwrap();
    let export = world.admin.get("/audit/export?format=csv&action=test").await;
    assert_eq!(export.header("content-disposition"), "attachment; filename=\"audit.csv\"");
    let rows: Vec<_> =
        csv::Reader::from_reader(export.text.as_bytes()).records().map(Result::unwrap).collect();
    let cells: Vec<_> = rows.iter().map(|row| &row[3]).collect();
    assert_eq!(cells, ["'=1+1", "'+1", "'-1", "'@sum", "'\t=1", "' =1", "a,\"b\"\n=1"]);
    assert_eq!(&rows[0][14], r#"{"reason":"=1"}"#);
}

#[tokio::test]
async fn any_player_name_is_found_and_exported() {
    let world = World::start().await;
    let log = AuditLog::start(world.store.clone(), "c");
    let names = ["the \"boss\"", "back\\slash", " 玩家 & 100%+", "x;=1+1", "joanna", "ann", "account"];
    for name in names {
        for arguments in [json!({ "account": name }), json!({ "key": json!([name, 1]).to_string() })] {
            log.note(Entry::new("mia", "test").with("arguments", arguments));
        }
    }
    log.flush().await.unwrap();
    for (filter, names) in [("account", &names[..]), ("text", &names[..5])] {
        for name in names {
            let escaped = Vec::from_iter(name.bytes().map(|byte| format!("%{byte:02x}"))).concat();
            assert_eq!(world.audit(&format!("{filter}={escaped}")).await.len(), 2, "{filter} {name}");
        }
    }
    let plain = world.admin.get("/audit/export?format=csv&action=test").await.text;
    assert_eq!(
        world.admin.get("/audit/export?format=csv_bom&action=test").await.text,
        format!("\u{feff}{plain}")
    );
    assert!(!plain.contains(";="));
    let rows = csv::Reader::from_reader(plain.as_bytes()).into_records().step_by(2);
    let exported = rows.map(|row| row.unwrap()[14].parse::<Value>().unwrap()["arguments"]["account"].clone());
    assert_eq!(Vec::from_iter(exported), names);
}
