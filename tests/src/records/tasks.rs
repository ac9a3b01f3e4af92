//! Runs a provider's async storage code in virtual time. Each backend call is an event of its own, so calls of
//! different providers interleave, and a process can pause or crash between any two.

use std::ops::Bound;
use std::sync::Arc;

use base::{Fence, NodeId};
use bytes::Bytes;
use parking_lot::Mutex;
use tables::backend::{Answer, Applied, Batch, Csn, StoreId, Stored};
use tables::global_cache_client::Evicted;
use tables::{Backend, BackendError, TableId};
use tokio::sync::oneshot;

use super::messages::ProcessId;
use super::storage::failure;
use super::world::World;

/// Performs a call at the storage and sends its result.
pub type Call = Box<dyn FnOnce(&mut World, ProcessId) + Send>;

/// The purpose of a task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Purpose {
    Maintain,
    Recover(Vec<Evicted>),
    Scan,
    /// Cancels another provider's batch.
    Assist,
    /// Cancels the provider's own batch.
    Complete,
}

/// The running tasks of one process.
#[derive(Default)]
pub struct Tasks {
    pub backend: Arc<QueuedBackend>,
    pub running: Vec<(Purpose, Answer<'static, ()>)>,
}

impl Tasks {
    pub fn has(&self, wanted: &Purpose) -> bool {
        self.running.iter().any(|(purpose, _)| purpose == wanted)
    }
}

/// A backend that queues its calls until the simulator collects them.
#[derive(Default)]
pub struct QueuedBackend(Mutex<Vec<Call>>);

impl std::fmt::Debug for QueuedBackend {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("QueuedBackend").finish_non_exhaustive()
    }
}

impl QueuedBackend {
    pub fn take(&self) -> Vec<Call> {
        std::mem::take(&mut *self.0.lock())
    }

    /// Queues code that needs no storage.
    pub fn then(&self, code: impl FnOnce(&mut World) + Send + 'static) {
        self.0.lock().push(Box::new(move |world, _| code(world)));
    }

    fn call<T: Send + 'static>(
        &self,
        code: impl FnOnce(&mut World) -> Result<T, BackendError> + Send + 'static,
    ) -> Answer<'_, T> {
        let (reply, result) = oneshot::channel();
        self.0.lock().push(Box::new(move |world, pid| {
            if world.storage.refuses(world.now, pid.who) {
                return;
            }
            let result = code(world);
            // Some responses arrive, or no task would get as far as its write.
            if !(world.storage.forgets(world.now) && world.rng.one_in(3)) {
                // The process may have ended.
                let _ = reply.send(result);
            }
        }));
        Box::pin(async { result.await.unwrap_or_else(|_| Err(failure())) })
    }
}

impl Backend for QueuedBackend {
    fn name(&self) -> &'static str {
        "sim"
    }

    fn id(&self) -> Option<StoreId> {
        None
    }

    fn load<'a>(&'a self, table: TableId, key: &'a [u8]) -> Answer<'a, Option<Stored>> {
        let key = key.to_vec();
        self.call(move |world| Ok(world.storage.get(table, &key).cloned()))
    }

    fn apply(&self, batch: Batch) -> Answer<'_, Applied> {
        self.call(move |world| world.write_back(&batch))
    }

    fn raise_fence(&self, node: Option<NodeId>, below: Fence) -> Answer<'_, ()> {
        self.call(move |world| {
            world.storage.raise(node, below);
            Ok(())
        })
    }

    fn durable(&self, node: NodeId) -> Answer<'_, Option<(Fence, Csn)>> {
        self.call(move |world| Ok(world.storage.marks.get(&node).copied()))
    }

    fn schema(&self) -> Answer<'_, (u64, Bytes)> {
        self.call(|world| Ok(world.storage.schema.clone()))
    }

    fn register(&self, before: u64, schema: Bytes) -> Answer<'_, bool> {
        self.call(move |world| {
            let is_next = world.storage.schema.0 == before;
            if is_next {
                world.storage.schema = (before + 1, schema);
                world.check_rows();
            }
            Ok(is_next)
        })
    }

    fn scan<'a>(
        &'a self,
        table: TableId,
        from: Bound<&'a [u8]>,
        count: usize,
    ) -> Answer<'a, Vec<(Bytes, Stored)>> {
        let from = from.map(Bytes::copy_from_slice);
        self.call(move |world| Ok(world.storage.scan(table, from).take(count).collect()))
    }
}
