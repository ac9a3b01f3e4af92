//! Tests of the session over channels with a paused clock: its messages and timeouts.

use std::convert::Infallible;

use tokio::task::JoinHandle;
use tokio_stream::wrappers::ReceiverStream;
use wire::code;

use super::*;
use crate::config::NodeConfig;
use crate::discovery::{Claim, ClaimError, Join, Service};

/// The service manager's side of one session.
struct Peer {
    to: mpsc::Sender<Result<msg::FromDirectory, Infallible>>,
    from: mpsc::Receiver<msg::ToDirectory>,
    end: JoinHandle<End>,
}

fn handle() -> Directory {
    let node_config = NodeConfig {
        cluster: "c".to_owned(),
        host: "hostA".to_owned(),
        service_manager: Vec::new(),
        ..NodeConfig::default()
    };
    Directory::alone(Join::new(
        &node_config,
        NodeId::new("game-1").unwrap(),
        "provider",
        String::new(),
        net::Security::Insecure,
    ))
}

impl Peer {
    fn meet(service_manager: &Directory) -> Self {
        let (to, answers) = mpsc::channel(64);
        let (outbox, from) = mpsc::channel(64);
        let service_manager = service_manager.clone();
        let end =
            tokio::spawn(
                async move { session(&service_manager, ReceiverStream::new(answers), outbox).await },
            );
        Self { to, from, end }
    }

    async fn admit(service_manager: &Directory, epoch: u64) -> Self {
        let mut peer = Self::meet(service_manager);
        assert!(matches!(peer.received().await, To::Hello(_)));
        let welcome =
            msg::Welcome { epoch, heartbeat_ms: 5_000, ttl_ms: 15_000, proto: PROTO, ..Default::default() };
        peer.say(From::Welcome(welcome)).await;
        peer
    }

    async fn say(&self, kind: From) {
        self.to.send(Ok(msg::FromDirectory { kind: Some(kind) })).await.unwrap();
    }

    async fn received(&mut self) -> To {
        self.from.recv().await.unwrap().kind.unwrap()
    }
}

fn service(name: &str) -> Service {
    Service { name: name.to_owned(), ..Service::default() }
}

/// Every session resends services first, then each subscription once.
///
/// Holds: Z-22.
#[tokio::test(start_paused = true)]
async fn each_session_replays_services_and_subscriptions() {
    let service_manager = handle();
    service_manager.register(vec![service("m/7")]);
    let _linkd = service_manager.subscribe("linkd");
    let mut epochs = service_manager.epoch_changes();
    for round in 0..2 {
        let mut peer = Peer::admit(&service_manager, 7).await;
        assert!(matches!(peer.received().await, To::Register(register) if register.services.len() == 1));
        assert!(matches!(peer.received().await, To::Subscribe(subscribe) if subscribe.name == "linkd"));
        if round == 0 {
            service_manager.register(vec![service("m/8")]);
            let _all = service_manager.subscribe("m/");
            let next = peer.received().await;
            assert!(
                matches!(&next, To::Register(register) if register.services[0].name == "m/8"),
                "{next:?}"
            );
        }
        assert!(matches!(peer.received().await, To::Subscribe(subscribe) if subscribe.name == "m/"));
        // Nothing is sent twice: the next message is a heartbeat.
        assert!(matches!(peer.received().await, To::Heartbeat(_)));
        assert!(service_manager.connected());
        drop(peer.to);
        assert!(matches!(peer.end.await.unwrap(), End::Closed(_)));
        assert!(!service_manager.connected());
    }
    assert_eq!((*epochs.borrow_and_update(), service_manager.epoch().await), (Epoch(7), Ok(Epoch(7))));
    // Another start was admitted meanwhile; this one learns it.
    let _peer = Peer::admit(&service_manager, 9).await;
    epochs.changed().await.unwrap();
    assert_eq!(*epochs.borrow(), Epoch(9));
}

#[tokio::test(start_paused = true)]
async fn hello_reports_own_and_highest_seen_epoch() {
    let service_manager = handle();
    let _all = service_manager.subscribe("/");
    let mut peer = Peer::admit(&service_manager, 7).await;
    let other = msg::Service { name: "m".to_owned(), ..Default::default() };
    let other =
        msg::Instance { node: "game-2".to_owned(), epoch: 90, service: Some(other), unreachable: false };
    let list =
        msg::Snapshot { name: "/".to_owned(), revision: 3, instances: vec![other], ..Default::default() };
    peer.say(From::Snapshot(list)).await;
    peer.say(From::Ping(msg::Ping { nonce: 5 })).await;
    while !matches!(peer.received().await, To::Pong(msg::Pong { nonce: 5 })) {}
    drop(peer);
    let mut peer = Peer::meet(&service_manager);
    let hello = peer.received().await;
    assert!(
        matches!(&hello, To::Hello(hello) if (hello.epoch, hello.epoch_seen_max) == (7, 90)),
        "{hello:?}"
    );
}

/// The peer's epoch is reported in the next session although no list contained it.
#[tokio::test(start_paused = true)]
async fn hello_reports_the_epoch_of_an_unlisted_peer() {
    let service_manager = handle();
    let peer = Peer::admit(&service_manager, 7).await;
    service_manager.met(Epoch(95));
    drop(peer);
    let mut peer = Peer::meet(&service_manager);
    let hello = peer.received().await;
    assert!(matches!(&hello, To::Hello(hello) if hello.epoch_seen_max == 95), "{hello:?}");
}

#[tokio::test(start_paused = true)]
async fn unresponsive_session_ends_after_one_lease() {
    let service_manager = handle();
    let peer = Peer::admit(&service_manager, 7).await;
    let before = Instant::now();
    assert_eq!(peer.end.await.unwrap(), End::Silent(Duration::from_secs(15)));
    assert_eq!(before.elapsed(), Duration::from_secs(15));

    let mut peer = Peer::meet(&service_manager);
    assert!(matches!(peer.received().await, To::Hello(_)));
    assert_eq!(peer.end.await.unwrap(), End::Silent(ADMISSION_TIMEOUT));
}

#[tokio::test(start_paused = true)]
async fn leave_sends_bye_and_a_rejection_names_both_hosts() {
    let service_manager = handle();
    let mut peer = Peer::admit(&service_manager, 7).await;
    while !service_manager.connected() {
        tokio::task::yield_now().await;
    }
    service_manager.shared.leave.cancel();
    assert!(matches!(peer.received().await, To::Bye(_)));
    drop(peer.to);
    assert_eq!(peer.end.await.unwrap(), End::Left);

    let mut peer = Peer::meet(&handle());
    assert!(matches!(peer.received().await, To::Hello(_)));
    let code = code::DUPLICATE_NODE.number;
    peer.say(From::Refused(msg::Refused { code, other_host: "hostB".to_owned(), ..Default::default() }))
        .await;
    let end = peer.end.await.unwrap();
    assert!(
        matches!(&end, End::Refused(error) if error.is_final())
            && end.to_string().contains("hostB")
            && end.to_string().contains("hostA"),
        "{end}"
    );
}

/// An unexpected message ends the session with a reason and has no other effect.
#[tokio::test(start_paused = true)]
async fn unexpected_message_ends_the_session() {
    for first in [From::Warm(msg::Warm::default()), From::Welcome(msg::Welcome::default())] {
        let mut peer = Peer::meet(&handle());
        assert!(matches!(peer.received().await, To::Hello(_)));
        peer.say(first).await;
        assert!(matches!(peer.end.await.unwrap(), End::OutOfOrder(_)));
    }
    let peer = Peer::admit(&handle(), 7).await;
    peer.say(From::Welcome(msg::Welcome { epoch: 8, ..Default::default() })).await;
    assert!(matches!(peer.end.await.unwrap(), End::OutOfOrder(_)));
}

/// Granted claims are replayed to the next service manager before any new one.
///
/// Holds: BI-022.
#[tokio::test(start_paused = true)]
async fn granted_claims_are_replayed() {
    let service_manager = handle();
    let claim = |key: &str| Claim {
        key: key.to_owned(),
        value: b"linkd-1".to_vec(),
        ttl: Duration::from_secs(60),
        outlives_node: true,
    };
    let patience = Duration::from_secs(2);
    assert_eq!(service_manager.claim(claim("t/1"), patience).await, Err(ClaimError::NotNow));
    let mut peer = Peer::admit(&service_manager, 7).await;
    while !service_manager.connected() {
        tokio::task::yield_now().await;
    }
    for (key, code, expected) in [
        ("t/1", 0, Ok(())),
        ("t/2", code::TAKEN.number, Err(ClaimError::Taken)),
        ("t/3", code::BUSY.number, Err(ClaimError::NotNow)),
    ] {
        let asking = service_manager.clone();
        let pending = claim(key);
        let pending = tokio::spawn(async move { asking.claim(pending, patience).await });
        let To::Claim(claim) = peer.received().await else { panic!("a claim") };
        assert_eq!((claim.key.as_str(), claim.replay, claim.ttl_ms), (key, false, 60_000));
        peer.say(From::Claimed(msg::Claimed { seq: claim.seq, code, ..Default::default() })).await;
        assert_eq!(pending.await.unwrap(), expected);
    }
    // A timeout and the end of the session both leave the outcome unknown.
    assert_eq!(service_manager.claim(claim("t/4"), patience).await, Err(ClaimError::Unknown));
    let asking = service_manager.clone();
    let pending = claim("t/5");
    let pending = tokio::spawn(async move { asking.claim(pending, patience).await });
    while !matches!(peer.received().await, To::Claim(claim) if claim.key == "t/5") {}
    drop(peer);
    assert_eq!(pending.await.unwrap(), Err(ClaimError::Unknown));

    let mut peer = Peer::admit(&service_manager, 7).await;
    let To::Claim(claim) = peer.received().await else { panic!("a replay") };
    assert_eq!((claim.key.as_str(), claim.replay), ("t/1", true));
    assert!(claim.ttl_ms > 50_000 && claim.ttl_ms < 60_000, "{}", claim.ttl_ms);
    assert!(matches!(peer.received().await, To::Heartbeat(_)), "only granted claims are replayed");
}

/// A new claim at the start of a session waits for one batch of the replay at most.
#[tokio::test(start_paused = true)]
async fn replay_does_not_delay_new_claims() {
    let service_manager = handle();
    let claim = |key: String| Claim {
        key,
        value: b"linkd-1".to_vec(),
        ttl: Duration::from_secs(600),
        outlives_node: true,
    };
    let mut peer = Peer::admit(&service_manager, 7).await;
    while !service_manager.connected() {
        tokio::task::yield_now().await;
    }
    for number in 0..2_000 {
        let (asking, claim) = (service_manager.clone(), claim(format!("old/{number}")));
        let pending = tokio::spawn(async move { asking.claim(claim, Duration::from_secs(9)).await });
        let seq = loop {
            if let To::Claim(claim) = peer.received().await {
                break claim.seq;
            }
        };
        peer.say(From::Claimed(msg::Claimed { seq, ..Default::default() })).await;
        pending.await.unwrap().unwrap();
    }
    drop(peer);
    let mut peer = Peer::admit(&service_manager, 7).await;
    let To::Claim(first) = peer.received().await else { panic!("a replay") };
    assert!(first.replay);
    let (asking, new) = (service_manager.clone(), claim("new".to_owned()));
    let pending = tokio::spawn(async move { asking.claim(new, Duration::from_secs(9)).await });
    let mut again = 1;
    let seq = loop {
        match peer.received().await {
            To::Claim(claim) if claim.replay => again += 1,
            To::Claim(claim) => break claim.seq,
            _ => {}
        }
    };
    assert!(again <= 256, "{again} claims were replayed first");
    peer.say(From::Claimed(msg::Claimed { seq, ..Default::default() })).await;
    pending.await.unwrap().unwrap();
    // The remaining batches follow as the service manager acknowledges them.
    while again < 2_000 {
        match peer.received().await {
            To::Claim(claim) if claim.replay => again += 1,
            To::Heartbeat(beat) => peer.say(From::Heartbeat(beat)).await,
            _ => {}
        }
    }
}

#[tokio::test(start_paused = true)]
async fn longest_heartbeat_leaves_time_for_its_reply() {
    let mut peer = Peer::meet(&handle());
    let welcome =
        msg::Welcome { epoch: 1, heartbeat_ms: 60_000, ttl_ms: 600_000, proto: PROTO, ..Default::default() };
    peer.say(From::Welcome(welcome)).await;

    assert!(tokio::time::timeout(Duration::from_secs(61), &mut peer.end).await.is_err());
}
