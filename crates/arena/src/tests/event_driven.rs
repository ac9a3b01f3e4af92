//! Event-driven matches: idleness, unloading, deadlines and turns.

use std::time::Duration;

use servers::paused;
use wire::arena::Refusal;
use wire::arena::message::Join;

use super::crashes::play;
use super::downtime::next_heartbeats;
use super::duel::*;
use super::health::abort_cause;
use super::manual::Owner;
use super::world::{Fault, World, eventually, store_rows};
use crate::host::MatchType;
use crate::storage::journal::Journal;
use crate::storage::{HEADS, HOSTS, UNLOADED, WAKEUPS, last_number};
use crate::{AbortCause, Context, Match, MatchRequest, MatchTester, Rejection, Seat, View};

#[test]
fn repeated_join_and_input_write_nothing() {
    paused(async {
        let world = World::new(|_| {});
        let host = start::<1>(&world, "a");
        let (id, mut ann) = open(&world, &host, "r").await;
        assert_eq!(play(&world, &mut ann, 1, 5).await, Some(Ok(5)));
        let before = host.0.store.head(id).await.unwrap().unwrap();
        world.network.states.lock().clear();
        world.clock.advance(DAY / 2);
        assert_eq!(play(&world, &mut ann, 1, 5).await, Some(Ok(5)));
        assert_eq!(host.entities(id, None).await.unwrap()["entities"][0]["hex"], "0805");
        assert_eq!(host.0.store.head(id).await.unwrap().unwrap().version, before.version);
        let (_, state) = world.network.states.lock().pop().unwrap();
        assert_eq!((state.tick, state.age), (before.head.tick, 0));
    });
}

#[tokio::test]
async fn unloaded_match_continues_on_another_host() {
    let world = World::new(|_| {});
    let a = start::<1>(&world, "a");
    let (id, mut ann) = open(&world, &a, "r").await;
    assert_eq!(play(&world, &mut ann, 1, 5).await, Some(Ok(5)));
    a.disconnected(&ann.connection);
    unloaded(&world, &a, id, 1).await;
    assert_eq!(world.reserved().await, [0u64; 0]);
    world.kill("a").await;
    let b = start::<1>(&world, "b");
    let forged = Join { token: "forged".into(), ..ann.join.clone() };
    assert_eq!(b.join(&ann.connection, "ann", forged).await, Err(Refusal::TicketInvalid.into()));
    assert_eq!(b.hosted(), 0);

    // The time before a host's first heartbeat counts as downtime.
    next_heartbeats(&b).await;
    world.clock.advance(DAY);
    unloaded(&world, &b, id, 1 + TIMED_OUT).await;
    assert_eq!(world.run(|tx| duels(&b).open_matches(tx, "bob")).await.unwrap()[0].turn, ["ann"]);
    assert_eq!(play(&world, &mut ann, 2, 0).await, Some(Ok(5)));
    eventually(async || b.0.store.find_head(id).await.unwrap().is_none().then_some(())).await;
    assert_eq!(world.rewards(id).await, (1 + TIMED_OUT, 3));
    for table in [HEADS, UNLOADED, WAKEUPS] {
        assert!(b.0.store.all(table).await.unwrap().is_empty());
    }
    assert!(b.replay(id).await.unwrap()["problem"].is_null());
}

/// `unloaded_1.txt` has a duel after its first move, with its whole log. Later releases must load it unchanged.
#[test]
fn unloaded_match_of_format_1_is_exported_and_loaded() {
    paused(async {
        let world = World::new(|_| {});
        let host = world.host_with("b", |game, _| *game = MatchType::of::<Duel>());
        store_rows(&host, include_str!("unloaded_1.txt")).await;
        let id = last_number(&host.0.store.all(WAKEUPS).await.unwrap()[0].0);
        assert_eq!(host.archive().next_id(0).await, Ok(Some(id)));
        let report = host.archive().read(id).await.unwrap().verify::<Duel>();
        assert!(report.is_identical() && report.replayed_events.len() == 1, "{report}");

        let stored = host.0.store.find_head(id).await.unwrap().unwrap();
        assert!(stored.is_unloaded && stored.damaged.is_none());
        Journal::orphan(&host.0.store, &stored).await.unwrap();
        assert!(host.0.store.all(WAKEUPS).await.unwrap().is_empty());
        assert_eq!(Owner::take_over(&host, id).await.runner.state.ledger.seats[0].processed, 1);
    });
}

/// A deadline takes four writes: the load, the tick, the snapshot and the unloading.
#[test]
fn deadline_fires_once_after_a_fault_at_any_write() {
    paused(async {
        let run = async |fault, mut writes: i32| {
            let world = World::new(|_| {});
            let mut host = start::<1>(&world, "a");
            let (id, _) = open(&world, &host, "r").await;
            unloaded(&world, &host, id, 0).await;
            world.inject(move |_, write| {
                writes -= i32::from(write.guard.table != HOSTS);
                (write.guard.table != HOSTS && writes == 0).then_some(fault)
            });
            world.clock.advance(DAY);
            if fault != Fault::LoseResponse {
                world.kill(&world.hung().await).await;
                host = start::<1>(&world, "b");
            }
            unloaded(&world, &host, id, TIMED_OUT).await;
            assert_eq!(world.rewards(id).await, (TIMED_OUT, 2), "{fault:?} at write {writes}");
            assert_eq!(host.0.store.all(WAKEUPS).await.unwrap().len(), 1);
        };
        let mut runs = tokio::task::JoinSet::new();
        for fault in [Fault::HangBefore, Fault::HangAfter, Fault::LoseResponse] {
            (1..=4).for_each(|write| _ = runs.spawn_local(async move { Box::pin(run(fault, write)).await }));
        }
        runs.join_all().await;
    });
}

#[test]
fn unloaded_matches_are_cancelled_ended_and_abandoned() {
    paused(async {
        let world = World::new(|_| {});
        let host = start::<1>(&world, "a");
        let arena = duels(&host);
        let (first, _) = open(&world, &host, "first").await;
        let (second, _) = open(&world, &host, "second").await;
        let third = world.run(|tx| arena.allocate(tx, &duel("third"))).await;
        assert_eq!(third.unwrap_err().refusal(), Some(Refusal::PlayerBusy));
        unloaded(&world, &host, second, 0).await;
        world.run(|tx| arena.cancel(tx, second)).await.unwrap();
        assert_eq!(eventually(async || arena.result(second).await.unwrap()).await.summary, Ok(u32::MAX));
        let (third, _) = open(&world, &host, "third").await;
        let listed = world.run(|tx| arena.open_matches(tx, "ann")).await.unwrap();
        assert_eq!(listed.iter().map(|it| it.id).collect::<Vec<_>>(), [first, third]);
        assert_eq!(Box::pin(host.end(first)).await.unwrap()["result"]["aborted"], "operator");
        unloaded(&world, &host, third, 0).await;
        world.clock.advance(7 * DAY);
        assert_eq!(abort_cause(&host, third).await, AbortCause::Abandoned);
        eventually(async || world.reserved().await.is_empty().then_some(())).await;
    });
}

#[test]
fn deadline_precedes_the_inputs_of_its_tick() {
    let mut tester = MatchTester::new(&duel("r")).unwrap();
    let replies = [DAY, DAY / 2, DAY / 2, DAY].map(|wait| {
        tester.advance(wait);
        tester.input(0, &1);
        tester.tick().unwrap()[0]
    });
    assert_eq!(replies, [Err(NOT_YOUR_TURN), Err(NOT_YOUR_TURN), Ok(1), Err(Refusal::Ended as i32)]);
    assert_eq!(tester.events(), [TIMED_OUT, TIMED_OUT, 1, TIMED_OUT]);
    assert_eq!(tester.turn(), [1]);
}

#[test]
fn tester_finds_a_rejection_that_changes_the_match() {
    let mut tester = MatchTester::new(&duel("r")).unwrap();
    tester.input(1, &1);
    tester.tick().unwrap();

    tester.input(0, &TOO_MUCH);
    let error = tester.tick().unwrap_err().to_string();
    assert!(error.contains("at tick 2, seat 0 was rejected with code 2"), "{error}");
}

/// A game with the default duration limit, whose input sets a deadline in that many minutes.
struct Alarm;

impl Match for Alarm {
    const MODULE: i32 = 1;
    const NAME: &'static str = "Alarm";
    const BUILD: &'static str = "1";
    const EVENT_DRIVEN: bool = true;

    type Setup = u32;
    type Input = u32;
    type Reply = ();
    type Entity = ();
    type External = ();
    type Event = ();
    type Summary = ();

    fn init(cx: &mut Context<Self>, minutes: u32, _: &[Seat]) -> Result<Self, String> {
        cx.set_deadline(0, Duration::from_mins(minutes.into()));
        Ok(Self)
    }

    fn apply(&mut self, cx: &mut Context<Self>, _: u32, minutes: u32) -> Result<(), Rejection> {
        cx.set_deadline(0, Duration::from_mins(minutes.into()));
        Ok(())
    }

    fn tick(&mut self, _: &mut Context<Self>) {}

    fn view(&self, _: &mut View<()>) {}

    fn snapshot(&self) -> Vec<u8> {
        Vec::new()
    }

    fn restore(_: &[u8]) -> Result<Self, String> {
        Ok(Self)
    }
}

#[test]
fn tester_finds_a_deadline_beyond_the_default_limit() {
    let start = |minutes: u32| MatchTester::new(&MatchRequest::<Alarm>::new("r", &minutes).player("ann"));

    let mut by_init = start(121).unwrap();
    by_init.advance(Duration::from_mins(5));

    let mut by_input = start(120).unwrap();
    by_input.tick().unwrap();
    by_input.input(0, &121);

    for mut tester in [by_init, by_input] {
        let error = tester.tick().unwrap_err().to_string();
        assert!(error.contains("`DURATION_MAX`"), "{error}");
    }
}

/// A game that an external event finishes, and that must get no further one.
struct Bell;

impl Match for Bell {
    const MODULE: i32 = 1;
    const NAME: &'static str = "Bell";
    const BUILD: &'static str = "1";
    const EVENT_DRIVEN: bool = true;
    const SKIPS_LATE_EXTERNALS: bool = true;

    type Setup = ();
    type Input = ();
    type Reply = ();
    type Entity = ();
    type External = u32;
    type Event = u32;
    type Summary = ();

    fn init(_: &mut Context<Self>, (): (), _: &[Seat]) -> Result<Self, String> {
        Ok(Self)
    }

    fn apply(&mut self, _: &mut Context<Self>, _: u32, (): ()) -> Result<(), Rejection> {
        Ok(())
    }

    fn external(&mut self, cx: &mut Context<Self>, number: u32) {
        assert_eq!(number, 1, "the match has finished");
        cx.finish(());
    }

    fn tick(&mut self, _: &mut Context<Self>) {}

    fn view(&self, _: &mut View<()>) {}

    fn snapshot(&self) -> Vec<u8> {
        Vec::new()
    }

    fn restore(_: &[u8]) -> Result<Self, String> {
        Ok(Self)
    }
}

#[test]
fn external_event_after_the_finish_is_skipped() {
    let mut tester = MatchTester::new(&MatchRequest::<Bell>::new("r", &()).player("ann")).unwrap();
    tester.external(&1);
    tester.external(&2);
    assert!(tester.tick().is_ok());
}
