//! Requests, subscriptions and matches as futures. Each returns the event that completes its work.

use std::sync::Arc;
use std::time::Duration;

use client::arena::message::Ticket;
use client::arena::{MatchClient, ZoneClient};
use client::{Client, Error, Numbered, Rpc};
use tokio::sync::Semaphore;

use crate::failure::Failure;
use crate::queue::{Notice, Sender};
use crate::raw::Raw;

/// The values or states of one operation that may wait for a poll. Further ones are skipped for the newest, so that a
/// game that does not poll neither fills the queue nor replays a long backlog.
const UNPOLLED_MAX: usize = 4;

pub(crate) type Completion = Result<Notice, Failure>;

/// A message for one protocol.
pub(crate) struct Call {
    pub rpc: Rpc<Raw, Raw>,
    pub body: Raw,
}

pub(crate) async fn request(client: Client, call: Call, timeout: Option<Duration>) -> Completion {
    let outcome = match timeout {
        Some(timeout) => client.request_within(call.rpc, call.body, timeout).await,
        None => client.request(call.rpc, call.body).await,
    };
    reply(&client, outcome)
}

pub(crate) async fn request_once(client: Client, call: Call) -> Completion {
    reply(&client, client.request_once(call.rpc, call.body).await)
}

pub(crate) async fn number(client: Client, call: Call) -> Completion {
    let numbered = client.number(call.rpc, &call.body).await;
    numbered.map(|it| Notice::Numbered(Arc::new(it))).map_err(|error| Failure::of_request(&client, &error))
}

pub(crate) async fn request_numbered(client: Client, request: Arc<Numbered<Raw>>) -> Completion {
    reply(&client, client.request_numbered(&request).await)
}

pub(crate) async fn subscribe(client: Client, view: Call, events: Sender) -> Completion {
    let failed = |error| Failure::of_request(&client, &error);
    let mut subscription = loop {
        match client.subscribe(view.rpc, Raw(view.body.0.clone())).await {
            // As in the other SDKs, an outage before the first value does not end the subscription.
            Err(Error::Timeout(_)) => {}
            outcome => break outcome.map_err(failed)?,
        }
    };
    let credits = Arc::new(Semaphore::new(UNPOLLED_MAX));
    let mut previous = None;
    loop {
        let credit = credits.clone().acquire_owned().await.ok();
        let is_new = |value: &Raw| previous.as_ref() != Some(&value.0);
        let Raw(value) = subscription.wait_for(is_new).await.map_err(failed)?;
        previous = Some(value.clone());
        events.send_with(Notice::Value(value), credit).await;
    }
}

/// A ticket without a token is requested first.
pub(crate) async fn play(client: Client, module: i32, ticket: Ticket, events: Sender) -> Completion {
    let game = if ticket.token.is_empty() {
        MatchClient::join_by_id(&client, module, ticket.match_id).await?
    } else {
        MatchClient::join(&client, module, ticket).await?
    };
    events.send(Notice::Joined(game.clone())).await;
    send_states(&game, &events).await;
    Ok(Notice::Ended(game.ended().await?))
}

pub(crate) async fn follow(world: ZoneClient, events: Sender) -> Completion {
    let world = Arc::new(world);
    let mut visit = world.visit();
    loop {
        events.send(Notice::Visit { visit: visit.clone(), world: world.clone() }).await;
        send_states(&visit, &events).await;
        visit = world.next_visit().await?;
    }
}

async fn send_states(game: &MatchClient, events: &Sender) {
    let credits = Arc::new(Semaphore::new(UNPOLLED_MAX));
    loop {
        let credit = credits.clone().acquire_owned().await.ok();
        let Some(state) = game.next_state().await else { return };
        events.send_with(Notice::State(state), credit).await;
    }
}

fn reply(client: &Client, outcome: Result<Raw, Error>) -> Completion {
    outcome.map(|Raw(body)| Notice::Reply(body)).map_err(|error| Failure::of_request(client, &error))
}
