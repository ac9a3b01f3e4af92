//! Scripted sweeper tests, and a model with providers that pause, crash and restart.

mod model;

use proptest::prelude::*;

use super::*;
use model::World;

const INTERVAL: Span = Span::secs(10);
const DAY: u64 = 24 * 3_600;

fn at(secs: u64) -> Mono {
    Mono::ZERO + Span::secs(secs)
}

fn step(sweeper: &mut Sweeper, now: Mono, event: Event) -> Vec<Action> {
    let mut actions = Vec::new();
    sweeper.step(now, event, &mut actions);
    actions
}

fn counted(elapsed_ms: u64, by: u64, tick: u64) -> Event {
    Event::Saw(Some(Counted { elapsed_ms, by, tick }))
}

/// The first provider creates the clock and adds elapsed time, capped after a pause.
#[test]
fn ticker_adds_elapsed_time() {
    let mut one = Sweeper::new(1, INTERVAL, at(0));
    assert_eq!(step(&mut one, at(0), Event::Wake), [Action::Look]);
    let begins = [Action::Tick { seen: None, add_ms: 0 }];
    assert_eq!(step(&mut one, at(0), Event::Saw(None)), begins);
    let actions = step(&mut one, at(0), counted(0, 1, 1));
    assert_eq!(actions, [Action::Scan { after: None, upto: 0 }, Action::WakeAt(at(5))]);
    step(&mut one, at(0), Event::Page { rows: vec![], is_last: true });
    let ticks = [Action::Tick { seen: Some((1, 1)), add_ms: 5_000 }];
    assert_eq!(step(&mut one, at(5), Event::Wake), ticks);
    step(&mut one, at(5), counted(5_000, 1, 2));
    step(&mut one, at(5), Event::Page { rows: vec![], is_last: true });
    // It was paused for an hour.
    let ticks = [Action::Tick { seen: Some((1, 2)), add_ms: 7_500 }];
    assert_eq!(step(&mut one, at(3_605), Event::Wake), ticks);
}

/// A commit that took long is not added a second time.
#[test]
fn commit_latency_is_counted_once() {
    let mut one = Sweeper::new(1, INTERVAL, at(0));
    step(&mut one, at(0), Event::Wake);
    step(&mut one, at(0), Event::Saw(None));
    // It was committed up to twenty seconds after it began, and is added to at once.
    let actions = step(&mut one, at(20), counted(0, 1, 1));
    assert_eq!(actions[1..], [Action::Tick { seen: Some((1, 1)), add_ms: 2_500 }]);
}

/// Another provider takes over after three intervals without a tick, and the first one then stops.
#[test]
fn stalled_ticker_is_replaced() {
    let mut two = Sweeper::new(2, INTERVAL, at(0));
    step(&mut two, at(0), Event::Wake);
    step(&mut two, at(0), counted(70_000, 1, 9));
    for secs in [10, 20] {
        assert_eq!(step(&mut two, at(secs), Event::Wake), [Action::Look], "at {secs}");
        step(&mut two, at(secs), counted(70_000, 1, 9));
    }
    assert_eq!(step(&mut two, at(30), Event::Wake), [Action::Tick { seen: Some((1, 9)), add_ms: 0 }]);
    step(&mut two, at(30), counted(70_000, 2, 10));
    let ticks = [Action::Tick { seen: Some((2, 10)), add_ms: 5_000 }];
    assert_eq!(step(&mut two, at(35), Event::Wake), ticks);

    let mut one = Sweeper::new(1, INTERVAL, at(0));
    step(&mut one, at(0), Event::Wake);
    step(&mut one, at(0), counted(70_000, 1, 9));
    let ticks = [Action::Tick { seen: Some((1, 9)), add_ms: 7_500 }];
    assert_eq!(step(&mut one, at(40), Event::Wake), ticks);
    step(&mut one, at(40), counted(75_000, 2, 11));
    assert_eq!(step(&mut one, at(50), Event::Wake), [Action::Look], "it is no longer the ticker");
}

fn row(due: u64, record: u128, known: bool) -> Row {
    Row { due, record, table: TableId(1), key: Bytes::from_static(b"k"), known }
}

/// Removals of unknown tables do not block later ones.
#[test]
fn unknown_tables_are_skipped_and_counted() {
    let mut one = Sweeper::new(1, INTERVAL, at(0));
    step(&mut one, at(0), Event::Wake);
    let actions = step(&mut one, at(0), counted(90_000, 1, 9));
    assert_eq!(actions[0], Action::Scan { after: None, upto: 90_000 });
    let page = Event::Page { rows: vec![row(5, 1, false), row(7, 2, false)], is_last: false };
    assert_eq!(step(&mut one, at(0), page)[0], Action::Scan { after: Some((7, 2)), upto: 90_000 });
    let page =
        Event::Page { rows: vec![row(8, 3, false), row(9, 4, true), row(89_999, 5, true)], is_last: false };
    let removes = Action::Remove(vec![row(9, 4, true), row(89_999, 5, true)]);
    assert_eq!(step(&mut one, at(0), page)[0], removes);
    let next = Action::Scan { after: Some((89_999, 5)), upto: 90_000 };
    assert_eq!(step(&mut one, at(0), Event::Swept { removed: 2, failed: 0 })[0], next);
    step(&mut one, at(0), Event::Page { rows: vec![], is_last: true });
    assert_eq!(one.totals(), Totals { removed: 2, late: 1, failed: 0, left: 3 });
}

/// The reading, the time since, and one interval that the ticker may not have added yet.
#[test]
fn delay_counts_from_clock_upper_bound() {
    let known = Known { elapsed_ms: 5_000, at: at(100) };
    assert_eq!(due(known, at(130), INTERVAL, 60_000), 5_000 + 30_000 + 10_000 + 60_000);
}

/// The due time saturates.
#[test]
fn a_huge_delay_never_comes() {
    let known = Known { elapsed_ms: u64::MAX - 5, at: at(0) };
    assert_eq!(due(known, at(100), INTERVAL, 0), u64::MAX);
    let known = Known { elapsed_ms: 0, at: at(0) };
    assert_eq!(due(known, at(0), INTERVAL, u64::MAX), u64::MAX);
    let days = 30 * DAY * 1_000;
    assert_eq!(due(known, at(0), INTERVAL, days), days + 10_000);
}

const SECOND: u64 = 1_000_000;

proptest! {
    #![proptest_config(ProptestConfig { cases: 96, ..ProptestConfig::default() })]

    /// Under pauses, crashes and takeovers no removal is early or lost, and without faults removals are on
    /// time.
    #[test]
    fn nothing_is_lost_and_nothing_is_early(seed: u64, providers in 1..4usize) {
        let mut world = World::new(seed, providers);
        world.start(0);
        for _ in 0..400 {
            let wait = world.dice.below(20 * SECOND);
            world.run_until(world.now + wait);
            let (index, record) = (world.dice.below(providers as u64) as usize, world.dice.below(40));
            let delay = match world.dice.below(10) {
                0 => 0,
                1 => 40 * DAY * SECOND,
                _ => world.dice.below(900 * SECOND),
            };
            world.say(index, record.into(), delay / 1_000 * 1_000);
            if world.dice.chance(15) {
                world.fault();
            }
        }
        let before = world.removed;
        world.faults = false;
        for index in 0..providers {
            if world.providers[index].is_none() {
                world.start(index);
            }
            world.providers[index].as_mut().unwrap().still = 0;
        }
        // There is a ticker by now.
        world.run_until(world.now + 1_000 * SECOND);
        prop_assert!(world.removed > before || world.stands.len() < 40);
        let long = |world: &World| world.stands.values().filter(|stands| stands.2 < DAY * SECOND).count();
        world.run_until(world.now + 1_000 * SECOND);
        prop_assert_eq!(long(&world), 0, "something due is not removed");
        world.latest = 0;
        for record in 100..200 {
            let delay = world.dice.below(300_000) * 1_000;
            let index = world.dice.below(providers as u64) as usize;
            world.say(index, record, delay);
            let wait = world.dice.below(5 * SECOND);
            world.run_until(world.now + wait);
        }
        world.run_until(world.now + 400 * SECOND);
        prop_assert_eq!(long(&world), 0);
        prop_assert!(world.latest <= 25 * SECOND, "{} us late", world.latest);
        // Removals that are not due remain.
        prop_assert_eq!(world.rows.len(), world.stands.len());
    }
}

/// Thirty days in milliseconds exceed 31 bits. The first scheduled removal stays until it is due.
#[test]
fn thirty_day_delay_does_not_overflow() {
    let mut world = World::new(7, 2);
    world.faults = false;
    (0..2).for_each(|index| world.start(index));
    world.run_until(world.now + 60 * SECOND);
    let begins = world.now;
    while world.stands.len() < 2 {
        world.say(0, 1, 30 * DAY * SECOND);
        world.say(1, 2, 30 * DAY * SECOND + SECOND);
    }
    world.run_until(begins + 29 * DAY * SECOND);
    assert_eq!((world.removed, world.rows.len()), (0, 2));
    // The ticker crashes and the other provider takes over.
    let counts = world.record.unwrap().by;
    let gone =
        world.providers.iter().position(|one| one.as_ref().is_some_and(|one| one.me == counts)).unwrap();
    world.providers[gone] = None;
    world.run_until(begins + 30 * DAY * SECOND);
    assert_eq!(world.removed, 0);
    world.run_until(begins + 30 * DAY * SECOND + 120 * SECOND);
    assert_eq!((world.removed, world.rows.len()), (2, 0));
}
