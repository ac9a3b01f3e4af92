//! A script's tables as operators and the schema check see them.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use linkstead::crates::tables::operator::{RecordOperation, RecordRequest};
use linkstead::testing::{Cluster, Result, simulated};
use serde_json::json;

use crate::{CODE, Game, train};

#[simulated]
async fn record_shows_defaults_and_only_unset_as_null() -> Result {
    let cluster = Game::new().cluster().start().await?;
    train(&*cluster.player("ann").await?, 0).await?;

    let mut request = RecordRequest::new(RecordOperation::Get, "hero");
    request.key = Some("ann".to_owned());
    let record = cluster.db()?.operate(&request).await.unwrap();
    assert_eq!(record["value"], json!({ "name": "ann", "power": "0", "left": null, "right": null }));
    Ok(())
}

#[tokio::test]
async fn refused_table_gets_a_remedy_for_scripts() -> Result {
    let renamed = CODE.replace("  durability:", "  name: \"champion\", durability:");
    let games = [Game::new(), Game::with_code(&renamed)].map(|game| game.provider());
    let is_changed = Arc::new(AtomicBool::new(false));
    let chosen = is_changed.clone();
    let mut cluster = Cluster::start(move || games[usize::from(chosen.load(Ordering::SeqCst))]()).await?;

    is_changed.store(true, Ordering::SeqCst);
    cluster.stop_provider(0).await?;
    cluster.restart_provider(0).await?;
    linkstead::testing::eventually("the refusal is listed", async || {
        let listed = cluster.call_function("data.list", serde_json::json!({}))?.await?;
        Ok(listed.to_string().contains(r#"add `name: \"hero\"` to its options"#))
    })
    .await
}
