//! Rebuilds table contents from history rows.

use std::collections::BTreeMap;

use bytes::Bytes;
use storage::TableId;

use super::{Position, Row, RowKey};

/// The table contents after all added rows. The latest change to each record wins, regardless of row order
/// and duplicates. Adding only the rows up to some time gives each single record's state at that time.
///
/// Use the result only for tables that keep a history. The rows of other tables are operators' writes, which
/// later transactions may have overwritten.
#[derive(Debug, Clone, Default)]
pub struct Replay {
    records: BTreeMap<(TableId, Bytes), (Position, Option<Bytes>)>,
}

impl Replay {
    pub fn add(&mut self, key: &RowKey, row: Row) {
        for change in row.changes {
            let (position, record) = (Position::of(key, &change), (change.table(), Bytes::from(change.key)));
            let value = change.value.map(Bytes::from);
            let known = self.records.entry(record).or_insert_with(|| (position, None));
            // A duplicate has the same value.
            if known.0 <= position {
                *known = (position, value);
            }
        }
    }

    /// The existing records, ordered by table and key.
    pub fn records(&self) -> impl Iterator<Item = (TableId, &Bytes, &Bytes)> {
        self.records.iter().filter_map(|((table, key), (_, value))| Some((*table, key, value.as_ref()?)))
    }
}
