//! Matches from real clients through gateways: routing, takeover, handover and outages.

use std::time::Duration;

use linkstead::arena::{
    AbortCause, Arena, Context, Delivery, Hooks, Match, MatchRequest, Party, Queue, Refusal, Rejection, Seat,
    SeatChange, View,
};
use linkstead::client::arena::{MatchClient, MatchError};
use linkstead::client::{Options, Reconnect};
use linkstead::crates::node::trace::Scope;
use linkstead::testing::{self, Cluster, Player, eventually, simulated};
use linkstead::transactions::{Record, Table};
use linkstead::{Builder, Result, Tx, module};
use parking_lot::Mutex;
use prost::Message;
use serde_json::json;

#[derive(Clone, PartialEq, Message, Record)]
#[record(table = "purse", id = 1, key = String, durability = "sync")]
struct Purse {
    #[prost(uint64, tag = "1")]
    coins: u64,
}

/// Players add numbers to a sum. Each number is also a reward, and 0 ends the match.
#[derive(Clone, PartialEq, Message)]
pub struct Tally {
    #[prost(uint64, tag = "1")]
    sum: u64,
    #[prost(uint32, tag = "2")]
    disconnects: u32,
    #[prost(string, repeated, tag = "3")]
    accounts: Vec<String>,
}

#[derive(Clone, PartialEq, Message)]
pub struct Reward {
    #[prost(string, tag = "1")]
    account: String,
    #[prost(uint64, tag = "2")]
    coins: u64,
}

const UNLUCKY: u64 = 13;
/// An input that is rejected after it has changed the sum.
const TOO_MUCH: u64 = 987_654;
/// The rules and the reward hook note the match id that their log lines would carry.
const NOTED: u64 = 4_711;
static MATCH_IDS: Mutex<Vec<Option<u64>>> = Mutex::new(Vec::new());

fn note_match_id(coins: u64) {
    MATCH_IDS.lock().extend((coins == NOTED).then(|| Scope::current().match_id));
}

impl Match for Tally {
    const MODULE: i32 = 2;
    const NAME: &'static str = "Tally";
    const BUILD: &'static str = "1";

    type Setup = ();
    type Input = u64;
    type Reply = u64;
    type Entity = Tally;
    type External = u64;
    type Event = Reward;
    type Summary = u64;

    fn init(_: &mut Context<Self>, (): (), seats: &[Seat]) -> Result<Self, String> {
        Ok(Self { accounts: seats.iter().flat_map(|seat| seat.account.clone()).collect(), ..Self::default() })
    }

    fn apply(&mut self, cx: &mut Context<Self>, seat: u32, coins: u64) -> Result<u64, Rejection> {
        assert_ne!(coins, UNLUCKY);
        note_match_id(coins);
        self.sum += coins;
        if coins == TOO_MUCH {
            return Err(Rejection::new(1));
        }
        cx.emit(Reward { account: self.accounts[seat as usize].clone(), coins });
        if coins == 0 {
            cx.finish(self.sum);
        }
        Ok(self.sum)
    }

    fn tick(&mut self, _: &mut Context<Self>) {}

    fn view(&self, view: &mut View<Self>) {
        view.add(1, self);
    }

    fn snapshot(&self) -> Vec<u8> {
        self.encode_to_vec()
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        Self::decode(snapshot).map_err(|error| error.to_string())
    }

    fn seat_changed(&mut self, _: &mut Context<Self>, _: u32, change: SeatChange<'_>) {
        self.disconnects += u32::from(change == SeatChange::Disconnected);
    }

    fn external(&mut self, _: &mut Context<Self>, number: u64) {
        self.sum += number;
    }

    fn cancelled(&mut self, cx: &mut Context<Self>) {
        cx.finish(self.sum);
    }
}

struct Lobby(Arena<Tally>);

#[module(id = 1, movable, errors(Refusal))]
impl Lobby {
    #[handler]
    async fn queue(&self, tx: &mut Tx, region: String) -> Result<()> {
        let party = Party::new([tx.account()]).region(region);
        Ok(self.0.enqueue(tx, "duel", &party)?)
    }

    #[handler]
    async fn solo(&self, tx: &mut Tx, id: String) -> Result<u64> {
        let request = MatchRequest::new(id, &()).player(tx.account()).public();
        Ok(self.0.allocate(tx, &request)?.id)
    }

    #[handler]
    async fn queue_while_connected(&self, tx: &mut Tx, _: ()) -> Result<()> {
        let party = Party::new([tx.account()]).while_connected(tx.account(), tx.link());
        Ok(self.0.enqueue(tx, "duel", &party)?)
    }
}

fn game() -> Builder {
    linkstead::provider("tally").module(|setup| Ok(Lobby(setup.arena()?))).matches::<Tally>(|setup| {
        let purses: Table<String, Purse> = setup.table()?;
        let pay = move |tx: &mut linkstead::transactions::DbTx, Delivery { event, .. }: Delivery<Tally>| {
            note_match_id(event.coins);
            purses.get_or_default(tx, &event.account).map(|purse| purse.coins += event.coins)
        };
        Ok(Hooks::new().on_event(pay).queue(Queue::new("duel", 2..=2, &())))
    })
}

async fn solo(cluster: &Cluster, options: Options) -> testing::Result<(Player, MatchClient)> {
    let player = cluster.player_with(options).await?;
    player.request(Lobby::SOLO, player.account().to_owned()).await?;
    let seat = MatchClient::join_current(&player, Tally::MODULE).await?;
    Ok((player, seat))
}

async fn add(seat: &MatchClient, number: u64) -> testing::Result<u64> {
    Ok(seat.input::<u64>(&number).await?.outcome.expect("no input is rejected"))
}

async fn sees(seat: &MatchClient, holds: impl Fn(u64, &Tally) -> bool) -> testing::Result {
    let tally = || seat.state().and_then(|state| Some((state.epoch, state.entity::<Tally>(1)?.ok()?)));
    eventually("the state arrives", async || Ok(tally().is_some_and(|(epoch, it)| holds(epoch, &it)))).await
}

/// Ends the match, and checks its summary, the player's purse and the replay.
async fn finish(cluster: &Cluster, seat: &MatchClient, sum: u64) -> testing::Result {
    drop(seat.input::<u64>(&0u64));
    assert_eq!(u64::decode(seat.ended().await?.summary)?, sum);
    let is_paid = async || Ok(cluster.record::<Purse>("ann").await? == Some(Purse { coins: sum }));
    eventually("the rewards arrive", is_paid).await?;
    cluster.check_replay(seat.match_id()).await
}

/// Holds: M-01, M-02.
#[simulated]
async fn queued_players_of_one_region_meet_at_one_owner() -> testing::Result {
    let cluster = Cluster::builder(game).providers(3).linkds(2).set("provider.region", "eu").start().await?;
    let mut players = Vec::new();
    for (account, region) in [("ann", "eu"), ("joe", "us"), ("bob", "eu")] {
        let player = cluster.player(account).await?;
        player.request(Lobby::QUEUE, region.to_owned()).await?;
        players.push(player);
    }
    let ann = MatchClient::join_current(&players[0], Tally::MODULE).await?;
    let bob = MatchClient::join_current(&players[2], Tally::MODULE).await?;
    assert_eq!((add(&ann, 2).await?, add(&bob, 3).await?), (2, 5));
    cluster.arena::<Tally>()?.send(ann.match_id(), 1, &10).await?;
    sees(&bob, |_, tally| tally.sum == 15 && tally.accounts == ["ann", "bob"]).await?;
    let busy = players[0].request(Lobby::QUEUE, String::new()).await.unwrap_err();
    assert!(busy.is(Refusal::PlayerBusy) && busy.to_string().contains("PLAYER_BUSY"), "{busy}");
    let private = MatchClient::ticket(&players[1], Tally::MODULE, ann.match_id()).await;
    assert_eq!(private, Err(MatchError::Refused(Refusal::NoMatch)));

    players.pop().unwrap().close().await;
    sees(&ann, |_, tally| tally.disconnects == 1).await?;
    ann.leave().await?;
    Ok(players[0].request(Lobby::QUEUE, String::new()).await?)
}

/// `ann` reloads her page, and `bob`'s session resumes. Neither requests a ticket.
#[simulated]
async fn queued_players_keep_their_places_after_reconnects() -> testing::Result {
    let cluster = Cluster::start(|| game().sessions(|_| Ok(()))).await?;
    let arena = cluster.arena::<Tally>()?;
    let db = cluster.db()?;
    let is_absent = async |account| {
        Ok(db.run(|tx| arena.queue_status(tx, account)).await?.is_some_and(|it| it.absent == [account]))
    };
    let ann = cluster.player("ann").await?;
    ann.request(Lobby::QUEUE_WHILE_CONNECTED, ()).await?;
    cluster.drop_player(ann).await?;
    eventually("ann is absent", async || is_absent("ann").await).await?;

    let bob = cluster.player_with(cluster.options("bob").resumable()).await?;
    bob.request(Lobby::QUEUE_WHILE_CONNECTED, ()).await?;
    bob.go_offline();
    eventually("bob is absent", async || is_absent("bob").await).await?;

    bob.go_online();
    let _ann = cluster.player("ann").await?;
    eventually("they meet", async || Ok(db.run(|tx| arena.current(tx, "bob")).await?.is_some())).await
}

#[simulated]
async fn operator_inspects_and_ends_a_match() -> testing::Result {
    let cluster = Cluster::builder(game).start().await?;
    let (_player, seat) = solo(&cluster, cluster.options("ann")).await?;
    add(&seat, 7).await?;
    let id = seat.match_id();
    // A recording has the hidden entities too, so only the ops port offers it.
    let functions = cluster.provider(0)?.functions();
    assert!(functions.iter().all(|function| !function.id.starts_with("match.recording")));

    let view = cluster.call_function("match.seat_view", json!({ "id": id, "seat": 0 }))?.await?;
    assert_eq!(view["entities"], json!([{ "id": 1, "value": { "1": 7, "3": "ann" } }]));
    let refused =
        cluster.call_function("match.seat_view", json!({ "id": id, "seat": 1 }))?.await.unwrap_err();
    assert!(refused.to_string().contains("has 1 seats"), "{refused}");
    let ended = cluster.call_function("match.end", json!({ "id": id }))?.await?;
    assert_eq!(ended["result"]["aborted"], seat.ended().await?.aborted);
    Ok(())
}

#[simulated]
async fn stopping_provider_still_shows_its_matches() -> testing::Result {
    let cluster = Cluster::start(game).await?;
    let (_ann, seat) = solo(&cluster, cluster.options("ann")).await?;
    let id = json!({ "id": seat.match_id() });

    let shutdown = cluster.provider(0)?.shutdown();
    let _request = shutdown.enter().unwrap();
    shutdown.stop();
    eventually("the provider refuses new work", async || Ok(shutdown.enter().is_err())).await?;

    assert!(cluster.call_function("match.show", id.clone())?.await.is_ok());
    let refused = cluster.call_function("match.end", id)?.await.unwrap_err();
    assert!(refused.to_string().contains("is stopping"), "{refused}");
    Ok(())
}

#[simulated]
async fn embedded_provider_takes_a_match_once_it_is_ready() -> testing::Result {
    let opened = std::sync::Arc::new(Mutex::new(None));
    let slot = opened.clone();
    let game = game().module(move |setup| {
        *slot.lock() = Some((setup.arena::<Tally>()?, setup.db()?));
        Ok(Referee)
    });
    let _running = crate::linkd::pair(game, crate::config()).await;

    let (arena, db) = opened.lock().take().unwrap();
    let request = MatchRequest::new("first", &()).player("ann");
    db.run(|tx| Ok::<_, linkstead::Error>(arena.allocate(tx, &request)?.id)).await?;
    Ok(())
}

struct Referee;

#[module(id = 3)]
impl Referee {
    #[gm_function(id = "match.end", risk = "write")]
    async fn end(&self, _cx: &linkstead::Cx) -> Result<u32> {
        Ok(42)
    }
}

#[simulated]
async fn game_keeps_its_own_function_named_match_end() -> testing::Result {
    let cluster = Cluster::builder(|| game().module(|_| Ok(Referee))).start().await?;
    assert_eq!(cluster.call_function("match.end", json!({}))?.await?, 42);
    Ok(())
}

/// Inputs are in flight at each fault.
/// Holds: M-17, M-26, M-47.
#[tokio::test]
async fn match_continues_through_kills_stops_and_handovers() -> testing::Result {
    let with_sessions = || game().sessions(|_| Ok(()));
    let builder = Cluster::builder(with_sessions).providers(2).set("provider.matches.snapshot_every", 3);
    let mut cluster = builder.start().await?;
    let (_ann, seat) = solo(&cluster, cluster.options("ann").resumable()).await?;
    let (id, eve) = (seat.match_id(), cluster.player_with(cluster.options("eve").resumable()).await?);
    let watching =
        MatchClient::join(&eve, Tally::MODULE, MatchClient::ticket(&eve, Tally::MODULE, id).await?).await?;
    let mut sum = 0;
    for (epoch, fault) in (2..).zip(["kill", "handover", "stop", "kill", "drain"]) {
        let pending: Vec<_> = (0..20).map(|_| seat.input::<u64>(&1u64)).collect();
        let host = cluster.match_host(id).await?;
        match fault {
            "kill" => drop(cluster.crash_match_host(id).await?),
            "handover" => assert_ne!(cluster.hand_over_match(id).await?, host),
            "stop" => cluster.stop_provider(host).await?,
            _ => cluster.move_sessions(host).await?,
        }
        for reply in pending {
            sum += 1;
            assert_eq!(reply.await?.outcome, Ok(sum), "{fault}");
        }
        for client in [&seat, &watching] {
            sees(client, |seen, tally| (seen, tally.sum, tally.disconnects) == (epoch, sum, 0)).await?;
        }
        if cluster.provider(host).is_err() {
            cluster.restart_provider(host).await?;
        }
    }
    finish(&cluster, &seat, sum).await
}

#[simulated]
async fn single_provider_resumes_its_matches_after_a_restart() -> testing::Result {
    let mut cluster = Cluster::start(game).await?;
    let (_ann, seat) = solo(&cluster, cluster.options("ann")).await?;
    add(&seat, 1).await?;
    cluster.crash_match_host(seat.match_id()).await?;
    let during = seat.input::<u64>(&2u64);
    cluster.restart_provider(0).await?;
    assert_eq!(during.await?.outcome, Ok(3));
    cluster.restart_provider(0).await?;
    assert_eq!(add(&seat, 4).await?, 7);
    finish(&cluster, &seat, 7).await
}

#[simulated]
async fn player_resumes_through_another_gateway() -> testing::Result {
    let cluster = Cluster::builder(game).providers(2).linkds(2).start().await?;
    let options = Options { reconnect: Some(Reconnect::default()), ..cluster.options("ann") };
    let (ann, seat) = solo(&cluster, options).await?;
    let during = seat.input::<u64>(&5u64);
    cluster.stop_linkd_of(&ann).await?;
    assert_eq!((during.await?.outcome, add(&seat, 1).await?), (Ok(5), 6));
    finish(&cluster, &seat, 6).await
}

/// Holds: M-39, M-41.
#[simulated]
async fn nothing_is_acknowledged_during_a_storage_outage() -> testing::Result {
    let cluster = Cluster::start(game).await?;
    let (_ann, seat) = solo(&cluster, cluster.options("ann")).await?;
    cluster.pause_database();
    let mut pending: Vec<_> = (0..10).map(|_| Box::pin(seat.input::<u64>(&1u64))).collect();
    assert!(tokio::time::timeout(Duration::from_millis(400), &mut pending[0]).await.is_err());
    cluster.resume_database();
    for (sum, reply) in (1..).zip(pending) {
        assert_eq!(reply.await?.outcome, Ok(sum));
    }
    finish(&cluster, &seat, 10).await
}

#[simulated]
async fn panic_gives_the_player_a_result_and_a_new_match() -> testing::Result {
    let cluster = Cluster::start(game).await?;
    let (ann, seat) = solo(&cluster, cluster.options("ann")).await?;
    assert_eq!(seat.input::<u64>(&UNLUCKY).await.unwrap_err(), MatchError::Ended { applied: false });
    let (arena, db) = (cluster.arena::<Tally>()?, cluster.db()?);
    assert_eq!(arena.result(seat.match_id()).await?.unwrap().summary, Err(AbortCause::Panic));
    eventually("the seat is free", async || Ok(db.run(|tx| arena.current(tx, "ann")).await?.is_none()))
        .await?;
    ann.request(Lobby::SOLO, "again".to_owned()).await?;
    let seat = MatchClient::join_current(&ann, Tally::MODULE).await?;
    add(&seat, 3).await?;
    finish(&cluster, &seat, 3).await
}

#[simulated]
async fn rejection_that_changes_the_state_aborts() -> testing::Result {
    let cluster = Cluster::start(game).await?;
    let (_ann, seat) = solo(&cluster, cluster.options("ann")).await?;

    assert_eq!(seat.input::<u64>(&TOO_MUCH).await.err(), Some(MatchError::Ended { applied: false }));
    assert_eq!(seat.ended().await?.aborted, "panic");
    Ok(())
}

#[simulated]
async fn lost_host_of_results_only_ends_the_pending_input() -> testing::Result {
    let mut cluster = Cluster::builder(game).set("provider.matches.commit", "results_only").start().await?;
    let (_ann, seat) = solo(&cluster, cluster.options("ann")).await?;
    assert!(seat.input::<u64>(&1u64).await?.predicted);
    cluster.crash_match_host(seat.match_id()).await?;
    let pending = seat.input::<u64>(&2u64);
    cluster.restart_provider(0).await?;
    assert_eq!(pending.await.unwrap_err(), MatchError::Ended { applied: false });
    assert_eq!((&*seat.ended().await?.aborted, cluster.record::<Purse>("ann").await?), ("host_lost", None));
    Ok(())
}

#[simulated]
async fn invalid_match_settings_and_queues_fail_the_start() {
    let error = |builder: testing::ClusterBuilder| async { builder.start().await.err().unwrap().to_string() };
    let lease = error(Cluster::builder(game).set("provider.matches.lease", "1ms")).await;
    assert!(lease.contains("provider.matches.lease") && lease.contains("500 ms to 5 min"), "{lease}");
    let empty =
        || linkstead::provider("x").matches::<Tally>(|_| Ok(Hooks::new().queue(Queue::new("q", 0..=2, &()))));
    assert!(error(Cluster::builder(empty)).await.contains("queue \"q\": its number of players"));
    let undeclared = || linkstead::provider("x").module(|setup| Ok(Lobby(setup.arena()?)));
    assert!(error(Cluster::builder(undeclared)).await.contains("add it with `.matches`"));
}

#[simulated]
async fn rules_and_hooks_log_their_match_id() -> testing::Result {
    let cluster = Cluster::start(game).await?;
    let (_ann, seat) = solo(&cluster, cluster.options("ann")).await?;
    add(&seat, NOTED).await?;
    eventually("the hook has run", async || Ok(MATCH_IDS.lock().len() > 1)).await?;
    assert!(MATCH_IDS.lock().iter().all(|id| *id == Some(seat.match_id())), "{MATCH_IDS:?}");
    Ok(())
}
