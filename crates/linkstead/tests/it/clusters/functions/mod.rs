//! Game-master functions, called without a control instance.

mod builtin;
mod connected;
mod players;

use std::time::Duration;

use linkstead::gm::{Caller, Cause, GmCall, JsonSchema, Risk};
use linkstead::serde_json::{Value, json};
use linkstead::testing::{self, Cluster, eventually, simulated};
use linkstead::transactions::{Record, Table};
use linkstead::{Builder, Cx, Error, ErrorCode, Result, Tx, module};
use serde::{Deserialize, Serialize};

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "purse", id = 1, key = String, history = true)]
pub struct Purse {
    #[prost(uint32, tag = "1")]
    pub coins: u32,
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "letter", id = 2, key = (String, u32))]
pub struct Letter {
    #[prost(string, tag = "1")]
    pub text: String,
}

#[derive(Debug, Clone, Copy, PartialEq, ErrorCode)]
enum Refusal {
    /// The purse is full.
    PurseFull = 3,
}

#[derive(Deserialize, JsonSchema)]
struct Grant {
    /// The receiver.
    account: String,
    #[schemars(range(min = 1, max = 100))]
    coins: u32,
}

#[derive(Serialize, JsonSchema)]
struct Granted {
    total: u32,
    by: String,
}

pub struct Mint(Table<String, Purse>);

#[module(id = 1, choice = "hash_account", errors(Refusal))]
impl Mint {
    /// Adds a coin.
    #[handler]
    async fn work(&self, tx: &mut Tx, _request: ()) -> Result<()> {
        let account = tx.account().to_string();
        self.0.get_or_default(tx, &account)?.coins += 1;
        Ok(())
    }

    /// Gives coins
    /// to a player.
    ///
    /// A purse holds 150.
    #[gm_function(id = "coins.grant", risk = "write")]
    async fn grant(&self, tx: &mut Tx, grant: Grant, call: &GmCall) -> Result<Granted> {
        let purse = self.0.get_or_default(tx, &grant.account)?;
        purse.coins += grant.coins;
        if purse.coins > 150 {
            return Err(Refusal::PurseFull.into());
        }
        Ok(Granted { total: purse.coins, by: call.operator().to_owned() })
    }

    #[gm_function(id = "coins.refuse", risk = "read")]
    async fn refuse(&self, _cx: &Cx) -> Result<()> {
        Err(Error::code(3, "by number"))
    }

    #[gm_function(id = "coins.explode", risk = "danger")]
    async fn explode(&self, _cx: &Cx) -> Result<()> {
        panic!("boom")
    }

    #[gm_function(id = "coins.count", risk = "read", task, retries = 2, timeout = "10m")]
    async fn count(&self, _cx: &Cx, call: &GmCall) -> Result<()> {
        call.log("started");
        call.progress(1, 2, "counting");
        call.cancelled().await;
        call.check_cancelled()
    }
}

fn provider() -> Builder {
    linkstead::provider("mint").module(|setup| {
        setup.table::<_, Letter>()?;
        Ok(Mint(setup.table()?))
    })
}

async fn call(cluster: &Cluster, id: &str, arguments: Value) -> testing::Result<Value> {
    Ok(cluster.call_function(id, arguments)?.await?)
}

async fn failure(cluster: &Cluster, id: &str, arguments: Value) -> linkstead::gm::Failure {
    cluster.call_function(id, arguments).unwrap().await.unwrap_err()
}

#[simulated]
async fn description_comes_from_types_and_comments() -> testing::Result {
    let cluster = Cluster::start(provider).await?;
    let functions = cluster.provider(0)?.functions();
    let find = |id: &str| functions.iter().find(|function| function.id == id).unwrap();
    let grant = find("coins.grant");
    assert_eq!(grant.description, "Gives coins to a player.\n\nA purse holds 150.");
    assert_eq!((grant.risk, grant.task, grant.builtin), (Risk::Write, false, false));
    assert_eq!(
        grant.input["properties"]["account"],
        json!({ "description": "The receiver.", "type": "string" })
    );
    assert_eq!(grant.input["properties"]["coins"]["maximum"], 100);
    assert_eq!(grant.output["properties"]["total"]["type"], "integer");
    let count = find("coins.count");
    assert_eq!((count.task, count.retries, count.timeout_ms), (true, 2, 600_000));
    assert_eq!(find("record.set").input["properties"]["key"]["type"], "string");
    assert!(functions.iter().all(|function| function.input["type"] == "object"));
    assert!(
        functions.iter().filter(|function| function.polled).all(|it| it.builtin && it.risk == Risk::Read)
    );
    Ok(())
}

/// The table is not `sync`, and the record is cached.
#[simulated]
async fn transaction_is_durable_and_names_its_operator() -> testing::Result {
    let mut cluster = Cluster::start(provider).await?;
    cluster.put_record("ann", Purse { coins: 0 }).await?;
    cluster.pause_database();
    let mut caller = Caller::new("mia");
    caller.reason = "ticket 7".to_owned();
    let grant = json!({ "account": "ann", "coins": 5 });
    let mut granting = cluster.provider(0)?.call_function("coins.grant", grant, caller, "");
    assert!(tokio::time::timeout(Duration::from_millis(200), &mut granting).await.is_err());
    cluster.resume_database();
    assert_eq!(granting.await?, json!({ "total": 5, "by": "mia" }));
    cluster.kill_provider(0).await?;
    cluster.restart_provider(0).await?;
    assert_eq!(cluster.record::<Purse>("ann").await?, Some(Purse { coins: 5 }));
    let history = call(&cluster, "record.history", json!({ "table": "purse", "key": "ann" })).await?;
    let change = &history["changes"][1];
    assert_eq!((&change["operator"], &change["reason"]), (&json!("mia"), &json!("ticket 7")));
    Ok(())
}

#[simulated]
async fn errors_have_their_name_and_commit_nothing() -> testing::Result {
    let cluster = Cluster::start(provider).await?;
    let grant = json!({ "account": "ann", "coins": 100 });
    call(&cluster, "coins.grant", grant.clone()).await?;
    let full = failure(&cluster, "coins.grant", grant).await;
    assert_eq!((full.cause, full.code, &*full.message), (Cause::Failed, 3, "PURSE_FULL: The purse is full."));
    assert_eq!(cluster.record::<Purse>("ann").await?, Some(Purse { coins: 100 }));
    assert_eq!(failure(&cluster, "coins.refuse", Value::Null).await.message, "PURSE_FULL: by number");
    assert_eq!(failure(&cluster, "coins.explode", json!({})).await.message, "the function panicked: boom");
    assert_eq!(failure(&cluster, "coins.melt", json!({})).await.cause, Cause::NotFound);
    Ok(())
}

#[simulated]
async fn invalid_arguments_name_the_field() -> testing::Result {
    let cluster = Cluster::start(provider).await?;
    for (id, arguments, words) in [
        ("coins.grant", json!({ "account": "ann" }), "missing field `coins`"),
        ("coins.grant", json!({ "account": 7, "coins": 1 }), "argument `account`: invalid type"),
        ("coins.grant", json!({ "account": "ann", "coins": 101 }), "`coins`: it must be at most 100"),
        ("coins.grant", json!({ "account": "ann", "coins": 1, "coin": 1 }), "`coin`: unknown field"),
        ("coins.grant", json!(["ann", 101]), "expected a JSON object"),
        ("coins.explode", json!({ "force": true }), "`force`: unknown field"),
        ("player.kick", json!({ "account": "", "reason": "x" }), "argument `account`"),
        ("player.kick", json!({ "account": 7, "reason": "x" }), "argument `account`"),
        ("player.ban", json!({ "account": "ann", "reason": "x", "secs": 1 }), "`secs`: unknown field"),
        ("player.ban", json!({ "account": "ann", "reason": "x", "seconds": u64::MAX }), "argument `seconds`"),
        ("match.show", json!({ "id": "x" }), "argument `id`"),
    ] {
        let failure = failure(&cluster, id, arguments).await;
        assert!(failure.cause == Cause::InvalidArguments && failure.message.contains(words), "{failure:?}");
    }
    assert_eq!(cluster.record::<Purse>("ann").await?, None);
    Ok(())
}

#[simulated]
async fn task_reports_progress_and_is_cancelled() -> testing::Result {
    let cluster = Cluster::start(provider).await?;
    let task = cluster.call_function("coins.count", json!({}))?;
    eventually("the task reports progress", async || Ok(task.progress().done == 1)).await?;
    assert_eq!(task.progress().log, ["started"]);
    task.cancel();
    assert_eq!(task.await.unwrap_err().message, "the task was cancelled");
    Ok(())
}

struct Twin;
struct Usurper;
struct Bare;

#[module(id = 2)]
impl Twin {
    #[gm_function(id = "coins.grant", risk = "read")]
    async fn grant(&self, _cx: &Cx) -> Result<()> {
        Ok(())
    }
}

#[module(id = 3)]
impl Usurper {
    #[gm_function(id = "player.ban", risk = "read")]
    async fn ban(&self, _cx: &Cx) -> Result<()> {
        Ok(())
    }
}

#[module(id = 4)]
impl Bare {
    #[gm_function(id = "echo", risk = "read")]
    async fn echo(&self, _cx: &Cx, text: String) -> Result<String> {
        Ok(text)
    }
}

#[simulated]
async fn unusable_functions_fail_the_start() {
    let games: [(fn() -> Builder, _); 3] = [
        (|| provider().module(|_| Ok(Twin)), "module Twin: module Mint also has a function coins.grant"),
        (|| provider().module(|_| Ok(Usurper)), "player.ban is a built-in function"),
        (|| provider().module(|_| Ok(Bare)), "the arguments of echo must be a struct"),
    ];
    for (game, words) in games {
        let error = Cluster::start(game).await.err().unwrap().to_string();
        assert!(error.contains(words), "{error}");
    }
}

#[simulated]
async fn bad_control_settings_name_their_key() {
    for (key, value) in [("address", "no port"), ("game", "a/b"), ("env", ".x"), ("heartbeat", "1ms")] {
        let key = format!("provider.control.{key}");
        let error = Cluster::builder(provider).set(&key, value).start().await.err().unwrap().to_string();
        assert!(error.contains(&format!("{key}: ")), "{error}");
    }
}
