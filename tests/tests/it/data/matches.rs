//! A match keeps the version that it started with.

use base64::prelude::{BASE64_STANDARD, Engine};
use linkstead::arena::{Match, MatchRequest, MatchTester};
use linkstead::client::arena::MatchClient;
use linkstead::client::{Options, Reconnect};
use linkstead::data::ReadOptions;
use linkstead::testing::{Player, Result, simulated};

use serde_json::{Value, json};

use super::game::{self, Auction, Shop};
use super::{World, program, save};

async fn start(world: &World, account: &str) -> Result<(Player, MatchClient)> {
    let options = Options { reconnect: Some(Reconnect::default()), ..world.cluster.options(account) };
    let player = world.cluster.player_with(options).await?;
    player.request(Shop::START, ()).await?;
    let seat = MatchClient::join_current(&player, Auction::MODULE).await?;
    Ok((player, seat))
}

async fn bid(seat: &MatchClient) -> Result<u64> {
    Ok(seat.input::<u64>(&()).await?.outcome.unwrap())
}

/// Stores a bundle with this price, and returns its hash.
async fn upload(world: &World, price: u64) -> Result<Value> {
    let base64 = BASE64_STANDARD.encode(format!("id,price\nsword,{price}"));
    let piece = json!({ "upload": "a", "file": "items.csv", "offset": 0, "base64": base64 });
    world.cluster.call_function("data.upload", piece)?.await?;

    let mut report = world.cluster.call_function("data.check", json!({ "upload": "a", "files": 1 }))?.await?;
    Ok(report["hash"].take())
}

pub async fn publish(world: &World, price: u64) -> Result {
    let hash = upload(world, price).await?;
    world.cluster.call_function("data.publish", json!({ "hash": hash }))?.await?;
    Ok(())
}

/// The publications displace the first version from both providers' memory.
async fn keeps_its_version(settings: &[(&str, &str)]) -> Result {
    let mut world = World::start(settings).await?;
    let (_ann, seat) = start(&world, "ann").await?;
    assert_eq!(bid(&seat).await?, 10);
    for price in 996..=1_000 {
        publish(&world, price).await?;
    }
    assert_eq!(bid(&seat).await?, 20);
    world.cluster.crash_match_host(seat.match_id()).await?;
    assert_eq!(bid(&seat).await?, 30);
    world.cluster.check_replay(seat.match_id()).await?;
    let (_bob, later) = start(&world, "bob").await?;
    assert_eq!(bid(&later).await?, 1_000);
    Ok(())
}

#[simulated]
async fn match_keeps_its_version_after_a_recovery() -> Result {
    keeps_its_version(&[]).await
}

#[tokio::test]
async fn child_process_gets_the_version_of_its_match() -> Result {
    let command = program().display().to_string();
    keeps_its_version(&[("provider.matches.launcher", "process"), ("provider.matches.command", &command)])
        .await
}

/// The match's bundle is the least recently used one, and no provider has it in memory for the recovery.
#[simulated]
async fn limit_frees_only_the_bundles_without_a_match() -> Result {
    let mut world = World::start(&[]).await?;
    let (_ann, seat) = start(&world, "ann").await?;
    assert_eq!(bid(&seat).await?, 10);
    for price in 11..=15 {
        publish(&world, price).await?;
    }
    for price in 16..=110 {
        upload(&world, price).await?;
    }

    let tables = &world.cluster.call_function("data.list", json!({}))?.await?["subjects"][0];
    assert_eq!(tables["bundles"].as_array().unwrap().len(), 100);
    let rollback = world.cluster.call_function("data.rollback", json!({ "version": 2 }))?;
    assert!(rollback.await.unwrap_err().message.contains("no longer stored"));
    world.cluster.crash_match_host(seat.match_id()).await?;
    assert_eq!(bid(&seat).await?, 20);
    Ok(())
}

#[tokio::test]
async fn verify_names_other_tables_than_the_recorded() -> Result {
    let world = World::start(&[("provider.matches.keep_log", "true")]).await?;
    let (_ann, seat) = start(&world, "ann").await?;
    bid(&seat).await?;
    let verify = async || {
        let mut command = std::process::Command::new(program());
        let ops = world.cluster.ops_addr().unwrap().to_string();
        command.current_dir(&world.dir).args(["match", "verify", "--ops", &ops]);
        let output = tokio::task::spawn_blocking(move || command.output().unwrap()).await.unwrap();
        (output.status.success(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    };
    let (passed, printed) = verify().await;
    assert!(passed && !printed.contains("data tables"), "{printed}");
    save(world.dir.path(), 11);
    let (passed, printed) = verify().await;
    assert!(!passed && printed.contains("it ran with the data tables"), "{printed}");
    Ok(())
}

#[test]
fn tester_takes_data_from_files() -> Result {
    let dir = tempfile::tempdir()?;
    save(dir.path(), 7);
    let data = game::schema().build(&dir, &ReadOptions::default())?.data;
    let mut tester = MatchTester::<Auction>::with_data(&MatchRequest::new("test", &()).player("ann"), data)?;
    for sum in [7, 14] {
        tester.input(0, &());
        assert_eq!(tester.tick()?, [Ok(sum)]);
    }
    Ok(())
}
