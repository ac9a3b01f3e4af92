//! A backend on a store that only this process has open. One writer thread validates queued batches in order
//! and makes them durable with a group commit.

mod writer;

use std::ops::{Bound, ControlFlow};
use std::sync::Arc;
use std::thread::JoinHandle;

use base::{Epoch, Fence, NodeId};
use bytes::Bytes;
use crossbeam::channel::{Sender, TrySendError, bounded};
use net::InOrder;
use node::Placement;
use node::lock::Mutex;
use store::backup::{Source, Tracked};
use store::{Kind, Memory, Opened, Store, StoreError, StoreId};
use tokio::sync::{oneshot, watch};

use super::readers::Readers;
use super::{
    Answer, Applied, Backend, BackendError, Batch, ConditionalWrite, Csn, Order, Stored, TableId,
    conditional, layout,
};
use crate::LOG_TARGET;
use writer::{Job, Writer};

/// Maximum number of queued batches; further ones fail with [`BackendError::Busy`].
const WAITING_MAX: usize = 256;

/// Keeps records in a store of this process. Several providers of one process share one.
pub struct Local {
    name: &'static str,
    id: StoreId,
    store: Arc<dyn Store>,
    /// The same store, as the writer thread uses it.
    tracked: Arc<Tracked>,
    access: Access,
    failure: watch::Sender<Option<StoreError>>,
    pub(crate) is_exclusive: bool,
}

/// Where reads and writes run.
enum Access {
    Threads {
        readers: Readers,
        /// `None` only during `drop`.
        jobs: Option<Sender<Job>>,
        thread: Option<JoinHandle<()>>,
    },
    /// In the caller, on a simulated machine.
    Here(Mutex<Writer>),
}

impl std::fmt::Debug for Local {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Local").field("name", &self.name).field("id", &self.id).finish_non_exhaustive()
    }
}

impl Local {
    /// Creates a backend on an on-disk store.
    ///
    /// # Errors
    ///
    /// Fails if a thread cannot be spawned.
    pub fn new(opened: &Opened) -> std::io::Result<Self> {
        let name = match opened.kind {
            Kind::Sled => "sled",
            Kind::Redb => "redb",
        };
        Self::over(name, opened.id, opened.store.clone())
    }

    /// Declares whether only one provider uses it. See [`Backend::is_exclusive`].
    #[doc(hidden)]
    pub fn with_exclusive(mut self, is_exclusive: bool) -> Self {
        self.is_exclusive = is_exclusive;
        self
    }

    /// Creates an in-memory backend. Each one needs a distinct `id`.
    ///
    /// # Errors
    ///
    /// Fails if a thread cannot be spawned.
    pub fn memory(id: StoreId) -> std::io::Result<Self> {
        Self::over("memory", id, Arc::new(Memory::default()))
    }

    /// Creates a backend on any store.
    ///
    /// # Errors
    ///
    /// Fails if a thread cannot be spawned.
    pub fn over(name: &'static str, id: StoreId, store: Arc<dyn Store>) -> std::io::Result<Self> {
        let tracked = Tracked::new(store.clone());
        let writer = Writer::new(tracked.clone());
        let failure = watch::Sender::default();
        if Placement::current() == Placement::Here {
            let access = Access::Here(Mutex::new(writer));
            return Ok(Self { name, id, store, tracked, access, failure, is_exclusive: false });
        }

        let (jobs, receiver) = bounded(WAITING_MAX);
        let work = move || {
            let _watched = node::watchdog::watch_panic("thread backend-writer");
            writer.run(&receiver);
        };
        let thread = std::thread::Builder::new().name("backend-writer".into()).spawn(work)?;
        let access = Access::Threads { readers: Readers::start()?, jobs: Some(jobs), thread: Some(thread) };
        Ok(Self { name, id, store, tracked, access, failure, is_exclusive: false })
    }

    fn ask<T: Send + 'static>(
        &self,
        job: impl FnOnce(oneshot::Sender<Result<T, BackendError>>) -> Job,
    ) -> Answer<'_, T> {
        let over = || BackendError::Storage(StoreError::Failed("its writer thread has stopped".to_owned()));
        let (sender, answer) = oneshot::channel();
        let sent = match &self.access {
            Access::Threads { jobs, .. } => jobs.as_ref().map(|jobs| jobs.try_send(job(sender))),
            Access::Here(writer) => {
                writer.lock().write_group(job(sender), std::iter::empty());
                Some(Ok(()))
            }
        };
        let sent = match sent {
            Some(Ok(())) => Ok(()),
            Some(Err(TrySendError::Full(_))) => Err(BackendError::Busy { waiting: WAITING_MAX }),
            Some(Err(TrySendError::Disconnected(_))) | None => Err(over()),
        };
        Box::pin(async move {
            sent?;
            let result = answer.await.unwrap_or_else(|_| Err(over()));
            report_failure(&self.failure, result.as_ref().err());
            result
        })
    }

    /// Runs a read on a reader thread.
    fn read<'a, T: Send + 'static>(
        &self,
        work: impl FnOnce(&dyn Store) -> Result<T, BackendError> + Send + 'static,
    ) -> Answer<'a, T> {
        let store = self.store.clone();
        let Access::Threads { readers, .. } = &self.access else {
            return Box::pin(async move { work(&*store) });
        };

        let failure = self.failure.clone();
        let reading = readers
            .clone()
            .run(move || work(&*store).inspect_err(|error| report_failure(&failure, Some(error))));
        let panicked = || Err(BackendError::Storage(StoreError::Failed("a read panicked".to_owned())));
        Box::pin(async move { reading.await.unwrap_or_else(panicked) })
    }

    fn scan_in_order(
        &self,
        table: TableId,
        from: Bound<&[u8]>,
        order: Order,
        count: usize,
    ) -> Answer<'_, Vec<(Bytes, Stored)>> {
        let (start, is_included) = order.start(from);
        let start = layout::record(table, start);
        let all = layout::table(table);
        self.read(move |store| {
            let start = if is_included { Bound::Included(&start[..]) } else { Bound::Excluded(&start[..]) };
            let mut found = Vec::new();
            let mut bad = None;
            let mut each = |key: &[u8], value: &[u8]| {
                let Some(key) = key.strip_prefix(all.as_slice()).filter(|_| found.len() < count) else {
                    return ControlFlow::Break(());
                };
                match layout::read_record(&Bytes::copy_from_slice(value)) {
                    Ok(stored) => found.push((Bytes::copy_from_slice(key), stored)),
                    Err(error) => bad = Some(error),
                }
                if bad.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            };
            match order {
                Order::Ascending => store.range(start, Bound::Unbounded, &mut each)?,
                Order::Descending => store.range_reverse(Bound::Unbounded, start, &mut each)?,
            }
            bad.map_or(Ok(found), Err)
        })
    }
}

/// Publishes the failure of the whole store, which only a new process can open again.
fn report_failure(failure: &watch::Sender<Option<StoreError>>, error: Option<&BackendError>) {
    if let Some(BackendError::Storage(error @ StoreError::Failed(_))) = error {
        node::watchdog::fail(error.to_string());
        failure.send_replace(Some(error.clone()));
    }
}

impl Drop for Local {
    /// Waits until all accepted batches are written.
    fn drop(&mut self) {
        let Access::Threads { jobs, thread, .. } = &mut self.access else { return };
        *jobs = None;
        if let Some(thread) = thread.take()
            && thread.join().is_err()
        {
            tracing::error!(target: LOG_TARGET, "backend writer thread panicked");
        }
    }
}

impl Backend for Local {
    fn name(&self) -> &'static str {
        self.name
    }

    fn id(&self) -> Option<StoreId> {
        Some(self.id)
    }

    fn is_exclusive(&self) -> bool {
        self.is_exclusive
    }

    fn failure(&self) -> node::task::Boxed<'_, StoreError> {
        let mut failure = self.failure.subscribe();
        Box::pin(async move {
            loop {
                if let Some(error) = failure.borrow_and_update().clone() {
                    return error;
                }
                // The sender lives in `self`.
                let _ = failure.changed().in_order().await;
            }
        })
    }

    fn load<'a>(&'a self, table: TableId, key: &'a [u8]) -> Answer<'a, Option<Stored>> {
        let key = layout::record(table, key);
        self.read(move |store| store.get(&key)?.as_ref().map(layout::read_record).transpose())
    }

    fn apply(&self, batch: Batch) -> Answer<'_, Applied> {
        if let Err(error) = batch.check() {
            return Box::pin(async move { Err(error) });
        }
        self.ask(|answer| Job::Apply(batch, answer))
    }

    fn apply_conditional(&self, writes: Vec<ConditionalWrite>) -> Answer<'_, Vec<bool>> {
        if let Err(error) = conditional::check(&writes) {
            return Box::pin(async move { Err(error) });
        }
        self.ask(|answer| Job::Conditional(writes, answer))
    }

    fn raise_fence(&self, node: Option<NodeId>, below: Fence) -> Answer<'_, ()> {
        self.ask(|answer| Job::Raise(node, below, answer))
    }

    fn durable(&self, node: NodeId) -> Answer<'_, Option<(Fence, Csn)>> {
        self.read(move |store| {
            store.get(&layout::watermark(&node))?.map(|bytes| layout::read_watermark(&bytes)).transpose()
        })
    }

    /// Reads a few entries on the calling thread, so the result is ready at once.
    fn newest_epoch(&self) -> Answer<'_, Option<Epoch>> {
        Box::pin(std::future::ready(layout::newest_epoch(&*self.store).map(Some)))
    }

    fn backup(&self) -> Option<Source> {
        Some(self.tracked.backup(self.id, self.name))
    }

    fn schema(&self) -> Answer<'_, (u64, Bytes)> {
        self.read(|store| layout::read_schema(store.get(layout::SCHEMA)?.as_ref()))
    }

    fn register(&self, before: u64, schema: Bytes) -> Answer<'_, bool> {
        self.ask(|answer| Job::Register(before, schema, answer))
    }

    fn scan<'a>(
        &'a self,
        table: TableId,
        from: Bound<&'a [u8]>,
        count: usize,
    ) -> Answer<'a, Vec<(Bytes, Stored)>> {
        self.scan_in_order(table, from, Order::Ascending, count)
    }

    fn scan_reverse<'a>(
        &'a self,
        table: TableId,
        from: Bound<&'a [u8]>,
        count: usize,
    ) -> Answer<'a, Vec<(Bytes, Stored)>> {
        self.scan_in_order(table, from, Order::Descending, count)
    }
}
