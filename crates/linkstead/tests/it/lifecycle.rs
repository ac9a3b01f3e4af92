//! `#[on_start]`, `#[on_stop]`, and tables that several modules open.

use std::sync::Arc;

use base::{Epoch, NodeId};
use linkstead::embedding::{Config, Env, Linkds, Running};
use linkstead::testing::simulated;
use linkstead::transactions::{Db, Record, Table};
use linkstead::{Builder, Cx, Error, Result, Setup, module};
use parking_lot::Mutex;
use servers::Poll;
use tokio::sync::watch;
use wire::link::{self, message};

use crate::game::{Word, word};
use crate::linkd::{pair, until};
use crate::transactions::Purse;

type Log = Arc<Mutex<Vec<String>>>;

/// Adds a coin to one shared record in each hook, and logs the sum.
struct Counter {
    db: Db,
    purses: Table<String, Purse>,
    log: Log,
    /// A step and how it goes wrong, such as `second start fails`.
    fault: &'static str,
}

impl Counter {
    fn open(setup: &Setup, log: Log, fault: &'static str) -> Result<Self> {
        Ok(Self { db: setup.db()?, purses: setup.table()?, log, fault })
    }

    async fn step(&self, name: &str) -> Result<()> {
        match self.fault.strip_prefix(name) {
            Some(" fails") => return Err(Error::code(1, "planned")),
            Some(" panics") => panic!("planned"),
            Some(" hangs") => std::future::pending().await,
            _ => {}
        }
        let counted = self.db.run(|tx| {
            let purse = self.purses.get_or_default(tx, &"steps".to_owned())?;
            purse.coins += 1;
            Ok::<_, Error>(purse.coins)
        });
        let count = counted.await?;
        self.log.lock().push(format!("{name} {count}"));
        Ok(())
    }
}

struct First(Counter);

#[module(id = 1)]
impl First {
    #[on_start]
    async fn start(&self, _cx: &Cx) -> Result<()> {
        self.0.step("first start").await
    }

    #[on_stop]
    async fn stop(&self, _cx: &Cx) {
        self.0.step("first stop").await.expect("records are open");
    }

    #[handler]
    async fn greet(&self, _cx: &Cx, _request: Word) -> Result<()> {
        self.0.step("request").await
    }

    #[on_broken]
    async fn gone(&self, _cx: &Cx) {
        self.0.step("gone").await.expect("records are open");
    }
}

struct Second(Counter);

#[module(id = 2)]
impl Second {
    #[on_start]
    async fn start(&self, _cx: &Cx) -> Result<()> {
        self.0.step("second start").await
    }

    #[on_stop]
    async fn stop(&self, _cx: &Cx) -> Result<()> {
        self.0.step("second stop").await
    }
}

fn game(fault: &'static str) -> (Builder, Log) {
    let log = Log::default();
    let (first, second) = (log.clone(), log.clone());
    let builder = linkstead::provider("game")
        .module(move |setup| Counter::open(setup, first, fault).map(First))
        .module(move |setup| Counter::open(setup, second, fault).map(Second));
    (builder, log)
}

async fn start(builder: Builder, config: Config, epoch: u64) -> Result<Running> {
    let linkds = Linkds::Fixed { epoch: Epoch(epoch), linkds: watch::channel(Arc::default()).1 };
    let mut env = Env::new("test", NodeId::new("game-1").expect("a plain name"), linkds);
    env.budgets = linkstead::embedding::Budgets {
        save: base::Span::secs(4),
        grace: base::Span::secs(9),
        ..env.budgets
    };
    builder.start(config, env, Default::default()).await
}

/// Returns why a provider fails to start.
pub async fn failed(builder: Builder) -> String {
    start(builder, crate::config(), 1).await.err().expect("the start fails").to_string()
}

#[simulated]
async fn hooks_surround_requests_and_share_a_table() {
    let (builder, log) = game("");
    let (running, _gateway, mut linkd) = pair(builder, crate::config()).await;
    linkd.open(1, "alice", None);
    linkd.request(1, First::GREET, 1, &word(""));
    assert_eq!(linkd.sent().await.result(1), 0);
    until(&running, "idle", |status| status["in_flight"] == 0).await;
    let closing = async move {
        linkd.call::<message::Disable>(link::DISABLE).await;
        linkd.link.outbox.flush();
        while linkd.frame_or_end().await.is_some() {}
        linkd.link.outbox.close();
    };
    tokio::join!(running.stop(), closing).0.unwrap();
    let expected = "first start 1, second start 2, request 3, gone 4, second stop 5, first stop 6";
    assert_eq!(log.lock().join(", "), expected);
}

#[tokio::test]
async fn writes_of_on_stop_are_stored() {
    let dir = tempfile::tempdir().unwrap();
    for (epoch, first) in [(1, "first start 1"), (2, "first start 5")] {
        let mut config = crate::config();
        config.records.backend = linkstead::embedding::BackendKind::Sled;
        config.records.data_dir = dir.path().to_owned();
        let (builder, log) = game("");
        start(builder, config, epoch).await.unwrap().stop().await.unwrap();
        assert_eq!(log.lock()[0], first);
    }
}

/// A bad setting exits with 2, so that no supervisor restarts the process. The module's own words do not matter.
#[tokio::test]
async fn store_in_use_is_a_bad_setting() {
    let dir = tempfile::tempdir().unwrap();
    let mut config = crate::config();
    config.records.backend = linkstead::embedding::BackendKind::Redb;
    config.records.data_dir = dir.path().to_owned();
    let running = start(game("").0, config.clone(), 1).await.unwrap();

    let open =
        |setup: &Setup| Counter::open(setup, Log::default(), "").map_err(|_| Error::code(1, "no purses"));
    let second = linkstead::provider("game").module(move |setup| open(setup).map(First));
    let refused = start(second, config, 2).await.err();
    let Some(Error::Start(linkstead::embedding::StartError::Setting(bad))) = refused else {
        panic!("{refused:?}")
    };
    assert_eq!(bad.key, "provider.records.data_dir");

    running.stop().await.unwrap();
}

#[simulated]
async fn failed_on_start_stops_the_earlier_modules() {
    for (fault, cause) in
        [("second start fails", "code 1: planned"), ("second start panics", "it panicked: planned")]
    {
        let (builder, log) = game(fault);
        assert_eq!(
            failed(builder).await,
            format!("failed to build module Second: `#[on_start]` failed: {cause}")
        );
        assert_eq!(*log.lock(), ["first start 1", "first stop 2"]);
    }
}

#[simulated]
async fn failed_on_stop_is_reported_and_others_run() {
    for (fault, cause) in [("second stop fails", "code 1: planned"), ("second stop hangs", "timed out")] {
        let (builder, log) = game(fault);
        let error = start(builder, crate::config(), 1).await.unwrap().stop().await.unwrap_err().to_string();
        assert!(error.contains(&format!("`#[on_stop]` of module Second failed: {cause}")), "{error}");
        assert_eq!(log.lock().last().unwrap(), "first stop 3");
    }
}

/// A signal during the start drops its future.
#[simulated]
async fn start_can_be_abandoned_during_on_start() {
    let (builder, log) = game("second start hangs");
    let first_started = Poll::every_ms(1).until("the first hook has run", async || !log.lock().is_empty());
    tokio::select! {
        _ = start(builder, crate::config(), 1) => panic!("the start ended"),
        () = first_started => {}
    }
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "wallet", id = 1, key = String)]
struct Wallet {}

struct Clash;

#[module(id = 3)]
impl Clash {}

#[simulated]
async fn two_record_types_cannot_share_an_id() {
    let error = failed(game("").0.module(|setup| setup.table::<_, Wallet>().map(|_| Clash))).await;
    assert!(error.contains("table wallet has the same id (1) as table purse"), "{error}");
}

#[tokio::test]
async fn game_with_tables_needs_a_backend() {
    let refused = start(game("").0, Config::default(), 1).await.err();

    let Some(Error::Start(linkstead::embedding::StartError::Setting(bad))) = refused else {
        panic!("{refused:?}")
    };
    assert_eq!(bad.key, "provider.records.backend");
}
