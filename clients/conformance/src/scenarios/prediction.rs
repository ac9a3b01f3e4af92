//! The predictor and the interpolation buffer, fed by a joined match.

use anyhow::{Context, Result, ensure};
use client::arena::message::Applied;
use client::arena::timed::TimedInput;
use linkstead::arena::Match;
use linkstead::identifiers::{ModuleId, ProtocolId, TypeId};
use prost::Message;

use super::matches::{INPUT, add, end, expect_sum, joined};
use super::turns;
use crate::Sdk;
use crate::messages::Amount;
use crate::proxy::State;
use crate::setup::{Login, Setup};
use crate::tally::{REJECTED, Turns};

const TURNS_INPUT: TypeId = TypeId::new(ModuleId(Turns::MODULE), ProtocolId(3));
/// The amounts with their seen ticks.
const INPUTS: [(u64, u64); 3] = [(5, 1), (REJECTED, 2), (2, 3)];

/// Lost inputs are replayed on each new state. Once they are resent and processed, the rejected one disappears.
pub async fn replay(sdk: &Sdk) -> Result<()> {
    let mut setup = joined(sdk).await?;
    expect_sum(&mut setup.driver, 0).await?;
    setup.proxy.state().lost = Some(INPUT);
    let mut ids = Vec::new();
    for (amount, seen_tick) in INPUTS {
        ids.push(setup.driver.begin("predict", &format!("{amount} {seen_tick}"))?);
    }
    let all = (7 + REJECTED).to_string();
    setup.driver.expect_value("predicted", &all).await?;
    setup.driver.discard("state");
    expect_sum(&mut setup.driver, 0).await?;
    setup.driver.expect_value("predicted", &all).await?;

    setup.proxy.state().lost = None;
    setup.proxy.disconnect();
    setup.driver.expect_reply(&ids[0], &Amount { value: 5 }).await?;
    setup.driver.reply(&ids[1]).await?;
    setup.driver.expect_reply(&ids[2], &Amount { value: 7 }).await?;
    expect_sum(&mut setup.driver, 7).await?;
    setup.driver.expect_value("predicted", "7").await?;
    check_seen_ticks(&setup.proxy.state())?;
    end(setup, 7).await
}

/// Every transmission of an input has the tick that the game gave it.
fn check_seen_ticks(state: &State) -> Result<()> {
    for frame in state.from_client.iter().filter(|it| it.type_id == INPUT) {
        let sent = TimedInput::decode(&frame.body[..])?;
        let sent = (Amount::decode(sent.input.body)?.value, sent.seen_tick);
        ensure!(INPUTS.contains(&sent), "expected one of {INPUTS:?} as amount and seen tick, got {sent:?}");
    }
    Ok(())
}

/// The match is event-driven, so that its states stay in the buffer however slowly the scenario runs.
pub async fn interpolation(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    let match_id = turns::start(&mut setup, "match").await?;
    turns::join(&mut setup, match_id, 0).await?;
    add(&mut setup.driver, 4, 4).await?;
    add(&mut setup.driver, 6, 10).await?;
    let reply = setup.proxy.state().from_server.iter().rfind(|it| it.type_id == TURNS_INPUT).cloned();
    let tick = Applied::decode(&reply.context("no input has a reply")?.body[..])?.tick;
    for (wanted, expected) in [(format!("{}.25", tick - 1), "4 10 25"), ((tick + 100).to_string(), "10 10 0")]
    {
        let id = setup.driver.begin("sample", &wanted)?;
        let words = setup.driver.reply(&id).await?;
        ensure!(words == expected, "expected the sample `{expected}` at tick {wanted}, got `{words}`");
    }
    end(setup, 10).await
}
