//! The game that `tests/tests/it/nets` runs as processes. It has calls that block until cancelled, calls that
//! return the incarnation of the provider that ran them, and counters that detect repeated execution.

use std::time::Duration;

use linkstead::identifiers::ServerId;
use linkstead::named_services::{Nodes, Service};
use linkstead::transactions::{Record, Table};
use linkstead::{Cx, Error, Result, Setup, Tx, code, module};
use tests::talk::{self, Call, say, word};

/// How many times a number was counted.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "counted", id = 511, key = u64, durability = "grouped")]
pub struct Counted {
    #[prost(uint64, tag = "1")]
    pub times: u64,
}

struct Field {
    /// This provider's incarnation: `node/epoch`.
    start: String,
    counted: Table<u64, Counted>,
}

#[module(id = 51)]
impl Field {
    /// Blocks until cancelled.
    #[redirect_hash(groups = 8, timeout_ms = 60000)]
    async fn stay(&self, _cx: &Cx, _hash: u32, name: String) -> Result<()> {
        stay(&name).await
    }

    /// Returns the incarnation that owns this hash.
    #[redirect_hash(groups = 8, timeout_ms = 60000)]
    async fn owner(&self, _cx: &Cx, _hash: u32) -> Result<String> {
        Ok(self.start.clone())
    }

    #[redirect_to_server(timeout_ms = 60000)]
    async fn stay_at(&self, _cx: &Cx, _server: ServerId, name: String) -> Result<()> {
        stay(&name).await
    }

    #[redirect_to_server(timeout_ms = 60000)]
    async fn start(&self, _cx: &Cx, _server: ServerId) -> Result<String> {
        Ok(self.start.clone())
    }

    #[redirect_to_server(timeout_ms = 60000)]
    async fn count(&self, tx: &mut Tx, _server: ServerId, number: u64) -> Result<u64> {
        let counted = self.counted.get_or_default(tx, &number)?;
        counted.times += 1;
        Ok(counted.times)
    }

    /// Returns the nonzero counts of the numbers below `numbers`.
    #[redirect_to_server(timeout_ms = 60000)]
    async fn tally(&self, tx: &mut Tx, _server: ServerId, numbers: u64) -> Result<Vec<(u64, u64)>> {
        let mut tally = Vec::new();
        for number in 0..numbers {
            if let Some(counted) = self.counted.get(tx, &number)? {
                tally.push((number, counted.times));
            }
        }
        Ok(tally)
    }
}

async fn stay(name: &str) -> Result<()> {
    say(&format!("begins {name}"));
    std::future::pending().await
}

fn open(setup: &Setup) -> Result<Field> {
    let start = format!("{}/{}", setup.node(), setup.epoch());
    let said = start.clone();
    let room = Service::new()
        .operable("start", move |(): ()| {
            let said = said.clone();
            async move { Ok(said) }
        })
        .method("stay", |name: String| async move {
            stay(&name)
                .await
                .map_err(|error| linkstead::named_services::Failure::new(code::EXCEPTION.number, error))
        });
    setup.service("room", room)?;
    let (calls, cx, nodes) = (setup.redirect::<Field>(), setup.cx(), setup.nodes());
    let listens = talk::listen(move |words| call(&calls, &cx, &nodes, words));
    listens.map_err(|error| Error::framework(&code::EXCEPTION, error.to_string()))?;
    Ok(Field { start, counted: setup.table()? })
}

/// Parses a command line into a call.
fn call(calls: &FieldCalls, cx: &Cx, nodes: &Nodes, words: &[&str]) -> Result<Call, String> {
    let (calls, cx) = (calls.clone(), cx.clone());
    let verb: String = word(words, 0)?;
    match verb.as_str() {
        "stay" => {
            let (hash, name) = (word(words, 1)?, word(words, 2)?);
            Ok(Box::pin(async move { calls.stay(&cx, hash, name).await.map(|()| String::new()) }))
        }
        "owner" => {
            let hash = word(words, 1)?;
            Ok(Box::pin(async move { calls.owner(&cx, hash).await }))
        }
        "room" => {
            let (node, method): (String, String) = (word(words, 1)?, word(words, 2)?);
            let (target, nodes, name) = (format!("{node}:room"), nodes.clone(), words.get(3).copied());
            let name = name.map(str::to_owned);
            Ok(Box::pin(async move { nodes.call(&target, &method, &name, Duration::from_secs(60)).await }))
        }
        _ => {
            let server = ServerId(word(words, 1)?);
            at_server(calls, cx, &verb, server, words)
        }
    }
}

fn at_server(
    calls: FieldCalls,
    cx: Cx,
    verb: &str,
    server: ServerId,
    words: &[&str],
) -> Result<Call, String> {
    match verb {
        "stay_at" => {
            let name = word(words, 2)?;
            Ok(Box::pin(async move { calls.stay_at(&cx, server, name).await.map(|()| String::new()) }))
        }
        "start" => Ok(Box::pin(async move { calls.start(&cx, server).await })),
        "count" => {
            let number = word(words, 2)?;
            Ok(Box::pin(async move { Ok(calls.count(&cx, server, number).await?.to_string()) }))
        }
        "tally" => {
            let numbers = word(words, 2)?;
            Ok(Box::pin(async move {
                let tally = calls.tally(&cx, server, numbers).await?;
                let shown: Vec<String> =
                    tally.iter().map(|(number, times)| format!("{number}:{times}")).collect();
                Ok(shown.join(","))
            }))
        }
        other => Err(format!("there is no call {other:?}")),
    }
}

pub async fn run() -> Result<()> {
    linkstead::run(|| linkstead::provider("game").module(open)).await
}
