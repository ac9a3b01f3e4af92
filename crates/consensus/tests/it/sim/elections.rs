//! Leader election under crashes, partitions, lost disks and full disks. A leader is elected soon, and it has
//! all acknowledged entries.

use std::sync::atomic::Ordering;
use std::time::Duration;

use base::NodeId;
use consensus::{Config, Error, RaftRole};
use servers::rng::seeds;

use super::runs::{all, config, twice};
use super::world::{World, eager, member};
use crate::disk::CrashPoint;
use crate::ledger::add;

pub(super) const SECOND: Duration = Duration::from_secs(1);

/// Runs for a second, then returns the members with the leader first.
pub(super) fn cast<const N: usize>(world: &mut World) -> [String; N] {
    world.pass(SECOND);
    let (leader, mut names) = (world.leader(), all(N));
    names.sort_by_key(|name| *name != leader);
    names.try_into().unwrap()
}

/// Time until a new command, not one in flight, is acknowledged.
pub(super) fn pause(world: &mut World) -> Duration {
    let (began, before) = (world.sim.elapsed(), world.acknowledged());
    world.until("a command is acknowledged", |shared| shared.acknowledged.lock().len() > before + 1);
    world.sim.elapsed() - began
}

/// Also when the first candidate has the shorter log, and regardless of earlier elections.
#[test]
fn failover_takes_less_than_a_second() {
    let mut world = World::new(1, 3, 3, config());
    for round in 0..6 {
        let names: [String; 3] = cast(&mut world);
        let (leader, behind) = (names[0].as_str(), names[1 + round % 2].as_str());
        world.sim.partition(leader, behind);
        world.pass(Duration::from_millis(60));
        world.crash(leader);
        let took = pause(&mut world);
        assert!(took < SECOND, "round {round}: {took:?}");
        world.heal(leader);
        // The others notice that their connections to it are dead.
        world.pass(10 * SECOND);
        world.restart(leader);
        world.pass(2 * SECOND);
    }
    world.settle(&all(3));
}

#[test]
fn rejoining_member_does_not_depose_leader() {
    let mut world = World::new(2, 3, 3, config());
    let [leader, away, _] = cast(&mut world);
    let term = world.shared.status(&leader).unwrap().term;
    world.isolate(&away);
    world.pass(4 * SECOND);
    world.heal(&away);
    world.settle(&all(3));
    assert_eq!(world.shared.status(&leader).unwrap().term, term);
}

/// The one reachable follower would otherwise deny its vote, which the others need.
#[test]
fn leader_without_quorum_steps_down() {
    let mut world = World::new(3, 5, 5, config());
    let [leader, loyal, dead, _, _] = cast(&mut world);
    world.crash(&dead);
    for other in all(5).iter().filter(|other| ![&leader, &loyal].contains(other)) {
        world.sim.partition(leader.as_str(), other.as_str());
    }
    let took = pause(&mut world);
    assert!(took < 3 * SECOND, "{took:?}");
    assert_ne!(world.shared.status(&leader).unwrap().part, RaftRole::Leader);
}

#[test]
fn full_partition_commits_and_loses_nothing() {
    let mut world = World::new(4, 3, 3, config());
    let names: [String; 3] = cast(&mut world);
    names.iter().for_each(|name| world.isolate(name));
    let before = world.acknowledged();
    world.pass(4 * SECOND);
    assert!(world.acknowledged() <= before + 1, "more than the command in flight");
    names.iter().for_each(|name| world.heal(name));
    pause(&mut world);
    world.settle(&all(3));
}

#[test]
fn leader_with_full_disk_steps_down() {
    let mut world = World::new(5, 3, 3, config());
    let [leader, _, _] = cast(&mut world);
    world.kept[&leader].full.store(true, Ordering::Relaxed);
    let took = pause(&mut world);
    assert!(took < 2 * SECOND, "{took:?}");
    world.pass(2 * SECOND);
    world.kept[&leader].full.store(false, Ordering::Relaxed);
    world.settle(&all(3));
}

/// Each message takes 50 ms, as between continents or with a slow disk.
#[test]
fn group_commits_with_high_latency() {
    let mut world = World::new(6, 3, 3, config());
    for (one, other) in [("n0", "n1"), ("n0", "n2"), ("n1", "n2")] {
        world.sim.set_link_latency(one, other, Duration::from_millis(50));
    }
    world.until("many commands are acknowledged", |shared| shared.acknowledged.lock().len() > 20);
    world.settle(&all(3));
}

/// Leader or follower, from the log or from a snapshot.
#[test]
fn seeded_member_with_lost_disk_recovers() {
    twice(seeds(10..14), |seed| {
        let mut world = World::new(seed, 3, 3, if seed % 4 >= 2 { config() } else { eager(config()) });
        world.pass(SECOND);
        let victim = cast::<3>(&mut world)[seed as usize % 2].clone();
        world.wipe(&victim);
        world.restart(&victim);
        world.pass(3 * SECOND);
        pause(&mut world);
        world.settle(&all(3))
    });
}

/// Entries that only it and the leader had would be lost if it voted for the third member. This holds until
/// it has caught up, across restarts.
/// Holds: Z-62.
#[test]
fn wiped_member_does_not_elect_shorter_log() {
    for has_asked in [false, true] {
        let mut world = World::new(7, 3, 3, config());
        let [leader, victim, behind] = cast(&mut world);
        world.sim.partition(leader.as_str(), behind.as_str());
        world.pass(SECOND);
        world.wipe(&victim);
        if has_asked {
            world.restart(&victim);
            world.until("it has a vote", |shared| {
                shared.status(&victim).is_some_and(|status| status.term > 0)
            });
            world.pass(Duration::from_millis(20));
            world.crash(&victim);
        }
        world.crash(&leader);
        world.restart(&victim);
        world.pass(5 * SECOND);
        assert_eq!(world.shared.leader(), None, "has asked: {has_asked}");
        world.heal(&leader);
        world.restart(&leader);
        pause(&mut world);
        world.settle(&all(3));
    }
}

/// Its last proposal never completed, and the log that held it is gone.
#[test]
fn former_leader_can_lead_after_snapshot_install() {
    let mut world = World::new(8, 3, 3, eager(config()));
    let [old, _, _] = cast(&mut world);
    world.isolate(&old);
    world.pass(6 * SECOND);
    world.heal(&old);
    world.pass(4 * SECOND);
    let node = NodeId::new(&old).unwrap();
    world.operate(move |group| async move { group.transfer(&node).await });
    world.until("it leads again", |shared| shared.leader().as_ref() == Some(&old));
    pause(&mut world);
    world.settle(&all(3));
}

/// The target stalls until the election timers of all others have expired.
#[test]
fn seeded_transfer_elects_a_slow_target() {
    for seed in seeds(0..4) {
        let mut world = World::new(seed, 5, 5, config());
        let [others @ .., target]: [String; 5] = cast(&mut world);
        let node = NodeId::new(&target).unwrap();
        world.operate(move |group| async move { group.transfer(&node).await });

        world.pass(SECOND * 3 / 10);
        others.iter().for_each(|other| world.sim.hold(other.as_str(), target.as_str()));
        world.pass(SECOND * 6 / 10);
        others.iter().for_each(|other| world.sim.release(other.as_str(), target.as_str()));

        world.sim.run().unwrap();
        assert_eq!(world.leader(), target, "seed {seed}");

        // The others no longer wait once the transfer is complete.
        world.pass(SECOND / 10);
        world.crash(&target);
        assert!(pause(&mut world) < SECOND, "seed {seed}");
    }
}

/// The shortest lease of a provider is 1.5 s.
#[test]
fn group_recovers_soon_if_a_transfer_target_vanishes() {
    let mut world = World::new(5, 5, 5, config());
    let [_, target, ..]: [String; 5] = cast(&mut world);
    let node = NodeId::new(&target).unwrap();
    world.operate(move |group| async move {
        group.transfer(&node).await.unwrap_err();
        Ok(())
    });

    world.pass(SECOND / 5);
    world.isolate(&target);
    assert!(pause(&mut world) < SECOND * 12 / 10);
}

/// A single member would lose its quorum for good.
#[test]
fn unreachable_node_is_not_added() {
    let mut world = World::new(9, 2, 1, config());
    world.crash("n1");
    world.operate(|group| async move {
        let refused = group.add(member("n1")).await;
        assert!(
            matches!(&refused, Err(Error::Refused(why)) if why.contains("start it first")),
            "{refused:?}"
        );
        Ok(())
    });
    world.pass(4 * SECOND);
    assert_eq!(world.shared.status("n0").unwrap().members.len(), 1);
    pause(&mut world);
}

/// Its first entries make it the only voter, and it is partitioned before it receives the later ones.
#[test]
fn readded_founder_ignores_outdated_membership() {
    let mut world = World::new(15, 2, 1, config());
    // More than one message carries.
    world.until("the log is long", |shared| shared.acknowledged.lock().len() > 320);
    world.operate(|group| async move {
        group.add(member("n1")).await?;
        group.transfer(&NodeId::new("n1").unwrap()).await
    });
    world.until("the other one leads", |shared| shared.leader().as_deref() == Some("n1"));
    world.operate(|group| async move { group.remove(&NodeId::new("n0").unwrap()).await });
    world.pass(SECOND);
    world.wipe("n0");
    world.kept["n0"].founds.store(false, Ordering::Relaxed);
    world.restart("n0");
    world.operate(|group| async move {
        drop(group.add(member("n0")).await);
        Ok(())
    });
    world.until("it has started to catch up", |shared| {
        shared.status("n0").is_some_and(|status| status.last_entry.is_some())
    });
    world.isolate("n0");
    world.pass(2 * SECOND);
    let status = world.shared.status("n0").unwrap();
    assert_eq!((status.members.len(), status.part), (1, RaftRole::Follower));
}

#[test]
fn leader_does_not_remove_itself() {
    let mut world = World::new(17, 3, 3, config());
    let [leader, _, _] = cast(&mut world);
    let node = NodeId::new(&leader).unwrap();
    world.operate(|group| async move {
        let refused = group.remove(&node).await;
        assert!(matches!(&refused, Err(Error::Refused(why)) if why.contains("transfer")), "{refused:?}");
        Ok(())
    });
    world.sim.run().unwrap();
    world.settle(&all(3));
}

/// The leader loses the entry that it has already sent. If the other member had it and so were no candidate, it
/// would deny its vote for good.
#[test]
fn crash_during_a_membership_change_leaves_a_leader() {
    // One founder writes two entries to add a member, and two founders write one to remove a member.
    for (founders, write) in [(1, 1), (1, 2), (2, 1)] {
        let mut world = World::new(19, 2, founders, config());
        world.pass(2 * SECOND);
        world.shared.quiet.store(true, Ordering::Relaxed);
        world.pass(SECOND);

        let leader = world.leader();
        let other = all(2).into_iter().find(|name| *name != leader).unwrap();
        world.kept[&leader].disk.trap(write, CrashPoint::Lost);
        world.operate(move |group| async move {
            drop(match founders {
                1 => group.add(member(&other)).await,
                _ => group.remove(&NodeId::new(&other).unwrap()).await,
            });
            Ok(())
        });
        world.pass(SECOND / 5);
        assert!(world.kept[&leader].disk.sprung());

        world.crash(&leader);
        world.restart(&leader);
        world.shared.quiet.store(false, Ordering::Relaxed);
        assert!(pause(&mut world) < 3 * SECOND);
    }
}

/// Among five, a member that has the entry can be elected even then.
#[test]
fn truncated_entry_has_unknown_outcome() {
    let mut world = World::new(18, 3, 3, Config { patience: 60 * SECOND, ..config() });
    let [old, _, _] = cast(&mut world);
    world.shared.quiet.store(true, Ordering::Relaxed);
    world.pass(SECOND);
    world.isolate(&old);
    world.operate(|group| async move {
        assert_eq!(group.propose(add("cut off")).await, Err(Error::Unknown));
        Ok(())
    });
    world.pass(2 * SECOND);
    world.heal(&old);
    world.sim.run().unwrap();
    assert!(world.sim.elapsed() < 30 * SECOND, "the proposal merely timed out");
}
