//! Counts records by reading them, for a backend that has no faster way.

use std::ops::{Bound, Range};

use bytes::Bytes;

use crate::{Backend, BackendError, TableId};

/// Bounds the memory of one read, and the records that are read beyond the range.
const PAGE_RECORDS: usize = 256;

pub(crate) async fn by_scans<B: Backend + ?Sized>(
    backend: &B,
    table: TableId,
    keys: Range<Bytes>,
    count_max: usize,
) -> Result<usize, BackendError> {
    let mut from = Bound::Included(keys.start);
    let mut count = 0;
    while count < count_max {
        let asked = PAGE_RECORDS.min(count_max - count);
        let page = backend.scan(table, from.as_ref().map(|key| &key[..]), asked).await?;
        let within = page.partition_point(|(key, _)| *key < keys.end);
        count += within;

        let Some((last, _)) = page.last().filter(|_| within == asked) else { break };
        from = Bound::Excluded(last.clone());
    }
    Ok(count)
}
