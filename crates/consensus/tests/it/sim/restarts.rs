//! A leader that is back before the others have missed it.

use std::sync::atomic::Ordering;
use std::time::Duration;

use consensus::Error;

use super::elections::{SECOND, cast, pause};
use super::runs::{all, config, twice};
use super::world::World;
use crate::disk::Trap;

/// In its old term it would give the same id to another entry, and the followers would take theirs for that one.
/// Holds: Z-62, A67.
#[test]
fn a_leader_that_lost_what_it_sent_ahead_learns_it_from_the_others() {
    twice(0..3, |seed| {
        let mut world = World::new(seed, 3, 3, config());
        let [leader, follower, _] = cast(&mut world);
        pause(&mut world);
        let written = world.shared.status(&leader).unwrap().last_entry;
        world.kept[&leader].disk.trap(1, Trap::Lost);
        world.pass(Duration::from_millis(60));
        assert!(world.kept[&leader].disk.sprung());
        assert!(world.shared.status(&follower).unwrap().last_entry > written, "nothing went ahead");
        world.crash(&leader);
        world.restart(&leader);
        let took = pause(&mut world);
        assert!(took < 3 * SECOND, "{took:?}");
        world.settle(&all(3))
    });
}

/// It has forgotten that its last entry was committed, and the one follower that is left lacks that entry and would confirm its old term.
/// Holds: Z-62.
#[test]
fn a_leader_that_restarts_reads_nothing_older_than_it_has_answered() {
    let mut world = World::new(16, 3, 3, config());
    let [leader, full, gone] = cast(&mut world);
    world.kept[&full].full.store(true, Ordering::Relaxed);
    pause(&mut world);
    world.shared.quiet.store(true, Ordering::Relaxed);
    world.pass(SECOND);
    world.crash(&gone);
    world.crash(&leader);
    world.restart(&leader);
    world.pass(SECOND / 2);
    let group = world.shared.groups.lock()[&leader].clone();
    let answered = world.acknowledged() as u64;
    world.sim.client("reader", async move {
        let read = group.read(|ledger| ledger.count).await;
        assert!(matches!(read, Err(Error::NoQuorum)), "{read:?}, and {answered} were answered");
        Ok(())
    });
    world.pass(6 * SECOND);
}
