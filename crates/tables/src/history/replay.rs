//! From rows, in any order, to what the tables hold.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::{Place, Row, RowKey};
use crate::backend::TableId;

/// What the tables hold after all rows that it was given: of each record the latest change counts, in whichever order they
/// come, also if one comes twice. Up to some time it is what they held then, as far as one record is concerned.
#[derive(Debug, Clone, Default)]
pub struct Replay {
    records: BTreeMap<(TableId, Bytes), (Place, Option<Bytes>)>,
}

impl Replay {
    pub fn add(&mut self, key: &RowKey, row: Row) {
        for change in row.changes {
            let (place, record) = (Place::of(key, &change), (change.table(), Bytes::from(change.key)));
            let value = change.value.map(Bytes::from);
            let known = self.records.entry(record).or_insert_with(|| (place, None));
            // One that comes twice says the same.
            if known.0 <= place {
                *known = (place, value);
            }
        }
    }

    /// The records that there are, by their tables and keys.
    pub fn records(&self) -> impl Iterator<Item = (TableId, &Bytes, &Bytes)> {
        self.records.iter().filter_map(|((table, key), (_, value))| Some((*table, key, value.as_ref()?)))
    }
}
