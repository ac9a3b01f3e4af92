//! The default limits that a player notices, which are the same in every SDK. docs/reference/clients.md lists them.

use std::time::Duration;

use anyhow::{Result, ensure};
use tokio::time::sleep;

use super::matches::{add, end, input};
use super::turns::{INPUT, JOIN, join, start};
use crate::Sdk;
use crate::game::Probe;
use crate::messages::{Amount, Note};
use crate::proxy::State;
use crate::setup::{Login, Setup};

const IN_FLIGHT_MAX: usize = 64;
/// A delay within the 10 s of a login and of an input's reply.
const DELAY: Duration = Duration::from_secs(6);
/// An outage within the 2 minutes that a match survives. A scenario's patience covers the rest.
const OUTAGE: Duration = Duration::from_secs(105);
/// More attempts than a first login makes.
const ATTEMPTS: usize = 22;

pub async fn requests_in_flight(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    setup.proxy.state().lost = Some(Probe::WHO.type_id);
    let sent = (0..IN_FLIGHT_MAX).map(|_| setup.driver.request("who", &Note::default()));
    let sent = sent.collect::<Result<Vec<_>>>()?;
    let has_all = |it: &State| {
        let requests = it.from_client.iter().filter(|frame| frame.type_id == Probe::WHO.type_id);
        (requests.count() == IN_FLIGHT_MAX).then_some(())
    };
    setup.proxy.wait_for("all requests", has_all).await?;

    let further = setup.driver.request("who", &Note::default())?;
    setup.driver.expect_failure(&further).await?;
    let count = setup.proxy.count_from_client(Probe::WHO.type_id);
    ensure!(count == IN_FLIGHT_MAX, "the client sent {count} requests");

    setup.proxy.disconnect();
    for id in &sent {
        setup.driver.expect_error(id, "lost - 0").await?;
    }
    setup.finish().await
}

/// The match client gives up after two minutes. The client keeps dialling, and the player returns to the match.
pub async fn long_outage(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    let match_id = start(&mut setup, "match").await?;
    join(&mut setup, match_id, 0).await?;
    add(&mut setup.driver, 5, 5).await?;

    setup.proxy.state().refused_connections = Some(0);
    setup.proxy.disconnect();
    setup.proxy.wait_for("a reconnect", |it| it.refused_connections.filter(|count| *count > 0)).await?;
    let held = input(&mut setup.driver, 30)?;
    // Sleep: the outage.
    sleep(OUTAGE).await;
    ensure!(setup.driver.is_pending(&held).await?, "the match did not survive {OUTAGE:?}");
    setup.driver.expect_failure(&held).await?;

    for attempts in 1..=ATTEMPTS {
        setup
            .proxy
            .wait_for("a reconnect", |it| it.refused_connections.filter(|count| *count >= attempts))
            .await?;
    }
    setup.proxy.state().refused_connections = None;
    setup.driver.event("connected").await?;
    join(&mut setup, match_id, 5).await?;
    end(setup, 5).await
}

pub async fn slow_login(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::start(sdk, "").await?;
    setup.proxy.state().is_congested = true;
    setup.connect(Login::PLAIN)?;
    setup.proxy.wait_for("a connection", |it| (it.open_connections > 0).then_some(())).await?;

    // Sleep: the congestion.
    sleep(DELAY).await;
    setup.proxy.state().is_congested = false;
    setup.driver.event("connected").await?;
    setup.finish().await
}

/// A late reply is no reason to rejoin, but a missing one is.
pub async fn unanswered_input(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    let match_id = start(&mut setup, "match").await?;
    join(&mut setup, match_id, 0).await?;

    setup.proxy.state().withheld = Some(INPUT);
    let id = input(&mut setup.driver, 5)?;
    setup.proxy.withheld_reply(INPUT).await?;
    setup.proxy.state().withheld = None;
    let joins = setup.proxy.count_from_client(JOIN);
    // Sleep: the wait for the reply.
    sleep(DELAY).await;
    ensure!(setup.proxy.count_from_client(JOIN) == joins, "the client rejoined within {DELAY:?}");

    setup.driver.expect_reply(&id, &Amount { value: 5 }).await?;
    end(setup, 5).await
}
