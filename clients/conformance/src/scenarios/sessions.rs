//! Keep-alives, lost connections, resume and the drain hint.

use anyhow::{Result, anyhow, ensure};
use linkstead::identifiers::Account;
use wire::handshake::KEEP_ALIVE;
use wire::payload::{Family, Head};

use super::requests::pending;
use crate::Sdk;
use crate::game::Probe;
use crate::messages::{Add, Note};
use crate::proxy::{Frame, State};
use crate::setup::{ACCOUNT, Login, Setup};

/// Pushes a reliable note from the provider.
async fn mail(setup: &Setup, number: u64) -> Result<()> {
    let links = setup.cluster.provider(0).map_err(|error| anyhow!("{error}"))?.links();
    let pushed = links.push_reliable(&Account::new(ACCOUNT)?, &Note::new("mail", number)).await;
    pushed.map(drop).map_err(|error| anyhow!("failed to push: {error}"))
}

/// An idle client sends keep-alives, and responds to the server's.
pub async fn keep_alive(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login { keep_alive_ms: 4000, ..Login::PLAIN }).await?;
    let keep_alive = |state: &State, matches: fn(Head) -> bool| {
        state.from_client.iter().any(|it| it.type_id == KEEP_ALIVE && matches(it.head)).then_some(())
    };
    setup.proxy.wait_for("a keep-alive", |it| keep_alive(it, |head| head.family == Family::Request)).await?;
    setup.proxy.inject(Frame::new(KEEP_ALIVE, Head::request(1 << 40), [0]).encode());
    setup
        .proxy
        .wait_for("its response", |it| keep_alive(it, |head| head == Head::response(1 << 40, 0)))
        .await?;
    setup.round_trip().await?;
    setup.finish().await
}

pub async fn silent_server(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login { keep_alive_ms: 3000, ..Login::PLAIN }).await?;
    setup.proxy.state().withheld = Some(KEEP_ALIVE);
    setup.driver.expect_event("closed", "lost -").await?;
    setup.finish().await
}

/// A client does not take its session back from a newer login.
pub async fn replaced(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    let newer = setup.cluster.player(ACCOUNT).await?;
    setup.driver.expect_event("closed", "code SESSION_REPLACED").await?;
    newer.request(Probe::WHO, Note::default()).await?;
    setup.finish().await
}

/// An ordinary request is never resent.
pub async fn reconnect(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login { reconnect: true, ..Login::PLAIN }).await?;
    let (id, _) = pending(&mut setup).await?;
    setup.proxy.disconnect();
    setup.driver.expect_error(&id, "lost - 0").await?;
    setup.driver.event("connected").await?;
    setup.round_trip().await?;
    let sent = setup.proxy.state().from_client.iter().filter(|it| it.type_id == Probe::SLEEP.type_id).count();
    ensure!(sent == 1, "the request was sent {sent} times");
    setup.finish().await
}

/// Reliable pushes arrive once and in order across two resumes, each at the other gateway.
pub async fn resume(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    for (first, gateway) in [(0, 1), (10, 0)] {
        mail(&setup, first).await?;
        setup.driver.expect_push(&Note::new("mail", first)).await?;
        setup.proxy.state().is_offline = true;
        setup.proxy.state().gateway = setup.gateways[gateway].clone();
        setup.proxy.disconnect();
        for number in first + 1..first + 10 {
            mail(&setup, number).await?;
        }
        setup.proxy.state().is_offline = false;
        setup.driver.event("connected").await?;
        for number in first + 1..first + 10 {
            setup.driver.expect_push(&Note::new("mail", number)).await?;
        }
    }
    setup.round_trip().await?;
    setup.finish().await
}

/// The request has run, but its reply is lost with the connection.
pub async fn once(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    let add = |amount| Add { amount, ..Add::default() };
    setup.proxy.state().withheld = Some(Probe::ADD.type_id);
    let id = setup.driver.request("add", &add(5))?;
    setup.proxy.withheld_reply(Probe::ADD.type_id).await?;
    setup.proxy.state().withheld = None;
    setup.proxy.disconnect();
    setup.driver.expect_reply(&id, &Note::new("", 5)).await?;
    setup.driver.call("add", &add(2), &Note::new("", 7)).await?;
    setup.finish().await
}

/// The client leaves a draining gateway under traffic, and no request or push fails.
pub async fn drain_hint(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    setup.proxy.state().gateway = setup.gateways[1].clone();
    let is_drained = std::cell::Cell::new(false);
    let drain = async {
        let drained = setup.cluster.drain_linkd(0).await;
        is_drained.set(true);
        drained.map_err(|error| anyhow!("failed to drain the gateway: {error}"))
    };
    let traffic = async {
        for number in (0..).take_while(|_| !is_drained.get()) {
            let note = Note::new("mail", number);
            setup.driver.call("mail", &note, &note).await?;
            setup.driver.expect_push(&note).await?;
            // Stays below the gateway's rate limit.
            tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        }
        Ok(())
    };
    tokio::try_join!(drain, traffic)?;
    setup.round_trip().await?;
    setup.finish().await
}
