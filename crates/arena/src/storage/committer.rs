//! Group commit: the writes that arrive during one commit form the next.

use std::collections::{BTreeSet, VecDeque};
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use tables::backend::{ConditionalWrite, StoreError};
use tables::{Backend, BackendError};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, timeout_at};

/// Each match has at most one write pending, and waits while the queue is full.
const QUEUED_MAX: usize = 16_384;
/// Limits at which a group is full.
const GROUP_RECORDS: usize = 8_192;
const GROUP_BYTES: usize = 8 * 1024 * 1024;
/// Busy event-driven matches commit on this interval. Back to back, a commit's fixed cost would be most of their cost.
const BUSY_INTERVAL: Duration = Duration::from_millis(10);
/// They count as busy after a group with this many of their writes.
const BUSY_WRITES_MIN: usize = 4;

/// A write for the next group.
pub(crate) struct Pending {
    write: ConditionalWrite,
    /// It may wait for the [`BUSY_INTERVAL`].
    pub is_patient: bool,
    outcome: oneshot::Sender<Result<bool, BackendError>>,
}

/// The outcome of a [`Pending`] write.
pub(crate) struct Applied(oneshot::Receiver<Result<bool, BackendError>>);

impl Pending {
    pub fn new(write: ConditionalWrite) -> (Self, Applied) {
        let (outcome, applied) = oneshot::channel();
        (Self { write, is_patient: false, outcome }, Applied(applied))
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
    let mut waiting = VecDeque::<Pending>::new();
    let mut busy_until = None;
    loop {
        if waiting.is_empty() {
            let Some(first) = queue.recv().await else { return };
            waiting.extend(first);
        }
        if let Some(until) = busy_until.take() {
            gather(&mut queue, &mut waiting, until).await;
        }
        // Lets the other ready matches run first.
        tokio::task::yield_now().await;
        while waiting.len() < GROUP_RECORDS
            && let Ok(more) = queue.try_recv()
        {
            waiting.extend(more);
        }

        if waiting.iter().filter(|it| it.is_patient).count() >= BUSY_WRITES_MIN {
            busy_until = Some(Instant::now() + BUSY_INTERVAL);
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

/// Collects further writes, until one of them cannot wait.
async fn gather(queue: &mut mpsc::Receiver<Vec<Pending>>, waiting: &mut VecDeque<Pending>, until: Instant) {
    let mut is_patient = waiting.iter().all(|it| it.is_patient);
    while is_patient
        && waiting.len() < GROUP_RECORDS
        && let Ok(Some(more)) = timeout_at(until, queue.recv()).await
    {
        is_patient = more.iter().all(|it| it.is_patient);
        waiting.extend(more);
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
