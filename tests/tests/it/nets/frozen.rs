//! A provider that pauses and resumes, as under a debugger or on a swapping machine.

use std::collections::BTreeMap;
use std::time::Instant;

use crate::nets::dropped::{all_end, new_ones_fail_at_once, pending};
use crate::nets::world::{A, B, C, World};

/// Calls sent while the provider is paused, and retried when it resumes.
const NUMBERS: u64 = 40;

/// How often each number was counted at B.
fn tally(world: &mut World) -> BTreeMap<u64, u64> {
    let said = world.answered(&C, &format!("tally 2 {NUMBERS}"));
    let pair = |pair: &str| {
        let (number, times) = pair.split_once(':').unwrap();
        (number.parse().unwrap(), times.parse().unwrap())
    };
    said.split(',').filter(|text| !text.is_empty()).map(pair).collect()
}

/// Holds: C-27, C-35.
#[test]
fn resumed_provider_runs_no_call_twice_needs_netns() {
    let mut world = World::start(3);
    let start = world.answered(&A, "start 2");
    world.answered(&A, "tally 2 1");
    let waiting = pending(&mut world, &A, &B, "waiting");
    world.at(&B).signal("STOP");
    let counts: Vec<u32> =
        (0..NUMBERS).map(|number| world.at(&A).call(&format!("count 2 {number}"))).collect();
    for host in [&A, &C] {
        world.until_state(host, &B, "offline");
    }
    new_ones_fail_at_once(&mut world, &A, &B);
    // The earlier calls are now unread in its socket, and about to be retried.
    world.at(&B).signal("CONT");
    let went_on = Instant::now();
    let mut answered = BTreeMap::new();
    for (number, call) in (0..).zip(counts) {
        let ended = world.at(&A).ended(call);
        match ended.code.as_str() {
            "ok" => assert_eq!(ended.text, "1", "number {number} was counted before: {ended:?}"),
            "UNAVAILABLE" => assert!(ended.text.contains("unknown"), "{ended:?}"),
            _ => panic!("number {number}: {ended:?}"),
        }
        *answered.entry(ended.code).or_insert(0) += 1;
    }
    println!("{answered:?}, the last {:?} after it went on", went_on.elapsed());
    // The blocking method call keeps running and may still complete. The service call has failed.
    let [service, _] = waiting;
    let ended = world.at(&A).ended(service);
    assert_eq!(ended.code, "NODE_OFFLINE", "{ended:?}");
    for (host, of) in [(&A, &B), (&C, &B), (&B, &A)] {
        world.until_state(host, of, "online");
    }
    assert_eq!(world.answered(&A, "start 2"), start, "the incarnation must not change");
    let tally = tally(&mut world);
    assert!(tally.values().all(|times| *times == 1), "done twice: {tally:?}");
    assert_eq!(answered.get("ok").copied().unwrap_or_default(), tally.len(), "{answered:?}, {tally:?}");
}

/// Calls to a provider that stays paused fail before their timeout.
///
/// Holds: C-06, C-27.
#[test]
fn calls_to_a_paused_provider_fail_in_time_needs_netns() {
    let mut world = World::start(2);
    let waiting = pending(&mut world, &A, &B, "waiting");
    world.at(&B).signal("STOP");
    let stopped = Instant::now();
    all_end(&mut world, &A, waiting, stopped);
    world.at(&B).signal("CONT");
    world.until_state(&A, &B, "online");
    assert_eq!(world.answered(&A, "room game-2 start"), world.answered(&A, "start 2"));
}
