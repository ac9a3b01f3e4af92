//! Fault scenarios. No acknowledged command may be lost, and all members must converge.

use std::time::Duration;

use consensus::Config;
use servers::rng::seeds;

use super::world::{World, eager, member, name};
use crate::disk::CrashPoint;

pub(super) fn config() -> Config {
    Config::new("g")
}

pub(super) fn all(members: usize) -> Vec<String> {
    (0..members).map(name).collect()
}

/// Runs each seed twice and requires identical traces.
pub(super) fn twice(seeds: std::ops::Range<u64>, run: impl Fn(u64) -> String) {
    for seed in seeds {
        let (first, second) = (run(seed), run(seed));
        let at = first.bytes().zip(second.bytes()).take_while(|(one, other)| one == other).count();
        let from = at.saturating_sub(80);
        let shown = |trace: &str| trace.get(from..).unwrap_or("").chars().take(240).collect::<String>();
        assert!(first == second, "seed {seed} does not repeat:\n{}\n{}", shown(&first), shown(&second));
    }
}

/// Holds: Z-62, Z-63.
#[test]
fn seeded_partitioned_leader_is_replaced_and_rejoins() {
    twice(seeds(0..1), |seed| {
        let mut world = World::new(seed, 3, 3, config());
        let old = world.leader();
        world.pass(Duration::from_secs(1));
        world.isolate(&old);
        let isolated_at = world.acknowledged();
        // Its lease expires and the others elect a leader.
        world.pass(Duration::from_secs(4));
        let new = world.leader();
        assert_ne!(new, old);
        let went_on = world.acknowledged() - isolated_at;
        assert!(went_on > 50, "seed {seed}: {went_on} acknowledgements while one of three was partitioned");
        assert!(world.shared.groups.lock()[&old].leads().is_err(), "the old leader still holds its lease");
        world.heal(&old);
        world.pass(Duration::from_secs(2));
        world.settle(&all(3))
    });
}

/// Holds: Z-62.
#[test]
fn minority_commits_nothing() {
    let mut world = World::new(7, 3, 3, config());
    let leader = world.leader();
    world.pass(Duration::from_secs(1));
    for other in all(3).iter().filter(|other| **other != leader) {
        world.crash(other);
    }
    world.pass(Duration::from_secs(1));
    let before = world.acknowledged();
    world.pass(Duration::from_secs(5));
    assert_eq!(world.acknowledged(), before);
    all(3).iter().filter(|other| **other != leader).for_each(|other| world.restart(other));
    world.pass(Duration::from_secs(3));
    assert!(world.acknowledged() > before);
    world.settle(&all(3));
}

#[test]
fn unresponsive_connection_is_redialled() {
    let mut world = World::new(3, 3, 3, config());
    let leader = world.leader();
    let follower = all(3).into_iter().find(|name| *name != leader).unwrap();
    world.pass(Duration::from_millis(500));
    world.isolate(&follower);
    world.pass(Duration::from_millis(1_500));
    world.heal(&follower);
    let leader = world.leader();
    let (had, began) = (world.shared.status(&leader).unwrap().last_entry, world.sim.elapsed());
    world.until("it has caught up", move |shared| {
        shared.status(&follower).is_some_and(|status| status.applied >= had)
    });
    let took = world.sim.elapsed() - began;
    assert!(took < Duration::from_secs(4), "it took {took:?}");
    world.settle(&all(3));
}

/// Crashes at each of the first durable writes: before it, before its acknowledgement, and after that.
#[test]
fn crash_at_any_durable_write_loses_nothing() {
    for trap in [CrashPoint::Lost, CrashPoint::Kept, CrashPoint::Acknowledged] {
        for step in 1..=24 {
            let mut world = World::new(step, 3, 3, eager(config()));
            let victim = name(step as usize % 3);
            world.kept[&victim].disk.trap(step, trap);
            let disk = world.kept[&victim].disk.clone();
            world.until("the crash point is reached", move |_| disk.sprung());
            world.crash(&victim);
            world.pass(Duration::from_millis(300));
            world.restart(&victim);
            world.pass(Duration::from_secs(2));
            world.settle(&all(3));
        }
    }
}

/// Repeated power losses, including of all machines at once.
#[test]
fn seeded_repeated_crashes_lose_nothing() {
    twice(seeds(20..21), |seed| {
        let mut world = World::new(seed, 3, 3, eager(config()));
        for round in 0..8 {
            world.pass(Duration::from_millis(900 + 37 * (seed % 24)));
            let down: Vec<String> = match round % 4 {
                3 => all(3),
                n => vec![name((n + seed as usize) % 3)],
            };
            down.iter().for_each(|node| world.crash(node));
            world.pass(Duration::from_millis(200));
            down.iter().for_each(|node| world.restart(node));
        }
        world.pass(Duration::from_secs(3));
        world.settle(&all(3))
    });
}

/// The leader crashes while a member is added and snapshots are built.
#[test]
fn seeded_member_change_survives_snapshot_and_crash() {
    twice(seeds(40..44), |seed| {
        let mut world = World::new(seed, 4, 3, eager(config()));
        world.leader();
        world.pass(Duration::from_secs(2));
        let leader = world.operate(move |group| async move {
            group.snapshot().await?;
            // The leader may crash before this completes.
            drop(group.add(member("n3")).await);
            Ok(())
        });
        world.pass(Duration::from_millis(5 + 23 * (seed % 4)));
        world.crash(&leader);
        world.pass(Duration::from_secs(3));
        world.restart(&leader);
        world.pass(Duration::from_secs(2));
        world.operate(|group| async move {
            group.add(member("n3")).await?;
            group.snapshot().await
        });
        world.until("the new member votes", |shared| {
            shared.status("n3").is_some_and(|s| s.members.iter().filter(|seen| seen.voter).count() == 4)
        });
        world.pass(Duration::from_secs(1));
        for node in all(4) {
            world.crash(&node);
        }
        all(4).iter().for_each(|node| world.restart(node));
        world.pass(Duration::from_secs(3));
        let voters = world.shared.status("n0").unwrap().members.iter().filter(|seen| seen.voter).count();
        assert_eq!(voters, 4);
        world.settle(&all(4))
    });
}

/// The others have compacted their logs, and continue to do so.
#[test]
fn seeded_member_that_was_away_gets_a_snapshot() {
    twice(seeds(50..51), |seed| {
        let mut world = World::new(seed, 3, 3, eager(config()));
        let leader = world.leader();
        let away = all(3).into_iter().find(|name| *name != leader).unwrap();
        world.pass(Duration::from_secs(1));
        world.isolate(&away);
        let had = world.shared.status(&away).unwrap().last_entry;
        world.pass(Duration::from_secs(8));
        let leader = world.leader();
        assert!(world.shared.status(&leader).unwrap().purged > had, "the others have not compacted");
        world.heal(&away);
        world.until("it has a snapshot that it did not make", {
            let away = away.clone();
            move |shared| shared.status(&away).is_some_and(|status| status.purged > had)
        });
        // Restart from the received snapshot.
        world.crash(&away);
        world.restart(&away);
        world.pass(Duration::from_secs(2));
        world.settle(&all(3))
    });
}

/// Holds: BI-097.
#[test]
fn removed_member_causes_no_election() {
    let mut world = World::new(60, 4, 4, config());
    let leader = world.leader();
    let gone = all(4).into_iter().find(|name| *name != leader).unwrap();
    world.pass(Duration::from_secs(1));
    // It never learns of its removal.
    world.isolate(&gone);
    let node = base::NodeId::new(&gone).unwrap();
    world.operate(move |group| async move { group.remove(&node).await });
    world.until("it is removed", |shared| {
        shared.leader().and_then(|leader| shared.status(&leader)).is_some_and(|s| s.members.len() == 3)
    });
    let term = world.shared.status(&world.shared.leader().unwrap()).unwrap().term;
    world.heal(&gone);
    world.pass(Duration::from_secs(5));
    let leader = world.leader();
    assert_eq!(world.shared.status(&leader).unwrap().term, term, "it caused an election");
    let left: Vec<String> = all(4).into_iter().filter(|name| *name != gone).collect();
    world.settle(&left);
}

#[test]
fn seeded_leadership_transfer_is_quick() {
    twice(seeds(70..71), |seed| {
        let mut world = World::new(seed, 3, 3, config());
        let old = world.leader();
        world.pass(Duration::from_secs(1));
        let new = all(3).into_iter().rfind(|name| *name != old).unwrap();
        let node = base::NodeId::new(&new).unwrap();
        world.operate(move |group| async move { group.transfer(&node).await });
        let wanted = new.clone();
        let began = world.sim.elapsed();
        world.until("the wanted one leads", move |shared| shared.leader().as_ref() == Some(&wanted));
        let took = world.sim.elapsed() - began;
        assert!(took < Duration::from_millis(1_500), "it took {took:?}");
        world.pass(Duration::from_secs(2));
        assert_eq!(world.leader(), new);
        world.settle(&all(3))
    });
}

#[test]
fn member_restarts_after_every_compaction() {
    let mut world = World::new(80, 1, 1, eager(config()));
    for round in 0..100 {
        world.leader();
        let before = world.acknowledged();
        world.pass(Duration::from_millis(400));
        assert!(world.acknowledged() > before, "round {round}");
        if round % 3 == 0 {
            world.operate(|group| async move { group.snapshot().await });
            world.pass(Duration::from_millis(30 + round % 7));
        }
        world.crash("n0");
        world.restart("n0");
    }
    world.leader();
    assert!(world.shared.status("n0").unwrap().purged.is_some());
    world.settle(&all(1));
}
