//! Who leads a relayed match, and who gets or loses a seat.

use std::time::Duration;

use linkstead::arena::{Match, Refusal};
use linkstead::client::arena::{MatchClient, MatchError, Packet, PacketEvent};
use linkstead::testing::{Cluster, Player, Result, eventually, simulated};
use linkstead_kit::KitError;
use linkstead_kit::friends::FriendRequests;
use linkstead_kit::messages::*;
use linkstead_kit::relay::{MatchmakingError, MatchmakingRequests, Relay, RelayError, RelayQueue};
use serde_json::json;
use tokio::time::{Instant, sleep, timeout};

use super::{Seen, input, join, kit, matched, players, queue, seat, sees, status};
use crate::world::{ban, empty, id, refused, unban};

const MINUTE: Duration = Duration::from_secs(60);

async fn start_with(respects_blocks: bool) -> Result<Cluster> {
    let game = move || {
        let kit = kit()
            .friends()
            .relay("pair", RelayQueue::new(2..=2).backfill(10 * MINUTE))
            .relay("late", RelayQueue::new(1..=3).lobbies_only().late_joins(5 * MINUTE));
        linkstead::provider("game").with(kit)
    };
    let builder = Cluster::builder(game).providers(2);
    builder.set("game.kit.friends.blocks_in_matches", respects_blocks).start().await
}

async fn start() -> Result<Cluster> {
    start_with(true).await
}

async fn wait(seconds: u64) {
    // Sleep: the time without a change is the point.
    sleep(Duration::from_secs(seconds)).await;
}

async fn open_lobby(host: &Player, queue: &str) -> Result<LobbyCode> {
    Ok(host.request(MatchmakingRequests::OPEN_LOBBY, NewLobby::default().with_queue(queue)).await?)
}

async fn join_lobby(player: &Player, code: &LobbyCode) -> Result<(), linkstead::client::Error> {
    player.request(MatchmakingRequests::JOIN_LOBBY, code.clone()).await
}

async fn start_lobby(host: &Player, guests: &[&Player], queue: &str) -> Result<LobbyCode> {
    let code = open_lobby(host, queue).await?;
    for guest in guests {
        join_lobby(guest, &code).await?;
    }
    host.request(MatchmakingRequests::START_LOBBY, empty()).await?;
    Ok(code)
}

fn is_seated(game: &MatchClient, seat: u32) -> Result<bool> {
    Ok(!Seen::of(game)?.roster.players[seat as usize].account.is_empty())
}

async fn until_free(player: &Player) -> Result {
    eventually("the player is free", async || Ok(status(player).await? == empty())).await
}

#[simulated]
async fn absent_player_loses_only_a_seat_with_backfill() -> Result {
    for (name, stays) in [("pair", false), ("duel", true)] {
        let cluster = start().await?;
        let [ann, bob, cat] = players(&cluster).await?;
        let [first, second] = matched(name, [&ann, &bob]).await?;
        wait(50).await;

        bob.go_offline();
        cat.request(MatchmakingRequests::ENTER, queue(name)).await?;
        wait(28).await;
        assert!(is_seated(&first, seat(&second))?);
        wait(4).await;
        assert_eq!(is_seated(&first, seat(&second))?, stays, "{name}");
        assert_eq!(status(&cat).await?.match_id == 0, stays);
        cluster.check_replay(first.match_id()).await?;
        cluster.stop().await?;
    }
    Ok(())
}

#[simulated]
async fn takeover_gives_an_absent_player_its_time_again() -> Result {
    let mut cluster = start().await?;
    let [ann, bob] = players(&cluster).await?;
    let [first, second] = matched("pair", [&ann, &bob]).await?;
    wait(50).await;
    bob.go_offline();
    wait(20).await;

    cluster.crash_match_host(first.match_id()).await?;
    wait(20).await;
    input(&first, RelayInput::default()).await?;
    assert!(is_seated(&first, seat(&second))?);
    wait(25).await;
    assert!(!is_seated(&first, seat(&second))?);
    Ok(())
}

#[simulated]
async fn late_player_who_never_comes_loses_the_seat() -> Result {
    let cluster = start().await?;
    let [ann, bob, cat, dan] = players(&cluster).await?;
    let [first, second] = matched("pair", [&ann, &bob]).await?;
    second.leave().await?;
    cat.request(MatchmakingRequests::ENTER, queue("pair")).await?;
    eventually("it has the seat", async || Ok(status(&cat).await?.match_id != 0)).await?;

    wait(32).await;
    assert_eq!(status(&cat).await?, empty());
    let [fourth] = matched("pair", [&dan]).await?;
    wait(60).await;
    assert!(fourth.match_id() == first.match_id() && is_seated(&first, seat(&fourth))?);
    Ok(())
}

#[simulated]
async fn only_a_lasting_ban_frees_the_seat() -> Result {
    let cluster = start().await?;
    let [ann, bob, cat] = players(&cluster).await?;
    let [first, second, third] = matched("trio", [&ann, &bob, &cat]).await?;

    ban(&cluster, bob.account(), Some(MINUTE)).await?;
    ban(&cluster, cat.account(), None).await?;
    wait(2).await;
    assert_eq!([is_seated(&first, seat(&second))?, is_seated(&first, seat(&third))?], [true, false]);
    cluster.check_replay(first.match_id()).await
}

#[simulated]
async fn silent_leader_is_replaced_and_an_idle_one_is_not() -> Result {
    let cluster = start().await?;
    let [ann, bob] = players(&cluster).await?;
    let [first, second] = matched("duel", [&ann, &bob]).await?;
    let before = first.input::<()>(&RelayInput::default()).await?.tick;
    wait(200).await;
    assert_eq!(first.input::<()>(&RelayInput::default()).await?.tick, before + 1);

    ann.go_offline_silently();
    let since = Instant::now();
    wait(15).await;
    sees(&second, |seen| seen.roster.leader == second.seat()).await?;
    assert!(since.elapsed() < Duration::from_secs(20), "{:?}", since.elapsed());
    Ok(())
}

#[simulated]
async fn lobby_host_leads_although_a_guest_is_first() -> Result {
    let mut cluster = start().await?;
    let [ann, bob] = players(&cluster).await?;
    start_lobby(&ann, &[&bob], "friends").await?;

    let guest = join(&bob).await?;
    let end = RelayInput::default().with_end(empty());
    assert_eq!(guest.input::<()>(&end).await?.outcome, Err(RelayError::NotLeader as i32));
    cluster.crash_match_host(guest.match_id()).await?;

    let host = join(&ann).await?;
    sees(&guest, |seen| seen.roster.leader == host.seat()).await?;
    cluster.check_replay(host.match_id()).await
}

#[simulated]
async fn guest_leads_if_the_host_never_comes() -> Result {
    let cluster = start().await?;
    let [ann, bob] = players(&cluster).await?;
    start_lobby(&ann, &[&bob], "friends").await?;

    let guest = join(&bob).await?;
    wait(21).await;
    assert_eq!(Seen::of(&guest)?.roster.leader, guest.seat());
    Ok(())
}

#[simulated]
async fn removed_player_is_freed_and_cannot_return() -> Result {
    let cluster = start().await?;
    let [ann, bob, cat] = players(&cluster).await?;
    let code = open_lobby(&ann, "late").await?;
    join_lobby(&bob, &code).await?;
    join_lobby(&cat, &code).await?;

    refused(bob.request(MatchmakingRequests::REMOVE_FROM_LOBBY, id(&cat)).await, KitError::NotPermitted);
    ann.request(MatchmakingRequests::REMOVE_FROM_LOBBY, id(&cat)).await?;
    assert_eq!(status(&cat).await?, empty());
    refused(join_lobby(&cat, &code).await, MatchmakingError::NoSuchLobby);

    ann.request(MatchmakingRequests::START_LOBBY, empty()).await?;
    let host = join(&ann).await?;
    let guest = join(&bob).await?;
    input(&host, RelayInput::default().with_remove(seat(&guest))).await?;
    assert!(matches!(guest.ended().await, Err(MatchError::Refused(Refusal::SessionClosed))));
    until_free(&bob).await?;

    for player in [&bob, &cat] {
        refused(join_lobby(player, &code).await, MatchmakingError::NoSuchLobby);
    }
    cluster.check_replay(host.match_id()).await
}

#[simulated]
async fn friend_joins_a_running_match_with_the_code() -> Result {
    let mut cluster = start().await?;
    let [ann, bob, cat, dan] = players(&cluster).await?;
    let code = start_lobby(&ann, &[], "late").await?;
    let host = join(&ann).await?;
    assert_eq!(status(&ann).await?.match_code, code.code);

    for player in [&bob, &bob, &cat] {
        join_lobby(player, &code).await?;
    }
    refused(join_lobby(&dan, &code).await, MatchmakingError::LobbyFull);

    // One returns into its own seat, and the other into that of the first. The takeover frees leavers again.
    join(&bob).await?.leave().await?;
    join_lobby(&bob, &code).await?;
    join(&bob).await?.leave().await?;
    join(&cat).await?.leave().await?;
    join_lobby(&cat, &code).await?;
    cluster.crash_match_host(host.match_id()).await?;
    let returned = join(&cat).await?;

    wait(300).await;
    refused(join_lobby(&dan, &code).await, MatchmakingError::NoSuchLobby);
    input(&returned, RelayInput::default()).await?;
    input(&host, RelayInput::default().with_end(empty())).await?;
    let players: Vec<_> = host.ended().await?.players.into_iter().map(|it| it.account).collect();
    assert_eq!(players, [ann.account(), cat.account()]);
    Ok(())
}

#[simulated]
async fn blocked_player_gets_no_place_in_a_lobby_or_its_match() -> Result {
    let cluster = start().await?;
    let [ann, bob] = players(&cluster).await?;
    let code = open_lobby(&ann, "late").await?;
    ann.request(FriendRequests::BLOCK, id(&bob)).await?;
    refused(join_lobby(&bob, &code).await, MatchmakingError::NoSuchLobby);

    ann.request(MatchmakingRequests::START_LOBBY, empty()).await?;
    refused(join_lobby(&bob, &code).await, MatchmakingError::NoSuchLobby);
    ann.request(FriendRequests::UNBLOCK, id(&bob)).await?;
    Ok(join_lobby(&bob, &code).await?)
}

#[simulated]
async fn queue_and_backfill_keep_blocked_players_apart() -> Result {
    for meets in [false, true] {
        let cluster = start_with(!meets).await?;
        let [ann, bob, cat, dan] = players(&cluster).await?;
        ann.request(FriendRequests::BLOCK, id(&bob)).await?;
        dan.request(FriendRequests::BLOCK, id(&ann)).await?;
        for player in [&ann, &bob] {
            player.request(MatchmakingRequests::ENTER, queue("pair")).await?;
        }
        wait(2).await;
        assert_eq!(status(&bob).await?.match_id != 0, meets);

        if !meets {
            bob.request(MatchmakingRequests::LEAVE, empty()).await?;
            let [partner] = matched("pair", [&cat]).await?;
            let first = join(&ann).await?;
            partner.leave().await?;

            let [second, _] = matched("pair", [&bob, &dan]).await?;
            assert_ne!(second.match_id(), first.match_id());
        }
        cluster.stop().await?;
    }
    Ok(())
}

#[simulated]
async fn kept_ticket_gives_no_second_seat() -> Result {
    let cluster = start().await?;
    let [ann, bob, cat] = players(&cluster).await?;
    let code = start_lobby(&ann, &[&bob, &cat], "late").await?;
    let [_host, second, third] = [join(&ann).await?, join(&bob).await?, join(&cat).await?];

    let kept = MatchClient::ticket(&cat, Relay::MODULE, 0).await?;
    second.leave().await?;
    third.leave().await?;
    join_lobby(&cat, &code).await?;
    let returned = join(&cat).await?;
    assert_ne!(returned.seat(), third.seat());

    let refused = MatchClient::join(&cat, Relay::MODULE, kept).await;
    assert!(matches!(refused, Err(MatchError::Refused(Refusal::SessionClosed))));
    Ok(())
}

#[simulated]
async fn lifted_ban_leaves_the_seat_of_an_unloaded_match() -> Result {
    let cluster = start().await?;
    let [ann, bob] = players(&cluster).await?;
    let [first, second] = matched("duel", [&ann, &bob]).await?;
    ann.go_offline();
    bob.go_offline();
    wait(120).await;

    ban(&cluster, bob.account(), None).await?;
    unban(&cluster, bob.account()).await?;
    let ann = cluster.player(ann.account()).await?;
    let returned = MatchClient::join_by_id(&ann, Relay::MODULE, first.match_id()).await?;
    wait(5).await;
    assert!(is_seated(&returned, seat(&second))?);
    Ok(())
}

#[simulated]
async fn unban_gives_an_erased_player_no_seat() -> Result {
    let cluster = start().await?;
    let [ann, bob] = players(&cluster).await?;
    let [first, second] = matched("duel", [&ann, &bob]).await?;
    ann.go_offline();
    bob.go_offline();
    wait(120).await;

    let call = |id| cluster.call_function(id, json!({ "account": bob.account() }));
    call("support.erasure.now")?.await?;
    eventually("the erasure ends", async || Ok(call("support.player.show")?.await?.is_null())).await?;
    unban(&cluster, bob.account()).await?;

    let ann = cluster.player(ann.account()).await?;
    let returned = MatchClient::join_by_id(&ann, Relay::MODULE, first.match_id()).await?;
    wait(5).await;
    assert!(!is_seated(&returned, seat(&second))?);
    Ok(())
}

#[simulated]
async fn late_player_keeps_the_seat_through_an_outage() -> Result {
    let cluster = start().await?;
    let [ann, bob, cat] = players(&cluster).await?;
    let [first, second] = matched("pair", [&ann, &bob]).await?;
    second.leave().await?;
    cat.request(MatchmakingRequests::ENTER, queue("pair")).await?;
    eventually("it has the seat", async || Ok(status(&cat).await?.match_id != 0)).await?;

    wait(26).await;
    cluster.pause_database();
    wait(8).await;
    cluster.resume_database();
    wait(10).await;
    assert_eq!(status(&cat).await?.match_id, first.match_id());
    Ok(())
}

#[simulated]
async fn host_learns_of_packets_that_found_no_leader() -> Result {
    let cluster = start().await?;
    let [ann, bob] = players(&cluster).await?;
    start_lobby(&ann, &[&bob], "friends").await?;
    let guest = join(&bob).await?;
    guest.send_packet(Packet::new(1, "early").to_leader())?;
    wait(1).await;

    let event = timeout(MINUTE, join(&ann).await?.next_packet()).await?;
    assert!(matches!(event, Some(PacketEvent::Gap { .. })), "{event:?}");
    Ok(())
}

#[simulated]
async fn friend_who_never_comes_loses_the_seat() -> Result {
    let cluster = start().await?;
    let [ann, bob] = players(&cluster).await?;
    let code = start_lobby(&ann, &[], "late").await?;
    let _host = join(&ann).await?;
    wait(60).await;
    join_lobby(&bob, &code).await?;

    wait(58).await;
    assert_ne!(status(&bob).await?, empty());
    wait(4).await;
    assert_eq!(status(&bob).await?, empty());
    Ok(())
}

#[simulated]
async fn only_its_welcome_players_reopen_a_lobby() -> Result {
    let cluster = start().await?;
    let [ann, bob, cat] = players(&cluster).await?;
    let code = open_lobby(&ann, "late").await?;
    join_lobby(&bob, &code).await?;
    join_lobby(&cat, &code).await?;
    ann.request(MatchmakingRequests::START_LOBBY, empty()).await?;
    let _ann = join(&ann).await?;
    let leavers = [join(&bob).await?, join(&cat).await?];

    wait(301).await;
    ann.request(FriendRequests::BLOCK, id(&bob)).await?;
    for (player, game) in [&bob, &cat].into_iter().zip(leavers) {
        game.leave().await?;
        eventually("the seat is free", async || Ok(status(player).await?.match_id == 0)).await?;
    }

    refused(join_lobby(&bob, &code).await, MatchmakingError::NoSuchLobby);
    join_lobby(&cat, &code).await?;
    assert_eq!(status(&cat).await?.lobby_code, code.code);
    Ok(())
}

#[simulated]
async fn name_of_a_lobby_goes_with_its_banned_author() -> Result {
    let cluster = start().await?;
    let [ann, bob, cat, dan] = players(&cluster).await?;

    for (author, other, starts) in [(&ann, &bob, false), (&cat, &dan, true)] {
        let lobby = NewLobby::default().with_queue("late").with_name("rude");
        join_lobby(other, &author.request(MatchmakingRequests::OPEN_LOBBY, lobby).await?).await?;
        if starts {
            author.request(MatchmakingRequests::START_LOBBY, empty()).await?;
        }
        assert_eq!(status(other).await?.lobby_name, "rude");

        ban(&cluster, author.account(), None).await?;
        assert_eq!(status(other).await?.lobby_name, "");
    }
    Ok(())
}
