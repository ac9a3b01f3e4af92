//! The whole game in a test cluster: from the lobby to the purse, also across a crash.

use std::time::Duration;

use linkstead::arena::{self, Match};
use linkstead::client::arena::{MatchClient, MatchError};
use linkstead::serde_json::json;
use linkstead::testing::{Cluster, ClusterBuilder, Player, Result, eventually, simulated};
use linkstead_skirmish::codes::Refusal;
use linkstead_skirmish::messages::{
    Balance, Cancel, Create, Enqueue, GetPurse, GetTop, Input, Reply, Summary, TakeSeat,
};
use linkstead_skirmish::{Lobby, Skirmish, provider};
use prost::Message;

/// The first kill ends a match.
fn builder() -> ClusterBuilder {
    Cluster::builder(provider).set("game.kills_max", 1).set("game.fill_wait", "10ms")
}

async fn join(player: &Player) -> Result<MatchClient> {
    Ok(MatchClient::join_current(player, Skirmish::MODULE).await?)
}

/// Starts a match in which the first player has seat 0, and so a free line to the second.
async fn duel(first: &Player, second: &Player, request: u64) -> Result<[MatchClient; 2]> {
    let create = Create { request, invited: vec![second.account().to_owned()], ..Create::default() };
    let match_id = first.request(Lobby::CREATE, create).await?.match_id;
    second.request(Lobby::TAKE_SEAT, TakeSeat { match_id }).await?;
    Ok([join(first).await?, join(second).await?])
}

/// Shoots at the other of the first two seats, as soon as the weapon is reloaded.
async fn fire(game: &MatchClient) -> Result<Result<Reply, i32>, MatchError> {
    let shot = Input::shoot(if game.seat() == Some(0) { 1 } else { -1 }, 0);
    loop {
        match game.input::<Reply>(&shot).await?.outcome {
            Err(code) if code == Refusal::Reloading as i32 => {}
            outcome => return Ok(outcome),
        }
    }
}

/// Fires the remaining hits of a kill, and returns the winner.
async fn win(game: &MatchClient, hits: u32) -> Result<String> {
    for _ in 0..hits {
        assert!(fire(game).await?.unwrap().hit);
    }
    Ok(Summary::decode(game.ended().await?.summary)?.winner)
}

async fn expect_balance(player: &Player, coins: u64, wins: u64) -> Result {
    let has_it = async || Ok(player.request(Lobby::PURSE, GetPurse {}).await == Ok(Balance { coins, wins }));
    eventually(&format!("{} has {coins} coins and {wins} wins", player.account()), has_it).await
}

async fn expect_top(player: &Player, expected: &[(&str, u64)]) -> Result {
    eventually(&format!("the top list is {expected:?}"), async || {
        let rows = player.request(Lobby::TOP, GetTop { count: 10 }).await?.rows;
        Ok(rows.iter().map(|row| (&*row.account, row.wins)).eq(expected.iter().copied()))
    })
    .await
}

/// The winner gets 3 for hits, 5 for the kill, 5 for finishing and 10 for outranking one fighter.
#[simulated]
async fn queue_leads_to_a_match_and_its_rewards() -> Result {
    let cluster = builder().start().await?;
    let (ann, bob) = (cluster.player("ann").await?, cluster.player("bob").await?);
    ann.request(Lobby::ENQUEUE, Enqueue {}).await?;
    bob.request(Lobby::ENQUEUE, Enqueue {}).await?;
    let game = join(&ann).await?;
    assert_eq!(bob.request(Lobby::CANCEL, Cancel {}).await?.match_id, game.match_id());
    assert_eq!(win(&game, 3).await?, "ann");
    expect_balance(&ann, 23, 1).await?;
    expect_balance(&bob, 5, 0).await?;
    expect_top(&bob, &[("ann", 1)]).await?;
    cluster.check_replay(game.match_id()).await
}

#[simulated]
async fn lone_player_cancels_and_plays_against_computers() -> Result {
    let cluster = builder().start().await?;
    let ann = cluster.player("ann").await?;
    let practice = Create { computers: 3, seconds: 3, ..Create::default() };
    ann.request(Lobby::ENQUEUE, Enqueue {}).await?;
    assert!(ann.request(Lobby::CREATE, practice.clone()).await.unwrap_err().is(arena::Refusal::PlayerBusy));
    assert_eq!(ann.request(Lobby::CANCEL, Cancel {}).await?.match_id, 0);
    ann.request(Lobby::CREATE, practice).await?;
    let summary = Summary::decode(join(&ann).await?.ended().await?.summary)?;
    assert_eq!(summary.standings.iter().filter(|it| it.computer).count(), 3);
    Ok(())
}

#[simulated]
async fn custom_match_seats_only_invited_players_who_accept() -> Result {
    let cluster = builder().start().await?;
    let (ann, bob, eve) =
        (cluster.player("ann").await?, cluster.player("bob").await?, cluster.player("eve").await?);
    let inviting = |name: &str| Create { request: 7, invited: vec![name.to_owned()], ..Create::default() };
    for bad in [
        Create::default(),
        inviting(""),
        Create { open_seats: 1, ..inviting("bob") },
        Create { seconds: 1_801, ..inviting("bob") },
        Create { open_seats: u32::MAX, computers: u32::MAX, ..Create::default() },
    ] {
        assert!(ann.request(Lobby::CREATE, bad.clone()).await.unwrap_err().is(Refusal::BadMatch), "{bad:?}");
    }
    let match_id = ann.request(Lobby::CREATE, inviting("bob")).await?.match_id;
    assert_eq!(ann.request(Lobby::CREATE, inviting("bob")).await?.match_id, match_id);
    assert!(
        ann.request(Lobby::CREATE, inviting("eve")).await.unwrap_err().is(arena::Refusal::RequestConflict)
    );
    assert_eq!(bob.request(Lobby::CANCEL, Cancel {}).await?.match_id, 0, "an invitation takes no seat");
    assert!(eve.request(Lobby::TAKE_SEAT, TakeSeat { match_id }).await.unwrap_err().is(Refusal::NotInvited));
    assert_eq!(bob.request(Lobby::TAKE_SEAT, TakeSeat { match_id }).await?.seat, 1);
    Ok(())
}

#[tokio::test]
async fn match_and_coins_survive_a_crash_of_the_host() -> Result {
    let mut cluster = builder().providers(2).start().await?;
    let (ann, bob) = (cluster.player("ann").await?, cluster.player("bob").await?);
    let [game, _bob] = duel(&ann, &bob, 1).await?;
    assert_eq!(fire(&game).await?.unwrap().ammunition, 19);
    cluster.crash_match_host(game.match_id()).await?;
    assert_eq!(fire(&game).await?.unwrap().ammunition, 18);
    assert_eq!(win(&game, 1).await?, "ann");
    expect_balance(&ann, 23, 1).await?;
    expect_balance(&bob, 5, 0).await
}

/// The host crashes while the shot is on its way. The client resends it, and it must not be rejected or paid twice.
#[simulated]
async fn last_bullet_fires_once_across_a_crash() -> Result {
    let mut cluster = builder().providers(2).set("game.ammunition", 1).start().await?;
    let (ann, bob) = (cluster.player("ann").await?, cluster.player("bob").await?);
    let [game, other] = duel(&ann, &bob, 1).await?;
    let shot = game.input::<Reply>(&Input::shoot(1, 0));
    cluster.crash_match_host(game.match_id()).await?;
    assert_eq!(shot.await?.outcome, Ok(Reply { ammunition: 0, hit: true, ..Reply::default() }));
    assert_eq!(fire(&game).await?, Err(Refusal::NoAmmunition as i32));
    other.leave().await?;
    game.leave().await?;
    expect_balance(&ann, 1, 0).await
}

/// Holds: M-32.
#[simulated]
async fn rebuilt_leaderboard_equals_the_live_one() -> Result {
    let cluster = builder().start().await?;
    let (ann, bob) = (cluster.player("ann").await?, cluster.player("bob").await?);
    for (request, winner) in (1..).zip([0, 1, 0]) {
        win(&duel(&ann, &bob, request).await?[winner], 3).await?;
    }
    expect_top(&ann, &[("ann", 2), ("bob", 1)]).await?;
    let nodes = cluster.provider(0)?.nodes();
    let results: usize = nodes.call("wins", "rebuild", &(), Duration::from_secs(30)).await?;
    assert_eq!(results, 3);
    assert_eq!(cluster.call_function("wins.rebuild", json!({}))?.await?, 3);
    expect_top(&ann, &[("ann", 2), ("bob", 1)]).await?;
    expect_balance(&ann, 23 + 5 + 23, 2).await?;
    win(&duel(&ann, &bob, 4).await?[0], 3).await?;
    expect_top(&ann, &[("ann", 3), ("bob", 1)]).await
}

/// Each bot checks its bullets after every reply, and its purse after every match.
#[tokio::test]
async fn coins_of_bots_add_up() -> Result {
    let cluster =
        builder().providers(2).set("game.kills_max", 0).set("game.match_length", "3s").start().await?;
    cluster.run_bots(7, 4).await.map(drop)
}

#[simulated]
async fn invalid_match_length_fails_the_start() {
    let error = builder().set("game.match_length", "31m").start().await.err().unwrap();
    assert!(format!("{error:?}").contains("game.match_length must be 1 s to 30 min"), "{error:?}");
}

#[simulated]
async fn operator_lists_shows_and_moves_a_match() -> Result {
    let cluster = builder().providers(2).start().await?;
    let (ann, bob) = (cluster.player("ann").await?, cluster.player("bob").await?);
    let games = duel(&ann, &bob, 1).await?;
    let listed = cluster.call_function("match.list", json!({}))?.await?;
    let id = json!({ "id": listed[0]["matches"][0]["id"].to_string().trim_matches('"') });
    assert!(cluster.call_function("match.show", id.clone())?.await?.to_string().contains("bob"));
    let moved = cluster.call_function("match.handover", id)?.await?;
    assert_ne!(moved["from"], moved["to"]);
    assert_eq!(win(&games[0], 3).await?, "ann");
    Ok(())
}

/// The provider that queued the player has crashed, so none is notified when the player leaves.
#[simulated]
async fn queue_skips_and_then_removes_a_player_who_left() -> Result {
    let mut cluster = builder().start().await?;
    let gone = cluster.player("gone").await?;
    gone.request(Lobby::ENQUEUE, Enqueue {}).await?;
    cluster.kill_provider(0).await?;
    gone.close().await;
    cluster.restart_provider(0).await?;
    let ann = cluster.player("ann").await?;
    let bob = cluster.player("bob").await?;
    ann.request(Lobby::ENQUEUE, Enqueue {}).await?;
    bob.request(Lobby::ENQUEUE, Enqueue {}).await?;
    assert_eq!(join(&ann).await?.match_id(), join(&bob).await?.match_id());

    cluster.advance(Duration::from_secs(10)).await?;
    let back = cluster.player("gone").await?;
    let practice = Create { request: 1, computers: 1, ..Create::default() };
    let is_free = async || Ok(back.request(Lobby::CREATE, practice.clone()).await.is_ok());
    eventually("the player is in no queue and no match", is_free).await
}

/// One player enters the queue again, and the other only waits for its ticket.
#[simulated]
async fn queued_players_are_matched_after_reconnecting() -> Result {
    let cluster = builder().start().await?;
    for account in ["ann", "bob"] {
        let player = cluster.player(account).await?;
        player.request(Lobby::ENQUEUE, Enqueue {}).await?;
        cluster.drop_player(player).await?;
    }
    let ann = cluster.player("ann").await?;
    let bob = cluster.player("bob").await?;
    ann.request(Lobby::ENQUEUE, Enqueue {}).await?;
    let match_id = join(&bob).await?.match_id();
    assert_eq!(ann.request(Lobby::CANCEL, Cancel {}).await?.match_id, match_id);
    Ok(())
}
