//! The reason and the end of a ban in the cause with which a client closes.

use std::time::UNIX_EPOCH;

use anyhow::{Context, Result, anyhow, ensure};
use bytes::{Bytes, BytesMut};
use serde_json::{Value, json};
use wire::code::KICKED;
use wire::link::message::Ban;
use wire::report::{self, REPORT_ERROR};

use crate::proxy::Frame;
use crate::setup::{ACCOUNT, Login, Setup};
use crate::{Sdk, game, hex};

/// It has the separator of the report's text.
const REASON: &str = "rule 7: 卖号\nappeal: by mail";
const SECONDS: u64 = 90 * 365 * 86_400;

async fn call(setup: &Setup, function: &str, arguments: Value) -> Result<()> {
    let call = setup.cluster.call_function(function, arguments).map_err(|error| anyhow!("{error}"))?;
    call.await.map(drop).map_err(|failure| anyhow!("failed to call {function}: {}", failure.message))
}

async fn ban_permanently(setup: &Setup) -> Result<()> {
    call(setup, "player.ban", json!({ "account": ACCOUNT, "reason": REASON })).await
}

/// Fails unless the gateway has sent the ban as fields.
fn expect_fields(setup: &Setup, until_s: Option<u64>) -> Result<()> {
    let sent = setup.proxy.state().from_server.iter().find_map(ban_in);
    ensure!(sent == Some(Ban::new(REASON, until_s)), "the gateway has sent the ban {sent:?}");
    Ok(())
}

async fn expect_permanent_ban(mut setup: Setup) -> Result<()> {
    setup.driver.expect_event("closed", "code KICKED").await?;
    expect_fields(&setup, None)?;
    setup.driver.expect_value("ban", &format!("0 {}", hex::encode(REASON))).await?;
    setup.finish().await
}

pub async fn while_playing(sdk: &Sdk) -> Result<()> {
    temporary_ban(sdk, Frame::encode).await
}

/// The SDK takes the ban from its fields.
pub async fn reworded(sdk: &Sdk) -> Result<()> {
    temporary_ban(sdk, |frame| {
        let Some(ban) = ban_in(frame) else { return frame.encode() };
        kick_frame("账号已被封禁", Some(&ban))
    })
    .await
}

fn ban_in(frame: &Frame) -> Option<Ban> {
    if frame.type_id != REPORT_ERROR {
        return None;
    }

    Ban::in_report(&frame.body)
}

fn kick_frame(text: &str, ban: Option<&Ban>) -> Bytes {
    let mut out = BytesMut::new();
    report::encode_with_ban(&mut out, report::From::Provider, KICKED.number, text, ban);
    out.freeze()
}

async fn temporary_ban(sdk: &Sdk, rewrite: fn(&Frame) -> Bytes) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    setup.proxy.state().rewrite = Some(rewrite);

    // The end is stored in milliseconds, and reported rounded up.
    let end = || -> Result<u64> {
        let now_ms = u64::try_from(setup.cluster.now().duration_since(UNIX_EPOCH)?.as_millis())?;
        Ok(now_ms.div_ceil(1_000) + SECONDS)
    };
    let earliest = end()?;
    call(&setup, "player.ban", json!({ "account": ACCOUNT, "reason": REASON, "seconds": SECONDS })).await?;
    let latest = end()?;

    setup.driver.expect_event("closed", "code KICKED").await?;
    let id = setup.driver.begin("ban", "")?;
    let words = setup.driver.reply(&id).await?;
    let (until, reason) = words.split_once(' ').context("the cause has no ban")?;
    ensure!(
        (earliest..=latest).contains(&until.parse::<u64>()?),
        "the ban ends at {until} instead of {earliest}"
    );
    ensure!(reason == hex::encode(REASON), "the reason is {reason}");
    expect_fields(&setup, Some(until.parse()?))?;
    setup.finish().await
}

pub async fn at_login(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::start(sdk, "").await?;
    let _earlier = setup.cluster.player(ACCOUNT).await?;
    ban_permanently(&setup).await?;
    setup.connect(Login::RESUMABLE)?;
    expect_permanent_ban(setup).await
}

/// The resume is refused, and the login that follows it meets the ban.
pub async fn while_offline(sdk: &Sdk) -> Result<()> {
    let setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    setup.proxy.state().is_offline = true;
    setup.proxy.disconnect();
    ban_permanently(&setup).await?;
    setup.proxy.state().is_offline = false;
    expect_permanent_ban(setup).await
}

pub async fn without_sessions(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::start_game(sdk, "", game::without_sessions).await?;
    setup.connect(Login::PLAIN)?;
    setup.driver.event("connected").await?;
    setup.round_trip().await?;
    ban_permanently(&setup).await?;
    expect_permanent_ban(setup).await
}

/// A kick is no ban, even if its reason resembles one.
pub async fn kick(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    call(&setup, "player.kick", json!({ "account": ACCOUNT, "reason": "banned until 5: no" })).await?;
    setup.driver.expect_event("closed", "code KICKED").await?;
    setup.driver.expect_value("ban", "-").await?;
    setup.finish().await
}
