//! The cache's behaviour when the storage and the global cache disagree on whether a session has ended.

use std::sync::Arc;

use base::NodeId;

use super::*;
use crate::cache::{CacheIo, Load};
use crate::global_cache_client::Arbiter;
use crate::record::Durability;
use crate::schema::registration::Registration;
use crate::table::Table;
use crate::tx::{CacheHandle, Finish, Level, Tx};
use crate::{Record, Shape, TableId};

/// A global-cache client and I/O that do nothing.
#[derive(Debug)]
struct Noop;

impl Arbiter for Noop {
    fn say(&self, messages: &mut Vec<ToArbiter>) {
        messages.clear();
    }
}

impl CacheIo for Noop {
    fn load(&self, _: Load) {}
    fn raise(&self, _: Vec<Evicted>) {}
    fn look_at(&self, _: Mono) {}
    fn flush(&self, _: bool) {}
    fn abandon(&self) {}
}

#[derive(Clone, PartialEq, prost::Message, Shape)]
#[record(crate = "crate")]
struct Coin {
    #[prost(uint64, tag = "1")]
    value: u64,
}

impl Record for Coin {
    type Key = u64;
    const TABLE: &'static str = "coin";
    const ID: TableId = TableId(1);
    const DURABILITY: Durability = Durability::Sync;
}

fn cache() -> Arc<Cache> {
    let (node, clock) = (NodeId::new("p").unwrap(), Box::new(|| Mono(1)));
    let cache = Arc::new(Cache::new(node, "none", 1 << 20, clock, Arc::new(Noop), Arc::new(Noop)));
    cache.opened(Epoch(1), fence(1), Mono(1_000));
    cache
}

fn fence(session: u64) -> Fence {
    Fence::new(Epoch(1), session)
}

/// Acquires the only record and commits a change to it.
fn commit(cache: &Arc<Cache>, seq: u64) {
    let table: Table<u64, Coin> = Table::new(cache.clone(), Registration::open());
    let mut tx = Tx::new(CacheHandle::new(cache.clone()), Level::Serializable);
    assert!(table.get_or_default(&mut tx, &7).is_err());
    assert!(matches!(tx.finish(false), Finish::NotYet));
    let mut wants = tx.wants.take();
    let waiter = Arc::new(crate::cell::Waiter::new(1));
    cache.want(&mut wants, &waiter);
    let cell = wants[0].0.clone();
    let request = cell.locked().permit.asked().unwrap();
    let (mode, evicted) = (Mode::Modify, Vec::new());
    cache.receive(
        &mut vec![FromArbiter::Granted { request, mode, seq, must_reload: false, version_min: 0, evicted }],
        Default::default(),
    );
    cache.step_locked(&cell, &mut cell.locked(), Event::Loaded { seq });
    let mut tx = Tx::new(CacheHandle::new(cache.clone()), Level::Serializable);
    table.put(&mut tx, &7, Coin { value: 2 }).unwrap();
    assert!(matches!(tx.finish(true), Finish::Committed(_)));
}

fn fenced() -> crate::BackendError {
    crate::BackendError::Fenced { node: NodeId::new("p").unwrap(), fence: fence(1), below: fence(2) }
}

/// The global cache renews a session that the storage has fenced out. Commits in it could be acknowledged as
/// durable but would never be written.
#[test]
fn fenced_session_is_not_extended() {
    let cache = cache();
    commit(&cache, 1);
    let sealed = cache.take().unwrap();
    assert!(cache.is_leased());
    cache.refused(&sealed, &fenced());
    assert!(!cache.is_leased());
    cache.extended(Mono(2_000));
    assert!(!cache.is_leased());
    cache.lost();
    cache.opened(Epoch(1), fence(2), Mono(2_000));
    assert!(cache.is_leased());
}

/// A batch of a lost session is rejected after the next session has begun.
#[test]
fn late_rejection_does_not_end_next_session() {
    let cache = cache();
    commit(&cache, 1);
    let sealed = cache.take().unwrap();
    cache.lost();
    cache.opened(Epoch(1), fence(2), Mono(2_000));
    cache.refused(&sealed, &fenced());
    assert!(cache.is_leased());
    assert_eq!(cache.counts.losses.get(), 1);
    commit(&cache, 2);
    let sealed = cache.take().unwrap();
    cache.refused(&sealed, &fenced());
    assert!(!cache.is_leased());
}

/// The flusher locks records while it holds the pipeline, so a grant must not lock the pipeline while it holds its
/// record. The check of the lock order reports that here, where no second thread could complete the deadlock.
#[test]
fn grants_and_flushes_take_locks_in_one_order() {
    let cache = cache();
    commit(&cache, 1);
    let cell = cache.cells()[0].clone();
    let record = cell.locked().record;

    cache.reopened(Epoch(2), Fence::new(Epoch(2), 1));
    cache.receive(&mut vec![FromArbiter::Reasserted { record, seq: Some(9) }], Default::default());

    let batch = cache.take().unwrap().batch(0);
    assert_eq!(batch.changes[0].granted, storage::Granted { epoch: Epoch(2), seq: 9 });
}

/// A provider that still has the parent from before a restart of the global cache must find a newer grant in its row.
#[test]
fn unchanged_parent_is_written_once_per_epoch() {
    let cache = cache();
    commit(&cache, 1);
    let table: Table<u64, Coin> = Table::new(cache.clone(), Registration::open());
    let flush = || {
        let sealed = cache.take().unwrap();
        cache.applied(sealed.cut);
        sealed.records()
    };
    let write_unchanged = || {
        let mut tx = Tx::new(CacheHandle::new(cache.clone()), Level::Serializable);
        let cell = table.cell(&mut tx, &7).unwrap();
        let at = tx.read_to_write(cell).unwrap();
        tx.write_unchanged(at);
        assert!(matches!(tx.finish(true), Finish::Committed(_)));
        flush()
    };
    assert_eq!([flush(), write_unchanged()], [1, 0]);

    let record = cache.cells()[0].locked().record;
    cache.reopened(Epoch(2), Fence::new(Epoch(2), 1));
    cache.receive(&mut vec![FromArbiter::Reasserted { record, seq: Some(9) }], Default::default());
    cache.extended(Mono(2_000));
    assert_eq!([write_unchanged(), write_unchanged()], [1, 0]);
}

#[derive(Debug, Default)]
struct Recorder(parking_lot::Mutex<Vec<ToArbiter>>);

impl Arbiter for Recorder {
    fn say(&self, messages: &mut Vec<ToArbiter>) {
        self.0.lock().append(messages);
    }
}

/// A confirmation would pass the record on without an eviction, so its next holder would not apply the log.
#[test]
fn dropped_session_with_a_log_confirms_no_reduce() {
    let sent = Arc::new(Recorder::default());
    let node = NodeId::new("p").unwrap();
    let cache =
        Arc::new(Cache::new(node, "none", 1 << 20, Box::new(|| Mono(1)), sent.clone(), Arc::new(Noop)));
    cache.log.defer(Coin::ID);
    cache.opened(Epoch(1), fence(1), Mono(1_000));
    commit(&cache, 1);
    let record = cache.cells()[0].lock().record;
    let confirms = || {
        cache.receive(
            &mut vec![FromArbiter::Reduce { record, seq: 1, to: Mode::Invalid, within: base::Span::ZERO }],
            Default::default(),
        );
        matches!(sent.0.lock().pop(), Some(ToArbiter::Reduced { .. }))
    };
    assert!(cache.abandon_unacknowledged());
    assert!(!confirms());
    cache.opened(Epoch(1), fence(2), Mono(2_000));
    assert!(confirms());
}
