//! Changes of networks, and the slow links and stalls that a client must not take for one. The ordinary keep-alive
//! takes longer than a scenario waits, so only a probe finds a silent connection in time.

use std::time::Duration;

use anyhow::{Result, ensure};
use tokio::time::sleep;
use wire::auth::AUTH;

use super::requests::pending;
use crate::Sdk;
use crate::game::Probe;
use crate::messages::Note;
use crate::setup::{Login, Setup};

/// Longer than a whole probe.
const DELAY: Duration = Duration::from_secs(3);

async fn expect_new_connection(mut setup: Setup) -> Result<()> {
    setup.driver.event("connected").await?;
    setup.round_trip().await?;
    setup.finish().await
}

async fn expect_same_connection(mut setup: Setup) -> Result<()> {
    setup
        .proxy
        .wait_for("the end of the test connections", |it| (it.open_connections == 1).then_some(()))
        .await?;
    setup.round_trip().await?;
    let logins = setup.proxy.state().from_client.iter().filter(|it| it.type_id == AUTH).count();
    ensure!(logins == 1, "the client logged in {logins} times");
    setup.finish().await
}

async fn wait_for_test_connection(setup: &Setup) -> Result<()> {
    setup.proxy.wait_for("a test connection", |it| (it.open_connections > 1).then_some(())).await
}

/// The new network is not up yet, so the first test connection is silent too.
pub async fn silent_request(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    setup.proxy.state().is_offline = true;
    setup.proxy.silence();
    let id = setup.driver.request("who", &Note::default())?;
    wait_for_test_connection(&setup).await?;
    setup.proxy.silence();
    setup.proxy.state().is_offline = false;
    setup.driver.expect_error(&id, "lost - 0").await?;
    expect_new_connection(setup).await
}

/// Data arrives after the request, so only its timeout starts a probe.
pub async fn timeout_after_a_push(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    setup.proxy.state().withheld = Some(Probe::NOTIFY.type_id);
    let id = setup.driver.request_within("notify", &Note::default(), 2 * DELAY)?;
    setup.driver.expect_push(&Note::default()).await?;
    setup.proxy.silence();
    setup.driver.outcome(&id).await?;
    expect_new_connection(setup).await
}

pub async fn reported_change(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    setup.proxy.silence();
    setup.driver.send("probe")?;
    expect_new_connection(setup).await
}

/// The client resumes, so it must not log out.
pub async fn forced_reconnect(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    let (id, _) = pending(&mut setup).await?;
    setup.driver.send("reconnect")?;
    setup.driver.expect_error(&id, "lost - 0").await?;
    setup.driver.event("connected").await?;
    let login = setup.proxy.state().from_server.iter().rfind(|it| it.type_id == AUTH).cloned();
    let login = login.and_then(|it| wire::session::decode_result(&it.body));
    ensure!(login.is_some_and(|it| it.resumed), "the session was not resumed");
    setup.round_trip().await?;
    setup.finish().await
}

/// Nothing arrives for several seconds, on any connection.
pub async fn congested(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    setup.proxy.state().is_congested = true;
    let id = setup.driver.request("who", &Note::default())?;
    wait_for_test_connection(&setup).await?;
    // Sleep: the length of the congestion.
    sleep(DELAY).await;
    setup.proxy.state().is_congested = false;
    setup.driver.reply(&id).await?;
    expect_same_connection(setup).await
}

/// One frame takes longer than a probe, while a new connection would be quick.
pub async fn slow_reply(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    setup.proxy.state().is_fragmenting = true;
    let note = Note::new(&"x".repeat(1800), 0);
    setup.driver.call("sleep", &note, &note).await?;
    expect_same_connection(setup).await
}

/// The client's process stops during a probe, and the reply arrives meanwhile.
pub async fn stalled_process(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    setup.proxy.state().is_congested = true;
    let id = setup.driver.request("who", &Note::default())?;
    wait_for_test_connection(&setup).await?;
    setup.driver.signal("STOP")?;
    setup.proxy.state().is_congested = false;
    // Sleep: the length of the stall.
    sleep(DELAY).await;
    setup.driver.signal("CONT")?;
    setup.driver.reply(&id).await?;
    expect_same_connection(setup).await
}
