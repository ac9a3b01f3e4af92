//! Scripts of one outbox.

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

/// With the first look behind it.
fn lanes() -> Lanes {
    let mut lanes = Lanes::new(node("me"));
    assert_eq!(step(&mut lanes, 0, Event::Wake), [Action::Look]);
    assert!(!lanes.is_idle());
    step(&mut lanes, 0, Event::Found { entries: vec![], all: false });
    assert!(lanes.is_idle());
    lanes
}

fn step(lanes: &mut Lanes, millis: u64, event: Event) -> Vec<Action> {
    let mut actions = Vec::new();
    lanes.step(at(millis), event, &mut actions);
    actions
}

#[test]
fn a_sender_s_entries_go_one_after_another() {
    let mut lanes = lanes();
    assert_eq!(step(&mut lanes, 0, Event::Committed(1)), [Action::Deliver(mine(1))]);
    assert_eq!(step(&mut lanes, 0, Event::Committed(2)), []);
    assert_eq!(step(&mut lanes, 0, Event::Found { entries: vec![mine(1), mine(2), mine(3)], all: true }), []);
    assert_eq!(step(&mut lanes, 0, Event::Delivered(mine(1))), [Action::Deliver(mine(2))]);
    assert_eq!(step(&mut lanes, 0, Event::Delivered(mine(2))), [Action::Deliver(mine(3))]);
    step(&mut lanes, 0, Event::Delivered(mine(3)));
    assert!(lanes.is_idle());
}

#[test]
fn one_that_fails_is_tried_again_and_later_each_time() {
    let mut lanes = lanes();
    step(&mut lanes, 0, Event::Committed(1));
    step(&mut lanes, 0, Event::Committed(2));
    let actions = step(&mut lanes, 0, Event::Failed(mine(1)));
    assert_eq!(actions, [Action::Deliver(mine(2)), Action::WakeAt(at(100))]);
    step(&mut lanes, 10, Event::Delivered(mine(2)));
    let (mut now, mut waits) = (100, Vec::new());
    for _ in 0..11 {
        assert_eq!(step(&mut lanes, now, Event::Wake), [Action::Deliver(mine(1))]);
        let actions = step(&mut lanes, now, Event::Failed(mine(1)));
        let [Action::WakeAt(next)] = actions[..] else { panic!("{actions:?}") };
        waits.push(next.since(at(now)).as_millis());
        now += waits.last().unwrap();
    }
    assert_eq!(waits[..4], [200, 400, 800, 1_600]);
    assert_eq!(waits[8..], [30_000; 3]);
    assert_eq!(lanes.counts(), (0, 1));
}

/// A node that does not come back has its entries delivered by others: what was seen three times.
#[test]
fn others_entries_are_taken_over_when_they_stay() {
    let mut lanes = lanes();
    let theirs = |number| (node("other"), number);
    let look = |entries: &[Name]| Event::Found { entries: entries.to_vec(), all: true };
    assert_eq!(step(&mut lanes, 0, look(&[theirs(1), theirs(2)])), []);
    assert_eq!(step(&mut lanes, 0, look(&[theirs(2), theirs(3)])), []);
    assert_eq!(step(&mut lanes, 0, look(&[theirs(2), theirs(3)])), [Action::Deliver(theirs(2))]);
    assert_eq!(step(&mut lanes, 0, look(&[theirs(3), theirs(2)])), []);
    assert_eq!(step(&mut lanes, 0, Event::Delivered(theirs(2))), [Action::Deliver(theirs(3))]);
}

/// What there is no room for is found at the storage when there is.
#[test]
fn memory_is_bounded_and_nothing_is_forgotten() {
    let mut lanes = lanes();
    let all = WAITING_MAX as u64 + 100;
    for number in 0..all {
        assert!(step(&mut lanes, 0, Event::Committed(number)).len() <= 1);
    }
    assert_eq!(lanes.counts(), (WAITING_MAX + 1, 0));
    let (mut next, mut looks) = (0, 0);
    let mut actions = Vec::new();
    while next < all {
        lanes.step(at(0), Event::Delivered(mine(next)), &mut actions);
        next += 1;
        for action in actions.split_off(0) {
            match action {
                Action::Deliver(name) => assert_eq!(name, mine(next)),
                Action::Look => {
                    looks += 1;
                    let entries = (next..all).map(mine).collect();
                    lanes.step(at(0), Event::Found { entries, all: false }, &mut actions);
                }
                Action::WakeAt(_) => panic!("nothing has failed"),
            }
        }
        for action in actions.split_off(0) {
            assert_eq!(action, Action::Deliver(mine(next)));
        }
    }
    assert_eq!((looks, lanes.is_idle()), (1, true));
}

/// However many fail, others are delivered beside them.
#[test]
fn those_that_fail_do_not_take_all_places() {
    let mut lanes = lanes();
    for number in 0..40 {
        step(&mut lanes, 0, Event::Committed(number));
        step(&mut lanes, 0, Event::Failed(mine(number)));
    }
    let again = step(&mut lanes, 60_000, Event::Wake);
    let again = again.iter().filter(|action| matches!(action, Action::Deliver(_))).count();
    assert_eq!(again, RUNNING_MAX / 2);
    assert!(step(&mut lanes, 60_000, Event::Committed(99)).contains(&Action::Deliver(mine(99))));
}
