//! Live settings.

use linkstead::settings::Secret;
use linkstead::testing::{Cluster, Result, simulated};
use serde_json::json;

use super::World;
use super::game::Shop;

#[tokio::test]
async fn overrides_apply_to_the_configured_values() -> Result {
    let world = World::start(&[("game.sale.title", "Spring")]).await?;
    let player = world.player_at(1).await?;
    for (words, sale) in [
        ("set game.sale percent=30", "Spring 30"),
        ("set game.sale title=2030", "2030 30"),
        ("rollback --section game.sale", "Spring 30"),
        ("set game.sale --reset", "Spring 0"),
    ] {
        world.data(words).await.unwrap();
        assert_eq!(player.request(Shop::SALE, ()).await?, sale);
    }
    for (words, cause) in [
        ("set game.sale percent=101", "use at most 100"),
        ("set game.sale percent=half", "percent: invalid type"),
        ("set game.sale precent=1", "precent"),
        ("set game.data path=x", "only tables, game.sale"),
    ] {
        let error = world.data(words).await.unwrap_err();
        assert!(error.contains(cause), "{error}");
    }
    assert_eq!(player.request(Shop::SALE, ()).await?, "Spring 0");
    Ok(())
}

/// Both authors saw no overrides.
#[simulated]
async fn waiting_requests_change_only_their_keys() -> Result {
    let world = World::start(&[]).await?;
    let set = |values| {
        world
            .cluster
            .call_function("data.set", json!({ "subject": "game.sale", "values": values, "seen": {} }))
    };
    set(json!({ "percent": 30 }))?.await?;
    set(json!({ "title": "Spring" }))?.await?;

    let conflict = set(json!({ "percent": 40 }))?.await.unwrap_err();
    assert!(conflict.message.contains("percent has changed since"), "{conflict}");
    assert_eq!(world.player_at(1).await?.request(Shop::SALE, ()).await?, "Spring 30");
    Ok(())
}

#[simulated]
async fn oldest_bundle_is_removed_at_the_limit() -> Result {
    let world = World::start(&[]).await?;
    for percent in 1..=100 {
        world
            .cluster
            .call_function("data.set", json!({ "subject": "game.sale", "values": { "percent": percent } }))?
            .await?;
    }

    let rollback = |version: u64| {
        world.cluster.call_function("data.rollback", json!({ "subject": "game.sale", "version": version }))
    };
    assert!(rollback(1)?.await.unwrap_err().message.contains("no longer stored"));
    rollback(2)?.await?;
    assert_eq!(world.player_at(1).await?.request(Shop::SALE, ()).await?, " 1");
    Ok(())
}

#[simulated]
async fn secret_in_a_live_section_stops_the_start() {
    #[derive(serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
    struct Keys {
        key: Option<Secret>,
    }
    let started = Cluster::start(|| linkstead::provider("game").live_settings::<Keys>("game.keys")).await;
    assert!(started.is_err_and(|error| error.to_string().contains("move the `Secret`")));
}
