//! The observed history of a run, which the invariants check against: the committed transactions and their
//! reads, the stored state, and each provider's local state.

mod unseen;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use base::{Fence, Mono};
use tables::backend::Batch;
use tables::{Level, Mode};

use super::calls::CallHistory;
use super::keys::{Keys, Seen as Record, read};
use super::messages::ProcessId;
use super::storage::{COINS, FOUNDER};

/// A transaction that was committed.
#[derive(Debug, Clone)]
pub struct Run {
    pub id: u64,
    pub pid: ProcessId,
    pub level: Level,
    /// The records read, and their values.
    pub reads: Vec<(usize, Record)>,
    /// Records that it wrote; `None`: removed.
    pub writes: Vec<(usize, Option<i64>)>,
    /// The response waits until the commit is durable, or without writes until all that it has read is.
    pub sync: bool,
    pub leased: bool,
    /// It computes a view, which waits for everything that it has read.
    pub is_view: bool,
}

/// A provider's local permission for a record.
#[derive(Debug, Clone, Copy)]
pub struct Permission {
    pub key: usize,
    pub held: Mode,
}

/// A provider's local permissions and lease.
#[derive(Debug, Clone, Default)]
pub struct LocalState {
    pub permissions: Vec<Permission>,
    /// The end of the lease, in true time.
    pub until: Mono,
}

/// A provider's unflushed commits.
#[derive(Debug, Default)]
struct Line {
    fence: Option<Fence>,
    /// Its session has not been lost or evicted.
    alive: bool,
    unbatched: VecDeque<u64>,
    /// The transactions of its last batch.
    sent: Vec<u64>,
    /// The last transaction of this session that wrote each record.
    writers: BTreeMap<usize, u64>,
}

/// The history of one run.
#[derive(Debug)]
pub struct Ledger {
    pub now: Mono,
    pub local_states: BTreeMap<usize, LocalState>,
    pub runs: BTreeMap<u64, Run>,
    lines: BTreeMap<ProcessId, Line>,
    /// The transactions of each batch, by writer and first commit number.
    batches: BTreeMap<(ProcessId, u64), Vec<u64>>,
    /// Each record's unflushed commits, in order.
    pending: Vec<Vec<(ProcessId, u64, Record)>>,
    /// The stored value of each record.
    pub stored: Vec<Record>,
    /// All transactions that became durable.
    pub durable: BTreeSet<u64>,
    /// The transactions that were dropped as unseen.
    pub dropped: BTreeSet<u64>,
    /// The transactions whose result a caller has received without waiting for them.
    seen: BTreeSet<u64>,
    /// The transactions of the same session that each has read from.
    sources: BTreeMap<u64, Vec<u64>>,
    /// For each record, whether readers wait until it is durable.
    is_sync: Vec<bool>,
    /// Whether each write also changes a dependent counter.
    pub has_counters: bool,
    money: Vec<usize>,
    /// The history of calls.
    pub book: CallHistory,
}

impl Ledger {
    pub fn new(keys: &Keys) -> Self {
        let record = |money: bool| money.then_some((COINS, FOUNDER));
        Self {
            now: Mono::ZERO,
            local_states: BTreeMap::new(),
            runs: BTreeMap::new(),
            lines: BTreeMap::new(),
            batches: BTreeMap::new(),
            pending: vec![Vec::new(); keys.all.len()],
            stored: keys.all.iter().map(|info| record(info.money)).collect(),
            durable: BTreeSet::from([FOUNDER]),
            dropped: BTreeSet::new(),
            seen: BTreeSet::new(),
            sources: BTreeMap::new(),
            is_sync: keys.all.iter().map(|info| info.sync).collect(),
            has_counters: false,
            money: keys.money(),
            book: CallHistory::default(),
        }
    }

    /// Returns the total number of coins.
    pub fn coins(&self) -> i64 {
        COINS * self.money.len() as i64
    }

    pub fn is_money(&self, key: usize) -> bool {
        self.money.contains(&key)
    }

    /// Returns a record's value after all commits that have not been lost.
    pub fn head(&self, key: usize) -> Record {
        self.pending[key].last().map_or(self.stored[key], |(_, _, record)| *record)
    }

    /// Returns the provider's last unflushed transaction on a record.
    pub fn unwritten(&self, key: usize, pid: ProcessId) -> Option<u64> {
        self.pending[key].iter().rev().find(|(by, ..)| *by == pid).map(|(_, id, _)| *id)
    }

    pub fn any_unwritten(&self) -> bool {
        self.pending.iter().any(|pending| !pending.is_empty())
    }

    /// Returns whether the provider has a valid session.
    pub fn is_alive(&self, pid: ProcessId) -> bool {
        self.lines.get(&pid).is_some_and(|line| line.alive)
    }

    /// Returns the fencing token of the provider's session.
    pub fn fence(&self, pid: ProcessId) -> Option<Fence> {
        self.lines.get(&pid)?.fence
    }

    /// Records that a session has started or continues under this fencing token.
    pub fn opened(&mut self, pid: ProcessId, fence: Fence) {
        let line = self.lines.entry(pid).or_default();
        (line.fence, line.alive) = (Some(fence), true);
    }

    /// Discards the provider's unbatched commits. Batches in flight may still be applied.
    pub fn lost(&mut self, pid: ProcessId) {
        if let Some(line) = self.lines.get_mut(&pid) {
            (line.alive, line.fence) = (false, None);
            line.unbatched.clear();
            line.sent.clear();
            line.writers.clear();
        }
        self.forget(pid);
    }

    fn forget(&mut self, pid: ProcessId) {
        for pending in &mut self.pending {
            pending.retain(|(by, ..)| *by != pid);
        }
    }

    /// Evicts the sessions with matching fencing tokens. Their providers may not have noticed yet.
    pub fn evicted(&mut self, which: impl Fn(Fence) -> bool) {
        let dead = self.lines.iter_mut().filter(|(_, line)| line.fence.is_some_and(&which));
        let dead: Vec<ProcessId> = dead
            .map(|(pid, line)| {
                line.alive = false;
                *pid
            })
            .collect();
        for pid in dead {
            self.forget(pid);
        }
    }

    pub fn committed(&mut self, run: Run) {
        self.note_sources(&run);
        if !run.writes.is_empty() {
            let line = self.lines.entry(run.pid).or_default();
            line.unbatched.push_back(run.id);
            for (key, coins) in run.writes.iter().filter(|_| line.alive) {
                self.pending[*key].push((run.pid, run.id, coins.map(|coins| (coins, run.id))));
            }
        }
        self.runs.insert(run.id, run);
    }

    /// Records that a batch of `commits` commits was sent.
    pub fn taken(&mut self, pid: ProcessId, first: u64, commits: u64) {
        let line = self.lines.entry(pid).or_default();
        let count = (commits as usize).min(line.unbatched.len());
        line.sent = line.unbatched.drain(..count).collect();
        self.batches.insert((pid, first), line.sent.clone());
    }

    /// The transactions of a batch, in order.
    pub fn batch(&self, pid: ProcessId, first: u64) -> Vec<&Run> {
        let ids = self.batches.get(&(pid, first)).map_or(&[][..], Vec::as_slice);
        ids.iter().filter_map(|id| self.runs.get(id)).collect()
    }

    /// Decodes a batch's changes, for comparison with its transactions.
    pub fn contents(keys: &Keys, batch: &Batch) -> BTreeMap<usize, Record> {
        let change = |change: &tables::backend::Change| {
            let key = keys.of_bytes(change.table, &change.key)?;
            Some((key, change.value.as_ref().and_then(|value| read(&keys.all[key], value))))
        };
        batch.changes.iter().filter_map(change).collect()
    }

    /// Records that the storage has applied a batch.
    pub fn applied(&mut self, pid: ProcessId, first: u64) {
        let ids = self.batches.get(&(pid, first)).cloned().unwrap_or_default();
        for id in ids {
            let Some(run) = self.runs.get(&id) else { continue };
            for (key, coins) in &run.writes {
                self.stored[*key] = coins.map(|coins| (coins, id));
            }
            self.durable.insert(id);
        }
        let durable = &self.durable;
        for pending in &mut self.pending {
            pending.retain(|(_, id, _)| !durable.contains(id));
        }
    }
}
