//! The steps of real-time play, which a simulation counts exactly: tasks per input, commits, and idle storage calls.

use std::time::Duration;

use linkstead::arena::{
    Arena, Context, Hooks, Match, MatchRequest, Refusal, Rejection, Seat, View, match_defaults,
};
use linkstead::client::arena::MatchClient;
use linkstead::requests::{Interceptor, Protocol};
use linkstead::testing::{self, Cluster, ClusterBuilder, Player, StorageFault, eventually, simulated};
use linkstead::{Builder, Cx, Error, Result, Tx, module};
use prost::Message;

/// Each input is a number of steps.
#[derive(Clone, PartialEq, Message)]
struct Walk {
    #[prost(uint64, tag = "1")]
    steps: u64,
}

#[match_defaults]
impl Match for Walk {
    const MODULE: i32 = 2;
    const NAME: &'static str = "Walk";
    const BUILD: &'static str = "1";

    type Input = u64;
    type Reply = u64;
    type Entity = u64;

    fn init(_: &mut Context<Self>, (): (), _: &[Seat]) -> Result<Self, String> {
        Ok(Self::default())
    }

    fn apply(&mut self, _: &mut Context<Self>, _: u32, steps: u64) -> Result<u64, Rejection> {
        self.steps += steps;
        Ok(self.steps)
    }

    fn tick(&mut self, _: &mut Context<Self>) {}

    fn view(&self, view: &mut View<u64>) {
        view.add(1, &self.steps);
    }
}

struct Lobby(Arena<Walk>);

#[module(id = 1, movable, errors(Refusal))]
impl Lobby {
    #[handler]
    async fn start(&self, tx: &mut Tx, id: String) -> Result<u64> {
        let request = MatchRequest::new(id, &()).player(tx.account());
        Ok(self.0.allocate(tx, &request)?.id)
    }
}

fn game() -> Builder {
    linkstead::provider("walk")
        .module(|setup| Ok(Lobby(setup.arena()?)))
        .matches::<Walk>(|_| Ok(Hooks::new()))
}

fn bounded_loss() -> ClusterBuilder {
    Cluster::builder(game).set("provider.matches.types.Walk.commit", "every_n")
}

async fn walker(cluster: &Cluster, account: &str) -> testing::Result<(Player, MatchClient)> {
    let player = cluster.player(account).await?;
    player.request(Lobby::START, account.to_owned()).await?;
    let seat = MatchClient::join_current(&player, Walk::MODULE).await?;
    Ok((player, seat))
}

async fn wait(seconds: u64) {
    // Sleep: virtual time.
    tokio::time::sleep(Duration::from_secs(seconds)).await;
}

/// Returns the writes of a second with ten matches.
async fn writes_per_second(builder: ClusterBuilder) -> testing::Result<u64> {
    let cluster = builder.exclusive_storage().start().await?;
    let mut walkers = Vec::new();
    for number in 0..10 {
        walkers.push(walker(&cluster, &format!("p{number}")).await?);
    }
    wait(6).await;

    let [_, before] = cluster.storage_calls();
    wait(10).await;
    Ok((cluster.storage_calls()[1] - before + 5) / 10)
}

#[simulated(seed = 1)]
async fn host_commits_once_per_tick() -> testing::Result {
    assert_eq!(writes_per_second(Cluster::builder(game)).await?, 20);
    Ok(())
}

#[simulated(seed = 1)]
async fn host_with_bounded_loss_commits_every_third_tick() -> testing::Result {
    assert_eq!(writes_per_second(bounded_loss()).await?, 7);
    Ok(())
}

#[simulated]
async fn input_takes_no_task_of_the_request_pool() -> testing::Result {
    let cluster = Cluster::start(game).await?;
    let (_ann, seat) = walker(&cluster, "ann").await?;
    let inline = || cluster.provider(0).unwrap().status()["counts"]["inline"].as_u64().unwrap();
    let pooled = || cluster.provider(0).unwrap().status()["counts"]["pooled"].as_u64().unwrap();

    let before = (inline(), pooled());
    for steps in 1..=50 {
        assert_eq!(seat.input::<u64>(&1u64).await?.outcome, Ok(steps));
    }
    assert!(inline() >= before.0 + 50);
    assert_eq!(pooled(), before.1);
    Ok(())
}

#[simulated]
async fn interceptor_can_refuse_an_input() -> testing::Result {
    struct NoInputs;

    impl Interceptor for NoInputs {
        async fn before(&self, _: &Cx, protocol: &Protocol) -> Result<()> {
            if protocol.name == "Match.input" { Err(Error::code(100, "refused")) } else { Ok(()) }
        }
    }

    let cluster = Cluster::start(|| game().interceptor(|_| Ok(NoInputs))).await?;
    let (_ann, seat) = walker(&cluster, "ann").await?;
    let replied = tokio::time::timeout(Duration::from_secs(2), seat.input::<u64>(&1u64)).await;
    assert!(!matches!(&replied, Ok(Ok(reply)) if reply.outcome.is_ok()), "{replied:?}");
    assert_eq!(seat.state().unwrap().entity::<u64>(1).unwrap()?, 0);
    Ok(())
}

/// The player sees the step before the crash, sees it undone, and gets its reply from the next host.
#[simulated]
async fn crash_undoes_a_shown_input_which_then_counts_once() -> testing::Result {
    let builder = bounded_loss().set("provider.matches.types.Walk.commit_every", 200);
    let mut cluster = builder.providers(2).start().await?;
    let (_ann, seat) = walker(&cluster, "ann").await?;
    let host = cluster.match_host(seat.match_id()).await?;

    cluster.simulation()?.set_storage_fault(&format!("game-{}", host + 1), Some(StorageFault::Stalled))?;
    let reply = seat.input::<u64>(&1u64);
    let shown = || seat.state().filter(|state| state.entity::<u64>(1).is_some_and(|it| it == Ok(1)));
    eventually("the step is shown", async || Ok(shown().is_some_and(|state| state.predicted))).await?;
    cluster.kill_provider(host).await?;

    let applied = reply.await?;
    assert_eq!((applied.outcome, applied.predicted, applied.epoch), (Ok(1), false, Some(2)));
    cluster.check_replay(seat.match_id()).await
}
