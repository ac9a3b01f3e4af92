//! Tests of the event loop over channels.

use prost::Message;
use tokio_stream::StreamExt;
use tokio_stream::wrappers::ReceiverStream;
use wire::directory::{self as msg, from_directory::Kind as From, to_directory::Kind as To};

use net::hello::Proof;
use node::listen::Caller;

use super::*;
use crate::config::ServiceManagerConfig;
use crate::server::{Answers, outbox, session};

struct World {
    inputs: mpsc::Sender<Input>,
    over: CancellationToken,
    sessions: u64,
}

impl World {
    fn new() -> Self {
        let settings = ServiceManagerConfig::default().settings("c", 100);
        let clock = Clock::start();
        let (inputs, receiver) = mpsc::channel(8);
        let over = CancellationToken::new();
        let (dials, _) = mpsc::channel(1);
        let core = Directory::new(settings, clock.now());
        let hub = Hub::new(core, clock, Persistence::Nowhere, dials, Arc::default());
        tokio::spawn(hub.decide(receiver, over.clone()));
        Self { inputs, over, sessions: 0 }
    }

    /// Opens a session with a send buffer of `outbox_max` and sends its hello.
    async fn join(
        &mut self,
        node: &str,
        outbox_max: usize,
    ) -> (mpsc::Sender<Result<msg::ToDirectory, tonic::Status>>, Answers) {
        let (to, from) = mpsc::channel(64);
        let (outbox, answers) = outbox(outbox_max, 1 << 20);
        self.sessions += 1;
        let addr = ([127, 0, 0, 1], 9).into();
        let caller = Caller { addr, proof: Proof::Loopback(addr) };
        let session = session(
            Generation(self.sessions),
            caller,
            ReceiverStream::new(from),
            outbox,
            self.inputs.clone(),
        );
        tokio::spawn(session);
        let (cluster, proto) = ("c".to_owned(), crate::registry::PROTO);
        let hello = msg::Hello { cluster, node: node.to_owned(), proto, ..Default::default() };
        say(&to, To::Hello(hello)).await;
        (to, answers)
    }
}

async fn say(to: &mpsc::Sender<Result<msg::ToDirectory, tonic::Status>>, kind: To) {
    to.send(Ok(msg::ToDirectory { kind: Some(kind) })).await.unwrap();
}

async fn receive(answers: &mut Answers) -> Option<From> {
    let said = answers.next().await?.unwrap();
    msg::FromDirectory::decode(said).unwrap().kind
}

#[tokio::test(start_paused = true)]
async fn slow_session_is_closed_and_others_are_served() {
    let mut world = World::new();
    let (slow, mut unread) = world.join("slow", 4).await;
    let (quick, mut read) = world.join("quick", 64).await;
    assert!(matches!(receive(&mut read).await, Some(From::Welcome(_))));
    say(&slow, To::Subscribe(msg::Subscribe { name: "m/".to_owned(), loads: false })).await;
    for seq in 0..8 {
        let name = format!("m/{seq}");
        let service = msg::Service { name, ..Default::default() };
        say(&quick, To::Register(msg::Register { seq, services: vec![service] })).await;
        assert!(
            matches!(receive(&mut read).await, Some(From::Registered(registered)) if registered.code == 0)
        );
    }
    // The queued messages are delivered, then the stream and the reading half end.
    let mut kept = 0;
    while receive(&mut unread).await.is_some() {
        kept += 1;
    }
    assert_eq!(kept, 4);
    slow.closed().await;
}

#[tokio::test(start_paused = true)]
async fn unreadable_message_ends_its_session_and_delays_no_other() {
    let mut world = World::new();
    let (faulty, mut refused) = world.join("faulty", 64).await;
    let (game, _unread) = world.join("game-1", 64).await;
    let (linkd, mut updates) = world.join("linkd-1", 64).await;
    say(&linkd, To::Subscribe(msg::Subscribe { name: "m/".to_owned(), loads: false })).await;
    while !matches!(receive(&mut updates).await.unwrap(), From::Snapshot(_)) {}

    let began = tokio::time::Instant::now();
    faulty.send(Err(tonic::Status::out_of_range("the message is too large"))).await.unwrap();
    while refused.next().await.unwrap().is_ok() {}
    faulty.closed().await;

    let service = msg::Service { name: "m/1".to_owned(), ..Default::default() };
    say(&game, To::Register(msg::Register { seq: 1, services: vec![service] })).await;
    while !matches!(receive(&mut updates).await.unwrap(), From::Delta(_)) {}
    assert!(began.elapsed() <= TICK, "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn stopping_the_loop_ends_every_session() {
    let mut world = World::new();
    let (to, mut answers) = world.join("game-1", 64).await;
    assert!(matches!(receive(&mut answers).await, Some(From::Welcome(_))));
    world.over.cancel();
    assert!(receive(&mut answers).await.is_none());
    to.closed().await;
}

/// With a paused clock, the loop's own ticks expire a node after three missed heartbeats.
///
/// Holds: H-11.
#[tokio::test(start_paused = true)]
async fn loop_expires_leases() {
    let mut world = World::new();
    let (_to, mut answers) = world.join("game-1", 64).await;
    let begun = tokio::time::Instant::now();
    assert!(matches!(receive(&mut answers).await, Some(From::Welcome(_))));
    // The warm-up also ends at 15 s.
    let end = loop {
        match receive(&mut answers).await {
            Some(From::Warm(_)) => {}
            other => break other,
        }
    };
    assert!(matches!(end, Some(From::Refused(refused)) if refused.code == wire::code::TIMEOUT.number));
    let took = begun.elapsed();
    assert!(took >= Duration::from_secs(15) && took < Duration::from_secs(15) + 2 * TICK, "{took:?}");
}
