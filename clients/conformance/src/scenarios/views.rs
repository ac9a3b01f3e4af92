//! Subscriptions to live views.

use anyhow::{Result, anyhow, ensure};
use linkstead::identifiers::TypeId;
use linkstead::requests::Module;
use prost::Message;
use servers::Rng;
use wire::code;
use wire::payload::Head;
use wire::view::{self, Ended, Piece, Subscribe, Unsubscribe, Update};

use crate::game::{Board, Probe};
use crate::messages::{Add, Note};
use crate::proxy::{Frame, State};
use crate::setup::{Login, Setup};
use crate::{Sdk, hex};

const KEY: &str = "公告";

fn type_id(protocol: i32) -> TypeId {
    linkstead::requests::Rpc::<(), ()>::new(Probe::DESCRIPTOR.id, protocol, "").type_id
}

/// Returns the messages of one protocol that the client has sent.
fn sent<M: Message + Default>(state: &State, protocol: i32) -> Vec<M> {
    let frames = state.from_client.iter().filter(|frame| frame.type_id == type_id(protocol));
    frames.filter_map(|frame| M::decode(&frame.body[..]).ok()).collect()
}

/// Waits for the client's Subscribe with this index, and returns its number.
async fn number(setup: &Setup, index: usize) -> Result<u64> {
    let find = |state: &State| sent::<Subscribe>(state, view::SUBSCRIBE).get(index).map(|it| it.subscription);
    setup.proxy.wait_for("a Subscribe", find).await
}

async fn expect_unsubscribe(setup: &Setup, number: u64) -> Result<()> {
    let find = |state: &State| {
        sent::<Unsubscribe>(state, view::UNSUBSCRIBE).into_iter().find(|it| it.subscription == number)
    };
    setup.proxy.wait_for("an Unsubscribe", find).await.map(drop)
}

fn inject(setup: &Setup, protocol: i32, message: &impl Message) {
    setup.proxy.inject(Frame::new(type_id(protocol), Head::PROTOCOL, message.encode_to_vec()).encode());
}

async fn store(setup: &Setup, board: Board) -> Result<()> {
    setup.cluster.put_record(KEY, board).await.map_err(|error| anyhow!("failed to write the board: {error}"))
}

/// Writes the board, and returns the value that its view then has.
async fn write(setup: &Setup, text: &str, number: u64) -> Result<Note> {
    store(setup, Board { text: text.to_owned(), number, is_private: false }).await?;
    Ok(Note::new(text, number))
}

fn subscribe(setup: &mut Setup) -> Result<String> {
    setup.driver.begin("subscribe", &format!("board {}", hex::encode_message(&Note::new(KEY, 0))))
}

/// Checks the next change event of any subscription.
async fn expect_value(setup: &mut Setup, id: &str, value: &Note) -> Result<()> {
    setup.driver.expect_event("value", &format!("{id} {}", hex::encode_message(value))).await
}

/// Subscribes to the board, and waits for its first value.
async fn watch(setup: &mut Setup) -> Result<String> {
    let first = write(setup, "first", 1).await?;
    let id = subscribe(setup)?;
    expect_value(setup, &id, &first).await?;
    Ok(id)
}

async fn change(setup: &mut Setup, id: &str, text: &str, number: u64) -> Result<()> {
    let value = write(setup, text, number).await?;
    expect_value(setup, id, &value).await
}

async fn unsubscribe(setup: &mut Setup, id: &str) -> Result<()> {
    setup.driver.send(&format!("unsubscribe {id}"))?;
    setup.driver.reply(id).await.map(drop)
}

async fn finish(mut setup: Setup, id: &str) -> Result<()> {
    unsubscribe(&mut setup, id).await?;
    setup.finish().await
}

/// The first value is reported although it is empty. Two subscriptions are independent.
pub async fn changes(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::PLAIN).await?;
    let purse = setup.driver.begin("subscribe", "purse -")?;
    expect_value(&mut setup, &purse, &Note::default()).await?;
    let board = watch(&mut setup).await?;
    setup.driver.call("add", &Add { amount: 5, ..Add::default() }, &Note::new("", 5)).await?;
    expect_value(&mut setup, &purse, &Note::new("", 5)).await?;
    change(&mut setup, &board, "", 0).await?;
    change(&mut setup, &board, "second", u64::MAX).await?;
    let current = setup.driver.begin("current", &board)?;
    setup.driver.expect_reply(&current, &Note::new("second", u64::MAX)).await?;

    unsubscribe(&mut setup, &board).await?;
    expect_unsubscribe(&setup, number(&setup, 1).await?).await?;
    write(&setup, "unseen", 3).await?;
    setup.driver.call("add", &Add { amount: 1, ..Add::default() }, &Note::new("", 6)).await?;
    expect_value(&mut setup, &purse, &Note::new("", 6)).await?;
    finish(setup, &purse).await
}

/// A large value changes in random places. Its updates are small, and continue only if they are acknowledged.
pub async fn deltas(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::PLAIN).await?;
    let id = watch(&mut setup).await?;
    let mut rng = Rng::new(1);
    let mut text: String = (0..1_000).map(|_| format!("{:016x}", rng.draw())).collect();
    for round in 0..80 {
        let at = rng.below(text.len() as u64 - 20) as usize;
        text.replace_range(at..at + rng.below(20) as usize, &format!("<{round}>"));
        change(&mut setup, &id, &text, round).await?;
    }
    let updates: Vec<_> = {
        let state = setup.proxy.state();
        state
            .from_server
            .iter()
            .filter(|it| it.type_id == type_id(view::UPDATE))
            .map(|it| it.body.len())
            .collect()
    };
    ensure!(updates.iter().sum::<usize>() < 10 * text.len(), "the updates were not deltas: {updates:?}");
    let subscribes = sent::<Subscribe>(&setup.proxy.state(), view::SUBSCRIBE).len();
    ensure!(subscribes == 1, "the client subscribed {subscribes} times");
    finish(setup, &id).await
}

/// The view refuses a subscriber that it has admitted before, and then a new one. The client's end ends the third.
pub async fn refused(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::PLAIN).await?;
    let admitted = watch(&mut setup).await?;
    store(&setup, Board { is_private: true, ..Board::default() }).await?;
    setup.driver.expect_error(&admitted, "game NOT_ALLOWED 0").await?;
    let late = subscribe(&mut setup)?;
    setup.driver.expect_error(&late, "game NOT_ALLOWED 0").await?;
    let open = watch(&mut setup).await?;
    setup.proxy.disconnect();
    setup.driver.expect_error(&open, "lost - 0").await?;
    setup.driver.expect_event("closed", "lost -").await?;
    setup.finish().await
}

/// A change while the client is offline arrives afterwards. A value that has not changed is not reported again.
async fn lose_connection(sdk: &Sdk, login: Login<'_>) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, login).await?;
    let id = watch(&mut setup).await?;
    setup.proxy.state().is_offline = true;
    setup.proxy.state().gateway = setup.gateways[1].clone();
    setup.proxy.disconnect();
    let missed = write(&setup, "while offline", 2).await?;
    setup.proxy.state().is_offline = false;
    setup.driver.event("connected").await?;
    expect_value(&mut setup, &id, &missed).await?;

    let before =
        sent::<Subscribe>(&setup.proxy.state(), view::SUBSCRIBE).pop().unwrap_or_default().subscription;
    setup.proxy.disconnect();
    let has_restarted = |state: &State| {
        let mut updates = state.from_server.iter().filter(|it| it.type_id == type_id(view::UPDATE));
        updates.any(|it| Update::decode(&it.body[..]).is_ok_and(|it| it.subscription > before)).then_some(())
    };
    setup.proxy.wait_for("the first update of a new number", has_restarted).await?;
    change(&mut setup, &id, "afterwards", 3).await?;
    finish(setup, &id).await
}

pub async fn resume(sdk: &Sdk) -> Result<()> {
    lose_connection(sdk, Login::RESUMABLE).await
}

pub async fn reconnect(sdk: &Sdk) -> Result<()> {
    lose_connection(sdk, Login { reconnect: true, ..Login::PLAIN }).await
}

pub async fn drained_gateway(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::RESUMABLE).await?;
    let id = watch(&mut setup).await?;
    setup.proxy.state().gateway = setup.gateways[1].clone();
    setup.cluster.drain_linkd(0).await.map_err(|error| anyhow!("failed to drain the gateway: {error}"))?;
    change(&mut setup, &id, "moved", 2).await?;
    finish(setup, &id).await
}

/// The subscriber's provider is killed. Its second one sees another provider's writes, and then stops gracefully.
pub async fn provider_loss(sdk: &Sdk) -> Result<()> {
    let failed = |error| anyhow!("failed to stop or start a provider: {error}");
    let mut setup = Setup::with_providers(sdk, "", crate::game::provider, 2).await?;
    setup.cluster.stop_provider(1).await.map_err(failed)?;
    setup.connect(Login::RESUMABLE)?;
    setup.driver.event("connected").await?;
    let id = watch(&mut setup).await?;
    setup.cluster.restart_provider(1).await.map_err(failed)?;
    setup.cluster.kill_provider(0).await.map_err(failed)?;
    change(&mut setup, &id, "after the kill", 2).await?;
    setup.cluster.restart_provider(0).await.map_err(failed)?;
    change(&mut setup, &id, "from the other provider", 3).await?;
    setup.cluster.stop_provider(1).await.map_err(failed)?;
    change(&mut setup, &id, "after the stop", 4).await?;
    finish(setup, &id).await
}

/// The proxy forges a gap, a piece outside the value, and a temporary end. Each causes a restart with a new number,
/// after which an update of the old number is ignored.
pub async fn restarts(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::PLAIN).await?;
    let id = watch(&mut setup).await?;
    let forged = Piece { data: Note::new("forged", 0).encode_to_vec().into(), ..Piece::default() };
    for round in 0..3 {
        let subscription = number(&setup, round).await?;
        let update =
            |sequence, piece| Update { subscription, sequence, pieces: vec![piece], acknowledge: false };
        let outside = Piece { offset: u32::MAX, length: 2, ..Piece::default() };
        match round {
            0 => inject(&setup, view::UPDATE, &update(2, outside)),
            1 => inject(&setup, view::UPDATE, &update(9, forged.clone())),
            _ => inject(
                &setup,
                view::ENDED,
                &Ended { subscription, code: code::BUSY.result(), name: String::new() },
            ),
        }
        expect_unsubscribe(&setup, subscription).await?;
        ensure!(number(&setup, round + 1).await? > subscription, "the client reused a number");
        (1..=3).for_each(|sequence| inject(&setup, view::UPDATE, &update(sequence, forged.clone())));
        change(&mut setup, &id, "restarted", round as u64).await?;
    }
    finish(setup, &id).await
}
