//! Lobbies, and their list.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use linkstead::client::{self, Subscription};
use linkstead::testing::{Cluster, Player, Result, eventually, expect_value, simulated};
use linkstead_kit::messages::*;
use linkstead_kit::relay::{MatchmakingError, MatchmakingRequests, RelayQueue};
use linkstead_kit::{Kit, KitError};
use serde_json::json;

use super::{join, players, queue, start, status};
use crate::privacy::export;
use crate::world::{ban, empty, refused};

async fn open(player: &Player, is_listed: bool) -> Result<LobbyCode, client::Error> {
    let lobby = NewLobby::default().with_queue("friends").with_is_listed(is_listed);
    player.request(MatchmakingRequests::OPEN_LOBBY, lobby).await
}

async fn enter(player: &Player, code: &LobbyCode) -> Result<(), client::Error> {
    player.request(MatchmakingRequests::JOIN_LOBBY, code.clone()).await
}

async fn watch(player: &Player) -> Result<Subscription<LobbyList>> {
    Ok(player.subscribe(MatchmakingRequests::LOBBIES, queue("friends")).await?)
}

/// Waits until the list has lobbies with these leaders and numbers of players.
async fn lists(list: &mut Subscription<LobbyList>, expected: &[(&Player, u32)]) -> Result {
    let expected: Vec<_> =
        expected.iter().map(|(leader, count)| (leader.account().to_owned(), *count)).collect();
    let summary = |lobby: &ListedLobby| (lobby.leader.clone().unwrap_or_default().account, lobby.players);
    expect_value(list, |list| list.lobbies.iter().map(summary).eq(expected.clone())).await.map(drop)
}

#[simulated]
async fn private_lobby_starts_for_its_leader() -> Result {
    let cluster = start().await?;
    let [ann, bob, cat, dan] = players(&cluster).await?;
    let begin = async |player: &Player| player.request(MatchmakingRequests::START_LOBBY, empty()).await;
    refused(begin(&ann).await, MatchmakingError::NoSuchLobby);

    let code = open(&ann, false).await?;
    assert_eq!(open(&ann, false).await?, code);
    refused(begin(&ann).await, MatchmakingError::TooFewPlayers);

    enter(&bob, &LobbyCode::default().with_code(code.code.to_lowercase())).await?;
    assert_eq!(watch(&dan).await?.current()?.lobbies, []);
    enter(&cat, &code).await?;
    refused(enter(&dan, &code).await, MatchmakingError::LobbyFull);
    refused(open(&bob, true).await, MatchmakingError::AlreadyEntered);
    refused(begin(&bob).await, KitError::NotPermitted);

    let lobby = status(&cat).await?;
    assert_eq!(lobby.lobby_code, code.code);
    assert_eq!((lobby.players[0].account.as_str(), lobby.players.len()), (ann.account(), 3));

    begin(&ann).await?;
    assert_eq!(join(&bob).await?.match_id(), join(&cat).await?.match_id());
    refused(enter(&dan, &code).await, MatchmakingError::NoSuchLobby);
    Ok(())
}

#[simulated]
async fn list_follows_joins_leaves_and_starts() -> Result {
    let cluster = start().await?;
    let [ann, bob, cat, viewer] = players(&cluster).await?;
    let mut list = watch(&viewer).await?;

    let code = open(&ann, true).await?;
    enter(&bob, &code).await?;
    lists(&mut list, &[(&ann, 2)]).await?;
    assert_eq!(list.current()?.lobbies[0].code, code.code);
    enter(&cat, &code).await?;
    lists(&mut list, &[]).await?;

    ann.request(MatchmakingRequests::LEAVE, empty()).await?;
    open(&ann, true).await?;
    lists(&mut list, &[(&bob, 2), (&ann, 1)]).await?;
    open(&ann, false).await?;
    lists(&mut list, &[(&bob, 2)]).await?;

    bob.request(MatchmakingRequests::START_LOBBY, empty()).await?;
    lists(&mut list, &[]).await
}

#[simulated]
async fn list_drops_banned_absent_and_expired_players() -> Result {
    let mut cluster = start().await?;
    let [banned, heir, absent, viewer] = players(&cluster).await?;
    enter(&heir, &open(&banned, true).await?).await?;
    open(&absent, true).await?;
    let mut list = watch(&viewer).await?;

    ban(&cluster, banned.account(), None).await?;
    lists(&mut list, &[(&heir, 1), (&absent, 1)]).await?;
    cluster.kill_provider(0).await?;
    absent.go_offline();
    // Sleep: the other provider must take over the records and the sessions of the dead one.
    tokio::time::sleep(Duration::from_secs(20)).await;
    lists(&mut list, &[(&heir, 1)]).await?;

    // The list's record lasts as long as the newest lobby.
    cluster.advance(Duration::from_secs(200)).await?;
    open(&viewer, true).await?;
    cluster.advance(Duration::from_secs(100)).await?;
    lists(&mut list, &[(&viewer, 1)]).await
}

#[simulated]
async fn full_list_takes_a_lobby_once_one_has_closed() -> Result {
    let cluster = start().await?;
    let [late, later, guest, other_guest, leaders @ ..] = players::<54>(&cluster).await?;
    let mut code = LobbyCode::default();
    for leader in &leaders {
        code = open(leader, true).await?;
    }

    refused(open(&late, true).await, MatchmakingError::ListFull);
    assert_eq!(status(&late).await?, empty());
    leaders[7].request(MatchmakingRequests::LEAVE, empty()).await?;
    open(&late, true).await?;
    assert_eq!(watch(&late).await?.current()?.lobbies.len(), 50);

    // A full lobby is hidden, and so gives up its place.
    enter(&guest, &code).await?;
    enter(&other_guest, &code).await?;
    open(&later, true).await?;
    assert_eq!(watch(&later).await?.current()?.lobbies.len(), 50);
    Ok(())
}

#[simulated]
async fn changed_queues_strand_no_player() -> Result {
    let is_changed = Arc::new(AtomicBool::new(false));
    let shared = is_changed.clone();
    let game = move || {
        let (name, players_max) = if shared.load(Ordering::Relaxed) { ("new", 2) } else { ("old", 3) };
        let kit = Kit::new().relay(name, RelayQueue::default());
        linkstead::provider("game").with(kit.relay("friends", RelayQueue::new(2..=players_max)))
    };
    let mut cluster = Cluster::builder(game).providers(1).start().await?;
    let [waiting, leader, guests @ ..] = players::<4>(&cluster).await?;
    waiting.request(MatchmakingRequests::ENTER, queue("old")).await?;
    let code = open(&leader, false).await?;
    for guest in &guests {
        enter(guest, &code).await?;
    }

    is_changed.store(true, Ordering::Relaxed);
    cluster.restart_provider(0).await?;
    assert_eq!(status(&waiting).await?, empty());
    waiting.request(MatchmakingRequests::ENTER, queue("new")).await?;
    assert_eq!(status(&waiting).await?.queue, "new");
    refused(leader.request(MatchmakingRequests::START_LOBBY, empty()).await, MatchmakingError::LobbyFull);
    Ok(())
}

#[simulated]
async fn erasure_removes_the_player_from_its_lobby() -> Result {
    let cluster = start().await?;
    let [ann, bob] = players(&cluster).await?;
    let code = open(&ann, true).await?;
    enter(&bob, &code).await?;
    assert_eq!(export(&ann).await?["matchmaking"]["lobby_code"], code.code);

    // The field `account` of a member, and the tag of its `entry`.
    let member = format!("\x0a\x08{}\x10", ann.account());
    assert!(cluster.storage_contains(&member)?);
    cluster.call_function("support.erasure.now", json!({ "account": ann.account() }))?.await?;
    lists(&mut watch(&bob).await?, &[(&bob, 1)]).await?;
    eventually("the list lacks the player", async || Ok(!cluster.storage_contains(&member)?)).await
}
