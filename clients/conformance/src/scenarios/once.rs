//! The ordinary request call on a `once` handler, with and without a number of the caller.

use std::time::Duration;

use anyhow::{Result, ensure};
use linkstead::client::once::RANGE_PROTOCOL;
use linkstead::identifiers::TypeId;

use crate::Sdk;
use crate::game::Probe;
use crate::messages::{Add, Note};
use crate::setup::{Login, Setup};

fn unnumbered(amount: u64) -> Add {
    Add { request_id: 0, amount }
}

/// Sends a request that runs, but whose reply is lost with the connection. Returns the command's id.
async fn lose_reply(setup: &mut Setup, request: &Add) -> Result<String> {
    setup.proxy.state().withheld = Some(Probe::ADD.type_id);
    let id = setup.driver.request("plain_add", request)?;
    setup.proxy.withheld_reply(Probe::ADD.type_id).await?;
    setup.proxy.state().withheld = None;
    setup.proxy.disconnect();
    Ok(id)
}

/// An unnumbered request is numbered and resent, and runs once.
pub async fn lost_reply(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    let id = lose_reply(&mut setup, &unnumbered(5)).await?;
    setup.driver.expect_reply(&id, &Note::new("", 5)).await?;
    setup.driver.call("plain_add", &unnumbered(2), &Note::new("", 7)).await?;
    setup.finish().await
}

/// No reply arrives. The call's timeout applies to each attempt, and the request has run once.
pub async fn unknown_outcome(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    setup.driver.call("plain_add", &unnumbered(1), &Note::new("", 1)).await?;

    setup.proxy.state().withheld = Some(Probe::ADD.type_id);
    let id = setup.driver.request_within("plain_add", &unnumbered(10), Duration::from_secs(1))?;
    setup.driver.expect_error(&id, "timeout - 0").await?;
    let attempts = setup.proxy.count_from_client(Probe::ADD.type_id) - 1;
    ensure!((2..=3).contains(&attempts), "the request was sent {attempts} times");

    setup.proxy.state().withheld = None;
    setup.driver.call("plain_add", &unnumbered(100), &Note::new("", 111)).await?;
    setup.finish().await
}

/// A request with the caller's number needs no range, and only the caller resends it.
pub async fn own_number(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login { reconnect: true, ..Login::PLAIN }).await?;
    // The low 32 bits are 0, so an SDK must look at the whole number.
    let request = Add { request_id: 1 << 32, amount: 5 };
    let id = lose_reply(&mut setup, &request).await?;
    setup.driver.expect_error(&id, "lost - 0").await?;
    setup.driver.event("connected").await?;
    setup.driver.call("plain_add", &request, &Note::new("", 5)).await?;

    let sent = setup.proxy.count_from_client(Probe::ADD.type_id);
    let ranges = setup.proxy.count_from_client(TypeId::new(Probe::ADD.type_id.module(), RANGE_PROTOCOL));
    ensure!((sent, ranges) == (2, 0), "the client sent {sent} requests, and {ranges} for a range");
    setup.finish().await
}
