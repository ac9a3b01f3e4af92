//! The simulated network between one provider and the storage: its latency and its faults.

use std::sync::Arc;
use std::time::Duration;

use tables::backend::{Answer, Applied, Batch, FailureKind};
use tables::{Backend, BackendError, TableId};

use crate::simulation::plan::Moment;
use crate::simulation::{PLAYERS, Simulation, StorageFault};

/// The usual time of a request, and of a reply.
const LATENCY_MAX: Duration = Duration::from_millis(2);
const STALL_POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The written records that a machine remembers.
const WRITTEN_MAX: usize = 64;

#[derive(Clone)]
pub struct StorageLink {
    simulation: Simulation,
    provider: Arc<str>,
}

impl std::fmt::Debug for StorageLink {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("StorageLink").field(&self.provider).finish()
    }
}

impl StorageLink {
    pub fn new(simulation: Simulation, provider: &str) -> Self {
        Self { simulation, provider: provider.into() }
    }

    pub(super) async fn call<'a, T>(&self, call: impl FnOnce() -> Answer<'a, T>) -> Result<T, BackendError> {
        self.travel().await;
        if self.fault() == Some(StorageFault::Failing) {
            return Err(lost("the simulated storage has failed"));
        }

        let result = call().await;

        self.travel().await;
        if self.fault() == Some(StorageFault::LosingReplies)
            && net::machine::random_number().is_multiple_of(2)
        {
            return Err(lost("the simulated storage has lost the reply"));
        }
        result
    }

    /// Fails a read that [`StorageFault::FailingReads`] has chosen.
    pub(super) fn check_read(&self, table: TableId) -> Result<(), BackendError> {
        let may_fail = is_of_game(table) && self.fault() == Some(StorageFault::FailingReads);
        match may_fail && net::machine::random_number().is_multiple_of(3) {
            true => Err(lost("the simulated storage has failed a read")),
            false => Ok(()),
        }
    }

    /// Writes a batch of commits, and crashes its provider if a fault waits for that.
    pub(super) async fn apply(
        &self,
        storage: Arc<dyn Backend>,
        batch: Batch,
    ) -> Result<Applied, BackendError> {
        let of_game = batch.changes.iter().filter(|change| is_of_game(change.table));
        let records: Vec<_> = of_game.map(|change| (change.table, change.key.clone())).collect();
        let crash = self.simulation.change_host(&self.provider, |host| {
            let crash = host.crash_at_write.take_if(|_| !records.is_empty());
            host.written.extend(records);
            host.written.drain(..host.written.len().saturating_sub(WRITTEN_MAX));
            crash
        });
        let Ok(Some(moment)) = crash else {
            return self.write(storage, |storage| storage.apply(batch)).await;
        };

        // The provider ends in this step, before it can commit more. Its write continues without it.
        tracing::warn!("{} crashes at a commit", self.provider);
        let crashing = self.simulation.crash(&self.provider);
        if moment == Moment::After {
            drop(tokio::join!(biased; self.write(storage, |storage| storage.apply(batch)), crashing));
        } else {
            crashing.await;
        }
        Err(lost("the provider has crashed"))
    }

    /// Runs a write on a machine that never crashes.
    pub(super) async fn write<T: Send + 'static>(
        &self,
        storage: Arc<dyn Backend>,
        write: impl for<'a> FnOnce(&'a dyn Backend) -> Answer<'a, T> + Send + 'static,
    ) -> Result<T, BackendError> {
        let link = self.clone();
        let sent =
            self.simulation.on(PLAYERS, || Box::pin(async move { link.call(|| write(&*storage)).await }));
        sent.await.unwrap_or_else(|_| Err(lost("the simulation has ended")))
    }

    fn fault(&self) -> Option<StorageFault> {
        self.simulation.storage_fault(&self.provider)
    }

    async fn travel(&self) {
        while self.fault() == Some(StorageFault::Stalled) {
            // Sleep: in virtual time.
            tokio::time::sleep(STALL_POLL_INTERVAL).await;
        }

        let max = if let Some(StorageFault::Slow(max)) = self.fault() { max } else { LATENCY_MAX };
        let max_ms = u64::try_from(max.as_millis()).unwrap_or(u64::MAX).max(1);
        // Sleep: the latency, in virtual time.
        tokio::time::sleep(Duration::from_millis(net::machine::random_number() % max_ms + 1)).await;
    }
}

/// The kit's tables count as the game's.
fn is_of_game(table: TableId) -> bool {
    !(0xF000_0000..0xF100_0000).contains(&table.0)
}

fn lost(text: &str) -> BackendError {
    BackendError::Database { trouble: FailureKind::Away, text: text.to_owned() }
}
