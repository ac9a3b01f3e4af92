//! The simulated test cluster: virtual time, faults and replay.

#![allow(clippy::unwrap_used)]

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use linkstead::prelude::*;
use linkstead::testing::{self, Cluster, Player};
use servers::Poll;

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "pot", id = 1, key = u32, durability = "sync")]
struct Pot {
    #[prost(uint64, tag = "1")]
    coins: u64,
}

struct Casino(Table<u32, Pot>);

#[module(id = 1, choice = "hash_account")]
impl Casino {
    #[handler]
    async fn add(&self, tx: &mut Tx, coins: u64) -> Result<u64> {
        let pot = self.0.get_or_default(tx, &0)?;
        pot.coins += coins;
        Ok(pot.coins)
    }

    #[handler]
    async fn roll(&self, tx: &mut Tx, _request: ()) -> Result<u64> {
        Ok(tx.random().number())
    }

    #[handler]
    async fn time(&self, tx: &mut Tx, _request: ()) -> Result<u64> {
        Ok(tx.now().duration_since(std::time::UNIX_EPOCH).unwrap().as_secs())
    }
}

fn casino() -> Builder {
    linkstead::provider("casino").module(|setup| Ok(Casino(setup.table()?)))
}

/// Returns a player of each of two providers.
async fn one_on_each(cluster: &Cluster) -> testing::Result<[Player; 2]> {
    let mut players = [None, None];
    for number in 0..64 {
        let player = cluster.player(&format!("player-{number}")).await?;
        player.request(Casino::TIME, ()).await?;
        players[cluster.provider_of(&player).unwrap()].get_or_insert(player);
        if players.iter().all(Option::is_some) {
            break;
        }
    }
    Ok(players.map(Option::unwrap))
}

/// Waits until the pot is available to this player, and returns its coins.
async fn coins(player: &Player) -> u64 {
    Poll::every_ms(100).until("the pot is available", || player.request(Casino::ADD, 0)).await
}

#[test]
fn game_time_follows_virtual_time_and_skew() -> testing::Result {
    Cluster::builder(casino).simulated(1).run(async |cluster| {
        let ann = cluster.player("ann").await?;
        let start = ann.request(Casino::TIME, ()).await?;
        // Sleep: in virtual time.
        tokio::time::sleep(Duration::from_secs(5)).await;
        assert_eq!(ann.request(Casino::TIME, ()).await?, start + 5);

        cluster.simulation()?.skew_clock("game-1", -3_600)?;
        assert_eq!(ann.request(Casino::TIME, ()).await?, start + 5 - 3_600);
        Ok(())
    })
}

#[test]
fn records_of_a_killed_provider_return_after_its_lease() -> testing::Result {
    Cluster::builder(casino).providers(2).simulated(2).run(async |mut cluster| {
        let [first, second] = one_on_each(&cluster).await?;
        assert_eq!(first.request(Casino::ADD, 7).await?, 7);

        cluster.kill_provider(0).await?;
        assert_eq!(coins(&second).await, 7);

        cluster.restart_provider(0).await?;
        assert_eq!(cluster.record::<Pot>(0_u32).await?, Some(Pot { coins: 7 }));
        cluster.stop().await
    })
}

#[test]
fn partitioned_holder_keeps_its_record_until_the_heal() -> testing::Result {
    Cluster::builder(casino).providers(2).simulated(3).run(async |cluster| {
        let [first, second] = one_on_each(&cluster).await?;
        let simulation = cluster.simulation()?;
        first.request(Casino::ADD, 1).await?;

        simulation.partition("game-1", "global-cache-1")?;
        let mut adding = std::pin::pin!(second.request(Casino::ADD, 1));
        assert!(tokio::time::timeout(Duration::from_secs(1), &mut adding).await.is_err());
        simulation.heal("game-1", "global-cache-1")?;
        assert_eq!(adding.await?, 2);
        Ok(())
    })
}

#[test]
fn freeze_delays_a_reply_and_a_reset_closes_the_session() -> testing::Result {
    Cluster::builder(casino).simulated(4).run(async |cluster| {
        let ann = cluster.player("ann").await?;
        let simulation = cluster.simulation()?;

        let began = simulation.elapsed();
        simulation.freeze("game-1", Duration::from_secs(2))?;
        ann.request(Casino::ADD, 1).await?;
        assert!(simulation.elapsed() - began >= Duration::from_secs(2));

        simulation.reset_connections("linkd-1")?;
        ann.expect_closed().await.map(drop)
    })
}

/// Returns a random number of a handler, and the digest of a run with contention and a crash.
fn play(seed: u64) -> (u64, u64) {
    let result = Rc::new(Cell::new((0, 0)));
    let played = result.clone();
    let test = async move |mut cluster: Cluster| {
        let [first, second] = one_on_each(&cluster).await?;
        for _ in 0..20 {
            tokio::try_join!(first.request(Casino::ADD, 1), second.request(Casino::ADD, 1))?;
        }
        cluster.restart_provider(0).await?;

        played.set((second.request(Casino::ROLL, ()).await?, cluster.simulation()?.digest()));
        Ok(())
    };

    Cluster::builder(casino).providers(2).simulated(seed).run(test).unwrap();
    result.get()
}

#[test]
fn seed_decides_the_run() {
    let (once, again, other) = (play(5), play(5), play(6));
    assert_eq!(once, again);
    assert!(once.0 != other.0 && once.1 != other.1);
}

#[test]
fn failure_names_the_seed_and_the_machines() {
    let test = async |cluster: Cluster| Ok(cluster.simulation()?.reset_connections("game-9")?);
    assert_eq!(
        Cluster::builder(casino).simulated(8).run(test).unwrap_err().to_string(),
        "seed 8: there is no machine game-9; there are game-1, global-cache-1, linkd-1, players, service-manager-1"
    );
}

#[tokio::test]
async fn simulation_refuses_to_run_inside_a_runtime() {
    let failure = Cluster::builder(casino).simulated(1).run(async |_| Ok(())).unwrap_err();
    assert!(failure.to_string().contains("use #[test]"), "{failure}");
}
