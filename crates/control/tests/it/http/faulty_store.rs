//! The audit log on a store that loses replies or damages a row.

use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use base::{Fence, NodeId};
use bytes::Bytes;
use control::Store;
use control::audit::{AuditLog, Entry, verify};
use parking_lot::Mutex;
use storage::{
    Answer, Applied, Backend, BackendError, Batch, ConditionalWrite, Csn, LocalKind, StoreId, Stored, TableId,
};

#[derive(Debug)]
struct Faulty {
    inner: Arc<dyn Backend>,
    /// The next write is applied, and returns an error.
    loses_reply: AtomicBool,
    /// Scans return this key with a value that is not JSON.
    damaged: Mutex<String>,
}

impl Backend for Faulty {
    fn apply_conditional(&self, writes: Vec<ConditionalWrite>) -> Answer<'_, Vec<bool>> {
        Box::pin(async {
            let applied = self.inner.apply_conditional(writes).await;
            if self.loses_reply.swap(false, Ordering::SeqCst) {
                Err(BackendError::Busy { waiting: 0 })
            } else {
                applied
            }
        })
    }

    fn scan<'a>(
        &'a self,
        table: TableId,
        from: Bound<&'a [u8]>,
        count: usize,
    ) -> Answer<'a, Vec<(Bytes, Stored)>> {
        Box::pin(async move {
            let mut rows = self.inner.scan(table, from, count).await?;
            for (_, stored) in rows.iter_mut().filter(|(key, _)| *key == *self.damaged.lock()) {
                stored.value = "{".into();
            }
            Ok(rows)
        })
    }

    fn name(&self) -> &'static str {
        self.inner.name()
    }

    fn id(&self) -> Option<StoreId> {
        self.inner.id()
    }

    fn load<'a>(&'a self, table: TableId, key: &'a [u8]) -> Answer<'a, Option<Stored>> {
        self.inner.load(table, key)
    }

    fn apply(&self, batch: Batch) -> Answer<'_, Applied> {
        self.inner.apply(batch)
    }

    fn raise_fence(&self, node: Option<NodeId>, below: Fence) -> Answer<'_, ()> {
        self.inner.raise_fence(node, below)
    }

    fn durable(&self, node: NodeId) -> Answer<'_, Option<(Fence, Csn)>> {
        self.inner.durable(node)
    }

    fn schema(&self) -> Answer<'_, (u64, Bytes)> {
        self.inner.schema()
    }

    fn register(&self, before: u64, schema: Bytes) -> Answer<'_, bool> {
        self.inner.register(before, schema)
    }
}

fn open() -> (Arc<Faulty>, Store, AuditLog) {
    let inner = storage::open(LocalKind::Memory, "".as_ref()).unwrap();
    let faulty = Arc::new(Faulty { inner, loses_reply: false.into(), damaged: Mutex::default() });
    let store = Store::over(faulty.clone());
    (faulty, store.clone(), AuditLog::start(store, "a"))
}

/// Holds: H-23, H-24.
#[tokio::test]
async fn lost_reply_does_not_repeat_an_entry() {
    let (faulty, store, log) = open();
    for _ in 0..3 {
        faulty.loses_reply.store(true, Ordering::SeqCst);
        log.record(Entry::new("ann", "test")).await.unwrap();
    }
    let verified = verify(&store, None).await.unwrap();
    assert_eq!((verified.ok, verified.entries), (true, 3));
}

#[tokio::test]
async fn unreadable_entry_is_named() {
    let (faulty, store, log) = open();
    (0..9).for_each(|_| log.note(Entry::new("ann", "test")));
    log.flush().await.unwrap();
    for seq in [4, 9] {
        *faulty.damaged.lock() = format!("audit/{}", control_store::descending(seq));
        let problem = verify(&store, None).await.unwrap().problem.unwrap();
        assert_eq!(problem.message, format!("entry {seq} is missing or unreadable"));
    }
}
