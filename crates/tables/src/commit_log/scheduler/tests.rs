//! Tests of the log's bound and of the order between logged and direct writes.

use base::{Epoch, NodeId};
use storage::Granted;

use super::*;

const FENCE: Fence = Fence::new(Epoch(1), 1);

fn batch(changes: usize) -> Batch {
    let granted = Granted { epoch: FENCE.epoch, seq: 1 };
    let change = Change { table: TableId(1), key: "k".into(), granted, version: 1, value: None };
    let node = NodeId::new("game-1").unwrap();
    Batch { node, fence: FENCE, first: Csn(1), last: Csn(1), changes: vec![change; changes] }
}

/// Returns a scheduler that has written batch 1 directly, listed its session and logged batch 2.
fn logging() -> Scheduler {
    let mut log =
        Scheduler { tables: [TableId(1)].into(), allowed_at: Some(Mono::ZERO), ..Scheduler::default() };
    assert_eq!(write(&mut log, 1, batch(1)), Some(TableId(1)));
    assert_eq!(run_job(&mut log, Span::ZERO), Job::List(FENCE));
    assert_eq!(write(&mut log, 2, batch(1)), Some(entry::TABLE));
    log
}

/// Returns the table that the batch goes to, or `None` if it must wait.
fn write(log: &mut Scheduler, number: u64, mut batch: Batch) -> Option<TableId> {
    let is_admitted = log.admit(Mono::ZERO, number, &mut batch);
    log.end_batch(true);
    is_admitted.then(|| batch.changes[0].table)
}

fn run_job(log: &mut Scheduler, took: Span) -> Job {
    let job = log.start(Mono::ZERO).unwrap();
    log.finish(job, Mono::ZERO, took);
    job
}

#[test]
fn log_limit_follows_the_write_time() {
    let mut log = logging();
    let mut numbers = 3..;
    let mut fill = |took| {
        let count = numbers.by_ref().map_while(|number| write(&mut log, number, batch(1_000))).count();
        run_job(&mut log, took);
        count
    };
    assert_eq!(
        [4_800, 1, 1, 1, 1, 1, 1, 1].map(|ms| fill(Span::millis(ms))),
        [32, 8, 16, 32, 64, 128, 130, 130]
    );
}

#[test]
fn quiet_log_is_written_back_by_age() {
    assert_eq!(logging().due(), Some(Mono::ZERO + AGE_MAX));
}

#[test]
fn direct_write_waits_for_an_empty_log() {
    let causes: [fn(&mut Scheduler, &mut Batch); 4] = [
        |log, _| log.allow(false),
        |log, _| log.hurry(Mono::ZERO, 2),
        |_, batch| batch.fence = FENCE.next(),
        |_, batch| batch.changes[0].granted.epoch = Epoch::NONE,
    ];
    for cause in causes {
        let mut log = logging();
        let mut direct = batch(1);
        cause(&mut log, &mut direct);
        assert_eq!(write(&mut log, 3, direct.clone()), None);
        run_job(&mut log, Span::ZERO);
        assert_eq!(write(&mut log, 3, direct), Some(TableId(1)));
    }
}

#[test]
fn session_stays_listed_during_an_append() {
    let mut log = logging();
    assert!(log.admit(Mono::ZERO, 3, &mut batch(1)));
    log.allow(false);
    run_job(&mut log, Span::ZERO);
    assert_eq!(log.due(), None);
    log.end_batch(true);
    run_job(&mut log, Span::ZERO);
    assert_eq!(run_job(&mut log, Span::ZERO), Job::Unlist(FENCE));
}

#[test]
fn log_needs_a_report_from_after_its_listing() {
    let mut log =
        Scheduler { tables: [TableId(1)].into(), allowed_at: Some(Mono::ZERO), ..Scheduler::default() };
    write(&mut log, 1, batch(1));
    assert_eq!(run_job(&mut log, Span(5)), Job::List(FENCE));
    assert_eq!(write(&mut log, 2, batch(1)), Some(TableId(1)));
    log.allowed_at = Some(Mono(6));
    assert_eq!(write(&mut log, 3, batch(1)), Some(entry::TABLE));
}

#[test]
fn slow_storage_starts_with_a_short_log() {
    let mut log = logging();
    log.start_small();
    assert_eq!((3..).map_while(|number| write(&mut log, number, batch(1_000))).count(), 4);
}
