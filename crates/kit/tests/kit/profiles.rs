//! Display names.

use linkstead::testing::{Result, simulated};
use linkstead_kit::KitError;
use linkstead_kit::guilds::GuildRequests;
use linkstead_kit::messages::*;
use linkstead_kit::profiles::ProfileRequests;
use serde_json::{Value, json};

use crate::world::*;

#[tokio::test]
async fn name_is_unique_in_any_case_and_form() -> Result {
    let world = World::open(&[]).await?;
    let [first, second] = world.players().await?;
    assert_eq!(rename(&first, " Gro\u{df}e  Fe\u{301}e ").await?.name, "Große Fée");
    for name in ["GROSSE FÉE", "Ｇroße\u{a0}fée", "GROẞE FE\u{301}E"] {
        refused(rename(&second, name).await, KitError::NameTaken);
        assert_eq!(second.request(ProfileRequests::FIND, named(name)).await?.account, first.account());
    }
    for name in ["Große\u{200b} Fée", "Große Fée\u{3164}", "a\u{202e}b", "a\0b", "\u{301}\u{301}"] {
        refused(rename(&second, name).await, KitError::InvalidCharacter);
    }
    refused(rename(&second, "   ").await, KitError::TextTooShort);
    refused(rename(&second, &"x".repeat(25)).await, KitError::TextTooLong);
    refused(rename(&second, &"\u{fdfa}".repeat(24)).await, KitError::TextTooLong);
    for name in ["große fée", "勇者・一", "नमस्ते"] {
        assert_eq!(rename(&first, name).await?.name, name);
    }
    rename(&second, "Große Fée").await?;
    Ok(())
}

#[simulated]
async fn search_pages_by_prefix() -> Result {
    let world = World::open(&[]).await?;
    let players = world.players::<4>().await?;
    for (player, name) in players.iter().zip(["Redwood", "red fox", "REDSTONE", "Blue"]) {
        rename(player, name).await?;
    }
    let search = |page| {
        players[0].request(ProfileRequests::SEARCH, NameSearch::default().with_prefix("rED").with_page(page))
    };
    let first = search(Paging::default().with_count(2)).await?;
    let second = search(Paging::default().with_after(&first.next)).await?;
    let names: Vec<_> = first.profiles.iter().chain(&second.profiles).map(|it| &it.name).collect();
    assert_eq!(names, ["red fox", "REDSTONE", "Redwood"]);
    assert_eq!(second.next, "");
    refused(search(Paging::default().with_after("?")).await, KitError::InvalidCursor);
    refused(search(Paging::default().with_count(501)).await, KitError::PageTooLarge);
    Ok(())
}

#[simulated]
async fn spellings_of_a_name_have_one_owner() -> Result {
    let world = World::open(&[]).await?;
    let [first, second] = world.players().await?;
    for pair in [
        ["İstanbul", "istanbul"],
        ["Işık", "IŞIK"],
        ["Νίκος", "ΝΙΚΟΣ"],
        ["Μάιος", "ΜΑΪΟΣ"],
        ["Երևան", "ԵՐԵՎԱՆ"],
        ["علی\u{200c}رضا", "عليرضا"],
        ["ප්\u{200d}රදීප්", "ප්රදීප්"],
        ["അനില്\u{200d}", "അനിൽ"],
        ["ジョン＝スミス", "ジョン゠スミス"],
        ["ג׳ורג׳", "ג'ורג'"],
        ["བསྟན་འཛིན", "བསྟན༌འཛིན"],
    ] {
        for [name, other] in [pair, [pair[1], pair[0]]] {
            assert_eq!(rename(&first, name).await?.name, name);
            refused(rename(&second, other).await, KitError::NameTaken);
            assert_eq!(second.request(ProfileRequests::FIND, named(other)).await?.name, name);
            let found =
                second.request(ProfileRequests::SEARCH, NameSearch::default().with_prefix(other)).await?;
            assert_eq!(found.profiles.iter().map(|it| &it.name).collect::<Vec<_>>(), [name]);
        }
    }
    rename(&second, "ΝΊΚΟΣ").await?;

    found(&first, "Λύκοι", GuildAccess::Open).await?;
    refused(found(&second, "ΛΥΚΟΙ", GuildAccess::Open).await, KitError::NameTaken);
    first.request(GuildRequests::DISBAND, empty()).await?;
    assert!(!world.cluster.storage_contains("λυκοι")?);
    found(&second, "ΛΥΚΟΙ", GuildAccess::Open).await?;
    Ok(())
}

#[simulated]
async fn search_lists_each_spelling_once() -> Result {
    let world = World::open(&[]).await?;
    let players = world.players::<6>().await?;
    let names = ["Νίκη", "Νίκος", "Νικήτας", "ΝΙΚΑΣ", "Νῖκο", "Νῖκτα"];
    for (player, name) in players.iter().zip(names) {
        rename(player, name).await?;
    }
    for count in [1, 2, 4, 50] {
        let mut listed = Vec::new();
        let mut paging = Paging::default().with_count(count);
        while listed.is_empty() || !paging.after.is_empty() {
            let search = NameSearch::default().with_prefix("νίκ").with_page(paging.clone());
            let page = players[0].request(ProfileRequests::SEARCH, search).await?;
            assert!(page.profiles.len() <= count as usize);
            listed.extend(page.profiles.into_iter().map(|it| it.name));
            paging.after = page.next;
        }
        assert_eq!(listed, names);
    }
    for cursor in ["listed:x", "other:", "plain:?"] {
        let search = NameSearch::default().with_prefix("νίκ").with_page(Paging::default().with_after(cursor));
        refused(players[0].request(ProfileRequests::SEARCH, search).await, KitError::InvalidCursor);
    }
    Ok(())
}

#[simulated]
async fn strict_names_refuse_mixed_scripts() -> Result {
    for (setting, is_accepted) in [("strict_names=false", true), ("strict_names=true", false)] {
        let world = World::open(&[setting]).await?;
        let [player] = world.players().await?;
        let outcome = rename(&player, "\u{410}dmin").await;
        assert_eq!(
            outcome.map(drop).map_err(|error| error.is(KitError::MixedScripts)),
            is_accepted.then_some(()).ok_or(true)
        );
    }
    Ok(())
}

#[simulated]
async fn support_finds_former_names_and_locks_a_name() -> Result {
    let world = World::open(&[]).await?;
    let [player] = world.players().await?;
    let call = async |function: &str, mut arguments: Value| -> Result<Value> {
        if function != "search" {
            arguments["account"] = player.account().into();
        }
        Ok(world.cluster.call_function(&format!("support.player.{function}"), arguments)?.await?)
    };
    for number in 0..22 {
        rename(&player, &format!("Κλέφτης {number:02}")).await?;
    }
    call("rename", json!({ "name": "Ήσυχος", "lock": true })).await?;
    refused(rename(&player, "Again").await, KitError::NameLocked);

    let shown = call("show", json!({})).await?;
    assert_eq!(shown["is_name_locked"], true);
    assert_eq!(
        [&shown["former_names"][0]["name"], &shown["former_names"][19]["name"]],
        ["Κλέφτης 21", "Κλέφτης 02"]
    );
    let found = call("search", json!({ "search_text": "ΚΛΕΦΤΗΣ" })).await?;
    assert_eq!(found["players"].as_array().map(Vec::len), Some(1));
    assert_eq!([&found["players"][0]["name"], &found["players"][0]["former_name"]], ["Ήσυχος", "Κλέφτης 02"]);
    assert_eq!(
        world.game().privacy.export(&account(&player)).await?["former_names"][0]["name"],
        "Κλέφτης 21"
    );

    call("unlock_name", json!({})).await?;
    rename(&player, "Ήσυχη").await?;
    world.transact(|game, tx| game.privacy.erase_now(tx, &account(&player))).await?;
    world.erased(1).await?;
    for trace in ["Κλέφτης", "κλεφτησ", "ησυχη"] {
        assert!(!world.cluster.storage_contains(trace)?, "{trace}");
    }
    Ok(())
}
