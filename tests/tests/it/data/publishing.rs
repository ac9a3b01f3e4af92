//! Versions of the tables.

use std::cell::Cell;
use std::process::Command;
use std::sync::atomic::Ordering;
use std::time::{Duration, SystemTime};

use linkstead::client::{Client, Options};
use linkstead::data::{DataError, GameData, ReadOptions, Row};
use linkstead::testing::{Result, eventually, expect_value, simulated};
use serde_json::json;
use servers::Process;

use super::game::{self, Shop};
use super::{Level, World, program, save};

const LATER: &str = "2200-01-01T00:00Z";

impl World {
    async fn reach_later(&self) -> Result {
        let later = SystemTime::UNIX_EPOCH + Duration::from_secs(7_258_118_400);
        self.cluster.advance(later.duration_since(self.cluster.now())?).await
    }

    /// Publishes the data of the later build, and starts that on provider 1.
    async fn upgrade(&mut self) -> Result {
        std::fs::write(self.dir.path().join("design/levels.csv"), "number\n1\n")?;
        let built =
            game::schema().table::<Level>().build(self.dir.path().join("design"), &ReadOptions::default())?;
        std::fs::write(self.dir.path().join("later.bundle"), built.bundle.bytes())?;
        self.data("publish later.bundle").await.unwrap();
        self.is_upgraded.store(true, Ordering::SeqCst);
        self.cluster.restart_provider(1).await
    }
}

/// Requests alternate between the providers, so a provider that lagged would return an earlier price.
#[tokio::test]
async fn publications_fail_no_request_and_never_go_back() -> Result {
    let world =
        World::start(&[("linkd.frames_per_second", "100000"), ("linkd.frames_burst", "100000")]).await?;
    let players = [world.player_at(0).await?, world.player_at(1).await?];
    let at_least = Cell::new(10);
    let playing = async {
        for player in players.iter().cycle().take_while(|_| at_least.get() < 15) {
            let before = at_least.get();
            let price = player.request(Shop::PRICE_TWICE, ()).await.unwrap();
            assert!(price >= before);
            at_least.set(price.max(at_least.get()));
        }
    };
    let publishing = async {
        for price in 11..=15 {
            assert!(world.publish(price).await.unwrap().ends_with(&format!("as version {}", price - 9)));
            at_least.set(price);
        }
    };
    tokio::join!(playing, publishing);
    assert!(world.publish(15).await.unwrap().starts_with("nothing has changed"));
    Ok(())
}

#[tokio::test]
async fn rollback_reaches_views_and_outlasts_the_files() -> Result {
    let mut world = World::start(&[]).await?;
    assert!(world.data("rollback").await.unwrap_err().contains("no such earlier version"));
    let player = world.player_at(1).await?;
    let mut price = player.subscribe(Shop::PRICE, ()).await?;
    save(world.dir.path(), 20);
    world.data("build").await.unwrap();
    assert!(world.publish("many").await.unwrap_err().contains("items.csv, row 2, column B (price)"));
    world.data("publish data.bundle").await.unwrap();
    expect_value(&mut price, |price| *price == 20).await?;
    world.data("rollback --note mistake").await.unwrap();
    expect_value(&mut price, |price| *price == 10).await?;
    assert!(world.data("list").await.unwrap().contains(r#"by "operator (command line)"  note "mistake""#));
    world.data("rollback 2").await.unwrap();
    assert!(world.data("list").await.unwrap().contains(r#"note "rollback to version 2""#));
    for provider in [0, 1] {
        world.cluster.kill_provider(provider).await?;
    }
    for provider in [0, 1] {
        world.cluster.restart_provider(provider).await?;
    }
    assert_eq!(world.price().await?, 20);
    Ok(())
}

/// A part of a bundle and this note are both larger than a call of the console may be.
#[tokio::test]
async fn command_publishes_a_bundle_of_several_parts() -> Result {
    let world = World::start(&[]).await?;
    // Such ids do not compress.
    let id = |number: u128| number.wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835);
    let rows = Vec::from_iter((1..=40_000).map(|number| format!("item-{:x},1", id(number))));
    save(world.dir.path(), format!("20\n{}", rows.join("\n")));
    world.data("build").await.unwrap();
    assert!(std::fs::metadata(world.dir.path().join("data.bundle"))?.len() > 512 * 1024);

    world.data(&format!("publish data.bundle --note {}", "n".repeat(2_000))).await.unwrap();
    assert_eq!(world.price().await?, 20);
    Ok(())
}

/// Its operators could otherwise store code, and read every row.
#[simulated]
async fn console_lacks_the_functions_of_the_ops_port() -> Result {
    let world = World::start(&[]).await?;
    let ids = world.cluster.provider(0)?.functions().into_iter().map(|function| function.id);
    let mut ids = Vec::from_iter(ids.filter(|id| id.starts_with("data.") || id.starts_with("rehearsal.")));
    ids.sort();
    let shared = ["cancel", "check", "diff", "list", "publish", "rollback", "set", "upload"];
    assert_eq!(ids, shared.map(|name| format!("data.{name}")));

    for id in ["data.bundle.part", "rehearsal.scan"] {
        let failure = world.cluster.call_function(id, json!({}))?.await.unwrap_err();
        assert!(failure.message.contains("has no function"), "{failure}");
    }
    Ok(())
}

#[tokio::test]
async fn one_refusal_stops_a_publication_also_at_its_time() -> Result {
    let mut world = World::start(&[]).await?;
    world.upgrade().await?;
    let refusal = world.publish(20).await.unwrap_err();
    assert!(refusal.contains("game-2 refuses it") && refusal.contains("table levels"), "{refusal}");

    // The earlier build schedules the same files.
    world.is_upgraded.store(false, Ordering::SeqCst);
    world.cluster.restart_provider(1).await?;
    world.data(&format!("publish --at {LATER}")).await.unwrap();
    world.is_upgraded.store(true, Ordering::SeqCst);
    world.cluster.restart_provider(1).await?;

    world.reach_later().await?;
    eventually("the refusal is listed", async || {
        Ok(world.data("list").await.unwrap().contains("game-2 refuses"))
    })
    .await?;
    assert_eq!(world.price().await?, 10);
    Ok(())
}

#[simulated]
async fn build_that_refuses_the_data_starts_only_with_its_own() -> Result {
    for publishes in ["false", "true"] {
        let mut world = World::start(&[("game.data.publish_at_start", publishes)]).await?;
        std::fs::write(world.dir.path().join("design/levels.csv"), "number\n1\n")?;
        world.is_upgraded.store(true, Ordering::SeqCst);
        match world.cluster.restart_provider(1).await {
            Ok(()) => assert_eq!(publishes, "true"),
            Err(error) => {
                assert!(
                    publishes == "false" && error.to_string().contains("publish its tables first"),
                    "{error}"
                )
            }
        }
    }
    Ok(())
}

#[tokio::test]
async fn scheduled_version_outlives_its_provider_and_counts_once() -> Result {
    let mut world = World::start(&[]).await?;
    assert!(world.data("publish --at 2020-01-01T00:00Z").await.unwrap_err().contains("has passed"));
    for price in [20, 30] {
        save(world.dir.path(), price);
        world.data(&format!("publish --at {LATER}")).await.unwrap();
    }
    world.data("cancel 2").await.unwrap();
    world.cluster.kill_provider(0).await?;
    world.cluster.restart_provider(0).await?;
    assert_eq!(world.price().await?, 10);
    world.reach_later().await?;
    let player = world.player_at(0).await?;
    expect_value(&mut player.subscribe(Shop::PRICE, ()).await?, |price| *price == 20).await?;
    let tables = &world.cluster.call_function("data.list", json!({}))?.await?["subjects"][0];
    assert_eq!((&tables["versions"][0]["number"], &tables["scheduled"]), (&json!(2), &json!([])));
    Ok(())
}

/// The random keys make a bundle of two parts.
#[tokio::test]
async fn clients_fetch_only_the_published_version() -> Result {
    #[derive(Row)]
    #[row(table = "items")]
    struct ClientItem {
        #[row(key)]
        id: String,
        price: Option<u64>,
    }
    let world = World::start(&[]).await?;
    let player = world.player_at(1).await?;
    let first = player.request(GameData::CURRENT, ()).await?;
    let key =
        |row: u64| String::from_iter((0..100).map(|at| format!("{:x}", base::hash::mix(row * 100 + at))));
    save(world.dir.path(), (0..700).fold("10".to_owned(), |text, row| text + &format!("\n{},1", key(row))));
    let hash = world.data("upload").await.unwrap();
    assert_eq!(player.request(GameData::CURRENT, ()).await?, first);
    assert_eq!(
        world.cluster.call_function("data.diff", json!({ "to": hash }))?.await?["tables"][0]["added"],
        700
    );
    world.cluster.call_function("data.publish", json!({ "hash": &hash[..8] }))?.await?;
    let outdated = player.request(GameData::FETCH, first.requests().next().unwrap()).await;
    assert!(outdated.is_err_and(|error| error.is(DataError::Outdated)));
    let mut items: Vec<ClientItem> = Vec::new();
    for request in player.request(GameData::CURRENT, ()).await?.requests() {
        items.extend(player.request(GameData::FETCH, request).await?.rows()?);
    }
    assert_eq!((items.len(), &*items[700].id, items[700].price), (701, "sword", None));
    Ok(())
}

#[tokio::test]
async fn dev_reloads_on_save_and_survives_a_mistake() -> Result {
    let dir = tempfile::tempdir()?;
    save(dir.path(), 10);
    let mut command = Command::new(program());
    command.current_dir(&dir).args("dev --base-port 0 --web off --controls 0 --providers 2".split(' '));
    let mut dev = Process::spawn_with_log(command);
    let banner = dev.wait_for("clients connect to ");
    save(dir.path(), "many");
    dev.wait_for("row 2, column B (price)");
    let player =
        Client::connect(Options::new(banner.rsplit(' ').next().unwrap(), "ann").without_reconnect()).await?;
    let mut price = player.subscribe(Shop::PRICE, ()).await?;
    assert_eq!(price.current()?, 10);
    save(dir.path(), 20);
    expect_value(&mut price, |price| *price == 20).await.map(drop)
}

#[test]
fn errors_of_the_data_convert_in_a_handler() {
    let read = || -> linkstead::Result<_> { Ok(linkstead::data::Bundle::from_bytes("text".into())?) };
    assert!(read().unwrap_err().to_string().contains("it is damaged"));
}
