//! A leader that restarts before the followers' election timeout.

use std::sync::atomic::Ordering;
use std::time::Duration;

use consensus::{Error, RaftRole};
use servers::rng::seeds;

use super::elections::{SECOND, cast, pause};
use super::runs::{all, config, twice};
use super::world::World;
use crate::disk::CrashPoint;

/// In its old term it would reuse the entry's ID, and the followers would treat the two entries as equal.
/// Holds: Z-62.
#[test]
fn seeded_restarted_leader_recovers_entry_sent_ahead() {
    twice(seeds(0..3), |seed| {
        let mut world = World::new(seed, 3, 3, config());
        let [leader, follower, _] = cast(&mut world);
        pause(&mut world);
        let written = world.shared.status(&leader).unwrap().last_entry;
        world.kept[&leader].disk.trap(1, CrashPoint::Lost);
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

/// It has lost its last commit index, and the remaining follower lacks that entry and would confirm the old
/// term.
/// Holds: Z-62.
#[test]
fn restarted_leader_serves_no_stale_read() {
    let mut world = World::new(16, 3, 3, config());
    let [leader, full, gone] = cast(&mut world);
    world.kept[&full].full.store(true, Ordering::Relaxed);
    pause(&mut world);
    world.shared.quiet.store(true, Ordering::Relaxed);
    world.pass(SECOND);
    world.crash(&gone);
    world.crash(&leader);
    world.restart(&leader);
    world.until("it leads again", |shared| {
        shared.status(&leader).is_some_and(|it| it.part == RaftRole::Leader)
    });
    let group = world.shared.groups.lock()[&leader].clone();
    let answered = world.acknowledged() as u64;
    world.sim.client("reader", async move {
        let read = group.read(|ledger| ledger.count).await;
        assert!(matches!(read, Err(Error::NoQuorum)), "{read:?}, and {answered} were acknowledged");
        Ok(())
    });
    world.pass(6 * SECOND);
}
