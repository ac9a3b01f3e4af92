//! One provider is sick beside healthy ones, or all lack the database. The example games' seeds cover matches and zones.

use std::collections::BTreeSet;
use std::time::Duration;

use linkstead::testing::{self, Cluster, Player, StorageFault, simulated};
use linkstead::transactions::{Record, Table};
use linkstead::{Cx, Result, Tx, code, module};

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "flag", id = 1, key = u32, durability = "sync")]
struct Flag {}

struct Flags(Table<u32, Flag>, FlagsCalls);

#[module(id = 1, choice = "hash_account")]
impl Flags {
    #[handler]
    async fn raise(&self, tx: &mut Tx, key: u32) -> Result<()> {
        Ok(self.0.put(tx, &key, Flag {})?)
    }

    #[handler]
    async fn raise_grouped(&self, tx: &mut Tx, key: u32) -> Result<()> {
        Ok(tx.grouped(|tx| self.0.put(tx, &key, Flag {}))?)
    }

    #[handler]
    async fn raise_new(&self, tx: &mut Tx, key: u32) -> Result<()> {
        if self.0.contains(tx, &key)? {
            return Err(linkstead::Error::framework(&code::DUPLICATE_VALUE, "the flag is raised"));
        }
        Ok(self.0.put(tx, &key, Flag {})?)
    }

    #[handler]
    async fn lower(&self, tx: &mut Tx, key: u32) -> Result<bool> {
        Ok(self.0.remove(tx, &key)?)
    }

    #[handler]
    async fn fail(&self, _tx: &mut Tx, _request: ()) -> Result<()> {
        panic!("as the test wants it")
    }

    #[handler]
    async fn locate(&self, cx: &Cx, _request: ()) -> Result<u32> {
        Ok(cx.server_id().0)
    }

    #[handler]
    async fn locate_owner(&self, cx: &Cx, key: u32) -> Result<u32> {
        self.1.owner(cx, key).await
    }

    #[redirect_hash(groups = 128)]
    async fn owner(&self, cx: &Cx, _key: u32) -> Result<u32> {
        Ok(cx.server_id().0)
    }
}

async fn start(providers: usize) -> testing::Result<Cluster> {
    let game =
        || linkstead::provider("flags").module(|setup| Ok(Flags(setup.table()?, setup.redirect::<Flags>())));
    Cluster::builder(game).providers(providers).start().await
}

async fn pass(seconds: u64) {
    // Sleep: virtual time.
    tokio::time::sleep(Duration::from_secs(seconds)).await;
}

async fn players(cluster: &Cluster) -> testing::Result<Vec<Player>> {
    let mut players = Vec::new();
    for number in 0..12 {
        players.push(cluster.player(&format!("player{number}")).await?);
    }
    Ok(players)
}

async fn providers_of(players: &[Player]) -> testing::Result<Vec<u32>> {
    let mut providers = Vec::new();
    for player in players {
        providers.push(player.request(Flags::LOCATE, ()).await?);
    }
    Ok(providers)
}

/// Returns the number of providers that get new sessions.
async fn serving(cluster: &Cluster) -> testing::Result<usize> {
    Ok(BTreeSet::from_iter(providers_of(&players(cluster).await?).await?).len())
}

#[simulated]
async fn codes_tell_outages_from_bugs() -> testing::Result {
    let cluster = start(1).await?;
    let ann = cluster.player("ann").await?;
    ann.request(Flags::RAISE, 1).await?;
    assert_eq!(ann.request(Flags::FAIL, ()).await.unwrap_err().code(), Some(&code::EXCEPTION));

    cluster.pause_database();
    assert_eq!(ann.request(Flags::RAISE, 2).await.unwrap_err().code(), Some(&code::BUSY));
    assert_eq!(ann.request(Flags::RAISE, 1).await.unwrap_err().code(), Some(&code::PROVIDER_BROKEN));

    cluster.resume_database();
    assert!(cluster.record::<Flag>(2_u32).await?.is_none());
    Ok(())
}

#[simulated]
async fn refusal_waits_for_the_commit_that_causes_it() -> testing::Result {
    let cluster = start(1).await?;
    let ann = cluster.player("ann").await?;
    let bob = cluster.player("bob").await?;
    for player in [&ann, &bob] {
        player.request(Flags::LOWER, 1).await?;
    }

    cluster.pause_database();
    let (first, repeated) = tokio::join!(ann.request(Flags::RAISE_NEW, 1), bob.request(Flags::RAISE_NEW, 1));
    assert_eq!(first.unwrap_err().code(), Some(&code::PROVIDER_BROKEN));
    assert_eq!(repeated.unwrap_err().code(), Some(&code::PROVIDER_BROKEN));
    Ok(())
}

#[simulated]
async fn provider_without_storage_takes_no_records() -> testing::Result {
    let cluster = start(2).await?;
    cluster.simulation()?.set_storage_fault("game-1", Some(StorageFault::Stalled))?;
    pass(10).await;

    let read = tokio::time::timeout(Duration::from_millis(1), cluster.record::<Flag>(1_u32)).await?;
    assert!(read.unwrap_err().to_string().contains("leaves them to the others"));
    Ok(())
}

/// The sick provider has the records 1 and 2, and an acknowledged commit of the second.
#[simulated]
async fn only_the_unwritten_record_stays_locked() -> testing::Result {
    let cluster = start(2).await?;
    let ann = cluster.player("ann").await?;
    ann.request(Flags::RAISE, 1).await?;
    ann.request(Flags::LOWER, 2).await?;
    let sick = format!("game-{}", cluster.provider_of(&ann).unwrap() + 1);
    cluster.simulation()?.set_storage_fault(&sick, Some(StorageFault::Stalled))?;
    ann.request(Flags::RAISE_GROUPED, 2).await?;
    pass(15).await;

    for key in [1, 3] {
        ann.request_within(Flags::RAISE, key, Duration::from_secs(1)).await?;
    }
    let locked = ann.request_within(Flags::RAISE, 2, Duration::from_secs(6)).await;
    assert_eq!(locked.unwrap_err().code(), Some(&code::BUSY));

    cluster.simulation()?.set_storage_fault(&sick, None)?;
    assert!(cluster.record::<Flag>(2_u32).await?.is_some());
    Ok(())
}

#[simulated]
async fn waiting_calls_leave_an_owner_without_the_global_cache() -> testing::Result {
    let cluster = start(2).await?;
    let players = players(&cluster).await?;
    // A player's first request reads its ban.
    providers_of(&players).await?;
    cluster.simulation()?.partition("game-1", "global-cache-1")?;

    let calls = players.iter().zip(0..).map(|(player, key)| player.request(Flags::LOCATE_OWNER, key));
    for owner in futures_util::future::join_all(calls).await {
        owner?;
    }
    Ok(())
}

#[simulated]
async fn one_of_two_providers_without_a_mesh_serves() -> testing::Result {
    let cluster = start(2).await?;
    cluster.simulation()?.partition("game-1", "game-2")?;
    pass(10).await;
    assert_eq!(serving(&cluster).await?, 1);

    cluster.simulation()?.heal("game-1", "game-2")?;
    pass(10).await;
    assert_eq!(serving(&cluster).await?, 2);
    Ok(())
}

#[simulated]
async fn provider_gives_way_only_if_it_alone_lacks_the_service_manager() -> testing::Result {
    let cluster = start(3).await?;
    let players = players(&cluster).await?;
    let before = providers_of(&players).await?;
    cluster.kill_service("service-manager-1").await?;
    pass(30).await;
    cluster.restart_service("service-manager-1").await?;
    pass(30).await;
    assert_eq!(providers_of(&players).await?, before);

    cluster.simulation()?.partition("game-2", "service-manager-1")?;
    pass(30).await;
    assert_eq!(BTreeSet::from_iter(providers_of(&players).await?).len(), 2);
    Ok(())
}

#[simulated]
async fn flapping_provider_gets_no_players_for_a_minute() -> testing::Result {
    let cluster = start(2).await?;
    for serving_afterwards in [2, 2, 1] {
        cluster.simulation()?.set_storage_fault("game-1", Some(StorageFault::Stalled))?;
        pass(8).await;
        cluster.simulation()?.set_storage_fault("game-1", None)?;
        pass(5).await;
        assert_eq!(serving(&cluster).await?, serving_afterwards);
    }

    pass(60).await;
    assert_eq!(serving(&cluster).await?, 2);
    Ok(())
}

#[simulated]
async fn repeated_outages_of_the_database_move_no_session() -> testing::Result {
    let cluster = start(3).await?;
    let players = players(&cluster).await?;
    let before = providers_of(&players).await?;
    for _ in 0..4 {
        cluster.pause_database();
        pass(10).await;
        assert_eq!(providers_of(&players).await?, before);
        cluster.resume_database();
        pass(5).await;
        assert_eq!(providers_of(&players).await?, before);
    }
    Ok(())
}
