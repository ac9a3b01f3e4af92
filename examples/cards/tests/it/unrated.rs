//! Duels against the computer, by a lobby code and as a rematch.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cards::collection::{CardError, Cards};
use cards::duels::{Duel, Duels};
use cards::messages::{
    Deck, DuelId, DuelState, EnterQueue, JoinLobby, LeaveQueue, OpenLobby, PlayComputer, RequestRematch,
};
use linkstead::arena::Refusal;
use linkstead::client::Error;
use linkstead::client::arena::MatchClient;
use linkstead::prelude::Cx;
use linkstead::requests::{Interceptor, Outcome, Protocol};
use linkstead::serde_json::{Value, json};
use linkstead::testing::{Cluster, Player, Result, eventually, simulated};
use linkstead_kit::energy::EnergyRequests;
use linkstead_kit::mail::MailRequests;
use linkstead_kit::quests::QuestRequests;

use crate::duels::{after_letter, card, change_goods, equip, join, play, start};
use crate::next_build::NextDuel;
use crate::uploads::upload;

fn deck(player: &Player) -> Option<Deck> {
    Some(Deck { names: vec![card(player).into(); 3] })
}

async fn play_computer(player: &Player) -> Result<(), Error> {
    player.request_once(Duels::PLAY_COMPUTER, PlayComputer { request_id: 0, deck: deck(player) }).await
}

async fn open_lobby(player: &Player) -> Result<String> {
    player.request_once(Duels::OPEN_LOBBY, OpenLobby { request_id: 0, deck: deck(player) }).await?;
    Ok(player.request(Duels::LIST, ()).await?.lobby_code)
}

async fn join_lobby(player: &Player, code: &str) -> Result<(), Error> {
    player
        .request_once(Duels::JOIN_LOBBY, JoinLobby { request_id: 0, code: code.into(), deck: deck(player) })
        .await
}

async fn request_rematch(player: &Player, match_id: u64) -> Result<(), Error> {
    player
        .request_once(Duels::REQUEST_REMATCH, RequestRematch { request_id: 0, match_id, deck: deck(player) })
        .await
}

async fn is_offered(player: &Player, match_id: u64) -> Result<bool> {
    Ok(player.request(Duels::REMATCH, DuelId { match_id }).await?.is_offered)
}

/// Returns the ID of the conceded duel.
async fn concede(player: &Player) -> Result<u64> {
    let duel = join(player).await?;
    let id = player.request(Duels::LIST, ()).await?.duels[0].match_id;
    duel.leave().await?;
    expect_no_duel(player).await?;
    Ok(id)
}

async fn expect_no_duel(player: &Player) -> Result {
    eventually("the duel has ended", async || Ok(player.request(Duels::LIST, ()).await?.duels.is_empty()))
        .await
}

/// Describes everything that a rated duel changes, once all duels are settled.
async fn standing(cluster: &Cluster, player: &Player) -> Result<String> {
    let arena = cluster.arena::<Duel>()?;
    eventually("the duels are settled", async || Ok(arena.unsettled().await?.is_empty())).await?;

    let coins = player.request(Cards::COLLECTION, ()).await?.coins;
    let rating = player.request(Duels::LIST, ()).await?.rating;
    let energy = player.request(EnergyRequests::LEVELS, Default::default()).await?.levels[0].amount;
    let letters = player.request(MailRequests::INBOX, Default::default()).await?.letters.len();
    let quests = player.request(QuestRequests::LIST, Default::default()).await?.quests;
    Ok(format!("{coins} coins, rating {rating}, {energy} energy, {letters} letters, {quests:?}"))
}

/// Plays the first seat's card of a trick, when its turn has come.
async fn play_trick(duel: &MatchClient, player: &Player, trick: usize) -> Result {
    loop {
        let state = duel.next_state().await.expect("the duel is running");
        let (_, state) = state.decode::<DuelState>()?.remove(0);
        if state.turn == 0 && state.sides[0].played.len() == trick {
            return play(duel, player).await;
        }
    }
}

#[simulated]
async fn computer_plays_through_a_crash_and_pays_nothing() -> Result {
    let mut cluster = Cluster::builder(cards::provider).providers(2).start().await?;
    let [ann, _] = equip(&cluster).await?;
    let before = standing(&cluster, &ann).await?;
    play_computer(&ann).await?;
    let id = ann.request(Duels::LIST, ()).await?.duels[0].match_id;
    let duel = join(&ann).await?;

    play_trick(&duel, &ann, 0).await?;
    cluster.crash_match_host(id).await?;
    play_trick(&duel, &ann, 1).await?;
    play_trick(&duel, &ann, 2).await?;
    duel.ended().await?;

    assert_eq!(standing(&cluster, &ann).await?, before);
    assert!(request_rematch(&ann, id).await.is_err_and(|error| error.is(CardError::OpponentUnavailable)));
    cluster.check_replay(id).await
}

#[simulated]
async fn unrated_duels_are_limited() -> Result {
    let cluster = Cluster::start(cards::provider).await?;
    let [ann, _] = equip(&cluster).await?;
    for _ in 0..30 {
        play_computer(&ann).await?;
        concede(&ann).await?;
    }
    assert!(play_computer(&ann).await.is_err_and(|error| error.is(CardError::TooManyUnratedDuels)));

    cluster.advance(Duration::from_secs(60)).await?;
    Ok(play_computer(&ann).await?)
}

#[simulated]
async fn unrated_duel_needs_no_energy_row() -> Result {
    let cluster = Cluster::start(cards::provider).await?;
    let [ann, _] = equip(&cluster).await?;
    let energy = "id,cap,interval,overfill,refill,refill_price,full_text\nduels,10,10m,5,,coins:15,";
    let report = upload(&cluster, "energy.csv", energy).await?;
    let diff = cluster.call_function("data.diff", json!({ "to": report["hash"] }))?.await?;
    let accept = [&diff["harms"][0]["name"]];
    cluster.call_function("data.publish", json!({ "hash": report["hash"], "accept": accept }))?.await?;
    assert_eq!(ann.request(EnergyRequests::LEVELS, Default::default()).await?.levels.len(), 1);

    play_computer(&ann).await?;
    concede(&ann).await.map(drop)
}

/// Keeps the text of an error of `Duels.enqueue`, which the client does not receive.
struct EnqueueError(Arc<OnceLock<String>>);

impl Interceptor for EnqueueError {
    fn after(&self, _cx: &Cx, protocol: &Protocol, outcome: &Outcome<'_>) {
        if let Some(error) = outcome.error
            && protocol.name == Duels::ENQUEUE.name
        {
            self.0.get_or_init(|| error.to_string());
        }
    }
}

#[simulated]
async fn unknown_queue_is_named() -> Result {
    let text = Arc::new(OnceLock::<String>::new());
    let shared = text.clone();
    let game = move || {
        let interceptor = EnqueueError(shared.clone());
        cards::provider().interceptor(move |_| Ok(interceptor))
    };
    let cluster = Cluster::start(game).await?;
    let [ann, _] = equip(&cluster).await?;
    let request = EnterQueue { request_id: 0, queue: "blitz".into(), deck: deck(&ann) };
    let error = ann.request_once(Duels::ENQUEUE, request).await.unwrap_err();
    assert!(error.is(Refusal::RequestInvalid), "{error}");
    assert!(text.get().unwrap().contains("blitz"), "{text:?}");
    Ok(())
}

#[simulated]
async fn failed_unrated_start_grants_no_energy() -> Result {
    let cluster = Cluster::start(cards::provider_with::<NextDuel>).await?;
    let [ann, _] = equip(&cluster).await?;
    let before = standing(&cluster, &ann).await?;
    play_computer(&ann).await?;
    expect_no_duel(&ann).await?;
    assert_eq!(standing(&cluster, &ann).await?, before);
    Ok(())
}

#[simulated]
async fn lobby_code_starts_one_unrated_duel() -> Result {
    let cluster = Cluster::start(cards::provider).await?;
    let [ann, bob] = equip(&cluster).await?;
    let before = standing(&cluster, &ann).await?;
    let code = open_lobby(&ann).await?;
    assert!(join_lobby(&ann, &code).await.is_err_and(|error| error.is(Refusal::PlayerBusy)));
    let uninvited = EnterQueue { request_id: 0, queue: "friend".into(), deck: deck(&bob) };
    assert!(
        bob.request_once(Duels::ENQUEUE, uninvited).await.is_err_and(|it| it.is(Refusal::RequestInvalid))
    );

    join_lobby(&bob, &code).await?;
    assert!(join_lobby(&bob, &code).await.is_err_and(|error| error.is(Refusal::NoLobby)));
    concede(&bob).await?;
    assert_eq!(standing(&cluster, &ann).await?, before);
    Ok(())
}

#[simulated]
async fn refused_start_leaves_the_guest_out_of_the_lobby() -> Result {
    let cluster = Cluster::start(cards::provider).await?;
    let [ann, bob] = equip(&cluster).await?;
    let code = open_lobby(&ann).await?;
    change_goods(&cluster, "economy.take", &ann, 1).await?;

    assert!(join_lobby(&bob, &code).await.is_err_and(|error| error.is(Refusal::EntryRefused)));
    assert_eq!(bob.request(Duels::LIST, ()).await?.queue, "");
    Ok(())
}

#[simulated]
async fn rematch_of_a_rated_duel_is_unrated() -> Result {
    let cluster = Cluster::start(cards::provider).await?;
    let mut players = equip(&cluster).await?;
    let id = start(&mut players).await?;
    let [winner, loser] = players;
    concede(&loser).await?;
    after_letter(&winner, "You won").await?;
    let before = standing(&cluster, &winner).await?;

    request_rematch(&loser, id).await?;
    request_rematch(&winner, id).await?;
    concede(&loser).await?;
    assert_eq!(standing(&cluster, &winner).await?, before);
    Ok(())
}

/// Ann has played Bob and Cat, and wants a rematch with Bob.
#[simulated]
async fn rematch_is_offered_only_to_the_opponent() -> Result {
    let cluster = Cluster::start(cards::provider).await?;
    let [ann, bob] = equip(&cluster).await?;
    let cat = cluster.player("cat").await?;
    change_goods(&cluster, "economy.grant", &cat, 3).await?;
    join_lobby(&bob, &open_lobby(&ann).await?).await?;
    let with_bob = concede(&ann).await?;
    join_lobby(&cat, &open_lobby(&ann).await?).await?;
    let with_cat = concede(&ann).await?;

    request_rematch(&ann, with_bob).await?;
    assert!(is_offered(&bob, with_bob).await?);
    assert!(!is_offered(&cat, with_cat).await?);
    assert!(request_rematch(&cat, with_bob).await.is_err_and(|error| error.is(Refusal::NoMatch)));

    request_rematch(&cat, with_cat).await?;
    request_rematch(&bob, with_bob).await?;
    join(&ann).await?;
    assert!(is_offered(&ann, with_cat).await?);
    cat.request(Duels::DEQUEUE, LeaveQueue {}).await?;
    assert!(!is_offered(&ann, with_cat).await?);
    Ok(())
}

#[simulated]
async fn ban_ends_a_lobby_and_rematches() -> Result {
    ends_a_lobby_and_rematches("player.ban", json!({ "account": "ann", "reason": "cheating" })).await
}

#[simulated]
async fn erasure_ends_a_lobby_and_rematches() -> Result {
    ends_a_lobby_and_rematches("support.erasure.now", json!({ "account": "ann" })).await
}

async fn ends_a_lobby_and_rematches(function: &str, arguments: Value) -> Result {
    let cluster = Cluster::builder(cards::provider).start().await?;
    let [ann, bob] = equip(&cluster).await?;
    join_lobby(&bob, &open_lobby(&ann).await?).await?;
    let id = concede(&ann).await?;
    let code = open_lobby(&ann).await?;

    cluster.call_function(function, arguments)?.await?;
    let arena = cluster.arena::<Duel>()?;
    eventually("the lobby has closed", async || {
        Ok(cluster.db()?.run(|tx| arena.queued(tx, "ann")).await?.is_none())
    })
    .await?;
    assert!(join_lobby(&bob, &code).await.is_err_and(|error| error.is(Refusal::NoLobby)));
    assert!(request_rematch(&bob, id).await.is_err_and(|error| error.is(CardError::OpponentUnavailable)));
    Ok(())
}
