//! The zones of `game_zones`, whose hooks check each payload and each payment. `LINKSTEAD_KILL_ROUNDS` is the number
//! of times that each kind of process is killed.

use std::time::Duration;

use client::arena::{MatchError, ZoneClient};
use client::bots::Random;
use client::{Client, Options, Reconnect};
use futures_util::future::join_all;
use serde_json::{Value, json};
use servers::Kind;
use tokio::sync::watch;
use wire::Rpc;

use super::super::world::game;
use super::commands::{rollout, start_rollout_observing};
use super::launcher::{PROCESS, children};
use super::players::request;
use super::site::{POLL, SHORT_LEASE, Site};

const GAME: &str = "game_zones";
const MODULE: i32 = 33;
const TALLY: Rpc<String, String> = Rpc::new(1, 1, "Tallies.read");
const GATHER: &str = "";
const BOTS: usize = 8;

struct Bot {
    account: String,
    client: Client,
    world: ZoneClient,
    /// The items in the bag, by the last reply.
    items: u32,
    /// The later attempts to gather whose outcome is unknown.
    unanswered: u32,
}

impl Bot {
    async fn enter(site: &Site, account: String) -> Self {
        let reconnect = Some(Reconnect { wait_max: Duration::from_millis(500), ..Reconnect::default() });
        let options =
            Options { reconnect, ..Options::new(&site.cluster.players, &account).without_reconnect() };
        let client = Client::connect(options).await.unwrap();
        Self { account, world: resume(&client).await, client, items: 0, unanswered: 0 }
    }

    /// Sends an input, and follows the player if its visit ends. Returns whether it is then in another zone.
    async fn act(&mut self, input: &str) -> bool {
        let visit = self.world.visit();
        let gathered = u32::from(input == GATHER);
        match visit.input::<u32>(&input.to_owned()).await {
            Ok(reply) => {
                let least = self.items + gathered;
                let expected = least..=least + std::mem::take(&mut self.unanswered);
                self.items = reply.outcome.unwrap();
                assert!(
                    expected.contains(&self.items),
                    "{} has {}, not {expected:?}",
                    self.account,
                    self.items
                );
                if input == GATHER {
                    return false;
                }
            }
            Err(MatchError::Ended { applied }) => self.items += gathered * u32::from(applied),
            Err(_) => self.unanswered += gathered,
        }

        if let Err(error) = self.world.next_visit().await {
            assert!(matches!(error, MatchError::NoZone(_) | MatchError::Unreachable { .. }), "{error}");
            eprintln!("{}: {error}; entering again", self.account);
            self.world = resume(&self.client).await;
        }
        self.world.visit().zone() != visit.zone()
    }

    /// Acts at random, and counts its crossings until their receiver is dropped.
    async fn roam(mut self, mut random: Random, crossings: watch::Sender<u32>) -> Self {
        while !crossings.is_closed() {
            let input =
                *random.pick(&[GATHER, GATHER, "town", "town", "field", "field", "hut", "void"]).unwrap();
            if self.act(input).await {
                crossings.send_modify(|count| *count += 1);
            }
        }
        self
    }

    /// Repeats the input until the bag is known to have a further item.
    async fn gather(&mut self) {
        let before = self.items;
        while self.items == before || self.unanswered > 0 {
            self.act(GATHER).await;
        }
    }

    /// Logs out, and compares the hooks' tally with the replies.
    async fn finish(mut self) {
        self.gather().await;
        self.world.leave().await.unwrap();

        let tally: Value = request(&self.client, TALLY, self.account.clone()).await.parse().unwrap();
        println!("{}: {tally}", self.account);
        let entries = &tally["entries"];
        assert_eq!(tally, json!({ "entries": entries, "exits": entries, "paid": self.items, "problem": "" }));
    }
}

async fn resume(client: &Client) -> ZoneClient {
    // The future of `Poll::until` cannot be spawned.
    let mut attempts = tokio::time::interval(Duration::from_millis(500));
    for _ in 0..60 {
        attempts.tick().await;
        match ZoneClient::resume(client, MODULE, "town").await {
            Ok(world) => return world,
            Err(error) => eprintln!("failed to enter: {error}; retrying"),
        }
    }
    panic!("the player cannot enter");
}

async fn until_all_cross(crossings: &[watch::Receiver<u32>]) {
    let before: Vec<u32> = crossings.iter().map(|count| *count.borrow()).collect();
    for (count, before) in crossings.iter().zip(before) {
        POLL.until("each bot crosses twice", async || {
            assert!(count.has_changed().is_ok(), "a bot has failed");
            *count.borrow() >= before + 2
        })
        .await;
    }
}

async fn host_of_town(site: &Site) -> String {
    let host = async || site.json(&["zone", "show", "town"])["node"].as_str().map(str::to_owned);
    POLL.until("the town has a host", host).await
}

/// Requires the clients, the locations, the seats and the rules to agree on each player's only zone.
fn assert_one_place_each(site: &Site, bots: &[Bot]) {
    assert_eq!(site.json(&["zone", "check"]), json!({ "problem": null }));

    let mut found = Vec::new();
    let listed = site.json(&["zone", "list"]);
    for zone in listed[0]["zones"].as_array().unwrap().iter().filter(|zone| zone["players"] != 0) {
        let name = zone["name"].as_str().unwrap();
        let view = site.json(&["match", "entities", &zone["id"].to_string()]);
        assert_eq!(view["total"], zone["players"], "{zone}: {view}");

        let shown = site.json(&["zone", "show", name]);
        found.extend(
            shown["accounts"].as_array().unwrap().iter().map(|account| format!("{account} in {name}")),
        );
    }
    found.sort();
    let expected = bots.iter().map(|bot| format!("{:?} in {}", bot.account, bot.world.visit().zone()));
    assert_eq!(found, Vec::from_iter(expected));
}

/// Each round kills the town's host, the gateway, the database, and then both hosts at once.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn crossings_survive_kills_on_postgres() {
    let rounds = std::env::var("LINKSTEAD_KILL_ROUNDS").map_or(1, |rounds| rounds.parse().unwrap());
    let seed = net::machine::random_number();
    println!("seed {seed}");
    let mut site = Site::shared_of(GAME, Kind::Postgres, &[SHORT_LEASE]).await;

    let mut crossings = Vec::new();
    let mut roaming = Vec::new();
    for number in 0..BOTS {
        let (sender, receiver) = watch::channel(0);
        let bot = Bot::enter(&site, format!("bot-{number}")).await;
        roaming.push(tokio::spawn(bot.roam(Random::new(seed, number as u64), sender)));
        crossings.push(receiver);
    }
    until_all_cross(&crossings).await;

    for round in 0..rounds {
        let host = host_of_town(&site).await;
        println!("round {round}: killing {host}");
        site.game(&host).kill();
        until_all_cross(&crossings).await;
        site.start(&host);
        site.until_connected().await;
        // All zones are now on the other host. The move fails if the town has just fallen asleep.
        println!("{:?}", site.run(&["zone", "move", "town", "--to", &host]));

        println!("round {round}: killing the gateway");
        site.kill_and_restart_linkd();
        until_all_cross(&crossings).await;

        println!("round {round}: killing the database");
        let database = site.server.as_mut().unwrap();
        database.kill();
        database.run().unwrap();
        until_all_cross(&crossings).await;

        println!("round {round}: killing both hosts");
        for game in site.games.values_mut() {
            game.kill();
        }
        ["game-1", "game-2"].into_iter().for_each(|name| site.start(name));
        until_all_cross(&crossings).await;
    }

    drop(crossings);
    let mut bots: Vec<_> = join_all(roaming).await.into_iter().map(Result::unwrap).collect();
    join_all(bots.iter_mut().map(Bot::gather)).await;
    assert_one_place_each(&site, &bots);
    join_all(bots.into_iter().map(Bot::finish)).await;
    assert_one_place_each(&site, &[]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn zone_survives_a_kill_of_its_child_process() {
    // Only the name of the link selects the game.
    let command = format!("provider.matches.command=[{:?}]", game(GAME));
    let site = Site::single_of(GAME, "redb", &[PROCESS, &command]);
    let mut ann = Bot::enter(&site, "ann".to_owned()).await;
    ann.gather().await;

    let [child] = &children(&site)[..] else { panic!("one zone must have one process") };
    servers::process::signal(child, "KILL").unwrap();
    ann.gather().await;
    assert!(matches!(&children(&site)[..], [next] if next != child));

    assert!(ann.act("hut").await);
    ann.finish().await;
    POLL.until("the children of the sleeping zones exit", async || children(&site).is_empty()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn visit_outlasts_a_drain_a_move_and_a_rollout() {
    let mut site = Site::shared_of(GAME, Kind::Postgres, &[]).await;
    let mut ann = Bot::enter(&site, "ann".to_owned()).await;
    let session = ann.world.visit().session();
    let first = host_of_town(&site).await;
    site.json(&["drain", &first]);
    POLL.until("the town leaves the drained host", async || host_of_town(&site).await != first).await;
    ann.gather().await;

    site.json(&["undrain", &first]);
    site.until_connected().await;
    site.json(&["zone", "move", "town", "--to", &first]);
    assert_eq!(host_of_town(&site).await, first);

    let progress = rollout(&mut site, &[]).join("\n");
    assert!(progress.contains("the rollout has restarted 2 nodes"), "{progress}");
    ann.gather().await;
    assert_eq!(ann.world.visit().session(), session);
    ann.finish().await;

    // A rollout finds the builds of sleeping zones in this list.
    POLL.until("the town sleeps", async || site.run(&["match", "list"]).1.contains("1 unloaded")).await;
}

/// The town has migrated to the first upgraded host, so no other host can take it during the repeated restart.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rollout_resumes_after_a_crash_of_the_new_build() {
    let mut site = Site::shared_of(GAME, Kind::Postgres, &[]).await;
    let mut ann = Bot::enter(&site, "ann".to_owned()).await;
    site.cluster.game = "game_zones_next";

    let mut paused = start_rollout_observing(&site, "1h", &[]);
    tokio::task::block_in_place(|| {
        paused.wait_for("order game-1");
        site.game("game-1").stop();
        site.start("game-1");
        paused.wait_for("observing game-1");
    });
    site.until_connected().await;
    site.json(&["zone", "move", "town", "--to", "game-1"]);
    ann.gather().await;

    tokio::task::block_in_place(|| {
        site.game("game-1").kill();
        site.start("game-1");
        paused.wait_for("the rollout is paused: game-1 restarted during the observation window");
        paused.end();
    });
    ann.gather().await;

    let mut resumed = start_rollout_observing(&site, "0s", &["--match-deadline=20s"]);
    tokio::task::block_in_place(|| {
        for name in ["game-1", "game-2"] {
            resumed.wait_for(&format!("order {name}"));
            site.game(name).stop();
            site.start(name);
        }
        resumed.wait_for("the rollout has restarted 2 nodes");
    });
    ann.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn commands_send_a_player_and_close_a_zone() {
    let site = Site::single_of(GAME, "redb", &[]);
    let mut ann = Bot::enter(&site, "ann".to_owned()).await;
    let id = ann.world.visit().match_id().to_string();
    site.json(&["match", "replay", &id]);
    assert_eq!(site.run(&["match", "end", &id]).0, 1);

    site.json(&["zone", "send", "ann", "hut"]);
    assert_eq!(ann.world.next_visit().await.unwrap().zone(), "hut");
    assert_eq!(site.run(&["zone", "locate", "ann"]).1, "ann is in hut\n");

    site.json(&["zone", "close", "hut", "--reason", "repairs"]);
    assert!(ann.world.next_visit().await.unwrap().reason().contains("repairs"));
    assert!(!ann.act("hut").await);
    let (_, listed, _) = site.run(&["zone", "list", "--prefix", "h"]);
    assert!(listed.contains("repairs") && !listed.contains("town"), "{listed}");

    let shown = site.json(&["function", "call", "zone.show", r#"{"zone":"hut"}"#]);
    assert_eq!(shown["result"]["closed"], site.json(&["zone", "show", "hut"])["closed"]);
    assert_eq!(shown["result"]["name"], "hut");
    site.json(&["zone", "open", "hut"]);
    assert!(ann.act("hut").await);
    site.json(&["zone", "reset", "hut"]);
    assert_eq!(ann.world.next_visit().await.unwrap().zone(), "town");

    assert_eq!(site.run(&["zone", "show", "void"]).0, 1);
    assert_eq!(site.run(&["zone", "send", "stranger", "town"]).0, 1);
    assert_eq!(site.run(&["zone", "list", "--module", "7"]).0, 2);
    ann.finish().await;
}
