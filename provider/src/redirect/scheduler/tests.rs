//! Scripted and property tests: each call runs at most once, and never concurrently with another of its lane.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use base::Span;
use expect_test::{Expect, expect};
use proptest::prelude::*;

use super::*;

type Plain = CallScheduler<&'static str, String>;

fn node(name: &str) -> NodeId {
    NodeId::new(name).unwrap()
}

fn origin(connection: u64, call: u64) -> Origin {
    Origin { connection: Generation(connection), call }
}

/// `CONNECTION/CALL request N [lane HASH] [says DIGEST] JOB`, `TICKET ends RESULT`, `CONNECTION/CALL gives up`.
fn check(script: &'static str, expect: Expect) {
    let mut scheduler = Plain::default();
    let caller = scheduler.caller(&node("game-1"), Epoch(1)).unwrap();
    let mut out = String::new();
    for line in script.lines().map(str::trim) {
        let words: Vec<&str> = line.split(' ').collect();
        let number = |at: usize| words[at].parse::<u64>().unwrap();
        let after = |word| words.iter().position(|one| *one == word).map(|at| number(at + 1));
        let from = || {
            let (connection, call) = words[0].split_once('/').unwrap();
            origin(connection.parse().unwrap(), call.parse().unwrap())
        };
        let event = match words[1] {
            "request" => Event::Arrived(Arrival {
                origin: from(),
                caller,
                request: RequestId(number(2)),
                digest: after("says").unwrap_or(0),
                lane: after("lane").map(|hash| (7, hash as u32)),
                job: words[words.len() - 1],
            }),
            "ends" => Event::Ended { ticket: number(0), result: words[2].to_owned() },
            "gives" => Event::Cancelled(from()),
            other => panic!("no such line: {other}"),
        };
        let mut actions = Vec::new();
        scheduler.step(Mono::ZERO, event, &mut actions);
        scheduler.check();
        let _ = writeln!(out, "> {line}");
        for action in actions {
            let _ = match action {
                Action::Run { ticket, job } => writeln!(out, "  run {job} as {ticket}"),
                Action::Answer { origin: Origin { connection, call }, result } => {
                    writeln!(out, "  answer {connection}/{call} {result}")
                }
                Action::Refuse { origin: Origin { connection, call }, code } => {
                    writeln!(out, "  refuse {connection}/{call} {}", code.name)
                }
                Action::Stop { ticket } => writeln!(out, "  stop {ticket}"),
            };
        }
    }
    let _ = writeln!(out, "{} left", scheduler.count());
    expect.assert_eq(&out);
}

/// Holds: Z-36.
#[test]
fn calls_are_serial_per_hash_only() {
    check(
        "1/1 request 1 lane 5 a
         2/1 request 2 lane 5 b
         1/2 request 3 lane 6 c
         1/3 request 4 d
         0 ends x
         1 ends y",
        expect![[r#"
            > 1/1 request 1 lane 5 a
              run a as 0
            > 2/1 request 2 lane 5 b
            > 1/2 request 3 lane 6 c
              run c as 2
            > 1/3 request 4 d
              run d as 3
            > 0 ends x
              answer #1/1 x
              run b as 1
            > 1 ends y
              answer #2/1 y
            2 left
        "#]],
    );
}

/// Holds: C-35.
#[test]
fn duplicate_runs_once_and_replies_on_new_connection() {
    check(
        "1/1 request 1 says 9 a
         2/1 request 1 says 9 a
         2/2 request 1 says 8 a
         0 ends x
         3/1 request 1 says 9 a
         3/2 request 1 says 8 a",
        expect![[r#"
            > 1/1 request 1 says 9 a
              run a as 0
            > 2/1 request 1 says 9 a
            > 2/2 request 1 says 8 a
              refuse #2/2 ID_CONFLICT
            > 0 ends x
              answer #2/1 x
            > 3/1 request 1 says 9 a
              answer #3/1 x
            > 3/2 request 1 says 8 a
              refuse #3/2 ID_CONFLICT
            0 left
        "#]],
    );
}

#[test]
fn cancelled_call_stops_and_the_next_runs() {
    check(
        "1/1 request 1 lane 5 a
         1/2 request 2 lane 5 b
         1/3 request 3 lane 5 c
         1/2 gives up
         1/1 gives up
         1/1 gives up
         0 ends stopped
         2 ends z",
        expect![[r#"
            > 1/1 request 1 lane 5 a
              run a as 0
            > 1/2 request 2 lane 5 b
            > 1/3 request 3 lane 5 c
            > 1/2 gives up
            > 1/1 gives up
              stop 0
            > 1/1 gives up
            > 0 ends stopped
              run c as 2
            > 2 ends z
              answer #1/3 z
            0 left
        "#]],
    );
}

/// Holds: BI-076.
#[test]
fn lanes_and_calls_are_bounded() {
    let mut scheduler = Plain::default();
    let caller = scheduler.caller(&node("game-1"), Epoch(1)).unwrap();
    let mut call = |number: u64, lane| {
        let mut actions = Vec::new();
        let arrival = Arrival {
            origin: origin(1, number),
            caller,
            request: RequestId(number),
            digest: 0,
            lane,
            job: "",
        };
        scheduler.step(Mono::ZERO, Event::Arrived(arrival), &mut actions);
        matches!(actions.as_slice(), [Action::Refuse { code, .. }] if **code == code::BUSY)
    };
    let refused = (1..=LANE_MAX as u64 + 2).filter(|number| call(*number, Some((7, 1)))).count();
    assert_eq!(refused, 1, "one runs, {LANE_MAX} wait");
    let more = (0..CALLS_MAX as u64).filter(|number| call(10_000 + number, None)).count();
    assert_eq!(more, LANE_MAX + 1, "the limit is {CALLS_MAX} pending calls");
}

#[test]
fn restarted_caller_gets_a_new_id() {
    let mut scheduler = Plain::default();
    let first = scheduler.caller(&node("game-1"), Epoch(1)).unwrap();
    assert_eq!(scheduler.caller(&node("game-1"), Epoch(1)), Some(first));
    let run = |scheduler: &mut Plain, caller, call| {
        let mut actions = Vec::new();
        let (origin, request) = (origin(1, call), RequestId(1));
        let arrival = Arrival { origin, caller, request, digest: 0, lane: None, job: "a" };
        scheduler.step(Mono::ZERO, Event::Arrived(arrival), &mut actions);
        actions
    };
    let running = run(&mut scheduler, first, 1);
    let [Action::Run { ticket, .. }] = running.as_slice() else { panic!("{running:?}") };
    let second = scheduler.caller(&node("game-1"), Epoch(2)).unwrap();
    assert_ne!(first, second);
    assert_eq!(scheduler.caller(&node("game-1"), Epoch(1)), None, "an older incarnation");
    assert!(matches!(run(&mut scheduler, second, 2).as_slice(), [Action::Run { .. }]), "its own request 1");
    scheduler.step(Mono::ZERO, Event::Ended { ticket: *ticket, result: "x".into() }, &mut Vec::new());
    scheduler.check();
    assert!(matches!(run(&mut scheduler, first, 3).as_slice(), [Action::Refuse { .. }]), "it is superseded");
}

#[test]
fn late_call_of_old_incarnation_is_isolated() {
    let mut scheduler = Plain::default();
    let arrived = |scheduler: &mut Plain, caller, call, digest| {
        let mut actions = Vec::new();
        let (origin, request) = (origin(call, call), RequestId(1));
        let arrival = Arrival { origin, caller, request, digest, lane: None, job: "a" };
        scheduler.step(Mono::ZERO, Event::Arrived(arrival), &mut actions);
        scheduler.check();
        actions
    };
    let first = scheduler.caller(&node("game-1"), Epoch(1)).unwrap();
    // The first incarnation has no pending calls, so its state is removed.
    let second = scheduler.caller(&node("game-1"), Epoch(2)).unwrap();
    assert_eq!(
        arrived(&mut scheduler, first, 1, 5),
        [Action::Refuse { origin: origin(1, 1), code: &code::STALE_EPOCH }]
    );
    let own = arrived(&mut scheduler, second, 2, 6);
    assert!(matches!(own.as_slice(), [Action::Run { .. }]), "its own request 1: {own:?}");
}

#[test]
fn tickets_are_never_reused() {
    let mut scheduler = Plain::default();
    let caller = scheduler.caller(&node("game-1"), Epoch(1)).unwrap();
    let mut run = |call| {
        let mut actions = Vec::new();
        let (origin, request) = (origin(1, call), RequestId(call));
        let arrival = Arrival { origin, caller, request, digest: 0, lane: None, job: "a" };
        scheduler.step(Mono::ZERO, Event::Arrived(arrival), &mut actions);
        let Some(Action::Run { ticket, .. }) = actions.pop() else { panic!("{actions:?}") };
        let begun = scheduler.is_unwanted(ticket);
        scheduler.step(Mono::ZERO, Event::Cancelled(origin), &mut actions);
        assert_eq!(actions, [Action::Stop { ticket }]);
        assert_eq!((begun, scheduler.is_unwanted(ticket)), (false, true));
        scheduler.step(Mono::ZERO, Event::Ended { ticket, result: String::new() }, &mut actions);
        assert!(!scheduler.is_unwanted(ticket));
        ticket
    };
    let (first, second) = (run(1), run(2));
    // Otherwise a late stop of the first would end the second.
    assert_ne!(first, second);
}

proptest! {
    /// Holds: Z-36, Z-39, C-35.
    #[test]
    fn calls_run_once_and_serially_per_lane(
        steps in prop::collection::vec((0u8..4, 1u64..25, 0u32..3), 0..300),
    ) {
        let mut scheduler: CallScheduler<u64, u64> = CallScheduler::default();
        let caller = scheduler.caller(&node("game-1"), Epoch(1)).unwrap();
        let (mut running, mut begun) = (BTreeMap::<Ticket, u64>::new(), BTreeSet::new());
        let (mut calls, mut answered, mut asked) = (0, BTreeMap::<u64, u64>::new(), BTreeMap::new());
        for (at, (what, number, hash)) in steps.into_iter().enumerate() {
            let event = match what {
                0 | 1 => {
                    calls += 1;
                    asked.insert(calls, number);
                    Event::Arrived(Arrival {
                        origin: origin(1, calls),
                        caller,
                        request: RequestId(number),
                        digest: number,
                        // The same request is always about the same data.
                        lane: (number % 4 > 0).then_some((7, (number % 4) as u32)),
                        job: number,
                    })
                }
                2 => {
                    let Some((&ticket, &number)) = running.iter().nth(hash as usize) else { continue };
                    running.remove(&ticket);
                    Event::Ended { ticket, result: number }
                }
                _ => Event::Cancelled(origin(1, calls.saturating_sub(u64::from(hash)))),
            };
            let mut actions = Vec::new();
            scheduler.step(Mono::ZERO + Span::millis(at as u64), event, &mut actions);
            scheduler.check();
            for action in actions {
                match action {
                    Action::Run { ticket, job } => {
                        prop_assert!(begun.insert(job), "{job} is done twice");
                        let same = |other: &&u64| job % 4 > 0 && *other % 4 == job % 4;
                        prop_assert!(running.values().find(same).is_none(), "two run in one lane");
                        running.insert(ticket, job);
                    }
                    Action::Answer { origin, result } => {
                        prop_assert_eq!(asked[&origin.call], result);
                        prop_assert!(answered.insert(origin.call, result).is_none(), "answered twice");
                    }
                    Action::Refuse { code, .. } => prop_assert!(false, "{}", code.name),
                    Action::Stop { .. } => {}
                }
            }
        }
    }
}
