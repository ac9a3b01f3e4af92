//! One provider's connection to the storage of a test cluster, which the test can pause or cut.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use base::{Fence, NodeId};
use bytes::Bytes;
use net::InOrder;
use node::lock::Mutex;
use tables::backend::{Answer, Applied, Batch, ConditionalWrite, Csn, Over, Stored};
use tables::{Backend, BackendError, TableId};
use tokio::sync::{RwLock, watch};
use tokio_util::sync::CancellationToken;

use super::storage_link::StorageLink;

type Rows = Vec<(Bytes, Stored)>;

#[derive(Debug)]
pub struct Connection {
    storage: Arc<dyn Backend>,
    paused: watch::Receiver<bool>,
    disconnected: CancellationToken,
    /// Until then, the writes of a disconnected provider get no result.
    rejecting: CancellationToken,
    /// Read-locked during each write.
    writes: RwLock<()>,
    /// Only in a simulation.
    link: Option<StorageLink>,
    rows_read: Mutex<BTreeMap<TableId, u64>>,
    reads_sent: AtomicU64,
    writes_sent: AtomicU64,
    rows_written: AtomicU64,
}

impl Connection {
    pub fn new(
        storage: Arc<dyn Backend>,
        paused: watch::Receiver<bool>,
        link: Option<StorageLink>,
    ) -> Arc<Self> {
        Arc::new(Self {
            storage,
            paused,
            disconnected: CancellationToken::new(),
            rejecting: CancellationToken::new(),
            writes: RwLock::new(()),
            link,
            rows_read: Mutex::default(),
            reads_sent: AtomicU64::new(0),
            writes_sent: AtomicU64::new(0),
            rows_written: AtomicU64::new(0),
        })
    }

    pub fn storage(&self) -> &Arc<dyn Backend> {
        &self.storage
    }

    /// Returns the rows of each table that were read so far. A read that finds nothing counts as one.
    pub fn rows_read(&self) -> BTreeMap<TableId, u64> {
        self.rows_read.lock().clone()
    }

    /// Returns the number of simulated calls other than batches and conditional writes.
    pub fn reads_sent(&self) -> u64 {
        self.reads_sent.load(Ordering::Relaxed)
    }

    /// Returns the number of batches and groups of conditional writes.
    pub fn writes_sent(&self) -> u64 {
        self.writes_sent.load(Ordering::Relaxed)
    }

    /// Returns the number of rows in the batches.
    pub fn rows_written(&self) -> u64 {
        self.rows_written.load(Ordering::Relaxed)
    }

    fn count_rows(&self, table: TableId, rows: usize) {
        *self.rows_read.lock().entry(table).or_default() += rows.max(1) as u64;
    }

    fn counted<'a>(&'a self, table: TableId, scan: Answer<'a, Rows>) -> Answer<'a, Rows> {
        Box::pin(async move { scan.await.inspect(|rows| self.count_rows(table, rows.len())) })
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
    fn delayed<'a, T: Send + 'a>(
        &'a self,
        call: impl FnOnce() -> Answer<'a, T> + Send + 'a,
    ) -> Answer<'a, T> {
        Box::pin(async move {
            self.resumed().await;
            match &self.link {
                Some(link) => {
                    self.reads_sent.fetch_add(1, Ordering::Relaxed);
                    link.call(call).await
                }
                None => call().await,
            }
        })
    }

    async fn resumed(&self) {
        let mut paused = self.paused.clone();
        // The sender is gone only after the cluster has stopped.
        let resumed = async { drop(paused.wait_for(|paused| !paused).in_order().await) };
        self.disconnected.run_until_cancelled(resumed).await;
    }

    /// Sends a simulated write, which continues if its provider crashes.
    fn send<'a, T: Send + 'static>(
        &'a self,
        link: &'a StorageLink,
        write: impl for<'b> FnOnce(&'b dyn Backend) -> Answer<'b, T> + Send + 'static,
    ) -> Answer<'a, T> {
        Box::pin(async move {
            self.resumed().await;
            link.write(self.storage.clone(), write).await
        })
    }
}

impl Over for Connection {
    fn over(&self) -> &dyn Backend {
        &*self.storage
    }

    fn load<'a>(&'a self, table: TableId, key: &'a [u8]) -> Answer<'a, Option<Stored>> {
        self.count_rows(table, 1);
        self.delayed(move || match self.link.iter().try_for_each(|link| link.check_read(table)) {
            Ok(()) => self.storage.load(table, key),
            Err(error) => Box::pin(async { Err(error) }),
        })
    }

    fn apply(&self, batch: Batch) -> Answer<'_, Applied> {
        self.writes_sent.fetch_add(1, Ordering::Relaxed);
        self.rows_written.fetch_add(batch.changes.len() as u64, Ordering::Relaxed);
        if let Some(link) = &self.link {
            return Box::pin(async move {
                self.resumed().await;
                link.apply(self.storage.clone(), batch).await
            });
        }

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

    /// A simulated storage stands for a database server.
    fn supports_write_back(&self) -> bool {
        self.link.is_some()
    }

    fn apply_in_background(&self, batch: Batch) -> Answer<'_, Applied> {
        Over::apply(self, batch)
    }

    fn apply_conditional(&self, writes: Vec<ConditionalWrite>) -> Answer<'_, Vec<bool>> {
        self.writes_sent.fetch_add(1, Ordering::Relaxed);
        if let Some(link) = &self.link {
            return self.send(link, |storage| storage.apply_conditional(writes));
        }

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
        self.counted(table, self.delayed(move || self.storage.scan(table, from, count)))
    }

    fn scan_reverse<'a>(
        &'a self,
        table: TableId,
        from: Bound<&'a [u8]>,
        count: usize,
    ) -> Answer<'a, Vec<(Bytes, Stored)>> {
        self.counted(table, self.delayed(move || self.storage.scan_reverse(table, from, count)))
    }
}
