//! A page of an index in a view. The storage's entries name the candidates, and the transaction reads their records. It
//! does not notice a record that enters the range, so the view's owner must poll.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::Indexes;
use super::query::{EntryRange, Found, Read, stored_entries, write_cursor};
use crate::error::Error;
use crate::scan::Order;
use crate::tx::{RangeId, StoredEntry, Tx};

/// Pages that one run of a view may read.
const PAGES_MAX: usize = 8;

impl Indexes {
    pub(super) fn live_page(
        &self,
        tx: &mut Tx,
        mut range: EntryRange,
        count: usize,
        read: Read<'_>,
    ) -> Result<(Vec<Found>, Option<String>), Error> {
        self.count_page(tx)?;
        let spec = range.spec;
        let prefix = self.prepare(&mut range, count)?;
        let mut keys = range.keys(&prefix);
        let is_descending = matches!(range.order, Order::Descending);
        let mut id = RangeId {
            start: keys.start.clone(),
            end: keys.end.clone(),
            is_descending,
            count: count + 1,
            removals: self.ready(tx, spec)?.removals,
            is_repeated: false,
        };

        let (entries, current) = loop {
            let entries = read_range(tx, &id, &range)?;
            let page = &entries[..entries.len().min(count)];
            // All are requested before a cache miss ends the attempt.
            let records: Vec<_> = page.iter().map(|entry| read(tx, &entry.record)).collect();

            let mut current = BTreeMap::new();
            for (entry, record) in page.iter().zip(records) {
                let record = record?;
                if let Some(key) = self.expected_key(spec, &entry.record, &record) {
                    current.insert(key.0, (entry.record.clone(), record));
                }
            }
            if id.is_repeated || page.iter().all(|entry| current.contains_key(&entry.key[..])) {
                break (entries, current);
            }
            // Fetching a changed record has made its writer store the entries, so a second read fills the gap.
            id.is_repeated = true;
        };

        // A record that has moved past the cursor belongs to a later page.
        let last = (entries.len() > count).then(|| &entries[count - 1].key[..]);
        match last {
            Some(last) if is_descending => keys.start = last.to_vec(),
            Some(last) => keys.end = [last, &[0]].concat(),
            None => {}
        }
        let within = current.into_iter().filter(|(key, _)| keys.contains(key)).map(|(_, found)| found);
        let found = if is_descending { within.rev().collect() } else { within.collect() };
        Ok((found, last.map(|last| write_cursor(last, prefix.len()))))
    }

    fn count_page(&self, tx: &mut Tx) -> Result<(), Error> {
        let unfit = |what| Err(Error::Unfit { table: self.table, what });
        if !tx.is_watched {
            return unfit("`live_page` works only in a view; use `page` outside the transaction");
        }

        let pages = &mut tx.inputs().refresh.index_pages;
        if *pages == PAGES_MAX {
            return unfit("a view reads at most 8 pages of indexes");
        }
        *pages += 1;
        Ok(())
    }
}

/// Returns the entries that an earlier attempt has requested, or requests them for the next one.
fn read_range(tx: &mut Tx, id: &RangeId, range: &EntryRange) -> Result<Arc<[StoredEntry]>, Error> {
    let result = tx.inputs().ranges.entry(id.clone()).or_default().clone();
    if let Some(entries) = result.get() {
        return Ok(entries.clone());
    }

    let cache = tx.cache_handle().clone();
    let id = id.clone();
    let EntryRange { spec, order, .. } = *range;
    Err(tx.wait_for(Box::pin(async move {
        let entries = stored_entries(&cache, spec, id.start..id.end, order, id.count).await?;
        result.get_or_init(|| entries.into());
        Ok(())
    })))
}
