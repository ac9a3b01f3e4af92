//! Scripted tests of addresses: which are dialled, when, and how unlisted ones are removed.

use expect_test::expect;

use super::*;

/// Holds: C-12.
#[test]
fn each_address_is_redialled_independently() {
    let mut script = Script::by_addresses(&["black:1", "h:2"]);
    script.step(Event::DialFailed { slot: Slot(2) });
    script.wait(1_000);
    script.step(Event::DialFailed { slot: Slot(2) });
    script.wait(1_000);
    script.step(Event::DialFailed { slot: Slot(1) });
    script.wait(100);
    script.so_far(&expect![[r#"
        0     dial black:1 for 1
        0     dial h:2 for 2
        0     not reached: h:2
        1000  dial h:2 for 2
        2000  dial h:2 for 2
        2000  not reached: black:1
        2000  dial black:1 for 1
    "#]]);
}

#[test]
fn duplicate_and_own_addresses_are_skipped() {
    let mut script = Script::by_addresses(&["h:1", "h:2", "h:3"]);
    script.dialled(1, 1, "b", 5);
    script.dialled(2, 2, "b", 5);
    script.dialled(3, 3, "a", 9);
    assert_eq!(script.peers.not_online(), 0);
    script.wait(1_500);
    script.step(Event::Closed { generation: Generation(1) });
    script.so_far(&expect![[r#"
        0     dial h:1 for 1
        0     dial h:2 for 2
        0     dial h:3 for 3
        0     b: connecting -> online
        0     offers: b
        0     beat #1 1 knows 0
        0     h:2 is b too
        0     close #2 SUPERSEDED
        0     h:3 is us
        0     close #3 IDENTITY_MISMATCH
        1000  beat #1 2 knows 0
        1500  b: online -> offline
        1500  dial h:1 for 1
        1500  dial h:2 for 2
    "#]]);
}

/// A list without a node cuts no healthy connection.
/// Holds: C-26.
#[test]
fn unlisted_node_stays_while_connected() {
    let mut script = Script::by_service_manager(&[("b", 5, "h:1"), ("c", 1, "h:2")]);
    script.dialled(1, 1, "b", 5);
    script.forget();
    script.list(&[]);
    assert_eq!(script.peers.node(&id("b")), Some(State::Online));
    assert_eq!(script.peers.node(&id("c")), Some(State::Removed));
    script.step(Event::Closed { generation: Generation(1) });
    assert_eq!(script.peers.node(&id("b")), Some(State::Removed));
    script.list(&[("b", 6, "h:1")]);
    assert_eq!(script.peers.node(&id("b")), Some(State::Connecting));
    script.so_far(&expect![[r#"
        0     c: connecting -> removed
        0     b: online -> offline
        0     b: offline -> removed
        0     dial h:1 for 3
    "#]]);
}

#[test]
fn tombstones_are_bounded() {
    let mut script = Script::new(rules());
    for n in 0..=REMOVED_MAX {
        script.list(&[(&format!("n{n}"), 1, "h:1")]);
    }
    script.list(&[]);
    assert_eq!(script.peers.removed().count(), REMOVED_MAX);
    assert_eq!((script.peers.node(&id("n0")), script.peers.node(&id("n1"))), (None, Some(State::Removed)));
}

/// A node that is never called is neither dialled nor unhealthy.
#[test]
fn lazy_nodes_are_dialled_when_they_are_wanted() {
    let mut script = Script::new(Rules { lazy: true, ..rules() });
    script.list(&[("b", 5, "h:1"), ("c", 1, "h:2")]);
    script.wait(5_000);
    assert_eq!(script.peers.not_online(), 0);
    script.step(Event::Wanted { node: id("c") });
    assert_eq!(script.peers.not_online(), 1);
    script.so_far(&expect![[r#"
        5000  dial h:2 for 2
    "#]]);
}
