//! Records how the unwritten commits depend on each other, so that those which no caller has seen can be dropped.
//!
//! A commit is *seen* once a caller that does not wait for the storage has received its result, or a result that depends
//! on it. A write counts as a read, so the seen commits of a record precede its unseen ones. A commit on records without
//! unwritten commits needs no entry: to drop it, the cache forgets their values.

use std::collections::{BTreeMap, BTreeSet};

use crate::cell::{Cell, CommitId, Written};

/// The size from which one thread's further commits in a batch count as seen.
const BYTES_MAX: usize = 8 * 1024 * 1024;
/// The accounted size of a commit and of each of its entries, without values.
const ENTRY_BYTES: usize = 64;

/// The journal of one or more batches.
#[derive(Default)]
pub(crate) struct Journal {
    /// The number of commits that were unseen when they were made.
    commits: u32,
    bytes: usize,
    seen: Vec<CommitId>,
    /// Each commit, and one that it has read from.
    dependencies: Vec<(CommitId, CommitId)>,
    undo: Vec<((u128, CommitId), Undo)>,
    /// The records that must not move before a commit is durable. `None` stands for the seen commits.
    barriers: BTreeSet<(u128, Option<CommitId>)>,
    /// The numbers of the unseen commits' history entries.
    lines: Vec<(u64, CommitId)>,
}

/// A record's unwritten state before a commit.
struct Undo {
    batch: u64,
    unseen_commit: Option<CommitId>,
    written: Written,
}

impl std::fmt::Debug for Journal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Journal").field("commits", &self.commits).finish_non_exhaustive()
    }
}

impl Journal {
    /// Counts an unseen commit and returns the count, or `None` if the journal is full.
    pub fn add_commit(&mut self) -> Option<u32> {
        if self.bytes >= BYTES_MAX {
            return None;
        }
        self.bytes += ENTRY_BYTES;
        self.commits += 1;
        Some(self.commits)
    }

    pub fn has_commits(&self) -> bool {
        self.commits > 0
    }

    pub fn add_seen(&mut self, commit: CommitId) {
        self.seen.push(commit);
    }

    /// Notes that an unseen commit reads a record with unwritten commits, and whether it replaces its value.
    pub fn add_access(&mut self, commit: CommitId, cell: &Cell, durable: u64, writes: bool) {
        let unseen_commit = cell.unseen_commit(durable);
        self.dependencies.extend(unseen_commit.map(|earlier| (commit, earlier)));
        self.bytes += ENTRY_BYTES;

        if writes {
            let undo = Undo { batch: cell.cut, unseen_commit, written: cell.written() };
            self.undo.push(((cell.record, commit), undo));
            self.bytes += cell.bytes;
        }
    }

    pub fn add_barrier(&mut self, record: u128, commit: Option<CommitId>) {
        self.barriers.insert((record, commit));
    }

    pub fn add_line(&mut self, number: u64, commit: CommitId) {
        self.lines.push((number, commit));
    }

    pub fn append(&mut self, mut other: Self) {
        self.commits += other.commits;
        self.seen.append(&mut other.seen);
        self.dependencies.append(&mut other.dependencies);
        self.undo.append(&mut other.undo);
        self.barriers.append(&mut other.barriers);
        self.lines.append(&mut other.lines);
    }

    /// Selects the commits to keep. The journal must be that of all batches after `durable`.
    pub fn select(self, durable: u64) -> Selection {
        let mut dependencies = self.dependencies;
        dependencies.sort_unstable();

        let mut kept = BTreeSet::new();
        let mut found = self.seen;
        while let Some(commit) = found.pop() {
            if commit.batch > durable && kept.insert(commit) {
                let from = dependencies.partition_point(|(reader, _)| *reader < commit);
                let own = dependencies[from..].iter().take_while(|(reader, _)| *reader == commit);
                found.extend(own.map(|(_, earlier)| *earlier));
            }
        }

        let is_kept = |commit: &CommitId| kept.contains(commit);
        let barriers = self.barriers.into_iter().filter(|(_, commit)| commit.as_ref().is_none_or(is_kept));
        let lines = self.lines.into_iter().filter(|(_, commit)| !is_kept(commit));
        Selection {
            dropped: u64::from(self.commits).saturating_sub(kept.len() as u64),
            barriers: barriers.map(|(record, _)| record).collect(),
            dropped_lines: lines.map(|(number, _)| number).collect(),
            undo: self.undo.into_iter().collect(),
            durable,
            kept,
        }
    }
}

/// The seen commits, and those that they depend on.
pub(crate) struct Selection {
    /// The number of the other commits.
    pub dropped: u64,
    /// The records that must not move before the kept commits are durable.
    pub barriers: BTreeSet<u128>,
    pub dropped_lines: BTreeSet<u64>,
    durable: u64,
    /// Without the commits that were seen from the start.
    kept: BTreeSet<CommitId>,
    undo: BTreeMap<(u128, CommitId), Undo>,
}

impl Selection {
    /// Undoes the dropped commits of a record with unwritten ones. Returns whether a kept commit has written it.
    pub fn roll_back(&mut self, cell: &mut Cell) -> bool {
        let mut last = cell.unseen_commit(self.durable);
        while let Some(dropped) = last.filter(|commit| !self.kept.contains(commit)) {
            let undo = self.undo.remove(&(cell.record, dropped));
            let Some(undo) = undo.filter(|undo| undo.batch > self.durable) else {
                cell.unload();
                return false;
            };
            cell.restore(undo.written);
            last = undo.unseen_commit;
        }
        true
    }
}
