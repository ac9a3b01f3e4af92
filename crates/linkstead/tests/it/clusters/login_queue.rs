//! The login queue, set in a game's configuration, with a client that does not request queue notices.

use std::time::Duration;

use linkstead::code;
use linkstead::testing::{self, Cluster, simulated};
use tokio::time::Instant;

use crate::clusters::guild;

#[simulated]
async fn logins_beyond_the_burst_are_paced() -> testing::Result {
    let builder = Cluster::builder(guild::provider).set("linkd.login_queue.logins_burst", 1);
    let cluster = builder.set("linkd.login_queue.logins_per_second", 4).start().await?;
    let began = Instant::now();
    tokio::try_join!(cluster.player("ann"), cluster.player("bob"), cluster.player("cy"))?;
    assert!(began.elapsed() >= Duration::from_millis(500), "{:?}", began.elapsed());
    cluster.stop().await
}

#[simulated]
async fn full_queue_refuses_the_login() -> testing::Result {
    let builder = Cluster::builder(guild::provider).set("linkd.login_queue.logins_burst", 1);
    let builder = builder.set("linkd.login_queue.logins_per_second", 1);
    let cluster = builder.set("linkd.login_queue.waiting_max", 0).start().await?;
    let (ann, bob) = tokio::join!(cluster.player("ann"), cluster.player("bob"));
    let refusal = ann.err().or(bob.err()).unwrap().to_string();
    assert!(refusal.contains(code::LOGIN_QUEUE_FULL.name), "{refusal}");
    cluster.stop().await
}
