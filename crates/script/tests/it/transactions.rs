//! Handlers, views, pushes, indexes, timers, functions and hooks.

use std::time::Duration;

use linkstead::client::Event;
use linkstead::testing::{Cluster, Result, eventually, expect_value, simulated};
use serde_json::json;

use crate::{CODE, Game, call, order, power, rpc, train};

#[simulated]
async fn repeated_request_runs_once_and_is_exact() -> Result {
    let cluster = Game::new().cluster().start().await?;
    let ann = cluster.player("ann").await?;

    let request = crate::Order { request_id: 7, ..order("", i64::MAX) };
    for _ in 0..2 {
        assert_eq!(ann.request(rpc("train"), request.clone()).await?.power, i64::MAX);
    }
    assert!(train(&ann, 1).await.is_err());
    assert_eq!(power(&ann, "ann").await?, i64::MAX);
    Ok(())
}

/// The script catches the cache miss of the receiver's record, which must not commit half of the gift.
#[simulated]
async fn gift_reaches_record_view_and_push() -> Result {
    let mut cluster = Game::new().cluster().providers(2).start().await?;
    let ann = cluster.player("ann").await?;
    let bob = cluster.player("bob").await?;
    let mut seen = bob.subscribe(rpc("hero"), order("bob", 0)).await?;

    assert_eq!(call(&ann, "gift", "bob", 5).await?.power, -5);
    expect_value(&mut seen, |hero| hero.power == 5).await?;
    bob.expect_event(|event| matches!(event, Event::Push(push) if push.type_id.module().0 == 1)).await?;

    for provider in 0..2 {
        cluster.kill_provider(provider).await?;
        cluster.restart_provider(provider).await?;
    }
    assert_eq!(power(&*cluster.player("eve").await?, "bob").await?, 5);
    Ok(())
}

#[simulated]
async fn indexes_find_and_order_records() -> Result {
    let cluster = Game::new().cluster().start().await?;
    for (account, amount) in [("ann", -3), ("Bob", 9), ("eve", 4)] {
        train(&*cluster.player(account).await?, amount).await?;
    }

    let other = cluster.player("bob").await?;
    assert_eq!(call(&other, "find", "BOB", 0).await?.power, 9);
    assert_eq!(call(&other, "strongest", "", 0).await?.name, "Bob");
    assert!(train(&other, 1).await.is_err(), "its name is in use");
    Ok(())
}

#[simulated]
async fn timer_job_and_function_are_transactions() -> Result {
    let cluster = Game::new().cluster().start().await?;
    let ann = cluster.player("ann").await?;
    call(&ann, "later", "", 3).await?;

    let boosted = cluster.call_function("camp.boost", json!({ "name": "ann", "amount": 4 }))?.await?;
    assert_eq!(boosted, json!({ "name": "ann", "power": "4" }));

    cluster.advance(Duration::from_secs(25 * 3_600)).await?;
    eventually("both have run", async || Ok(power(&ann, "ann").await? == 7 && power(&ann, "days").await? > 0))
        .await
}

/// The handler edits a record, and calls the kit, whose hook edits the same record.
#[simulated]
async fn hook_and_handler_share_their_edits() -> Result {
    let cluster = Game::new().cluster().start().await?;
    let ann = cluster.player("ann").await?;

    let hero = call(&ann, "rename", "bad name", 0).await?;
    assert_eq!((hero.name.as_str(), hero.power), ("good name", 101));
    assert_eq!(power(&ann, "ann").await?, 101);
    Ok(())
}

#[simulated]
async fn hooks_export_and_erase_a_player() -> Result {
    let game = Game::new().provider();
    let parts = std::sync::Arc::new(std::sync::OnceLock::new());
    let found = parts.clone();
    let cluster = Cluster::start(move || crate::rust_modules::with_parts(game(), found.clone())).await?;
    train(&*cluster.player("ann").await?, 5).await?;

    let privacy = parts.get().unwrap().privacy()?;
    let ann = linkstead::prelude::Account::new("ann")?;
    assert_eq!(privacy.export(&ann).await?["game"], json!({ "name": "ann", "power": 5 }));

    linkstead::prelude::DbExt::transact(&cluster.db()?, |tx| privacy.erase_now(tx, &ann)).await?;
    let bob = cluster.player("bob").await?;
    eventually("the record is erased", async || Ok(power(&bob, "ann").await? == 0)).await
}

#[test]
fn simulation_finds_a_planted_bug() {
    let simulate = |code: &str| Game::with_code(code).cluster().providers(2).simulated(1).run_bots(4, 5);
    simulate(CODE).unwrap();

    let failure = simulate(&CODE.replace("tx.account, -amount", "tx.account, 0n")).unwrap_err();
    assert!(failure.to_string().contains("gifts create no power"), "{failure}");
}

#[simulated]
async fn random_numbers_and_cut_texts_are_valid() -> Result {
    let cluster = Game::new().cluster().start().await?;
    let ann = cluster.player("ann").await?;

    let first = call(&ann, "random", "", 0).await?;
    assert_eq!(first.name, "\u{fffd}");
    assert_ne!(call(&ann, "random", "", 0).await?.power, first.power);
    Ok(())
}

#[test]
fn script_without_a_module_keeps_its_invariant() {
    let code = r#"const api = require("linkstead");
        api.bot(async () => {});
        api.invariant("it is checked", async () => { throw new Error("broken"); });"#;
    let failure = Game::with_code(code).cluster().simulated(1).run_bots(1, 1).unwrap_err();
    assert!(failure.to_string().contains("it is checked"), "{failure}");
}
