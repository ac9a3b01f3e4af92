//! Health reports of a degraded group.

use std::sync::atomic::Ordering;

use consensus::{Error, Health};

use super::elections::{SECOND, cast};
use super::runs::config;
use super::world::World;

fn health(world: &World, node: &str) -> Health {
    world.shared.groups.lock()[node].health()
}

/// The lost member has no replication lag.
#[test]
fn lost_member_is_reported_in_idle_group() {
    let mut world = World::new(20, 3, 3, config());
    let [leader, lost, third] = cast(&mut world);
    world.shared.quiet.store(true, Ordering::Relaxed);
    world.pass(2 * SECOND);
    let well = Health { leads: true, ..Health::default() };
    assert_eq!(health(&world, &leader), well);
    world.crash(&lost);
    world.pass(2 * SECOND);
    assert_eq!(health(&world, &leader), Health { silent: vec![lost.clone()], ..well });
    assert_eq!(health(&world, &third), Health::default());
    world.restart(&lost);
    world.pass(3 * SECOND);
    assert_eq!(health(&world, &leader), well);
}

#[test]
fn full_disk_and_lag_are_reported() {
    let mut world = World::new(21, 3, 3, config());
    let [leader, full, _] = cast(&mut world);
    world.kept[&full].full.store(true, Ordering::Relaxed);
    world.pass(2 * SECOND);
    assert!(health(&world, &full).disk_full && !health(&world, &leader).disk_full);
    assert!(health(&world, &leader).entries_behind > 20, "{:?}", health(&world, &leader));

    // It still accepts heartbeats.
    assert_eq!(health(&world, &leader).silent, [full.as_str()]);
    world.kept[&full].full.store(false, Ordering::Relaxed);
    world.pass(SECOND);
    assert!(health(&world, &leader).silent.is_empty());
}

/// Without a majority the term does not change, so no election clears the leader.
#[test]
fn partitioned_member_reports_no_leader() {
    let mut world = World::new(22, 3, 3, config());
    let [leader, away, _] = cast(&mut world);
    let named = |world: &World| world.shared.status(&away).unwrap().leader.map(|member| member.node);
    world.isolate(&away);
    world.pass(SECOND);
    assert_eq!((named(&world), health(&world, &away).leaderless), (None, true));
    assert_eq!(world.shared.groups.lock()[&away].leads(), Err(Error::NotLeader { leader: None }));
    world.heal(&away);
    world.pass(4 * SECOND);
    assert_eq!((named(&world), health(&world, &away)), (Some(leader), Health::default()));
}

fn is_ready(world: &World, node: &str) -> bool {
    world.shared.readiness.lock()[node].reasons().is_empty()
}

#[test]
fn restarted_member_is_ready_only_after_it_catches_up() {
    let mut world = World::new(23, 3, 3, config());
    let [leader, away, third] = cast(&mut world);
    world.crash(&away);
    world.isolate(&away);
    world.restart(&away);
    world.pass(SECOND);
    assert_eq!([&leader, &away, &third].map(|node| is_ready(&world, node)), [true, false, true]);
    let committed = world.shared.status(&leader).unwrap().applied;
    world.heal(&away);
    world.until("the member is ready", |shared| shared.readiness.lock()[&away].reasons().is_empty());
    assert!(world.shared.status(&away).unwrap().applied >= committed);
}

#[test]
fn readiness_outlasts_an_election_but_not_the_quorum() {
    let mut world = World::new(24, 3, 3, config());
    let [leader, second, third] = cast(&mut world);
    world.pass(SECOND);
    world.crash(&leader);
    for _ in 0..40 {
        world.pass(SECOND / 10);
        assert!(is_ready(&world, &second) && is_ready(&world, &third));
    }
    world.isolate(&second);
    world.pass(4 * SECOND);
    assert!(!is_ready(&world, &second) && !is_ready(&world, &third));
}

#[test]
fn member_that_cannot_append_is_not_ready() {
    let mut world = World::new(25, 3, 3, config());
    let [leader, full, _] = cast(&mut world);
    world.kept[&full].full.store(true, Ordering::Relaxed);
    world.pass(5 * SECOND);
    assert!(is_ready(&world, &leader) && !is_ready(&world, &full));
}
