//! A session's transactions run while earlier ones wait for the storage, and reply in order.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use linkstead::identifiers::Role;
use linkstead::players::Audience;
use linkstead::requests::Interceptor;
use linkstead::testing::{self, Cluster, Player, eventually, simulated};
use linkstead::transactions::Table;
use linkstead::{Builder, Cx, Error, Result, Tx, code, module};

use crate::clusters::guild::Vault;

/// Requests are numbered in the order in which they are sent.
#[derive(Clone, PartialEq, prost::Message)]
struct Step {
    #[prost(uint64, tag = "1")]
    number: u64,
}

struct Steps {
    vaults: Table<String, Vault>,
    /// The number of the last request whose handler has run.
    latest: Arc<AtomicU64>,
}

#[module(id = 1, choice = "hash_account", pushes(Step))]
impl Steps {
    #[handler]
    async fn save(&self, tx: &mut Tx, step: Step) -> Result<Vault> {
        self.deposit(tx, &step)
    }

    #[handler]
    async fn enter(&self, tx: &mut Tx, step: Step) -> Result<Vault> {
        tx.set_role(Some(Role(7)));
        self.deposit(tx, &step)
    }

    #[handler]
    async fn boast(&self, tx: &mut Tx, step: Step) -> Result<Vault> {
        tx.broadcast(Audience::Everybody, &step);
        self.deposit(tx, &step)
    }

    /// Needs no write of its own.
    #[handler]
    async fn announce(&self, tx: &mut Tx, step: Step) -> Result<()> {
        self.latest.store(step.number, Ordering::SeqCst);
        tx.push(&step);
        Ok(())
    }

    #[handler]
    async fn refuse(&self, _tx: &mut Tx, step: Step) -> Result<()> {
        self.latest.store(step.number, Ordering::SeqCst);
        Err(Error::code(100, "refused"))
    }

    #[handler]
    async fn crash(&self, _tx: &mut Tx, step: Step) -> Result<()> {
        self.latest.store(step.number, Ordering::SeqCst);
        panic!("crashed")
    }

    #[handler]
    async fn plain(&self, cx: &Cx, step: Step) -> Result<()> {
        self.latest.store(step.number, Ordering::SeqCst);
        let _ = cx.push(&step);
        Ok(())
    }

    #[handler(parallel)]
    async fn ping(&self, _cx: &Cx, _request: ()) -> Result<()> {
        Ok(())
    }
}

impl Steps {
    fn deposit(&self, tx: &mut Tx, step: &Step) -> Result<Vault> {
        tx.push(step);
        let vault = self.vaults.get_or_default(tx, &"guild".to_owned())?;
        vault.gold += 1;
        self.latest.store(step.number, Ordering::SeqCst);
        Ok(vault.clone())
    }
}

struct Observer;

impl Interceptor for Observer {}

fn step(number: u64) -> Step {
    Step { number }
}

struct Game {
    cluster: Cluster,
    ann: Player,
    latest: Arc<AtomicU64>,
}

impl Game {
    /// Starts with the vault cached and the storage paused.
    async fn start(configure: fn(Builder) -> Builder) -> testing::Result<Self> {
        let latest = Arc::new(AtomicU64::new(0));
        let shared = latest.clone();
        let cluster = Cluster::builder(move || {
            let latest = shared.clone();
            configure(linkstead::provider("steps"))
                .module(|setup| Ok(Steps { vaults: setup.table()?, latest }))
        })
        .linkds(2)
        .start()
        .await?;
        let ann = cluster.player("ann").await?;
        ann.request(Steps::SAVE, step(0)).await?;
        ann.expect_push::<Step>().await?;
        cluster.pause_database();
        Ok(Self { cluster, ann, latest })
    }

    /// Checks that requests up to `ran` run and that none of the `sent` replies. Then resumes the storage.
    async fn resume_after(&self, ran: u64, sent: usize) {
        eventually("the handlers have run", async || Ok(self.latest.load(Ordering::SeqCst) >= ran))
            .await
            .unwrap();
        // Its reply follows every reply that has been sent.
        self.ann.request(Steps::PING, ()).await.unwrap();
        assert_eq!((self.latest.load(Ordering::SeqCst), self.ann.in_flight()), (ran, sent));
        self.cluster.resume_database();
    }

    async fn expect_steps(&self, numbers: &[u64]) -> testing::Result {
        for number in numbers {
            assert_eq!(self.ann.expect_push::<Step>().await?.number, *number);
        }
        Ok(())
    }
}

#[simulated]
async fn transactions_run_ahead_and_other_requests_wait() -> testing::Result {
    let game = Game::start(|game| game).await?;
    let ann = &game.ann;
    let (first, second, third, plain, fourth, ()) = tokio::join!(
        ann.request(Steps::SAVE, step(1)),
        ann.request(Steps::SAVE, step(2)),
        ann.request(Steps::SAVE, step(3)),
        ann.request(Steps::PLAIN, step(4)),
        ann.request(Steps::SAVE, step(5)),
        game.resume_after(3, 5),
    );
    plain?;
    assert_eq!([first?.gold, second?.gold, third?.gold, fourth?.gold], [2, 3, 4, 5]);
    game.expect_steps(&[1, 2, 3, 4, 5]).await
}

#[simulated]
async fn transaction_without_a_write_replies_in_order() -> testing::Result {
    for (protocol, pushes) in [(Steps::ANNOUNCE, &[1, 2][..]), (Steps::REFUSE, &[1]), (Steps::CRASH, &[1])] {
        let game = Game::start(|game| game).await?;
        let (saved, later, ()) = tokio::join!(
            game.ann.request(Steps::SAVE, step(1)),
            game.ann.request(protocol, step(2)),
            game.resume_after(2, 2),
        );
        assert_eq!((saved?.gold, later.is_ok()), (2, pushes.len() == 2));
        game.expect_steps(pushes).await?;
    }
    Ok(())
}

#[simulated]
async fn next_transaction_waits_for_a_role_change() -> testing::Result {
    let game = Game::start(|game| game).await?;
    let (entered, saved, ()) = tokio::join!(
        game.ann.request(Steps::ENTER, step(1)),
        game.ann.request(Steps::SAVE, step(2)),
        game.resume_after(1, 2),
    );
    assert_eq!([entered?.gold, saved?.gold], [2, 3]);
    game.expect_steps(&[1, 2]).await
}

#[simulated]
async fn interceptors_see_one_request_at_a_time() -> testing::Result {
    let game = Game::start(|game| game.interceptor(|_| Ok(Observer))).await?;
    let (first, second, ()) = tokio::join!(
        game.ann.request(Steps::SAVE, step(1)),
        game.ann.request(Steps::SAVE, step(2)),
        game.resume_after(1, 2),
    );
    assert_eq!([first?.gold, second?.gold], [2, 3]);
    Ok(())
}

#[simulated]
async fn another_modules_interceptor_keeps_pipelining() -> testing::Result {
    struct Other;
    #[module(id = 2)]
    impl Other {}

    assert!(Game::start(|game| game.interceptor_for(&[2], |_| Ok(Observer))).await.is_err());
    let game = Game::start(|game| game.module(|_| Ok(Other)).interceptor_for(&[2], |_| Ok(Observer))).await?;
    let (first, second, ()) = tokio::join!(
        game.ann.request(Steps::SAVE, step(1)),
        game.ann.request(Steps::SAVE, step(2)),
        game.resume_after(2, 2),
    );
    assert_eq!([first?.gold, second?.gold], [2, 3]);
    Ok(())
}

/// The queue passes from the I/O worker to the pool, and starts on the I/O worker again.
#[tokio::test]
async fn encoded_and_resumed_replies_keep_their_order() -> testing::Result {
    let game = Game::start(|game| game).await?;
    let (first, entered, last, ()) = tokio::join!(
        game.ann.request(Steps::SAVE, step(1)),
        game.ann.request(Steps::ENTER, step(2)),
        game.ann.request(Steps::SAVE, step(3)),
        game.resume_after(2, 3),
    );
    assert_eq!([first?.gold, entered?.gold, last?.gold], [2, 3, 4]);
    game.expect_steps(&[1, 2, 3]).await
}

#[simulated]
async fn unwritten_commit_times_out_without_its_pushes() -> testing::Result {
    let game = Game::start(|game| game).await?;
    let error = game.ann.request(Steps::SAVE, step(1)).await.unwrap_err();
    assert_eq!(error.code(), Some(&code::PROVIDER_BROKEN));
    game.cluster.resume_database();
    assert_eq!(game.ann.request(Steps::SAVE, step(2)).await?.gold, 3);
    game.expect_steps(&[2]).await
}

#[simulated]
async fn commit_sends_its_pushes_after_its_linkd_is_gone() -> testing::Result {
    let Game { cluster, ann, latest } = Game::start(|game| game).await?;
    let mut options = cluster.options("bob");
    options.addrs.retain(|addr| Some(addr) != ann.addr().as_ref());
    let bob = cluster.player_with(options).await?;
    let stop_linkd = async {
        eventually("the handler has run", async || Ok(latest.load(Ordering::SeqCst) == 1)).await?;
        cluster.stop_linkd_of(&ann).await
    };
    let (reply, stopped) = tokio::join!(ann.request(Steps::BOAST, step(1)), stop_linkd);
    stopped?;
    assert!(reply.is_err());
    bob.expect_no_push::<Step>().await?;
    cluster.resume_database();
    assert_eq!(bob.expect_push::<Step>().await?.number, 1);
    Ok(())
}
