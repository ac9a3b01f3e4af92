//! The removal of an erased account's text from the control store, and the chain's protection of that text.

use std::time::Duration;

use agent::Scope;
use control::Store;
use control::audit::{AuditLog, Entry, Export, Format, verify, verify_file};
use control_store::descending;
use node::config::Time;
use serde_json::{Value, json};

use crate::http::chain::{export, tamper};
use crate::http::world::{FOUND_BY_NAME as ACCOUNT, S, World, call_path, eventually, id};

async fn start() -> World {
    World::with(|config| config.cluster.heartbeat = Time(Duration::from_millis(100))).await
}

async fn dump(store: &Store) -> String {
    let rows = store.scan_all::<Value>("").await.unwrap();
    Value::from_iter(rows.into_iter().map(|row| row.value)).to_string()
}

fn list_as_erased(world: &World, account: &str) {
    world.game.erased.lock().push(json!({ "account": account, "erased_ms": 1 }));
}

async fn until_erased(world: &World, account: &str) {
    eventually(async || world.store.get::<u64>(&format!("erased/isles/live/{account}")).await.unwrap()).await;
}

fn erasable_log(store: &Store) -> AuditLog {
    let log = AuditLog::start(store.clone(), "c");
    log.set_erasable(|_| true);
    log
}

fn entry_about(env: &str, text: &str) -> Entry {
    let mut entry = Entry::new("mia", "test").with("arguments", json!({ "account": ACCOUNT, "text": text }));
    entry.scope = Scope::new("isles", env).ok();
    entry
}

#[tokio::test]
async fn erasure_leaves_no_text_and_a_valid_chain() {
    let world = start().await;
    let admin = world.other(&world.admin);
    let keyed = admin.with("idempotency-key", "k");
    let call = |arguments: Value| json!({ "arguments": arguments, "reason": "Zelda asked" });
    let about = call(json!({ "account": ACCOUNT, "text": "Dear Zelda" }));
    let send = call_path("mail.send", "invoke");
    keyed.post(&send, about.clone()).await.ok();
    admin.post(&send, call(json!({ "name": "Zelda" }))).await.ok();
    admin
        .post(&send, call(json!({ "key": json!([ACCOUNT, 1]).to_string(), "fail": true })))
        .await
        .expect(422);
    admin
        .post(&send, json!({ "arguments": { "account": format!("{ACCOUNT}0"), "text": "Dear Bob" } }))
        .await
        .ok();
    admin
        .post(&call_path("mail.list", "invoke"), json!({ "arguments": { "search_text": "Zelda@" } }))
        .await
        .ok();
    admin.get("/audit/export?text=Zelda").await;
    for task in [about.clone(), call(json!({ "to": [ACCOUNT], "fail": true }))] {
        world.ended(&admin.post(&call_path("job.run", "start"), task).await.ok()).await;
    }
    let request = async |body: Value| {
        let reply = admin.post(&call_path("server.wipe", "invoke"), body).await.expect(202);
        format!("/approvals/{}/approve", id(&reply["approval"]))
    };
    let approver = world.operator("sue", "supervisor").await;
    approver.post(&request(call(json!({ "name": "Zelda" }))).await, json!({ "comment": "Zelda" })).await.ok();
    let pending = request(about.clone()).await;
    erasable_log(&world.store).record(entry_about("test", "Dear tester")).await.unwrap();
    assert!(world.audit("text=Zelda").await.len() > 10);
    let saved = verify(&world.store, None).await.unwrap().head;

    list_as_erased(&world, ACCOUNT);
    until_erased(&world, ACCOUNT).await;
    let stored = dump(&world.store).await;
    assert!(!stored.contains("Zelda"), "{stored}");
    assert!(stored.contains("Dear Bob") && stored.contains("Dear tester"));
    assert_eq!(verify(&world.store, Some(&saved)).await.unwrap().problem, None);
    assert_eq!(verify_file(&export(&world.store).await[..], Some(&saved)).unwrap().problem, None);
    assert_eq!(world.audit(&format!("account={ACCOUNT}&env=live")).await[0]["action"], "audit.erase");
    assert!(world.audit("function=support.erasure.list").await.is_empty());
    // No call runs again, or without its arguments.
    keyed.post(&send, about).await.fails(409, "conflict");
    approver.post(&pending, json!({})).await.fails(409, "conflict");
    assert_eq!(admin.get(&format!("{S}/dead-letters")).await.ok()["tasks"], json!([]));
}

#[tokio::test]
async fn running_task_is_erased_after_its_end() {
    let world = start().await;
    let arguments = json!({ "account": ACCOUNT, "text": "Zelda", "wait": true });
    let task = world.admin.post(&call_path("job.run", "start"), json!({ "arguments": arguments })).await.ok();
    list_as_erased(&world, ACCOUNT);
    list_as_erased(&world, "later");
    until_erased(&world, "later").await;
    assert_eq!(world.admin.get(&format!("{S}/tasks/{}", id(&task))).await.ok()["arguments"], arguments);
    world.game.gate.add_permits(1);
    until_erased(&world, ACCOUNT).await;
    assert!(!dump(&world.store).await.contains("Zelda"));
    assert_eq!(world.ended(&task).await["state"], "succeeded");
}

#[tokio::test]
async fn export_during_an_erasure_verifies() {
    let world = start().await;
    let log = erasable_log(&world.store);
    (0..300).for_each(|_| log.note(entry_about("live", "Zelda")));
    log.flush().await.unwrap();
    let mut export = Export::start(world.store.clone(), Format::Json, |_| true).await.unwrap();
    let mut file = export.chunk().await.unwrap().unwrap();
    list_as_erased(&world, ACCOUNT);
    until_erased(&world, ACCOUNT).await;
    while let Some(chunk) = export.chunk().await.unwrap() {
        file.extend(chunk);
    }
    assert_eq!(verify_file(&file[..], None).unwrap().problem, None);
    assert!(!dump(&world.store).await.contains("Zelda"));
}

async fn chain_with_text() -> Store {
    let store = Store::memory().unwrap();
    let log = erasable_log(&store);
    (0..3).for_each(|_| log.note(entry_about("live", "Zelda")));
    log.flush().await.unwrap();
    store
}

#[tokio::test]
async fn changed_or_removed_text_is_detected() {
    let key = format!("audit-text/{}", descending(2));
    for field in ["arguments", "reason", "approved_by", "text_salt", ""] {
        let store = chain_with_text().await;
        let mut text = store.get::<Value>(&key).await.unwrap().unwrap().value;
        text[field] = json!("forged");
        let (text, cause) =
            if field.is_empty() { (Value::Null, "has lost its text") } else { (text, "was changed") };
        tamper(&store, &[(key.clone(), text)]).await;
        let file = export(&store).await;
        for verified in [verify(&store, None).await.unwrap(), verify_file(&file[..], None).unwrap()] {
            let message = verified.problem.unwrap().message;
            assert!(message.starts_with(&format!("entry 2 {cause}")), "{field}: {message}");
        }
    }
}

/// During an upgrade, an instance of an earlier release hashes each stored entry whole.
#[tokio::test]
async fn stored_entries_keep_the_earlier_hash_rule() {
    let rows = chain_with_text().await.scan_all::<Value>("audit/").await.unwrap();
    assert_eq!(rows.len(), 3);
    assert_hashed_whole(rows.into_iter().map(|row| row.value));
}

/// A program that verifies exports by the rule of 0.1.1 keeps working until a game lists erasures.
#[tokio::test]
async fn other_games_exports_keep_the_earlier_hash_rule() {
    let world = World::without_erasures().await;
    world
        .admin
        .post(&call_path("mail.send", "invoke"), json!({ "arguments": { "name": "Zelda" } }))
        .await
        .ok();
    assert!(!world.audit("text=Zelda").await.is_empty());
    assert!(world.audit(&format!("text={ACCOUNT}")).await.is_empty());
    assert_hashed_whole(serde_json::from_slice::<Vec<Value>>(&export(&world.store).await).unwrap());
}

fn assert_hashed_whole(entries: impl IntoIterator<Item = Value>) {
    for mut entry in entries {
        let stated = entry.as_object_mut().unwrap().remove("hash").unwrap();
        entry.sort_all_objects();
        let digest = ring::digest::digest(&ring::digest::SHA256, entry.to_string().as_bytes());
        assert_eq!(stated, Vec::from_iter(digest.as_ref().iter().map(|byte| format!("{byte:02x}"))).concat());
    }
}

/// The fixture has the rows of two calls, the first of them erased. Never regenerate it.
#[tokio::test]
async fn stored_text_of_format_1_verifies_and_erases() {
    let store = Store::memory().unwrap();
    let fixture =
        std::fs::read(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/http/audit-text-v1.json")).unwrap();
    tamper(&store, &serde_json::from_slice::<Vec<_>>(&fixture).unwrap()).await;
    let saved = verify_file(&export(&store).await[..], None).unwrap();
    assert_eq!(saved.problem, None);
    let world = World::on(store, |config| config.cluster.heartbeat = Time(Duration::from_millis(100))).await;
    assert_eq!(world.audit("text=Dear").await[0]["detail"]["reason"], "补偿");
    list_as_erased(&world, "bob");
    until_erased(&world, "bob").await;
    assert!(!dump(&world.store).await.contains("Dear"));
    assert_eq!(verify(&world.store, Some(&saved.head)).await.unwrap().problem, None);
}
