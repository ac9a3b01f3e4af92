//! The log of one member, and its vote: what openraft is told to be written is on the disk, in the order in which it was
//! given, before openraft hears of it. A log that is not exactly what was written does not open.
//!
//! It never blocks who asks: a flusher writes (`flush`), and reads that memory can't answer go to a thread for blocking work.

mod error;
mod flush;
mod open;
mod read;
mod records;

use std::fmt::Debug;
use std::ops::{ControlFlow, RangeBounds};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use node::Home;
use openraft::storage::{LogFlushed, RaftLogStorage};
use openraft::{EntryPayload, ErrorSubject, ErrorVerb, LogState, OptionalSend, RaftLogReader, StorageError};
use parking_lot::Mutex;
use prost::Message;
use store::{Batch, Store};
use tokio::sync::{oneshot, watch};

use crate::machine::Shelf;
use crate::types::{Ballot, Entry, Id, Types, weight, write_id, write_vote};
use flush::{Done, Flusher, Job, Progress};
use read::Recent;

pub use error::LogError;
pub(crate) use records::begun_behind;

/// Bytes of entries after which a read for a follower ends: what one message carries.
pub const READ_BYTES_MAX: usize = 512 * 1024;
/// A larger entry is no [`Unwritten`]: sent ahead it would cross the network twice, and many commands share its wait.
const UNWRITTEN_BYTES_MAX: usize = 4 << 10;

/// Whose log it is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Owner {
    pub group: String,
    pub node: String,
}

/// Commands that the log's member has taken as the leader under `vote`, and has begun to write.
#[derive(Debug)]
pub(crate) struct Unwritten {
    pub vote: Ballot,
    pub previous: Id,
    pub entry: Entry,
}

/// See the module. A clone is the same log.
#[derive(Debug, Clone)]
pub struct Log(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    store: Arc<dyn Store>,
    /// What messages call it.
    path: PathBuf,
    home: Home,
    starts: u64,
    state: Mutex<State>,
    progress: Arc<Progress>,
    flusher: Flusher,
    shelf: OnceLock<Shelf>,
    /// The number of its member, and who hears of that one's own entries.
    herald: OnceLock<(u64, watch::Sender<Option<Unwritten>>)>,
}

/// What is known without reading.
#[derive(Debug, Default)]
struct State {
    vote: Option<Ballot>,
    committed: Option<Id>,
    purged: Option<Id>,
    owed: Option<Id>,
    /// The last entry that was given, also when it is not durable yet.
    last: Option<Id>,
    recent: Recent,
}

impl State {
    fn last(&self) -> Option<Id> {
        self.last.or(self.purged)
    }
}

impl Log {
    /// Opens the log that `store` holds, all of which it reads and checks: this blocks. `path` is for messages. Under
    /// [`Home::Here`] it is called within a tokio runtime, whose task writes.
    ///
    /// Errors: [`LogError::Damaged`] when a record is not what was written or one is missing, [`LogError::Other`] when it is
    /// not `owner`'s, and what the store says.
    pub fn open(store: Arc<dyn Store>, path: &Path, owner: &Owner, home: Home) -> Result<Self, LogError> {
        let (state, starts) = open::open(&*store, path, owner)?;
        let progress = Arc::new(Progress::default());
        *progress.durable_below.lock() = state.last().map_or(0, |id| id.index + 1);
        let flusher = Flusher::start(home, store.clone(), progress.clone());
        let flusher = flusher.map_err(|error| LogError::Thread(error.to_string()))?;
        let (path, state, shelf) = (path.to_owned(), Mutex::new(state), OnceLock::new());
        let herald = OnceLock::new();
        Ok(Self(Arc::new(Inner { store, path, home, starts, state, progress, flusher, shelf, herald })))
    }

    /// From now on no entry is given up before a snapshot on this shelf contains it. openraft asks for that while it is still
    /// installing the snapshot, and a crash then would leave neither.
    pub(crate) fn purge_behind(&self, shelf: &Shelf) {
        self.0.shelf.get_or_init(|| shelf.clone());
    }

    /// Tells from now on what `member`, whose log this is, has last begun to write as the leader.
    pub(crate) fn unwritten(&self, member: u64) -> watch::Receiver<Option<Unwritten>> {
        self.0.herald.get_or_init(|| (member, watch::Sender::new(None))).1.subscribe()
    }

    /// Why nothing is written any more; `None`: it works.
    pub fn failed(&self) -> Option<LogError> {
        self.0.progress.failed.lock().clone()
    }

    /// How often it was opened, with this time: this start's number, larger each time.
    pub fn starts(&self) -> u64 {
        self.0.starts
    }

    /// The last entry that was given up, if one was.
    pub(crate) fn purged(&self) -> Option<Id> {
        self.0.state.lock().purged
    }

    /// The last entry, also when it is not durable yet or was given up.
    pub(crate) fn last(&self) -> Option<Id> {
        self.0.state.lock().last()
    }

    /// It has neither a vote in any election nor an entry: its member is new, or has lost its disk.
    pub(crate) fn is_blank(&self) -> bool {
        let state = self.0.state.lock();
        state.vote.is_none_or(|vote| vote.leader_id.term == 0) && state.last().is_none()
    }

    /// The last entry that its member may have had on a disk that it lost.
    pub(crate) fn owed(&self) -> Option<Id> {
        self.0.state.lock().owed
    }

    /// Writes down what [`owed`](Self::owed) answers from now on.
    pub(crate) async fn owe(&self, last: Id) -> Result<(), LogError> {
        let mut batch = Batch::default();
        records::put(&mut batch, records::OWED, &write_id(&last).encode_to_vec());
        self.have(|done| Job::Write(batch, done)).await?;
        self.0.state.lock().owed = Some(last);
        Ok(())
    }

    /// What it takes of the disk, in bytes. Errors: the store's.
    pub fn size_bytes(&self) -> Result<u64, LogError> {
        Ok(self.0.store.size_bytes()?)
    }

    /// Has it done, and waits for that.
    async fn have(&self, job: impl FnOnce(Done) -> Job) -> Result<(), LogError> {
        let (sender, done) = oneshot::channel();
        self.0.flusher.give(job(Done::Waiter(sender))).await?;
        done.await.unwrap_or_else(|_| Err(LogError::Failed("its writer has ended".to_owned())))
    }

    /// Takes entries into memory, from where they can be read at once, and writes down what is to be stored.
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
            self.announce(&state, &entry);
            upto = found;
            state.last = Some(entry.log_id);
            state.recent.push(entry);
        }
        state.recent.trim(*self.0.progress.durable_below.lock());
        Ok((batch, upto))
    }

    /// Tells of the entry that comes next, if it is an [`Unwritten`].
    fn announce(&self, state: &State, entry: &Entry) {
        if let (Some((member, herald)), Some(vote), Some(previous)) =
            (self.0.herald.get(), state.vote, state.last())
            && vote == Ballot::new_committed(entry.log_id.leader_id.term, *member)
            && matches!(entry.payload, EntryPayload::Normal(_))
            && weight(entry) <= UNWRITTEN_BYTES_MAX
        {
            herald.send_replace(Some(Unwritten { vote, previous, entry: entry.clone() }));
        }
    }
}

/// Hands the entries from `start` on to `each`, in order, until it breaks, of a log that nobody writes to.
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
    ) -> Result<Vec<Entry>, StorageError<u64>> {
        let (start, end) = read::bounds(&range);
        self.read(start, end, usize::MAX).await.map_err(|e| e.of(ErrorSubject::Logs, ErrorVerb::Read))
    }

    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<Entry>, StorageError<u64>> {
        let purged = self.0.state.lock().purged.is_some_and(|purged| purged.index >= start);
        // The follower gets a snapshot then; an answer with a hole in front would be an error that ends the leader.
        if purged {
            return Ok(Vec::new());
        }
        let read = self.read(start, end, READ_BYTES_MAX).await;
        read.map_err(|e| e.of(ErrorSubject::Logs, ErrorVerb::Read))
    }
}

impl RaftLogStorage<Types> for Log {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<Types>, StorageError<u64>> {
        let state = self.0.state.lock();
        Ok(LogState { last_purged_log_id: state.purged, last_log_id: state.last() })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Ballot) -> Result<(), StorageError<u64>> {
        let mut batch = Batch::default();
        records::put(&mut batch, records::VOTE, &write_vote(vote).encode_to_vec());
        let saved = self.have(|done| Job::Write(batch, done)).await;
        saved.map_err(|error| error.of(ErrorSubject::Vote, ErrorVerb::Write))?;
        self.0.state.lock().vote = Some(*vote);
        Ok(())
    }

    async fn read_vote(&mut self) -> Result<Option<Ballot>, StorageError<u64>> {
        Ok(self.0.state.lock().vote)
    }

    async fn save_committed(&mut self, committed: Option<Id>) -> Result<(), StorageError<u64>> {
        self.0.state.lock().committed = committed;
        *self.0.progress.committed.lock() = committed;
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<Id>, StorageError<u64>> {
        Ok(self.0.state.lock().committed)
    }

    async fn append<I>(&mut self, entries: I, callback: LogFlushed<Types>) -> Result<(), StorageError<u64>>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let failed = |error: LogError| error.of(ErrorSubject::Logs, ErrorVerb::Write);
        let (batch, upto) = self.take(entries.into_iter()).map_err(failed)?;
        self.0.flusher.give(Job::Write(batch, Done::Flushed { upto, callback })).await.map_err(failed)
    }

    async fn truncate(&mut self, log_id: Id) -> Result<(), StorageError<u64>> {
        let truncated = self.have(|done| Job::Truncate(log_id.index, done)).await;
        truncated.map_err(|error| error.of(ErrorSubject::Log(log_id), ErrorVerb::Delete))?;
        self.forget_from(log_id.index).await.map_err(|error| error.of(ErrorSubject::Logs, ErrorVerb::Read))
    }

    async fn purge(&mut self, log_id: Id) -> Result<(), StorageError<u64>> {
        if let Some(shelf) = self.0.shelf.get()
            && !shelf.covers(log_id.index).await
        {
            let error = LogError::Failed("the snapshot that was to replace it can't be taken".to_owned());
            return Err(error.of(ErrorSubject::Log(log_id), ErrorVerb::Delete));
        }
        {
            // Before it is gone: whoever reads meanwhile is told so.
            let mut state = self.0.state.lock();
            state.purged = state.purged.max(Some(log_id));
            state.recent.drop_upto(log_id.index);
            if state.last.is_some_and(|last| last.index <= log_id.index) {
                state.last = None;
            }
        }
        let purged = self.have(|done| Job::Purge(log_id, done)).await;
        purged.map_err(|error| error.of(ErrorSubject::Log(log_id), ErrorVerb::Delete))
    }
}
