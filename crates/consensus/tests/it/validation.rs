//! A member's responses to non-members, impersonation and invalid messages.

use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use base::{Epoch, Generation, NodeId};
use consensus::{Config, DiskSpace, Group, member_id};
use net::Tcp;
use net::calls::CallError;
use net::hello::{self, HelloError, LocalIdentity, Proof, Role};
use net::inbox::SCRATCH_BYTES;
use net::link::{Closed, Handler, Link};
use prost::Message;
use tempfile::TempDir;
use wire::code;
use wire::node::{Frame, Meta};
use wire::raft::{
    Append, AppendAnswer, Commands, Entry, Install, InstallAnswer, LogId, Poll, PollAnswer, Sender,
    SnapshotMeta, TERM_MAX, Vote, VoteAnswer, VoteRequest, append_answer, entry,
};

use crate::cluster::{SOON, leader, members, propose, setups, start, start_in};
use crate::ledger::{Ledger, add};

/// Two members of three. The test plays the third.
struct Pair {
    dir: TempDir,
    groups: Vec<Group<Ledger>>,
    address: String,
    /// Free disk space of the members.
    free: Arc<AtomicU64>,
}

async fn pair() -> Pair {
    let dir = tempfile::tempdir().unwrap();
    let setups = setups(&dir, &["a", "b", "third"]);
    let config = Config { snapshot_bytes_max: 200_000, ..Config::new("g") };
    let free = Arc::new(AtomicU64::new(1_000));
    let mut groups = Vec::new();
    for setup in &setups {
        let reported = free.clone();
        let room = DiskSpace::told(move || Some(reported.load(Ordering::Relaxed)), 500);
        groups.push(start_in(setup, &members(&setups), config.clone(), room).await.unwrap());
    }
    propose(&groups, &add("x")).await;
    groups.pop().unwrap().stop().await;
    for group in &groups {
        group
            .wait(SOON, |status| status.leader.as_ref().is_some_and(|leader| leader.node != "third"))
            .await
            .unwrap();
    }
    propose(&groups, &add("x")).await;
    Pair { dir, groups, address: setups[0].member.address.clone(), free }
}

struct ResponsesOnly;

impl Handler for ResponsesOnly {
    fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        panic!("unexpected message kind {}", frame.meta.kind.0);
    }
}

/// A node of this name, connected to the first member.
async fn connect(address: &str, cluster: &str, name: &str, role: Role) -> Result<Link, HelloError> {
    let mut stream = Tcp::dial(address).await.unwrap();
    let ours = LocalIdentity {
        cluster: cluster.into(),
        node: NodeId::new(name).unwrap(),
        role,
        epoch: Epoch(1),
        worker: 0,
    };
    let proof = Proof::Loopback("127.0.0.1:1".parse().unwrap());
    let peer = hello::offer(&mut stream, &proof, &ours, &[Role::Arbiter]).await?;
    let (mut read, write) = tokio::io::split(stream);
    let link = Link::new(peer, Generation(1), write);
    let serving = link.clone();
    tokio::spawn(async move {
        let mut scratch = vec![0; SCRATCH_BYTES];
        net::link::serve(&serving, &mut read, &mut scratch, &mut ResponsesOnly).await
    });
    Ok(link)
}

fn id(name: &str) -> u64 {
    member_id(&NodeId::new(name).unwrap())
}

fn sender(name: &str) -> Option<Sender> {
    Some(Sender { group: "g".into(), member: id(name), membership: None })
}

fn vote(name: &str, term: u64, committed: bool) -> Option<Vote> {
    Some(Vote { term, member: id(name), committed })
}

async fn ask<A: Message + Default>(
    link: &Link,
    kind: wire::node::Kind,
    head: &impl Message,
    body: &[u8],
) -> Result<A, CallError> {
    let head = head.encode_to_vec();
    let (head, body) = if body.is_empty() { (Vec::new(), head) } else { (head, body.to_vec()) };
    link.call_with(Meta::notice(kind), &head, &body, Duration::from_secs(5)).await
}

async fn append(link: &Link, request: &Append) -> Result<AppendAnswer, CallError> {
    ask(link, wire::raft::APPEND, request, &[]).await
}

async fn elect(link: &Link, request: &VoteRequest) -> Result<VoteAnswer, CallError> {
    ask(link, wire::raft::VOTE, request, &[]).await
}

fn code<A: std::fmt::Debug>(answer: Result<A, CallError>) -> i32 {
    match answer {
        Err(CallError::Refused(refusal)) => refusal.code,
        other => panic!("it was not refused: {other:?}"),
    }
}

/// Checks that the group is unchanged and still commits.
async fn unharmed(pair: &Pair) {
    propose(&pair.groups, &add("x")).await;
    let leader = leader(&pair.groups).await;
    assert!(leader.status().term < 100, "{:?}", leader.status());
    let names = fs::read_dir(pair.dir.path().join("a/snapshots")).unwrap().count();
    assert_eq!(names, 0, "a file was left");
}

/// Holds: BI-097.
#[tokio::test]
async fn non_members_are_rejected() {
    let pair = pair().await;
    for (cluster, role) in [("other", Role::Arbiter), ("c", Role::Provider)] {
        match connect(&pair.address, cluster, "third", role).await {
            Err(HelloError::RefusedByPeer(refusal)) => {
                assert!([code::BAD_HELLO.number, code::ROLE_VIOLATION.number].contains(&refusal.code));
            }
            other => panic!("{cluster}: {other:?}"),
        }
    }
    let stranger = connect(&pair.address, "c", "stranger", Role::Arbiter).await.unwrap();
    let request = VoteRequest { sender: sender("stranger"), vote: vote("stranger", 50, false), last: None };
    assert_eq!(code(elect(&stranger, &request).await), code::NOT_MEMBER.number);
    let request =
        Append { sender: sender("stranger"), vote: vote("stranger", 50, true), ..Append::default() };
    assert_eq!(code(append(&stranger, &request).await), code::NOT_MEMBER.number);
    let head = Install { sender: sender("stranger"), vote: vote("stranger", 50, true), ..Install::default() };
    let head = Install { meta: Some(meta()), ..head };
    assert_eq!(
        code(ask::<InstallAnswer>(&stranger, wire::raft::INSTALL, &head, b"x").await),
        code::NOT_MEMBER.number
    );
    // A node that claims another member's ID.
    let lies = VoteRequest { sender: sender("third"), vote: vote("third", 50, false), last: None };
    assert_eq!(code(elect(&stranger, &lies).await), code::IDENTITY_MISMATCH.number);
    let third = connect(&pair.address, "c", "third", Role::Arbiter).await.unwrap();
    let lies = VoteRequest { sender: sender("third"), vote: vote("b", 50, false), last: None };
    assert_eq!(code(elect(&third, &lies).await), code::IDENTITY_MISMATCH.number);
    let group = Some(Sender { group: "h".into(), ..sender("third").unwrap() });
    let other = VoteRequest { sender: group, vote: vote("third", 50, false), last: None };
    assert_eq!(code(elect(&third, &other).await), code::NOT_MEMBER.number);
    unharmed(&pair).await;
}

/// Regardless of the sender and its claimed log.
/// Holds: BI-097, BI-098.
#[tokio::test]
async fn polls_change_nothing() {
    let pair = pair().await;
    let stranger = connect(&pair.address, "c", "stranger", Role::Arbiter).await.unwrap();
    let poll = async |sender, term| {
        let poll = Poll { sender, last: Some(LogId { term, member: 1, index: 9 }) };
        ask::<PollAnswer>(&stranger, wire::raft::POLL, &poll, &[]).await
    };
    // A stall can expire the leader's lease, and the member then grants pre-votes until it has a leader again.
    let denied = async || {
        let answer = poll(sender("stranger"), 500).await.unwrap();
        assert!(answer.last.is_some(), "{answer:?}");
        !answer.would_vote
    };
    servers::Poll::every_ms(10).until("the member denies the pre-vote", denied).await;

    assert_eq!(code(poll(sender("stranger"), u64::MAX).await), code::BAD_MESSAGE.number);
    assert_eq!(code(poll(None, 1).await), code::BAD_MESSAGE.number);
    assert_eq!(code(poll(sender("third"), 1).await), code::IDENTITY_MISMATCH.number);
    let other = Sender { group: "h".into(), ..sender("stranger").unwrap() };
    assert_eq!(code(poll(Some(other), 1).await), code::NOT_MEMBER.number);
    unharmed(&pair).await;
}

/// Holds: BI-098.
#[tokio::test]
async fn absurd_terms_and_entries_of_a_member_are_refused() {
    let pair = pair().await;
    let third = connect(&pair.address, "c", "third", Role::Arbiter).await.unwrap();
    for absurd in [1 << 63, u64::MAX, TERM_MAX + 1] {
        let request = VoteRequest { sender: sender("third"), vote: vote("third", absurd, false), last: None };
        assert_eq!(code(elect(&third, &request).await), code::BAD_MESSAGE.number);
        let request =
            Append { sender: sender("third"), vote: vote("third", absurd, true), ..Append::default() };
        assert_eq!(code(append(&third, &request).await), code::BAD_MESSAGE.number);
        let entry = Entry { id: Some(LogId { term: absurd, member: 1, index: 0 }), payload: None };
        let request = Append { sender: sender("third"), vote: vote("third", 1, true), ..Append::default() };
        let request = Append { entries: vec![entry], ..request };
        assert_eq!(code(append(&third, &request).await), code::BAD_MESSAGE.number);
    }
    // Entries that leave one out, and bytes that are nothing.
    let entry = Entry { id: Some(LogId { term: 1, member: 1, index: 7 }), payload: None };
    let request = Append { sender: sender("third"), vote: vote("third", 50, true), ..Append::default() };
    let request = Append { entries: vec![entry], ..request };
    assert_eq!(code(append(&third, &request).await), code::BAD_MESSAGE.number);
    let junk: Result<VoteAnswer, _> =
        third.call_with(Meta::notice(wire::raft::VOTE), &[], b"\xff\xff", Duration::from_secs(5)).await;
    assert_eq!(code(junk), code::BAD_MESSAGE.number);
    unharmed(&pair).await;
}

#[tokio::test]
async fn a_very_large_term_is_survived() {
    let pair = pair().await;
    let third = connect(&pair.address, "c", "third", Role::Arbiter).await.unwrap();
    let term = TERM_MAX - 10;
    let request = Append { sender: sender("third"), vote: vote("third", term, true), ..Append::default() };
    let answer = append(&third, &request).await.unwrap();
    assert!(matches!(answer.outcome, Some(append_answer::Outcome::Done(_))), "{answer:?}");
    // That leader does not exist, so the others elect one.
    let leads = |status: &consensus::Status| status.term > term && status.leader.is_some();
    for group in &pair.groups {
        group.wait(SOON, leads).await.unwrap();
    }
    propose(&pair.groups, &add("x")).await;
}

fn meta() -> SnapshotMeta {
    let id = LogId { term: 49, member: id("third"), index: 1_000 };
    SnapshotMeta {
        id: "s".into(),
        last: Some(id),
        membership: Some(wire::raft::Membership::default()),
        membership_at: Some(id),
        log_ms: 0,
    }
}

/// Invalid, mismatched, truncated and endless snapshots.
/// Holds: BI-099.
#[tokio::test]
async fn invalid_snapshots_leave_state_and_no_file() {
    let pair = pair().await;
    let third = connect(&pair.address, "c", "third", Role::Arbiter).await.unwrap();
    let piece = async |offset, bytes: &[u8], done| {
        let install = Install {
            sender: sender("third"),
            vote: vote("third", 50, true),
            meta: Some(meta()),
            offset,
            done,
            to_learner: false,
        };
        ask::<InstallAnswer>(&third, wire::raft::INSTALL, &install, bytes).await
    };
    assert_eq!(code(piece(0, b"no snapshot", true).await), code::BAD_MESSAGE.number);
    let mut other = SnapshotMeta { id: "other".into(), ..meta() };
    let whole =
        |meta: &SnapshotMeta| consensus::format::Writer::begin(Vec::new(), meta).unwrap().end().unwrap();
    assert_eq!(code(piece(0, &whole(&other), true).await), code::BAD_MESSAGE.number);
    other = meta();
    let bytes = whole(&other);
    assert_eq!(code(piece(0, &bytes[..bytes.len() - 1], true).await), code::BAD_MESSAGE.number);
    // A skipped chunk, and a chunk without a transfer.
    assert!(!piece(0, &bytes[..10], false).await.unwrap().restart);
    assert!(piece(11, &bytes[11..], true).await.unwrap().restart);
    assert!(piece(10, &bytes[10..], true).await.unwrap().restart);
    // An endless snapshot.
    let zeros = vec![0; 60_000];
    let mut offset = 0;
    let refused = loop {
        match piece(offset, &zeros, false).await {
            Ok(_) => offset += zeros.len() as u64,
            refused => break code(refused),
        }
    };
    assert_eq!((refused, offset), (code::LIMIT.number, 180_000));
    let first = pair.groups[0].look(Ledger::clone);
    assert!(first.sums.contains_key("x"));
    unharmed(&pair).await;
}

/// It remains a follower and accepts heartbeats.
#[tokio::test]
async fn follower_with_low_disk_space_rejects_entries() {
    let pair = pair().await;
    let third = connect(&pair.address, "c", "third", Role::Arbiter).await.unwrap();
    pair.free.store(0, Ordering::Relaxed);
    let commands = Commands { elapsed_ms: 0, commands: vec!["y".into()] };
    let id = Some(LogId { term: 50, member: id("third"), index: 0 });
    let entry = Entry { id, payload: Some(entry::Payload::Commands(commands)) };
    let request = Append { sender: sender("third"), vote: vote("third", 50, true), ..Append::default() };
    let request = Append { entries: vec![entry], ..request };
    assert_eq!(code(append(&third, &request).await), code::NO_ROOM.number);
    pair.free.store(1_000, Ordering::Relaxed);
    // The leader's disk was full too. If it noticed, it steps down, and a proposal's outcome may be unknown.
    let recovered = async {
        while leader(&pair.groups).await.propose(add("x")).await.is_err() {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(SOON, recovered).await.unwrap();
    unharmed(&pair).await;
}

/// Otherwise it would wait for entries that no member has.
/// Holds: BI-098, BI-099.
#[tokio::test]
async fn new_learner_persists_nothing_from_invalid_calls() {
    let dir = tempfile::tempdir().unwrap();
    let setup = setups(&dir, &["new"]).remove(0);
    let group = start(&setup, &[], Config::new("g")).await.unwrap();
    let third = connect(&setup.member.address, "c", "third", Role::Arbiter).await.unwrap();
    let sender = Some(Sender { membership: meta().last, ..sender("third").unwrap() });
    let poll = Poll { sender: sender.clone(), last: None };
    let owed = async || ask::<PollAnswer>(&third, wire::raft::POLL, &poll, &[]).await.unwrap().last;
    let waits = async {
        while group.json()["waits"].is_null() {
            assert_eq!(owed().await, None);
        }
    };
    tokio::time::timeout(SOON, waits).await.unwrap();
    let request = |vote| Append { sender: sender.clone(), vote, to_learner: true, ..Append::default() };
    assert_eq!(code(append(&third, &request(vote("third", 50, false))).await), code::BAD_MESSAGE.number);
    for (term, elected, meta) in [(50, true, None), (50, false, Some(meta())), (48, true, Some(meta()))] {
        let (sender, vote) = (sender.clone(), vote("third", term, elected));
        let head = Install { sender, vote, meta, to_learner: true, ..Install::default() };
        let answer = ask::<InstallAnswer>(&third, wire::raft::INSTALL, &head, b"x").await;
        assert_eq!(code(answer), code::BAD_MESSAGE.number);
    }
    assert_eq!(owed().await, None);
    append(&third, &request(vote("third", 50, true))).await.unwrap();
    assert_eq!(owed().await, meta().last);
}
