//! Work and match types that a binding opens and closes while the providers run. The game starts without any.

use std::sync::Arc;
use std::time::Duration;

use linkstead::arena::{Hooks, MatchRequest, Party, Queue};
use linkstead::jobs::{Job, Progress, Step};
use linkstead::named_services::Service;
use linkstead::raw::{RawActive, RawMatchType, RawMatches, RawMessage};
use linkstead::scheduling::Timer;
use linkstead::testing::{self, Cluster, eventually, simulated};
use linkstead::transactions::{DbTx, Outbox, Record};
use linkstead::{Error, Result, Setup, module};
use parking_lot::Mutex;

use super::matches::Tally;

const MINUTE: Duration = Duration::from_secs(60);

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "runs", id = 1, key = String)]
struct Runs {
    #[prost(uint32, tag = "1")]
    count: u32,
}

struct Empty;

#[module(id = 1)]
impl Empty {}

async fn start() -> testing::Result<(Cluster, Vec<Setup>)> {
    let setups = Arc::new(Mutex::new(Vec::new()));
    let kept = setups.clone();
    let game = move || {
        let kept = kept.clone();
        linkstead::provider("later").module(move |setup| {
            setup.table::<String, Runs>()?;
            setup.outbox("in Rust", |_, _, (): &()| Ok::<_, Error>(()))?;
            kept.lock().push(setup.for_later()?);
            Ok(Empty)
        })
    };

    let cluster = Cluster::builder(game).providers(2).start().await?;
    let mut setups = std::mem::take(&mut *setups.lock());
    setups.sort_by_key(|setup| setup.node().clone());
    Ok((cluster, setups))
}

/// Returns a function that counts a run under `name`.
fn counter(setup: &Setup, name: &'static str) -> Result<impl Fn(&mut DbTx) -> Result<()> + Clone + use<>> {
    let runs = setup.table::<String, Runs>()?;
    Ok(move |tx: &mut DbTx| {
        runs.get_or_default(tx, &name.to_owned())?.count += 1;
        Ok(())
    })
}

async fn runs(cluster: &Cluster, name: &str) -> testing::Result<u32> {
    Ok(cluster.record::<Runs>(name).await?.unwrap_or_default().count)
}

struct Work {
    timer: Timer<RawMessage>,
    outbox: Outbox<RawMessage>,
    job: Job<u32>,
}

impl Work {
    fn open(setup: &Setup, name: &str) -> Result<Self> {
        let count = counter(setup, "timer")?;
        let timer = setup.raw_timer(name, move |tx, _| count(tx))?;

        let count = counter(setup, "outbox")?;
        let db = setup.db()?;
        let outbox = setup.raw_outbox(name, move |_, _| {
            let count = count.clone();
            let db = db.clone();
            async move { db.run(count).await }
        })?;

        let count = counter(setup, "job")?;
        let job = setup.raw_job(name, move |step: Step<u32>| {
            let count = count.clone();
            async move { step.commit(|tx, _| count(tx).map(|()| Progress::done())).await }
        })?;
        Ok(Self { timer: timer.unwrap(), outbox: outbox.unwrap(), job: job.unwrap() })
    }

    fn activate(&self, setup: &Setup) -> Result<()> {
        let mut active = RawActive::default();
        active.timers.push(self.timer.clone());
        active.outboxes.push(self.outbox.clone());
        active.jobs.push(self.job.raw());
        setup.activate_raw(active)
    }

    async fn store(&self, setup: &Setup) -> Result<()> {
        let store = |tx: &mut DbTx| {
            self.timer.schedule(tx, Duration::from_secs(1), RawMessage::default())?;
            self.outbox.send(tx, RawMessage::default())?;
            self.job.start(tx, "only", &0).map(drop)
        };
        setup.db()?.run(store).await
    }
}

async fn all_runs(cluster: &Cluster) -> testing::Result<[u32; 3]> {
    Ok([runs(cluster, "timer").await?, runs(cluster, "outbox").await?, runs(cluster, "job").await?])
}

#[simulated]
async fn removed_work_stays_stored_until_it_returns() -> testing::Result {
    let (cluster, setups) = start().await?;
    let work = Work::open(&setups[0], "chores")?;
    work.activate(&setups[0])?;
    work.store(&setups[0]).await?;
    eventually("the work runs", async || Ok(all_runs(&cluster).await? == [1; 3])).await?;

    setups[0].activate_raw(RawActive::default())?;
    work.store(&setups[0]).await?;
    // Sleep: in virtual time, for longer than any scan.
    tokio::time::sleep(MINUTE).await;
    assert_eq!(all_runs(&cluster).await?, [1; 3]);

    Work::open(&setups[0], "chores")?.activate(&setups[0])?;
    eventually("the work returns", async || Ok(all_runs(&cluster).await? == [2; 3])).await?;

    // It returns at the other provider only.
    setups[0].activate_raw(RawActive::default())?;
    work.store(&setups[0]).await?;
    Work::open(&setups[1], "chores")?.activate(&setups[1])?;
    // Sleep: in virtual time, until the other provider has taken over.
    tokio::time::sleep(2 * MINUTE).await;
    assert_eq!(all_runs(&cluster).await?, [3; 3]);
    Ok(())
}

#[simulated]
async fn replaced_work_leaves_no_task() -> testing::Result {
    let (_cluster, setups) = start().await?;
    let tasks_after = async |versions: std::ops::Range<u32>| {
        for version in versions {
            Work::open(&setups[0], &format!("chores {version}"))?.activate(&setups[0])?;
            tokio::task::yield_now().await;
        }
        // Sleep: in virtual time, until the stopped tasks have ended.
        tokio::time::sleep(MINUTE).await;
        Ok::<_, Error>(tokio::runtime::Handle::current().metrics().num_alive_tasks())
    };

    let before = tasks_after(0..1).await?;
    let after = tasks_after(1..1_000).await?;
    assert!(after < before + 20, "{before} tasks before, and {after} after");
    assert_eq!(setups[0].db()?.status().outboxes.len(), 2);
    Ok(())
}

#[simulated]
async fn names_in_rust_are_not_taken_over() -> testing::Result {
    let (_cluster, setups) = start().await?;
    let setup = &setups[0];
    setup.timer::<()>("in Rust", |_, _| Ok(()))?;

    assert!(setup.raw_timer("in Rust", |_, _| Ok(()))?.is_none());
    assert!(setup.raw_outbox("in Rust", async |_, _| Ok::<_, Error>(()))?.is_none());
    setup.activate_raw(RawActive::default())?;
    assert_eq!(setup.db()?.status().outboxes[0].name, "in Rust");
    Ok(())
}

#[simulated]
async fn service_has_all_methods_until_its_activation() -> testing::Result {
    let (_cluster, setups) = start().await?;
    let with = |method| Service::new().method(method, async |(): ()| Ok(()));
    let nodes = setups[1].nodes();
    let target = format!("{}:shop", setups[0].node());
    let has = async |method| nodes.call::<_, ()>(&target, method, &(), MINUTE).await.is_ok();

    setups[0].raw_service("shop", with("old"))?;
    setups[0].raw_service("shop", with("new"))?;
    eventually("it is offered", async || Ok(!nodes.query("shop").is_empty())).await?;
    assert_eq!([has("old").await, has("new").await], [true, true]);

    let mut active = RawActive::default();
    active.services.push(("shop".to_owned(), with("new")));
    setups[0].activate_raw(active)?;
    assert_eq!([has("old").await, has("new").await], [false, true]);

    setups[0].activate_raw(RawActive::default())?;
    eventually("it is withdrawn", async || Ok(nodes.query("shop").is_empty())).await
}

async fn open_tally(setup: &Setup, queue: Option<&str>, hook: &'static str) -> Result<RawMatches> {
    let count = counter(setup, hook)?;
    let mut hooks = Hooks::<Tally>::new().on_result(move |tx, _| count(tx));
    if let Some(queue) = queue {
        hooks = hooks.queue(Queue::new(queue, 1..=1, &()));
    }
    setup.raw_match_type(RawMatchType::new::<Tally>(20, "Later"), hooks, &[]).await
}

async fn release_tally(setups: &[Setup], queue: Option<&str>, hook: &'static str) -> Result<()> {
    for setup in setups {
        let mut active = RawActive::default();
        active.matches.push(open_tally(setup, queue, hook).await?);
        setup.activate_raw(active)?;
    }
    Ok(())
}

#[simulated]
async fn first_match_type_gets_queues_and_hooks_later() -> testing::Result {
    let (cluster, setups) = start().await?;
    release_tally(&setups, None, "first hook").await?;
    let arena = setups[0].raw_arena::<Tally>(20)?;
    let db = setups[0].db()?;
    let request = MatchRequest::new("first", &()).player("ann");
    let id = db.run(|tx| arena.allocate(tx, &request)).await?.id;
    eventually("the match runs", async || Ok(cluster.match_host(id).await.is_ok())).await?;

    release_tally(&setups, Some("solo"), "second hook").await?;
    db.run(|tx| arena.enqueue(tx, "solo", &Party::new(["bob"]))).await?;
    let is_matched = async || Ok(db.run(|tx| arena.current(tx, "bob")).await?.is_some());
    eventually("the new queue forms a match", is_matched).await?;

    db.run(|tx| arena.cancel(tx, id)).await?;
    eventually("the new hook runs", async || Ok(runs(&cluster, "second hook").await? == 1)).await?;
    assert_eq!(runs(&cluster, "first hook").await?, 0);
    Ok(())
}

#[simulated]
async fn match_of_a_removed_type_is_taken_over() -> testing::Result {
    let (mut cluster, setups) = start().await?;
    release_tally(&setups, Some("solo"), "hook").await?;
    let arena = setups[0].raw_arena::<Tally>(20)?;
    let request = MatchRequest::new("first", &()).player("ann");
    let id = setups[0].db()?.run(|tx| arena.allocate(tx, &request)).await?.id;
    eventually("the match runs", async || Ok(cluster.match_host(id).await.is_ok())).await?;

    for setup in &setups {
        setup.activate_raw(RawActive::default())?;
    }
    let refused = setups[0].db()?.run(|tx| arena.enqueue(tx, "solo", &Party::new(["bob"]))).await;
    assert!(refused.unwrap_err().to_string().contains("there is no queue"));

    let survivor = 1 - cluster.crash_match_host(id).await?;
    eventually("it is taken over", async || Ok(cluster.match_host(id).await.ok() == Some(survivor))).await?;
    let arena = setups[survivor].raw_arena::<Tally>(20)?;
    setups[survivor].db()?.run(|tx| arena.cancel(tx, id)).await?;
    eventually("its hook runs", async || Ok(runs(&cluster, "hook").await? == 1)).await
}

#[simulated]
async fn match_type_keeps_its_name() -> testing::Result {
    let (_cluster, setups) = start().await?;
    open_tally(&setups[0], None, "hook").await?;

    let renamed =
        setups[0].raw_match_type(RawMatchType::new::<Tally>(20, "Other"), Hooks::<Tally>::new(), &[]);
    assert!(
        renamed.await.is_err_and(|error| error.to_string().contains("has the ID 20 of match type Later"))
    );
    Ok(())
}
