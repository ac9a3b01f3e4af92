//! Recovery from a snapshot and the log, with exact ticks and epochs.

use servers::paused;
use tables::TableId;
use tables::backend::{ConditionalWrite, RecordWrite};
use wire::arena::Refusal;

use super::game::{CHEAT, FINISH, NO_AMMUNITION, PRIZE, SHOOT, WAIT};
use super::manual::{Owner, head, shown};
use super::world::{Fault, Player, World, arena, eventually, request, store_rows};
use crate::host::Host;
use crate::running::runner::Stop;
use crate::running::settle::deliver;
use crate::storage::{DATA, EXPIRIES, HEADS, Part, last_number};
use crate::{AbortCause, CommitMode};

/// Returns match 42 on host `a` with epoch 7, after input 99 in tick 99. Snapshots are 100 ticks apart.
async fn match42(bullets: u32) -> (World, Owner, Player) {
    let world = World::new(|config| config.snapshot_every = 100);
    let a = world.host("a");
    for number in 1..42 {
        let id = world.allocate(&a, &request(&number.to_string(), bullets)).await.id;
        world.run(|tx| arena(&a).cancel(tx, id)).await.unwrap();
    }
    assert_eq!(world.allocate(&a, &request("match42", bullets)).await.id, 42);
    let mut owner = Owner::start(&a, 42).await;
    for _ in 2..=7 {
        owner = Owner::take_over(&a, 42).await;
    }
    let mut ann = world.player(&a, "ann", 42).await;
    assert_eq!(owner.join(&mut ann).await.unwrap().epoch, 7);
    let first = owner.submit(&ann, 1, WAIT);
    for input in 2..=99 {
        assert_eq!(owner.play(&ann, input, WAIT).await, Ok((input, Ok(bullets))));
    }
    assert_eq!(shown(first.await), Ok((2, Ok(bullets))));
    (world, owner, ann)
}

/// Runs a tick whose commit gets this fault, and returns whether the input was acknowledged.
async fn crash_during(
    world: &World,
    mut owner: Owner,
    (ann, input, action): (&Player, u64, u32),
    fault: Fault,
) -> bool {
    world.inject(move |host, _| (host == "a").then_some(fault));
    let applied = owner.submit(ann, input, action);
    tokio::select! {
        biased;
        _ = owner.try_tick() => panic!("the commit has returned"),
        _ = world.hung() => {}
    }
    drop(owner);
    applied.await.is_ok()
}

/// Lets the background task read a snapshot back, so that the next commit publishes it.
async fn verified(owner: &mut Owner) {
    eventually(async || owner.runner.snapshots.is_verified().then_some(())).await;
}

async fn log(host: &Host, id: u64) -> Vec<u64> {
    let rows = host.0.store.page(DATA, &host.0.store.key(&[id, 2]), None, 1_000).await.unwrap();
    rows.iter().map(|(key, _)| last_number(key)).collect()
}

/// Holds: M-43, M-47, M-49.
#[tokio::test]
async fn unacknowledged_105_returns_its_original_result() {
    let (world, mut a, mut ann) = match42(50).await;
    a.accept(&ann, 100, SHOOT).await;
    assert_eq!((head(&a.host, 42).await.snapshot, log(&a.host, 42).await.len()), (None, 100));
    verified(&mut a).await;
    for input in 101..=104 {
        a.accept(&ann, input, SHOOT).await;
    }
    assert!(!crash_during(&world, a, (&ann, 105, SHOOT), Fault::HangAfter).await);

    let mut b = Owner::take_over(&world.host("b"), 42).await;
    let stored = head(&b.host, 42).await;
    assert_eq!((stored.epoch, stored.snapshot.unwrap().tick, b.runner.state.ledger.tick), (8, 100, 105));
    assert_eq!(log(&b.host, 42).await, [101, 102, 103, 104, 105]);
    let joined = b.join(&mut ann).await.unwrap();
    assert_eq!((joined.epoch, joined.processed), (8, 105));
    let state = world.network.states.lock().pop().unwrap().1;
    assert_eq!((state.epoch, state.age, state.predicted), (8, 0, false));
    assert_eq!(b.play(&ann, 105, SHOOT).await, Ok((105, Ok(44))));
    assert_eq!(b.play(&ann, 106, SHOOT).await, Ok((108, Ok(43))));
    assert_eq!(world.rewards(42).await, (0, 0), "a replay grants nothing");
}

/// Holds: M-39, M-44, M-50.
#[test]
fn uncommitted_106_runs_once_after_the_retry() {
    paused(async {
        let (world, mut a, mut ann) = match42(50).await;
        for input in 100..=105 {
            a.accept(&ann, input, SHOOT).await;
        }
        assert!(!crash_during(&world, a, (&ann, 106, SHOOT), Fault::HangBefore).await);
        assert!(world.network.states.lock().iter().all(|(_, state)| state.tick <= 105));
        let mut b = Owner::take_over(&world.host("b"), 42).await;
        assert_eq!(b.join(&mut ann).await.unwrap().processed, 105);
        assert_eq!(b.play(&ann, 106, SHOOT).await, Ok((107, Ok(43))));
        assert_eq!(b.play(&ann, 106, SHOOT).await, Ok((107, Ok(43))));
    });
}

/// Holds: M-52, M-53, M-54, M-55.
#[test]
fn last_bullet_at_100_survives_the_truncation() {
    paused(async {
        let (world, mut a, mut ann) = match42(1).await;
        assert_eq!(a.play(&ann, 100, SHOOT).await, Ok((100, Ok(0))));
        verified(&mut a).await;
        for _ in 0..4 {
            a.tick().await;
        }
        assert_eq!(log(&a.host, 42).await, [0u64; 0]);

        let mut b = Owner::take_over(&world.host("b"), 42).await;
        b.join(&mut ann).await.unwrap();
        assert_eq!(b.play(&ann, 100, SHOOT).await, Ok((100, Ok(0))));
        assert_eq!(b.play(&ann, 100, WAIT).await, Err(Refusal::InputConflict));
        assert_eq!(b.play(&ann, 101, SHOOT).await.unwrap().1, Err(NO_AMMUNITION));
        assert_eq!(b.play(&ann, 38, WAIT).await, Ok((38, Ok(1))));
        assert_eq!(b.play(&ann, 37, WAIT).await, Err(Refusal::Resync));
        deliver(&b.host.0, 42, head(&b.host, 42).await.events).await.unwrap();
        assert_eq!(world.rewards(42).await, (1, 0), "the undelivered event has outlasted its log segment");
    });
}

/// Holds: M-27, M-28, M-29, M-31, M-33, M-48.
#[test]
fn r42_is_durable_before_any_notification() {
    paused(async {
        let (world, a, ann) = match42(1).await;
        let old = a.host.clone();
        assert!(!crash_during(&world, a, (&ann, 100, FINISH), Fault::HangAfter).await);
        assert_eq!((world.rewards(42).await, world.network.results.lock().len()), ((0, 0), 0));

        let b = world.start("b");
        let r42 = b.result("ann", 42).await.unwrap();
        assert_eq!((r42.match_id, r42.epoch, r42.tick, r42.players[0].processed), (42, 7, 100, 100));
        eventually(async || b.0.store.head(42).await.unwrap().is_none().then_some(())).await;
        for host in [&old, &b].repeat(50) {
            deliver(&host.0, 42, 1).await.unwrap();
        }
        assert_eq!((world.rewards(42).await, world.reserved().await), ((PRIZE, 1), vec![]));
        assert_eq!(b.result("bob", 42).await, Ok(r42));
        assert_eq!(b.result("eve", 42).await, Err(Refusal::NoResult.into()));
        assert_eq!(b.join(&ann.connection, "ann", ann.join).await, Err(Refusal::Ended.into()));
    });
}

/// Holds: M-30.
#[test]
fn crash_before_the_commit_leaves_no_r42() {
    paused(async {
        let (world, a, ann) = match42(1).await;
        crash_during(&world, a, (&ann, 100, FINISH), Fault::HangBefore).await;
        let b = Owner::take_over(&world.host("b"), 42).await;
        assert_eq!(b.host.result("ann", 42).await, Err(Refusal::NoResult.into()));
        assert_eq!((head(&b.host, 42).await.events, b.runner.state.ledger.tick), (0, 99));
    });
}

/// Holds: M-01, M-15, M-24, M-34, M-56.
#[test]
fn woken_owner_of_epoch_7_writes_and_sends_nothing() {
    paused(async {
        let (world, mut a, ann) = match42(1).await;
        let b = Owner::take_over(&world.host("b"), 42).await;
        let (before, sent) = (head(&b.host, 42).await, world.network.states.lock().len());
        let applied = a.submit(&ann, 100, FINISH);
        assert!(matches!(a.try_tick().await, Err(Stop::Deposed)));
        drop(a);
        assert_eq!(shown(applied.await), Err(Refusal::Recovering));
        assert_eq!((head(&b.host, 42).await, log(&b.host, 42).await.len()), (before, 99));
        assert!(b.host.0.store.part::<Vec<u8>>(42, Part::Event(1)).await.is_err());
        assert!(b.host.0.store.result(42).await.unwrap().is_none());
        assert_eq!(world.network.states.lock().len(), sent);
    });
}

#[test]
fn lost_commit_response_is_resolved_once() {
    paused(async {
        let (world, mut a, ann) = match42(5).await;
        let mut faults = vec![Fault::LoseResponse; 2];
        world.inject(move |_, _| faults.pop());
        assert_eq!(a.play(&ann, 100, SHOOT).await, Ok((100, Ok(4))));
        let b = Owner::take_over(&world.host("b"), 42).await;
        assert_eq!((head(&b.host, 42).await.events, b.runner.state.ledger.tick), (1, 100));
    });
}

async fn overwrite(
    host: &Host,
    table: TableId,
    key: Vec<u8>,
    change: impl FnOnce(Vec<u8>) -> Option<Vec<u8>>,
) {
    let stored = host.0.store.load(table, &key).await.unwrap().unwrap();
    let write = match change(stored.value.to_vec()) {
        Some(value) => RecordWrite::put(table, key, value),
        None => RecordWrite::remove(table, key),
    };
    let write = ConditionalWrite::new(write, stored.version, stored.version + 1, Vec::new());
    assert!(host.0.store.storage.commit(write).await.unwrap());
}

/// Lets a new host find match 42, and returns why it aborts it. The data must stay, and the coin must arrive.
async fn abort_cause(world: &World, coins: u64) -> AbortCause {
    let b =
        world.host_with("b", |_, resources| resources.config.orphan_timeout = node::config::Time::millis(10));
    b.start();
    eventually(async || b.0.store.head(42).await.unwrap().is_none().then_some(())).await;
    assert_eq!((world.rewards(42).await, world.reserved().await), ((coins, 1), vec![]));
    assert!(!log(&b, 42).await.is_empty() && b.0.store.all(EXPIRIES).await.unwrap().is_empty());
    arena(&b).result(42).await.unwrap().unwrap().summary.unwrap_err()
}

/// Holds: M-51.
#[test]
fn flipped_bit_or_missing_segment_aborts_the_match() {
    paused(async {
        let flip = |mut bytes: Vec<u8>| {
            bytes[5] ^= 0x10;
            Some(bytes)
        };
        for damage in ["log", "snapshot", "spec", "head", "missing"] {
            let (world, mut a, ann) = match42(1).await;
            a.accept(&ann, 100, WAIT).await;
            verified(&mut a).await;
            a.accept(&ann, 101, SHOOT).await;
            a.accept(&ann, 102, WAIT).await;
            let (store, snapshot) = (&a.host.0.store, head(&a.host, 42).await.snapshot.unwrap());
            match damage {
                "log" => overwrite(&a.host, DATA, store.part_key(42, Part::Log(101)), flip).await,
                "snapshot" => {
                    overwrite(&a.host, DATA, store.part_key(42, Part::Snapshot(snapshot, 0)), flip).await
                }
                "spec" => overwrite(&a.host, DATA, store.part_key(42, Part::Spec), flip).await,
                "head" => overwrite(&a.host, HEADS, store.key(&[42]), flip).await,
                _ => overwrite(&a.host, DATA, store.part_key(42, Part::Log(102)), |_| None).await,
            }
            let expected = if damage == "missing" { AbortCause::HashMismatch } else { AbortCause::Damaged };
            assert_eq!(abort_cause(&world, 1).await, expected, "{damage}");
        }
    });
}

/// Holds: M-51.
#[test]
fn nondeterministic_rules_fail_the_replay() {
    paused(async {
        let (world, mut a, ann) = match42(1).await;
        a.accept(&ann, 100, WAIT).await;
        verified(&mut a).await;
        a.accept(&ann, 101, WAIT).await;
        assert_eq!(a.host.replay(42).await.unwrap()["problem"], serde_json::Value::Null);
        a.accept(&ann, 102, CHEAT).await;
        let problem = a.host.replay(42).await.unwrap()["problem"].to_string();
        assert!(problem.contains("the state hash after tick 102"), "{problem}");
        assert_eq!(abort_cause(&world, 0).await, AbortCause::HashMismatch);
    });
}

/// Holds: M-40.
#[test]
fn every_n_predicts_states_and_holds_replies() {
    paused(async {
        let world = World::new(|config| config.commit_every = 4);
        let host = world.host("a");
        let id = world.allocate(&host, &request("r", 5).commit(CommitMode::EveryN)).await.id;
        let (mut a, mut ann) = Owner::with_ann(&world, &host, id).await;
        let mut replies = Vec::new();
        for input in 1..=6 {
            replies.push(a.submit(&ann, input, WAIT));
            a.tick().await;
        }
        let predicted: Vec<_> =
            world.network.states.lock().iter().map(|(_, state)| state.predicted).collect();
        assert_eq!(predicted, [false, true, true, true, true, true, true]);
        drop(a);
        for (input, reply) in (1..).zip(replies) {
            assert_eq!(shown(reply.await).is_ok(), input <= 4, "input {input}");
        }
        let mut b = Owner::take_over(&world.host("b"), id).await;
        assert_eq!(b.join(&mut ann).await.unwrap().processed, 4);

        let reply = b.submit(&ann, 5, SHOOT);
        b.tick().await;
        eventually(async || (head(&b.host, id).await.tick == 7).then_some(())).await;
        b.tick().await;
        assert_eq!(shown(reply.await), Ok((7, Ok(4))), "an event begins a commit at once");
    });
}

/// Holds: M-35.
#[test]
fn results_only_is_aborted_by_a_crash_without_rewards() {
    paused(async {
        let world = World::new(|config| config.commit = CommitMode::ResultsOnly);
        let host = world.host("a");
        let id = world.allocate(&host, &request("r", 5)).await.id;
        let (mut a, ann) = Owner::with_ann(&world, &host, id).await;
        let applied = a.submit(&ann, 1, SHOOT);
        assert!(a.during_tick(applied).await.unwrap().predicted);
        let b = world.start("b");
        let outcome = eventually(async || arena(&b).result(id).await.unwrap()).await;
        assert_eq!((outcome.summary, outcome.players.len()), (Err(AbortCause::HostLost), 2));
        eventually(async || (world.rewards(id).await == (0, 1)).then_some(())).await;
    });
}

/// `format_1.txt` has the records of match 42 after input 102: a snapshot of tick 100, two log segments and three events.
/// Later releases must recover it unchanged.
#[test]
fn stored_match_of_format_1_is_recovered() {
    paused(async {
        let world = World::new(|_| {});
        let host = world.host("b");
        store_rows(&host, include_str!("format_1.txt")).await;
        let owner = Owner::take_over(&host, 42).await;
        let (head, seat) = (head(&host, 42).await, &owner.runner.state.ledger.seats[0]);
        assert_eq!((head.epoch, head.tick, head.events, head.snapshot.unwrap().tick), (8, 102, 3, 100));
        let original = seat.original(100, &prost::Message::encode_to_vec(&SHOOT)).map_err(Into::into);
        assert_eq!(
            (&*seat.admission.account, seat.processed, shown(original)),
            ("ann", 102, Ok((100, Ok(49))))
        );
    });
}

/// Its sender would otherwise refund an event that the match has applied.
#[test]
fn damaged_match_still_confirms_its_external_event() {
    paused(async {
        let (world, mut a, _) = match42(1).await;
        assert_eq!(a.during_tick(arena(&a.host.clone()).send(42, 7, &10)).await, Ok(()));
        overwrite(&a.host, DATA, a.host.0.store.part_key(42, Part::Spec), |_| Some(vec![0; 9])).await;

        assert_eq!(abort_cause(&world, 0).await, AbortCause::Damaged);
        assert_eq!(a.host.0.store.result(42).await.unwrap().unwrap().externals, [7]);
    });
}
