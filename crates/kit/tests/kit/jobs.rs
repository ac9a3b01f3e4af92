//! The framework's resumable jobs and its reads beside the cache, as a game uses them.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use linkstead::collections::OrderedMap;
use linkstead::jobs::{Job, Progress, Step, Stepped};
use linkstead::prelude::*;
use linkstead::testing::{self, Cluster, eventually, simulated};
use linkstead_kit::messages::Conversation;
use serde_json::{Value, json};
use tokio::sync::watch;

use crate::world::{DAY, GameError, World, account};

const JARS: u32 = 50;
const STEP_JARS: usize = 5;

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "jar", id = 1, key = u32, durability = "sync")]
struct Jar {
    #[prost(uint64, tag = "1")]
    coins: u64,
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "shelf", id = 2, key = (String, u32))]
struct Slot {
    #[prost(bytes = "vec", tag = "1")]
    contents: Vec<u8>,
}

/// Lets a test stop the steps of all providers.
#[derive(Default)]
struct Obstacles {
    /// A step that has read this jar or a later one waits.
    first_blocked: watch::Sender<u32>,
    is_waiting: AtomicBool,
    is_broken: AtomicBool,
}

#[derive(Clone)]
struct Pantry {
    db: Db,
    jars: Table<u32, Jar>,
    shelves: OrderedMap<String, u32, Slot>,
    /// Adds its state to every jar.
    gifts: Job<u64>,
}

async fn give(jars: Table<u32, Jar>, obstacles: Arc<Obstacles>, mut step: Step<u64>) -> Result<Stepped> {
    let keys: Vec<_> = step.scan(&jars, .., STEP_JARS).await?.into_iter().map(|(key, _)| key).collect();
    let is_free = |first_blocked: &u32| keys.iter().all(|key| key < first_blocked);
    if !is_free(&obstacles.first_blocked.borrow()) {
        obstacles.is_waiting.store(true, Ordering::SeqCst);
    }
    obstacles.first_blocked.subscribe().wait_for(is_free).await.unwrap();

    let commit = step.commit(|tx, coins| {
        for key in &keys {
            jars.get_or_default(tx, key)?.coins += *coins;
        }
        match (obstacles.is_broken.load(Ordering::SeqCst), step.key()) {
            (true, "panics") => panic!("the jar is cracked"),
            (true, _) => Err(GameError::Forbidden.into()),
            _ if keys.is_empty() => Ok(Progress::done()),
            _ => Ok(Progress::more(keys.len())),
        }
    });
    commit.await
}

/// Returns two providers with empty jars, and the handles of each.
async fn start(obstacles: &Arc<Obstacles>, first_blocked: u32) -> testing::Result<(Cluster, Vec<Pantry>)> {
    obstacles.first_blocked.send_replace(first_blocked);
    let obstacles = obstacles.clone();
    let (sender, opened) = watch::channel(Vec::new());
    let game = move || {
        let obstacles = obstacles.clone();
        let sender = sender.clone();
        linkstead::provider("pantry").module(move |setup| {
            let pantry = Pantry::open(setup, obstacles)?;
            sender.send_modify(|all| all.push((setup.server_id(), pantry.clone())));
            Ok(pantry)
        })
    };
    let cluster = Cluster::builder(game).providers(2).start().await?;

    let mut pantries = opened.borrow().clone();
    pantries.sort_by_key(|(server, _)| *server);
    let Pantry { db, jars, .. } = &pantries[0].1;
    db.run(|tx| (0..JARS).try_for_each(|key| jars.put(tx, &key, Jar::default()))).await?;
    Ok((cluster, pantries.into_iter().map(|(_, pantry)| pantry).collect()))
}

#[module(id = 1)]
impl Pantry {}

impl Pantry {
    fn open(setup: &Setup, obstacles: Arc<Obstacles>) -> Result<Self> {
        let jars = setup.table()?;
        let gifts = setup.job("gift", move |step| give(Table::clone(&jars), obstacles.clone(), step))?;
        Ok(Self { db: setup.db()?, jars: setup.table()?, shelves: setup.ordered_map()?, gifts })
    }

    async fn coins(&self) -> Result<Vec<u64>> {
        self.db
            .transact(|tx| (0..JARS).map(|key| Ok(self.jars.get(tx, &key)?.unwrap().coins)).collect())
            .await
    }
}

fn listed(cluster: &Cluster, provider: usize, field: &str) -> testing::Result<Value> {
    let status = cluster.provider(provider)?.status();
    let jobs = status["records"]["jobs"].as_array().unwrap().iter();
    Ok(jobs.filter(|job| job["name"] != "dependent records").map(|job| job[field].clone()).collect())
}

#[tokio::test]
async fn other_provider_continues_a_job_exactly() -> testing::Result {
    let obstacles = Arc::default();
    let (mut cluster, pantries) = start(&obstacles, 20).await?;
    assert!(pantries[0].db.transact(|tx| pantries[0].gifts.start(tx, "spring", &7)).await?);
    eventually("the progress is listed", async || Ok(listed(&cluster, 1, "records")? == json!([20]))).await?;
    assert_eq!(listed(&cluster, 1, "table")?, json!(["gift"]));
    assert_eq!(listed(&cluster, 1, "name")?, json!(["spring"]));

    cluster.kill_provider(0).await?;
    obstacles.first_blocked.send_replace(JARS);
    pantries[1].gifts.wait("spring").await?;
    assert_eq!(pantries[1].coins().await?, [7; JARS as usize]);
    eventually("the job has left the list", async || Ok(listed(&cluster, 1, "name")? == json!([]))).await
}

#[simulated]
async fn failed_step_is_reported_and_retried() -> testing::Result {
    let obstacles = Arc::new(Obstacles { is_broken: true.into(), ..Obstacles::default() });
    let (cluster, pantries) = start(&obstacles, JARS).await?;
    let Pantry { db, gifts, .. } = &pantries[0];
    db.transact(|tx| gifts.start(tx, "fails", &1).and(gifts.start(tx, "panics", &10))).await?;
    let (failed, panicked) = tokio::join!(gifts.wait("fails"), gifts.wait("panics"));
    for (outcome, expected) in [(failed, "FORBIDDEN"), (panicked, "the jar is cracked")] {
        let error = outcome.unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
        let is_listed = async || Ok(listed(&cluster, 1, "error")?.to_string().contains(expected));
        eventually("the error is listed", is_listed).await?;
    }

    obstacles.is_broken.store(false, Ordering::SeqCst);
    for key in ["fails", "panics"] {
        gifts.wait(key).await?;
    }
    assert_eq!(pantries[0].coins().await?, [11; JARS as usize]);
    Ok(())
}

/// The first job is cancelled in the middle of its first step, and a second one takes its key.
#[simulated]
async fn cancelled_step_commits_nothing() -> testing::Result {
    let obstacles = Arc::default();
    let (_cluster, pantries) = start(&obstacles, 0).await?;
    let Pantry { db, gifts, .. } = &pantries[0];
    assert!(db.transact(|tx| gifts.start(tx, "spring", &1)).await?);
    assert!(!db.transact(|tx| gifts.start(tx, "spring", &2)).await?);
    assert_eq!(db.transact(|tx| gifts.state(tx, "spring")).await?, Some(1));
    let error = db.transact(|tx| gifts.start(tx, &"x".repeat(449), &1)).await.unwrap_err();
    assert!(error.to_string().contains("448 bytes"), "{error}");

    eventually("the step has begun", async || Ok(obstacles.is_waiting.load(Ordering::SeqCst))).await?;
    assert!(db.transact(|tx| Ok(gifts.cancel(tx, "spring")? && gifts.start(tx, "spring", &30)?)).await?);
    obstacles.first_blocked.send_replace(JARS);
    gifts.wait("spring").await?;
    assert_eq!(pantries[0].coins().await?, [30; JARS as usize]);
    Ok(())
}

/// The owners have one page, several levels of pages, a cleared map, and more bytes than a scan returns.
#[simulated]
async fn scan_of_owners_returns_whole_maps() -> testing::Result {
    let (_cluster, pantries) = start(&Arc::default(), 0).await?;
    let Pantry { db, shelves, .. } = &pantries[0];
    for (owner, slots, bytes) in
        [("a", 3, 1), ("ab", 5_000, 1), ("b", 200, 1), ("c", 25, 200_000), ("d", 1, 1)]
    {
        for keys in Vec::from_iter(0..slots).chunks(if bytes == 1 { 500 } else { 5 }) {
            let slot = Slot { contents: vec![1; bytes] };
            db.run(|tx| {
                keys.iter().try_for_each(|key| shelves.insert(tx, &owner.into(), key, slot.clone()).map(drop))
            })
            .await?;
        }
    }
    db.run(|tx| shelves.clear(tx, &"b".to_owned())).await?;

    for count in [1, 2, 100] {
        let mut found = Vec::new();
        let mut start = std::ops::Bound::Unbounded;
        loop {
            let page = shelves.scan_owners((start, std::ops::Bound::Unbounded), count).await?;
            let Some((last, _)) = page.last() else { break };
            start = std::ops::Bound::Excluded(last.clone());
            assert!(page.len() <= count);
            found
                .extend(page.into_iter().filter(|(_, slots)| slots.as_ref().is_none_or(|it| !it.is_empty())));
        }
        let sizes: Vec<_> =
            found.iter().map(|(owner, slots)| (&**owner, slots.as_ref().map(Vec::len))).collect();
        assert_eq!(sizes, [("a", Some(3)), ("ab", Some(5_000)), ("c", None), ("d", Some(1))]);
        assert!(found[1].1.iter().flatten().map(|(key, _)| *key).eq(0..5_000));
    }
    assert_eq!(shelves.scan_owners("a".to_owned().."ab".to_owned(), 9).await?.len(), 1);
    Ok(())
}

#[simulated]
async fn backlog_of_expired_lines_leaves_the_storage() -> testing::Result {
    let world = World::open(&[]).await?;
    let [player, other] = world.players().await?;
    let conversation = Conversation::direct(other.account());
    for _ in 0..12 {
        let send = |game: &crate::world::Game, tx: &mut DbTx| {
            (0..50)
                .try_for_each(|_| game.chat.send(tx, &account(&player), &conversation, "old line").map(drop))
        };
        world.transact(send).await?;
    }

    world.cluster.advance(31 * DAY).await?;
    eventually("the lines are removed", async || Ok(!world.cluster.storage_contains("old line")?)).await
}

/// Pays each jar in both of its hooks.
struct Caretaker(Pantry, watch::Sender<Vec<u64>>);

impl Caretaker {
    async fn give_and_wait(&self) -> Result<()> {
        let Pantry { db, gifts, .. } = &self.0;
        db.transact(|tx| gifts.start(tx, "hook", &1)).await?;
        gifts.wait("hook").await?;
        self.1.send_replace(self.0.coins().await?);
        Ok(())
    }
}

#[module(id = 2)]
impl Caretaker {
    #[on_start]
    async fn open(&self, _cx: &Cx) -> Result<()> {
        let Pantry { db, jars, .. } = &self.0;
        db.run(|tx| (0..JARS).try_for_each(|key| jars.put(tx, &key, Jar::default()))).await?;
        self.give_and_wait().await
    }

    #[on_stop]
    async fn close(&self, _cx: &Cx) -> Result<()> {
        self.give_and_wait().await
    }
}

#[simulated]
async fn wait_ends_in_the_start_and_stop_hooks() -> testing::Result {
    let obstacles = Arc::<Obstacles>::default();
    obstacles.first_blocked.send_replace(JARS);
    let (sender, coins) = watch::channel(Vec::new());
    let game = move || {
        let obstacles = obstacles.clone();
        let sender = sender.clone();
        linkstead::provider("pantry")
            .module(move |setup| Ok(Caretaker(Pantry::open(setup, obstacles)?, sender)))
    };

    let mut cluster = Cluster::start(game).await?;
    assert_eq!(*coins.borrow(), [1; JARS as usize]);
    cluster.stop_provider(0).await?;
    assert_eq!(*coins.borrow(), [2; JARS as usize]);
    Ok(())
}
