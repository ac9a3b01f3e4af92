//! Entering a zone, following crossings through faults, and leaving.

use anyhow::{Result, anyhow, ensure};
use client::arena::{Refusal, ZoneClient, message};
use linkstead::arena::Match;
use linkstead::identifiers::{ModuleId, ProtocolId, TypeId};
use prost::Message;
use wire::arena::zone::{self, Enter, ZoneTicket};
use wire::payload::Head;

use super::matches::{add, expect_sum, input};
use crate::driver::Driver;
use crate::messages::Amount;
use crate::proxy::{Frame, Proxy, State};
use crate::room::{CELLAR, HALL, LOCKED, LOG_OUT, PANIC, Room, TO_CELLAR, TO_HALL, TO_VAULT, VAULT};
use crate::setup::{ACCOUNT, Login, Setup};
use crate::{Sdk, game, hex};

const ENTER: TypeId = zone::Protocols::of(Room::MODULE).enter.type_id;
const EXIT: TypeId = zone::Protocols::of(Room::MODULE).exit.type_id;
const JOIN: TypeId = message::Protocols::of(Room::MODULE).join.type_id;
const INPUT: TypeId = message::Protocols::of(Room::MODULE).input.type_id;
const RESULT: TypeId = message::Protocols::of(Room::MODULE).result.type_id;
const ENDED: TypeId = TypeId::new(ModuleId(Room::MODULE), ProtocolId(message::ENDED));

/// The cluster's refusals and the game's are final, and the game's has its text.
pub async fn entry(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    for (name, error, reason) in
        [("attic", "REQUEST_INVALID", ""), (CELLAR, "REQUEST_INVALID", ""), (VAULT, "NO_ZONE", LOCKED)]
    {
        send(&mut setup.driver, "enter", name)?;
        expect_end(&mut setup.driver, error, reason).await?;
    }

    send(&mut setup.driver, "enter", HALL)?;
    expect_visit(&mut setup.driver, HALL, "", 100).await?;
    finish(setup, 100).await
}

/// The client repeats the same request after RECOVERING and after an expired ticket.
pub async fn repeated_entry(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    setup.proxy.state().lost = Some(ENTER);
    send(&mut setup.driver, "enter", HALL)?;
    let first = first_request(&setup.proxy, ENTER).await?;

    setup.proxy.state().lost = Some(JOIN);
    refuse(&setup.proxy, &first, Refusal::Recovering);
    let join = first_request(&setup.proxy, JOIN).await?;
    setup.proxy.state().lost = None;
    refuse(&setup.proxy, &join, Refusal::TicketExpired);
    expect_visit(&mut setup.driver, HALL, "", 100).await?;

    let is_same =
        setup.proxy.state().from_client.iter().all(|it| it.type_id != ENTER || it.body == first.body);
    ensure!(is_same, "a repeated request differs from {:?}", Enter::decode(&first.body[..])?);
    finish(setup, 100).await
}

pub async fn crossing(sdk: &Sdk) -> Result<()> {
    let mut setup = in_hall(sdk).await?;
    add(&mut setup.driver, 5, 105).await?;
    use_door(&mut setup.driver, TO_CELLAR).await?;
    expect_visit(&mut setup.driver, CELLAR, "", 205).await?;
    use_door(&mut setup.driver, TO_HALL).await?;
    expect_visit(&mut setup.driver, HALL, "", 305).await?;
    finish(setup, 305).await
}

/// The return to the same match is a new visit.
pub async fn refused_crossing(sdk: &Sdk) -> Result<()> {
    let mut setup = in_hall(sdk).await?;
    use_door(&mut setup.driver, TO_VAULT).await?;
    expect_visit(&mut setup.driver, HALL, LOCKED, 200).await?;
    finish(setup, 200).await
}

/// The client learns of the crossing by requesting the result. An input that it predicted meanwhile fails, and reaches
/// neither the next zone nor its predictor.
pub async fn lost_push(sdk: &Sdk) -> Result<()> {
    let mut setup = in_hall(sdk).await?;
    setup.proxy.state().withheld = Some(ENDED);
    setup.proxy.state().lost = Some(RESULT);
    let door = input(&mut setup.driver, TO_CELLAR)?;
    setup.proxy.withheld_reply(ENDED).await?;
    let late = setup.driver.begin("predict", "7 0")?;
    setup.round_trip().await?;

    setup.proxy.state().lost = None;
    setup.driver.expect_failure(&late).await?;
    setup.driver.outcome(&door).await?;
    expect_visit(&mut setup.driver, CELLAR, "", 200).await?;
    finish(setup, 200).await
}

/// The connection is cut before the end of the visit, the next ticket, and the reply to the next join.
pub async fn lost_connection(sdk: &Sdk) -> Result<()> {
    let mut setup = in_hall(sdk).await?;
    for (withheld, door, zone, sum) in
        [(ENDED, TO_CELLAR, CELLAR, 200), (ENTER, TO_HALL, HALL, 300), (JOIN, TO_CELLAR, CELLAR, 400)]
    {
        setup.proxy.state().withheld = Some(withheld);
        setup.proxy.state().from_server.clear();
        let id = input(&mut setup.driver, door)?;
        cut_after(&setup.proxy, withheld).await?;
        setup.driver.outcome(&id).await?;
        expect_visit(&mut setup.driver, zone, "", sum).await?;
    }
    finish(setup, 400).await
}

/// The proxy refuses the join as if the player had been sent on, and the client requests the following ticket.
pub async fn ended_before_the_join(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    setup.proxy.state().lost = Some(JOIN);
    send(&mut setup.driver, "enter", HALL)?;
    let join = first_request(&setup.proxy, JOIN).await?;
    let ticket = ZoneTicket::decode(&setup.proxy.withheld_reply(ENTER).await?.body[..])?;

    setup.proxy.state().lost = Some(ENTER);
    setup.proxy.state().from_client.clear();
    refuse(&setup.proxy, &join, Refusal::Ended);
    let request = first_request(&setup.proxy, ENTER).await?;
    let after = Enter::decode(&request.body[..])?.after;
    ensure!(after == ticket.session, "expected a request after session {}, got {after}", ticket.session);

    refuse(&setup.proxy, &request, Refusal::Full);
    setup.driver.event("zone_ended").await?;
    setup.finish().await
}

/// A resend of the input would make the zone panic again.
pub async fn restart(sdk: &Sdk) -> Result<()> {
    let mut setup = in_hall(sdk).await?;
    add(&mut setup.driver, 5, 105).await?;
    let id = setup.driver.begin("predict", &format!("{PANIC} 0"))?;
    setup.driver.expect_failure(&id).await?;
    expect_visit(&mut setup.driver, HALL, "", 105).await?;
    add(&mut setup.driver, 2, 107).await?;

    let first = message::Input::decode(&first_request(&setup.proxy, INPUT).await?.body[..])?;
    for frame in setup.proxy.state().from_client.iter().filter(|it| it.type_id == INPUT) {
        let sent = message::Input::decode(&frame.body[..])?;
        let is_resent = sent.session != first.session && Amount::decode(sent.body)?.value == PANIC;
        ensure!(!is_resent, "the input was resent in the next visit");
    }
    finish(setup, 107).await
}

/// The request of the earlier entry commits after that of the later one, which must keep the player.
pub async fn overlapping_entries(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    setup.proxy.state().lost = Some(ENTER);
    send(&mut setup.driver, "enter", HALL)?;
    let earlier = first_request(&setup.proxy, ENTER).await?;

    setup.proxy.state().lost = None;
    send(&mut setup.driver, "enter", HALL)?;
    expect_visit(&mut setup.driver, HALL, "", 100).await?;

    setup.proxy.forward_late(&earlier);
    let is_reply = |it: &&Frame| it.type_id == ENTER && it.head.session == earlier.head.session;
    let code = |state: &State| state.from_server.iter().find(is_reply).map(|reply| reply.head.code);
    let code = setup.proxy.wait_for("the reply to the earlier entry", code).await?;
    ensure!(code as i32 == Refusal::SessionClosed as i32, "the earlier entry got {code}, not SESSION_CLOSED");

    use_door(&mut setup.driver, TO_CELLAR).await?;
    expect_visit(&mut setup.driver, CELLAR, "", 200).await?;
    // A driver may have reported the end of the earlier entry.
    setup.driver.discard("zone_ended");
    finish(setup, 200).await
}

/// Without sessions, the first connection stays open. Its zone client must not take the seat back.
pub async fn second_login(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::start_game(sdk, "", game::without_sessions).await?;
    setup.connect(Login::PLAIN)?;
    setup.driver.event("connected").await?;
    send(&mut setup.driver, "enter", HALL)?;
    expect_visit(&mut setup.driver, HALL, "", 100).await?;

    let other = setup.cluster.player(ACCOUNT).await.map_err(|error| anyhow!("failed to log in: {error}"))?;
    let world = ZoneClient::enter(&other, Room::MODULE, HALL).await?;
    expect_end(&mut setup.driver, "SESSION_CLOSED", "").await?;
    let reply = world.visit().input::<Amount>(&Amount { value: 5 }).await?;
    ensure!(reply.outcome == Ok(Amount { value: 105 }), "the second login got {reply:?}");

    send(&mut setup.driver, "enter", HALL)?;
    expect_visit(&mut setup.driver, HALL, "", 105).await?;
    finish(setup, 105).await
}

/// The reply to the first request to leave is lost with the connection.
pub async fn leave_and_resume(sdk: &Sdk) -> Result<()> {
    let mut setup = in_hall(sdk).await?;
    use_door(&mut setup.driver, TO_CELLAR).await?;
    expect_visit(&mut setup.driver, CELLAR, "", 200).await?;

    setup.proxy.state().withheld = Some(EXIT);
    let id = setup.driver.begin("leave", "")?;
    cut_after(&setup.proxy, EXIT).await?;
    setup.driver.reply(&id).await?;
    expect_end(&mut setup.driver, "LEFT", "").await?;

    send(&mut setup.driver, "resume", HALL)?;
    expect_visit(&mut setup.driver, CELLAR, "", 300).await?;
    finish(setup, 300).await
}

/// The client leaves while it waits for its next ticket.
pub async fn leave_while_crossing(sdk: &Sdk) -> Result<()> {
    let mut setup = in_hall(sdk).await?;
    setup.proxy.state().withheld = Some(ENTER);
    setup.proxy.state().from_server.clear();
    use_door(&mut setup.driver, TO_CELLAR).await?;
    let is_ticket = |it: &Frame| it.type_id == ENTER && it.head.code == 0;
    setup.proxy.wait_for("a ticket", |it| it.from_server.iter().any(is_ticket).then_some(())).await?;
    setup.driver.expect_value("leave", "-").await?;
    expect_end(&mut setup.driver, "LEFT", "").await?;

    setup.proxy.state().withheld = None;
    send(&mut setup.driver, "enter", HALL)?;
    expect_visit(&mut setup.driver, HALL, "", 300).await?;
    finish(setup, 300).await
}

pub async fn logout_by_the_rules(sdk: &Sdk) -> Result<()> {
    let mut setup = in_hall(sdk).await?;
    use_door(&mut setup.driver, LOG_OUT).await?;
    expect_end(&mut setup.driver, "NO_ZONE", "").await?;
    setup.finish().await
}

async fn in_hall(sdk: &Sdk) -> Result<Setup> {
    let mut setup = Setup::with_providers(sdk, "", game::provider, 2).await?;
    setup.connect(Login::RESUMABLE)?;
    setup.driver.event("connected").await?;
    send(&mut setup.driver, "enter", HALL)?;
    expect_visit(&mut setup.driver, HALL, "", 100).await?;
    Ok(setup)
}

fn send(driver: &mut Driver, command: &str, zone: &str) -> Result<()> {
    driver.send(&format!("{command} {}", hex::encode(zone)))
}

/// The end of the visit may overtake the reply.
async fn use_door(driver: &mut Driver, door: u64) -> Result<()> {
    let id = input(driver, door)?;
    driver.outcome(&id).await.map(drop)
}

/// Also checks that the predictor has no input of an earlier visit.
async fn expect_visit(driver: &mut Driver, zone: &str, reason: &str, sum: u64) -> Result<()> {
    driver.expect_event("visit", &format!("{} {}", hex::encode(zone), hex::encode(reason))).await?;
    driver.discard("state");
    expect_sum(driver, sum).await?;
    driver.expect_value("predicted", &sum.to_string()).await
}

async fn expect_end(driver: &mut Driver, error: &str, reason: &str) -> Result<()> {
    driver.expect_event("zone_ended", &format!("{error} {}", hex::encode(reason))).await
}

async fn first_request(proxy: &Proxy, type_id: TypeId) -> Result<Frame> {
    let find = |state: &State| state.from_client.iter().find(|it| it.type_id == type_id).cloned();
    proxy.wait_for("a request of the client", find).await
}

fn refuse(proxy: &Proxy, request: &Frame, refusal: Refusal) {
    let code = i64::from(Room::MODULE) << 32 | refusal as i64;
    proxy.inject(Frame::new(request.type_id, Head::response(request.head.session, code), []).encode());
}

async fn cut_after(proxy: &Proxy, withheld: TypeId) -> Result<()> {
    proxy.withheld_reply(withheld).await?;
    proxy.state().withheld = None;
    proxy.disconnect();
    Ok(())
}

/// Checks that the current visit takes an input, and leaves.
async fn finish(mut setup: Setup, sum: u64) -> Result<()> {
    add(&mut setup.driver, 1, sum + 1).await?;
    setup.driver.expect_value("leave", "-").await?;
    expect_end(&mut setup.driver, "LEFT", "").await?;
    setup.finish().await
}
