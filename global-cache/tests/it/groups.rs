//! Two shards over real sockets.

use std::collections::BTreeMap;

use base::{Epoch, NodeId};
use global_cache::Config;
use global_cache::config::Mode;
use global_cache::server::{self, Env, NotMoved, Server};
use global_cache::slots::{self, FIRST, Slots};
use net::Security;
use net::calls::CallError;
use net::hello::Role;
use node::config::RaftConfig;
use wire::cache::{self, message, mode};
use wire::code;

use crate::world::{Provider, TIMEOUT, config, within};

struct Groups {
    first: Server,
    b: Server,
    _dir: tempfile::TempDir,
}

impl Groups {
    async fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let member = async |group: &str| {
            let at = net::port::reserve().unwrap();
            let node = format!("{group}-1");
            let raft = RaftConfig {
                listen: Some(at),
                data_dir: dir.path().join(group),
                members: vec![format!("{node}={at}")],
            };
            let config = Config { mode: Mode::Raft, raft, group: group.to_owned(), ..config() };
            let (node, epoch) = (NodeId::new(&node).unwrap(), Epoch(7));
            let env = Env { cluster: "test".into(), node, epoch, security: Security::Insecure };
            server::start(&config, env).await.unwrap()
        };
        let (first, b) = (member(FIRST).await, member("b").await);
        let address = |server: &Server| vec![server.addr.to_string()];
        let addresses = BTreeMap::from([(FIRST.to_owned(), address(&first)), ("b".to_owned(), address(&b))]);
        [&first, &b].into_iter().for_each(|server| server.meet(addresses.clone()));
        for server in [&first, &b] {
            within(server.slots().wait_for(Option::is_some)).await.unwrap();
        }
        Self { first, b, _dir: dir }
    }
}

fn refused<A: std::fmt::Debug>(answer: Result<A, CallError>) -> i32 {
    match answer {
        Err(CallError::Refused(refusal)) => refusal.code,
        other => panic!("{other:?}"),
    }
}

/// The old shard denies with MOVED, and the provider keeps its grant.
#[tokio::test(flavor = "multi_thread")]
async fn record_is_acquired_from_its_new_shard() {
    let Groups { first, b, _dir } = Groups::start().await;
    let mut a = Provider::dial(&first, "game-1", 1).await;
    let welcome = a.login(Vec::new()).await.unwrap();
    let held = a.modify(1, b"role/1").await;
    let slot = slots::of(cache::record(b"role/1")).to_string();
    let moved = first.move_slots(&slot.parse().unwrap(), "b").await.unwrap();
    assert_eq!(moved.slots, 1);
    a.ask(2, mode::MODIFY, 0, b"role/1");
    assert_eq!(a.denied().await, (2, code::MOVED.name));
    // Join the second shard with the session from the first.
    let there = Provider::dial(&b, "game-1", 1).await;
    assert_eq!(refused(there.login(Vec::new()).await), code::PROTOCOL_ORDER.number);
    let mut there = Provider::dial(&b, "game-1", 1).await;
    let join = message::Join { epoch: welcome.epoch, session: welcome.session };
    there.link.call::<message::Welcome>(cache::JOIN, &join, TIMEOUT).await.unwrap();
    there.ask(3, mode::MODIFY, held.seq, b"role/1");
    let again = there.granted().await;
    assert_eq!((again.seq, again.must_reload), (held.seq, 0), "it holds it still");
}

#[tokio::test(flavor = "multi_thread")]
async fn move_to_an_invalid_target_changes_nothing() {
    let Groups { first, b, _dir } = Groups::start().await;
    let nowhere = first.move_slots(&Slots::all(), "c").await.unwrap_err();
    assert!(matches!(&nowhere, NotMoved::Refused(why) if why.contains("\"c\"")), "{nowhere}");
    assert_eq!(first.move_slots(&Slots::all(), FIRST).await, Err(NotMoved::Here));
    assert_eq!(b.move_slots(&Slots::all(), FIRST).await.unwrap().slots, 0, "it has none");
    assert_eq!(*first.slots().borrow(), Some(Slots::all()));
    let alone = crate::world::global_cache(&config()).await;
    assert_eq!(alone.move_slots(&Slots::all(), "b").await, Err(NotMoved::Alone));
}

/// The next request is not blocked.
#[tokio::test(flavor = "multi_thread")]
async fn move_to_a_lost_shard_reports_the_stuck_slot() {
    let Groups { first, b, _dir } = Groups::start().await;
    let lost = async {
        within(b.slots().wait_for(|has| has.as_ref().is_some_and(|has| !has.0.is_empty()))).await.unwrap();
        b.stop().await;
    };
    let all = Slots::all();
    let (moved, ()) = tokio::join!(first.move_slots(&all, "b"), lost);
    assert!(matches!(moved, Err(NotMoved::Stuck { .. })), "{moved:?}");
    assert_eq!(first.move_slots(&all, FIRST).await, Err(NotMoved::Here));
}

/// Invalid messages from shards, and shard messages from providers, are rejected.
#[tokio::test(flavor = "multi_thread")]
async fn invalid_shard_messages_change_nothing() {
    let Groups { first, b: _b, _dir } = Groups::start().await;
    let dial = async |role| Provider::dial_as(role, &first, "odd", 1).await;
    let adopt = |group: &str, slot, facts| message::Adopt {
        group: group.to_owned(),
        slot,
        moves: 9,
        facts,
        ..message::Adopt::default()
    };
    let elsewhere = dial(Role::Arbiter).await;
    let other = adopt("c", 7, Vec::new());
    let answer = elsewhere.link.call::<message::Done>(cache::ADOPT, &other, TIMEOUT);
    assert_eq!(refused(answer.await), code::IDENTITY_MISMATCH.number);
    let nonsense = vec![message::Fact { key: vec![99].into(), value: vec![0; 1_000].into() }];
    for message in [adopt(FIRST, 256, Vec::new()), adopt(FIRST, 7, nonsense)] {
        let odd = dial(Role::Arbiter).await;
        odd.link.call::<message::Done>(cache::ADOPT, &message, TIMEOUT).await.unwrap_err();
        assert!(within(odd.ended).await.unwrap().contains(code::BAD_MESSAGE.name));
    }
    for (role, kind) in
        [(Role::Provider, cache::ADOPT), (Role::Arbiter, cache::LOGIN), (Role::Arbiter, cache::ACQUIRE)]
    {
        let odd = dial(role).await;
        odd.link.notice(kind, &[], &[]).unwrap();
        assert!(
            within(odd.ended).await.unwrap().contains(code::BAD_MESSAGE.name),
            "{role:?} must not send {kind:?}"
        );
    }
    assert_eq!(*first.slots().borrow(), Some(Slots::all()));
}
