//! Writes a memtable to redb in key order, so that the changes of one page share one write.

use std::io;
use std::ops::Bound::Unbounded;
use std::sync::Arc;
use std::thread::JoinHandle;

use crossbeam::channel::{Receiver, bounded};

use super::memtable::Memtable;
use crate::redb::Redb;
use crate::{Durability, StoreError};

/// Records per redb commit. A single commit would need free space for a copy of every changed page, and its
/// flush would delay those of the journal. A partial checkpoint is harmless, because recovery repeats it.
const COMMIT_RECORDS_MAX: usize = 2_048;

/// A checkpoint on its own thread.
#[derive(Debug)]
pub(super) struct Checkpoint {
    thread: JoinHandle<Result<(), StoreError>>,
    /// Receives one message per commit, and has space for all of them.
    committed: Receiver<()>,
    commits_seen: usize,
    commits_total: usize,
}

impl Checkpoint {
    /// Starts [`write()`] in the background.
    pub fn start(tree: Arc<Redb>, memtable: Arc<Memtable>, number: u64) -> io::Result<Self> {
        let commits_total = commits(&memtable);
        let (sender, committed) = bounded(commits_total);
        let work = move || {
            write(&tree, &memtable, number, &|| {
                // The receiver outlives this thread.
                let _ = sender.send(());
            })
        };
        let thread = std::thread::Builder::new().name("store-checkpoint".into()).spawn(work)?;
        Ok(Self { thread, committed, commits_seen: 0, commits_total })
    }

    /// Waits until this fraction of the checkpoint is written, or until it has ended.
    pub fn wait_for(&mut self, fraction: f64) {
        while (self.commits_seen as f64) < fraction * self.commits_total as f64
            && self.committed.recv().is_ok()
        {
            self.commits_seen += 1;
        }
    }

    pub fn is_finished(&self) -> bool {
        self.thread.is_finished()
    }

    pub fn join(self) -> Result<(), StoreError> {
        // The tree's guard has turned any panic of redb into an error.
        self.thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }
}

/// Makes the memtable durable in the tree, and then records that the tree has all batches up to `number`.
pub(super) fn write(
    tree: &Redb,
    memtable: &Memtable,
    number: u64,
    on_commit: &dyn Fn(),
) -> Result<(), StoreError> {
    let mut entries = memtable.range(Unbounded, Unbounded);
    for remaining in (0..commits(memtable)).rev() {
        let number = (remaining == 0).then_some(number);
        tree.commit(&mut entries.by_ref().take(COMMIT_RECORDS_MAX), number, Durability::Durable)?;
        on_commit();
    }
    Ok(())
}

fn commits(memtable: &Memtable) -> usize {
    memtable.len().div_ceil(COMMIT_RECORDS_MAX).max(1)
}
