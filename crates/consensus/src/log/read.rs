//! Log reads: recent entries come from memory, older ones from the store on a blocking thread.

use std::collections::VecDeque;
use std::ops::{Bound, ControlFlow, RangeBounds};
use std::path::Path;

use node::Placement;
use store::{Store, StoreError};

use super::records::{self, Assembler, Damage};
use super::{Log, LogError};
use crate::types::{Entry, weight};

/// Cache size for durable entries. Entries that are not yet durable are always cached.
const RECENT_BYTES_MAX: usize = 8 << 20;

/// The newest entries, without a gap.
#[derive(Debug, Default)]
pub(super) struct Recent {
    entries: VecDeque<Entry>,
    bytes: usize,
}

impl Recent {
    pub fn push(&mut self, entry: Entry) {
        self.bytes += weight(&entry);
        self.entries.push_back(entry);
    }

    fn first(&self) -> Option<u64> {
        self.entries.front().map(|entry| entry.log_id.index)
    }

    /// Evicts the oldest durable entries while the cache is too large.
    pub fn trim(&mut self, durable_below: u64) {
        while self.bytes > RECENT_BYTES_MAX && self.first().is_some_and(|first| first < durable_below) {
            self.pop_front();
        }
    }

    pub fn drop_upto(&mut self, index: u64) {
        while self.first().is_some_and(|first| first <= index) {
            self.pop_front();
        }
    }

    fn pop_front(&mut self) {
        if let Some(entry) = self.entries.pop_front() {
            self.bytes -= weight(&entry);
        }
    }

    pub fn drop_from(&mut self, index: u64) {
        while self.entries.back().is_some_and(|entry| entry.log_id.index >= index) {
            if let Some(entry) = self.entries.pop_back() {
                self.bytes -= weight(&entry);
            }
        }
    }

    fn last(&self) -> Option<&Entry> {
        self.entries.back()
    }

    /// The entries in `start..end`, up to `bytes_max` but at least one.
    fn read(&self, start: u64, end: u64, bytes_max: usize) -> Vec<Entry> {
        let Some(first) = self.first() else { return Vec::new() };
        let skip = usize::try_from(start.saturating_sub(first)).unwrap_or(usize::MAX);
        let mut bytes = 0;
        let within = |entry: &&Entry| {
            let more = entry.log_id.index < end && bytes < bytes_max;
            bytes += weight(entry);
            more
        };
        self.entries.iter().skip(skip).take_while(within).cloned().collect()
    }
}

/// Converts `range` to a half-open interval.
pub(super) fn bounds(range: &impl RangeBounds<u64>) -> (u64, u64) {
    let start = match range.start_bound() {
        Bound::Included(start) => *start,
        Bound::Excluded(start) => start.saturating_add(1),
        Bound::Unbounded => 0,
    };
    let end = match range.end_bound() {
        Bound::Included(end) => end.saturating_add(1),
        Bound::Excluded(end) => *end,
        Bound::Unbounded => u64::MAX,
    };
    (start, end)
}

impl Log {
    /// The existing entries in `start..end`, up to `bytes_max` but at least one.
    pub(super) async fn read(&self, start: u64, end: u64, bytes_max: usize) -> Result<Vec<Entry>, LogError> {
        let (stored_end, start) = {
            let state = self.0.state.lock();
            let start = start.max(state.purged.map_or(0, |purged| purged.index + 1));
            (state.recent.first().unwrap_or(u64::MAX).min(end), start)
        };
        if start >= end {
            return Ok(Vec::new());
        }
        let mut entries = Vec::new();
        if start < stored_end {
            entries = match self.stored(start, stored_end, bytes_max).await {
                // A concurrent purge removed chunks.
                Err(_) if self.purged().is_some_and(|purged| purged.index >= start) => return Ok(Vec::new()),
                read => read?,
            };
        }
        let bytes: usize = entries.iter().map(weight).sum();
        let next = entries.last().map_or(start, |entry| entry.log_id.index + 1);
        if bytes < bytes_max {
            entries.extend(self.0.state.lock().recent.read(next.max(stored_end), end, bytes_max - bytes));
        }
        self.contiguous(start, entries)
    }

    /// Returns nothing if `start` was purged meanwhile, and an error for any other gap.
    fn contiguous(&self, start: u64, entries: Vec<Entry>) -> Result<Vec<Entry>, LogError> {
        let purged = self.0.state.lock().purged.is_some_and(|purged| purged.index >= start);
        if purged {
            return Ok(Vec::new());
        }
        // The first index was already verified when the log was opened.
        let first = entries.first().map_or(start, |entry| entry.log_id.index);
        let hole = (first..).zip(&entries).find(|(wanted, entry)| entry.log_id.index != *wanted);
        if let Some((wanted, _)) = hole {
            let key = records::key(wanted, 0);
            return Err(damaged(&self.0.path, Damage::new(&key, format!("entry {wanted} is missing"))));
        }
        Ok(entries)
    }

    async fn stored(&self, start: u64, end: u64, bytes_max: usize) -> Result<Vec<Entry>, LogError> {
        let (store, path) = (self.0.store.clone(), self.0.path.clone());
        let work = move || stored(&*store, start, end, bytes_max).map_err(|error| error.at(&path));
        match self.0.home {
            Placement::Here => work(),
            Placement::Threads => {
                let ended = |error: tokio::task::JoinError| Err(LogError::Failed(error.to_string()));
                tokio::task::spawn_blocking(work).await.unwrap_or_else(ended)
            }
        }
    }

    /// Updates the cached state after the entries from `index` on were truncated.
    pub(super) async fn forget_from(&self, index: u64) -> Result<(), LogError> {
        let before = index.checked_sub(1);
        let (known, purged) = {
            let mut state = self.0.state.lock();
            state.recent.drop_from(index);
            (state.recent.last().map(|entry| entry.log_id), state.purged)
        };
        let last = match (known, before) {
            (Some(last), _) => Some(last),
            (None, Some(before)) if purged.is_none_or(|purged| purged.index < before) => {
                self.stored(before, index, 1).await?.first().map(|entry| entry.log_id)
            }
            (None, _) => None,
        };
        self.0.state.lock().last = last;
        let mut durable_below = self.0.progress.durable_below.lock();
        *durable_below = (*durable_below).min(index);
        Ok(())
    }
}

/// Why a read failed.
pub(super) enum ReadError {
    Store(StoreError),
    Damage(Damage),
}

impl ReadError {
    pub fn at(self, path: &Path) -> LogError {
        match self {
            ReadError::Store(error) => error.into(),
            ReadError::Damage(damage) => damaged(path, damage),
        }
    }
}

pub(super) fn damaged(path: &Path, damage: Damage) -> LogError {
    let key = damage.key.escape_ascii().to_string();
    LogError::Damaged { path: path.to_owned(), key, what: damage.what }
}

fn stored(store: &dyn Store, start: u64, end: u64, bytes_max: usize) -> Result<Vec<Entry>, ReadError> {
    let mut entries = Vec::new();
    let mut bytes = 0;
    each(store, start, end, |entry, _| {
        bytes += weight(&entry);
        entries.push(entry);
        if bytes < bytes_max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    Ok(entries)
}

/// Visits the stored entries in `start..end`, in order, until `each` breaks.
pub(super) fn each(
    store: &dyn Store,
    start: u64,
    end: u64,
    mut each: impl FnMut(Entry, &[u8]) -> ControlFlow<()>,
) -> Result<(), ReadError> {
    let (mut assembler, mut damage) = (Assembler::default(), None);
    let (from, to) = (records::key(start, 0), records::key(end, 0));
    store
        .range(Bound::Included(&from), Bound::Excluded(&to), &mut |key, sealed| match assembler
            .take(key, sealed)
        {
            Ok(None) => ControlFlow::Continue(()),
            Ok(Some((entry, _))) => each(entry, key),
            Err(found) => {
                damage = Some(found);
                ControlFlow::Break(())
            }
        })
        .map_err(ReadError::Store)?;
    let whole = damage.map_or_else(|| assembler.end(), Err);
    whole.map_err(ReadError::Damage)
}
