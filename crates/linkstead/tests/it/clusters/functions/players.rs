//! Lookup, kick and ban, with and without cluster-wide sessions.

use std::time::Duration;

use linkstead::gm::Caller;
use linkstead::serde_json::{Value, json};
use linkstead::testing::{self, Cluster, Failure, Player, simulated};
use linkstead::{Builder, module};
use servers::Poll;

use super::{Letter, Mint, Purse, call, failure, provider};

const GAMES: [fn() -> Builder; 2] = [provider, || provider().sessions(|_| Ok(()))];

/// Starts two providers, and a player with one coin.
async fn start(game: fn() -> Builder) -> testing::Result<(Cluster, Player)> {
    let cluster = Cluster::builder(game).providers(2).start().await?;
    let ann = cluster.player("ann").await?;
    ann.request(Mint::WORK, ()).await?;
    Ok((cluster, ann))
}

/// Calls a function on the provider that does not serve the player.
async fn call_elsewhere(
    cluster: &Cluster,
    player: &Player,
    id: &str,
    arguments: Value,
) -> testing::Result<Value> {
    let other = cluster.provider(1 - cluster.provider_of(player).unwrap())?;
    Ok(other.call_function(id, arguments, Caller::new("mia"), "").await?)
}

/// Logs in and works. Returns the refusal as the client receives it.
async fn refusal(cluster: &Cluster) -> testing::Result<Option<String>> {
    match cluster.player("ann").await {
        Ok(ann) if ann.request(Mint::WORK, ()).await.is_ok() => Ok(None),
        Ok(ann) => Ok(Some(ann.expect_closed().await?.to_string())),
        Err(error) => Ok(Some(error.to_string())),
    }
}

#[simulated]
async fn lookup_and_kick_reach_another_provider() -> testing::Result {
    for game in GAMES {
        let (cluster, ann) = start(game).await?;
        for account in ["ann", "anna"] {
            cluster.put_record((account.to_owned(), 1), Letter { text: "hi".to_owned() }).await?;
        }
        let found = call_elsewhere(&cluster, &ann, "player.lookup", json!({ "account": "ann" })).await?;
        assert_eq!(found["session"]["provider"], format!("game-{}", cluster.provider_of(&ann).unwrap() + 1));
        let records = json!([
            { "table": "purse", "key": "ann", "value": { "coins": 1 }, "history": true },
            { "table": "letter", "key": r#"["ann",1]"#, "value": { "text": "hi" }, "history": false },
        ]);
        assert_eq!((&found["records"], &found["ban"]), (&records, &Value::Null));
        let kick = json!({ "account": "ann", "reason": "请休息一下" });
        let kicked = call_elsewhere(&cluster, &ann, "player.kick", kick).await?;
        assert_eq!(kicked, json!({ "sessions": 1, "unreached": [] }));
        assert!(ann.expect_closed().await?.to_string().contains("请休息一下"));
        assert_eq!(refusal(&cluster).await?, None);
        let unknown = call(&cluster, "player.lookup", json!({ "account": "bob" })).await?;
        assert_eq!((&unknown["session"], &unknown["records"]), (&Value::Null, &json!([])));
    }
    Ok(())
}

#[simulated]
async fn ban_survives_restarts_until_it_is_lifted() -> testing::Result {
    for game in GAMES {
        let (mut cluster, ann) = start(game).await?;
        let ban = json!({ "account": "ann", "reason": "cheating" });
        assert_eq!(call_elsewhere(&cluster, &ann, "player.ban", ban).await?["sessions"], 1);
        assert!(ann.expect_closed().await?.to_string().contains("banned: cheating"));
        for index in 0..2 {
            cluster.kill_provider(index).await?;
            // Until the dead provider's lease expires, its records are locked, and a request fails with another cause.
            let is_banned = async || {
                let refused = refusal(&cluster).await?.expect("a banned player is not served");
                if refused.contains("banned: cheating") { Ok(()) } else { Err(Failure::new(refused)) }
            };
            Poll::every_ms(100).until("the refusal names the ban", is_banned).await;
            cluster.restart_provider(index).await?;
        }
        // No handler has run for the banned account.
        assert!(cluster.record::<Purse>("ann").await?.is_none_or(|purse| purse.coins == 1));
        let account = json!({ "account": "ann" });
        let found = call(&cluster, "player.lookup", account.clone()).await?;
        assert_eq!(found["ban"], json!({ "reason": "cheating", "by": "mia", "until_ms": null }));
        assert_eq!(call(&cluster, "player.unban", account.clone()).await?["was_banned"], true);
        assert_eq!(call(&cluster, "player.unban", account).await?["was_banned"], false);
        assert_eq!(refusal(&cluster).await?, None);
    }
    Ok(())
}

/// The ban arrives after the provider has started.
#[simulated]
async fn ban_holds_without_a_control_plane() -> testing::Result {
    for game in GAMES {
        let cluster = Cluster::start(game).await?;
        call(&cluster, "player.ban", json!({ "account": "ann", "reason": "cheating" })).await?;

        let refused = refusal(&cluster).await?;
        assert!(refused.as_ref().is_some_and(|it| it.contains("banned: cheating")), "{refused:?}");
    }
    Ok(())
}

#[simulated]
async fn kick_is_no_ban_whatever_its_reason() -> testing::Result {
    for (game, reason) in GAMES.into_iter().zip(["banned: words", "banned until 2030-01-02T03:04:05Z: words"])
    {
        let (cluster, ann) = start(game).await?;
        call(&cluster, "player.kick", json!({ "account": "ann", "reason": reason })).await?;

        let cause = ann.expect_closed().await?;
        assert!(cause.ban().is_none() && cause.to_string().contains(reason), "{cause}");
    }
    Ok(())
}

#[simulated]
async fn reported_end_of_a_ban_is_never_early() -> testing::Result {
    let (cluster, ann) = start(GAMES[0]).await?;
    call(&cluster, "player.ban", json!({ "account": "ann", "reason": "spam", "seconds": 60 })).await?;

    let reported = ann.expect_closed().await?.ban().unwrap().until.unwrap();
    let stored =
        call(&cluster, "player.lookup", json!({ "account": "ann" })).await?["ban"]["until_ms"].take();
    assert!(reported >= std::time::UNIX_EPOCH + Duration::from_millis(stored.as_u64().unwrap()));
    Ok(())
}

#[simulated]
async fn temporary_ban_ends_on_the_game_clock() -> testing::Result {
    for game in GAMES {
        let (cluster, _) = start(game).await?;
        call(&cluster, "player.ban", json!({ "account": "ann", "reason": "spam", "seconds": 3_600 })).await?;
        let refused = refusal(&cluster).await?.unwrap();
        assert!(refused.contains("banned until 2") && refused.contains("Z: spam"), "{refused}");
        cluster.advance(Duration::from_secs(3_600)).await?;
        assert_eq!(refusal(&cluster).await?, None);
    }
    Ok(())
}

#[simulated]
async fn ban_of_an_unknown_account_warns_or_fails() -> testing::Result {
    for game in GAMES {
        let (cluster, _ann) = start(game).await?;
        let strict = |account| json!({ "account": account, "reason": "spam", "require_known": true });
        let refused = failure(&cluster, "player.ban", strict("Ann")).await;
        assert!(refused.message.contains("check its spelling"), "{refused}");
        assert_eq!(call(&cluster, "player.lookup", json!({ "account": "Ann" })).await?["ban"], Value::Null);
        // In the second round, both accounts are banned and offline.
        for _ in 0..2 {
            let banned = call(&cluster, "player.ban", json!({ "account": "Ann", "reason": "spam" })).await?;
            assert!(banned["warning"].is_string() && banned["ban"].is_object(), "{banned}");
            assert_eq!(call(&cluster, "player.ban", strict("ann")).await?.get("warning"), None);
        }
    }
    Ok(())
}

struct Stateless;

#[module(id = 1)]
impl Stateless {}

#[simulated]
async fn game_without_records_reports_its_limits() -> testing::Result {
    let game = || linkstead::provider("bare").module(|_| Ok(Stateless));
    let cluster = Cluster::builder(game).providers(2).start().await?;
    let refused = failure(&cluster, "player.ban", json!({ "account": "ann", "reason": "x" })).await;
    assert!(refused.message.contains("this game has no records"), "{refused}");
    // Without `[provider.control]`, a provider does not offer its sessions.
    let found = call(&cluster, "player.lookup", json!({ "account": "ann" })).await?;
    assert_eq!((&found["unreached"], &found["records"]), (&json!(["game-2"]), &json!([])));
    Ok(())
}
