//! A backend on a store that only this process has open. One writer thread validates queued batches in order
//! and makes them durable with a group commit.

use std::collections::BTreeMap;
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;
use std::thread::JoinHandle;

use base::{Epoch, Fence, NodeId};
use bytes::Bytes;
use crossbeam::channel::{Receiver, Sender, TrySendError, bounded};
use store::{Durability, Kind, Memory, Opened, Store, StoreError, StoreId};
use tokio::sync::oneshot;

use super::readers::Readers;
use super::writer_check::check_writer;
use super::{Answer, Applied, Backend, BackendError, Batch, Csn, Stored, TableId, layout};

/// Maximum number of queued batches; further ones fail with [`BackendError::Busy`].
const WAITING_MAX: usize = 256;
/// Maximum number of batches per flush.
const GROUP_MAX: usize = 64;

/// Keeps records in a store of this process. Several providers of one process share one.
pub struct Local {
    name: &'static str,
    id: StoreId,
    store: Arc<dyn Store>,
    readers: Readers,
    jobs: Option<Sender<Job>>,
    thread: Option<JoinHandle<()>>,
}

/// A request to the writer thread, with its response channel.
enum Job {
    Apply(Batch, oneshot::Sender<Result<Applied, BackendError>>),
    Raise(Option<NodeId>, Fence, oneshot::Sender<Result<(), BackendError>>),
    Register(u64, Bytes, oneshot::Sender<Result<bool, BackendError>>),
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
        let (jobs, receiver) = bounded(WAITING_MAX);
        let writer = Writer::new(store.clone());
        let work = move || writer.run(&receiver);
        let thread = std::thread::Builder::new().name("backend-writer".into()).spawn(work)?;
        Ok(Self { name, id, store, readers: Readers::start()?, jobs: Some(jobs), thread: Some(thread) })
    }

    fn ask<T: Send + 'static>(
        &self,
        job: impl FnOnce(oneshot::Sender<Result<T, BackendError>>) -> Job,
    ) -> Answer<'_, T> {
        let over = || BackendError::Storage(StoreError::Failed("its writer thread has stopped".to_owned()));
        let (sender, answer) = oneshot::channel();
        let sent = match self.jobs.as_ref().map(|jobs| jobs.try_send(job(sender))) {
            Some(Ok(())) => Ok(()),
            Some(Err(TrySendError::Full(_))) => Err(BackendError::Busy { waiting: WAITING_MAX }),
            Some(Err(TrySendError::Disconnected(_))) | None => Err(over()),
        };
        Box::pin(async move {
            sent?;
            answer.await.unwrap_or_else(|_| Err(over()))
        })
    }

    /// Runs a read on a reader thread.
    fn read<'a, T: Send + 'static>(
        &self,
        work: impl FnOnce(&dyn Store) -> Result<T, BackendError> + Send + 'static,
    ) -> Answer<'a, T> {
        let store = self.store.clone();
        let reading = self.readers.clone().run(move || work(&*store));
        let panicked = || Err(BackendError::Storage(StoreError::Failed("a read panicked".to_owned())));
        Box::pin(async move { reading.await.unwrap_or_else(panicked) })
    }
}

impl Drop for Local {
    /// Waits until all accepted batches are written.
    fn drop(&mut self) {
        self.jobs = None;
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
        {
            tracing::error!("backend writer thread panicked");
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
        let from = from.map(|key| layout::record(table, key));
        let all = layout::table(table);
        let from = if from == Bound::Unbounded { Bound::Included(all.clone()) } else { from };
        self.read(move |store| {
            let mut found = Vec::new();
            let mut bad = None;
            store.range(from.as_ref().map(Vec::as_slice), Bound::Unbounded, &mut |key, value| {
                let Some(key) = key.strip_prefix(all.as_slice()).filter(|_| found.len() < count) else {
                    return ControlFlow::Break(());
                };
                match layout::read_record(&Bytes::copy_from_slice(value)) {
                    Ok(stored) => found.push((Bytes::copy_from_slice(key), stored)),
                    Err(error) => bad = Some(error),
                }
                if bad.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            })?;
            bad.map_or(Ok(found), Err)
        })
    }
}

/// The writer thread's state, with cached fences and watermarks.
struct Writer {
    store: Arc<dyn Store>,
    fences: BTreeMap<Option<NodeId>, Fence>,
    watermarks: BTreeMap<NodeId, Option<(Fence, Csn)>>,
    /// The cached schema revision.
    revision: Option<u64>,
}

/// Called when the flush completes.
type Done = Box<dyn FnOnce(Result<(), BackendError>) + Send>;

impl Writer {
    fn new(store: Arc<dyn Store>) -> Self {
        Self { store, fences: BTreeMap::new(), watermarks: BTreeMap::new(), revision: None }
    }

    fn run(mut self, jobs: &Receiver<Job>) {
        while let Ok(first) = jobs.recv() {
            let mut done: Vec<Done> = Vec::new();
            let mut all = store::Batch::default();
            // Grants written in this group, which the store does not show yet.
            let mut records = BTreeMap::new();
            for job in std::iter::once(first).chain(jobs.try_iter().take(GROUP_MAX - 1)) {
                self.take(job, &mut all, &mut records, &mut done);
            }
            let written = match all.is_empty() {
                true => Ok(()),
                false => self.store.write(&all, Durability::Durable).map_err(BackendError::from),
            };
            if written.is_err() {
                // The store's state is now unknown, so drop the cached values.
                self.fences.clear();
                self.watermarks.clear();
                self.revision = None;
            }
            done.into_iter().for_each(|done| done(written.clone()));
        }
    }

    fn take(
        &mut self,
        job: Job,
        all: &mut store::Batch,
        records: &mut BTreeMap<Vec<u8>, super::Granted>,
        done: &mut Vec<Done>,
    ) {
        match job {
            Job::Apply(batch, answer) => match self.validate(&batch, records) {
                Ok(Applied::Now) => {
                    self.add(batch, all, records);
                    // The caller may have stopped waiting.
                    done.push(Box::new(|written| drop(answer.send(written.map(|()| Applied::Now)))));
                }
                // Applied in this group or an earlier one, so durable once this group is.
                Ok(Applied::Before) => {
                    done.push(Box::new(|written| drop(answer.send(written.map(|()| Applied::Before)))));
                }
                Err(error) => drop(answer.send(Err(error))),
            },
            Job::Raise(node, below, answer) => match self.fence(node.as_ref()) {
                Ok(now) => {
                    if now < below {
                        all.put(layout::fence(node.as_ref()), layout::write_fence(below));
                        self.fences.insert(node, below);
                    }
                    done.push(Box::new(|written| drop(answer.send(written))));
                }
                Err(error) => drop(answer.send(Err(error))),
            },
            Job::Register(before, schema, answer) => match self.revision() {
                Ok(now) => {
                    let fits = now == before;
                    if fits {
                        all.put(layout::SCHEMA.to_vec(), layout::write_schema(before + 1, &schema));
                        self.revision = Some(before + 1);
                    }
                    done.push(Box::new(move |written| drop(answer.send(written.map(|()| fits)))));
                }
                Err(error) => drop(answer.send(Err(error))),
            },
        }
    }

    /// Returns the current schema revision.
    fn revision(&mut self) -> Result<u64, BackendError> {
        let known = match self.revision {
            Some(known) => known,
            None => layout::read_schema(self.store.get(layout::SCHEMA)?.as_ref())?.0,
        };
        self.revision = Some(known);
        Ok(known)
    }

    /// Returns the minimum fence for this node's writes.
    fn fence(&mut self, node: Option<&NodeId>) -> Result<Fence, BackendError> {
        let node = node.cloned();
        if let Some(fence) = self.fences.get(&node) {
            return Ok(*fence);
        }
        let stored = self.store.get(&layout::fence(node.as_ref()))?;
        let fence = stored.map_or(Ok(Fence::default()), |bytes| layout::read_fence(&bytes))?;
        self.fences.insert(node, fence);
        Ok(fence)
    }

    fn watermark(&mut self, node: &NodeId) -> Result<Option<(Fence, Csn)>, BackendError> {
        if let Some(known) = self.watermarks.get(node) {
            return Ok(*known);
        }
        let stored = self.store.get(&layout::watermark(node))?;
        let known = stored.map(|bytes| layout::read_watermark(&bytes)).transpose()?;
        self.watermarks.insert(node.clone(), known);
        Ok(known)
    }

    /// Checks the batch's writer and the grant of each record.
    fn validate(
        &mut self,
        batch: &Batch,
        records: &BTreeMap<Vec<u8>, super::Granted>,
    ) -> Result<Applied, BackendError> {
        let watermark = self.watermark(&batch.node)?;
        let below = self.fence(Some(&batch.node))?.max(self.fence(None)?);
        if check_writer(batch, below, watermark)? == Applied::Before {
            return Ok(Applied::Before);
        }
        for change in &batch.changes {
            let key = layout::record(change.table, &change.key);
            let stored = match records.get(&key) {
                Some(granted) => Some(*granted),
                None => {
                    self.store.get(&key)?.as_ref().map(layout::read_record).transpose()?.map(|s| s.granted)
                }
            };
            let later = |stored: &super::Granted| *stored > change.granted;
            if let Some(stored) = stored.filter(later) {
                let (table, granted) = (change.table, change.granted);
                return Err(BackendError::Superseded { table, granted, stored });
            }
        }
        Ok(Applied::Now)
    }

    fn add(&mut self, batch: Batch, all: &mut store::Batch, records: &mut BTreeMap<Vec<u8>, super::Granted>) {
        all.put(layout::watermark(&batch.node), layout::write_watermark(batch.fence, batch.last));
        self.watermarks.insert(batch.node, Some((batch.fence, batch.last)));
        for change in batch.changes {
            let key = layout::record(change.table, &change.key);
            records.insert(key.clone(), change.granted);
            match change.value {
                Some(value) => {
                    all.put(key, layout::write_record(change.granted, change.version, &value));
                }
                None => {
                    all.remove(key);
                }
            }
        }
    }
}
