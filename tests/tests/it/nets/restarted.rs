//! A provider that restarts at the same address. The new incarnation serves no call of the old one.

use std::time::Instant;

use crate::nets::dropped::pending;
use crate::nets::world::{A, B, C, World, seen};

fn epoch(start: &str) -> u64 {
    start.strip_prefix("game-2/").expect("it is the second provider").parse().unwrap()
}

/// Checks that the new incarnation neither runs nor responds to the old one's pending calls.
fn is_another_start(world: &mut World, before: &str, calls: [u32; 2], killed: Instant) {
    for call in calls {
        let ended = world.at(&A).ended(call);
        let after = ended.at - killed;
        println!("a call to the old incarnation: {} after {after:?}", ended.code);
        let codes = ["NODE_OFFLINE", "UNAVAILABLE"];
        assert!(codes.contains(&ended.code.as_str()) && ended.text.contains("unknown"), "{ended:?}");
    }
    for host in [&A, &C] {
        let shown = world.until(host, |mesh| {
            let peer = seen(mesh, &B);
            let later = peer["epoch"].as_str().is_some_and(|now| now.parse::<u64>().unwrap() > epoch(before));
            later && peer["state"] == "online"
        });
        println!("{} sees the new incarnation {:?} after the kill", host.name, shown - killed);
    }
    let after = world.answered(&A, "start 2");
    assert!(epoch(&after) > epoch(before), "{after} is not a later incarnation than {before}");
    assert_eq!(world.at(&A).ask("room game-2 start").text, after);
    assert_eq!(world.at(&C).ask("room game-2 start").text, after);
    assert_eq!(world.answered(&B, "start 1"), world.answered(&C, "start 1"));
    for what in ["service", "method"] {
        let begins = format!("begins earlier-{what}");
        assert!(!world.at(&B).has_printed(&begins), "the new incarnation runs a call to the old one");
    }
}

/// Holds: C-14, C-22.
#[test]
fn killed_provider_returns_with_a_new_epoch_needs_netns() {
    let mut world = World::start(3);
    let before = world.answered(&A, "start 2");
    let calls = pending(&mut world, &A, &B, "earlier");
    let killed = Instant::now();
    world.at(&B).kill();
    world.restart(&B);
    is_another_start(&mut world, &before, calls, killed);
}

/// The machine loses power, so its peers see no connection close.
///
/// Holds: C-14, C-22.
#[test]
fn power_cycled_provider_returns_with_a_new_epoch_needs_netns() {
    let mut world = World::start(3);
    let before = world.answered(&A, "start 2");
    let calls = pending(&mut world, &A, &B, "earlier");
    world.net.isolate(&B);
    let killed = Instant::now();
    world.at(&B).kill();
    world.net.power_cycle(&B);
    world.restart(&B);
    is_another_start(&mut world, &before, calls, killed);
}
