//! Bad histories of transactions: isolation, durability and the contents of the storage.

use tables::{Mode, ToArbiter};

use super::{FENCE, P0, Record, Run, Seen, check, transaction};
use crate::records::storage::{COINS, FOUNDER};

/// A record before the first transaction.
const INITIAL: Record = Some((COINS, FOUNDER));
/// A record after `History::write`.
const WRITTEN: Record = Some((5, 1));

#[test]
fn commit_without_a_lease_is_rejected() {
    check(
        "an evicted provider stops in time",
        "commits without a lease",
        [true, false],
        |history, leased| {
            history.commit(Run { leased, ..transaction(1, &[(0, INITIAL)], &[]) });
        },
    );
}

#[test]
fn commit_after_eviction_is_rejected() {
    check(
        "an evicted provider stops in time",
        "after others may have its records",
        [false, true],
        |history, evicted| {
            history.watch.ledger.evicted(|fence| evicted && fence == FENCE);
            history.write(0, false);
        },
    );
}

#[test]
fn release_before_the_flush_is_rejected() {
    check(
        "a reduced record is durable",
        "with transaction Some(1) not written",
        [true, false],
        |history, flushed| {
            history.write(0, flushed);
            let word = ToArbiter::Reduced {
                record: history.keys.all[0].record,
                seq: 1,
                to: Mode::Share,
                flushed: 1,
            };
            history.event(Seen::Said { pid: P0, word: &word });
        },
    );
}

#[test]
fn load_of_an_old_version_is_rejected() {
    check("the next holder reads the last version", "reads version 1", [2, 1], |history, version| {
        history.event(Seen::Loaded { pid: P0, key: Some(0), version, version_min: 2 });
    });
}

#[test]
fn batch_without_a_transaction_is_rejected() {
    check(
        "the storage is a prefix",
        "which are 0 transactions",
        [&[(0, Some(5))][..], &[]],
        |history, writes| {
            history.commit(transaction(1, &[], writes));
            history.flush(1, &[(0, WRITTEN)]);
        },
    );
}

#[test]
fn batch_with_other_contents_is_rejected() {
    check("the storage is a prefix", "its transactions make", [WRITTEN, Some((6, 1))], |history, record| {
        history.write(0, false);
        history.flush(1, &[(0, record)]);
    });
}

#[test]
fn lost_update_in_the_storage_is_rejected() {
    check(
        "the storage is a prefix",
        "of record 0, where Some((5, 1)) is",
        [WRITTEN, INITIAL],
        |history, read| {
            history.write(0, true);
            history.commit(transaction(2, &[(0, read)], &[(0, Some(6))]));
            history.flush(2, &[(0, Some((6, 2)))]);
        },
    );
}

#[test]
fn flush_before_its_dependency_is_rejected() {
    check(
        "the storage is a prefix",
        "has read from Some(1), which is not",
        [INITIAL, WRITTEN],
        |history, read| {
            history.commit(transaction(2, &[(0, read)], &[(1, Some(6))]));
            history.flush(1, &[(1, Some((6, 2)))]);
        },
    );
}

#[test]
fn commit_that_is_never_flushed_is_rejected() {
    check("the storage is a prefix", "still not written", [true, false], |history, flushed| {
        history.write(0, flushed);
        history.event(Seen::Rests);
    });
}

#[test]
fn stale_read_is_rejected() {
    check("serializable", "in record 0, which is Some((5, 1))", [WRITTEN, INITIAL], |history, read| {
        history.write(0, false);
        history.commit(transaction(2, &[(0, read)], &[]));
    });
}

/// Transaction 1 is a synchronous write, and transaction 2 reads its result from a synchronous table.
#[test]
fn response_before_the_flush_is_rejected() {
    for (message, id) in [("1 is acknowledged but not durable", 1), ("in record 1, which is not durable", 2)]
    {
        check("acknowledged commits", message, [true, false], |history, flushed| {
            history.write(1, flushed);
            history.commit(transaction(2, &[(1, WRITTEN)], &[]));
            history.event(Seen::Acked { id });
        });
    }
}

#[test]
fn lost_in_memory_update_is_rejected() {
    check("acknowledged commits", "has counted to 2 and finds 1", [2, 1], |history, count| {
        history.event(Seen::Scratch { pid: P0, count, known: 2 });
    });
}

#[test]
fn unbalanced_transfer_is_rejected() {
    check("coins", "the storage has 1999 coins of 2000", [COINS + 1, COINS], |history, credited| {
        history.commit(transaction(1, &[], &[(0, Some(COINS - 1)), (1, Some(credited))]));
        history.flush(1, &[(0, Some((COINS - 1, 1))), (1, Some((credited, 1)))]);
    });
}

#[test]
fn read_of_half_a_transfer_is_rejected() {
    check("coins", "sees 1999 coins of 2000", [Some((COINS + 1, 1)), INITIAL], |history, credited| {
        history.commit(transaction(2, &[(0, Some((COINS - 1, 1))), (1, credited)], &[]));
    });
}

#[test]
fn outdated_row_is_rejected() {
    check("rows catch up", "has the row None", [Some((5, 1)), None], |history, row| {
        history.write(0, true);
        history.event(Seen::Row { key: 0, row, when: "no log is left" });
    });
}

#[test]
fn log_after_a_clean_stop_is_rejected() {
    check("rows catch up", "2 log entries", [0, 2], |history, entries| {
        history.event(Seen::LogLeft { entries })
    });
}

#[test]
fn view_of_an_unwritten_commit_is_rejected() {
    check("live views", "not durable", [true, false], |history, flushed| {
        history.write(0, flushed);
        history.commit(transaction(2, &[(0, WRITTEN)], &[]));
        history.event(Seen::ViewSent { id: 2 });
    });
}

#[test]
fn view_that_misses_a_change_is_rejected() {
    check("live views", "missed a change", [1, 0], |history, written| {
        history.commit(transaction(2, &[(0, INITIAL)], &[]));
        history.write(written, true);
        history.event(Seen::ViewIsCurrent { sent: Some(2) });
    });
}

/// Transaction 1 waits for the storage, and transaction 2 has read its write and does not wait.
#[test]
fn release_of_a_seen_commits_source_is_rejected() {
    check("only unseen commits", "its seen commits need {0, 1}", [&[0, 1][..], &[0]], |history, locked| {
        history.write(1, false);
        history.commit(transaction(2, &[(1, WRITTEN)], &[(0, Some(6))]));
        history.watch.ledger.drop_unseen(P0);
        history.event(Seen::Dropped { pid: P0, locked: &locked.iter().copied().collect() });
    });
}

#[test]
fn acknowledgement_of_a_dropped_commit_is_rejected() {
    check("only unseen commits", "shows the dropped Some(1)", [true, false], |history, flushed| {
        history.write(1, flushed);
        history.watch.ledger.drop_unseen(P0);
        history.event(Seen::Acked { id: 1 });
    });
}
