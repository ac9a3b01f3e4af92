//! A one-way partition: both ends detect it, and other nodes are unaffected.

use std::time::{Duration, Instant};

use crate::nets::dropped::{all_end, new_ones_fail_at_once, pending};
use crate::nets::net::Host;
use crate::nets::world::{A, B, C, World};

/// How long both sides must stay offline during the partition. Covers several redials.
const WATCHED: Duration = Duration::from_secs(5);

/// Drops packets from `from` to `to`. Each marks the other offline. A third node sees both online, and
/// neither adopts its view.
fn neither_side_stays_online(from: &Host, to: &Host) {
    let mut world = World::start(3);
    let there = pending(&mut world, from, to, "there");
    let back = pending(&mut world, to, from, "back");
    world.net.drop_packets(from, to);
    let partitioned_at = Instant::now();
    for (host, of) in [(from, to), (to, from)] {
        world.until_state(host, of, "offline");
    }
    for (host, of) in [(from, to), (to, from)] {
        new_ones_fail_at_once(&mut world, host, of);
    }
    all_end(&mut world, from, there, partitioned_at);
    all_end(&mut world, to, back, partitioned_at);

    let watched_from = Instant::now();
    while watched_from.elapsed() < WATCHED {
        for (host, of) in [(from, to), (to, from)] {
            let state = world.view(host, of)["state"].clone();
            assert_eq!(state, "offline", "{} sees {} so while no call can pass", host.name, of.name);
        }
        for host in [from, to] {
            assert_eq!(world.view(&C, host)["state"], "online", "{} as the third one sees it", host.name);
            assert_eq!(world.view(host, &C)["state"], "online", "the third one as {} sees it", host.name);
        }
    }
    assert_eq!(world.at(&C).ask("room game-1 start").code, "ok");
    assert_eq!(world.at(&C).ask("room game-2 start").code, "ok");
    world.net.heal(to);
    let healed = Instant::now();
    for (host, of) in [(from, to), (to, from)] {
        let after = world.until_state(host, of, "online") - healed;
        println!("{} sees {} online {after:?} after the partition ended", host.name, of.name);
        let called = world.at(host).ask(&format!("room {} start", crate::nets::world::node(of)));
        assert_eq!(called.code, "ok", "{called:?}");
    }
}

/// Holds: C-05, C-06, C-07, C-27.
#[test]
fn outbound_loss_makes_both_sides_offline_needs_netns() {
    neither_side_stays_online(&A, &B);
}

/// Holds: C-05, C-06, C-07, C-27.
#[test]
fn inbound_loss_makes_both_sides_offline_needs_netns() {
    neither_side_stays_online(&B, &A);
}
