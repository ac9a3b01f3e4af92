//! Scripted tests of the delivery scheduler.

use super::*;

fn node(name: &str) -> NodeId {
    NodeId::new(name).unwrap()
}

fn at(millis: u64) -> Mono {
    Mono::ZERO + Span::millis(millis)
}

fn mine(number: u64) -> Name {
    (node("me"), number)
}

/// A scheduler that has completed its first scan.
fn scheduler() -> Scheduler {
    let mut scheduler = Scheduler::new(node("me"));
    assert_eq!(step(&mut scheduler, 0, Event::Wake), [Action::Look]);
    assert!(!scheduler.is_idle());
    step(&mut scheduler, 0, Event::Found { entries: vec![], all: false });
    assert!(scheduler.is_idle());
    scheduler
}

fn step(scheduler: &mut Scheduler, millis: u64, event: Event) -> Vec<Action> {
    let mut actions = Vec::new();
    scheduler.step(at(millis), event, &mut actions);
    actions
}

#[test]
fn entries_of_one_sender_are_serial() {
    let mut scheduler = scheduler();
    assert_eq!(step(&mut scheduler, 0, Event::Committed(1)), [Action::Deliver(mine(1))]);
    assert_eq!(step(&mut scheduler, 0, Event::Committed(2)), []);
    assert_eq!(
        step(&mut scheduler, 0, Event::Found { entries: vec![mine(1), mine(2), mine(3)], all: true }),
        []
    );
    assert_eq!(step(&mut scheduler, 0, Event::Delivered(mine(1))), [Action::Deliver(mine(2))]);
    assert_eq!(step(&mut scheduler, 0, Event::Delivered(mine(2))), [Action::Deliver(mine(3))]);
    step(&mut scheduler, 0, Event::Delivered(mine(3)));
    assert!(scheduler.is_idle());
}

#[test]
fn failed_entry_is_retried_with_backoff() {
    let mut scheduler = scheduler();
    step(&mut scheduler, 0, Event::Committed(1));
    step(&mut scheduler, 0, Event::Committed(2));
    let actions = step(&mut scheduler, 0, Event::Failed(mine(1)));
    assert_eq!(actions, [Action::Deliver(mine(2)), Action::WakeAt(at(100))]);
    step(&mut scheduler, 10, Event::Delivered(mine(2)));
    let (mut now, mut waits) = (100, Vec::new());
    for _ in 0..11 {
        assert_eq!(step(&mut scheduler, now, Event::Wake), [Action::Deliver(mine(1))]);
        let actions = step(&mut scheduler, now, Event::Failed(mine(1)));
        let [Action::WakeAt(next)] = actions[..] else { panic!("{actions:?}") };
        waits.push(next.since(at(now)).as_millis());
        now += waits.last().unwrap();
    }
    assert_eq!(waits[..4], [200, 400, 800, 1_600]);
    assert_eq!(waits[8..], [30_000; 3]);
    assert_eq!(scheduler.counts(), (0, 1));
}

#[test]
fn due_retry_without_a_slot_requests_no_wake() {
    let mut scheduler = scheduler();
    for number in 0..=RUNNING_MAX as u64 / 2 {
        step(&mut scheduler, 0, Event::Committed(number));
        step(&mut scheduler, 0, Event::Failed(mine(number)));
    }

    let retries: Vec<_> = (0..RUNNING_MAX as u64 / 2).map(|number| Action::Deliver(mine(number))).collect();
    assert_eq!(step(&mut scheduler, 100, Event::Wake), retries);
    assert_eq!(step(&mut scheduler, 101, Event::Delivered(mine(0))), [Action::Deliver(mine(8))]);
}

fn theirs(number: u64) -> Name {
    (node("other"), number)
}

fn scan(scheduler: &mut Scheduler, entries: impl IntoIterator<Item = Name>) -> Vec<Action> {
    step(scheduler, 0, Event::Found { entries: entries.into_iter().collect(), all: true })
}

/// Another node's entry is taken over after three scans have found it, and its sender has delivered none meanwhile.
#[test]
fn orphaned_entries_are_taken_over() {
    let mut scheduler = scheduler();
    assert_eq!(scan(&mut scheduler, [1, 2].map(theirs)), []);
    assert_eq!(scan(&mut scheduler, [2].map(theirs)), []);
    assert_eq!(scan(&mut scheduler, [2, 3].map(theirs)), []);
    assert_eq!(scan(&mut scheduler, [2, 3].map(theirs)), [Action::Deliver(theirs(2))]);

    assert_eq!(step(&mut scheduler, 0, Event::Delivered(theirs(2))), []);
    assert_eq!(scan(&mut scheduler, [3].map(theirs)), [Action::Deliver(theirs(3))]);
}

#[test]
fn backlog_stays_with_a_working_sender() {
    let mut scheduler = scheduler();
    let orphan = (node("stopped"), 1);

    let mut taken = Vec::new();
    for first in 0..10 {
        taken.extend(scan(&mut scheduler, (first..100).map(theirs).chain([orphan.clone()])));
    }
    assert_eq!(taken, [Action::Deliver(orphan)]);
}

/// Entries that overflow the queue are found by a later scan.
#[test]
fn memory_is_bounded_and_nothing_is_forgotten() {
    let mut scheduler = scheduler();
    let all = WAITING_MAX as u64 + 100;
    for number in 0..all {
        assert!(step(&mut scheduler, 0, Event::Committed(number)).len() <= 1);
    }
    assert_eq!(scheduler.counts(), (WAITING_MAX + 1, 0));
    let (mut next, mut looks) = (0, 0);
    let mut actions = Vec::new();
    while next < all {
        scheduler.step(at(0), Event::Delivered(mine(next)), &mut actions);
        next += 1;
        for action in actions.split_off(0) {
            match action {
                Action::Deliver(name) => assert_eq!(name, mine(next)),
                Action::Look => {
                    looks += 1;
                    let entries = (next..all).map(mine).collect();
                    scheduler.step(at(0), Event::Found { entries, all: false }, &mut actions);
                }
                Action::WakeAt(_) => panic!("nothing has failed"),
            }
        }
        for action in actions.split_off(0) {
            assert_eq!(action, Action::Deliver(mine(next)));
        }
    }
    assert_eq!((looks, scheduler.is_idle()), (1, true));
}

/// Other entries are delivered however many fail.
#[test]
fn retries_do_not_take_all_slots() {
    let mut scheduler = scheduler();
    for number in 0..40 {
        step(&mut scheduler, 0, Event::Committed(number));
        step(&mut scheduler, 0, Event::Failed(mine(number)));
    }
    let again = step(&mut scheduler, 60_000, Event::Wake);
    let again = again.iter().filter(|action| matches!(action, Action::Deliver(_))).count();
    assert_eq!(again, RUNNING_MAX / 2);
    assert!(step(&mut scheduler, 60_000, Event::Committed(99)).contains(&Action::Deliver(mine(99))));
}
