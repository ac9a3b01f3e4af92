//! A crash at every durable step of a whole match, with hosts that run their real background work.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use servers::paused;
use tables::backend::ConditionalWrite;
use wire::arena::Refusal;

use super::game::{FINISH, NO_AMMUNITION, PRIZE, SHOOT};
use super::manual::shown;
use super::world::{Fault, Player, World, arena, eventually, request};
use crate::host::Host;
use crate::storage::records::Head;
use crate::storage::{HEADS, unseal};
use crate::{AllocationState, CommitMode};

const BULLETS: u32 = 3;
const SHOTS: u64 = 4;

fn any_host(world: &World) -> Host {
    world.network.hosts.lock().values().next().unwrap().clone()
}

/// Joins and sends an input until it is acknowledged, as a client does. Returns `None` if the match has ended.
pub async fn play(
    world: &World,
    player: &mut Player,
    sequence: u64,
    action: u32,
) -> Option<Result<u32, i32>> {
    let mut attempt = async || {
        let joined = any_host(world).join(&player.connection, player.account, player.join.clone()).await;
        if joined == Err(Refusal::Ended.into()) {
            return Some(None);
        }
        player.session = joined.ok()?.session;
        let node = world.network.routes.lock().get(&player.connection).cloned()?;
        let owner = world.network.hosts.lock().get(&node).cloned()?;
        Some(Some(shown(owner.input(&player.connection, player.input(sequence, action)).await).ok()?.1))
    };
    eventually(async || tokio::time::timeout(Duration::from_secs(1), attempt()).await.ok()?).await
}

/// Allocates a match and waits until it runs, with new generations after failed starts.
pub async fn running(world: &World, request: &crate::MatchRequest<super::game::Range>) -> u64 {
    let attempt = async || {
        let arena = arena(&any_host(world));
        let allocation = world.run(|tx| arena.allocate(tx, request)).await.ok()?;
        let allocation =
            world.run(|tx| arena.reallocate(tx, allocation.id, allocation.generation)).await.ok()?;
        (allocation.state == AllocationState::Ready).then_some(allocation.id)
    };
    eventually(attempt).await
}

/// Plays a match with snapshots, events, a handover and a result, and checks it against the client's log.
async fn whole_match(world: &World) {
    let id = running(world, &request("r", BULLETS)).await;
    let mut ann = world.player(&any_host(world), "ann", id).await;
    for shot in 1..=SHOTS {
        let expected = BULLETS.checked_sub(shot as u32).ok_or(NO_AMMUNITION);
        assert_eq!(play(world, &mut ann, shot, SHOOT).await, Some(expected));
        if shot == 2 {
            // It fails if a host crashes meanwhile.
            let _ = tokio::time::timeout(Duration::from_secs(2), any_host(world).hand_over(id, "")).await;
        }
    }
    play(world, &mut ann, SHOTS + 1, FINISH).await;
    eventually(async || any_host(world).0.store.all(HEADS).await.unwrap().is_empty().then_some(())).await;
    let result = any_host(world).result("ann", id).await.unwrap();
    assert_eq!((&*result.aborted, result.players[0].processed), ("", SHOTS + 1));
    assert_eq!((world.rewards(id).await, world.reserved().await), ((u64::from(BULLETS) + PRIZE, 1), vec![]));
    assert!(world.network.results.lock().iter().all(|notified| *notified == result));
    assert!(any_host(world).replay(id).await.unwrap()["problem"].is_null());
}

/// Returns whether a write is more than a heartbeat or an empty tick.
fn is_step(write: &ConditionalWrite, last: &mut Head) -> bool {
    let head: Head = write.guard.value.as_deref().and_then(unseal).unwrap_or_default();
    let head = Head { tick: 0, hash: 0, ..head };
    write.guard.table == HEADS && (std::mem::replace(last, head.clone()) != head || !write.others.is_empty())
}

/// Crashes a host at step `number` of its conditional writes, or else of the transactions. Returns whether the match
/// had that many steps.
async fn crash_at(number: i64, fault: Option<Fault>) -> bool {
    let world = World::new(|config| {
        config.snapshot_every = 8;
        config.commit = CommitMode::EveryTick;
    });
    let (left, mut last) = (Arc::new(AtomicI64::new(number)), Head::default());
    let (counter, network) = (left.clone(), Arc::downgrade(&world.network));
    let is_due = move || counter.fetch_sub(1, Ordering::Relaxed) == 0;
    match fault {
        Some(fault) => world.inject(move |_, write| (is_step(write, &mut last) && is_due()).then_some(fault)),
        None => {
            *world.network.on_batch.lock() = Some(Box::new(move || {
                let Some(network) = network.upgrade().filter(|_| is_due()) else { return };
                let hosts = network.hosts.lock();
                let (name, host) = hosts.iter().max_by_key(|(_, host)| host.0.matches.lock().len()).unwrap();
                host.halt();
                network.hanging.send_modify(|hosts| hosts.push(name.clone()));
            }));
        }
    }
    let (a, b) = (world.start("a"), world.start("b"));
    eventually(async || (a.placeable() + b.placeable() == 4).then_some(())).await;
    let restarting = async {
        let name = world.hung().await;
        world.kill(&name).await;
        world.start(&name);
        std::future::pending().await
    };
    tokio::select! {
        biased;
        () = restarting => {}
        () = Box::pin(whole_match(&world)) => {}
    }
    left.load(Ordering::Relaxed) < 0
}

/// Returns the number of steps. Several crash points run at once, because each mostly waits.
async fn crash_at_every_step(fault: Option<Fault>) -> i64 {
    for first in (0..).step_by(8) {
        let mut runs = tokio::task::JoinSet::new();
        (first..first + 8).for_each(|number| _ = runs.spawn_local(crash_at(number, fault)));
        let reached = runs.join_all().await.into_iter().filter(|reached| *reached).count() as i64;
        if reached == 0 {
            return first;
        }
    }
    unreachable!()
}

/// Holds: M-23, M-26, M-39, M-44, M-45, M-46.
#[test]
fn match_survives_a_crash_before_every_commit() {
    paused(async {
        assert!(crash_at_every_step(Some(Fault::HangBefore)).await >= 16);
    });
}

/// Holds: M-23, M-26, M-29, M-46.
#[test]
fn match_survives_a_crash_after_every_commit() {
    paused(async {
        assert!(crash_at_every_step(Some(Fault::HangAfter)).await >= 16);
    });
}

/// Holds: M-03, M-23, M-31.
#[test]
fn match_survives_a_crash_in_every_transaction() {
    paused(async {
        assert!(crash_at_every_step(None).await >= 8);
    });
}
