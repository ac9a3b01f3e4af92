//! Joining a match, inputs, state deltas and the result.

use anyhow::{Context, Result, ensure};
use client::arena::timed::PolledTicketRequest;
use client::arena::{Refusal, message};
use linkstead::arena::Match;
use linkstead::identifiers::{ModuleId, ProtocolId, TypeId};
use prost::Message;
use wire::payload::Head;

use crate::driver::Driver;
use crate::messages::{Amount, Note, Piece};
use crate::proxy::{Frame, State};
use crate::setup::{Login, Setup};
use crate::tally::{REJECTED, Tally, pieces};
use crate::{PATIENCE, Sdk, hex};

const TICKET: TypeId = TypeId::new(ModuleId(Tally::MODULE), ProtocolId(1));
const STATE: TypeId = TypeId::new(ModuleId(Tally::MODULE), ProtocolId(101));
pub(super) const INPUT: TypeId = TypeId::new(ModuleId(Tally::MODULE), ProtocolId(3));

pub(super) async fn joined(sdk: &Sdk) -> Result<Setup> {
    let mut setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    let id = setup.driver.request("start", &Note::new("match", 0))?;
    setup.driver.reply(&id).await?;
    let id = setup.driver.begin("join", "")?;
    setup.driver.reply(&id).await?;
    Ok(setup)
}

pub(super) fn input(driver: &mut Driver, value: u64) -> Result<String> {
    driver.begin("input", &hex::encode_message(&Amount { value }))
}

/// Checks every state up to the first with this sum.
pub(super) async fn expect_sum(driver: &mut Driver, expected: u64) -> Result<()> {
    let began = std::time::Instant::now();
    loop {
        let line = driver.event("state").await?;
        let entity = |word: &str| {
            let (id, piece) = word.split_once(':').context("an entity is written as ID:HEX")?;
            Ok((id.parse()?, hex::decode_message(piece)?))
        };
        let entities = line.split(' ').map(entity).collect::<Result<Vec<(u32, Piece)>>>()?;
        let sum = entities[0].1.value;
        ensure!(entities == pieces(sum), "the match never had the state {entities:?}");
        if sum == expected {
            return Ok(());
        }
        ensure!(began.elapsed() < PATIENCE, "the sum stays at {sum} instead of {expected}");
    }
}

/// Sends an input, and waits for its reply and its state.
pub(super) async fn add(driver: &mut Driver, value: u64, sum: u64) -> Result<()> {
    let id = input(driver, value)?;
    driver.expect_reply(&id, &Amount { value: sum }).await?;
    expect_sum(driver, sum).await
}

pub(super) async fn end(mut setup: Setup, sum: u64) -> Result<()> {
    let id = input(&mut setup.driver, 0)?;
    setup.driver.expect_event("ended", &hex::encode_message(&Amount { value: sum })).await?;
    // The end of the match may overtake the reply.
    setup.driver.outcome(&id).await?;
    setup.finish().await
}

/// The owner sends deltas only after the client has acknowledged a state.
pub async fn state_deltas(sdk: &Sdk) -> Result<()> {
    let mut setup = joined(sdk).await?;
    let is_delta =
        |it: &Frame| it.type_id == STATE && message::State::decode(&it.body[..]).is_ok_and(|it| it.age > 0);
    setup.proxy.wait_for("a delta", |it: &State| it.from_server.iter().any(is_delta).then_some(())).await?;
    let mut sum = 0;
    for value in [1, 2, 30, 1 << 60, 7] {
        sum += value;
        add(&mut setup.driver, value, sum).await?;
    }
    end(setup, sum).await
}

/// An input whose reply is lost with the connection is resent, and applied once.
pub async fn rejoin(sdk: &Sdk) -> Result<()> {
    let mut setup = joined(sdk).await?;
    setup.proxy.state().withheld = Some(INPUT);
    let id = input(&mut setup.driver, 5)?;
    setup.proxy.withheld_reply(INPUT).await?;
    setup.proxy.state().withheld = None;
    setup.proxy.disconnect();
    setup.driver.expect_reply(&id, &Amount { value: 5 }).await?;
    add(&mut setup.driver, 2, 7).await?;
    end(setup, 7).await
}

/// The game sends nothing, so only the missing states show that the connection is dead.
pub async fn silent_connection(sdk: &Sdk) -> Result<()> {
    let mut setup = joined(sdk).await?;
    expect_sum(&mut setup.driver, 0).await?;
    setup.proxy.silence();
    setup.driver.event("connected").await?;
    add(&mut setup.driver, 2, 2).await?;
    end(setup, 2).await
}

pub async fn named_rejection(sdk: &Sdk) -> Result<()> {
    let mut setup = joined(sdk).await?;
    let id = input(&mut setup.driver, REJECTED)?;
    let words = setup.driver.reply(&id).await?;
    ensure!(words == "rejected NOT_ALLOWED", "expected a rejection, got `{words}`");
    end(setup, 0).await
}

/// The server needs `has_waited` to refuse a wait that has ended without a match, instead of offering an older one.
pub async fn ticket_after_a_wait(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    setup.proxy.state().lost = Some(TICKET);
    let id = setup.driver.begin("join", "")?;

    for (index, refusal) in [Refusal::Queued, Refusal::NoMatch].into_iter().enumerate() {
        let find =
            |it: &State| it.from_client.iter().filter(|frame| frame.type_id == TICKET).nth(index).cloned();
        let request = setup.proxy.wait_for("a request for a ticket", find).await?;
        let has_waited = PolledTicketRequest::decode(&request.body[..])?.has_waited;
        ensure!(has_waited == index as u64, "request {index} for a ticket has has_waited = {has_waited}");

        let code = i64::from(Tally::MODULE) << 32 | refusal as i64;
        setup.proxy.inject(Frame::new(TICKET, Head::response(request.head.session, code), []).encode());
    }
    setup.driver.expect_failure(&id).await?;
    setup.finish().await
}
