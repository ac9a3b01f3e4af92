//! The write-ahead log and vote of one member. Writes are durable, in order, before they are acknowledged to
//! openraft. A corrupt log fails to open.
//!
//! Callers never block: a flusher writes (`flush`), and reads that miss the cache run on a blocking thread.

mod error;
mod flush;
mod open;
mod read;
mod records;

use std::fmt::Debug;
use std::io;
use std::ops::{ControlFlow, RangeBounds};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use node::Placement;
use openraft::storage::{IOFlushed, RaftLogStorage};
use openraft::{LogState, OptionalSend, RaftLogReader};
use parking_lot::Mutex;
use prost::Message;
use store::{Batch, Store};
use tokio::sync::oneshot;

use crate::machine::SnapshotStore;
use crate::types::{Ballot, Entry, Id, Types, weight, write_id, write_vote};
use flush::{Done, Flusher, Job, Progress};
use read::Recent;

pub use error::LogError;
pub(crate) use records::begun_behind;

/// Byte limit of a read for a follower, which is the size of one message.
pub const READ_BYTES_MAX: usize = 512 * 1024;

/// A write that takes this long counts as hung. It is far above the pauses of a busy disk.
const HUNG_AFTER: Duration = Duration::from_secs(3);

/// The group and node that a log belongs to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Owner {
    pub group: String,
    pub node: String,
}

/// A cloneable handle to a write-ahead log.
#[derive(Debug, Clone)]
pub struct Log(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    store: Arc<dyn Store>,
    /// The path shown in messages.
    path: PathBuf,
    home: Placement,
    starts: u64,
    state: Mutex<State>,
    progress: Arc<Progress>,
    flusher: Flusher,
    snapshots: OnceLock<SnapshotStore>,
}

/// State cached in memory.
#[derive(Debug, Default)]
struct State {
    vote: Option<Ballot>,
    committed: Option<Id>,
    purged: Option<Id>,
    owed: Option<Id>,
    /// The last appended entry, durable or not.
    last: Option<Id>,
    recent: Recent,
}

impl State {
    fn last(&self) -> Option<Id> {
        self.last.or(self.purged)
    }
}

impl Log {
    /// Opens and verifies the whole log in `store`. Blocks. `path` is for messages. Under [`Placement::Here`],
    /// call it inside a tokio runtime, which runs the writer.
    ///
    /// # Errors
    ///
    /// [`LogError::Damaged`] if a record is corrupt or missing, [`LogError::Other`] if the log is not
    /// `owner`'s, and store errors.
    pub fn open(
        store: Arc<dyn Store>,
        path: &Path,
        owner: &Owner,
        home: Placement,
    ) -> Result<Self, LogError> {
        let (state, starts) = open::open(&*store, path, owner)?;
        let progress = Arc::new(Progress::default());
        *progress.durable_below.lock() = state.last().map_or(0, |id| id.index + 1);
        let flusher = Flusher::start(home, store.clone(), progress.clone());
        let flusher = flusher.map_err(|error| LogError::Thread(error.to_string()))?;
        let (path, state, snapshots) = (path.to_owned(), Mutex::new(state), OnceLock::new());
        Ok(Self(Arc::new(Inner { store, path, home, starts, state, progress, flusher, snapshots })))
    }

    /// Delays each purge until a stored snapshot covers it. openraft purges while it is still installing the
    /// snapshot, and a crash then would leave neither.
    pub(crate) fn purge_behind(&self, snapshots: &SnapshotStore) {
        self.0.snapshots.get_or_init(|| snapshots.clone());
    }

    /// The error that stopped the writer, if any.
    pub fn failed(&self) -> Option<LogError> {
        self.0.progress.failed.lock().clone()
    }

    /// Whether the running write hangs.
    pub(crate) fn is_hung(&self) -> bool {
        self.0.progress.writing_since.lock().is_some_and(|since| since.elapsed() >= HUNG_AFTER)
    }

    /// How often the log has been opened, including this time.
    pub(crate) fn starts(&self) -> u64 {
        self.0.starts
    }

    /// The last purged entry.
    pub(crate) fn purged(&self) -> Option<Id> {
        self.0.state.lock().purged
    }

    /// The last entry, even if it is purged or not yet durable.
    pub(crate) fn last(&self) -> Option<Id> {
        self.0.state.lock().last()
    }

    /// Whether the log has no vote and no entry: the member is new or has lost its disk.
    pub(crate) fn is_blank(&self) -> bool {
        let state = self.0.state.lock();
        state.vote.is_none_or(|vote| vote.leader_id.term == 0) && state.last().is_none()
    }

    /// The last entry that this member may have acknowledged before losing its disk.
    pub(crate) fn owed(&self) -> Option<Id> {
        self.0.state.lock().owed
    }

    /// Persists the value of [`owed`](Self::owed).
    pub(crate) async fn owe(&self, last: Id) -> Result<(), LogError> {
        let mut batch = Batch::default();
        records::put(&mut batch, records::OWED, &write_id(&last).encode_to_vec());
        self.have(|done| Job::Write(batch, done)).await?;
        self.0.state.lock().owed = Some(last);
        Ok(())
    }

    /// Queues a job and waits for its completion.
    async fn have(&self, job: impl FnOnce(Done) -> Job) -> Result<(), LogError> {
        let (sender, done) = oneshot::channel();
        self.0.flusher.give(job(Done::Waiter(sender))).await?;
        done.await.unwrap_or_else(|_| Err(LogError::Failed("the writer has stopped".to_owned())))
    }

    /// Caches entries, which makes them readable at once, and returns the batch to persist.
    fn take(&self, entries: impl Iterator<Item = Entry>) -> Result<(Batch, u64), LogError> {
        let mut batch = Batch::default();
        let mut state = self.0.state.lock();
        let mut upto = state.last().map_or(0, |id| id.index);
        for entry in entries {
            let found = entry.log_id.index;
            // A snapshot contains it already.
            if state.purged.is_some_and(|purged| purged.index >= found) {
                continue;
            }
            if let Some(wanted) = state.last().map(|last| last.index + 1).filter(|wanted| *wanted != found) {
                return Err(LogError::Gap { found, wanted });
            }
            if !records::put_entry(&mut batch, &entry) {
                return Err(LogError::TooLarge { bytes: weight(&entry) });
            }
            upto = found;
            state.last = Some(entry.log_id);
            state.recent.push(entry);
        }
        state.recent.trim(*self.0.progress.durable_below.lock());
        Ok((batch, upto))
    }
}

/// Visits the entries of an idle log from `start` on, in order, until `each` breaks.
pub(crate) fn entries(
    store: &dyn Store,
    path: &Path,
    start: u64,
    mut each: impl FnMut(Entry) -> ControlFlow<()>,
) -> Result<(), LogError> {
    read::each(store, start, u64::MAX, |entry, _| each(entry)).map_err(|error| error.at(path))
}

impl RaftLogReader<Types> for Log {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<Entry>> {
        let (start, end) = read::bounds(&range);
        Ok(self.read(start, end, usize::MAX).await?)
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        let purged = self.0.state.lock().purged.is_some_and(|purged| purged.index >= start);
        // The follower then gets a snapshot. A result with a gap at its start would be fatal to the leader.
        if purged {
            return Ok(Vec::new());
        }
        Ok(self.read(start, end, READ_BYTES_MAX).await?)
    }

    async fn read_vote(&mut self) -> io::Result<Option<Ballot>> {
        Ok(self.0.state.lock().vote)
    }
}

impl RaftLogStorage<Types> for Log {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let state = self.0.state.lock();
        Ok(LogState { last_purged_log_id: state.purged, last_log_id: state.last() })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Ballot) -> io::Result<()> {
        let mut batch = Batch::default();
        records::put(&mut batch, records::VOTE, &write_vote(vote).encode_to_vec());
        self.have(|done| Job::Write(batch, done)).await?;
        self.0.state.lock().vote = Some(*vote);
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<Id>) -> io::Result<()> {
        self.0.state.lock().committed = committed;
        *self.0.progress.committed.lock() = committed;
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<Id>> {
        Ok(self.0.state.lock().committed)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let (batch, upto) = self.take(entries.into_iter())?;
        Ok(self.0.flusher.give(Job::Write(batch, Done::Flushed { upto, callback })).await?)
    }

    async fn truncate_after(&mut self, last_kept: Option<Id>) -> io::Result<()> {
        let from = last_kept.map_or(0, |id| id.index + 1);
        self.have(|done| Job::Truncate(from, done)).await?;
        Ok(self.forget_from(from).await?)
    }

    async fn purge(&mut self, log_id: Id) -> io::Result<()> {
        if let Some(snapshots) = self.0.snapshots.get()
            && !snapshots.covers(log_id.index).await
        {
            return Err(io::Error::other("failed to install the snapshot that replaces the purged entries"));
        }
        {
            // Update the state first, so that concurrent readers see the purge.
            let mut state = self.0.state.lock();
            state.purged = state.purged.max(Some(log_id));
            state.recent.drop_upto(log_id.index);
            if state.last.is_some_and(|last| last.index <= log_id.index) {
                state.last = None;
            }
        }
        Ok(self.have(|done| Job::Purge(log_id, done)).await?)
    }
}
