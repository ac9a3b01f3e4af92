//! The read and write set of an attempt.

use hashbrown::HashMap;

use super::Tx;
use crate::cell::{CellRef, Held, Kept, LockCell, address};

/// Up to this many records, a linear search is faster than the index.
const SMALL: usize = 12;

/// How a record takes part in a commit.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Ordinary,
    /// Its parent's entry validates it, and its `stamp` identifies the parent's grant.
    Dependent,
    /// Even if it is only read, its grant stays until the commit is durable.
    Barrier,
}

/// One record of an attempt.
pub(super) struct Entry {
    pub cell: CellRef,
    /// The cell's stamp when it was read.
    pub stamp: u64,
    /// The value as the attempt sees it.
    pub value: Held,
    pub role: Role,
    /// Whether `value` is only a placeholder unless it is written, because the record was not loaded.
    pub is_blind: bool,
    pub written: bool,
    /// Whether a write may have changed its encoding. A parent is also written for the sake of its dependent records.
    pub changed: bool,
    /// Whether it replaces the old record entirely, dropping unknown fields.
    pub fresh: bool,
    /// The encoding with unknown fields, computed at commit.
    pub kept: Kept,
    /// The value's size, computed at commit.
    pub bytes: usize,
    /// The one-based index of its latest undo entry, or 0.
    undo: usize,
}

/// An undo log entry.
struct Undo {
    at: usize,
    value: Held,
    written: bool,
    changed: bool,
    fresh: bool,
    undo: usize,
}

/// The records that an attempt has accessed, with an undo log for savepoints.
#[derive(Default)]
pub(super) struct Set {
    pub entries: Vec<Entry>,
    /// Entry index by cell address, used above `SMALL` entries.
    index: HashMap<usize, usize, foldhash::fast::FixedState>,
    undo: Vec<Undo>,
    /// Number of undo entries that belong to outer savepoints.
    outer: usize,
    /// Number of open savepoints.
    depth: usize,
    /// Scratch buffer for the lock order.
    pub order: Vec<usize>,
}

impl Set {
    pub fn clear(&mut self) {
        self.entries.clear();
        self.index.clear();
        self.undo.clear();
        self.order.clear();
        (self.outer, self.depth) = (0, 0);
    }

    pub fn len(&self) -> usize {
        self.entries.len()
    }

    pub fn find(&self, cell: &CellRef) -> Option<usize> {
        let wanted = address(cell);
        if self.entries.len() <= SMALL {
            return self.entries.iter().position(|entry| address(&entry.cell) == wanted);
        }
        self.index.get(&wanted).copied()
    }

    pub fn enter(&mut self, cell: CellRef, stamp: u64, value: Held) -> usize {
        let at = self.entries.len();
        if at == SMALL {
            let all = self.entries.iter().enumerate();
            // The index is empty but keeps its capacity from earlier attempts.
            self.index.extend(all.map(|(at, entry)| (address(&entry.cell), at)));
        }
        if at >= SMALL {
            self.index.insert(address(&cell), at);
        }
        self.entries.push(Entry {
            cell,
            stamp,
            value,
            role: Role::Ordinary,
            is_blind: false,
            written: false,
            changed: false,
            fresh: false,
            kept: None,
            bytes: 0,
            undo: 0,
        });
        at
    }

    pub fn value(&self, at: usize) -> &Held {
        &self.entries[at].value
    }

    pub fn value_mut(&mut self, at: usize) -> &mut Held {
        &mut self.entries[at].value
    }

    /// Returns `None` if the indexes are equal.
    pub fn pair_mut(&mut self, indexes: [usize; 2]) -> Option<[&mut Held; 2]> {
        let [first, second] = self.entries.get_disjoint_mut(indexes).ok()?;
        Some([&mut first.value, &mut second.value])
    }

    pub fn is_written(&self) -> bool {
        self.entries.iter().any(|entry| entry.written)
    }

    /// Marks a record as written, saving its old value on the first write since the last savepoint.
    pub fn begin_write(&mut self, at: usize, changes: bool) {
        let entry = &mut self.entries[at];
        if self.depth > 0 && entry.undo <= self.outer {
            let Entry { written, changed, fresh, undo, .. } = *entry;
            self.undo.push(Undo { at, value: entry.value.clone(), written, changed, fresh, undo });
            entry.undo = self.undo.len();
        }
        entry.written = true;
        entry.changed |= changes;
    }

    /// Discards the record's unknown fields.
    pub fn renew(&mut self, at: usize) {
        self.entries[at].fresh = true;
    }

    /// Opens a savepoint. Pass the result to [`back`](Self::back) or [`keep`](Self::keep).
    pub fn mark(&mut self) -> (usize, usize) {
        let mark = (self.undo.len(), self.outer);
        self.outer = self.undo.len();
        self.depth += 1;
        mark
    }

    /// Rolls back to the mark.
    pub fn back(&mut self, (len, outer): (usize, usize)) {
        while self.undo.len() > len {
            let Some(undo) = self.undo.pop() else { break };
            let entry = &mut self.entries[undo.at];
            (entry.value, entry.written) = (undo.value, undo.written);
            (entry.fresh, entry.undo) = (undo.fresh, undo.undo);
            entry.changed = undo.changed;
        }
        self.keep((len, outer));
    }

    /// Merges the changes since the mark into the enclosing scope.
    pub fn keep(&mut self, (_, outer): (usize, usize)) {
        self.outer = outer;
        self.depth = self.depth.saturating_sub(1);
    }
}

impl Tx {
    /// Returns the table and the key of each record that the attempt has written, or with `has_reads` has used at all.
    #[doc(hidden)]
    pub fn records_used(&self, has_reads: bool) -> Vec<(&'static str, Vec<u8>)> {
        let entries = self.set.entries.iter().filter(|entry| has_reads || entry.written);
        let cells = entries.map(|entry| entry.cell.locked());
        cells.map(|cell| (cell.shelf.meta().name, cell.key.to_vec())).collect()
    }

    /// In a simulation, the commit makes `writer` the last writer of the records that were written so far.
    #[doc(hidden)]
    pub fn name_writer(&mut self, writer: &str) {
        let records = net::machine::simulator().map(|_| self.records_used(false)).unwrap_or_default();
        if records.is_empty() {
            return;
        }

        let writer = writer.to_owned();
        self.on_commit(move || {
            let Some(simulator) = net::machine::simulator() else { return };
            records.into_iter().for_each(|(table, key)| simulator.record_write(table, key, &writer));
        });
    }
}
