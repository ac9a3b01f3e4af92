//! Exports that are larger than a piece.

use linkstead::prelude::DbTx;
use linkstead::testing::{Player, Result, simulated};
use linkstead_kit::KitError;
use linkstead_kit::economy::{Entry, Holder};
use linkstead_kit::messages::*;
use linkstead_kit::privacy::PrivacyRequests;
use serde_json::{Value, json};

use crate::economy::{gems, grant};
use crate::world::*;

const LINES: usize = 450;
const POSTINGS: usize = 2_000;

/// The first player gets about 700 KiB of lines in two conversations, and 300 KiB of postings.
async fn play(world: &World) -> Result<[Player; 3]> {
    let players: [Player; 3] = world.players().await?;
    let author = account(&players[0]);
    for (first, other) in (0..LINES).step_by(10).zip([1, 1, 2].into_iter().cycle()) {
        let conversation = Conversation::direct(players[other].account());
        let texts: Vec<_> =
            (first..first + 10).map(|number| format!("{number} {}", "玩".repeat(490))).collect();
        let send = |game: &Game, tx: &mut DbTx| {
            texts.iter().try_for_each(|text| game.chat.send(tx, &author, &conversation, text).map(drop))
        };
        world.transact(send).await?;
    }
    let entry =
        Entry::new("test", "").transfer(&Holder::source("x"), &Holder::player(&author), vec![gems(1); 50]);
    for _ in 0..POSTINGS / 50 {
        world.transact(|game, tx| game.ledger.post(tx, &entry)).await?;
    }
    Ok(players)
}

#[simulated]
async fn every_form_of_an_export_has_each_entry_once() -> Result {
    let world = World::open(&[]).await?;
    let [player, _second, _third] = play(&world).await?;
    let whole = world.game().privacy.export(&account(&player)).await?;
    let numbers =
        whole["economy"]["history"].as_array().unwrap().iter().map(|it| it["number"].as_u64().unwrap());
    assert!(numbers.eq((1..=POSTINGS as u64).rev()));
    let lines = whole["chat"]["lines"].as_array().unwrap().iter().map(|it| it["text"].as_str().unwrap());
    let mut numbers: Vec<usize> =
        lines.map(|text| text.split(' ').next().unwrap().parse().unwrap()).collect();
    numbers.sort_unstable();
    assert_eq!(numbers, Vec::from_iter(0..LINES));
    assert_eq!(whole["chat"]["reports"], json!([]));
    assert!(super::export(&player).await? == whole);

    let mut text = String::new();
    let mut token = json!("");
    while text.is_empty() || token != "" {
        let arguments = json!({ "account": player.account(), "page_token": token });
        let piece = world.cluster.call_function("support.player.export", arguments)?.await?;
        let json = piece["json"].as_str().unwrap();
        assert!((1..=250 * 1024).contains(&json.len()));
        text += json;
        token = piece["next"].clone();
    }
    assert!(text.parse::<Value>()? == whole);
    assert!(
        world
            .game()
            .privacy
            .export_piece(&account(&player), "x")
            .await
            .unwrap_err()
            .is(KitError::InvalidCursor)
    );
    Ok(())
}

/// A posting that is made after the second piece is in the export, and the first piece is no longer held.
#[simulated]
async fn export_holds_only_its_current_piece() -> Result {
    let world = World::open(&[]).await?;
    let [player, _second, _third] = play(&world).await?;
    let more =
        |offset| player.request(PrivacyRequests::EXPORT_MORE, ExportOffset::default().with_offset(offset));
    let first = player.request(PrivacyRequests::EXPORT_DATA, empty()).await?;
    let mut piece = more(first.next).await?;
    assert!(more(first.next).await? == piece);
    for offset in [0, u32::MAX] {
        refused(more(offset).await, KitError::InvalidCursor);
    }
    grant(&world, &player, gems(1)).await?;

    let mut text = first.json + &piece.json;
    while piece.next != 0 {
        piece = more(piece.next).await?;
        text += &piece.json;
    }
    assert_eq!(text.parse::<Value>()?["economy"]["history"][0]["number"], POSTINGS + 1);
    Ok(())
}
