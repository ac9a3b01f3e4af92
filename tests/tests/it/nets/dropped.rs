//! A silently partitioned provider: packets are dropped and no connection closes.

use std::time::Instant;

use crate::nets::world::{A, B, C, World, seen, server};

/// Starts two blocking calls on another provider, to a named service and to a module method, and waits until
/// both are running.
pub fn pending(
    world: &mut World,
    from: &crate::nets::net::Host,
    at: &crate::nets::net::Host,
    name: &str,
) -> [u32; 2] {
    let (node, server) = (crate::nets::world::node(at), server(at));
    let calls = [
        world.at(from).call(&format!("room {node} stay {name}-service")),
        world.at(from).call(&format!("stay_at {server} {name}-method")),
    ];
    for what in ["service", "method"] {
        world.at(at).wait_for(&format!("begins {name}-{what}"));
    }
    calls
}

/// Checks that these calls fail with an unknown outcome because their provider is lost, not by their timeout.
pub fn all_end(world: &mut World, from: &crate::nets::net::Host, calls: [u32; 2], since: Instant) {
    for (call, code) in calls.into_iter().zip(["NODE_OFFLINE", "UNAVAILABLE"]) {
        let ended = world.at(from).ended(call);
        let after = ended.at - since;
        println!("from {}: {code} after {after:?}", from.name);
        assert!(ended.code == code && ended.text.contains("unknown"), "from {}: {ended:?}", from.name);
    }
}

/// New calls fail without being sent.
pub fn new_ones_fail_at_once(world: &mut World, from: &crate::nets::net::Host, at: &crate::nets::net::Host) {
    for words in [format!("room {} start", crate::nets::world::node(at)), format!("start {}", server(at))] {
        let ended = world.at(from).ask(&words);
        println!("{words} from {}: {} after {:?}", from.name, ended.code, ended.took);
        assert_eq!(ended.code, "NODE_OFFLINE", "{words} from {}: {ended:?}", from.name);
    }
}

/// Holds: C-05, C-06, C-26, C-27.
#[test]
fn partitioned_node_goes_offline_and_reconnects_needs_netns() {
    let mut world = World::start(3);
    let (there, alone) = (pending(&mut world, &A, &B, "there"), pending(&mut world, &B, &C, "alone"));
    let before = world.answered(&A, "start 2");
    world.net.isolate(&B);
    let partitioned_at = Instant::now();
    for (host, of) in [(&A, &B), (&C, &B), (&B, &A), (&B, &C)] {
        world.until_state(host, of, "offline");
    }
    new_ones_fail_at_once(&mut world, &A, &B);
    new_ones_fail_at_once(&mut world, &B, &A);
    all_end(&mut world, &A, there, partitioned_at);
    all_end(&mut world, &B, alone, partitioned_at);
    // The other nodes are unaffected.
    assert_eq!(world.at(&A).ask("start 3").code, "ok");
    assert_eq!(world.view(&A, &C)["reconnects"], "0");

    world.net.heal(&B);
    let healed = Instant::now();
    for (host, of) in [(&A, &B), (&C, &B), (&B, &A), (&B, &C)] {
        let after = world.until_state(host, of, "online") - healed;
        println!("{} sees {} online {after:?} after the partition ended", host.name, of.name);
        let reconnects = world.until(host, |mesh| seen(mesh, of)["reconnects"] == "1");
        assert!(reconnects > healed);
    }
    assert_eq!(world.answered(&A, "start 2"), before, "the incarnation must not change");
    assert_eq!(world.at(&A).ask("room game-2 start").text, before);
    assert_eq!(world.at(&B).ask("room game-3 start").code, "ok");
}
