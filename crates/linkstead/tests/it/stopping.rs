//! Graceful shutdown: reject new requests, finish running ones, then send a goodbye.

use std::sync::Arc;
use std::time::Duration;

use base::{Epoch, NodeId, Span};
use linkstead::code;
use linkstead::embedding::{Env, Linkds};
use linkstead::testing::simulated;
use net::link::Closed;
use node::lifecycle::Budgets;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use wire::link::{self, message};

use crate::game::{Hall, Stage, game, word};
use crate::linkd::{Gateway, Provider, pair, until};

pub const PATIENT: Budgets = Budgets {
    propagation: Span::ZERO,
    close: Span::secs(2),
    drain: Span::secs(20),
    save: Span::secs(5),
    grace: Span::secs(30),
};

/// Holds: G-13, G-14.
#[simulated]
async fn shutdown_drains_requests_then_says_goodbye() {
    let gateway = Gateway::new("linkd-1", 3).await;
    let (builder, stage) = game();
    let linkds = watch::channel(Arc::new(vec![gateway.listed(1)])).1;
    let fixed = Linkds::Fixed { epoch: Epoch(7), linkds };
    let mut env = Env::new("test", NodeId::new("game-1").unwrap(), fixed);
    env.budgets = PATIENT;
    let running = Arc::new(builder.start(crate::config(), env, Default::default()).await.unwrap());
    let mut linkd = gateway.accept().await;
    linkd.introduce().await;
    linkd.open(1, "alice", None);
    linkd.request(1, Hall::HOLD, 1, &word("long"));
    until(&running, "held", |_| stage.lines() == ["begin long"]).await;
    let stopping = tokio::spawn({
        let running = running.clone();
        async move { running.stop().await }
    });
    assert_eq!(linkd.call::<message::Disable>(link::DISABLE).await, message::Disable { disabled: true });
    until(&running, "draining", |status| status["links"][0]["draining"] == true).await;
    linkd.request(1, Hall::ECHO, 2, &word("too late"));
    assert_eq!(linkd.sent().await.result(2), code::SHUTTING_DOWN.result());
    assert!(!stopping.is_finished());
    stage.gate.0.add_permits(1);
    assert_eq!(linkd.sent().await.result(1), 0);
    let closed = linkd.ended().await;
    assert!(
        matches!(&closed, Closed::Goodbye(refusal) if refusal.code == code::SHUTTING_DOWN.number),
        "{closed}"
    );
    stopping.await.unwrap().unwrap();
    // The shutdown waited for the session-end hook, which ran last.
    let gone = format!("gone alice Some({})", code::UNAVAILABLE.number);
    assert_eq!(stage.lines(), ["begin long".to_owned(), "end long".to_owned(), gone]);
}

/// Holds: G-15, G-16.
#[simulated]
async fn drain_timeout_is_reported() {
    let (builder, stage) = game();
    let (running, _gateway, mut linkd) = pair(builder, crate::config()).await;
    linkd.open(1, "alice", None);
    linkd.request(1, Hall::HOLD, 1, &word("for ever"));
    until(&running, "held", |_| stage.lines() == ["begin for ever"]).await;
    let answering = tokio::spawn(async move {
        linkd.call::<message::Disable>(link::DISABLE).await;
        linkd.ended().await
    });
    let stopped = tokio::time::timeout(Duration::from_secs(10), running.stop()).await.unwrap();
    let text = stopped.unwrap_err().to_string();
    assert!(text.contains("cut off"), "{text}");
    answering.await.unwrap();
    // A second stop returns the same outcome immediately.
    assert!(running.stop().await.is_err());
}

/// Stops a provider while a request is held, and returns `after` the start of the stop.
async fn stop_during_a_request(after: Span) -> (JoinHandle<linkstead::Result<()>>, Arc<Stage>, Provider) {
    let gateway = Gateway::new("linkd-1", 3).await;
    let (builder, stage) = game();
    let linkds = watch::channel(Arc::new(vec![gateway.listed(1)])).1;
    let node = NodeId::new("game-1").expect("a plain name");
    let mut env = Env::new("test", node, Linkds::Fixed { epoch: Epoch(7), linkds });
    env.budgets = Budgets { drain: Span::secs(1), save: Span::secs(8), ..PATIENT };
    let running = builder.start(crate::config(), env, Default::default()).await.expect("it starts");

    let mut linkd = gateway.accept().await;
    linkd.introduce().await;
    linkd.open(1, "alice", None);
    linkd.request(1, Hall::HOLD, 1, &word("long"));
    until(&running, "held", |_| stage.lines() == ["begin long"]).await;

    let stopping = tokio::spawn(async move { running.stop().await });
    linkd.call::<message::Disable>(link::DISABLE).await;
    // Sleep: in virtual time, to a moment within the save stage.
    tokio::time::sleep(after.into()).await;
    (stopping, stage, linkd)
}

/// The drain ends after 1 s, and the save stage waits 2 s more.
#[simulated]
async fn request_that_ends_in_the_save_stage_replies() {
    let (stopping, stage, mut linkd) = stop_during_a_request(Span::secs(2)).await;
    stage.gate.0.add_permits(1);
    assert_eq!(linkd.sent().await.result(1), 0);

    linkd.ended().await;
    stopping.await.unwrap().unwrap();
}

/// Its player has got PROVIDER_BROKEN by then.
#[simulated]
async fn request_does_not_continue_after_the_goodbye() {
    let (stopping, stage, linkd) = stop_during_a_request(Span::ZERO).await;
    linkd.ended().await;
    stage.gate.0.add_permits(1);

    assert!(stopping.await.unwrap().is_err());
    let gone = format!("gone alice Some({})", code::UNAVAILABLE.number);
    assert_eq!(stage.lines(), ["begin long".to_owned(), gone]);
}

/// Dropping it stops it: the linkd sees its connection end.
#[simulated]
async fn a_dropped_provider_is_gone() {
    let (builder, _stage) = game();
    let (running, _gateway, linkd) = pair(builder, crate::config()).await;
    drop(running);
    linkd.ended().await;
}

/// Found by simulation: once a linkd has seen a newer incarnation of this node, redialling can never succeed.
///
/// Holds: H-16, Z-24.
#[simulated]
async fn superseded_provider_stops() {
    let (builder, _stage) = game();
    let (running, _gateway, linkd) = pair(builder, crate::config()).await;
    linkd.link.goodbye(&code::STALE_EPOCH, "game-1 is known with epoch 9, not 7");
    let stopped =
        tokio::time::timeout(Duration::from_secs(20), running.stopped()).await.expect("it keeps redialling");
    assert!(stopped.unwrap_err().to_string().contains("STALE_EPOCH"));
}
