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
async fn friends_return_to_their_lobby_after_its_match() -> Result {
    let cluster = start().await?;
    let [ann, bob, stranger] = players(&cluster).await?;
    let lobby = NewLobby::default().with_queue("friends").with_is_listed(true).with_settings("map", "ice");
    let code = ann.request(MatchmakingRequests::OPEN_LOBBY, lobby).await?;
    enter(&bob, &code).await?;
    let mut list = watch(&stranger).await?;

    for _ in 0..2 {
        ann.request(MatchmakingRequests::START_LOBBY, empty()).await?;
        let games = [join(&ann).await?, join(&bob).await?];
        let playing = status(&bob).await?;
        assert_eq!((&playing.rematch_code, &*playing.match_code), (&code.code, ""));
        assert_eq!(playing.settings["map"], "ice");
        refused(enter(&stranger, &code).await, MatchmakingError::NoSuchLobby);

        super::input(&games[0], RelayInput::default().with_end(RelayEnd::default())).await?;
        games[1].ended().await?;
        // The lobby also outlasts a member who returns and leaves.
        enter(&bob, &code).await?;
        bob.request(MatchmakingRequests::LEAVE, empty()).await?;
        enter(&bob, &code).await?;
        let removal = bob.request(MatchmakingRequests::REMOVE_FROM_LOBBY, crate::world::id(&ann)).await;
        refused(removal, KitError::NotPermitted);

        enter(&ann, &code).await?;
        lists(&mut list, &[(&ann, 2)]).await?;
    }

    for player in [&ann, &bob] {
        player.request(MatchmakingRequests::LEAVE, empty()).await?;
    }
    cluster.advance(Duration::from_hours(25)).await?;
    eventually("the lobby expires", async || {
        let is_gone = enter(&ann, &code).await.is_err();
        ann.request(MatchmakingRequests::LEAVE, empty()).await?;
        Ok(is_gone)
    })
    .await
}

#[simulated]
async fn members_see_readiness_and_the_list_filters_by_settings() -> Result {
    let cluster = start().await?;
    let [ann, bob, cat] = players(&cluster).await?;
    let on = |map| NewLobby::default().with_queue("friends").with_is_listed(true).with_settings("map", map);
    let code = ann.request(MatchmakingRequests::OPEN_LOBBY, on("ice").with_name(" Late\n night ")).await?;
    cat.request(MatchmakingRequests::OPEN_LOBBY, on("sand")).await?;

    let mut icy =
        bob.subscribe(MatchmakingRequests::LOBBIES, queue("friends").with_settings("map", "ice")).await?;
    lists(&mut icy, &[(&ann, 1)]).await?;
    assert_eq!(icy.current()?.lobbies[0].name, "Late night");

    let ready =
        async || bob.request(MatchmakingRequests::SET_READY, LobbyReady::default().with_is_ready(true)).await;
    refused(ready().await, MatchmakingError::NoSuchLobby);
    enter(&bob, &code).await?;
    let mut seen = ann.subscribe(MatchmakingRequests::STATUS, empty()).await?;
    ready().await?;
    expect_value(&mut seen, |status| status.ready == [bob.account()]).await?;

    let too_long =
        ann.request(MatchmakingRequests::OPEN_LOBBY, on("ice").with_settings("a", "a".repeat(512))).await;
    refused(too_long, KitError::DataTooLarge);
    ann.request(MatchmakingRequests::OPEN_LOBBY, on("lava")).await?;
    expect_value(&mut seen, |status| status.ready.is_empty() && status.settings["map"] == "lava").await?;
    lists(&mut icy, &[]).await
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
    let lobby = NewLobby::default().with_queue("friends").with_is_listed(true).with_name("Ann's den");
    let code = ann.request(MatchmakingRequests::OPEN_LOBBY, lobby).await?;
    enter(&bob, &code).await?;
    assert_eq!(export(&ann).await?["matchmaking"]["lobby_code"], code.code);

    assert!(cluster.storage_contains("Ann's den")?);
    cluster.call_function("support.erasure.now", json!({ "account": ann.account() }))?.await?;
    lists(&mut watch(&bob).await?, &[(&bob, 1)]).await?;
    eventually("the name is gone", async || Ok(!cluster.storage_contains("Ann's den")?)).await
}
