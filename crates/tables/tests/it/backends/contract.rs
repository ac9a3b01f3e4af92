//! Contract tests that every backend must pass.

use std::ops::Bound;

use base::{Epoch, Fence, NodeId};
use bytes::Bytes;
use tables::backend::{
    Applied, BATCH_BYTES_MAX, BATCH_RECORDS_MAX, Batch, Change, Csn, Granted, KEY_BYTES_MAX, TableId,
    VALUE_BYTES_MAX,
};
use tables::{Backend, BackendError};

pub use crate::backends::conditional::*;
use crate::backends::world::World;

pub const ROLES: TableId = TableId(7);
pub const BAGS: TableId = TableId(8);

pub fn node(name: &str) -> NodeId {
    NodeId::new(name).unwrap()
}

pub fn fence(session: u64) -> Fence {
    Fence::new(Epoch(9), session)
}

pub fn put(table: TableId, key: &str, seq: u64, value: &str) -> Change {
    let (key, value) = (Bytes::from(key.to_owned()), Some(Bytes::from(value.to_owned())));
    Change { table, key, granted: Granted { epoch: Epoch(9), seq }, version: seq * 10, value }
}

fn remove(table: TableId, key: &str, seq: u64) -> Change {
    Change { value: None, ..put(table, key, seq, "") }
}

/// A batch of `game-1` with commits `first` to `last`.
pub fn batch(session: u64, first: u64, last: u64, changes: Vec<Change>) -> Batch {
    Batch { node: node("game-1"), fence: fence(session), first: Csn(first), last: Csn(last), changes }
}

pub async fn value(backend: &dyn Backend, table: TableId, key: &str) -> Option<String> {
    let stored = backend.load(table, key.as_bytes()).await.unwrap()?;
    Some(String::from_utf8(stored.value.to_vec()).unwrap())
}

pub async fn applied_batches_survive_reopen(world: &World) {
    let name = world.name();
    let backend = world.open().await;
    assert_eq!((backend.name(), value(&*backend, ROLES, "a").await), (name, None));
    assert_eq!(backend.durable(node("game-1")).await.unwrap(), None);
    let changes = vec![put(ROLES, "a", 1, "1"), put(ROLES, "b", 2, "2"), put(BAGS, "a", 3, "")];
    assert_eq!(backend.apply(batch(1, 1, 3, changes)).await, Ok(Applied::Now));
    let changes = vec![put(ROLES, "a", 1, "11"), remove(ROLES, "b", 4)];
    assert_eq!(backend.apply(batch(1, 4, 4, changes)).await, Ok(Applied::Now));
    let id = backend.id();
    let backend = world.again(backend).await;
    assert!(id.is_some() && backend.id() == id);
    let stored = backend.load(ROLES, b"a").await.unwrap().unwrap();
    assert_eq!(
        (stored.granted, stored.version, &stored.value[..]),
        (Granted { epoch: Epoch(9), seq: 1 }, 10, &b"11"[..])
    );
    assert_eq!(
        (value(&*backend, ROLES, "b").await, value(&*backend, BAGS, "a").await),
        (None, Some(String::new()))
    );
    assert_eq!(backend.durable(node("game-1")).await.unwrap(), Some((fence(1), Csn(4))));
}

/// Holds: Z-52, Z-60.
pub async fn evicted_writer_is_fenced(world: &World) {
    let backend = world.open().await;
    backend.apply(batch(1, 1, 1, vec![put(ROLES, "a", 1, "old")])).await.unwrap();
    backend.raise_fence(Some(node("game-1")), fence(1).next()).await.unwrap();
    // Raising to a lower fence changes nothing.
    backend.raise_fence(Some(node("game-1")), fence(1)).await.unwrap();
    let backend = world.again(backend).await;
    let late = batch(1, 2, 2, vec![put(ROLES, "b", 2, "late"), put(ROLES, "a", 2, "late")]);
    let refused = backend.apply(late).await.unwrap_err();
    let below = fence(2);
    assert_eq!(refused, BackendError::Fenced { node: node("game-1"), fence: fence(1), below });
    assert_eq!(
        (value(&*backend, ROLES, "a").await.as_deref(), value(&*backend, ROLES, "b").await),
        (Some("old"), None)
    );
    // Other nodes and its next session are unaffected.
    let other = Batch { node: node("game-2"), ..batch(1, 1, 1, vec![put(ROLES, "a", 3, "new")]) };
    assert_eq!(backend.apply(other).await, Ok(Applied::Now));
    assert_eq!(backend.apply(batch(2, 1, 1, vec![put(ROLES, "b", 4, "new")])).await, Ok(Applied::Now));
    // Fences all nodes of an earlier global-cache epoch.
    backend.raise_fence(None, Fence::new(Epoch(10), 0)).await.unwrap();
    for name in ["game-1", "game-2", "game-3"] {
        let late = Batch { node: node(name), ..batch(5, 2, 2, Vec::new()) };
        assert!(matches!(backend.apply(late).await, Err(BackendError::Fenced { .. })), "{name}");
    }
}

/// This holds even if no fence was raised.
pub async fn later_session_fences_the_earlier_one(world: &World) {
    let backend = world.open().await;
    backend.apply(batch(1, 1, 1, Vec::new())).await.unwrap();
    backend.apply(batch(2, 1, 1, Vec::new())).await.unwrap();
    assert!(matches!(backend.apply(batch(1, 2, 2, Vec::new())).await, Err(BackendError::Fenced { .. })));
}

/// Holds: Z-52.
pub async fn newer_grant_rejects_the_whole_batch(world: &World) {
    let backend = world.open().await;
    let other = Batch { node: node("game-2"), ..batch(2, 1, 1, vec![put(ROLES, "a", 5, "theirs")]) };
    backend.apply(other).await.unwrap();
    let late = batch(1, 1, 1, vec![put(ROLES, "b", 9, "ours"), put(ROLES, "a", 4, "ours")]);
    let refused = backend.apply(late).await.unwrap_err();
    assert!(matches!(refused, BackendError::Superseded { table: ROLES, .. }), "{refused}");
    assert_eq!(
        (value(&*backend, ROLES, "a").await.as_deref(), value(&*backend, ROLES, "b").await),
        (Some("theirs"), None)
    );
    let late = batch(1, 1, 1, vec![put(ROLES, "b", 9, "ours"), remove(ROLES, "a", 4)]);
    let refused = backend.apply(late).await.unwrap_err();
    assert!(matches!(refused, BackendError::Superseded { table: ROLES, .. }), "{refused}");
    assert_eq!(value(&*backend, ROLES, "a").await.as_deref(), Some("theirs"));
    assert_eq!(value(&*backend, ROLES, "b").await, None);
    // Grant numbers start over in a later epoch.
    let mut change = put(ROLES, "a", 1, "later");
    change.granted.epoch = Epoch(10);
    assert_eq!(backend.apply(batch(1, 1, 1, vec![change])).await, Ok(Applied::Now));
}

pub async fn batches_are_idempotent_and_gap_free(world: &World) {
    let backend = world.open().await;
    backend.apply(batch(1, 1, 4, vec![put(ROLES, "a", 1, "1")])).await.unwrap();
    let backend = world.again(backend).await;
    assert_eq!(backend.apply(batch(1, 1, 4, vec![put(ROLES, "a", 1, "twice")])).await, Ok(Applied::Before));
    assert_eq!(backend.apply(batch(1, 1, 4, vec![remove(ROLES, "a", 1)])).await, Ok(Applied::Before));
    assert_eq!(value(&*backend, ROLES, "a").await.as_deref(), Some("1"));
    for (first, last) in [(6, 7), (4, 6)] {
        let refused = backend.apply(batch(1, first, last, vec![put(ROLES, "a", 1, "x")])).await;
        let durable = Csn(4);
        assert_eq!(refused, Err(BackendError::Order { first: Csn(first), last: Csn(last), durable }));
    }
    assert_eq!(backend.apply(batch(1, 5, 7, Vec::new())).await, Ok(Applied::Now));
    // A new session may start at any CSN.
    assert_eq!(backend.apply(batch(2, 40, 41, Vec::new())).await, Ok(Applied::Now));
    assert_eq!(backend.durable(node("game-1")).await.unwrap(), Some((fence(2), Csn(41))));
}

/// Pipelined batches are applied in order.
pub async fn pipelined_batches_apply_in_order(world: &World) {
    let backend = world.open().await;
    let all: Vec<_> =
        (1..=50).map(|n| backend.apply(batch(1, n, n, vec![put(ROLES, "a", n, &n.to_string())]))).collect();
    for applied in all {
        assert_eq!(applied.await, Ok(Applied::Now));
    }
    assert_eq!(value(&*backend, ROLES, "a").await.as_deref(), Some("50"));
}

pub async fn oversized_batch_is_rejected_atomically(world: &World) {
    let backend = world.open().await;
    let of = |key: usize, value: usize| {
        let (key, value) = (Bytes::from(vec![b'k'; key]), Some(Bytes::from(vec![0; value])));
        Change { key, value, ..put(ROLES, "", 1, "") }
    };
    let half = BATCH_BYTES_MAX / 2;
    let bad = [
        vec![put(ROLES, "a", 1, "1"), of(0, 1)],
        vec![of(KEY_BYTES_MAX + 1, 1)],
        vec![of(1, VALUE_BYTES_MAX + 1)],
        vec![of(1, half), of(2, half), of(3, 1)],
        vec![put(ROLES, "a", 1, "1"); BATCH_RECORDS_MAX + 1],
    ];
    for changes in bad {
        assert!(matches!(backend.apply(batch(1, 1, 1, changes)).await, Err(BackendError::Bounds { .. })));
    }
    assert!(matches!(backend.apply(batch(1, 2, 1, Vec::new())).await, Err(BackendError::Bounds { .. })));
    assert!(matches!(backend.apply(batch(1, 0, 1, Vec::new())).await, Err(BackendError::Bounds { .. })));
    assert_eq!((value(&*backend, ROLES, "a").await, backend.durable(node("game-1")).await), (None, Ok(None)));
    let large = vec![of(KEY_BYTES_MAX, VALUE_BYTES_MAX)];
    assert_eq!(backend.apply(batch(1, 1, 1, large)).await, Ok(Applied::Now));
}

pub async fn scan_pages_through_one_table_in_order(world: &World) {
    let backend = world.open().await;
    let mut changes: Vec<_> = ["b", "a", "c", "ab"].map(|key| put(ROLES, key, 1, key)).into();
    changes.extend([put(TableId(6), "z", 1, ""), put(BAGS, "0", 1, "")]);
    backend.apply(batch(1, 1, 1, changes)).await.unwrap();
    let page = async |from: Bound<&[u8]>, count| {
        let found = backend.scan(ROLES, from, count).await.unwrap();
        found.into_iter().map(|(key, _)| String::from_utf8(key.to_vec()).unwrap()).collect::<Vec<_>>()
    };
    assert_eq!(page(Bound::Unbounded, 9).await, ["a", "ab", "b", "c"]);
    assert_eq!(page(Bound::Unbounded, 2).await, ["a", "ab"]);
    assert_eq!(page(Bound::Excluded(b"ab"), 9).await, ["b", "c"]);
    assert_eq!(page(Bound::Included(b"ab"), 1).await, ["ab"]);
    assert!(page(Bound::Included(b"d"), 9).await.is_empty());
    let reverse = async |from: Bound<&[u8]>, count| {
        let found = backend.scan_reverse(ROLES, from, count).await.unwrap();
        found.into_iter().map(|(key, _)| String::from_utf8(key.to_vec()).unwrap()).collect::<Vec<_>>()
    };
    assert_eq!(reverse(Bound::Unbounded, 9).await, ["c", "b", "ab", "a"]);
    assert_eq!(reverse(Bound::Excluded(b"b"), 1).await, ["ab"]);
    assert_eq!(reverse(Bound::Included(b"ab"), 9).await, ["ab", "a"]);
    assert!(reverse(Bound::Excluded(b"a"), 9).await.is_empty());

    for (from, to, count_max, expected) in
        [("", "z", 9, 4), ("ab", "c", 9, 2), ("a", "z", 3, 3), ("b", "b", 9, 0), ("c", "a", 9, 0)]
    {
        let counted = backend.count_keys(ROLES, from.into()..to.into(), count_max).await;
        assert_eq!(counted, Ok(expected), "{from}..{to}");
    }
}

pub async fn register_is_a_compare_and_swap(world: &World) {
    let backend = world.open().await;
    let schema = |text: &'static str| Bytes::from_static(text.as_bytes());
    assert_eq!(backend.schema().await, Ok((0, Bytes::new())));
    assert_eq!(backend.register(1, schema("early")).await, Ok(false));
    assert_eq!(backend.register(0, schema("one")).await, Ok(true));
    assert_eq!(backend.register(0, schema("late")).await, Ok(false));
    // A retry after a lost response returns false, but the schema is registered.
    assert_eq!(backend.register(0, schema("one")).await, Ok(false));
    assert_eq!(backend.schema().await, Ok((1, schema("one"))));
    let backend = world.again(backend).await;
    assert_eq!(backend.schema().await, Ok((1, schema("one"))));
    assert_eq!(backend.register(0, schema("late")).await, Ok(false));
    assert_eq!(backend.register(1, schema("")).await, Ok(true));
    assert_eq!(backend.schema().await, Ok((2, Bytes::new())));
    // Writing records does not affect the schema.
    backend.apply(batch(1, 1, 1, vec![put(ROLES, "a", 1, "1")])).await.unwrap();
    assert_eq!(backend.schema().await, Ok((2, Bytes::new())));
}

pub async fn one_concurrent_registration_wins(world: &World) {
    let backend = world.open().await;
    for round in 0..20_u64 {
        let both = [b"a".as_slice(), b"b"].map(|text| backend.register(round, Bytes::from_static(text)));
        let [a, b] = both;
        let (a, b) = tokio::join!(a, b);
        let won = match (a.unwrap(), b.unwrap()) {
            (true, false) => "a",
            (false, true) => "b",
            both => panic!("{both:?}"),
        };
        assert_eq!(backend.schema().await, Ok((round + 1, Bytes::from_static(won.as_bytes()))));
    }
}

/// Passes all cases to a macro.
macro_rules! cases {
    ($each:ident) => {
        $each! {
            applied_batches_survive_reopen
            evicted_writer_is_fenced
            later_session_fences_the_earlier_one
            newer_grant_rejects_the_whole_batch
            batches_are_idempotent_and_gap_free
            pipelined_batches_apply_in_order
            oversized_batch_is_rejected_atomically
            scan_pages_through_one_table_in_order
            register_is_a_compare_and_swap
            one_concurrent_registration_wins
            conditional_writes_apply_independently
            conditional_writes_change_rows_of_batches
            one_concurrent_conditional_write_wins
            invalid_conditional_writes_change_nothing
        }
    };
}
pub(crate) use cases;
