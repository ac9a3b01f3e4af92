//! Compares an index with its table, beside live traffic. Each comparison is a transaction, so there are no false
//! alarms.

use std::sync::Arc;

use storage::Stored;

use super::{Entry, EntryKey, IndexJob};
use crate::cell::CellRef;
use crate::error::Error;
use crate::index_spec::IndexSpec;
use crate::jobs::Failure;
use crate::jobs::walk::{Keys, visit_all};
use crate::record::Record;
use crate::scan;
use crate::table::typed;
use crate::tx::Tx;

/// Records or entries per transaction.
const CHECKED_MAX: usize = 64;
/// The first byte of a cursor. The records are checked first.
const RECORDS: u8 = 0;
const ENTRIES: u8 = 1;

/// The result of one part of a check.
#[derive(Default)]
pub(crate) struct Checked {
    pub records: usize,
    pub entries: usize,
    pub differences: Vec<String>,
    /// `None` at the end.
    pub next: Option<Vec<u8>>,
}

impl IndexJob {
    /// Checks the next few records or entries. An empty cursor starts the check.
    pub async fn check(&self, cursor: &[u8]) -> Result<Checked, Failure> {
        let Some(spec) = self.spec else { return Ok(Checked::default()) };
        if cursor.is_empty() {
            scan::apply_logs(&self.job.jobs.cache).await?;
        }
        let (&part, after) = cursor.split_first().unwrap_or((&RECORDS, &[]));
        let prefix = self.indexes.prefix(self.name);
        let keys = match part {
            RECORDS => Keys { table: self.indexes.id, prefix: &[] },
            _ => Keys { table: Entry::ID, prefix: &prefix },
        };
        let keys = self.job.next_rows(&keys, after, CHECKED_MAX).await?;
        let compare = |tx: &mut Tx, key: &[u8], stored: &Stored| match part {
            RECORDS => Ok(self.check_record(tx, spec, key)?),
            _ => Ok(self.check_entry(tx, spec, key, stored)?),
        };
        let compared = self.job.transaction_uncached(|tx| {
            self.indexes.ready(tx, spec)?;
            visit_all(tx, &keys, &compare)
        });
        let differences = compared.await?.into_iter().flatten().collect();
        let next = keys.last().map(|(last, _)| [&[part], &last[..]].concat());
        Ok(match part {
            RECORDS => {
                Checked { records: keys.len(), entries: 0, differences, next: next.or(Some(vec![ENTRIES])) }
            }
            _ => Checked { records: 0, entries: keys.len(), differences, next },
        })
    }

    /// Returns the indexed record, if `key` is that of a dependent entry of this index.
    pub fn parent_of(&self, tx: &mut Tx, key: &[u8]) -> Result<Option<CellRef>, Error> {
        let Some(spec) = self.spec else { return Ok(None) };
        let Some(mut rest) = key.strip_prefix(&self.indexes.regular_prefix(spec)[..]) else {
            return Ok(None);
        };
        if !self.indexes.has_dependents(tx, spec)? {
            return Ok(None);
        }

        // The record's key follows the value, and each field consumes its part of that.
        for field in spec.fields {
            field(&mut rest, &mut Vec::new());
        }
        self.job.table.cell(tx, rest).map(Some)
    }

    /// Reads an entry. A dependent one always belongs to the same record.
    fn entry(
        &self,
        tx: &mut Tx,
        spec: &IndexSpec,
        key: &EntryKey,
        record: &[u8],
    ) -> Result<Option<Arc<Entry>>, Error> {
        if !self.indexes.has_dependents(tx, spec)? {
            return self.indexes.stored.entries.get(tx, key);
        }

        let record = self.job.table.cell(tx, record)?;
        let parent = tx.read(record)?;
        let at = tx.read_dependent(self.indexes.dependent(&key.0, parent))?;
        Ok(tx.value(at).as_ref().and_then(typed))
    }

    fn check_record(&self, tx: &mut Tx, spec: &IndexSpec, key: &[u8]) -> Result<Option<String>, Error> {
        let record = self.job.table.read(tx, key)?;
        let Some(expected) = self.indexes.expected_key(spec, key, &record) else { return Ok(None) };
        let entry = if expected.fits() { self.entry(tx, spec, &expected, key)? } else { None };
        let describe = &self.job.table.describe_key;
        Ok(match entry {
            Some(entry) if entry.record == key => None,
            Some(entry) => {
                Some(format!("the entry of record {} names {}", describe(key), describe(&entry.record)))
            }
            None => Some(format!("record {} has no entry", describe(key))),
        })
    }

    fn check_entry(
        &self,
        tx: &mut Tx,
        spec: &IndexSpec,
        key: &[u8],
        stored: &Stored,
    ) -> Result<Option<String>, Error> {
        let key = EntryKey(key.to_vec());
        let Some(entry) = self.entry(tx, spec, &key, &Entry::of_row(stored)?.record)? else {
            return Ok(None);
        };
        let record = self.job.table.read(tx, &entry.record)?;
        if self.indexes.expected_key(spec, &entry.record, &record).as_ref() == Some(&key) {
            return Ok(None);
        }
        let value = (spec.describe)(key.0.get(self.indexes.regular_prefix(spec).len()..).unwrap_or_default());
        let why = if record.is_some() { "has another value" } else { "does not exist" };
        Ok(Some(format!(
            "the entry {value} names record {}, which {why}",
            (self.job.table.describe_key)(&entry.record)
        )))
    }
}
