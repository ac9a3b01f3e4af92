//! Replies, deadlines, errors and pushes.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use linkstead::code;
use wire::payload::Head;

use crate::Sdk;
use crate::game::Probe;
use crate::messages::Note;
use crate::proxy::Frame;
use crate::setup::{ACCOUNT, Login, Setup};

/// Sends a request whose reply the proxy withholds. Returns the command's id and that reply.
pub(super) async fn pending(setup: &mut Setup) -> Result<(String, Frame)> {
    setup.proxy.state().withheld = Some(Probe::SLEEP.type_id);
    let id = setup.driver.request("sleep", &Note::new("pending", 0))?;
    Ok((id, setup.proxy.withheld_reply(Probe::SLEEP.type_id).await?))
}

/// The request ids pass 63, beyond which they take two bytes.
pub async fn concurrent(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::PLAIN).await?;
    for batch in [0..32, 32..64, 64..96] {
        let ids = batch.clone().map(|number| setup.driver.request("who", &Note::new("", number)));
        for (id, number) in ids.collect::<Result<Vec<_>>>()?.iter().zip(batch) {
            setup.driver.expect_reply(id, &Note::new(ACCOUNT, number)).await?;
        }
    }
    setup.finish().await
}

/// A later request overtakes an earlier one, whose reply then arrives twice.
pub async fn out_of_order(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::PLAIN).await?;
    let (id, reply) = pending(&mut setup).await?;
    setup.round_trip().await?;
    setup.proxy.inject(reply.encode().repeat(2));
    setup.driver.expect_reply(&id, &Note::new("pending", 0)).await?;
    setup.round_trip().await?;
    setup.finish().await
}

/// The reply that arrives after the deadline is discarded.
pub async fn deadline(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::PLAIN).await?;
    setup.proxy.state().withheld = Some(Probe::SLEEP.type_id);
    let (began, within) = (Instant::now(), Duration::from_millis(400));
    let id = setup.driver.request_within("sleep", &Note::default(), within)?;
    setup.driver.expect_error(&id, "timeout - 0").await?;
    ensure!(began.elapsed() > within / 2, "the request timed out after {:?}", began.elapsed());
    setup.proxy.inject(setup.proxy.withheld_reply(Probe::SLEEP.type_id).await?.encode());
    setup.round_trip().await?;
    setup.finish().await
}

pub async fn typed_errors(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::PLAIN).await?;
    for (text, error) in [("", "game NOT_ALLOWED 0"), ("busy", "code BUSY 200")] {
        let id = setup.driver.request("fail", &Note::new(text, 0))?;
        setup.driver.expect_error(&id, error).await?;
    }
    setup.round_trip().await?;
    setup.finish().await
}

/// The proxy sends the response of an overloaded provider, so that the retry time is known.
pub async fn busy_retry_time(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::PLAIN).await?;
    let (id, reply) = pending(&mut setup).await?;
    let mut body = Vec::new();
    wire::busy::encode_retry(Duration::from_millis(4321), &mut body);
    let head = Head::response(reply.head.session, code::BUSY.result());
    setup.proxy.inject(Frame::new(reply.type_id, head, body).encode());
    setup.driver.expect_error(&id, "code BUSY 4321").await?;
    setup.finish().await
}

/// A client that cannot resume gets a reliable push as an ordinary one.
pub async fn pushes(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::PLAIN).await?;
    for name in ["notify", "mail"] {
        for note in [Note::default(), Note::new("🎲 世界", u64::MAX)] {
            setup.driver.call(name, &note, &note).await?;
            setup.driver.expect_push(&note).await?;
        }
    }
    setup.finish().await
}

pub async fn close_fails_pending(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::PLAIN).await?;
    let (id, _) = pending(&mut setup).await?;
    setup.driver.send("close")?;
    setup.driver.expect_error(&id, "lost - 0").await?;
    setup.proxy.wait_for("the end of the connection", |it| (it.open_connections == 0).then_some(())).await?;
    setup.driver.discard("closed");
    setup.finish().await
}
