//! A provider starts only after its tables are registered in the storage, and never with an incompatible
//! schema.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use base::{Epoch, NodeId};
use bytes::Bytes;
use linkstead::embedding::{Env, Linkds, StartError};
use linkstead::ranks::LeaderboardConfig;
use linkstead::testing::simulated;
use linkstead::transactions::{Record, Table};
use linkstead::{Builder, Error, Result, Tx, module};
use tables::Backend;
use tables::backend::{Answer, BackendError, LocalKind, Over, StoreError, open};
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;

use crate::linkd::Gateway;

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "purse", id = 1, key = String)]
struct Purse {
    #[prost(int64, tag = "1")]
    coins: i64,
}

/// An incompatible version of the table.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "purse", id = 1, key = String)]
struct Wallet {
    #[prost(string, tag = "1")]
    coins: String,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Ask {}

struct Bank<R: Record> {
    purses: Table<String, R>,
}

struct Old(Bank<Purse>);

#[module(id = 7, name = "Bank")]
impl Old {
    #[handler]
    async fn coins(&self, tx: &mut Tx, _request: Ask) -> Result<()> {
        self.0.purses.get(tx, &"a".to_owned())?;
        Ok(())
    }
}

struct New(Bank<Wallet>);

#[module(id = 7, name = "Bank")]
impl New {
    #[handler]
    async fn coins(&self, tx: &mut Tx, _request: Ask) -> Result<()> {
        self.0.purses.get(tx, &"a".to_owned())?;
        Ok(())
    }
}

fn old() -> Builder {
    linkstead::provider("bank").module(|setup| Ok(Old(Bank { purses: setup.table()? })))
}

fn new() -> Builder {
    linkstead::provider("bank").module(|setup| Ok(New(Bank { purses: setup.table()? })))
}

fn env(name: &str, gateway: &Gateway, storage: &Arc<dyn Backend>) -> Env {
    let linkds = watch::channel(Arc::new(vec![gateway.listed(1)])).1;
    let mut env =
        Env::new("test", NodeId::new(name).expect("a plain name"), Linkds::Fixed { epoch: Epoch(1), linkds });
    env.storage = Some(storage.clone());
    env
}

fn memory() -> Arc<dyn Backend> {
    open(LocalKind::Memory, Path::new("")).expect("it needs a thread")
}

#[simulated]
async fn incompatible_schema_fails_startup_before_dialling() {
    let (gateway, storage) = (Gateway::new("linkd-1", 3).await, memory());
    let empty = Gateway::new("linkd-2", 3).await;
    let first = old().start(crate::config(), env("game-1", &empty, &storage), CancellationToken::new());
    let first = first.await.unwrap();
    let schema = &first.status()["records"]["schema"];
    // In addition to the framework's tables.
    assert!(schema["tables"].as_u64() > Some(2), "{schema}");
    assert!(schema["revision"].as_u64() > Some(0), "{schema}");
    let refused = new().start(crate::config(), env("game-2", &gateway, &storage), CancellationToken::new());
    let Err(Error::Start(StartError::Schema(words))) = refused.await else { panic!("it started") };
    assert_eq!(
        words,
        "table `purse`, field `coins`: tag 1 cannot change from int64 to string; leave tag 1 to `coins` and \
         use a new tag"
    );
    // The first provider to connect is a different one.
    let third = old().start(crate::config(), env("game-3", &gateway, &storage), CancellationToken::new());
    let _third = third.await.unwrap();
    let linkd = gateway.accept().await;
    assert_eq!(linkd.link.peer.node.as_str(), "game-3");
}

/// Returns the bank, with a `.proto` file in which its request has this field.
fn bank_with_request(field: &str) -> Builder {
    use prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorProto, FileDescriptorSet};

    let field = FieldDescriptorProto {
        name: Some(field.to_owned()),
        number: Some(1),
        r#type: Some(13),
        ..Default::default()
    };
    let message = DescriptorProto { name: Some("Ask".to_owned()), field: vec![field], ..Default::default() };
    let file = FileDescriptorProto { message_type: vec![message], ..Default::default() };
    old().descriptors(prost::Message::encode_to_vec(&FileDescriptorSet { file: vec![file] }).leak())
}

#[simulated]
async fn renumbered_request_starts_only_with_consent() {
    let gateway = Gateway::new("linkd-1", 3).await;
    let storage = memory();
    let mut epoch = 0;
    let mut start = async |field, accept: &[&str]| {
        epoch += 1;
        let mut config = crate::config();
        config.accept = accept.iter().map(|name| (*name).to_owned()).collect();
        let mut env = env("game-1", &gateway, &storage);
        env.linkds = Linkds::Fixed { epoch: Epoch(epoch), linkds: watch::channel(Arc::default()).1 };
        let running = bank_with_request(field).start(config, env, CancellationToken::new()).await?;
        // Sleep: in virtual time, while the provider stores its messages.
        tokio::time::sleep(std::time::Duration::from_secs(2)).await;
        running.stop().await
    };
    start("item", &[]).await.unwrap();

    let why = start("shop", &[]).await.unwrap_err().to_string();
    assert!(why.contains("Ask, in the request of handler Bank.coins: number 1 was `uint32 item`"), "{why}");
    start("shop", &[why.split('"').nth(1).unwrap()]).await.unwrap();

    // A provider of the earlier build restarts during the rollout.
    start("item", &[]).await.unwrap();
}

/// A storage whose schema reads fail until the test allows them.
#[derive(Debug)]
struct Away {
    over: Arc<dyn Backend>,
    away: AtomicBool,
    asked: Notify,
}

impl Over for Away {
    fn over(&self) -> &dyn Backend {
        &*self.over
    }

    fn name(&self) -> &'static str {
        "away"
    }

    fn schema(&self) -> Answer<'_, (u64, Bytes)> {
        if !self.away.load(Ordering::SeqCst) {
            return self.over.schema();
        }
        self.asked.notify_one();
        Box::pin(async { Err(BackendError::Storage(StoreError::Failed("planned".into()))) })
    }
}

fn away() -> Arc<Away> {
    Arc::new(Away { over: memory(), away: AtomicBool::new(true), asked: Notify::new() })
}

#[simulated]
async fn provider_waits_for_storage_before_dialling() {
    let (gateway, away) = (Gateway::new("linkd-1", 3).await, away());
    let storage: Arc<dyn Backend> = away.clone();
    let starting = old().start(crate::config(), env("game-1", &gateway, &storage), CancellationToken::new());
    let starting = tokio::task::spawn_local(starting);
    for _ in 0..3 {
        away.asked.notified().await;
        assert!(!starting.is_finished());
    }
    let other = old().start(crate::config(), env("game-2", &gateway, &memory()), CancellationToken::new());
    let _other = other.await.unwrap();
    let another = gateway.accept().await;
    assert_eq!(another.link.peer.node.as_str(), "game-2");
    away.away.store(false, Ordering::SeqCst);
    let running = starting.await.unwrap().unwrap();
    assert!(running.status()["records"]["schema"]["tables"].as_u64() > Some(2));
    let linkd = gateway.accept().await;
    assert_eq!(linkd.link.peer.node.as_str(), "game-1");
}

#[simulated]
async fn waiting_for_storage_can_be_cancelled() {
    let (gateway, away, cancel) = (Gateway::new("linkd-1", 3).await, away(), CancellationToken::new());
    let storage: Arc<dyn Backend> = away.clone();
    let starting = tokio::task::spawn_local(old().start(
        crate::config(),
        env("game-1", &gateway, &storage),
        cancel.clone(),
    ));
    away.asked.notified().await;
    cancel.cancel();
    let stopped = starting.await.unwrap().err();
    assert!(matches!(stopped, Some(Error::Start(StartError::Stopped))), "{stopped:?}");
}

struct Guild;

#[module(id = 8)]
impl Guild {}

fn guild(groups: u32) -> Builder {
    linkstead::provider("guild").module(move |setup| {
        let _groups = setup.groups("Guild", groups)?;
        let _board = setup.leaderboard::<u64>("arena", LeaderboardConfig { groups, ..Default::default() })?;
        Ok(Guild)
    })
}

/// Holds: Z-45, BI-112.
#[simulated]
async fn group_count_mismatch_fails_startup() {
    let (gateway, storage) = (Gateway::new("linkd-1", 3).await, memory());
    let empty = Gateway::new("linkd-2", 3).await;
    let first = guild(16).start(crate::config(), env("game-1", &empty, &storage), CancellationToken::new());
    let first = first.await.unwrap();
    let refused =
        guild(32).start(crate::config(), env("game-2", &gateway, &storage), CancellationToken::new());
    let Err(Error::Start(StartError::Schema(words))) = refused.await else { panic!("it started") };
    for name in ["Guild", "arena"] {
        let said = format!(
            "`{name}` is registered with 16 groups but declared with 32; restore 16, or stop every provider and run \
             `linkstead regroup --store PLACE --name {name} --groups 32`"
        );
        assert!(words.lines().any(|line| line == said), "{words}");
    }
    let third = guild(16).start(crate::config(), env("game-3", &gateway, &storage), CancellationToken::new());
    let _third = third.await.unwrap();
    assert_eq!(gateway.accept().await.link.peer.node.as_str(), "game-3");
    drop(first);
}
