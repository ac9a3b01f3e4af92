//! Opens an embedded store of format version 1. `up --game bazaar --controls 2 --data-dir` wrote it; never regenerate
//! or edit it. Its token, sessions and approval expire, so they are not checked.

use std::process::Command;

use control::Store;
use node::config::Time;
use serde_json::json;

use crate::http::client::Client;
use crate::http::world::{PASSWORD, column, config, instance};

const SCOPE: &str = "/scopes/bazaar/linkstead";
const HEAD: &str = "69544bed4a8120a1b9e1a88d07947921af05588b9f41574666c759719c4308f6";

#[tokio::test]
async fn store_of_format_1_opens_whole() {
    let (dir, archive) =
        (tempfile::tempdir().unwrap(), concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/http/store-v1.tar.gz"));
    servers::program::run(Command::new("tar").args(["-xzf", archive, "-C"]).arg(dir.path())).unwrap();
    let mut config = config();
    config.task_retention = Time::secs(3_650 * 24 * 3_600);
    let instance = instance(&config, "a", &Store::embedded(&dir.path().join("control")).await.unwrap()).await;
    let guest = Client::new(instance.http_addr());
    let root = guest.in_session(guest.login("root", PASSWORD).await);
    let list = async |path: &str, field: &str| root.get(path).await.ok()[field].as_array().unwrap().clone();

    let support = guest.login("support-1", PASSWORD).await.ok();
    assert_eq!(support["roles"], json!([{ "role": "support", "game": "*", "env": "*" }]));
    assert_eq!(
        list("/roles", "roles").await[5]["functions"],
        json!([{ "pattern": "player.*", "risk": "write" }])
    );

    let tasks = list(&format!("{SCOPE}/tasks"), "tasks").await;
    assert_eq!(column(&tasks, "state"), json!(["failed", "succeeded"]));
    assert_eq!(tasks[1]["result"], json!({ "paid": 3, "skipped": 0 }));
    assert_eq!(list(&format!("{SCOPE}/dead-letters"), "tasks").await, tasks[..1]);
    assert_eq!(list(&format!("{SCOPE}/tasks/06638ea4417a63b19555/events"), "events").await.len(), 12);

    // The two logins have extended the chain.
    let entries = list("/audit", "entries").await;
    assert_eq!((entries.len(), &entries[2]["hash"]), (21, &json!(HEAD)));
    assert!(entries.iter().any(|entry| entry["detail"]["arguments"]["note"] == "=1+1 玩家"));
    assert_eq!(root.get("/audit/verify").await.ok()["ok"], true);
}
