//! Which folder is released, and what stays of later publications.

use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use linkstead::arena::Match;
use linkstead::client::arena::MatchClient;
use linkstead::testing::{Cluster, Result, eventually, simulated};
use linkstead_kit::messages::{QueueName, RelayInput};
use linkstead_kit::relay::{MatchmakingRequests, Relay};
use serde_json::json;

use super::project::{Image, PRICE, Project, Text, call, priced, tables, waiting};

async fn probe(cluster: &Cluster) -> Result<String> {
    Ok(call(&*cluster.player("eve").await?, "probe").await?)
}

/// Publishes a price as a designer does in the console.
async fn publish_price(cluster: &Cluster, coins: u32, at: Option<&str>) -> Result {
    let base64 = BASE64_STANDARD.encode(format!("id,coins\nsword,{coins}"));
    let piece = json!({ "upload": "a", "file": "price.csv", "offset": 0, "base64": base64 });
    cluster.call_function("data.upload", piece)?.await?;
    let report = cluster.call_function("data.check", json!({ "upload": "a", "files": 1 }))?.await?;
    cluster.call_function("data.publish", json!({ "hash": report["hash"], "at": at }))?.await?;
    Ok(())
}

/// Waits longer than a release waits for a stopped provider.
async fn outwait_a_restart() {
    // Sleep: in virtual time.
    tokio::time::sleep(Duration::from_secs(70)).await;
}

#[simulated]
async fn stale_image_releases_nothing() -> Result {
    let [old, new] = [priced(1, " old"), priced(2, " new")];
    let image = Image::new(old.game());
    let mut cluster = image.cluster(2).start().await?;

    // The second provider returns with the old image.
    image.restart(&mut cluster, 0, &new.game()).await?;
    image.restart(&mut cluster, 1, &old.game()).await?;
    outwait_a_restart().await;
    assert_eq!(probe(&cluster).await?, "1 old");
    assert_eq!(waiting(&cluster).await?, ["these providers have another folder: game-2"]);

    // It stays away, misses the release, and is then the only provider.
    cluster.stop_provider(1).await?;
    outwait_a_restart().await;
    assert_eq!(probe(&cluster).await?, "2 new");
    image.restart(&mut cluster, 1, &old.game()).await?;
    cluster.stop_provider(0).await?;
    outwait_a_restart().await;
    assert_eq!(probe(&cluster).await?, "2 new");
    assert!(waiting(&cluster).await?[0].starts_with("another folder was released"));
    Ok(())
}

#[simulated]
async fn lone_provider_does_not_return_to_an_earlier_folder() -> Result {
    let [old, new] = [priced(1, " old"), priced(2, " new")];
    let image = Image::new(old.game());
    let mut cluster = image.cluster(2).start().await?;
    for provider in 0..2 {
        image.restart(&mut cluster, provider, &new.game()).await?;
    }

    image.restart(&mut cluster, 0, &old.game()).await?;
    cluster.stop_provider(1).await?;
    outwait_a_restart().await;
    assert_eq!(probe(&cluster).await?, "2 new");

    image.restart(&mut cluster, 1, &old.game()).await?;
    assert_eq!(probe(&cluster).await?, "1 old");
    Ok(())
}

#[simulated]
async fn waiting_folder_does_not_undo_a_rollback() -> Result {
    let projects = [priced(1, " a"), priced(1, " b"), priced(1, " c")];
    let image = Image::new(projects[0].game());
    let mut cluster = image.cluster(2).start().await?;
    for (provider, project) in [(0, 1), (1, 1), (0, 2)] {
        image.restart(&mut cluster, provider, &projects[project].game()).await?;
    }

    cluster.call_function("data.rollback", json!({}))?.await?;
    cluster.stop_provider(1).await?;
    outwait_a_restart().await;
    assert_eq!(probe(&cluster).await?, "1 a");
    assert!(waiting(&cluster).await?[0].contains("data publish --code"));
    Ok(())
}

/// The second folder has the files of the publication.
#[simulated]
async fn published_folder_is_not_released_after_its_rollback() -> Result {
    let [old, new] = [priced(1, ""), priced(2, "")];
    let image = Image::new(old.game());
    let mut cluster = image.cluster(1).start().await?;
    publish_price(&cluster, 2, None).await?;
    cluster.call_function("data.rollback", json!({}))?.await?;

    image.restart(&mut cluster, 0, &new.game()).await?;
    assert_eq!(probe(&cluster).await?, "1");
    Ok(())
}

#[simulated]
async fn new_code_does_not_bring_back_rolled_back_rows() -> Result {
    let projects = [priced(1, " a"), priced(2, " b"), priced(3, " c")];
    let image = Image::new(projects[0].game());
    let mut cluster = image.cluster(1).start().await?;
    publish_price(&cluster, 2, None).await?;
    cluster.call_function("data.rollback", json!({}))?.await?;

    image.restart(&mut cluster, 0, &projects[1].game()).await?;
    assert_eq!(probe(&cluster).await?, "1 b");

    image.restart(&mut cluster, 0, &projects[2].game()).await?;
    assert_eq!(probe(&cluster).await?, "3 c");
    Ok(())
}

#[simulated]
async fn changed_table_does_not_bring_back_released_code() -> Result {
    let projects = [priced(1, " good"), priced(1, " bad"), priced(2, " bad"), priced(2, " corrected")];
    let image = Image::new(projects[0].game());
    let mut cluster = image.cluster(1).start().await?;
    image.restart(&mut cluster, 0, &projects[1].game()).await?;
    cluster.call_function("data.rollback", json!({}))?.await?;

    for (project, reply) in [(2, "2 good"), (3, "2 corrected")] {
        image.restart(&mut cluster, 0, &projects[project].game()).await?;
        assert_eq!(probe(&cluster).await?, reply);
    }
    Ok(())
}

#[simulated]
async fn second_rollback_survives_a_restart() -> Result {
    let projects = [priced(1, " a"), priced(2, " b")];
    let image = Image::new(projects[0].game());
    let mut cluster = image.cluster(1).start().await?;
    publish_price(&cluster, 2, None).await?;
    publish_price(&cluster, 3, None).await?;
    for arguments in [json!({}), json!({ "version": 1 })] {
        cluster.call_function("data.rollback", arguments)?.await?;
    }

    image.restart(&mut cluster, 0, &projects[1].game()).await?;
    assert_eq!(probe(&cluster).await?, "1 b");
    Ok(())
}

#[simulated]
async fn folder_conflicts_with_a_publication_after_an_undone_rollback() -> Result {
    let projects = [priced(1, " a"), priced(7, " b")];
    let image = Image::new(projects[0].game());
    let mut cluster = image.cluster(1).start().await?;
    publish_price(&cluster, 2, None).await?;
    for _ in 0..2 {
        cluster.call_function("data.rollback", json!({}))?.await?;
    }

    image.restart(&mut cluster, 0, &projects[1].game()).await?;
    assert_eq!(probe(&cluster).await?, "2 b");
    Ok(())
}

#[simulated]
async fn corrected_folder_replaces_its_rollback() -> Result {
    let projects = [priced(1, ""), priced(0, ""), priced(2, "")];
    let image = Image::new(projects[0].game());
    let mut cluster = image.cluster(1).start().await?;
    image.restart(&mut cluster, 0, &projects[1].game()).await?;
    cluster.call_function("data.rollback", json!({}))?.await?;

    image.restart(&mut cluster, 0, &projects[2].game()).await?;
    assert_eq!(probe(&cluster).await?, "2");
    Ok(())
}

#[simulated]
async fn rolled_back_folder_can_be_deployed_again() -> Result {
    let [old, new] = [priced(1, " old"), priced(2, " new")];
    let image = Image::new(old.game());
    let mut cluster = image.cluster(1).start().await?;
    image.restart(&mut cluster, 0, &new.game()).await?;
    cluster.call_function("data.rollback", json!({}))?.await?;

    for project in [&old, &new] {
        image.restart(&mut cluster, 0, &project.game()).await?;
    }
    assert_eq!(probe(&cluster).await?, "2 new");
    Ok(())
}

#[simulated]
async fn later_publication_survives_restarts() -> Result {
    let projects = [priced(1, " a"), priced(1, " b"), priced(3, " c")];
    let [first, new_code, new_price] = projects.each_ref().map(Project::game);
    let image = Image::new(first.clone());
    let mut cluster = image.cluster(1).start().await?;
    publish_price(&cluster, 2, None).await?;

    for (game, reply, conflicts) in [(&first, "2 a", 0), (&new_code, "2 b", 0), (&new_price, "2 c", 1)] {
        image.restart(&mut cluster, 0, game).await?;
        assert_eq!(probe(&cluster).await?, reply);
        assert_eq!(tables(&cluster).await?["release"]["conflicts"].as_array().unwrap().len(), conflicts);
    }

    cluster.call_function("data.rollback", json!({}))?.await?;
    image.restart(&mut cluster, 0, &new_price).await?;
    assert_eq!(probe(&cluster).await?, "2 b");
    Ok(())
}

#[simulated]
async fn scheduled_tables_get_the_released_code() -> Result {
    let [old, new] = [priced(1, " old"), priced(1, " new")];
    let image = Image::new(old.game());
    let mut cluster = image.cluster(1).start().await?;
    publish_price(&cluster, 2, Some("2099-01-01T00:00Z")).await?;

    image.restart(&mut cluster, 0, &new.game()).await?;
    cluster.advance(Duration::from_secs(100 * 365 * 86_400)).await?;
    eventually("the price changes", async || Ok(probe(&cluster).await? == "2 new")).await
}

#[simulated]
async fn folder_that_breaks_a_schedule_waits() -> Result {
    let [old, new] = [priced(1, ""), priced(2, "")];
    let image = Image::new(old.game());
    let mut cluster = image.cluster(1).start().await?;
    assert!(publish_price(&cluster, 1, Some("2099-01-01T00:00Z")).await.is_err(), "it changes nothing");
    publish_price(&cluster, 3, Some("2099-01-01T00:00Z")).await?;

    image.restart(&mut cluster, 0, &new.game()).await?;
    assert!(waiting(&cluster).await?[0].contains("the scheduled publication 1 fails"));
    cluster.call_function("data.cancel", json!({ "number": 1 }))?.await?;
    eventually("the folder is released", async || Ok(probe(&cluster).await? == "2")).await
}

#[simulated]
async fn approval_does_not_undo_a_later_publication() -> Result {
    let [old, new] = [priced(1, " old"), priced(1, " new")];
    let image = Image::new(old.game());
    let mut cluster = image.cluster(1).set("game.data.approve_releases", true).start().await?;
    image.restart(&mut cluster, 0, &new.game()).await?;

    let hash = tables(&cluster).await?["release"]["waiting"][0]["bundle"].clone();
    publish_price(&cluster, 2, None).await?;
    cluster.call_function("data.publish", json!({ "hash": hash }))?.await?;
    assert_eq!(probe(&cluster).await?, "2 new");
    Ok(())
}

#[simulated]
async fn release_can_wait_for_an_approval() -> Result {
    let [old, new] = [priced(1, " old"), priced(2, " new")];
    let image = Image::new(old.game());
    let mut cluster = image.cluster(1).set("game.data.approve_releases", true).start().await?;

    image.restart(&mut cluster, 0, &new.game()).await?;
    outwait_a_restart().await;
    assert_eq!(probe(&cluster).await?, "1 old");

    let hash = tables(&cluster).await?["release"]["waiting"][0]["bundle"].clone();
    cluster.call_function("data.publish", json!({ "hash": hash }))?.await?;
    assert_eq!(probe(&cluster).await?, "2 new");
    eventually("nothing waits", async || Ok(waiting(&cluster).await?.is_empty())).await
}

#[simulated]
async fn refused_folder_leaves_the_game_up() -> Result {
    const REST: (&str, &str) = ("$top", "timer('rest', Price, () => {});");
    let first = [PRICE, REST, ("$column", "optional int32 gems = 3;")];
    let good = Project::new(&first);
    let image = Image::new(good.game());
    let mut cluster = image.cluster(1).start().await?;

    for (edit, cause) in [
        (("design/price.csv", "id,coins\nsword,many"), "price.csv"),
        (("$toml", "tables = 'missing'"), "missing does not exist"),
        (("$column", "optional string gems = 3;"), "was `int32 gems`, and is `string gems`"),
        (("$column", "optional int32 gems = 4;"), "gems"),
        (("$bids", "4"), "match Bids has the ID 4"),
    ] {
        let bad = Project::new(&[&first[..], &[("$probe", "'refused'"), edit]].concat());
        image.restart(&mut cluster, 0, &bad.game()).await?;
        assert_eq!(probe(&cluster).await?, "10");
        let why = waiting(&cluster).await?.concat();
        assert!(why.contains(cause), "{cause}: {why}");
    }
    Ok(())
}

#[simulated]
async fn start_that_needs_its_folder_names_the_error_in_it() -> Result {
    let coins = Project::new(&[("$toml", "starting_goods.coins = 1"), ("design/assets.csv", "id\ncoins")]);
    let gems = Project::new(&[("$toml", "starting_goods.gems = 1"), ("design/assets.csv", "id\ngems\ngems")]);
    let image = Image::new(coins.game());
    let mut cluster = image.cluster(1).start().await?;

    let error = image.restart(&mut cluster, 0, &gems.game()).await.unwrap_err().to_string();
    assert!(error.contains("assets.csv"), "{error}");
    Ok(())
}

#[simulated]
async fn relayed_match_outlasts_the_last_queue() -> Result {
    let [with_queue, without] = [Project::new(&[]), Project::new(&[("$matches", "")])];
    let image = Image::new(with_queue.game());
    let mut cluster = image.cluster(1).start().await?;
    let players = [cluster.player("ann").await?, cluster.player("bob").await?];
    for player in &players {
        player.request(MatchmakingRequests::ENTER, QueueName::default().with_queue("table")).await?;
    }
    MatchClient::join_current(&players[0], Relay::MODULE).await?;

    image.restart(&mut cluster, 0, &without.game()).await?;
    let ann = cluster.player("ann").await?;
    let seat = MatchClient::join_current(&ann, Relay::MODULE).await?;
    assert_eq!(seat.input::<()>(&RelayInput::default()).await?.outcome, Ok(()));
    Ok(())
}

#[simulated]
async fn player_of_a_removed_queue_can_enter_another() -> Result {
    let crowd = Project::new(&[
        ("$queue", "crowd: { players: [8, 8] }"),
        ("$probe", "bids.enqueue(tx, 'crowd', { players: ['ann'] })"),
    ]);
    let without = Project::new(&[]);
    let image = Image::new(crowd.game());
    let mut cluster = image.cluster(1).start().await?;
    probe(&cluster).await?;

    image.restart(&mut cluster, 0, &without.game()).await?;
    call(&*cluster.player("ann").await?, "queue").await?;
    Ok(())
}

/// After the second restart, only the open match has the type.
#[simulated]
async fn match_outlasts_its_type_and_pays() -> Result {
    let with_race = Project::new(&[
        (
            "$top",
            "const prizes = data(Hero, { key: 'name' });
                  const pay = (tx, { winners }) => void (heroes.edit(tx, winners[0]).visits = prizes.get(tx, 'gold').visits);
                  const race = match('Race', { id: 3, ...messages }, { ...rules, onResult: pay });",
        ),
        ("$probe", "race.start(tx, 'one', { players: [tx.account] })"),
        ("design/hero.csv", "name,visits\ngold,1"),
    ]);
    let without = Project::new(&[]);
    let image = Image::new(with_race.game());
    let mut cluster = image.cluster(1).start().await?;
    let id = probe(&cluster).await?.parse()?;
    MatchClient::join_by_id(&*cluster.player("eve").await?, 3, id).await?;

    for _ in 0..2 {
        image.restart(&mut cluster, 0, &without.game()).await?;
    }
    assert_eq!(probe(&cluster).await?, "absent");

    let eve = cluster.player("eve").await?;
    let seat = MatchClient::join_by_id(&eve, 3, id).await?;
    assert!(seat.input::<Text>(&Text { text: "finish".to_owned() }).await?.outcome.is_ok());
    eventually("the winner is paid", async || Ok(call(&eve, "visits").await? == "1")).await
}

/// One member cannot be both a transaction and an action, so the first new provider cannot serve the published code.
#[simulated]
async fn outdated_provider_gets_no_players() -> Result {
    let projects = ["handler(Text, Text, () => ({}))", "action(Text, Text, async () => ({}))"]
        .map(|member| Project::new(&[("$member", &format!("extra: {member},"))]));
    let image = Image::new(projects[0].game());
    let mut cluster = image.cluster(2).start().await?;
    image.restart(&mut cluster, 0, &projects[1].game()).await?;

    for number in 0..8 {
        call(&*cluster.player(&format!("player-{number}")).await?, "extra").await?;
    }
    Ok(())
}
