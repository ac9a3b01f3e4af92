//! One provider's connection to the storage of a test cluster, which the test can pause or cut.

use std::ops::Bound;
use std::sync::Arc;

use base::{Fence, NodeId};
use bytes::Bytes;
use tables::backend::{Answer, Applied, Batch, ConditionalWrite, Csn, Over, Stored};
use tables::{Backend, BackendError, TableId};
use tokio::sync::{RwLock, watch};
use tokio_util::sync::CancellationToken;

#[derive(Debug)]
pub struct Connection {
    storage: Arc<dyn Backend>,
    paused: watch::Receiver<bool>,
    disconnected: CancellationToken,
    /// Until then, the writes of a disconnected provider get no result.
    rejecting: CancellationToken,
    /// Read-locked during each write.
    writes: RwLock<()>,
}

impl Connection {
    pub fn new(storage: Arc<dyn Backend>, paused: watch::Receiver<bool>) -> Arc<Self> {
        Arc::new(Self {
            storage,
            paused,
            disconnected: CancellationToken::new(),
            rejecting: CancellationToken::new(),
            writes: RwLock::new(()),
        })
    }

    pub fn storage(&self) -> &Arc<dyn Backend> {
        &self.storage
    }

    /// Waits for a write that has reached the storage, runs `log_out`, and then rejects all further writes. An earlier
    /// rejection would make the provider abandon its session, whose records would then stay locked for its lease.
    pub async fn disconnect(&self, log_out: impl Future<Output = ()>) {
        self.disconnected.cancel();
        drop(self.writes.write().await);
        log_out.await;
        self.rejecting.cancel();
    }

    /// Delays a call while the database is paused.
    fn delayed<'a, T: 'a>(&'a self, call: impl FnOnce() -> Answer<'a, T> + Send + 'a) -> Answer<'a, T> {
        Box::pin(async move {
            let mut paused = self.paused.clone();
            // The sender is gone only after the cluster has stopped.
            self.disconnected
                .run_until_cancelled(async { drop(paused.wait_for(|paused| !paused).await) })
                .await;
            call().await
        })
    }
}

impl Over for Connection {
    fn over(&self) -> &dyn Backend {
        &*self.storage
    }

    fn load<'a>(&'a self, table: TableId, key: &'a [u8]) -> Answer<'a, Option<Stored>> {
        self.delayed(move || self.storage.load(table, key))
    }

    fn apply(&self, batch: Batch) -> Answer<'_, Applied> {
        self.delayed(move || {
            Box::pin(async move {
                let writing = self.writes.read().await;
                if self.disconnected.is_cancelled() {
                    drop(writing);
                    self.rejecting.cancelled().await;
                    // An evicted provider drops its unwritten commits, as a killed one does.
                    return Err(BackendError::Fenced {
                        node: batch.node,
                        fence: batch.fence,
                        below: batch.fence,
                    });
                }
                self.storage.apply(batch).await
            })
        })
    }

    fn apply_conditional(&self, writes: Vec<ConditionalWrite>) -> Answer<'_, Vec<bool>> {
        self.delayed(move || {
            Box::pin(async move {
                let _writing = self.writes.read().await;
                if self.disconnected.is_cancelled() {
                    return Ok(vec![false; writes.len()]);
                }
                self.storage.apply_conditional(writes).await
            })
        })
    }

    fn raise_fence(&self, node: Option<NodeId>, below: Fence) -> Answer<'_, ()> {
        self.delayed(move || self.storage.raise_fence(node, below))
    }

    fn durable(&self, node: NodeId) -> Answer<'_, Option<(Fence, Csn)>> {
        self.delayed(move || self.storage.durable(node))
    }

    fn schema(&self) -> Answer<'_, (u64, Bytes)> {
        self.delayed(move || self.storage.schema())
    }

    fn register(&self, before: u64, schema: Bytes) -> Answer<'_, bool> {
        self.delayed(move || self.storage.register(before, schema))
    }

    fn scan<'a>(
        &'a self,
        table: TableId,
        from: Bound<&'a [u8]>,
        count: usize,
    ) -> Answer<'a, Vec<(Bytes, Stored)>> {
        self.delayed(move || self.storage.scan(table, from, count))
    }
}
