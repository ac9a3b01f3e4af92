//! A provider that is started anew where it was before: another start, which answers for nothing of the earlier one.

use std::time::Instant;

use crate::dropped::pending;
use crate::world::{A, B, C, NOTICED, NOTICED_BY_METHODS, World, seen};

fn epoch(start: &str) -> u64 {
    start.strip_prefix("game-2/").expect("it is the second provider").parse().unwrap()
}

/// Nothing that waited at the earlier start is answered by the later one, or done there.
fn is_another_start(world: &mut World, before: &str, calls: [u32; 2], killed: Instant) {
    for (call, most) in calls.into_iter().zip([NOTICED, NOTICED_BY_METHODS]) {
        let ended = world.at(&A).ended(call);
        let after = ended.at - killed;
        println!("a call of the earlier start: {} after {after:?}", ended.code);
        let codes = ["NODE_OFFLINE", "UNAVAILABLE"];
        assert!(codes.contains(&ended.code.as_str()) && ended.text.contains("unknown"), "{ended:?}");
        assert!(after <= most, "it waited for {after:?} after the kill: {ended:?}");
    }
    for host in [&A, &C] {
        let shown = world.until(host, |mesh| {
            let peer = seen(mesh, &B);
            let later = peer["epoch"].as_str().is_some_and(|now| now.parse::<u64>().unwrap() > epoch(before));
            later && peer["state"] == "online"
        });
        println!("{} sees the later start {:?} after the kill", host.name, shown - killed);
    }
    let after = world.answered(&A, "start 2");
    assert!(epoch(&after) > epoch(before), "{after} is no later start than {before}");
    assert_eq!(world.at(&A).ask("room game-2 start").text, after);
    assert_eq!(world.at(&C).ask("room game-2 start").text, after);
    assert_eq!(world.answered(&B, "start 1"), world.answered(&C, "start 1"));
    for what in ["service", "method"] {
        let begins = format!("begins earlier-{what}");
        assert!(!world.at(&B).has_said(&begins), "the later start runs a call of the earlier one");
    }
}

/// Holds: C-14, C-22, D25, D27, D30.
#[test]
fn who_is_killed_and_started_at_once_comes_back_as_another_start_needs_netns() {
    let mut world = World::start(3);
    let before = world.answered(&A, "start 2");
    let calls = pending(&mut world, &A, &B, "earlier");
    let killed = Instant::now();
    world.at(&B).kill();
    world.restart(&B);
    is_another_start(&mut world, &before, calls, killed);
}

/// Its machine loses power, so that nobody hears its connections close.
///
/// Holds: C-14, C-22, D25, D27, D30.
#[test]
fn who_ends_unheard_comes_back_as_another_start_needs_netns() {
    let mut world = World::start(3);
    let before = world.answered(&A, "start 2");
    let calls = pending(&mut world, &A, &B, "earlier");
    world.net.cut_off(&B);
    let killed = Instant::now();
    world.at(&B).kill();
    world.net.power_cycle(&B);
    world.restart(&B);
    is_another_start(&mut world, &before, calls, killed);
}
