//! Export and erasure.

mod game_tables;

mod pages;
mod zones;

use linkstead::authentication::Credential;
use linkstead::testing::{Player, Result, eventually, simulated};
use linkstead_kit::KitError;
use linkstead_kit::accounts::AccountError;
use linkstead_kit::chat::ChatRequests;
use linkstead_kit::friends::FriendRequests;
use linkstead_kit::guilds::GuildRequests;
use linkstead_kit::mail::Draft;
use linkstead_kit::messages::*;
use linkstead_kit::privacy::PrivacyRequests;
use linkstead_kit::profiles::ProfileRequests;
use serde_json::Value;

use crate::world::*;

/// Each has the word `private`.
const TEXTS: [&str; 8] = [
    "private@example.com",
    "Private Name",
    "private whisper",
    "private guild line",
    "private report",
    "private mute",
    "private letter",
    "private note",
];

pub async fn export(player: &Player) -> Result<Value> {
    let mut piece = player.request(PrivacyRequests::EXPORT_DATA, empty()).await?;
    let mut json = piece.json;
    while piece.next != 0 {
        piece = player
            .request(PrivacyRequests::EXPORT_MORE, ExportOffset::default().with_offset(piece.next))
            .await?;
        json += &piece.json;
    }
    Ok(serde_json::from_str(&json)?)
}

/// Returns a player who has left all of `TEXTS`, and a friend.
async fn play(world: &World) -> Result<(Player, Player)> {
    let [email, name, whisper, line, reason, mute, letter, note] = TEXTS;
    let player = world.log_in(Credential::new("register").with_name(email).with_secret("a password")).await?;
    let friend = world.cluster.guest().await?;
    rename(&player, "Private Former").await?;
    rename(&player, name).await?;
    player.request(FriendRequests::REQUEST, id(&friend)).await?;
    friend.request(FriendRequests::ACCEPT, id(&player)).await?;
    friend.request(GuildRequests::JOIN, found(&player, "Shared", GuildAccess::Open).await?).await?;
    send(&player, &Conversation::direct(friend.account()), whisper).await?;
    send(&player, &Conversation::guild(), line).await?;
    send(&friend, &Conversation::guild(), "a reply").await?;
    let report = ReportLine::default().with_conversation(Conversation::guild());
    friend.request(ChatRequests::REPORT, report.clone().with_number(1)).await?;
    player.request(ChatRequests::REPORT, report.with_number(2).with_reason(reason)).await?;
    world.transact(|game, tx| game.chat.mute(tx, &account(&player), DAY, mute)).await?;
    world.transact(|game, tx| game.mail.send(tx, &[account(&player)], &Draft::new(letter))).await?;
    player.request_once(Game::NOTE, SendLine::default().with_text(note)).await?;
    Ok((player, friend))
}

#[simulated]
async fn erasure_removes_everything_that_the_export_has() -> Result {
    let world = World::with_logins(&[]).await?;
    let (player, friend) = play(&world).await?;
    let exported = export(&player).await?.to_string();
    for text in TEXTS {
        assert!(exported.contains(text) && world.cluster.storage_contains(text)?, "{text}: {exported}");
    }
    assert!(!exported.contains("argon2") && !exported.contains("a reply"), "{exported}");

    assert_ne!(player.request(PrivacyRequests::REQUEST_ERASURE, empty()).await?.erasure_ms, 0);
    friend.request(PrivacyRequests::REQUEST_ERASURE, empty()).await?;
    world.cluster.advance(13 * DAY).await?;
    friend.request(PrivacyRequests::CANCEL_ERASURE, empty()).await?;
    world.cluster.advance(DAY).await?;
    player.expect_closed().await?;
    world.erased(1).await?;
    for text in TEXTS.into_iter().chain(["Private Former"]) {
        assert!(!world.cluster.storage_contains(text)?, "{text} is still stored");
    }
    refused(world.log_in(refresh(&player)).await, AccountError::RefreshRefused);
    assert_eq!(friend.request(FriendRequests::LIST, empty()).await?, empty());
    assert_eq!(texts(&friend, &Conversation::guild()).await?, ["", "a reply"]);
    let guild = friend.request(GuildRequests::MINE, empty()).await?.guild.unwrap_or_default();
    assert_eq!((guild.leader.as_str(), guild.member_count), (friend.account(), 1));
    rename(&friend, TEXTS[1]).await?;
    Ok(())
}

/// The game's hook fails until both providers have been killed. It also refuses to let the player leave the guild.
#[simulated]
async fn erasure_resumes_after_a_crash() -> Result {
    let mut world = World::open(&[]).await?;
    let [player] = world.players().await?;
    found(&player, "Lonely", GuildAccess::Open).await?;
    let purse = Purse { note: "private note".to_owned(), ..empty() };
    world.cluster.put_record(player.account(), Purse { is_frozen: true, ..purse.clone() }).await?;
    world.transact(|game, tx| game.privacy.erase_now(tx, &account(&player))).await?;
    eventually("the guild is gone", async || Ok(!world.cluster.storage_contains("Lonely")?)).await?;
    assert!(world.cluster.player(player.account()).await.is_err_and(|error| error.is(KitError::BeingErased)));
    for index in 0..2 {
        world.cluster.kill_provider(index).await?;
    }
    world.cluster.restart_provider(0).await?;
    world.cluster.put_record(player.account(), purse).await?;
    world.cluster.restart_provider(1).await?;
    world.erased(1).await?;
    assert!(!world.cluster.storage_contains("private note")?);
    Ok(())
}

/// The remaining ID begins with an erased one, and sorts between two of them.
#[tokio::test]
async fn simultaneous_erasures_remove_only_their_history() -> Result {
    let world = World::open(&[]).await?;
    let players: [Player; 12] = world.players().await?;
    for player in &players {
        for version in ["former", "present"] {
            let note = format!("{version} note of {}.", player.account());
            world.cluster.put_record(player.account(), Purse { note, ..empty() }).await?;
        }
    }

    let erased = || players.iter().filter(|player| player.account() != "player-10");
    world
        .transact(|game, tx| erased().try_for_each(|player| game.privacy.erase_now(tx, &account(player))))
        .await?;
    world.erased(11).await?;
    for player in erased() {
        assert!(!world.cluster.storage_contains(&format!("note of {}.", player.account()))?);
    }
    assert!(world.cluster.storage_contains("former note of player-10.")?);
    Ok(())
}

/// The second cluster stands for a backup from before the erasure.
#[simulated]
async fn reapplied_erasure_spares_a_newer_profile() -> Result {
    let world = World::open(&[]).await?;
    let restored = World::open(&[]).await?;
    let [player] = world.players().await?;
    let [_old] = restored.players().await?;
    world.transact(|game, tx| game.privacy.erase_now(tx, &account(&player))).await?;
    world.erased(1).await?;
    let erased_ms = world.transact(|game, tx| game.privacy.erasures(tx, 0, 1)).await?.entries[0].1.erased_ms;
    assert!(restored.transact(|game, tx| game.privacy.reapply(tx, &account(&player), erased_ms)).await?);
    restored.erased(1).await?;

    world.cluster.advance(DAY).await?;
    let [newer] = world.players().await?;
    assert!(!world.transact(|game, tx| game.privacy.reapply(tx, &account(&player), erased_ms)).await?);
    newer.request(ProfileRequests::MINE, empty()).await?;
    Ok(())
}
