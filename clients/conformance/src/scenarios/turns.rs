//! Event-driven matches: several per player, their silence between moves, their clock and their deadlines.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use client::arena::timed::TimedState;
use linkstead::arena::Match;
use linkstead::identifiers::{ModuleId, ProtocolId, TypeId};
use prost::Message;

use super::matches::{add, end, expect_sum};
use crate::driver::Driver;
use crate::messages::Note;
use crate::proxy::Frame;
use crate::setup::{Login, Setup};
use crate::tally::Turns;
use crate::{PATIENCE, Sdk};

const TICKET: TypeId = TypeId::new(ModuleId(Turns::MODULE), ProtocolId(1));
pub(super) const JOIN: TypeId = TypeId::new(ModuleId(Turns::MODULE), ProtocolId(2));
pub(super) const INPUT: TypeId = TypeId::new(ModuleId(Turns::MODULE), ProtocolId(3));
const STATE: TypeId = TypeId::new(ModuleId(Turns::MODULE), ProtocolId(101));
/// Longer than a client waits for a real-time state, and than a match without viewers stays loaded.
const IDLE: Duration = Duration::from_millis(2500);
/// The error that an estimate of the clock may have.
const CLOCK_ERROR: Duration = Duration::from_millis(300);

/// Starts a match, and returns its id.
pub(super) async fn start(setup: &mut Setup, key: &str) -> Result<u64> {
    let id = setup.driver.request("start", &Note::new(key, 1))?;
    Ok(crate::hex::decode_message::<Note>(&setup.driver.reply(&id).await?)?.number)
}

pub(super) async fn join(setup: &mut Setup, match_id: u64, sum: u64) -> Result<()> {
    setup.driver.discard("state");
    let id = setup.driver.begin("join_turns", &match_id.to_string())?;
    setup.driver.reply(&id).await?;
    expect_sum(&mut setup.driver, sum).await
}

/// The player returns to the older of two matches after an absence, and its deadline ends it.
pub async fn several_matches(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    let older = start(&mut setup, "older").await?;
    let newer = start(&mut setup, "newer").await?;
    join(&mut setup, older, 0).await?;
    add(&mut setup.driver, 5, 5).await?;
    join(&mut setup, newer, 0).await?;
    add(&mut setup.driver, 30, 30).await?;
    // Sleep: the absence, in which the host may unload the older match.
    tokio::time::sleep(IDLE).await;
    join(&mut setup, older, 5).await?;
    add(&mut setup.driver, 2, 7).await?;
    end(setup, 7).await
}

/// The ticket of the earlier join arrives after the later join has succeeded.
pub async fn overlapping_joins(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    let first = start(&mut setup, "first").await?;
    let second = start(&mut setup, "second").await?;
    // Once the match is ready, the next reply is a ticket.
    join(&mut setup, first, 0).await?;

    setup.proxy.state().from_server.clear();
    setup.proxy.state().withheld = Some(TICKET);
    let earlier = setup.driver.begin("join_turns", &first.to_string())?;
    let ticket = setup.proxy.withheld_reply(TICKET).await?;
    setup.proxy.state().withheld = None;
    join(&mut setup, second, 0).await?;
    add(&mut setup.driver, 30, 30).await?;

    setup.proxy.inject(ticket.encode());
    setup.driver.expect_failure(&earlier).await?;
    add(&mut setup.driver, 2, 32).await?;
    end(setup, 32).await
}

/// A repeated state moves the clock forwards, as after a sleep, and backwards, as after a pause of the match. A probe
/// fetches the true time.
pub async fn corrected_clock(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    let began = Instant::now();
    let match_id = start(&mut setup, "match").await?;
    join(&mut setup, match_id, 0).await?;
    add(&mut setup.driver, 5, 5).await?;

    let newest = setup.proxy.withheld_reply(STATE).await?;
    let mut repeated = TimedState::decode(&newest.body[..])?;
    for elapsed_ms in [7_200_000, 3_600_000] {
        repeated.elapsed_ms = elapsed_ms;
        setup.proxy.inject(Frame::new(STATE, newest.head, repeated.encode_to_vec()).encode());
        await_clock(&mut setup.driver, Duration::from_millis(elapsed_ms), began).await?;
    }

    setup.driver.send("probe")?;
    await_clock(&mut setup.driver, Duration::ZERO, began).await?;
    end(setup, 5).await
}

/// Waits until the clock shows a time that was `elapsed` at some moment after `since`.
async fn await_clock(driver: &mut Driver, elapsed: Duration, since: Instant) -> Result<()> {
    let began = Instant::now();
    loop {
        let shown = first_estimate(driver).await?;
        if shown.abs_diff(elapsed) <= since.elapsed() + CLOCK_ERROR {
            return Ok(());
        }
        ensure!(began.elapsed() < PATIENCE, "expected a clock near {elapsed:?}, got {shown:?}");
        // Sleep: the interval between two readings.
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// A match without moves sends no states, which is no reason to rejoin. A later join still learns its clock.
pub async fn idle_clock(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    let began = Instant::now();
    let match_id = start(&mut setup, "match").await?;
    join(&mut setup, match_id, 0).await?;
    add(&mut setup.driver, 5, 5).await?;
    let joins = setup.proxy.count_from_client(JOIN);
    // Sleep: the time without moves.
    tokio::time::sleep(IDLE).await;
    // A driver that a busy machine has paused rejoins once, to check its clock.
    ensure!(setup.proxy.count_from_client(JOIN) <= joins + 1, "the client rejoined an idle match");

    join(&mut setup, match_id, 5).await?;
    let elapsed = first_estimate(&mut setup.driver).await?;
    let possible = IDLE - CLOCK_ERROR..began.elapsed() + CLOCK_ERROR;
    ensure!(possible.contains(&elapsed), "expected a clock in {possible:?}, got {elapsed:?}");
    end(setup, 5).await
}

/// A printed state may be that of the earlier join, and a clock is 0 until it has had its own.
async fn first_estimate(driver: &mut Driver) -> Result<Duration> {
    let began = Instant::now();
    loop {
        let id = driver.begin("elapsed", "")?;
        let elapsed = Duration::from_millis(driver.reply(&id).await?.parse()?);
        if !elapsed.is_zero() || began.elapsed() > PATIENCE {
            return Ok(elapsed);
        }
    }
}
