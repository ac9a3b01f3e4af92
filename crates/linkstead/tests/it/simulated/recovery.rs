//! Recovery times in virtual time. The CLI's process tests check the outcomes of the same faults.

use std::time::Duration;

use linkstead::client::{Options, Reconnect};
use linkstead::testing::{self, Cluster, simulated};
use servers::Poll;
use tokio::time::{Instant, sleep, timeout};

use super::{SECOND, casino, gets_reply, one_on_each, served};

/// Time limit for players to be served after a node is lost or starts.
const RECOVERY_MAX: Duration = Duration::from_secs(5);

#[simulated]
async fn players_are_served_soon_after_a_linkd_dies_or_returns() -> testing::Result {
    let cluster = Cluster::builder(casino).linkds(2).start().await?;
    let options = Options { reconnect: Some(Reconnect::default()), ..cluster.options("ann") };
    let ann = cluster.player_with(options.clone()).await?;
    gets_reply(&ann).await;
    let addr = ann.addr().unwrap();
    let linkd = if addr == options.addrs[0] { "linkd-1" } else { "linkd-2" };

    cluster.kill_service(linkd).await?;
    timeout(RECOVERY_MAX, gets_reply(&ann)).await?;
    assert_ne!(ann.addr().unwrap(), addr);

    let began = Instant::now();
    cluster.restart_service(linkd).await?;
    let connect = || cluster.player_with(Options::new(&addr, "bob").without_reconnect());
    let bob = Poll::every_ms(50).until("the player is admitted", connect).await;
    gets_reply(&bob).await;
    gets_reply(&ann).await;
    assert!(began.elapsed() < RECOVERY_MAX, "{:?}", began.elapsed());
    Ok(())
}

#[simulated]
async fn players_are_served_soon_after_a_provider_dies_or_returns() -> testing::Result {
    let mut cluster = Cluster::builder(casino).providers(2).start().await?;
    let [first, second] = one_on_each(&cluster).await?;
    let both_get_replies = async || {
        gets_reply(&first).await;
        gets_reply(&second).await;
    };

    cluster.kill_provider(0).await?;
    timeout(RECOVERY_MAX, both_get_replies()).await?;

    let began = Instant::now();
    cluster.restart_provider(0).await?;
    both_get_replies().await;
    assert!(began.elapsed() < RECOVERY_MAX, "{:?}", began.elapsed());
    Ok(())
}

/// The only provider starts first, and finds the linkd once both have reached the new service manager.
///
/// Holds: Z-66.
#[simulated]
async fn players_are_served_soon_after_a_late_service_manager() -> testing::Result {
    let mut cluster = Cluster::start(casino).await?;
    let services = cluster.shared_services();
    cluster.stop_provider(0).await?;
    cluster.kill_service("service-manager-1").await?;

    let late_start = async {
        // Sleep: in virtual time.
        sleep(3 * SECOND).await;
        let began = Instant::now();
        Box::pin(services.start_again("service-manager-1")).await.unwrap();
        began
    };
    let (restarted, began) = tokio::join!(cluster.restart_provider(0), late_start);
    restarted?;

    served(&cluster, "ann").await;
    assert!(began.elapsed() < RECOVERY_MAX, "{:?}", began.elapsed());
    Ok(())
}
