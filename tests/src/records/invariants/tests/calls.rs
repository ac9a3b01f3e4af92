//! Bad histories of calls between providers, and of the providers' views of each other.

use base::{Mono, Span};
use mesh::State;
use tables::Mode;

use super::{EXPIRED, History, P0, P1, ProcessId, Seen, VALID, check, transaction};
use crate::records::calls::{CallEnd, Executing, GROUPS, HEARTBEAT, Reply, Sight, TIMEOUT, View};

const CALL: u64 = 1;
const DONE: CallEnd = CallEnd::Done(Reply { call: CALL, run: 1 });

impl History {
    fn begin_call(&mut self, transactional: bool) {
        self.watch.ledger.book.begun(CALL, P1, transactional, Mono::ZERO + TIMEOUT);
    }

    fn end_call(&mut self, after: Span, outcome: CallEnd) {
        self.watch.ledger.book.record_end(CALL, Mono::ZERO + after, outcome);
        self.event(Seen::CallEnd { call: CALL });
    }

    /// Executes the call as transaction `id`, and optionally flushes it.
    fn execute_transaction(&mut self, id: u64, flushed: bool) {
        self.commit(transaction(id, &[], &[(0, Some(5))]));
        self.watch.ledger.book.committed(CALL, id);
        if flushed {
            self.flush(id, &[(0, Some((5, id)))]);
        }
    }

    fn executing(&mut self, provider: ProcessId, hashes: &[u32], lease_end: Mono) {
        let calls = hashes.iter().zip(1..).map(|(&hash, call)| Executing { call, hash }).collect();
        self.watch.ledger.book.executing.insert(provider.who, calls);
        self.holds(provider, Mode::Modify, lease_end);
    }
}

/// Returns the correct view of an idle provider whose only peer is online.
fn view(pid: ProcessId, peer: ProcessId) -> View {
    let sights = vec![Sight { pid: peer, state: State::Online, offers: Some("game".into()) }];
    View { pid, sights, offers: "game".into(), is_quiet: true }
}

#[test]
fn two_owners_of_a_partition_are_rejected() {
    check("one owner", "and p1 execute calls", [EXPIRED, VALID], |history, lease_end| {
        history.executing(P0, &[0], lease_end);
        history.executing(P1, &[GROUPS], VALID);
    });
}

#[test]
fn concurrent_calls_of_one_hash_are_rejected() {
    check("one owner", "two calls of hash 0 at once", [GROUPS, 0], |history, hash| {
        history.executing(P0, &[0, hash], VALID);
    });
}

#[test]
fn call_that_is_stored_twice_is_rejected() {
    check("a call is done once", "by Some(1) and again by 2", [false, true], |history, flushed| {
        history.begin_call(true);
        history.execute_transaction(1, true);
        history.execute_transaction(2, flushed);
    });
}

#[test]
fn wrong_or_premature_reply_is_rejected() {
    for (message, bad) in [
        ("the reply to call 2", (true, CallEnd::Done(Reply { call: 2, run: 1 }))),
        ("which did not execute it", (true, CallEnd::Done(Reply { call: CALL, run: 2 }))),
        ("is acknowledged but not durable", (false, DONE)),
    ] {
        check("a call is done once", message, [(true, DONE), bad], |history, (flushed, outcome)| {
            history.begin_call(true);
            history.execute_transaction(1, flushed);
            history.end_call(Span::ZERO, outcome);
        });
    }
}

#[test]
fn wrong_number_of_executions_is_rejected() {
    for (message, outcome, counts) in [
        ("started 0 times", DONE, [1, 0]),
        ("was done 2 times", CallEnd::Unknown(1), [1, 2]),
        ("but executed", CallEnd::NotDone(1), [0, 1]),
    ] {
        check("a call is done once", message, counts, |history, count| {
            history.begin_call(false);
            (0..count).for_each(|_| history.watch.ledger.book.executes(CALL));
            history.end_call(Span::ZERO, outcome);
            history.event(Seen::Rests);
        });
    }
}

#[test]
fn call_must_end_once_and_in_time() {
    let late = [TIMEOUT + Span::millis(6)];
    for (message, bad) in
        [("never ends", &[][..]), ("has ended before", &[TIMEOUT; 2][..]), ("ends late", &late[..])]
    {
        check("every call ends", message, [&[TIMEOUT][..], bad], |history, ends| {
            history.begin_call(false);
            ends.iter().for_each(|after| history.end_call(*after, CallEnd::GaveUp));
            history.event(Seen::Rests);
        });
    }
}

#[test]
fn dead_peer_shown_online_is_rejected() {
    check("views", "p0 shows p1.1 online", [Span::ZERO, Span::millis(2)], |history, extra| {
        history.watch.ledger.book.gone(P1, Mono::ZERO);
        history.watch.ledger.now = Mono::ZERO + HEARTBEAT + HEARTBEAT + extra;
        history.watch.ledger.book.looks(view(P0, P1));
        history.event(Seen::LocalStates);
    });
}

#[test]
fn heartbeats_count_from_a_late_hello() {
    check("views", "p0 shows p1.1 online", [Span::ZERO, Span::millis(2)], |history, extra| {
        let hello_at = Mono::ZERO + Span::millis(200);
        history.watch.ledger.book.gone(P1, Mono::ZERO);
        history.watch.ledger.book.dialled(P0.who, P1, hello_at);

        history.watch.ledger.now = hello_at + HEARTBEAT + HEARTBEAT + extra;
        history.watch.ledger.book.looks(view(P0, P1));
        history.event(Seen::LocalStates);
    });
}

#[test]
fn wrong_final_view_is_rejected() {
    let mut suspects = view(P0, P1);
    suspects.sights[0].state = State::Suspect;
    for (message, bad) in [
        ("p0 still has calls", View { is_quiet: false, ..view(P0, P1) }),
        ("p0 sees None", View { sights: Vec::new(), ..view(P0, P1) }),
        ("state: Suspect", suspects),
        ("life: 0", view(P0, ProcessId { life: 0, ..P1 })),
        ("which offers chat", View { offers: "chat".into(), ..view(P0, P1) }),
    ] {
        check("views", message, [view(P0, P1), bad], |history, first| {
            history.watch.ledger.book.looks(first);
            history.watch.ledger.book.looks(view(P1, P0));
            history.event(Seen::Rests);
        });
    }
}
