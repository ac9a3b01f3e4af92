//! The login queue's buckets, order and limits.

use base::{LinkSid, Mono, Span};
use wire::session::message::Queued;

use crate::router::queue::{Applicant, Entry, LoginKind, LoginQueue, QueueLimits};

const LIMITS: QueueLimits =
    QueueLimits { per_second: 10, burst: 2, waiting_max: 4, silent_wait_max: Span::millis(200) };

fn at(ms: u64) -> Mono {
    Mono(5_000_000) + Span::millis(ms)
}

/// Clients alternate between two workers.
fn sid(n: u64) -> LinkSid {
    LinkSid::new((n % 2) as u8, n)
}

fn login(n: u64) -> Applicant {
    Applicant { sid: sid(n), kind: LoginKind::Login, notices: true, prechecked: false }
}

fn notice(position: u32, estimated_wait_ms: u32) -> Queued {
    Queued { position, estimated_wait_ms }
}

/// Clients 0 and 1 are admitted, and the next `waiting` wait.
fn queue_of(waiting: u64) -> LoginQueue {
    let mut queue = LoginQueue::new(LIMITS, LIMITS);
    for n in 0..2 {
        assert_eq!(queue.enter(at(0), login(n)), Entry::Admitted);
    }
    for position in 1..=waiting as u32 {
        let entry = queue.enter(at(0), login(u64::from(position) + 1));
        assert_eq!(entry, Entry::Waiting(notice(position, position * 100)));
    }
    queue
}

#[test]
fn admission_is_in_order_across_workers() {
    let mut queue = queue_of(3);
    assert_eq!(queue.admit(at(99), 0), []);
    // A token is free, but not for a newcomer.
    assert_eq!(queue.enter(at(100), login(5)), Entry::Waiting(notice(4, 300)));
    assert_eq!(queue.admit(at(100), 1), []);
    assert_eq!(queue.admit(at(100), 0), [sid(2)]);
    assert_eq!(queue.admit(at(400), 1), [sid(3), sid(5)]);
    assert_eq!(queue.admit(at(400), 0), [sid(4)]);
}

#[test]
fn full_queue_refuses_until_a_client_leaves() {
    let mut queue = queue_of(4);
    assert_eq!(queue.enter(at(0), login(6)), Entry::Full);
    queue.leave(sid(2));
    assert_eq!(queue.notices(at(0), 1, Span::ZERO), [(sid(3), notice(1, 100)), (sid(5), notice(3, 300))]);
    assert_eq!(queue.enter(at(0), login(6)), Entry::Waiting(notice(4, 400)));
    let verified = Applicant { prechecked: true, ..login(7) };
    assert_eq!(queue.enter(at(0), verified), Entry::Waiting(notice(5, 500)));
    let counts = queue.counts(at(0), LoginKind::Login);
    assert_eq!((counts.waiting, counts.admitted, counts.abandoned), (5, 2, 1));
}

#[test]
fn resumes_do_not_wait_behind_logins() {
    let mut queue = queue_of(4);
    let mut resume = |n| queue.enter(at(0), Applicant { kind: LoginKind::Resume, ..login(n) });
    assert_eq!(
        [6, 7, 8].map(&mut resume),
        [Entry::Admitted, Entry::Admitted, Entry::Waiting(notice(1, 100))]
    );
}

#[test]
fn client_without_notices_waits_only_briefly() {
    let mut queue = queue_of(1);
    let silent = |n| Applicant { notices: false, ..login(n) };
    assert!(matches!(queue.enter(at(0), silent(3)), Entry::Waiting(_)));
    assert_eq!(queue.enter(at(0), silent(5)), Entry::Full);
    assert_eq!(queue.notices(at(0), 1, Span::ZERO), []);
}

/// Polls that are far apart compared with the burst lose no tokens, and a rate of 0 is unlimited.
#[test]
fn rate_holds_with_a_small_burst() {
    let limits = QueueLimits { per_second: 1_000, burst: 1, waiting_max: 10_000, ..LIMITS };
    let mut queue = LoginQueue::new(limits, QueueLimits { per_second: 0, ..limits });
    for n in 0..5_000 {
        queue.enter(at(0), login(n * 2));
        assert_eq!(queue.enter(at(0), Applicant { kind: LoginKind::Resume, ..login(1) }), Entry::Admitted);
    }
    assert_eq!((1..=100).map(|poll| queue.admit(at(poll * 20), 0).len()).sum::<usize>(), 2_000);
}

#[test]
fn held_queue_admits_no_waiting_client() {
    let mut queue = queue_of(1);
    queue.hold(LoginKind::Login, true);
    assert_eq!(queue.admit(at(500), 0), []);
    queue.hold(LoginKind::Login, false);
    assert_eq!(queue.admit(at(500), 0), [sid(2)]);
}

#[test]
fn notices_of_a_crowd_are_spread_over_polls() {
    let mut queue = LoginQueue::new(QueueLimits { waiting_max: 1_000, ..LIMITS }, LIMITS);
    for n in 0..152 {
        queue.enter(at(0), login(n * 2));
    }
    let sent =
        [1_980, 2_000, 2_020, 2_040, 2_060, 9_000].map(|ms| queue.notices(at(ms), 0, Span::secs(2)).len());
    assert_eq!(sent, [0, 64, 64, 22, 0, 150]);
}
