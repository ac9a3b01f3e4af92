//! The writer thread of a local backend. It validates queued writes in order and flushes them together.

use std::collections::BTreeMap;
use std::sync::Arc;

use base::{Fence, NodeId};
use bytes::Bytes;
use crossbeam::channel::Receiver;
use store::{Durability, Store};
use tokio::sync::oneshot;

use crate::writer_check::check_writer;
use crate::{Applied, BackendError, Batch, ConditionalWrite, Csn, Granted, layout};

/// Maximum number of batches per flush.
const GROUP_MAX: usize = 64;

/// A request to the writer thread, with its response channel.
pub(super) enum Job {
    Apply(Batch, oneshot::Sender<Result<Applied, BackendError>>),
    Conditional(Vec<ConditionalWrite>, oneshot::Sender<Result<Vec<bool>, BackendError>>),
    Raise(Option<NodeId>, Fence, oneshot::Sender<Result<(), BackendError>>),
    Register(u64, Bytes, oneshot::Sender<Result<bool, BackendError>>),
}

/// The writer thread's state, with cached fences and watermarks.
pub(super) struct Writer {
    store: Arc<dyn Store>,
    fences: BTreeMap<Option<NodeId>, Fence>,
    watermarks: BTreeMap<NodeId, Option<(Fence, Csn)>>,
    /// The cached schema revision.
    revision: Option<u64>,
    /// The versions that conditional writes of the current group have given to records, or 0 for a removal.
    versions: BTreeMap<Vec<u8>, u64>,
}

/// Called when the flush completes.
type Done = Box<dyn FnOnce(Result<(), BackendError>) + Send>;

impl Writer {
    pub fn new(store: Arc<dyn Store>) -> Self {
        Self {
            store,
            fences: BTreeMap::new(),
            watermarks: BTreeMap::new(),
            revision: None,
            versions: BTreeMap::new(),
        }
    }

    pub fn run(mut self, jobs: &Receiver<Job>) {
        while let Ok(first) = jobs.recv() {
            self.write_group(first, jobs.try_iter());
        }
    }

    /// Writes `first` together with some of the `waiting` jobs.
    pub fn write_group(&mut self, first: Job, waiting: impl Iterator<Item = Job>) {
        let mut done: Vec<Done> = Vec::new();
        let mut all = store::Batch::default();
        // Grants written in this group, which the store does not show yet.
        let mut records = BTreeMap::new();
        let mut group = std::iter::once(first).chain(waiting.take(GROUP_MAX - 1)).fuse().peekable();
        while let Some(mut job) = group.next() {
            if let Job::Apply(batch, _) = &mut job {
                // The stores are trees, so neighbouring keys share their pages.
                batch.changes.sort_by(|a, b| (a.table, &a.key).cmp(&(b.table, &b.key)));
            }
            self.take(job, &mut all, &mut records, group.peek().is_none(), &mut done);
        }
        let written = match all.is_empty() {
            true => Ok(()),
            false => self.store.write(&all, Durability::Durable).map_err(BackendError::from),
        };
        self.versions.clear();
        if written.is_err() {
            // The store's state is now unknown, so drop the cached values.
            self.fences.clear();
            self.watermarks.clear();
            self.revision = None;
        }
        done.into_iter().for_each(|done| done(written.clone()));
    }

    fn take(
        &mut self,
        job: Job,
        all: &mut store::Batch,
        records: &mut BTreeMap<Vec<u8>, Granted>,
        is_last: bool,
        done: &mut Vec<Done>,
    ) {
        match job {
            Job::Apply(batch, answer) => match self.validate(&batch, records) {
                Ok(Applied::Now) => {
                    if !is_last {
                        let changes = batch.changes.iter();
                        records.extend(changes.map(|one| (layout::record(one.table, &one.key), one.granted)));
                    }
                    self.add(batch, all);
                    // The caller may have stopped waiting.
                    done.push(Box::new(|written| drop(answer.send(written.map(|()| Applied::Now)))));
                }
                // Applied in this group or an earlier one, so durable once this group is.
                Ok(Applied::Before) => {
                    done.push(Box::new(|written| drop(answer.send(written.map(|()| Applied::Before)))));
                }
                Err(error) => drop(answer.send(Err(error))),
            },
            Job::Conditional(writes, answer) => {
                match writes.iter().map(|write| self.holds(write)).collect() {
                    Ok::<Vec<bool>, _>(holds) => {
                        for (write, _) in writes.iter().zip(&holds).filter(|(_, holds)| **holds) {
                            self.add_conditional(write, all);
                        }
                        done.push(Box::new(|written| drop(answer.send(written.map(|()| holds)))));
                    }
                    Err(error) => drop(answer.send(Err(error))),
                }
            }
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

    /// Returns whether a write's guard has the expected version.
    fn holds(&self, write: &ConditionalWrite) -> Result<bool, BackendError> {
        let key = layout::record(write.guard.table, &write.guard.key);
        if let Some(version) = self.versions.get(&key) {
            return Ok(*version == write.expected);
        }
        let stored = self.store.get(&key)?.as_ref().map(layout::read_record).transpose()?;
        Ok(stored.map_or(0, |stored| stored.version) == write.expected)
    }

    fn add_conditional(&mut self, write: &ConditionalWrite, all: &mut store::Batch) {
        for record in write.records() {
            let key = layout::record(record.table, &record.key);
            self.versions.insert(key.clone(), if record.value.is_some() { write.version } else { 0 });
            match &record.value {
                Some(value) => all.put(key, layout::write_record(Granted::default(), write.version, value)),
                None => all.remove(key),
            };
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
        records: &BTreeMap<Vec<u8>, Granted>,
    ) -> Result<Applied, BackendError> {
        let watermark = self.watermark(&batch.node)?;
        let below = self.fence(Some(&batch.node))?.max(self.fence(None)?);
        if check_writer(batch, below, watermark)? == Applied::Before {
            return Ok(Applied::Before);
        }
        let keys: Vec<_> = batch.changes.iter().map(|one| layout::record(one.table, &one.key)).collect();
        for ((change, key), stored) in batch.changes.iter().zip(&keys).zip(self.store.get_many(&keys)?) {
            let stored = match records.get(key) {
                Some(granted) => Some(*granted),
                None => stored.as_ref().map(layout::read_record).transpose()?.map(|stored| stored.granted),
            };
            let later = |stored: &Granted| *stored > change.granted;
            if let Some(stored) = stored.filter(later) {
                let (table, granted) = (change.table, change.granted);
                return Err(BackendError::Superseded { table, granted, stored });
            }
        }
        Ok(Applied::Now)
    }

    fn add(&mut self, batch: Batch, all: &mut store::Batch) {
        all.put(layout::watermark(&batch.node), layout::write_watermark(batch.fence, batch.last));
        self.watermarks.insert(batch.node, Some((batch.fence, batch.last)));
        for change in batch.changes {
            let key = layout::record(change.table, &change.key);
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
