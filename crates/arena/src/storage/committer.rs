//! Group commit: the writes that arrive during one commit form the next.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};

use bytes::Bytes;
use tables::backend::{ConditionalWrite, StoreError};
use tables::{Backend, BackendError};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};

/// Each match has at most one write pending, and waits while the queue is full.
const QUEUED_MAX: usize = 16_384;
/// Limits at which a group is full.
const GROUP_RECORDS: usize = 8_192;
const GROUP_BYTES: usize = 8 * 1024 * 1024;

type Pending = (ConditionalWrite, oneshot::Sender<Result<bool, BackendError>>);

/// A provider's access to the storage, shared by all its match types.
pub struct Storage {
    /// Weak, so that a stopped provider releases a local store.
    backend: Weak<dyn Backend>,
    queue: mpsc::Sender<Pending>,
}

impl Storage {
    /// Starts the commit task, which ends when the last handle is dropped.
    pub fn start(backend: Weak<dyn Backend>, runtime: &Handle) -> Arc<Self> {
        let (queue, pending) = mpsc::channel(QUEUED_MAX);
        runtime.spawn(commit_groups(backend.clone(), pending));
        Arc::new(Self { backend, queue })
    }

    pub(crate) fn backend(&self) -> Result<Arc<dyn Backend>, BackendError> {
        self.backend.upgrade().ok_or_else(closed)
    }

    /// Applies a write with the next group; see [`Backend::apply_conditional`].
    pub(crate) async fn commit(&self, write: ConditionalWrite) -> Result<bool, BackendError> {
        let (sender, applied) = oneshot::channel();
        self.queue.send((write, sender)).await.map_err(|_| closed())?;
        applied.await.map_err(|_| closed())?
    }
}

fn closed() -> BackendError {
    BackendError::Storage(StoreError::Failed("the provider has closed it".to_owned()))
}

async fn commit_groups(backend: Weak<dyn Backend>, mut queue: mpsc::Receiver<Pending>) {
    let mut deferred = None;
    loop {
        let Some(first) = (if deferred.is_some() { deferred.take() } else { queue.recv().await }) else {
            return;
        };
        // Lets the other matches of this tick run first.
        tokio::task::yield_now().await;
        let (mut writes, mut senders, mut guards) = (Vec::new(), Vec::new(), BTreeSet::new());
        let (mut next, mut records, mut bytes) = (Some(first), 0, 0);
        while let Some((write, sender)) = next {
            let is_full = records >= GROUP_RECORDS || bytes >= GROUP_BYTES;
            if is_full || !guards.insert((write.guard.table, write.guard.key.clone())) {
                deferred = Some((write, sender));
                break;
            }
            records += 1 + write.others.len();
            bytes += write.records().map(|record| record.value.as_ref().map_or(0, Bytes::len)).sum::<usize>();
            writes.push(write);
            senders.push(sender);
            next = queue.try_recv().ok();
        }
        let Some(backend) = backend.upgrade() else { return };
        let applied = backend.apply_conditional(writes).await;
        for (at, sender) in senders.into_iter().enumerate() {
            // The match may have been stopped.
            let _ = sender.send(applied.as_ref().map(|all| all.get(at) == Some(&true)).map_err(Clone::clone));
        }
    }
}
