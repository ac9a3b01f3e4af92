//! What members tell operators of a group that has lost some of them.

use std::sync::atomic::Ordering;

use consensus::{Error, Health};

use super::elections::{SECOND, cast};
use super::runs::config;
use super::world::World;

fn health(world: &World, node: &str) -> Health {
    world.shared.groups.lock()[node].health()
}

/// It has the last entry, as far as its leader knows, and everything is answered.
#[test]
fn a_member_that_is_lost_while_nothing_happens_is_missed() {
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
fn a_member_whose_disk_is_full_says_so_and_is_seen_to_fall_behind() {
    let mut world = World::new(21, 3, 3, config());
    let [leader, full, _] = cast(&mut world);
    world.kept[&full].full.store(true, Ordering::Relaxed);
    world.pass(2 * SECOND);
    assert!(health(&world, &full).disk_full && !health(&world, &leader).disk_full);
    assert!(health(&world, &leader).entries_behind > 20, "{:?}", health(&world, &leader));
}

/// No term is raised without a majority, so no election tells it.
#[test]
fn who_hears_no_leader_names_none_until_it_hears_it_again() {
    let mut world = World::new(22, 3, 3, config());
    let [leader, away, _] = cast(&mut world);
    let named = |world: &World| world.shared.status(&away).unwrap().leader.map(|member| member.node);
    world.cut(&away);
    world.pass(SECOND);
    assert_eq!((named(&world), health(&world, &away).leaderless), (None, true));
    assert_eq!(world.shared.groups.lock()[&away].leads(), Err(Error::NotLeader { leader: None }));
    world.heal(&away);
    world.pass(4 * SECOND);
    assert_eq!((named(&world), health(&world, &away)), (Some(leader), Health::default()));
}
