//! Bad histories of record permissions: conflicting holders, grants, leases and fencing tokens.

use base::{Epoch, Fence, Generation, Mono, RequestId, Span};
use global_cache::lock_manager::{
    ACQUIRE, AcquireRequest, Action, Event, Grant, Key, Mode, Seq, SessionId, Status,
};
use tables::Mode::{Modify, Share};
use tables::backend::BackendError;

use super::{EXPIRED, FENCE, History, P0, P1, Seen, VALID, check, node};
use crate::records::cache_server::CoreStep;

const SESSION: SessionId = SessionId { slot: 0, number: 1 };
const REQUEST: RequestId = RequestId(1);

impl History {
    fn key(&self) -> Key {
        Key(self.keys.all[0].record)
    }

    /// Feeds one step of the global cache in which provider 0 holds record 0 under grant 1.
    fn step(&mut self, event: Event, actions: Vec<Action>) {
        let holders = vec![(node(0), Mode::Share, Seq(1))];
        self.step_in(0, CoreStep { event, actions, before: holders.clone(), after: holders });
    }

    fn step_in(&mut self, group: usize, core_step: CoreStep) {
        self.event(Seen::CoreStep {
            core_step: &core_step,
            group,
            epoch: Epoch(1),
            here: self.watch.ledger.now,
        });
    }

    fn acquire(&self, have: Option<Seq>) -> Event {
        Event::Acquire {
            session: SESSION,
            ask: AcquireRequest { request: REQUEST, key: self.key(), want: Mode::Modify, have },
        }
    }

    /// Returns a grant to modify record 0 without reloading it.
    fn grant(&self, session: SessionId, seq: u64) -> Action {
        let (key, mode, seq) = (self.key(), Mode::Modify, Seq(seq));
        let grant = Grant { key, mode, seq, must_reload: false, version_min: 0, evicted: Vec::new() };
        Action::Grant { session, request: REQUEST, grant }
    }
}

#[test]
fn two_writers_are_rejected() {
    check("one modifier", "both p0 and p1", [EXPIRED, VALID], |history, until| {
        history.holds(P0, Modify, until);
        history.holds(P1, Modify, VALID);
    });
}

#[test]
fn reader_alongside_a_writer_is_rejected() {
    check(
        "Modify is exclusive",
        "p1 may change record 0 while p0 may read it",
        [EXPIRED, VALID],
        |history, until| {
            history.holds(P0, Share, until);
            history.holds(P1, Modify, VALID);
        },
    );
}

#[test]
fn grant_of_a_record_in_use_is_rejected() {
    check("an evicted provider stops in time", "while p1 uses it", [P0, P1], |history, holder| {
        let (conn, session) = (Generation(1), SESSION);
        let login = Event::Login { conn, node: node(0), epoch: Epoch(1), storages: Vec::new() };
        history.step(
            login,
            vec![Action::Welcome { conn, session, fence: FENCE, fresh: true, opens: Mono::ZERO }],
        );
        history.holds(holder, Share, VALID);
        history.step(Event::Tick, vec![history.grant(SESSION, 2)]);
    });
}

#[test]
fn reused_grant_number_is_rejected_in_each_shard() {
    for group in [0, 1] {
        check("numbers grow", "is granted as", [2, 1], |history, seq| {
            let other = SessionId { slot: 1, number: 2 };
            let actions = vec![history.grant(SESSION, 1), history.grant(other, seq)];
            history.step_in(
                group,
                CoreStep { event: Event::Tick, actions, before: Vec::new(), after: Vec::new() },
            );
        });
    }
}

#[test]
fn stale_release_that_takes_effect_is_rejected() {
    check("numbers grow", "changes its holders", [Seq(2), Seq(1)], |history, seq| {
        let event =
            Event::Reduced { session: SESSION, key: history.key(), seq, to: Mode::Invalid, flushed: 0 };
        let before = vec![(node(0), Mode::Modify, Seq(2))];
        history.step_in(0, CoreStep { event, actions: Vec::new(), before, after: Vec::new() });
    });
}

#[test]
fn stale_release_that_causes_a_grant_is_rejected() {
    check("numbers grow", "which has no holder", [Seq(1), Seq(0)], |history, seq| {
        let event =
            Event::Reduced { session: SESSION, key: history.key(), seq, to: Mode::Invalid, flushed: 0 };
        history.step(event, vec![history.grant(SESSION, 2)]);
    });
}

#[test]
fn stale_copy_without_a_reload_is_rejected() {
    check("a stale copy is reloaded", "need not read again", [Seq(1), Seq(0)], |history, have| {
        history.step(history.acquire(Some(have)), vec![history.grant(SESSION, 2)]);
    });
}

#[test]
fn write_below_the_fencing_token_is_rejected() {
    for node in [Some(&node(0)), None] {
        check(
            "no write under a raised fence",
            "p0 writes under",
            [FENCE, Fence { session: 2, ..FENCE }],
            |history, below| {
                history.event(Seen::Raised { node, below });
                history.write(0, true);
            },
        );
    }
}

#[test]
fn acquire_without_a_response_is_rejected() {
    check("every wait ends", "has no answer", [true, false], |history, granted| {
        let actions = granted.then(|| history.grant(SESSION, 2)).into_iter().collect();
        history.step(history.acquire(None), actions);
        history.watch.ledger.now = Mono::ZERO + ACQUIRE + Span::millis(201);
        history.step(Event::Tick, Vec::new());
    });
}

#[test]
fn state_left_after_shutdown_is_rejected() {
    for (message, bad) in [
        ("keys: 1", Status { keys: 1, ..Status::default() }),
        ("waited_for: 1", Status { waited_for: 1, ..Status::default() }),
        ("sessions: 1", Status { sessions: 1, ..Status::default() }),
    ] {
        check("nothing is left", message, [Status::default(), bad], |history, status| {
            history.event(Seen::Left { status })
        });
    }
}

#[test]
fn fencing_a_lease_holder_is_rejected() {
    check("a lease holder", "p0.1 is refused under", [EXPIRED, VALID], |history, until| {
        history.holds(P0, Modify, until);
        let why = BackendError::Fenced { node: node(0), fence: FENCE, below: Fence { session: 2, ..FENCE } };
        history.event(Seen::Refused { pid: P0, fence: FENCE, why: &why });
    });
}

#[test]
fn passing_an_unwritten_value_is_rejected() {
    let stored = tables::backend::Stored { granted: Default::default(), version: 1, value: "old".into() };
    for bad in [(1, "new"), (0, "old")] {
        check("a passed value", "but the storage has", [(1, "old"), bad], |history, (version, value)| {
            let passed =
                wire::cache::message::PassedValue { version, value: value.into(), ..Default::default() };
            history.event(Seen::Passed { passed: &passed, stored: Some(&stored) });
        });
    }
}
