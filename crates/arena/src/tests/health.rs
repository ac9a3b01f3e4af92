//! Leases, slow hosts, drains and the end of matches that cannot continue.

use std::time::Duration;

use node::config::Time;
use servers::paused;
use wire::arena::Refusal;

use super::crashes::{play, running};
use super::game::{FINISH, PANIC, PRIZE, Range, SHOOT, WAIT};
use super::world::{World, arena, eventually, request};
use crate::host::{Condition, Host};
use crate::storage::DATA;
use crate::{AbortCause, AllocationState, CommitMode, Delivery, Hooks, MatchRequest};

pub async fn owner(host: &Host, id: u64) -> (String, u64) {
    host.owner(id).await.unwrap().unwrap()
}

pub async fn abort_cause(host: &Host, id: u64) -> AbortCause {
    eventually(async || arena(host).result(id).await.unwrap()).await.summary.unwrap_err()
}

/// A host's first heartbeat usually precedes its provider's connection to a gateway.
#[test]
fn host_is_awaited_only_while_its_provider_serves() {
    paused(async {
        let world = World::new(|_| {});
        world.network.conditions.lock().insert("a".to_owned(), Condition::Unreachable);
        let host = world.start("a");
        host.until_placeable().await;
        assert_eq!(host.placeable(), 0);

        world.network.conditions.lock().insert("a".to_owned(), Condition::Serving);
        host.until_placeable().await;
        assert_eq!(host.placeable(), 1);
    });
}

/// Each of so many hosts reads only the heartbeats of a few, so the others must raise an alert.
#[test]
fn frozen_host_of_a_large_cluster_loses_its_match() {
    const HOSTS: usize = 24;
    paused(async {
        let world = World::new(|_| {});
        world.start("a");
        let id = running(&world, &request("r", 9)).await;
        let others: Vec<_> = (1..HOSTS).map(|number| world.start(&format!("host-{number}"))).collect();
        let all_count = async |hosts| others.iter().all(|host| host.placeable() == hosts).then_some(());
        eventually(async || all_count(HOSTS).await).await;
        for _ in 0..100 {
            // Sleep: several leases in all, in which no unread host may count as lost.
            tokio::time::sleep(Duration::from_millis(150)).await;
            assert!(all_count(HOSTS).await.is_some());
        }

        let _frozen = world.pause("a").await;
        eventually(async || (owner(&others[0], id).await.1 == 2).then_some(())).await;
        eventually(async || all_count(HOSTS - 1).await).await;
    });
}

/// Holds: M-24, M-34.
#[test]
fn frozen_host_loses_its_match_and_returns_by_itself() {
    paused(async {
        let world = World::new(|_| {});
        let a = world.start("a");
        let id = running(&world, &request("r", 9)).await;
        let mut ann = world.player(&a, "ann", id).await;
        assert_eq!(play(&world, &mut ann, 1, SHOOT).await, Some(Ok(8)));
        let frozen = world.pause("a").await;
        let (late, b) = (a.input(&ann.connection, ann.input(2, FINISH)), world.start("b"));
        eventually(async || (owner(&b, id).await == ("b".to_owned(), 2)).then_some(())).await;
        drop(frozen);
        assert_eq!(late.await, Err(Refusal::Recovering.into()));
        assert_eq!(play(&world, &mut ann, 2, SHOOT).await, Some(Ok(7)));
        eventually(async || (b.placeable() == 2 && a.hosted() == 0).then_some(())).await;
        let allocation = async || world.run(|tx| arena(&b).allocation(tx, id)).await.unwrap();
        eventually(async || allocation().await.filter(|it| it.host == "b")).await;
        assert_eq!(world.reserved().await, [id]);
    });
}

/// The frozen host starts the first generation after the second has become Ready elsewhere.
/// Holds: M-10, M-12.
#[test]
fn late_start_of_a_frozen_host_creates_no_second_match() {
    paused(async {
        let world = World::new(|_| {});
        let a = world.start("a");
        eventually(async || (a.placeable() == 1).then_some(())).await;
        let frozen = world.pause("a").await;
        let id = world.allocate(&a, &request("r", 9)).await.id;
        let b = world.start("b");
        let allocation = async || world.run(|tx| arena(&b).allocation(tx, id)).await.unwrap();
        eventually(async || allocation().await.filter(|it| it.state == AllocationState::Failed)).await;
        assert_eq!(world.reserved().await, [0u64; 0]);
        eventually(async || world.run(|tx| arena(&b).reallocate(tx, id, 1)).await.ok()).await;
        eventually(async || allocation().await.filter(|it| it.state == AllocationState::Ready)).await;
        drop(frozen);
        eventually(async || a.0.inbox(id).is_none().then_some(())).await;
        play(&world, &mut world.player(&b, "ann", id).await, 1, FINISH).await;
        eventually(async || (world.rewards(id).await == (PRIZE, 1)).then_some(())).await;
        assert_eq!(b.result("ann", id).await.unwrap().generation, 2);
    });
}

/// Holds: M-18, M-19, M-20.
#[test]
fn slow_host_takes_no_new_match_and_keeps_its_own() {
    paused(async {
        let world = World::new(|_| {});
        let a = world.start("a");
        let id = running(&world, &request("r", 9)).await;
        let mut ann = world.player(&a, "ann", id).await;
        play(&world, &mut ann, 1, WAIT).await;
        let stalled = world.pause("a").await;
        eventually(async || (a.status(false)["slow"] == true).then_some(())).await;
        drop(stalled);
        assert_eq!((play(&world, &mut ann, 2, SHOOT).await, owner(&a, id).await.1), (Some(Ok(8)), 1));

        let slow =
            world.host_with("a", |_, resources| resources.config.tick_delay_max = Time(Duration::ZERO));
        a.halt();
        slow.start();
        eventually(async || (owner(&slow, id).await.1 == 2 && slow.placeable() == 0).then_some(())).await;
        let other = MatchRequest::<Range>::new("other", &1).player("eve");
        assert_eq!(world.run(|tx| arena(&slow).allocate(tx, &other)).await, Err(Refusal::NoCapacity.into()));
        assert_eq!(play(&world, &mut ann, 3, SHOOT).await, Some(Ok(7)));
    });
}

/// Holds: M-16, M-26.
#[tokio::test]
async fn drain_finishes_or_hands_over_in_every_mode() {
    for mode in [CommitMode::EveryTick, CommitMode::EveryN, CommitMode::ResultsOnly] {
        let world = World::new(|config| config.commit = mode);
        let a = world.start("a");
        let id = running(&world, &request("r", 9)).await;
        let mut ann = world.player(&a, "ann", id).await;
        world.network.conditions.lock().insert("a".to_owned(), Condition::Draining);
        let b = world.start("b");
        eventually(async || (a.placeable(), b.placeable()).eq(&(1, 1)).then_some(())).await;
        assert_eq!((play(&world, &mut ann, 1, SHOOT).await, owner(&a, id).await.1), (Some(Ok(8)), 1));
        world.network.conditions.lock().insert("a".to_owned(), Condition::Leaving);
        eventually(async || (b.hosted() == 1).then_some(())).await;
        assert_eq!(play(&world, &mut ann, 2, SHOOT).await, Some(Ok(7)), "{mode:?}");

        // Without a successor, the match waits for the next host.
        b.suspend().await;
        world.kill("b").await;
        world.start("c");
        assert_eq!(play(&world, &mut ann, 2, SHOOT).await, Some(Ok(7)), "{mode:?}");
        play(&world, &mut ann, 3, FINISH).await;
        eventually(async || (world.rewards(id).await == (2 + PRIZE, 1)).then_some(())).await;
        assert_eq!(a.result("ann", id).await.unwrap().epoch, 3);
    }
}

/// Holds: M-56.
#[test]
fn woken_host_stops_a_match_that_does_not_commit() {
    paused(async {
        let world = World::new(|config| config.commit = CommitMode::ResultsOnly);
        let a = world.start("a");
        let id = running(&world, &request("r", 9)).await;
        play(&world, &mut world.player(&a, "ann", id).await, 1, WAIT).await;
        let (frozen, b) = (world.pause("a").await, world.start("b"));
        assert_eq!((abort_cause(&b, id).await, a.hosted()), (AbortCause::HostLost, 1));
        drop(frozen);
        eventually(async || (a.hosted() == 0).then_some(())).await;
    });
}

#[test]
fn failing_hook_delays_only_later_events_and_the_result() {
    paused(async {
        let world = World::new(|config| config.commit = CommitMode::ResultsOnly);
        let (a, (is_repaired, repaired)) = (world.host("a"), tokio::sync::watch::channel(false));
        let (seen, delivered) = tokio::sync::watch::channel(Vec::new());
        let hook = move |tx: &mut tables::Tx, Delivery { number, .. }: Delivery<Range>| {
            let seen = seen.clone();
            tx.on_commit(move || seen.send_modify(|numbers| numbers.push(number)));
            if number == 3 && !*repaired.borrow() { Err("a bug in the hook") } else { Ok(()) }
        };
        a.set_hooks(Hooks::new().on_event(hook)).unwrap();
        a.start();
        let id = running(&world, &request("r", 9)).await;
        let mut ann = world.player(&a, "ann", id).await;
        for (input, action) in (1..).zip([SHOOT, SHOOT, SHOOT, FINISH]) {
            play(&world, &mut ann, input, action).await;
        }
        eventually(async || {
            (world.network.results.lock().len() == 1 && delivered.borrow().len() == 2).then_some(())
        })
        .await;
        eventually(async || world.reserved().await.is_empty().then_some(())).await;
        assert!(a.owner(id).await.unwrap().is_some());
        is_repaired.send_replace(true);
        eventually(async || a.owner(id).await.unwrap().is_none().then_some(())).await;
        assert_eq!(*delivered.borrow(), [1, 2, 3, 4]);
    });
}

#[test]
fn panic_ends_only_its_own_match() {
    paused(async {
        let world = World::new(|_| {});
        let a = world.start("a");
        let (broken, other) =
            (running(&world, &request("r", 9)).await, MatchRequest::new("other", &9).player("eve"));
        let other = running(&world, &other).await;
        let (mut ann, mut eve) =
            (world.player(&a, "ann", broken).await, world.player(&a, "eve", other).await);
        play(&world, &mut ann, 1, SHOOT).await;
        assert_eq!(play(&world, &mut ann, 2, PANIC).await, None);
        let result = a.result("ann", broken).await.unwrap();
        assert_eq!((&*result.aborted, result.players[0].processed), ("panic", 1));
        eventually(async || (world.rewards(broken).await == (1, 1)).then_some(())).await;
        assert_eq!(
            (play(&world, &mut eve, 1, SHOOT).await, world.reserved().await),
            (Some(Ok(8)), vec![other])
        );
    });
}

#[test]
fn unused_allocation_ends_and_its_data_expires() {
    paused(async {
        let world = World::new(|config| config.abandon_after = Time::millis(50));
        let a = world.start("a");
        let id = world.allocate(&a, &request("r", 9)).await.id;
        assert_eq!(abort_cause(&a, id).await, AbortCause::Abandoned);
        eventually(async || a.0.inbox(id).is_none().then_some(())).await;
        assert!(world.reserved().await.is_empty() && a.replay(id).await.is_ok());
        world.clock.advance(Duration::from_secs(3_601));
        eventually(async || a.0.store.all(DATA).await.unwrap().is_empty().then_some(())).await;
        assert!(a.replay(id).await.unwrap_err().to_string().contains("replay_retention"));
        assert_eq!(arena(&a).results(0, 9).await.unwrap().len(), 1);
    });
}

#[test]
fn host_of_another_build_or_without_gateway_takes_nothing() {
    paused(async {
        let world = World::new(|config| config.orphan_timeout = Time::millis(700));
        let a = world.start("a");
        let id = running(&world, &request("r", 9)).await;
        play(&world, &mut world.player(&a, "ann", id).await, 1, SHOOT).await;
        world.network.conditions.lock().insert("c".to_owned(), Condition::Unreachable);
        let (b, _) = (world.host_with("b", |game, _| game.build = "2"), world.start("c"));
        b.start();
        assert_eq!(a.hand_over(id, "").await.unwrap_err().refusal(), Some(Refusal::NoCapacity));
        world.kill("a").await;
        assert_eq!(abort_cause(&b, id).await, AbortCause::NoHost);
        let ann = b.result("ann", id).await.unwrap().players.remove(0);
        assert_eq!((ann.session, ann.processed), (1, 1), "the result has the progress without the state");
        eventually(async || (world.rewards(id).await == (1, 1)).then_some(())).await;
    });
}
