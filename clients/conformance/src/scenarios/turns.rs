//! Event-driven matches: several per player, their silence between moves, their clock and their deadlines.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use linkstead::arena::Match;
use linkstead::{ModuleId, ProtocolId, TypeId};

use super::matches::{add, end, expect_sum};
use crate::driver::Driver;
use crate::messages::Note;
use crate::setup::{Login, Setup};
use crate::tally::Turns;
use crate::{PATIENCE, Sdk};

const JOIN: TypeId = TypeId::new(ModuleId(Turns::MODULE), ProtocolId(2));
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
    ensure!(setup.proxy.count_from_client(JOIN) == joins, "the client rejoined an idle match");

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
