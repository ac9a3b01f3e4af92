//! The module API, from a client: named errors, numbered requests, hooks and services.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use linkstead::client::{self, Options, Reconnect};
use linkstead::named_services::Service;
use linkstead::requests::Retry;
use linkstead::testing::{self, Cluster, eventually, simulated};
use linkstead::transactions::{Db, Record, Table};
use linkstead::{Builder, Cx, Error, ErrorCode, Result, Setup, Tx, module};
use servers::proxy::{Proxy, Way};

#[derive(Debug, Clone, Copy, PartialEq, ErrorCode)]
enum Refusal {
    /// Nothing to pay.
    NoCoins = 1,
    Closed = 2,
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "total", id = 1, key = String, durability = "sync")]
struct Total {
    #[prost(uint64, tag = "1")]
    coins: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Pay {
    #[prost(uint64, tag = "1")]
    coins: u64,
    #[prost(uint64, tag = "2")]
    request: u64,
}

fn pay(coins: u64) -> Pay {
    Pay { coins, request: 0 }
}

struct Till {
    db: Db,
    totals: Table<String, Total>,
    /// Commits of `pay`, durable or not.
    commits: Arc<AtomicU32>,
}

#[module(id = 4, errors(Refusal))]
impl Till {
    /// Returns the total and the request's id.
    #[handler(once = "request")]
    async fn pay(&self, tx: &mut Tx, pay: Pay) -> Result<Pay> {
        if pay.coins == 0 {
            return Err(Refusal::NoCoins.into());
        }
        let commits = self.commits.clone();
        tx.on_commit(move || {
            commits.fetch_add(1, Ordering::SeqCst);
        });
        let total = self.totals.get_or_default(tx, &"paid".to_owned())?;
        total.coins += pay.coins;
        Ok(Pay { coins: total.coins, ..pay })
    }

    #[handler]
    async fn plain(&self, _cx: &Cx, _pay: Pay) -> Result<()> {
        Ok(())
    }

    #[on_start]
    async fn start(&self, _cx: &Cx) -> Result<()> {
        self.count("started").await
    }

    #[on_stop]
    async fn stop(&self, _cx: &Cx) -> Result<()> {
        self.count("stopped").await
    }
}

impl Till {
    fn open(setup: &Setup, commits: Arc<AtomicU32>) -> Result<Self> {
        let check = |coins: u64| async move {
            let coins = coins.checked_sub(1).ok_or(Refusal::NoCoins)?;
            Ok(if coins == 0 { Err(std::io::Error::other("jammed"))? } else { coins })
        };
        setup.service("till", Service::new().method("check", check))?;
        Ok(Self { db: setup.db()?, totals: setup.table()?, commits })
    }

    async fn count(&self, key: &str) -> Result<()> {
        let key = key.to_owned();
        Ok(self.db.run(|tx| self.totals.get_or_default(tx, &key).map(|total| total.coins += 1)).await?)
    }
}

fn till(commits: Arc<AtomicU32>) -> Builder {
    linkstead::provider("till").module(|setup| Till::open(setup, commits))
}

async fn start(providers: usize) -> testing::Result<(Cluster, Arc<AtomicU32>)> {
    let commits = Arc::<AtomicU32>::default();
    let shared = commits.clone();
    Ok((Cluster::builder(move || till(shared.clone())).providers(providers).start().await?, commits))
}

#[simulated]
async fn client_error_has_the_name_and_the_variant() -> testing::Result {
    let (cluster, _) = start(1).await?;
    let error = cluster.player("ann").await?.request_once(Till::PAY, pay(0)).await.unwrap_err();
    assert_eq!(error.to_string(), format!("refused: NO_COINS ({})", (4i64 << 32) | 1));
    assert!(error.is(Refusal::NoCoins) && !error.is(Refusal::Closed));
    assert_eq!(error.game(), Some(Refusal::NoCoins));
    Ok(())
}

/// Two live clients of one account use two providers, and a third logs in after a crash.
#[simulated]
async fn clients_of_one_account_never_share_a_number() -> testing::Result {
    let (mut cluster, _) = start(2).await?;
    let (first, second) = (cluster.player("ann").await?, cluster.player("ann").await?);
    let early = first.number(Till::PAY, &pay(1)).await?;
    assert_eq!(first.request_numbered(&early).await?, Pay { coins: 1, request: early.number() });
    let mut numbers = std::collections::BTreeSet::from([early.number()]);
    for client in [&second, &first].repeat(20) {
        assert!(numbers.insert(client.request_once(Till::PAY, pay(1)).await?.request));
    }
    for provider in 0..2 {
        cluster.kill_provider(provider).await?;
        cluster.restart_provider(provider).await?;
    }
    let third = cluster.player("ann").await?;
    let paid = third.request_once(Till::PAY, pay(1)).await?;
    assert!(paid.coins == 42 && !numbers.contains(&paid.request), "{paid:?}");
    assert_eq!(third.request_numbered(&early).await?.coins, 1);
    Ok(())
}

/// The reply is lost, and then the connection breaks.
#[tokio::test]
async fn request_once_survives_a_lost_connection() -> testing::Result {
    let (cluster, commits) = start(1).await?;
    let linkd: std::net::SocketAddr = cluster.options("ann").addrs[0].parse()?;
    let proxy = Proxy::start(linkd.port()).map_err(testing::Failure::new)?;
    let options = Options::new(&format!("127.0.0.1:{}", proxy.port), "ann").without_reconnect();
    let ann = cluster.player_with(Options { reconnect: Some(Reconnect::default()), ..options }).await?;
    ann.request_once(Till::PAY, pay(1)).await?;
    proxy.set(Way::Deaf);
    let fault = async {
        eventually("it commits", async || Ok(commits.load(Ordering::SeqCst) == 2)).await?;
        proxy.set(Way::Broken);
        proxy.set(Way::Open);
        testing::Result::<()>::Ok(())
    };
    let (paid, fault) = tokio::join!(ann.request_once(Till::PAY, pay(10)), fault);
    fault?;
    assert_eq!((paid?.coins, commits.load(Ordering::SeqCst)), (11, 2));
    assert_eq!(ann.stats().reconnects, 1);
    Ok(())
}

#[simulated]
async fn request_once_gives_up_with_an_unknown_outcome() -> testing::Result {
    let (cluster, commits) = start(1).await?;
    let ann = cluster
        .player_with(Options { deadline: Duration::from_millis(400), ..cluster.options("ann") })
        .await?;
    ann.request_once(Till::PAY, pay(1)).await?;
    cluster.pause_database();
    assert_eq!(ann.request_once(Till::PAY, pay(10)).await.unwrap_err().retry(), Retry::Unknown);
    cluster.resume_database();
    assert_eq!(
        (ann.request_once(Till::PAY, pay(100)).await?.coins, commits.load(Ordering::SeqCst)),
        (111, 3)
    );
    Ok(())
}

/// The sixteenth later login takes over the slots of the first client's range.
#[simulated]
async fn superseded_client_takes_a_new_range() -> testing::Result {
    let (cluster, _) = start(1).await?;
    let old = cluster.player("ann").await?;
    let before = old.request_once(Till::PAY, pay(1)).await?.request;
    for _ in 0..16 {
        let newer = cluster.player("ann").await?;
        newer.request_once(Till::PAY, pay(1)).await?;
        newer.request_once(Till::PAY, pay(1)).await?;
    }
    let paid = old.request_once(Till::PAY, pay(1)).await?;
    assert!(paid.coins == 34 && paid.request > before + 1, "{paid:?}");
    Ok(())
}

#[simulated]
async fn numbering_rejects_a_wrong_handler_or_account() -> testing::Result {
    let (cluster, commits) = start(1).await?;
    let (ann, bob) = (cluster.player("ann").await?, cluster.player("bob").await?);
    let error = ann.request_once(Till::PLAIN, pay(1)).await.unwrap_err();
    assert!(matches!(&error, client::Error::BadOptions(why) if why.contains("Till.plain")), "{error}");
    let error = bob.request_numbered(&ann.number(Till::PAY, &pay(1)).await?).await.unwrap_err();
    assert!(error.to_string().contains("numbered for the account \"ann\""), "{error}");
    assert_eq!(commits.load(Ordering::SeqCst), 0);
    Ok(())
}

#[simulated]
async fn hooks_of_each_provider_use_shared_records() -> testing::Result {
    let (mut cluster, _) = start(2).await?;
    assert_eq!(cluster.record::<Total>("started").await?, Some(Total { coins: 2 }));
    cluster.stop_provider(1).await?;
    assert_eq!(cluster.record::<Total>("stopped").await?, Some(Total { coins: 1 }));
    Ok(())
}

#[simulated]
async fn service_errors_reach_another_provider() -> testing::Result {
    let (cluster, _) = start(2).await?;
    let nodes = cluster.provider(0)?.nodes();
    eventually("both offer the service", async || Ok(nodes.query("till").len() == 2)).await?;
    let target = format!("{}:till", nodes.list()[0].node);
    let check = async |coins: u64| nodes.call::<_, u64>(&target, "check", &coins, testing::PATIENCE).await;
    assert!(check(0).await.unwrap_err().is(Refusal::NoCoins));
    let jammed = check(1).await.unwrap_err();
    assert!(matches!(&jammed, Error::Framework { text, .. } if text == "jammed"), "{jammed}");
    assert_eq!(check(3).await?, 2);
    Ok(())
}
