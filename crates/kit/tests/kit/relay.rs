//! Relayed matches in a cluster of two providers.

mod lobbies;
mod packets;
mod rules;
mod seats;

use std::time::Duration;

use linkstead::arena::{AbortCause, Match, Recording};
use linkstead::client::arena::MatchClient;
use linkstead::testing::{Cluster, Player, Result, eventually, expect_value, simulated};
use linkstead_kit::messages::*;
use linkstead_kit::parties::{PartyError, PartyRequests};
use linkstead_kit::relay::{MatchmakingError, MatchmakingRequests, Relay, RelayQueue};
use linkstead_kit::{Kit, KitError};
use prost::Message;
use serde_json::json;

use crate::world::{ban, empty, id, refused};

fn kit() -> Kit {
    Kit::new()
        .relay("duel", RelayQueue::default())
        .relay("trio", RelayQueue::new(3..=3))
        .relay("open", RelayQueue::new(2..=3).fill_wait(Duration::ZERO).backfill(Duration::from_secs(600)))
        .relay("teams", RelayQueue::new(4..=4).teams(2))
        .relay("friends", RelayQueue::new(2..=3).lobbies_only().wait_max(Duration::from_secs(300)))
        .parties()
}

async fn start() -> Result<Cluster> {
    let game = || linkstead::provider("game").with(kit());
    Cluster::builder(game).providers(2).start().await
}

async fn players<const N: usize>(cluster: &Cluster) -> Result<[Player; N]> {
    let mut players = Vec::new();
    for number in 0..N {
        players.push(cluster.player(&format!("player-{number}")).await?);
    }
    Ok(players.try_into().expect("there are N"))
}

fn queue(name: &str) -> QueueName {
    QueueName::default().with_queue(name)
}

async fn status(player: &Player) -> Result<MatchmakingStatus> {
    Ok(player.request(MatchmakingRequests::STATUS, empty()).await?)
}

/// Waits for the player's match as a page does, and joins it.
async fn join(player: &Player) -> Result<MatchClient> {
    let mut status = player.subscribe(MatchmakingRequests::STATUS, empty()).await?;
    let match_id = expect_value(&mut status, |status| status.match_id != 0).await?.match_id;
    Ok(MatchClient::join_by_id(player, Relay::MODULE, match_id).await?)
}

/// Puts the players into one match. The first joins first, and so leads.
async fn matched<const N: usize>(name: &str, players: [&Player; N]) -> Result<[MatchClient; N]> {
    for player in players {
        player.request(MatchmakingRequests::ENTER, queue(name)).await?;
    }

    let mut games = Vec::new();
    for player in players {
        games.push(join(player).await?);
    }
    Ok(games.try_into().expect("there are N"))
}

fn say(text: &str, to: &[u32]) -> RelayInput {
    let mut send = RelaySend::default().with_code(7).with_data(text);
    send.to = to.to_vec();
    RelayInput::default().with_send(send)
}

fn set(key: &str, text: &str) -> RelaySet {
    RelaySet::default().with_key(key).with_data(text)
}

fn store(change: RelaySet) -> RelayInput {
    RelayInput::default().with_set(change)
}

async fn input(game: &MatchClient, input: RelayInput) -> Result {
    assert_eq!(game.input::<()>(&input).await?.outcome, Ok(()));
    Ok(())
}

fn seat(game: &MatchClient) -> u32 {
    game.seat().expect("a player has a seat")
}

/// The entities that one viewer has.
#[derive(Debug, Default)]
struct Seen {
    roster: RelayRoster,
    dropped: u32,
    /// Each as `key=data`.
    values: Vec<String>,
    messages: Vec<RelayMessage>,
}

impl Seen {
    fn new(entities: impl IntoIterator<Item = (u32, RelayEntity)>) -> Self {
        let mut seen = Self::default();
        for (_, entity) in entities {
            seen.roster = entity.roster.unwrap_or(seen.roster);
            seen.dropped += entity.dropped;
            seen.values
                .extend(entity.value.map(|it| format!("{}={}", it.key, String::from_utf8_lossy(&it.data))));
            seen.messages.extend(entity.message);
        }
        seen
    }

    fn of(game: &MatchClient) -> Result<Self> {
        Ok(Self::new(game.state().map(|state| state.decode()).transpose()?.unwrap_or_default()))
    }

    fn texts(&self) -> Vec<String> {
        self.messages.iter().map(|message| String::from_utf8_lossy(&message.data).into_owned()).collect()
    }

    fn last_number(&self) -> u32 {
        self.messages.last().map_or(0, |message| message.number)
    }
}

async fn sees(game: &MatchClient, condition: impl Fn(&Seen) -> bool) -> Result<Seen> {
    eventually("the state has arrived", async || Ok(condition(&Seen::of(game)?))).await?;
    Seen::of(game)
}

#[simulated]
async fn messages_keep_one_order_through_a_crash() -> Result {
    let mut cluster = start().await?;
    let [ann, bob, cat] = players(&cluster).await?;
    let games = matched("trio", [&ann, &bob, &cat]).await?;
    input(&games[0], store(set("board", "x"))).await?;
    input(&games[0], say("secret", &[seat(&games[1])])).await?;

    let mut pending = Vec::new();
    for round in 0..20 {
        for game in &games {
            pending.push(game.input::<()>(&say(&format!("{}:{round:02}", seat(game)), &[])));
        }
        if round == 10 {
            pending.remove(0).await?;
            cluster.crash_match_host(games[0].match_id()).await?;
        }
    }
    for reply in pending {
        assert_eq!(reply.await?.outcome, Ok(()));
    }

    let first = sees(&games[0], |seen| seen.messages.len() == 60).await?;
    let second = sees(&games[1], |seen| seen.messages.len() == 61).await?;
    let third = sees(&games[2], |seen| seen.messages.len() == 60).await?;
    assert_eq!(second.texts()[0], "secret");
    assert_eq!(first.messages, second.messages[1..]);
    assert_eq!(first.messages, third.messages);
    for sender in 0..3 {
        let own: Vec<_> = first.messages.iter().filter(|it| it.seat == sender).map(|it| &it.data).collect();
        assert!(own.len() == 20 && own.is_sorted(), "{own:?}");
    }

    assert_eq!(third.values, ["board=x"]);
    assert_eq!(third.roster.leader, games[0].seat());
    cluster.check_replay(games[0].match_id()).await
}

#[simulated]
async fn reloaded_page_gets_the_state_and_new_messages() -> Result {
    let cluster = start().await?;
    let [ann, bob] = players(&cluster).await?;
    let [first, second] = matched("duel", [&ann, &bob]).await?;
    input(&second, say("handled", &[]).with_set(set("board", "x"))).await?;
    let received = sees(&first, |seen| seen.texts() == ["handled"]).await?.last_number();
    input(&first, RelayInput::default().with_received(received)).await?;

    ann.go_offline();
    sees(&second, |seen| seen.roster.leader == second.seat()).await?;
    input(&second, say("meanwhile", &[])).await?;

    let reloaded = cluster.player(ann.account()).await?;
    refused(
        reloaded.request(MatchmakingRequests::ENTER, queue("duel")).await,
        MatchmakingError::AlreadyEntered,
    );
    let seen = sees(&join(&reloaded).await?, |seen| !seen.values.is_empty()).await?;
    assert_eq!(seen.texts(), ["meanwhile"]);
    assert_eq!(seen.values, ["board=x"]);
    assert_eq!(seen.roster.leader, second.seat());
    Ok(())
}

#[simulated]
async fn resumed_player_misses_no_message() -> Result {
    let cluster = start().await?;
    let ann = cluster.player_with(cluster.options("ann").resumable()).await?;
    let bob = cluster.player("bob").await?;
    let [first, second] = matched("duel", [&ann, &bob]).await?;

    ann.go_offline();
    let held = first.input::<()>(&say("held", &[]));
    input(&second, say("meanwhile", &[])).await?;
    ann.go_online();

    assert_eq!(held.await?.outcome, Ok(()));
    sees(&first, |seen| seen.texts() == ["meanwhile", "held"]).await.map(drop)
}

#[simulated]
async fn leader_ends_the_match_and_frees_its_players() -> Result {
    let cluster = start().await?;
    let [ann, bob] = players(&cluster).await?;
    let [first, second] = matched("duel", [&ann, &bob]).await?;
    let late = ann.request(MatchmakingRequests::LEAVE, empty()).await?;
    assert_eq!((late.match_id, late.players.len()), (first.match_id(), 2));

    let end = RelayEnd::default().with_code(3).with_winners(seat(&second));
    input(&first, say("well played", &[]).with_end(end.clone())).await?;
    assert_eq!(RelayEnd::decode(second.ended().await?.summary)?, end);
    assert_eq!(Seen::of(&second)?.texts(), ["well played"]);

    eventually("the player is free", async || Ok(status(&bob).await? == empty())).await?;
    Ok(bob.request(MatchmakingRequests::ENTER, queue("duel")).await?)
}

#[simulated]
async fn late_player_gets_the_state_but_no_old_message() -> Result {
    let cluster = start().await?;
    let [ann, bob, cat] = players(&cluster).await?;
    let [first, second] = matched("open", [&ann, &bob]).await?;
    input(&first, say("for bob", &[seat(&second), 2]).with_set(set("board", "x"))).await?;
    second.leave().await?;

    let [third] = matched("open", [&cat]).await?;
    assert_eq!((third.match_id(), third.seat()), (first.match_id(), second.seat()));
    input(&first, say("welcome", &[])).await?;
    let seen = sees(&third, |seen| !seen.messages.is_empty()).await?;
    assert_eq!(seen.texts(), ["welcome"]);
    assert_eq!(seen.values, ["board=x"]);
    assert_eq!(seen.roster.players[seat(&third) as usize].account, cat.account());
    Ok(())
}

#[simulated]
async fn banned_leader_is_replaced() -> Result {
    let cluster = start().await?;
    let [ann, bob] = players(&cluster).await?;
    let [first, second] = matched("duel", [&ann, &bob]).await?;
    sees(&second, |seen| seen.roster.leader == first.seat()).await?;

    ban(&cluster, ann.account(), None).await?;
    sees(&second, |seen| seen.roster.leader == second.seat()).await?;
    input(&second, RelayInput::default().with_end(empty())).await
}

#[simulated]
async fn abandoned_match_frees_its_players() -> Result {
    let cluster = start().await?;
    let [ann, bob] = players(&cluster).await?;
    let [first, second] = matched("duel", [&ann, &bob]).await?;
    bob.go_offline();
    sees(&first, |seen| !seen.roster.players[seat(&second) as usize].is_connected).await?;
    first.leave().await?;

    cluster.advance(Duration::from_secs(301)).await?;
    let arena = cluster.arena::<Relay>()?;
    let summary =
        async || Ok::<_, linkstead::arena::Error>(arena.result(first.match_id()).await?.map(|it| it.summary));
    eventually("the match has ended", async || Ok(summary().await? == Some(Err(AbortCause::Abandoned))))
        .await?;

    let returned = cluster.player(bob.account()).await?;
    eventually("the player is free", async || Ok(status(&returned).await? == empty())).await
}

#[simulated]
async fn idle_match_runs_no_tick() -> Result {
    let cluster = start().await?;
    let [ann, bob] = players(&cluster).await?;
    let [first, _second] = matched("duel", [&ann, &bob]).await?;
    let before = first.input::<()>(&say("before", &[])).await?.tick;

    // Sleep: the match must stay idle for longer than the time after which a silent connection counts as lost.
    tokio::time::sleep(Duration::from_secs(100)).await;
    assert_eq!(first.input::<()>(&say("after", &[])).await?.tick, before + 1);
    Ok(())
}

#[simulated]
async fn party_enters_a_queue_as_one_team() -> Result {
    let cluster = start().await?;
    let [leader, member, ann, bob] = players(&cluster).await?;
    let party = leader.request(PartyRequests::CREATE, empty()).await?;
    leader.request(PartyRequests::INVITE, id(&member)).await?;
    member.request(PartyRequests::JOIN, party).await?;

    let check = |name| leader.request(PartyRequests::START_CHECK, ReadyCheck::default().with_queue(name));
    refused(check("friends").await, PartyError::NoSuchQueue);
    check("teams").await?;
    member.request(PartyRequests::SET_READY, Readiness::default().with_is_ready(true)).await?;
    assert_eq!(status(&member).await?.players.len(), 2);

    let [game, _] = matched("teams", [&ann, &bob]).await?;
    let seats = sees(&game, |seen| seen.roster.players.len() == 4).await?.roster.players;
    let team = |player: &Player| seats.iter().find(|it| it.account == player.account()).map(|it| it.team);
    assert_eq!(team(&leader), team(&member));
    assert_ne!(team(&leader), team(&ann));
    Ok(())
}

#[simulated]
async fn queue_refuses_with_the_cause() -> Result {
    let cluster = start().await?;
    let [ann] = players(&cluster).await?;
    let enter = |name| ann.request(MatchmakingRequests::ENTER, queue(name));
    refused(enter("chess").await, MatchmakingError::NoSuchQueue);
    refused(enter("friends").await, MatchmakingError::LobbiesOnly);

    enter("trio").await?;
    enter("trio").await?;
    refused(enter("duel").await, MatchmakingError::AlreadyEntered);
    let waiting = status(&ann).await?;
    assert_eq!((waiting.queue.as_str(), waiting.players_min, waiting.players.len()), ("trio", 3, 1));
    assert_eq!(ann.request(MatchmakingRequests::LEAVE, empty()).await?, empty());

    let guess = || ann.request(MatchmakingRequests::JOIN_LOBBY, LobbyCode::default().with_code("00000000"));
    for _ in 5..30 {
        refused(guess().await, MatchmakingError::NoSuchLobby);
    }
    refused(guess().await, KitError::RateLimited);
    Ok(())
}

#[test]
fn bad_queue_names_its_field() -> Result {
    let cases = [
        (json!({ "players_max": 17 }), "players_max"),
        (json!({ "players_min": 0 }), "players_min"),
        (json!({ "players_min": 3 }), "players_min"),
        (json!({ "teams": 0 }), "teams"),
        (json!({ "players_max": 3, "teams": 2 }), "teams"),
        (json!({ "players_max": 4, "teams": 4 }), "teams"),
        (json!({ "wait_max": "0s" }), "wait_max"),
        (json!({ "players_max": 3, "wait_max": "10s" }), "fill_wait"),
        (json!({ "late_joins": "2days" }), "late_joins"),
        (json!({ "absence_max": "1s" }), "absence_max"),
        (json!({ "packet_bytes_per_second": 100 }), "packet_bytes_per_second"),
        (json!({ "backfill": "2days" }), "backfill"),
        (json!({ "backfill": "1m", "lobbies_only": true }), "backfill"),
    ];
    for (fields, key) in cases {
        let queue: RelayQueue = serde_json::from_value(fields.clone())?;
        assert_eq!(queue.check("duel").map_err(|bad| bad.key), Err(key.to_owned()), "{fields}");
    }

    assert_eq!(RelayQueue::default().check("").map_err(|bad| bad.key), Err(String::new()));
    assert_eq!(serde_json::from_value::<RelayQueue>(json!({}))?, RelayQueue::new(2..=2));
    assert!(serde_json::from_value::<RelayQueue>(json!({ "players": 2 })).is_err());
    Ok(())
}

#[simulated]
async fn bad_queue_fails_the_start() {
    let game = |name, players| {
        Cluster::start(move || {
            linkstead::provider("game").with(kit().relay(name, RelayQueue::new(2..=players)))
        })
    };
    let cases = [
        (game("big", 17), r#"Kit::relay("big").players_max: 17 is out of range"#),
        (game("duel", 2), r#"Kit::relay("duel"): two queues"#),
    ];
    for (starting, remedy) in cases {
        let error = starting.await.err().expect("the start fails").to_string();
        assert!(error.contains(remedy), "{error}");
    }
}

#[test]
fn generated_types_have_the_match_type() -> Result {
    let game = linkstead::provider("game").with(kit());
    for types in [game.types_js()?, game.types_ts()?, game.types_csharp()?, game.types_lua()?] {
        assert!(types.contains("KitRelayEntity") && types.contains("1124201"), "{types}");
    }
    Ok(())
}

/// Never regenerate `relay-1.match`. Its log begins at a snapshot with values, a lock, and messages for all and for one
/// seat. A change of the rules or of the state's format needs a new `BUILD` that continues this one.
#[test]
fn match_of_build_1_replays_identically() -> Result {
    let file = std::fs::read("tests/kit/relay/relay-1.match")?;
    let recording = Recording::from_bytes(&file)?;
    let report = recording.verify::<Relay>();
    assert!(recording.is_truncated() && report.is_identical(), "{report}");
    Ok(())
}
