//! Core: provider selection.

use std::collections::BTreeMap;

use expect_test::expect;

use super::{World, check};
use crate::router::Action;

/// Where a fresh login's first request of module 7 goes.
fn route(world: &mut World, account: &str) -> Option<String> {
    world.run(&format!("login {account}"));
    let actions = world.run(&format!("req {account} 7:1"));
    let to = actions.iter().find_map(|a| match a {
        Action::Dispatch { to, .. } => Some(to.conn),
        _ => None,
    })?;
    world.conns.iter().find(|(_, conn)| **conn == to).map(|(node, _)| node.clone())
}

fn spread(world: &mut World, logins: usize) -> BTreeMap<String, usize> {
    let mut counts = BTreeMap::new();
    for i in 0..logins {
        let account = format!("player-{i}");
        if let Some(node) = route(world, &account) {
            *counts.entry(node).or_default() += 1;
        }
        world.run(&format!("close {account}"));
    }
    counts
}

fn world(modules: &str) -> World {
    let mut world = World::default();
    for node in ["game-1", "game-2", "game-3"] {
        world.run(&format!("up {node} {modules}"));
    }
    world
}

/// Holds: Z-12, Z-18.
#[test]
fn account_maps_to_same_provider_on_every_linkd() {
    let (mut a, mut b) = (world("7"), World::default());
    for node in ["game-3", "game-1", "game-2"] {
        b.run(&format!("up {node} 7"));
    }
    for i in 0..200 {
        let account = format!("player-{i}");
        assert_eq!(route(&mut a, &account), route(&mut b, &account));
    }
}

/// Holds: Z-17.
#[test]
fn an_ineligible_owner_fails_over_and_gets_its_accounts_back() {
    let mut world = world("7");
    let account = "ann";
    let home = route(&mut world, account).unwrap();
    let [off, on] = ["unavailable", "available"].map(|state| format!("records {home} {state}"));
    world.run("close ann");
    world.run(&off);
    let next = route(&mut world, account).unwrap();
    assert_ne!(next, home, "{off}");
    world.run("close ann");
    world.run(&on);
    assert_eq!(route(&mut world, account).unwrap(), home);
    world.run("close ann");
    world.run(&format!("disable {home}"));
    assert_ne!(route(&mut world, account).unwrap(), home);
    world.run("close ann");
    world.run(&format!("gone {home}"));
    assert_ne!(route(&mut world, account).unwrap(), home);
}

/// Whatever main version the providers have, and however they are chosen.
#[test]
fn a_client_that_states_no_version_is_served() {
    for choice in ["hash_account", "hash_source", "feed_full", "load", "request"] {
        let mut world = World::default();
        let bind = format!("bind game-1 7/{choice}");
        let load = "load game-1";
        for command in ["provider game-1", "announce game-1 1 3.0.0.0", &bind, load, "client ann"] {
            world.run(command);
        }
        world.auth("ann", "ann", "");
        let actions = world.run("req ann 7:1");
        assert!(actions.iter().any(|action| matches!(action, Action::Dispatch { .. })), "{choice}");
    }
}

/// Holds: Z-13.
#[test]
fn a_source_is_an_address_without_its_port() {
    let mut world = world("7/hash_source");
    let mut route_from = |addr: &str| {
        world.run(&format!("client x {addr}"));
        world.auth("x", "x", "");
        let actions = world.run("req x 7:1");
        world.run("close x");
        actions.iter().find_map(|a| match a {
            Action::Dispatch { to, .. } => Some(*to),
            _ => None,
        })
    };
    for i in 0..50 {
        let v4 = route_from(&format!("10.0.0.{i}:1000"));
        assert_eq!(v4, route_from(&format!("10.0.0.{i}:2000")));
        assert_eq!(v4, route_from(&format!("[::ffff:10.0.0.{i}]:3000")));
    }
}

/// Weights 90, 10 and 0 over 10,000 picks: within 5 %, and never the full one. Each pick is released at once by the
/// next report, so that the weights stay.
///
/// Holds: Z-15.
#[test]
fn load_follows_the_weights() {
    let mut world = world("7/load");
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for i in 0..10_000 {
        world.now += base::Span::millis(100);
        world.load("game-1", &["online", "10"]);
        world.load("game-2", &["online", "90"]);
        world.load("game-3", &["online", "100"]);
        let account = format!("p{i}");
        *counts.entry(route(&mut world, &account).unwrap()).or_default() += 1;
        world.run(&format!("close {account}"));
    }
    assert!((8_500..=9_500).contains(&counts["game-1"]), "{counts:?}");
    assert!((500..=1_500).contains(&counts["game-2"]), "{counts:?}");
    assert_eq!(counts.get("game-3"), None);
}

/// Between two reports, a burst is spread by counting the sessions already assigned.
#[test]
fn load_counts_what_it_gave_since_the_last_report() {
    let mut world = world("7/load");
    let counts = spread(&mut world, 300);
    assert_eq!(counts.values().sum::<usize>(), 300, "each takes its 100: {counts:?}");
    assert!(counts.values().all(|&n| n == 100), "{counts:?}");
}

/// Holds: Z-14.
#[test]
fn feed_full_fills_one_after_the_other_in_server_order() {
    let mut world = world("7/feed_full");
    let homes: Vec<_> = (0..201).filter_map(|i| route(&mut world, &format!("p{i}"))).collect();
    assert!(homes[..100].iter().all(|n| n == "game-1"));
    assert!(homes[100..200].iter().all(|n| n == "game-2"));
    assert_eq!(homes[200], "game-3");
}

#[test]
fn full_providers_are_avoided_but_reject_no_one() {
    for choice in ["request", "load", "feed_full"] {
        let mut world = world(&format!("7/{choice}"));
        world.run("load game-1 online 100");
        world.run("load game-2 online 150");
        assert_eq!(spread(&mut world, 100), [("game-3".to_owned(), 100)].into(), "{choice}");
        let beyond = spread(&mut world, 90);
        assert_eq!((beyond.len(), beyond.values().sum()), (3, 90), "{choice}");
    }
}

/// Holds: Z-16.
#[test]
fn request_favours_the_providers_with_fewer_requests() {
    let mut world = world("7/request");
    let busy = route(&mut world, "ann").unwrap();
    (0..1_000).for_each(|_| drop(world.run("say ann 7:1")));
    let counts = spread(&mut world, 150);
    assert!((1..25).contains(&counts[&busy]), "{counts:?}");
}

/// Holds: Z-16.
#[test]
fn request_spreads_evenly() {
    let mut world = world("7/request");
    let counts = spread(&mut world, 9_000);
    assert!(counts.values().all(|&n| (2_700..=3_300).contains(&n)), "{counts:?}");
}

/// Holds: Z-03, Z-34, BI-013, BI-015, BI-042.
#[test]
fn refusal_code_explains_missing_provider() {
    check(
        "login ann
         req ann 7:1
         registered 99
         req ann 7:1
         registered 7
         req ann 7:1
         say ann 7:1
         say ann 7:1
         wait 1000
         say ann 7:1
         provider game-1
         announce game-1 1 1.0.0.0
         bind game-1 7 8/hash_role
         client bob
         auth bob bob 2.0.0.0
         req bob 7:1
         req ann 8:1
         load game-1 overload 2
         req ann 7:1
         disable game-1
         req ann 7:1",
        expect![[r#"
            > login ann
            authed ann
            > req ann 7:1
            refuse ann call 9 NO_PROVIDER
            > registered 99
            > req ann 7:1
            refuse ann call 9 UNKNOWN_MODULE
            > registered 7
            > req ann 7:1
            refuse ann call 9 NO_PROVIDER
            > say ann 7:1
            dropped no_provider
            report ann Link 2 NO_PROVIDER for 7:1
            > say ann 7:1
            dropped no_provider
            > wait 1000
            > say ann 7:1
            dropped no_provider
            report ann Link 2 NO_PROVIDER for 7:1
            > provider game-1
            > announce game-1 1 1.0.0.0
            done
            > bind game-1 7 8/hash_role
            done
            > client bob
            accept
            > auth bob bob 2.0.0.0
            authed bob
            > req bob 7:1
            refuse bob call 9 VERSION_NOT_SERVED
            > req ann 8:1
            refuse ann call 9 NO_ROLE
            > load game-1 overload 2
            > req ann 7:1
            opened game-1 ann
            dispatch game-1 ann 7:1
            > disable game-1
            done
            > req ann 7:1
            dispatch game-1 ann 7:1
        "#]],
    );
}

/// Holds: Z-28.
#[test]
fn overloaded_provider_still_gets_its_requests() {
    check(
        "up game-1 7
         login ann
         req ann 7:1
         load game-1 overload 1
         req ann 7:1
         load game-1 overload 2
         req ann 7:1
         say ann 7:1
         say ann 7:1
         req ann 7:2
         login bob
         req bob 7:2",
        expect![[r#"
            > up game-1 7
            > login ann
            authed ann
            > req ann 7:1
            opened game-1 ann
            dispatch game-1 ann 7:1
            > load game-1 overload 1
            > req ann 7:1
            dispatch game-1 ann 7:1
            > load game-1 overload 2
            > req ann 7:1
            dispatch game-1 ann 7:1
            > say ann 7:1
            dispatch game-1 ann 7:1
            > say ann 7:1
            dispatch game-1 ann 7:1
            > req ann 7:2
            dispatch game-1 ann 7:2
            > login bob
            authed bob
            > req bob 7:2
            opened game-1 bob
            dispatch game-1 bob 7:2
        "#]],
    );
}

#[test]
fn rings_are_built_on_use_and_shared() {
    let mut world = world("7 8");
    let sizes = |world: &World| -> Vec<_> {
        world.router.modules.values().map(|module| module.ring.get().map(base::Ring::len)).collect()
    };
    assert_eq!(sizes(&world), [None, None]);
    route(&mut world, "ann");
    assert_eq!(sizes(&world), [Some(3), Some(3)]);
    world.run("up game-4 7");
    route(&mut world, "bob");
    assert_eq!(sizes(&world), [Some(4), Some(3)]);
    world.run("gone game-4");
    assert_eq!(sizes(&world), [Some(3), Some(3)]);
}
