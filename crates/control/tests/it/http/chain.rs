//! The hash chain under concurrent writers, and the detection of tampering.

use std::collections::BTreeSet;

use control::Store;
use control::audit::{AuditLog, Entry, Export, Format, verify, verify_file};
use control_store::{DatabaseSettings, Write, descending};
use serde_json::{Value, json};
use tokio::task::JoinSet;

const WRITERS: usize = 8;
const EACH: usize = 40;

fn key(seq: u64) -> String {
    format!("audit/{}", descending(seq))
}

async fn write_concurrently(stores: Vec<Store>) {
    let mut writers = JoinSet::new();
    for (number, store) in stores.iter().enumerate() {
        let log = AuditLog::start(store.clone(), &format!("c{number}"));
        writers.spawn(async move {
            for n in 0..EACH {
                log.note(Entry::new("ann", "test").with("n", n));
                while n % 2 == 1 && log.flush().await.is_err() {}
            }
        });
    }
    writers.join_all().await;
    let verified = verify(&stores[0], None).await.unwrap();
    assert_eq!((verified.problem, verified.entries), (None, (WRITERS * EACH) as u64));
    let rows = stores[0].scan_all::<Entry>("audit/").await.unwrap();
    let distinct: BTreeSet<_> =
        rows.iter().map(|row| (&row.value.instance, row.value.detail["n"].as_u64())).collect();
    assert_eq!(distinct.len(), WRITERS * EACH);
}

/// Holds: H-24.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn eight_writers_make_one_chain() {
    write_concurrently(vec![Store::memory().unwrap(); WRITERS]).await;
}

/// Holds: H-24.
#[cfg(feature = "shared-stores")]
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn eight_writers_make_one_chain_on_postgres() {
    let server = servers::Server::start(servers::Kind::Postgres).unwrap();
    let settings =
        DatabaseSettings { connections: 2, ..DatabaseSettings::new(&server.create("audit").unwrap()) };
    let mut stores = Vec::new();
    for _ in 0..WRITERS {
        stores.push(Store::database(&settings).await.unwrap());
    }
    write_concurrently(stores).await;
}

/// Returns a chain of 300 entries, which is more than one page, with its writer.
async fn chain() -> (Store, AuditLog) {
    let store = Store::memory().unwrap();
    let log = AuditLog::start(store.clone(), "a");
    (0..300).for_each(|n| log.note(Entry::new("ann", "test").with("n", n)));
    log.flush().await.unwrap();
    (store, log)
}

async fn entry(store: &Store, seq: u64) -> Value {
    store.get(&key(seq)).await.unwrap().unwrap().value
}

/// Sets keys, or deletes them if the value is null.
pub async fn tamper(store: &Store, changes: &[(String, Value)]) {
    let write = changes.iter().fold(Write::put("tampered", 0, &true), |write, (key, value)| match value {
        Value::Null => write.and_delete(key),
        value => write.and_put(key, value),
    });
    assert!(store.commit(write).await.unwrap());
}

pub async fn export(store: &Store) -> Vec<u8> {
    let (mut export, mut file) =
        (Export::start(store.clone(), Format::Json, |_| true).await.unwrap(), Vec::new());
    while let Some(chunk) = export.chunk().await.unwrap() {
        file.extend(chunk);
    }
    file
}

#[tokio::test]
async fn tampering_names_the_first_bad_entry() {
    for (case, seq, cause) in [
        ("edit", 270, "was changed"),
        ("add a field", 5, "was changed"),
        ("replace", 270, "does not link"),
        ("remove", 256, "is missing"),
        ("remove the first", 1, "is missing"),
        ("swap", 40, "out of order"),
    ] {
        let (store, _) = chain().await;
        let mut changes = vec![(key(seq), entry(&store, seq).await)];
        match case {
            "edit" => changes[0].1["actor"] = json!("bob"),
            "add a field" => changes[0].1["note"] = json!("approved"),
            "replace" => changes[0].1["prev"] = json!("0".repeat(64)),
            "swap" => changes = vec![(key(41), changes[0].1.take()), (key(40), entry(&store, 41).await)],
            _ => changes[0].1 = Value::Null,
        }
        tamper(&store, &changes).await;
        for verified in
            [verify(&store, None).await.unwrap(), verify_file(&export(&store).await[..], None).unwrap()]
        {
            let problem = verified.problem.unwrap();
            assert_eq!((verified.ok, verified.entries, problem.seq), (false, seq - 1, seq), "{case}");
            assert!(problem.message.contains(cause), "{case}: {}", problem.message);
        }
    }
}

#[tokio::test]
async fn removed_tail_stays_visible_after_more_writes() {
    let (store, log) = chain().await;
    tamper(&store, &[(key(299), Value::Null), (key(300), Value::Null)]).await;
    assert_eq!(verify(&store, None).await.unwrap().problem.unwrap().seq, 299);
    log.record(Entry::new("ann", "test")).await.unwrap();
    assert_eq!(verify(&store, None).await.unwrap().problem.unwrap().seq, 299);
}

#[tokio::test]
async fn removed_head_is_reported_and_blocks_no_writer() {
    let (store, log) = chain().await;
    tamper(&store, &[("audit-head".to_owned(), Value::Null)]).await;
    assert!(verify(&store, None).await.unwrap().problem.unwrap().message.contains("head record"));
    log.record(Entry::new("ann", "test")).await.unwrap();
    let verified = verify(&store, None).await.unwrap();
    assert_eq!((verified.ok, verified.entries), (true, 301));
}

#[tokio::test]
async fn saved_head_reveals_a_consistent_rollback() {
    let (store, _) = chain().await;
    let (saved, earlier) = (verify(&store, None).await.unwrap().head, entry(&store, 299).await);
    assert!(verify(&store, earlier["hash"].as_str()).await.unwrap().ok);
    tamper(&store, &[(key(300), Value::Null), ("audit-head".to_owned(), earlier)]).await;
    assert!(verify(&store, None).await.unwrap().ok);
    assert!(!verify(&store, Some(&saved)).await.unwrap().ok);
    let file = export(&store).await;
    assert!(!verify_file(&file[..], Some(&saved)).unwrap().ok);
    assert!(verify_file(&file[..file.len() - 3], None).is_err());
}
