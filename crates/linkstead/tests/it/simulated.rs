//! The simulated test cluster: virtual time, faults and replay.

#![allow(clippy::unwrap_used)]

mod recovery;

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use linkstead::prelude::*;
use linkstead::testing::{self, Cluster, Player, StorageFault, simulated};
use parking_lot::Mutex;
use servers::Poll;
use tokio::time::{sleep, timeout};

const SECOND: Duration = Duration::from_secs(1);

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "pot", id = 1, key = u32, durability = "sync")]
struct Pot {
    #[prost(uint64, tag = "1")]
    coins: u64,
}

/// Has the default durability, so a reply does not wait for the storage.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "sign", id = 2, key = u32, durability = "grouped")]
struct Sign {
    #[prost(string, tag = "1")]
    text: String,
}

/// The numbers of each attempt of `Casino::draw`.
static DRAWN: Mutex<Vec<[u64; 2]>> = Mutex::new(Vec::new());

struct Casino {
    pots: Table<u32, Pot>,
    signs: Table<u32, Sign>,
}

#[module(id = 1, choice = "hash_account")]
impl Casino {
    #[handler]
    async fn add(&self, tx: &mut Tx, coins: u64) -> Result<u64> {
        let pot = self.pots.get_or_default(tx, &0)?;
        pot.coins += coins;
        Ok(pot.coins)
    }

    #[handler]
    async fn roll(&self, tx: &mut Tx, _request: ()) -> Result<u64> {
        Ok(tx.random().number())
    }

    /// Is retried if the pot is not cached.
    #[handler]
    async fn draw(&self, tx: &mut Tx, pot: u32) -> Result<()> {
        DRAWN.lock().push([tx.random().number(), tx.random().number()]);
        self.pots.get(tx, &pot)?;
        Ok(())
    }

    #[handler]
    async fn paint(&self, tx: &mut Tx, text: String) -> Result<()> {
        Ok(self.signs.put(tx, &0, Sign { text })?)
    }

    #[handler]
    async fn time(&self, tx: &mut Tx, _request: ()) -> Result<u64> {
        Ok(tx.now().duration_since(std::time::UNIX_EPOCH).unwrap().as_secs())
    }
}

fn casino() -> Builder {
    linkstead::provider("casino").module(|setup| Ok(Casino { pots: setup.table()?, signs: setup.table()? }))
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
        sleep(Duration::from_secs(5)).await;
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
        assert!(timeout(Duration::from_secs(1), &mut adding).await.is_err());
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

#[simulated]
async fn retried_transaction_draws_the_same_numbers() -> testing::Result {
    let cluster = Cluster::start(casino).await?;
    let ann = cluster.player("ann").await?;

    ann.request(Casino::DRAW, 1).await?;
    let attempts = std::mem::take(&mut *DRAWN.lock());
    let [first, second] = attempts[0];
    assert!(attempts.len() > 1 && attempts.iter().all(|drawn| *drawn == [first, second]), "{attempts:?}");
    assert_ne!(first, second);

    ann.request(Casino::DRAW, 1).await?;
    assert_ne!(DRAWN.lock()[0], [first, second]);
    Ok(())
}

/// Each node starts after the lease of its previous incarnation has expired, so its peers must discover it.
///
/// Holds: H-14, Z-20.
#[simulated]
async fn new_nodes_serve_within_two_seconds() -> testing::Result {
    let mut cluster = Cluster::start(casino).await?;
    let simulation = cluster.simulation()?;

    cluster.stop_provider(0).await?;
    // Sleep: in virtual time.
    sleep(20 * SECOND).await;
    let began = simulation.elapsed();
    cluster.restart_provider(0).await?;
    served(&cluster, "ann").await;
    let took = simulation.elapsed() - began;
    assert!(took < 2 * SECOND, "the new provider serves after {took:?}");

    cluster.kill_service("linkd-1").await?;
    // Sleep: in virtual time.
    sleep(20 * SECOND).await;
    let began = simulation.elapsed();
    cluster.restart_service("linkd-1").await?;
    served(&cluster, "bob").await;
    let took = simulation.elapsed() - began;
    assert!(took < 2 * SECOND, "the new linkd serves after {took:?}");
    Ok(())
}

/// Waits until a new player gets a reply.
async fn served(cluster: &Cluster, account: &str) {
    let player = Poll::every_ms(50).until("the player is admitted", || cluster.player(account)).await;
    gets_reply(&player).await;
}

async fn gets_reply(player: &Player) {
    Poll::every_ms(50).until("a provider responds", || player.request(Casino::TIME, ())).await;
}

#[simulated]
async fn restarted_linkd_serves_at_the_same_address() -> testing::Result {
    let cluster = Cluster::start(casino).await?;
    let options = cluster.options("ann");
    let ann = cluster.player_with(options.clone()).await?;
    ann.request(Casino::ADD, 7).await?;

    cluster.kill_service("linkd-1").await?;
    ann.expect_closed().await?;
    assert!(cluster.player_with(options.clone()).await.is_err());

    cluster.restart_service("linkd-1").await?;
    assert_eq!(coins(&cluster.player_with(options).await?).await, 7);
    Ok(())
}

#[simulated]
async fn records_move_again_after_a_global_cache_restart() -> testing::Result {
    let cluster = Cluster::builder(casino).providers(2).start().await?;
    let [first, second] = one_on_each(&cluster).await?;
    first.request(Casino::ADD, 7).await?;

    cluster.kill_service("global-cache-1").await?;
    assert!(!matches!(timeout(SECOND, second.request(Casino::ADD, 0)).await, Ok(Ok(_))));

    cluster.restart_service("global-cache-1").await?;
    assert_eq!(coins(&second).await, 7);
    Ok(())
}

#[simulated]
async fn service_manager_outage_delays_only_new_nodes() -> testing::Result {
    let mut cluster = Cluster::builder(casino).providers(2).start().await?;
    let [first, _] = one_on_each(&cluster).await?;
    cluster.stop_provider(1).await?;

    cluster.kill_service("service-manager-1").await?;
    assert!(cluster.restart_provider(1).await.is_err());
    assert_eq!(first.request(Casino::ADD, 7).await?, 7);

    cluster.restart_service("service-manager-1").await?;
    cluster.restart_provider(1).await?;
    let [_, second] = one_on_each(&cluster).await?;
    assert_eq!(coins(&second).await, 7);
    Ok(())
}

#[simulated]
async fn provider_is_not_a_service() -> testing::Result {
    let cluster = Cluster::start(casino).await?;
    assert_eq!(
        cluster.kill_service("game-1").await.unwrap_err().to_string(),
        "there is no service game-1; there are linkd-1, global-cache-1, service-manager-1"
    );
    Ok(())
}

/// A write that the stall has held arrives after its provider's crash, and one that has failed never does.
#[simulated]
async fn crash_loses_only_what_never_reaches_the_storage() -> testing::Result {
    for (fault, is_stored, kept) in [
        (StorageFault::Slow(SECOND / 5), true, "second"),
        (StorageFault::LosingReplies, true, "second"),
        (StorageFault::Stalled, false, "second"),
        (StorageFault::Failing, false, "first"),
    ] {
        let mut cluster = Cluster::start(casino).await?;
        let simulation = cluster.simulation()?;
        let ann = cluster.player("ann").await?;
        cluster.put_record(0_u32, Sign { text: "first".to_owned() }).await?;
        // The first request reads the player's ban.
        ann.request(Casino::TIME, ()).await?;

        simulation.set_storage_fault("game-1", Some(fault))?;
        ann.request(Casino::PAINT, "second".to_owned()).await?;
        // Sleep: in virtual time, for the flush. After a whole second, the next commit would wait for it.
        sleep(SECOND * 3 / 4).await;
        assert_eq!(cluster.storage_contains("second")?, is_stored, "{fault:?}");

        // This commit has its reply, and is not sent to the storage.
        cluster.pause_database();
        ann.request(Casino::PAINT, "third".to_owned()).await?;
        cluster.kill_provider(0).await?;
        cluster.resume_database();
        simulation.set_storage_fault("game-1", None)?;
        // Sleep: in virtual time, for the writes in flight.
        sleep(SECOND).await;

        cluster.restart_provider(0).await?;
        assert_eq!(cluster.record::<Sign>(0_u32).await?.unwrap().text, kept, "{fault:?}");
    }
    Ok(())
}

#[simulated]
async fn slow_or_lost_replies_only_delay_durable_commits() -> testing::Result {
    let mut cluster = Cluster::start(casino).await?;
    let simulation = cluster.simulation()?;
    let ann = cluster.player("ann").await?;

    let mut durations = Vec::new();
    for fault in [None, Some(StorageFault::Slow(SECOND / 5)), Some(StorageFault::LosingReplies)] {
        simulation.set_storage_fault("game-1", fault)?;
        let began = simulation.elapsed();
        for _ in 0..20 {
            ann.request(Casino::ADD, 1).await?;
        }
        durations.push(simulation.elapsed() - began);
    }
    assert!(durations[1..].iter().all(|faulty| *faulty > durations[0] * 3 / 2), "{durations:?}");

    cluster.kill_provider(0).await?;
    simulation.set_storage_fault("game-1", None)?;
    cluster.restart_provider(0).await?;
    assert_eq!(cluster.record::<Pot>(0_u32).await?, Some(Pot { coins: 60 }));
    Ok(())
}

#[simulated]
async fn two_clusters_have_their_own_records_and_machines() -> testing::Result {
    let (one, two) = tokio::try_join!(Cluster::start(casino), Cluster::start(casino))?;
    let ann = one.player("ann").await?;
    let bob = two.player("bob").await?;
    assert_eq!(tokio::try_join!(ann.request(Casino::ADD, 1), bob.request(Casino::ADD, 2))?, (1, 2));

    two.kill_service("linkd-1").await?;
    bob.expect_closed().await?;
    drop(two);
    assert_eq!(ann.request(Casino::ADD, 1).await?, 2);
    Ok(())
}

#[simulated]
async fn advance_passes_a_day_without_virtual_time() -> testing::Result {
    const DAY: Duration = Duration::from_secs(86_400);
    let cluster = Cluster::start(casino).await?;
    let ann = cluster.player("ann").await?;
    let pots = cluster.table::<Pot>()?;
    ann.request(Casino::ADD, 7).await?;
    cluster.db()?.run(|tx| pots.remove_later(tx, &0, DAY)).await?;

    let start = ann.request(Casino::TIME, ()).await?;
    let began = cluster.simulation()?.elapsed();
    cluster.advance(DAY).await?;
    assert!(cluster.simulation()?.elapsed() - began < SECOND);
    assert!(ann.request(Casino::TIME, ()).await? >= start + DAY.as_secs());
    assert_eq!(cluster.record::<Pot>(0_u32).await?, None);
    Ok(())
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

    let of_bots = Cluster::builder(casino).simulated(1).run_bots(1, 1).unwrap_err();
    assert!(of_bots.to_string().starts_with("a simulation has its own runtimes"), "{of_bots}");
}

#[test]
fn faults_are_refused_without_bots() {
    let failure = Cluster::builder(casino).simulated(1).faults(&[1]).run(async |_| Ok(())).unwrap_err();
    assert!(failure.to_string().contains("only to `run_bots`"), "{failure}");
}

fn test() -> u64 {
    7
}

#[simulated]
async fn body_can_call_a_function_named_test() {
    assert_eq!(test(), 7);
}

/// The permanent UNKNOWN_MODULE would end every subscription. Seed 1342 of bazaar has found this.
#[simulated]
async fn linkd_that_starts_in_an_outage_replies_no_provider() -> testing::Result {
    let mut cluster = Cluster::start(casino).await?;
    cluster.stop_provider(0).await?;
    cluster.restart_service("linkd-1").await?;
    // Sleep: the linkd receives the empty list of providers, in virtual time.
    sleep(SECOND * 2).await;

    let ann = linkstead::client::Client::connect(cluster.options("ann")).await?;
    let refusal = ann.request(Casino::ADD, 1).await.unwrap_err();
    assert_eq!(refusal.code(), Some(&linkstead::code::NO_PROVIDER), "{refusal}");
    Ok(())
}

#[simulated]
async fn kill_does_not_wait_for_a_dead_linkd() -> testing::Result {
    let mut cluster = Cluster::start(casino).await?;
    cluster.kill_service("linkd-1").await?;
    timeout(SECOND / 10, cluster.kill_provider(0)).await?
}
