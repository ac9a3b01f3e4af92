//! The game-master functions of player support.

mod boards;

use linkstead::authentication::Credential;
use linkstead::testing::{self, Cluster, simulated};
use linkstead_kit::Kit;
use linkstead_kit::chat::{ChatError, ChatRequests};
use linkstead_kit::guilds::GuildRequests;
use linkstead_kit::mail::MailRequests;
use linkstead_kit::messages::*;
use serde_json::{Value, json};

use crate::world::{DAY, Purse, World, empty, found, refused, rename, send, texts};

async fn call(world: &World, function: &str, arguments: Value) -> testing::Result<Value> {
    Ok(world.cluster.call_function(&format!("support.{function}"), arguments)?.await?)
}

async fn fails(world: &World, function: &str, arguments: Value, expected: &str) {
    let error = call(world, function, arguments).await.expect_err(expected).to_string();
    assert!(error.contains(expected), "expected {expected}, got {error}");
}

fn column(list: &Value, field: &str) -> Value {
    list.as_array().into_iter().flatten().map(|item| item[field].clone()).collect()
}

#[simulated]
async fn search_finds_names_ids_and_identities() -> testing::Result {
    let world = World::with_logins(&["page_max=2"]).await?;
    let zoe = world
        .log_in(Credential::new("register").with_name("Z@example.com").with_secret("long enough"))
        .await?;
    rename(&zoe, "Zoë").await?;
    for (subject, name) in [("valid:Sub😀", "Zorro"), ("valid:bob", "Bob")] {
        rename(&world.log_in(Credential::new("badge").with_secret(subject)).await?, name).await?;
    }
    for (text, names) in [
        ("ZO", json!(["Zorro", "Zoë"])),
        (zoe.account(), json!(["Zoë"])),
        (" z@EXAMPLE.com ", json!(["Zoë"])),
        ("Sub😀", json!(["Zorro"])),
        ("bob", json!(["Bob"])),
        (&"ﷺ".repeat(256), json!([])),
        ("\0", json!([])),
    ] {
        let page = call(&world, "player.search", json!({ "search_text": text })).await?;
        assert_eq!(column(&page["players"], "name"), names, "{text}");
    }
    let first = call(&world, "player.search", json!({})).await?;
    let second = call(&world, "player.search", json!({ "page_token": first["next"] })).await?;
    assert_eq!(column(&second["players"], "name"), json!(["Zoë"]));
    fails(&world, "player.search", json!({ "page_token": "x" }), "INVALID_CURSOR").await;
    Ok(())
}

#[simulated]
async fn player_is_shown_without_secrets() -> testing::Result {
    let world = World::with_logins(&[]).await?;
    let zoe = world.log_in(Credential::new("register").with_name("zoe").with_secret("long enough")).await?;
    rename(&world.cluster.guest().await?, "Taken").await?;
    found(&zoe, "Owls", GuildAccess::Open).await?;
    let account = zoe.account();
    fails(&world, "player.rename", json!({ "account": account, "name": "taken" }), "NAME_TAKEN").await;
    call(&world, "player.rename", json!({ "account": account, "name": "Renamed" })).await?;
    world.cluster.call_function("player.ban", json!({ "account": account, "reason": "spam" }))?.await?;
    let shown = call(&world, "player.show", json!({ "account": account })).await?;
    assert_eq!(
        [&shown["name"], &shown["guild"]["name"], &shown["ban"]["reason"]],
        ["Renamed", "Owls", "spam"]
    );
    assert_eq!(column(&shown["access"]["identities"], "subject"), json!(["zoe"]));
    assert!(shown["access"]["logins"][0]["client_version"].is_string());
    assert!(!shown.to_string().contains("argon2"));
    for table in ["kit_account".to_owned(), 0xF100_0010_u32.to_string()] {
        let stored = world.cluster.call_function("record.scan", json!({ "table": table }))?.await?;
        assert_eq!(stored["records"][0]["value"]["devices"][0]["seed_hash"], "***");
        assert!(!stored.to_string().contains("argon2"));
    }
    assert_eq!(call(&world, "player.show", json!({ "account": "unknown" })).await?, Value::Null);
    Ok(())
}

#[simulated]
async fn mail_reaches_a_list_or_everyone() -> testing::Result {
    let world = World::open(&[]).await?;
    let [ann, bob] = world.players().await?;
    let gift =
        json!({ "subject": "Gift", "attachments": [{ "kind": "coins", "amount": 7 }], "seconds": 3_600 });
    fails(&world, "mail.send", json!({ "to_accounts": [ann.account(), "typo"], "letter": gift }), "typo")
        .await;
    let endless = json!({ "letter": { "subject": "x", "seconds": u64::MAX } });
    fails(&world, "mail.send_all", endless, "INVALID_EXPIRY").await;
    let sent =
        call(&world, "mail.send", json!({ "to_accounts": [ann.account(), bob.account()], "letter": gift }))
            .await?;
    bob.request(
        MailRequests::CLAIM,
        LetterId::default().with_id(serde_json::from_value(sent["id"].clone())?),
    )
    .await?;
    assert_eq!(world.purse(&bob).await?.coins, 7);
    let subjects = async |account: Option<&str>| {
        call(&world, "mail.list", json!({ "account": account }))
            .await
            .map(|it| column(&it["letters"], "subject"))
    };
    assert_eq!(subjects(Some(ann.account())).await?, json!(["Gift"]));

    call(&world, "mail.send_all", json!({ "letter": { "subject": "Sorry" } })).await?;
    let welcome = json!({ "letter": { "subject": "Welcome" }, "include_later": true });
    let welcome = call(&world, "mail.send_all", welcome).await?;
    world.cluster.advance(DAY).await?;
    world.cluster.player("late").await?;
    assert_eq!(subjects(Some("late")).await?, json!(["Welcome"]));
    call(&world, "mail.recall", welcome).await?;
    assert_eq!(subjects(Some(ann.account())).await?, json!(["Sorry"]));
    assert_eq!(subjects(None).await?, json!(["Sorry"]));
    Ok(())
}

#[simulated]
async fn operator_corrects_and_disbands_a_guild() -> testing::Result {
    let world = World::open(&[]).await?;
    let [ann, bob, outsider] = world.players().await?;
    let guild = found(&ann, "Rude", GuildAccess::Open).await?;
    let id = guild.id;
    bob.request(GuildRequests::JOIN, guild).await?;
    found(&outsider, "Larks", GuildAccess::Open).await?;
    let member = |account: &str| json!({ "id": id, "account": account });
    fails(&world, "guild.edit", json!({ "id": id, "name": "larks", "description": "" }), "NAME_TAKEN").await;
    fails(&world, "guild.set_leader", member(outsider.account()), "NOT_IN_GUILD").await;
    fails(&world, "guild.remove_member", member(outsider.account()), "NOT_IN_GUILD").await;
    fails(&world, "guild.remove_member", member(ann.account()), "NOT_PERMITTED").await;
    let rename = || ann.request(GuildRequests::EDIT, EditGuild::default().with_name("Rude"));
    call(&world, "guild.edit", json!({ "id": id, "name": "Owls", "description": "", "lock": true })).await?;
    refused(rename().await, linkstead_kit::KitError::NameLocked);
    call(&world, "guild.edit", json!({ "id": id, "name": "Owls", "description": "", "lock": false })).await?;
    rename().await?;
    call(&world, "guild.edit", json!({ "id": id, "name": "Owls", "description": "" })).await?;
    call(&world, "guild.set_leader", member(bob.account())).await?;
    call(&world, "guild.remove_member", member(ann.account())).await?;
    let listed = call(&world, "guild.search", json!({ "search_text": "ow" })).await?;
    assert_eq!(column(&listed["guilds"], "leader"), json!([bob.account()]));
    let shown = call(&world, "guild.show", json!({ "id": id })).await?;
    assert_eq!(column(&shown["members"], "account"), json!([bob.account()]));
    call(&world, "guild.disband", json!({ "id": id })).await?;
    assert_eq!(bob.request(GuildRequests::MINE, empty()).await?.guild, None);
    Ok(())
}

#[simulated]
async fn report_leads_to_a_deleted_line_and_a_mute() -> testing::Result {
    let world = World::open(&[]).await?;
    let [ann, bob] = world.players().await?;
    let to_ann = Conversation::direct(ann.account());
    for text in ["hello", "insult", "bye"] {
        send(&bob, &to_ann, text).await?;
    }
    let complaint =
        ReportLine::default().with_conversation(Conversation::direct(bob.account())).with_number(2);
    ann.request(ChatRequests::REPORT, complaint).await?;
    let report = json!({ "id": call(&world, "report.list", json!({})).await?["reports"][0]["id"] });
    call(&world, "report.delete_line", report.clone()).await?;
    call(&world, "player.mute", json!({ "account": bob.account(), "reason": "rude", "seconds": 600 }))
        .await?;
    assert_eq!(texts(&bob, &to_ann).await?, ["hello", "", "bye"]);
    refused(send(&bob, &to_ann, "again").await, ChatError::Muted);
    let shown = call(&world, "report.show", report.clone()).await?;
    assert_eq!(column(&shown["lines"], "text"), json!(["hello", "", "bye"]));
    assert_eq!([&shown["text"], &shown["mute"]["reason"]], ["insult", "rude"]);

    assert_eq!(call(&world, "report.close", report).await?["author"]["account"], bob.account());
    assert_eq!(call(&world, "report.list", json!({})).await?["reports"], json!([]));
    assert_eq!(call(&world, "report.list", json!({ "closed": true })).await?["reports"][0]["text"], "insult");
    call(&world, "player.unmute", json!({ "account": bob.account() })).await?;
    send(&bob, &to_ann, "sorry").await?;
    Ok(())
}

#[tokio::test]
async fn large_export_comes_in_consistent_pieces() -> testing::Result {
    let world = World::open(&[]).await?;
    let [ann] = world.players().await?;
    let note = "玩\"".repeat(70_000);
    world.cluster.put_record(ann.account(), Purse { note: note.clone(), ..empty() }).await?;
    let first = call(&world, "player.export", json!({ "account": ann.account() })).await?;
    let rest = json!({ "account": ann.account(), "page_token": first["next"] });
    let second = call(&world, "player.export", rest.clone()).await?;
    assert_eq!(second["next"], "");
    let whole: String = [&first, &second].iter().filter_map(|piece| piece["json"].as_str()).collect();
    assert!(whole.parse::<Value>()?["game"]["note"] == note);
    rename(&ann, "Changed").await?;
    fails(&world, "player.export", rest, "has changed").await;
    Ok(())
}

#[simulated]
async fn listed_erasures_apply_to_a_restored_game() -> testing::Result {
    // It has the players as they were before the erasures.
    let restored = World::open(&[]).await?;
    restored.players::<3>().await?;
    let world = World::open(&[]).await?;
    let [ann, bob, kept] = world.players().await?.map(|player| json!({ "account": player.account() }));
    fails(&world, "erasure.now", json!({ "account": "typo" }), "NO_SUCH_PLAYER").await;
    call(&world, "erasure.now", ann.clone()).await?;
    world.erased(1).await?;
    call(&world, "erasure.request", bob.clone()).await?;
    call(&world, "erasure.request", kept.clone()).await?;
    call(&world, "erasure.cancel", kept.clone()).await?;
    world.cluster.advance(15 * DAY).await?;
    world.erased(2).await?;
    let list = call(&world, "erasure.list", json!({ "after": null })).await?;
    assert_eq!(column(&list["erasures"], "account"), json!([ann["account"], bob["account"]]));
    assert_eq!(call(&world, "erasure.list", json!({ "after": list["next"] })).await?["next"], Value::Null);

    for count in [2, 0] {
        let reply = call(&restored, "erasure.reapply", json!({ "erasures": list["erasures"] })).await?;
        assert_eq!(reply["reapplied"], count);
    }
    restored.erased(2).await?;
    let left = call(&restored, "player.search", json!({})).await?;
    assert_eq!(column(&left["players"], "account"), json!([kept["account"]]));
    Ok(())
}

#[simulated]
async fn only_enabled_parts_offer_functions() -> testing::Result {
    let game = || linkstead::provider("game").with(Kit::new());
    assert!(!game().types_js()?.contains("PlayerSupport"));
    let cluster = Cluster::start(game).await?;
    cluster.player("ann").await?;
    let shown = cluster.call_function("support.player.show", json!({ "account": "ann" }))?.await?;
    assert!(shown["name"].is_string() && shown.get("guild").is_none());
    for id in ["support.guild.search", "support.report.list", "support.mail.list"] {
        let outcome: testing::Result<_> = async { Ok(cluster.call_function(id, json!({}))?.await?) }.await;
        assert!(outcome.is_err_and(|error| error.to_string().contains("no function")), "{id}");
    }
    Ok(())
}

#[simulated]
async fn summaries_have_names_and_bans_in_force() -> testing::Result {
    let world = World::open(&[]).await?;
    let [player, cheater] = world.players().await?;
    rename(&player, "Ann").await?;
    rename(&cheater, "Bob").await?;
    let ban = json!({ "account": cheater.account(), "reason": "cheats", "seconds": 60 });
    world.cluster.call_function("player.ban", ban)?.await?;

    let accounts = json!({ "accounts": [player.account(), "", cheater.account(), "unknown"] });
    let found = call(&world, "player.summaries", accounts.clone()).await?;
    assert_eq!(column(&found["players"], "name"), json!(["Ann", "Bob", ""]));
    assert_eq!(column(&found["players"], "is_banned"), json!([false, true, false]));
    world.cluster.advance(DAY).await?;
    assert_eq!(call(&world, "player.summaries", accounts).await?["players"][1]["is_banned"], false);
    assert!(call(&world, "player.summaries", json!({ "accounts": vec!["a"; 101] })).await.is_err());
    Ok(())
}
