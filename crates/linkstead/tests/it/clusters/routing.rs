//! The provider that runs a request: by role, and after its linkd is lost.

use std::collections::BTreeSet;
use std::time::Duration;

use linkstead::identifiers::Role;
use linkstead::testing::{self, Cluster, StorageFault, eventually, simulated};
use linkstead::transactions::{Record, Table};
use linkstead::{Cx, Result, Tx, code, module};
use tokio::sync::Notify;

static EQUIPPING: Notify = Notify::const_new();
static CONTINUE: Notify = Notify::const_new();

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "gear", id = 1, key = u32)]
struct Gear {}

struct Hall(Table<u32, Gear>);

#[module(id = 1)]
impl Hall {
    #[handler]
    async fn play(&self, tx: &mut Tx, role: u64) -> Result<()> {
        tx.set_role(Some(Role(role)));
        Ok(())
    }

    #[handler]
    async fn equip(&self, tx: &mut Tx, item: u32) -> Result<()> {
        self.0.put(tx, &item, Gear {})?;
        EQUIPPING.notify_one();
        CONTINUE.notified().await;
        // A retry must not wait again.
        CONTINUE.notify_one();
        Ok(())
    }

    #[handler]
    async fn forge(&self, tx: &mut Tx, item: u32) -> Result<()> {
        self.0.put(tx, &item, Gear {})?;
        // Sleep: virtual time, in which a slow service responds.
        tokio::time::sleep(Duration::from_secs(20)).await;
        Ok(())
    }

    #[handler]
    async fn drop_gear(&self, tx: &mut Tx, item: u32) -> Result<bool> {
        Ok(self.0.remove(tx, &item)?)
    }
}

struct Heroes;

#[module(id = 2, choice = "hash_role")]
impl Heroes {
    #[handler]
    async fn locate(&self, cx: &Cx, _request: ()) -> Result<u32> {
        Ok(cx.server_id().0)
    }
}

fn provider() -> linkstead::Builder {
    linkstead::provider("heroes").module(|_| Ok(Heroes)).module(|setup| Ok(Hall(setup.table()?)))
}

/// Returns the provider of each of 16 roles, as this account plays them.
async fn providers_of_roles(cluster: &Cluster, account: &str) -> testing::Result<Vec<u32>> {
    let player = cluster.player(account).await?;
    let mut providers = Vec::new();
    for role in 0..16 {
        player.request(Hall::PLAY, role).await?;
        providers.push(player.request(Heroes::LOCATE, ()).await?);
    }
    Ok(providers)
}

#[simulated]
async fn hash_role_with_sessions_is_opt_in() -> testing::Result {
    let builder = || Cluster::builder(|| provider().sessions(|_| Ok(()))).providers(2);
    let bound_at_login = providers_of_roles(&builder().start().await?, "ann").await?;
    assert_eq!(BTreeSet::from_iter(bound_at_login).len(), 1);

    let cluster = builder().set("provider.sessions.route_by_role", true).start().await?;
    let by_role = providers_of_roles(&cluster, "ann").await?;
    assert_eq!(providers_of_roles(&cluster, "bob").await?, by_role);
    assert_eq!(BTreeSet::from_iter(by_role).len(), 2);
    let without_role = cluster.player("cid").await?.request(Heroes::LOCATE, ()).await;
    assert_eq!(without_role.unwrap_err().code(), Some(&code::NO_ROLE));
    Ok(())
}

/// The provider has its storage again when the handler returns, but the session's next request has run elsewhere.
#[simulated]
async fn transaction_does_not_commit_after_its_session_left() -> testing::Result {
    let cluster = Cluster::builder(provider).providers(2).start().await?;
    cluster.put_record(7_u32, Gear {}).await?;
    let ann = cluster.player("ann").await?;
    assert!(ann.request(Hall::DROP_GEAR, 7).await?);
    let sick = format!("game-{}", cluster.provider_of(&ann).unwrap() + 1);
    // Sleep: virtual time, until the removal is written.
    tokio::time::sleep(Duration::from_secs(2)).await;

    cluster.simulation()?.set_storage_fault(&sick, Some(StorageFault::Failing))?;
    let next = async {
        // Sleep: virtual time, until the gateway moves sessions.
        tokio::time::sleep(Duration::from_secs(4)).await;
        ann.request(Hall::DROP_GEAR, 8).await
    };
    let (forged, next) = tokio::join!(ann.request_within(Hall::FORGE, 7, Duration::from_secs(30)), next);
    assert_eq!(forged.unwrap_err().code(), Some(&code::PROVIDER_BROKEN));
    next?;

    cluster.simulation()?.set_storage_fault(&sick, None)?;
    // Sleep: virtual time, until the handler has returned.
    tokio::time::sleep(Duration::from_secs(15)).await;
    assert!(cluster.record::<Gear>(7_u32).await?.is_none());
    Ok(())
}

/// The client has its error, and its next request may already have run.
#[simulated]
async fn transaction_does_not_commit_after_its_link_closed() -> testing::Result {
    let cluster = Cluster::start(provider).await?;
    let ann = cluster.player("ann").await?;
    let lose_linkd = async {
        EQUIPPING.notified().await;
        cluster.stop_linkd_of(&ann).await
    };
    let (equipped, stopped) = tokio::join!(ann.request(Hall::EQUIP, 7), lose_linkd);
    stopped?;
    assert!(equipped.is_err());
    let running = cluster.provider(0)?;
    eventually("the link is closed", async || Ok(running.status()["links"][0].is_null())).await?;
    CONTINUE.notify_one();
    eventually("the session has ended", async || Ok(running.status()["online"] == 0)).await?;
    assert_eq!(cluster.record::<Gear>(7u32).await?, None);
    Ok(())
}

struct Door;

#[module(id = 9)]
impl Door {
    #[handler]
    async fn enter(&self, cx: &Cx, role: u64) -> Result<bool> {
        cx.change_role(Some(Role(role))).await?;
        Ok(cx.role() == Some(Role(role)))
    }
}

#[simulated]
async fn change_role_works_without_sessions() -> testing::Result {
    let cluster = Cluster::start(|| linkstead::provider("door").module(|_| Ok(Door))).await?;
    assert!(cluster.player("ann").await?.request(Door::ENTER, 7).await?);
    Ok(())
}
