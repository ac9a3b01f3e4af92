//! The built-in functions for the provider and its records.

use linkstead::gm::Cause;
use linkstead::serde_json::{Value, json};
use linkstead::testing::{self, Cluster, simulated};

use super::{Letter, Purse, call, failure, provider};

#[simulated]
async fn without_settings_there_are_bans_and_no_agent() -> testing::Result {
    let cluster = Cluster::start(provider).await?;
    assert_eq!(cluster.provider(0)?.status().get("control"), Some(&Value::Null));
    let tables = call(&cluster, "record.tables", json!({})).await?.to_string();
    assert!(tables.contains("purse") && tables.contains("_bans"), "{tables}");
    Ok(())
}

#[simulated]
async fn status_follows_drain_and_undrain() -> testing::Result {
    let cluster = Cluster::start(provider).await?;
    for (id, disabled) in [("provider.drain", true), ("provider.undrain", false)] {
        assert_eq!(call(&cluster, id, json!({})).await?, json!({ "acknowledged": 1, "failed": [] }));
        let status = call(&cluster, "provider.status", json!({})).await?;
        assert!(status["disabled"] == disabled && status["started_at"].is_string(), "{status}");
    }
    let nodes = call(&cluster, "cluster.nodes", json!({})).await?;
    assert!(nodes.as_array().unwrap().iter().any(|node| node["node"] == "game-1"), "{nodes}");
    assert_eq!(call(&cluster, "match.list", json!({})).await?, json!([]));
    assert_eq!(failure(&cluster, "match.show", json!({ "id": 7 })).await.cause, Cause::Failed);
    Ok(())
}

#[simulated]
async fn edits_carry_operator_and_reason() -> testing::Result {
    let cluster = Cluster::start(provider).await?;
    let set = |value, reason| json!({ "table": "purse", "key": "ann", "value": value, "reason": reason });
    call(&cluster, "record.set", set(json!(r#"{"coins":4}"#), "refund")).await?;
    assert_eq!(cluster.record::<Purse>("ann").await?, Some(Purse { coins: 4 }));
    for bad in [set(json!({ "coins": 5 }), " "), set(json!({ "gems": 5 }), "typo")] {
        assert_eq!(failure(&cluster, "record.set", bad).await.cause, Cause::InvalidArguments);
    }
    let record = json!({ "table": "purse", "key": "ann" });
    assert_eq!(call(&cluster, "record.get", record.clone()).await?["value"], json!({ "coins": 4 }));
    call(&cluster, "record.delete", json!({ "table": "purse", "key": "ann", "reason": "wipe" })).await?;
    let history = call(&cluster, "record.history", record).await?;
    let actors =
        history["changes"].as_array().unwrap().iter().map(|it| json!([it["operator"], it["reason"]]));
    assert_eq!(actors.collect::<Value>(), json!([["test", "refund"], ["test", "wipe"]]));
    Ok(())
}

/// One record alone exceeds the limit of a result.
#[simulated]
async fn scan_pages_fit_into_a_result() -> testing::Result {
    let cluster = Cluster::start(provider).await?;
    for (number, kib) in (0..).zip([200, 200, 200, 600, 1]) {
        cluster.put_record(("ann".to_owned(), number), Letter { text: "x".repeat(kib * 1_024) }).await?;
    }
    let (mut after, mut seen) = (Value::Null, Vec::new());
    while seen.is_empty() || !after.is_null() {
        let mut page = call(&cluster, "record.scan", json!({ "table": "letter", "after": after })).await?;
        assert!(page.to_string().len() <= 512 * 1_024);
        let records = page["records"].as_array().unwrap().iter();
        seen.extend(records.map(|record| (record["key"][1].as_u64().unwrap(), record["omitted"] == true)));
        after = page["next"].take();
    }
    assert_eq!(seen, [(0, false), (1, false), (2, false), (3, true), (4, false)]);
    Ok(())
}
