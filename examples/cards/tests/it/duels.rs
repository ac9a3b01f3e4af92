//! Duels in a test cluster, from the queue to the ledger.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use cards::collection::{CardError, Cards};
use cards::duels::{Duel, Duels};
use cards::messages::{Deck, DuelState, EnterQueue, PlayCard};
use linkstead::arena::Match;
use linkstead::client::arena::MatchClient;
use linkstead::serde_json::{self, Value, json};
use linkstead::testing::{Cluster, Player, Result, eventually, expect_value, simulated};
use linkstead_kit::mail::MailRequests;
use linkstead_kit::messages::{Empty, Paging};
use linkstead_kit::privacy::PrivacyRequests;

use crate::next_build::NextDuel;

const DAY: Duration = Duration::from_secs(24 * 3_600);

/// Once the flag is set, a provider restarts with the next build.
async fn upgradable(providers: usize) -> Result<(Cluster, Arc<AtomicBool>)> {
    let is_upgraded = Arc::new(AtomicBool::new(false));
    let upgrade = is_upgraded.clone();
    let game = move || match is_upgraded.load(Ordering::Relaxed) {
        true => cards::provider_with::<NextDuel>(),
        false => cards::provider(),
    };
    Ok((Cluster::builder(game).providers(providers).start().await?, upgrade))
}

/// Ann's cards beat Bob's.
pub fn card(player: &Player) -> &'static str {
    if player.account() == "ann" { "Crown" } else { "Leaf" }
}

pub async fn change_goods(cluster: &Cluster, function: &str, player: &Player, amount: u64) -> Result {
    let holder = format!("player:{}", player.account());
    let goods = json!({ "holder": holder, "asset": card(player), "amount": amount });
    cluster.call_function(function, goods)?.await?;
    Ok(())
}

async fn log_in(cluster: &Cluster) -> Result<[Player; 2]> {
    Ok([cluster.player("ann").await?, cluster.player("bob").await?])
}

/// Returns Ann and Bob, each with 200 coins and three cards.
pub async fn equip(cluster: &Cluster) -> Result<[Player; 2]> {
    let players = log_in(cluster).await?;
    for player in &players {
        crate::claim_welcome(player).await?;
        change_goods(cluster, "economy.grant", player, 3).await?;
    }
    Ok(players)
}

pub async fn enqueue(player: &Player, names: &[&str]) -> Result<(), linkstead::client::Error> {
    let deck = Some(Deck { names: names.iter().map(ToString::to_string).collect() });
    player.request_once(Duels::ENQUEUE, EnterQueue { request_id: 0, queue: "slow".into(), deck }).await
}

/// Starts a further duel, and sorts the players so that the first leads.
pub async fn start(players: &mut [Player; 2]) -> Result<u64> {
    let at = players[0].request(Duels::LIST, ()).await?.duels.len();
    for player in &*players {
        enqueue(player, &[card(player); 3]).await?;
    }
    eventually("a player has the first turn", async || {
        players.reverse();
        Ok(players[0].request(Duels::LIST, ()).await?.duels.get(at).is_some_and(|duel| duel.is_own_turn))
    })
    .await?;
    Ok(players[0].request(Duels::LIST, ()).await?.duels[at].match_id)
}

pub async fn join(player: &Player) -> Result<MatchClient> {
    Ok(MatchClient::join_current(player, Duel::MODULE).await?)
}

pub async fn play(duel: &MatchClient, player: &Player) -> Result {
    assert_eq!(duel.input::<()>(&PlayCard { name: card(player).into() }).await?.outcome, Ok(()));
    Ok(())
}

async fn expect_unloaded(cluster: &Cluster, id: u64) -> Result {
    let host = cluster.provider(cluster.match_host(id).await?)?;
    eventually("the duel is unloaded", async || Ok(host.status()["matches"][0]["matches"] == 0)).await
}

/// Waits for a letter, and returns the player's coins and rating.
pub async fn after_letter(player: &Player, subject: &str) -> Result<(u64, i32)> {
    let mut inbox = player.subscribe(MailRequests::INBOX, Paging::default()).await?;
    expect_value(&mut inbox, |inbox| inbox.letters.iter().any(|it| it.subject.contains(subject))).await?;
    Ok((player.request(Cards::COLLECTION, ()).await?.coins, player.request(Duels::LIST, ()).await?.rating))
}

async fn audit(cluster: &Cluster) -> Result {
    assert_eq!(cluster.call_function("economy.audit", json!({}))?.await?["mismatch_count"], 0);
    Ok(())
}

#[tokio::test]
async fn duel_survives_a_crash_a_day_and_a_new_build() -> Result {
    let (mut cluster, upgrade) = upgradable(2).await?;
    let mut players = equip(&cluster).await?;
    let id = start(&mut players).await?;
    let accounts = players.each_ref().map(|player| player.account().to_owned());
    let duels = [join(&players[0]).await?, join(&players[1]).await?];
    play(&duels[0], &players[0]).await?;

    let killed = cluster.crash_match_host(id).await?;
    for at in [1, 1, 0] {
        play(&duels[at], &players[at]).await?;
    }

    for player in players {
        cluster.drop_player(player).await?;
    }
    expect_unloaded(&cluster, id).await?;
    cluster.advance(DAY).await?;

    upgrade.store(true, Ordering::Relaxed);
    cluster.restart_provider(killed).await?;
    cluster.restart_provider(1 - killed).await?;
    for account in accounts {
        let player = cluster.player(&account).await?;
        let duel = join(&player).await?;
        let (seat, state) = duel.next_state().await.unwrap().decode::<DuelState>()?.remove(0);
        assert_eq!(state.sides[seat as usize].tricks, if account == "ann" { 2 } else { 0 });
        play(&duel, &player).await?;
        cluster.drop_player(player).await?;
    }

    // The settlement may be under way, and the survivor then repeats it.
    let host = cluster.match_host(id).await.unwrap_or(0);
    cluster.kill_provider(host).await?;
    let [ann, bob] = log_in(&cluster).await?;
    assert_eq!(after_letter(&ann, "You won").await?, (210, 1016));
    assert_eq!(after_letter(&bob, "You lost").await?, (190, 984));
    cluster.check_replay(id).await?;
    audit(&cluster).await
}

/// The erased player gets a turn, and the timer then loads the duel.
#[simulated]
async fn erased_opponent_loses_on_time() -> Result {
    let cluster = Cluster::start(cards::provider).await?;
    let mut players = equip(&cluster).await?;
    let id = start(&mut players).await?;
    let [first, second] = players;
    let winner = first.account().to_owned();
    assert_eq!(after_letter(&first, "Your turn").await?, (190, 1000));
    enqueue(&second, &[card(&second); 3]).await?;
    let export = second.request(PrivacyRequests::EXPORT_DATA, Empty::default()).await?.json;
    assert_eq!(serde_json::from_str::<Value>(&export)?["game"]["duels"][0]["deck"][0], card(&second));

    cluster.call_function("support.erasure.now", json!({ "account": second.account() }))?.await?;
    let arena = cluster.arena::<Duel>()?;
    eventually("the erased player has left the queue", async || {
        Ok(cluster.db()?.run(|tx| arena.queued(tx, second.account())).await?.is_none())
    })
    .await?;
    play(&join(&first).await?, &first).await?;
    cluster.drop_player(first).await?;
    expect_unloaded(&cluster, id).await?;
    cluster.advance(2 * DAY).await?;
    assert_eq!(after_letter(&cluster.player(&winner).await?, "You won").await?, (210, 1016));
    audit(&cluster).await
}

#[simulated]
async fn stop_of_the_server_costs_no_turn() -> Result {
    let mut cluster = Cluster::start(cards::provider).await?;
    let mut players = equip(&cluster).await?;
    let id = start(&mut players).await?;
    let account = players[0].account().to_owned();
    drop(players);

    cluster.stop_provider(0).await?;
    cluster.advance(3 * DAY).await?;
    cluster.restart_provider(0).await?;

    let player = cluster.player(&account).await?;
    play(&join(&player).await?, &player).await?;
    cluster.check_replay(id).await
}

#[simulated]
async fn banned_player_leaves_the_queue() -> Result {
    let cluster = Cluster::builder(cards::provider).start().await?;
    let [ann, _] = equip(&cluster).await?;
    enqueue(&ann, &[card(&ann); 3]).await?;

    cluster.call_function("player.ban", json!({ "account": "ann", "reason": "cheating" }))?.await?;
    let arena = cluster.arena::<Duel>()?;
    assert_eq!(cluster.db()?.run(|tx| arena.queued(tx, "ann")).await?, None);
    Ok(())
}

#[simulated]
async fn player_has_several_open_duels() -> Result {
    let cluster = Cluster::start(cards::provider).await?;
    let mut players = equip(&cluster).await?;
    let older = start(&mut players).await?;
    start(&mut players).await?;
    join(&players[0]).await?.leave().await?;
    assert_eq!(after_letter(&players[0], "You lost").await?, (180, 984));
    let open = players[0].request(Duels::LIST, ()).await?.duels;
    assert_eq!(open.iter().map(|duel| duel.match_id).collect::<Vec<_>>(), [older]);
    Ok(())
}

#[simulated]
async fn deck_is_checked_at_the_queue_and_at_the_entry() -> Result {
    let cluster = Cluster::start(cards::provider).await?;
    let [ann, bob] = equip(&cluster).await?;
    for names in [&["Crown"; 2][..], &["Crown", "Crown", "Leaf"], &["coins"; 3]] {
        assert!(enqueue(&ann, names).await.is_err_and(|error| error.is(CardError::InvalidDeck)));
    }
    enqueue(&ann, &["Crown"; 3]).await?;
    change_goods(&cluster, "economy.take", &ann, 1).await?;
    enqueue(&bob, &["Leaf"; 3]).await?;
    assert_eq!(after_letter(&ann, "left the queue").await?, (200, 1000));
    assert_eq!(bob.request(Duels::LIST, ()).await?.queue, "slow");
    assert_eq!(bob.request(Cards::COLLECTION, ()).await?.coins, 200);
    Ok(())
}

#[simulated]
async fn failed_start_refunds_the_fees() -> Result {
    let cluster = Cluster::start(cards::provider_with::<NextDuel>).await?;
    let players = equip(&cluster).await?;
    for player in &players {
        enqueue(player, &[card(player); 3]).await?;
    }
    for player in &players {
        assert_eq!(after_letter(player, "cancelled").await?, (200, 1000));
    }
    audit(&cluster).await
}

/// The next build ignores the turn timer, so the duel reaches `DURATION_MAX`.
#[simulated]
async fn aborted_duel_refunds_the_fees() -> Result {
    let (mut cluster, upgrade) = upgradable(1).await?;
    start(&mut equip(&cluster).await?).await?;
    upgrade.store(true, Ordering::Relaxed);
    cluster.restart_provider(0).await?;
    cluster.advance(Duel::DURATION_MAX).await?;
    for player in log_in(&cluster).await? {
        assert_eq!(after_letter(&player, "cancelled").await?, (200, 1000));
    }
    audit(&cluster).await
}
