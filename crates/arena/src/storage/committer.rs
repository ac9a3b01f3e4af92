//! Group commit: the writes that arrive during one commit form the next.

use std::collections::{BTreeSet, VecDeque};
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

/// A write for the next group.
pub(crate) struct Pending {
    write: ConditionalWrite,
    outcome: oneshot::Sender<Result<bool, BackendError>>,
}

/// The outcome of a [`Pending`] write.
pub(crate) struct Applied(oneshot::Receiver<Result<bool, BackendError>>);

impl Pending {
    pub fn new(write: ConditionalWrite) -> (Self, Applied) {
        let (outcome, applied) = oneshot::channel();
        (Self { write, outcome }, Applied(applied))
    }
}

impl Applied {
    pub fn is_known(&self) -> bool {
        !self.0.is_empty()
    }

    pub async fn wait(self) -> Result<bool, BackendError> {
        self.0.await.map_err(|_| closed())?
    }
}

/// A provider's access to the storage, shared by all its match types.
pub struct Storage {
    /// Weak, so that a stopped provider releases a local store.
    backend: Weak<dyn Backend>,
    queue: mpsc::Sender<Vec<Pending>>,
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
        let (pending, applied) = Pending::new(write);
        self.submit(vec![pending]).await;
        applied.wait().await
    }

    /// Adds writes to the next group together.
    pub(crate) async fn submit(&self, writes: Vec<Pending>) {
        // After an error, their outcomes report the closed storage.
        let _ = self.queue.send(writes).await;
    }
}

fn closed() -> BackendError {
    BackendError::Storage(StoreError::Failed("the provider has closed it".to_owned()))
}

async fn commit_groups(backend: Weak<dyn Backend>, mut queue: mpsc::Receiver<Vec<Pending>>) {
    let mut waiting = VecDeque::new();
    loop {
        if waiting.is_empty() {
            let Some(first) = queue.recv().await else { return };
            waiting.extend(first);
        }
        // Lets the other ready matches run first.
        tokio::task::yield_now().await;
        while waiting.len() < GROUP_RECORDS
            && let Ok(more) = queue.try_recv()
        {
            waiting.extend(more);
        }

        let group = waiting.drain(..group_size(&waiting));
        let (writes, outcomes): (Vec<_>, Vec<_>) = group.map(|it| (it.write, it.outcome)).unzip();
        let Some(backend) = backend.upgrade() else { return };
        let applied = backend.apply_conditional(writes).await;

        for (at, outcome) in outcomes.into_iter().enumerate() {
            // The match may have been stopped.
            let _ =
                outcome.send(applied.as_ref().map(|all| all.get(at) == Some(&true)).map_err(Clone::clone));
        }
    }
}

/// Returns how many of the first writes form a group. It has no guard twice.
fn group_size(waiting: &VecDeque<Pending>) -> usize {
    let mut guards = BTreeSet::new();
    let mut records = 0;
    let mut bytes = 0;

    let fits = |Pending { write, .. }: &&Pending| {
        let has_room = records < GROUP_RECORDS && bytes < GROUP_BYTES;
        records += 1 + write.others.len();
        bytes += write.records().map(|record| record.value.as_ref().map_or(0, Bytes::len)).sum::<usize>();
        has_room && guards.insert((write.guard.table, write.guard.key.clone()))
    };
    waiting.iter().take_while(fits).count()
}
