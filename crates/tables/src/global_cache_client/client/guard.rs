//! A backend decorator that acknowledges no write until the global cache has confirmed that the storage is the
//! cluster's and not a copy of it. `storage_check` performs the check.

use std::ops::{Bound, Range};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use base::{Epoch, Fence, NodeId};
use bytes::Bytes;
use net::InOrder;
use node::Directory;
use node::lock::Mutex;
use storage::{
    Answer, Applied, Backend, BackendError, Batch, ConditionalWrite, Csn, StoreId, Stored, TableId, Then,
};
use tokio::sync::{Notify, watch};

/// A durable write: its writer, and that writer's position.
pub(super) type Mark = (NodeId, (Fence, Csn));

/// The progress of the storage check.
#[derive(Debug, Clone, Default)]
pub(super) struct CheckState {
    /// The value of [`Backend::write_connections`] that passed the check. `None` before the first check.
    pub passed: Option<u64>,
    /// Whether a global cache that can repeat the check is connected.
    pub can_check: bool,
    /// The storage error that is delaying the check.
    pub error: Option<BackendError>,
    /// Why the storage was rejected. Final.
    pub diverged: Option<String>,
}

impl CheckState {
    pub fn is_admitted(&self) -> bool {
        self.passed.is_some() && self.diverged.is_none()
    }
}

/// State shared by the decorator and the session task.
#[derive(Debug)]
pub(super) struct Guard {
    /// Weak, so that a stopped database releases the storage.
    pub backend: Weak<dyn Backend>,
    pub service_manager: Directory,
    pub state: watch::Sender<CheckState>,
    /// Notified when a write waits for a check.
    pub wanted: Notify,
    /// This provider's last durable batch.
    pub written: Mutex<Option<Mark>>,
    /// The newest global cache epoch found in the storage.
    epoch: AtomicU64,
}

impl Guard {
    pub fn new(backend: &Arc<dyn Backend>, service_manager: Directory) -> Self {
        let (state, wanted, written, epoch) = Default::default();
        Self { backend: Arc::downgrade(backend), service_manager, state, wanted, written, epoch }
    }

    /// Records an epoch that the storage has seen. Returns whether it is news.
    pub fn saw_epoch(&self, epoch: Epoch) -> bool {
        self.epoch.fetch_max(epoch.0, Ordering::AcqRel) < epoch.0
    }

    pub fn newest_epoch(&self) -> Epoch {
        Epoch(self.epoch.load(Ordering::Acquire))
    }

    /// Records the epoch that a write was rejected for, if any.
    pub fn saw_error(&self, error: &BackendError) {
        match error {
            BackendError::Fenced { below, .. } => self.saw_epoch(below.epoch),
            BackendError::Superseded { stored, .. } => self.saw_epoch(stored.epoch),
            _ => false,
        };
    }
}

/// It does not implement `Over`, which would not forward [`Backend::load_then`].
#[derive(Debug)]
pub(super) struct GuardedBackend {
    pub inner: Arc<dyn Backend>,
    pub guard: Arc<Guard>,
}

impl GuardedBackend {
    /// Whether writes may be acknowledged. Without a global cache a repeated check is waived, because pending
    /// commits must still be flushed before the lease ends.
    fn is_open(&self, state: &CheckState) -> bool {
        let current = |passed| passed == self.inner.write_connections() || !state.can_check;
        state.diverged.is_none() && state.passed.is_some_and(current)
    }

    /// Waits until the current connection has passed the check.
    async fn checked(&self) -> Result<(), BackendError> {
        let mut states = self.guard.state.subscribe();
        loop {
            {
                let state = states.borrow_and_update();
                if let Some(why) = &state.diverged {
                    return Err(BackendError::Bounds { what: why.clone() });
                }
                if self.is_open(&state) {
                    return Ok(());
                }
                if let Some(error) = &state.error {
                    return Err(error.clone());
                }
            }
            self.guard.wanted.notify_one();
            // The sender lives in the guard.
            let _ = states.changed().in_order().await;
        }
    }
}

impl Backend for GuardedBackend {
    fn name(&self) -> &'static str {
        self.inner.name()
    }

    fn id(&self) -> Option<StoreId> {
        self.inner.id()
    }

    fn load<'a>(&'a self, table: TableId, key: &'a [u8]) -> Answer<'a, Option<Stored>> {
        self.inner.load(table, key)
    }

    fn load_then(&self, table: TableId, key: Bytes, then: Then) -> Result<(), Then> {
        self.inner.load_then(table, key, then)
    }

    fn apply(&self, batch: Batch) -> Answer<'_, Applied> {
        Box::pin(async move {
            loop {
                self.checked().await?;
                let applied = self.inner.apply(batch.clone()).await;
                let applied = applied.inspect_err(|error| self.guard.saw_error(error))?;
                // If the backend reconnected meanwhile, the batch is repeated after the next check.
                if self.is_open(&self.guard.state.borrow()) {
                    *self.guard.written.lock() = Some((batch.node, (batch.fence, batch.last)));
                    return Ok(applied);
                }
            }
        })
    }

    fn apply_in_background(&self, batch: Batch) -> Answer<'_, Applied> {
        Box::pin(async move {
            self.checked().await?;
            self.inner.apply_in_background(batch).await
        })
    }

    fn backup(&self) -> Option<storage::BackupSource> {
        self.inner.backup()
    }

    fn supports_write_back(&self) -> bool {
        self.inner.supports_write_back()
    }

    fn batch_time(&self) -> Option<std::time::Duration> {
        self.inner.batch_time()
    }

    fn apply_conditional(&self, writes: Vec<ConditionalWrite>) -> Answer<'_, Vec<bool>> {
        Box::pin(async move {
            self.checked().await?;
            let applied = self.inner.apply_conditional(writes).await?;
            // The backend may have reconnected meanwhile.
            self.checked().await?;
            Ok(applied)
        })
    }

    /// A session raises its fence before it loads any record, so this also delays every commit.
    fn raise_fence(&self, node: Option<NodeId>, below: Fence) -> Answer<'_, ()> {
        Box::pin(async move {
            let checked = self.checked().await;
            if self.guard.state.borrow().diverged.is_some() {
                // The caller would retry an error until the provider has stopped.
                return std::future::pending().await;
            }
            checked?;
            self.inner.raise_fence(node, below).await
        })
    }

    fn durable(&self, node: NodeId) -> Answer<'_, Option<(Fence, Csn)>> {
        self.inner.durable(node)
    }

    fn newest_epoch(&self) -> Answer<'_, Option<Epoch>> {
        self.inner.newest_epoch()
    }

    fn write_connections(&self) -> u64 {
        self.inner.write_connections()
    }

    fn runtime(&self) -> Option<tokio::runtime::Handle> {
        self.inner.runtime()
    }

    fn schema(&self) -> Answer<'_, (u64, Bytes)> {
        self.inner.schema()
    }

    fn peek_schema(&self) -> Answer<'_, (u64, Bytes)> {
        self.inner.peek_schema()
    }

    fn register(&self, before: u64, schema: Bytes) -> Answer<'_, bool> {
        self.inner.register(before, schema)
    }

    fn scan<'a>(
        &'a self,
        table: TableId,
        from: Bound<&'a [u8]>,
        count: usize,
    ) -> Answer<'a, Vec<(Bytes, Stored)>> {
        self.inner.scan(table, from, count)
    }

    fn scan_reverse<'a>(
        &'a self,
        table: TableId,
        from: Bound<&'a [u8]>,
        count: usize,
    ) -> Answer<'a, Vec<(Bytes, Stored)>> {
        self.inner.scan_reverse(table, from, count)
    }

    fn count_keys(&self, table: TableId, keys: Range<Bytes>, count_max: usize) -> Answer<'_, usize> {
        self.inner.count_keys(table, keys, count_max)
    }
}
