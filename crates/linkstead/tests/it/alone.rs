//! A single provider that calls itself, with and without the feature `cluster`. A method behaves the same
//! wherever it runs.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

use std::sync::Arc;
use std::time::Duration;

use base::Span;
use linkstead::embedding::{BackendKind, Config, Env, Linkds, Overload, Running};
use linkstead::identifiers::{Epoch, NodeId, ServerId};
use linkstead::redirects::Answers;
use linkstead::transactions::{Record, Table};
use linkstead::{Cx, Error, Result, Tx, module};
use node::lifecycle::Budgets;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// How often something was counted.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "count", id = 7, key = u32)]
struct Count {
    #[prost(uint64, tag = "1")]
    count: u64,
}

struct Shop {
    calls: ShopCalls,
    counts: Table<u32, Count>,
}

#[module(id = 41)]
impl Shop {
    /// Increments a counter, and optionally the next hash's counter after the commit.
    #[redirect_hash(groups = 4)]
    async fn count(&self, tx: &mut Tx, hash: u32, more: u64, next: bool) -> Result<u64> {
        let count = self.counts.get_or_default(tx, &hash)?;
        count.count += more;
        let count = count.count;
        if next {
            self.calls.count(tx, hash + 1, more, false)?;
        }
        Ok(count)
    }

    #[redirect_all(groups = 4)]
    async fn sum(&self, tx: &mut Tx, group: u32) -> Result<u64> {
        let mut sum = 0;
        for hash in (group..8).step_by(4) {
            sum += self.counts.get(tx, &hash)?.map_or(0, |count| count.count);
        }
        Ok(sum)
    }

    #[redirect_to_server]
    async fn name(&self, cx: &Cx, server: ServerId) -> Result<String> {
        Ok(format!("{server} for {}", cx.account()))
    }

    #[redirect_to_server(or_other)]
    async fn refuse(&self, _cx: &Cx, _server: ServerId) -> Result<()> {
        Err(Error::code(9, "as it was asked to"))
    }

    /// Calls itself with the hash that it holds.
    #[redirect_hash(groups = 4)]
    async fn circle(&self, cx: &Cx, hash: u32, again: bool) -> Result<()> {
        if again { self.calls.circle(cx, hash, false).await } else { Ok(()) }
    }
}

async fn shop() -> (Running, ShopCalls, Cx) {
    let given = Arc::new(Mutex::new(None));
    let give = given.clone();
    let game = linkstead::provider("shop").module(move |setup| {
        let calls = setup.redirect::<Shop>();
        *give.lock() = Some(calls.clone());
        Ok(Shop { calls, counts: setup.table()? })
    });
    let (_none, linkds) = watch::channel(Arc::default());
    let mut env =
        Env::new("alone", NodeId::new("shop-1").unwrap(), Linkds::Fixed { epoch: Epoch(1), linkds });
    // A post-commit call may still be finishing when its result is visible.
    env.budgets = Budgets { drain: Span::secs(10), grace: Span::secs(20), ..Budgets::NONE };
    let mut config = Config { server_id: 1, overload: Overload::for_shared_machine(), ..Config::default() };
    config.records.backend = BackendKind::Memory;
    let running = game.start(config, env, CancellationToken::new()).await.unwrap();
    let (calls, cx) = (given.lock().take().unwrap(), running.cx());
    (running, calls, cx)
}

async fn sums(calls: &ShopCalls, cx: &Cx) -> Vec<(u32, u64)> {
    let mut answers: Answers<u64> = calls.sum(cx);
    let mut sums = Vec::new();
    while let Some((group, sum)) = answers.next().await {
        sums.push((group, sum.unwrap()));
    }
    sums.sort_unstable();
    sums
}

/// Holds: C-01, C-42, Z-40.
#[tokio::test]
async fn single_provider_calls_itself() {
    let (running, calls, cx) = shop().await;
    assert_eq!(calls.count(&cx, 3, 2, false).await.unwrap(), 2);
    assert_eq!(calls.count(&cx, 3, 2, true).await.unwrap(), 4);
    // Hash 4 is in group 0 and is incremented by a post-commit call, after the reply.
    let counted = async { while sums(&calls, &cx).await != [(0, 2), (1, 0), (2, 0), (3, 4)] {} };
    tokio::time::timeout(Duration::from_secs(10), counted).await.expect("it is never counted");
    assert_eq!(calls.name(&cx, ServerId(1)).await.unwrap(), "1 for @shop-1");
    let refused = calls.refuse(&cx, ServerId(5)).await.unwrap_err();
    assert!(matches!(refused, Error::Game { code: 9, .. }), "{refused}");
    running.stop().await.unwrap();
}

/// Holds: Z-38, C-42.
#[tokio::test]
async fn unknown_server_and_reentrant_call_are_rejected() {
    let (running, calls, cx) = shop().await;
    let nobody = calls.name(&cx, ServerId(2)).await.unwrap_err().to_string();
    assert!(nobody.contains("no provider of Shop has server id 2"), "{nobody}");
    let circle = calls.circle(&cx, 1, true).await.unwrap_err().to_string();
    assert!(circle.starts_with(linkstead::code::REENTRANT.name), "{circle}");
    running.stop().await.unwrap();
}
