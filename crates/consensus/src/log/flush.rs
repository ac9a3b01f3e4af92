//! The log writer. It makes all queued jobs durable with one write (group commit) and acknowledges them in
//! order. After an error it writes nothing more, since later entries would follow a gap.

use std::io;
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use node::Placement;
use openraft::storage::IOFlushed;
use parking_lot::Mutex;
use store::{Batch, Durability, Store, StoreError};
use tokio::sync::{mpsc, oneshot};

use super::LogError;
use super::records::{COMMITTED, ENTRIES, PURGED, key, put};
use crate::types::{Id, Types, write_id};

/// Queue capacity; further senders wait.
const WAITING_MAX: usize = 256;
/// Maximum jobs and bytes per write.
const GROUP_MAX: usize = 256;
const GROUP_BYTES_MAX: usize = 4 << 20;
/// Maximum records removed per write.
const REMOVED_MAX: usize = 4_096;
/// Duration of a write in simulation, so that a crash can interrupt it.
const SIMULATED: Duration = Duration::from_millis(1);

pub(super) enum Job {
    Write(Batch, Done),
    /// From this index on.
    Truncate(u64, Done),
    /// Up to this entry.
    Purge(Id, Done),
}

pub(super) enum Done {
    Flushed { upto: u64, callback: IOFlushed<Types> },
    Waiter(oneshot::Sender<Result<(), LogError>>),
}

/// State shared between the flusher and the log.
#[derive(Debug, Default)]
pub(super) struct Progress {
    /// The commit index, if not yet persisted. It goes out with the first write that leaves its entry durable; if
    /// lost, the leader sends it again.
    pub committed: Mutex<Option<Id>>,
    /// Entries before this one are durable.
    pub durable_below: Mutex<u64>,
    /// When the running write began.
    pub writing_since: Mutex<Option<Instant>>,
    /// The error that stopped the writer.
    pub failed: Mutex<Option<LogError>>,
}

/// The handle to the writer. Dropping it waits for queued jobs.
#[derive(Debug)]
pub(super) struct Flusher {
    jobs: Option<mpsc::Sender<Job>>,
    thread: Option<JoinHandle<()>>,
}

impl Flusher {
    pub fn start(home: Placement, store: Arc<dyn Store>, progress: Arc<Progress>) -> io::Result<Self> {
        let (jobs, mut receiver) = mpsc::channel(WAITING_MAX);
        let mut work = Work { store, progress };
        let thread = match home {
            Placement::Here => {
                tokio::spawn(async move {
                    while let Some(first) = receiver.recv().await {
                        tokio::time::sleep(SIMULATED).await;
                        work.write(first, &mut receiver);
                    }
                });
                None
            }
            Placement::Threads => {
                let run = move || {
                    let _watched = node::watchdog::watch_panic("thread raft-log");
                    while let Some(first) = receiver.blocking_recv() {
                        work.write(first, &mut receiver);
                    }
                };
                Some(std::thread::Builder::new().name("raft-log".into()).spawn(run)?)
            }
        };
        Ok(Self { jobs: Some(jobs), thread })
    }

    /// Queues a job, waiting if the queue is full.
    pub async fn give(&self, job: Job) -> Result<(), LogError> {
        let over = || LogError::Failed("the writer has stopped".to_owned());
        self.jobs.as_ref().ok_or_else(over)?.send(job).await.map_err(|_| over())
    }
}

impl Drop for Flusher {
    fn drop(&mut self) {
        self.jobs = None;
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
        {
            tracing::error!("Raft log writer panicked");
        }
    }
}

struct Work {
    store: Arc<dyn Store>,
    progress: Arc<Progress>,
}

impl Work {
    /// Runs `first` and the jobs queued behind it.
    fn write(&mut self, first: Job, waiting: &mut mpsc::Receiver<Job>) {
        let (mut batch, mut done) = (Batch::default(), Vec::new());
        let mut next = Some(first);
        while let Some(job) = next {
            match job {
                Job::Write(changes, waiter) => {
                    batch.append(changes);
                    done.push(waiter);
                }
                // Removal looks keys up in the store, so flush earlier writes first.
                Job::Truncate(from, waiter) => {
                    self.flush(std::mem::take(&mut batch), std::mem::take(&mut done));
                    let removed = self.attempt(|store| truncate(store, from));
                    self.notify(removed, vec![waiter]);
                }
                Job::Purge(upto, waiter) => {
                    self.flush(std::mem::take(&mut batch), std::mem::take(&mut done));
                    let removed = self.purge(upto);
                    self.notify(removed, vec![waiter]);
                }
            }
            let full = done.len() >= GROUP_MAX || batch.bytes() >= GROUP_BYTES_MAX;
            next = if full { None } else { waiting.try_recv().ok() };
        }
        self.flush(batch, done);
    }

    fn flush(&mut self, mut batch: Batch, done: Vec<Done>) {
        let committed = self.take_committed(&done);
        if let Some(committed) = &committed {
            put(&mut batch, COMMITTED, &prost::Message::encode_to_vec(&write_id(committed)));
        }
        if batch.is_empty() && done.is_empty() {
            return;
        }
        let began = Instant::now();
        let written = self.attempt(|store| store.write(&batch, Durability::Durable));
        let took = began.elapsed();
        self.notify(written, done);
        metrics::histogram!("linkstead_raft_write_seconds").record(took.as_secs_f64());
    }

    /// Takes the commit index, unless its entry is still queued behind the write of `done`. The other members can
    /// commit an entry before it is durable here, and a log that ends before its commit index counts as damaged.
    fn take_committed(&self, done: &[Done]) -> Option<Id> {
        let appended_below = done.iter().rev().find_map(|done| match done {
            Done::Flushed { upto, .. } => Some(upto + 1),
            Done::Waiter(_) => None,
        });
        let durable_below = appended_below.unwrap_or_else(|| *self.progress.durable_below.lock());
        self.progress.committed.lock().take_if(|committed| committed.index < durable_below)
    }

    /// Persists the purge point, then removes the entries. The next start finishes an interrupted purge.
    fn purge(&mut self, upto: Id) -> Result<(), LogError> {
        let mut batch = Batch::default();
        put(&mut batch, PURGED, &prost::Message::encode_to_vec(&write_id(&upto)));
        self.attempt(|store| store.write(&batch, Durability::Durable))?;

        while self.attempt(|store| remove_some(store, upto.index))? {}
        Ok(())
    }

    /// Runs `work` unless an earlier write has failed. It makes one write, because a long one counts as hung.
    fn attempt<T>(&mut self, work: impl FnOnce(&dyn Store) -> Result<T, StoreError>) -> Result<T, LogError> {
        if let Some(failed) = &*self.progress.failed.lock() {
            return Err(LogError::Failed(failed.to_string()));
        }

        *self.progress.writing_since.lock() = Some(Instant::now());
        let worked = work(&*self.store);
        *self.progress.writing_since.lock() = None;

        let error = match worked {
            Ok(value) => return Ok(value),
            Err(error) => LogError::from(error),
        };
        tracing::error!(%error, "failed to write the Raft log; no further writes are attempted");
        *self.progress.failed.lock() = Some(error.clone());
        Err(error)
    }

    fn notify(&self, written: Result<(), LogError>, done: Vec<Done>) {
        for done in done {
            match done {
                Done::Flushed { upto, callback } => {
                    if written.is_ok() {
                        *self.progress.durable_below.lock() = upto + 1;
                    }
                    callback.io_completed(written.clone().map_err(io::Error::from));
                }
                // The waiter may be gone.
                Done::Waiter(waiter) => drop(waiter.send(written.clone())),
            }
        }
    }
}

/// The keys of entries between the bounds, up to a number of them.
fn keys(store: &dyn Store, from: &[u8], to: Bound<&[u8]>, max: usize) -> Result<Vec<Vec<u8>>, StoreError> {
    let mut keys = Vec::new();
    store.range(Bound::Included(from), to, &mut |key, _| {
        if !key.starts_with(ENTRIES) || keys.len() == max {
            return ControlFlow::Break(());
        }
        keys.push(key.to_vec());
        ControlFlow::Continue(())
    })?;
    Ok(keys)
}

/// Removes the entries from `from` on atomically, since a partial removal would leave a gap.
fn truncate(store: &dyn Store, from: u64) -> Result<(), StoreError> {
    let mut batch = Batch::default();
    for key in keys(store, &key(from, 0), Bound::Unbounded, usize::MAX)? {
        batch.remove(key);
    }
    store.write(&batch, Durability::Durable)
}

/// Removes some records of the entries up to `upto`, and returns whether there were any.
pub(super) fn remove_some(store: &dyn Store, upto: u64) -> Result<bool, StoreError> {
    let end = key(upto.saturating_add(1), 0);
    let keys = keys(store, ENTRIES, Bound::Excluded(&end), REMOVED_MAX)?;
    if keys.is_empty() {
        return Ok(false);
    }

    let mut batch = Batch::default();
    for key in keys {
        batch.remove(key);
    }
    store.write(&batch, Durability::Buffered)?;
    Ok(true)
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use openraft::impls::leader_id_adv::LeaderId;
    use store::{Each, Memory};

    use super::*;

    /// Counts the writes that have no start time of their own.
    #[derive(Debug, Default)]
    struct Watched {
        memory: Memory,
        progress: Arc<Progress>,
        untimed: Mutex<u32>,
    }

    impl Store for Watched {
        fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
            self.memory.get(key)
        }

        fn range(&self, from: Bound<&[u8]>, to: Bound<&[u8]>, each: &mut Each<'_>) -> Result<(), StoreError> {
            self.memory.range(from, to, each)
        }

        fn write(&self, batch: &Batch, durability: Durability) -> Result<(), StoreError> {
            if self.progress.writing_since.lock().take().is_none() {
                *self.untimed.lock() += 1;
            }
            self.memory.write(batch, durability)
        }

        fn size_bytes(&self) -> Result<u64, StoreError> {
            self.memory.size_bytes()
        }
    }

    /// A long purge on a healthy disk must not count as a hung write.
    #[test]
    fn each_write_of_a_purge_is_timed_alone() {
        let store = Arc::new(Watched::default());
        let last = 2 * REMOVED_MAX as u64;
        let mut entries = Batch::default();
        for index in 0..=last {
            entries.put(key(index, 0), vec![1]);
        }
        store.memory.write(&entries, Durability::Durable).unwrap();

        let mut work = Work { store: store.clone(), progress: store.progress.clone() };
        let (done, mut result) = oneshot::channel();
        let upto = Id::new(LeaderId { term: 1, node_id: 1 }, last);
        work.write(Job::Purge(upto, Done::Waiter(done)), &mut mpsc::channel(1).1);

        result.try_recv().unwrap().unwrap();
        assert!(keys(&*store, ENTRIES, Bound::Unbounded, 1).unwrap().is_empty());
        assert_eq!(*store.untimed.lock(), 0);
    }
}
