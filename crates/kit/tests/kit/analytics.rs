//! Analytics events on their way to a directory or to a mock on loopback.

mod collector;
mod counts;
mod declared;
mod restarts;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use axum::http::{HeaderMap, StatusCode, Uri};
use linkstead::crates::net::Tcp;
use linkstead::prelude::*;
use linkstead::testing::{self, Cluster, eventually, simulated};
use linkstead_kit::analytics::Analytics;
use linkstead_kit::economy::{Entry, Holder, Ledger, Price, Product};
use linkstead_kit::messages::Receipt;
use linkstead_kit::privacy::Privacy;
use linkstead_kit::purchases::{Payment, Purchases, Status, Store};
use linkstead_kit::{Kit, KitError};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::sync::watch;

use self::collector::Collector;
use crate::economy::{catalog, gems};
use crate::world::{DAY, GameError, Purse, ban};

#[derive(Clone)]
struct Game {
    db: Db,
    purses: Table<String, Purse>,
    analytics: Analytics,
    ledger: Ledger,
    purchases: Purchases,
    privacy: Privacy,
}

#[module(id = 1)]
impl Game {}

impl Game {
    fn open(setup: &Setup) -> Result<Self> {
        Ok(Self {
            db: setup.db()?,
            purses: setup.table()?,
            analytics: Analytics::open(setup)?,
            ledger: Ledger::open(setup)?,
            purchases: Purchases::open(setup)?,
            privacy: Privacy::open(setup)?,
        })
    }

    /// Runs a durable action of Ann's with the event `step` for each number.
    async fn steps(&self, numbers: Range<u64>) -> Result<()> {
        let action = self.db.transact(|tx| {
            self.purses.get_or_default(tx, &"ann".to_owned())?.coins += 1;
            numbers.clone().try_for_each(|number| self.step(tx, number))
        });
        action.await
    }

    fn step(&self, tx: &mut DbTx, number: u64) -> Result<()> {
        self.analytics.emit(tx, &account("ann"), "step", json!({ "number": number }))
    }

    async fn erase(&self, name: &str) -> testing::Result {
        self.db.transact(|tx| self.privacy.erase_now(tx, &account(name))).await?;
        let list = || self.db.transact(|tx| self.privacy.erasures(tx, 0, 1));
        eventually("the erasure has ended", async || Ok(!list().await?.entries.is_empty())).await
    }
}

/// The words of a proof select the facts of its payment.
struct WordStore;

impl Store for WordStore {
    async fn verify(&self, receipt: &Receipt) -> Result<Payment> {
        let mut payment = Payment::new(Status::new(&receipt.proof), &receipt.product);
        payment.is_sandbox = receipt.proof.contains("sandbox");
        payment.quantity = if receipt.proof.contains("two") { 2 } else { 1 };
        payment.price =
            receipt.proof.split_once("in ").map(|(_, currency)| Price::new(currency, 700_000_000));
        Ok(payment)
    }
}

/// Two providers at noon, at which Ann has logged in once.
struct World {
    cluster: Cluster,
    games: watch::Receiver<BTreeMap<u32, Game>>,
    directory: TempDir,
}

impl World {
    /// Events go to the directory unless there are settings, whose keys are below `game.kit.analytics`.
    async fn start(settings: &[(&str, &str)]) -> testing::Result<Self> {
        let (sender, games) = watch::channel(BTreeMap::new());
        let provider = move || {
            let sender = sender.clone();
            let kit =
                Kit::new().analytics().purchases("test", |_| Ok(WordStore)).without_trades().economy(|_| {
                    let unpriced = Product::consumable([gems(100)]);
                    let priced = unpriced.clone().with_price(Price::new("USD", 5_000_000));
                    Ok(catalog().product("gems", priced).product("unpriced", unpriced))
                });
            linkstead::provider("game").with(kit).module(move |setup| {
                let game = Game::open(setup)?;
                sender.send_modify(|games| drop(games.insert(setup.server_id().0, game.clone())));
                Ok(game)
            })
        };

        let directory = TempDir::new()?;
        let mut builder = Cluster::builder(provider).providers(2);
        builder = builder.set("game.kit.purchases.sandbox", true).set("game.kit.analytics.interval", "200ms");
        if settings.is_empty() {
            builder = builder.set("game.kit.analytics.directory", directory.path().display());
        }
        for (key, value) in settings {
            builder = builder.set(&format!("game.kit.analytics.{key}"), value);
        }

        let world = Self { cluster: builder.start().await?, games, directory };
        let time_of_day = world.cluster.now().duration_since(UNIX_EPOCH)?.as_secs() % DAY.as_secs();
        world.cluster.advance(DAY * 3 / 2 - Duration::from_secs(time_of_day)).await?;
        world.visit("ann").await?;
        Ok(world)
    }

    fn game(&self, provider: usize) -> Game {
        self.games.borrow().values().nth(provider).unwrap().clone()
    }

    async fn visit(&self, name: &str) -> testing::Result {
        self.cluster.drop_player(self.cluster.player(name).await?).await?;
        let show = || self.cluster.call_function("support.player.show", json!({ "account": name }));
        eventually("the player is offline", async || Ok(show()?.await?["is_online"] == false)).await
    }

    /// Returns the counts of each variant for the last days.
    async fn daily(&self, experiment: &str, days: u32) -> testing::Result<Value> {
        // A report has only the durable commits of other providers.
        for provider in 0..2 {
            self.game(provider).steps(0..0).await?;
        }
        let arguments = json!({ "experiment": experiment, "days": days });
        Ok(self.cluster.call_function("analytics.daily", arguments)?.await?["variants"].take())
    }

    fn files(&self) -> Vec<String> {
        let paths: BTreeSet<_> =
            self.directory.path().read_dir().unwrap().map(|it| it.unwrap().path()).collect();
        let complete = paths.iter().filter(|path| path.extension().unwrap() == "jsonl");
        complete.map(|path| std::fs::read_to_string(path).unwrap()).collect()
    }

    async fn exported(&self, name: &str, count: usize) -> testing::Result<Vec<Value>> {
        eventually("the events are in files", async || Ok(events(&self.files(), name).len() >= count))
            .await?;
        Ok(events(&self.files(), name))
    }
}

async fn arrived(
    batches: &watch::Sender<Vec<String>>,
    name: &str,
    count: usize,
) -> testing::Result<Vec<Value>> {
    eventually("the events have arrived", async || Ok(events(&batches.borrow(), name).len() >= count))
        .await?;
    Ok(events(&batches.borrow(), name))
}

/// Returns the events of a name, without repeated IDs.
fn events(batches: &[String], name: &str) -> Vec<Value> {
    let mut ids = BTreeSet::new();
    let all = batches.iter().flat_map(|it| it.lines()).map(|line| line.parse::<Value>().unwrap());
    all.filter(|event| ids.insert(event["id"].to_string()) && event["name"] == name).collect()
}

fn numbers(steps: &[Value]) -> Vec<u64> {
    let mut numbers: Vec<_> = steps.iter().map(|it| it["properties"]["number"].as_u64().unwrap()).collect();
    numbers.sort_unstable();
    numbers
}

fn account(name: &str) -> Account {
    Account::new(name).unwrap()
}

#[simulated]
async fn rollback_emits_nothing() -> testing::Result {
    let world = World::start(&[]).await?;
    let game = world.game(0);
    let fail = |tx: &mut DbTx| -> Result<()> {
        (100..200).try_for_each(|number| game.step(tx, number))?;
        Err(GameError::TooPoor.into())
    };
    assert!(game.db.transact(fail).await.unwrap_err().is(GameError::TooPoor));
    let partly = game.db.transact(|tx| match tx.nested(fail) {
        Err(error) if error.is(GameError::TooPoor) => game.step(tx, 1),
        other => other,
    });
    partly.await?;
    assert_eq!(numbers(&world.exported("step", 1).await?), [1]);
    Ok(())
}

#[simulated]
async fn text_stays_on_its_line_and_batches_are_bounded() -> testing::Result {
    let world = World::start(&[]).await?;
    let game = world.game(0);
    let properties = json!({ "text": "\"}\n{é\0".repeat(200) });
    let emit = |tx: &mut DbTx, _| game.analytics.emit(tx, &account("ann"), "note", properties.clone());
    for _ in 0..50 {
        game.db.transact(|tx| tx.each(0..10, emit)).await?;
    }
    assert!(world.exported("note", 500).await?.iter().all(|event| event["properties"] == properties));
    let files = world.files();
    assert!(files.len() < 50 && files.iter().all(|text| text.len() < 1 << 20), "{} files", files.len());
    Ok(())
}

/// The threads share one buffer with each other and with the timer.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn concurrent_actions_lose_no_event() -> testing::Result {
    let world = World::start(&[]).await?;
    let mut tasks = tokio::task::JoinSet::new();
    for task in 0..40 {
        let game = world.game(0);
        tasks.spawn(async move {
            for number in task * 100..task * 100 + 100 {
                game.db.transact(|tx| game.step(tx, number)).await.unwrap();
            }
        });
    }
    tasks.join_all().await;
    assert_eq!(numbers(&world.exported("step", 4_000).await?), Vec::from_iter(0..4_000));
    Ok(())
}

#[simulated]
async fn acknowledged_events_survive_crashes() -> testing::Result {
    let mut world = World::start(&[]).await?;
    for round in 0..6 {
        world.game(0).steps(round * 100..round * 100 + 100).await?;
        // Sleep: the crashes fall before and after the delivery, in virtual time.
        tokio::time::sleep(Duration::from_millis(round * 50)).await;
        world.cluster.kill_provider(0).await?;
        world.cluster.restart_provider(0).await?;
    }
    assert_eq!(numbers(&world.exported("step", 600).await?), Vec::from_iter(0..600));
    Ok(())
}

#[simulated]
async fn commit_that_a_crash_undoes_is_not_exported() -> testing::Result {
    let mut world = World::start(&[]).await?;
    let game = world.game(0);
    game.steps(0..1).await?;
    world.cluster.pause_database();
    assert!(tokio::time::timeout(Duration::from_secs(1), game.steps(1..2)).await.is_err());
    world.cluster.kill_provider(0).await?;
    world.cluster.resume_database();
    world.cluster.restart_provider(0).await?;

    // The write that was in flight may have reached the storage.
    let actions = world.cluster.record::<Purse>("ann").await?.unwrap().coins;
    world.game(0).steps(actions + 10..actions + 11).await?;
    let exported = numbers(&world.exported("step", actions as usize + 1).await?);
    assert_eq!(exported, Vec::from_iter((0..actions).chain([actions + 10])));
    Ok(())
}

#[simulated]
async fn events_of_a_lost_provider_are_delivered() -> testing::Result {
    let mut world = World::start(&[]).await?;
    world.exported("kit.login", 1).await?;
    world.game(0).steps(0..100).await?;
    world.cluster.kill_provider(0).await?;
    assert!(events(&world.files(), "step").is_empty());
    assert_eq!(numbers(&world.exported("step", 100).await?), Vec::from_iter(0..100));
    Ok(())
}

#[tokio::test]
async fn silent_endpoint_gets_the_same_ids_again() -> testing::Result {
    let (collector, world) = Collector::start(None, ("timeout", "500ms")).await?;
    world.game(0).steps(0..100).await?;
    let first = arrived(&collector.received, "step", 100).await?;
    world.game(0).steps(100..200).await?;

    collector.status.send_replace(Some(StatusCode::NO_CONTENT));
    let accepted = arrived(&collector.accepted, "step", 200).await?;
    assert_eq!(numbers(&accepted), Vec::from_iter(0..200));
    assert!(first.iter().all(|event| accepted.contains(event)));
    Ok(())
}

#[tokio::test]
async fn batch_is_split_to_fit_the_endpoint() -> testing::Result {
    let (collector, world) = Collector::start(Some(StatusCode::OK), ("timeout", "10s")).await?;
    collector.body_bytes_max.set(2_000).unwrap();
    world.game(0).steps(0..100).await?;
    assert_eq!(numbers(&arrived(&collector.accepted, "step", 100).await?), Vec::from_iter(0..100));
    Ok(())
}

#[tokio::test]
async fn full_backlog_counts_drops_and_keeps_erasures() -> testing::Result {
    let (collector, world) =
        Collector::start(Some(StatusCode::BAD_GATEWAY), ("backlog_max", "16KiB")).await?;
    for round in 0..20 {
        world.game(round as usize % 2).steps(round * 100..round * 100 + 100).await?;
    }
    let dropped = world.daily("", 1).await?[""][0]["dropped"].as_u64().unwrap() as usize;
    // An event has 37 to 40 bytes, and the login less than 100. Depending on the moments of its timer, a provider passes
    // the limit by up to a page and a buffer.
    let kept = 2 * (16_384 - 100) / 40..=2 * (16_384 + 2 * 1_800) / 37;
    assert!(kept.contains(&(2_000 - dropped)), "{dropped}");
    world.game(0).erase("ann").await?;

    collector.status.send_replace(Some(StatusCode::OK));
    arrived(&collector.accepted, "kit.erasure", 1).await?;
    assert_eq!(arrived(&collector.accepted, "step", 2_000 - dropped).await?.len(), 2_000 - dropped);
    world.visit("ann").await?;
    world.game(0).steps(0..100).await?;
    arrived(&collector.accepted, "step", 2_100 - dropped).await.map(drop)
}

/// Bob's ban changes nothing, since the ledger posts the game's entries.
#[simulated]
async fn ledger_events_name_no_account() -> testing::Result {
    let world = World::start(&[]).await?;
    let game = world.game(0);
    world.visit("bob@example.com").await?;
    ban(&world.cluster, "bob@example.com", None).await?;
    let [ann, bob] = ["ann", "bob@example.com"].map(|name| Holder::player(&account(name)));
    let entry = Entry::new("gift", "").transfer(&Holder::source("quests"), &ann, [gems(9)]).transfer(
        &ann,
        &bob,
        [gems(4)],
    );
    game.db.transact(|tx| game.ledger.post(tx, &entry)).await?;

    let exported = world.exported("kit.ledger", 3).await?;
    for (name, amount, other) in
        [("ann", 9, "source:quests"), ("ann", -4, "player"), ("bob@example.com", 4, "player")]
    {
        let id = game.db.transact(|tx| game.analytics.player_id(tx, &account(name))).await?.unwrap();
        let properties = json!({ "reason": "gift", "asset": "gems", "amount": amount, "other": other });
        assert!(
            exported.iter().any(|it| it["player"] == id && it["properties"] == properties),
            "{exported:?}"
        );
    }
    assert!(!world.files().concat().contains("bob"));
    Ok(())
}

#[simulated]
async fn erasure_unlinks_the_events() -> testing::Result {
    let world = World::start(&[]).await?;
    let game = world.game(0);
    let id = game.privacy.export(&account("ann")).await?["analytics"]["player"].take();
    assert_eq!(world.exported("kit.login", 1).await?[0]["player"], id);

    game.erase("ann").await?;
    game.steps(0..1).await?;
    assert_eq!(world.exported("kit.erasure", 1).await?[0]["player"], id);
    assert_eq!(game.db.transact(|tx| game.analytics.player_id(tx, &account("ann"))).await?, None);

    world.visit("ann").await?;
    game.steps(1..2).await?;
    let steps = world.exported("step", 1).await?;
    assert_eq!(numbers(&steps), [1]);
    assert_ne!(steps[0]["player"], id);
    Ok(())
}

#[simulated]
async fn bad_input_names_its_cause() -> testing::Result {
    let world = World::start(&[("interval", "1s")]).await?;
    let game = world.game(0);
    for (name, properties, code) in [
        ("", Value::Null, KitError::InvalidCharacter),
        ("kit.purchase", Value::Null, KitError::InvalidCharacter),
        (&"n".repeat(65), Value::Null, KitError::InvalidCharacter),
        ("list", json!([1]), KitError::UnknownValue),
        ("large", json!({ "text": "x".repeat(4_096) }), KitError::DataTooLarge),
    ] {
        let emitted =
            game.db.transact(|tx| game.analytics.emit(tx, &account("ann"), name, properties.clone()));
        let error = emitted.await.unwrap_err();
        assert!(error.is(code) && error.to_string().contains(name), "{error}");
    }
    let exposed = game.db.transact(|tx| game.analytics.exposed(tx, &account("ann"), "", "a"));
    assert!(exposed.await.unwrap_err().is(KitError::TextTooShort));
    assert!(world.daily("", 0).await.is_err() && world.daily("", 401).await.is_err());
    Ok(())
}

#[tokio::test]
async fn bad_destination_fails_the_start() -> testing::Result {
    let file = tempfile::NamedTempFile::new()?;
    let file = file.path().to_str().unwrap();
    for (settings, why) in [
        (&[("url", "events")][..], "expected a URL"),
        (&[("url", "events"), ("directory", file)], "one destination"),
        (&[("directory", file)], "is not a directory"),
        (&[("backlog_max", "1KiB")], "out of range"),
    ] {
        let error = format!("{:?}", World::start(settings).await.err().unwrap());
        assert!(error.contains(why) && error.contains(settings[0].0), "{error}");
        // A check of the settings reads no file, so only the set-up finds that mistake.
        assert_eq!(error.contains("failed to set up"), why == "is not a directory", "{error}");
    }
    Ok(())
}
