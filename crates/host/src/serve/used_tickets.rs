//! Keeps the service manager's used tickets with the records, so that none works again after a restart or a takeover.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use node::task::Boxed;
use service_manager::server::ClaimStore;
use storage::{Backend, BackendError, ConditionalWrite, RecordWrite, TableId};
use store::{Batch, Change};

const TABLE: TableId = TableId(0xF000_00D1);
/// The guard of every write. It sorts before the service manager's keys.
const GUARD: &[u8] = b"\0";
/// The rows of one read or write.
const PAGE_ROWS: usize = 2_000;
const RETRY_DELAY: Duration = Duration::from_millis(200);

#[derive(Debug)]
pub(crate) struct UsedTickets {
    backend: Arc<dyn Backend>,
    /// The guard's last known version. The service manager saves one batch at a time.
    version: AtomicU64,
}

impl UsedTickets {
    pub fn new(backend: Arc<dyn Backend>) -> Self {
        Self { backend, version: AtomicU64::new(0) }
    }

    async fn read_version(&self) -> Result<(), BackendError> {
        let guard = self.backend.load(TABLE, GUARD).await?;
        self.version.store(guard.map_or(0, |guard| guard.version), Ordering::Relaxed);
        Ok(())
    }

    async fn read_all(&self) -> Result<Vec<(Bytes, Bytes)>, BackendError> {
        self.read_version().await?;

        let mut rows: Vec<(Bytes, Bytes)> = Vec::new();
        loop {
            let last = rows.last().map_or(GUARD, |(key, _)| key);
            let page = self.backend.scan(TABLE, Bound::Excluded(last), PAGE_ROWS).await?;
            if page.is_empty() {
                return Ok(rows);
            }
            rows.extend(page.into_iter().map(|(key, stored)| (key, stored.value)));
        }
    }

    async fn write(&self, changes: &[RecordWrite]) -> Result<(), BackendError> {
        loop {
            let version = self.version.load(Ordering::Relaxed);
            let guard = RecordWrite::put(TABLE, GUARD, "");
            let write = ConditionalWrite::new(guard, version, version + 1, changes.to_vec());
            if self.backend.apply_conditional(vec![write]).await? == [true] {
                self.version.store(version + 1, Ordering::Relaxed);
                return Ok(());
            }

            // A reply was lost, or the claim was, which ends this process.
            tokio::time::sleep(RETRY_DELAY).await;
            self.read_version().await?;
        }
    }
}

impl ClaimStore for UsedTickets {
    fn load(&self) -> Boxed<'_, Vec<(Bytes, Bytes)>> {
        Box::pin(retry(|| self.read_all()))
    }

    fn save(&self, batch: Batch) -> Boxed<'_, ()> {
        let last_changes: BTreeMap<_, _> =
            batch.changes().iter().map(|change| (change.key(), change)).collect();
        let as_write = |change: &Change| match change.clone() {
            Change::Put { key, value } => RecordWrite::put(TABLE, key, value),
            Change::Remove { key } => RecordWrite::remove(TABLE, key),
        };
        let changes: Vec<_> = last_changes.into_values().map(as_write).collect();

        Box::pin(async move {
            for page in changes.chunks(PAGE_ROWS) {
                retry(|| self.write(page)).await;
            }
        })
    }
}

/// Logins with tickets get BUSY meanwhile.
async fn retry<T, F: Future<Output = Result<T, BackendError>>>(step: impl Fn() -> F) -> T {
    loop {
        match step().await {
            Ok(done) => return done,
            Err(error) => {
                tracing::warn!(%error, "failed to access the used tickets in the storage; retrying")
            }
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}
