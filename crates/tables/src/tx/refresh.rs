//! The inputs of a watched transaction that change without a commit to its records: the time, and ranges of the storage.

use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime};

use bytes::Bytes;

use super::Tx;

/// A moment that has just passed counts as this much later. Code that rounds the time to seconds, or compares it with
/// `>`, may not have seen the change yet.
const ROUNDING: Duration = Duration::from_secs(1);

/// The reasons to repeat an attempt although none of its records has changed.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Refresh {
    pub at: Option<SystemTime>,
    pub index_pages: usize,
}

/// An entry of an index, as the storage has it.
pub(crate) struct StoredEntry {
    pub key: Bytes,
    /// The key of the indexed record.
    pub record: Bytes,
}

/// Identifies a range read among those of one transaction.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RangeId {
    pub start: Vec<u8>,
    pub end: Vec<u8>,
    pub is_descending: bool,
    pub count: usize,
    /// Entries from before the index was removed and built again may be incomplete.
    pub removals: u32,
    pub is_repeated: bool,
}

/// The result of a range read, which is set between two attempts.
pub(crate) type RangeResult = Arc<OnceLock<Arc<[StoredEntry]>>>;

impl Tx {
    /// Makes a view run again when the game time reaches `at`. The earliest moment of one run counts, and each run
    /// names its own. Outside a view it does nothing.
    ///
    /// A moment in the past is ignored, except that one in the last second counts as one second later.
    ///
    /// ```
    /// use std::time::SystemTime;
    ///
    /// fn is_on_sale(tx: &mut tables::Tx, start: SystemTime, end: SystemTime) -> bool {
    ///     tx.refresh_at(start);
    ///     tx.refresh_at(end);
    ///     (start..end).contains(&tx.now())
    /// }
    /// ```
    pub fn refresh_at(&mut self, at: SystemTime) {
        if !self.is_watched {
            return;
        }

        let now = self.now();
        let at = if at > now { at } else { at + ROUNDING };
        if at > now {
            let earliest = self.inputs().refresh.at.get_or_insert(at);
            *earliest = at.min(*earliest);
        }
    }
}
