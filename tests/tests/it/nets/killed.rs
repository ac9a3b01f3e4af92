//! A killed provider: its connections close, which its peers detect at once.

use std::time::Instant;

use crate::nets::world::{A, B, C, World};

/// Unsent calls fail at once, and calls in flight fail with an unknown outcome.
///
/// Holds: C-26, C-27, Z-38.
#[test]
fn calls_of_a_killed_provider_fail_at_once_needs_netns() {
    let mut world = World::start(3);
    let hash = world.hash_of(&A, &B);
    let pending = [
        ("a named service", world.at(&A).call("room game-2 stay service"), "NODE_OFFLINE"),
        ("a server's method", world.at(&A).call("stay_at 2 server"), "UNAVAILABLE"),
        ("a hash's method", world.at(&A).call(&format!("stay {hash} hash")), "UNAVAILABLE"),
    ];
    for name in ["service", "server", "hash"] {
        world.at(&B).wait_for(&format!("begins {name}"));
    }
    let killed = Instant::now();
    world.at(&B).kill();
    for (what, call, code) in pending {
        let ended = world.at(&A).ended(call);
        let after = ended.at - killed;
        println!("{what} that was pending: {} after {after:?}", ended.code);
        assert!(ended.code == code && ended.text.contains("unknown"), "{what}: {ended:?}");
    }
    for words in ["room game-2 start", "start 2", &format!("owner {hash}")] {
        let ended = world.at(&A).ask(words);
        println!("{words}: {} after {:?}", ended.code, ended.took);
        assert_eq!(ended.code, "NODE_OFFLINE", "{words}: {ended:?}");
    }
    for host in [&A, &C] {
        world.until_state(host, &B, "offline");
    }
    // Once the service manager unlists it, the hash moves to another provider.
    let owner = world.answered(&A, &format!("owner {hash}"));
    println!("the hash is at {owner} {:?} after the kill", killed.elapsed());
    assert!(owner.starts_with("game-1/") || owner.starts_with("game-3/"), "{owner}");
    assert_eq!(world.at(&C).ask(&format!("owner {hash}")).text, owner);
}
