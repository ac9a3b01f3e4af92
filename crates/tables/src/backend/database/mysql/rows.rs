//! Multi-row statements. Each row count needs its own prepared statement, so only a few counts are used.

use mysql_async::Value;

use super::super::driver::signed;
use crate::backend::{BackendError, Change};

/// The allowed row counts. Other counts are split into several statements.
const SIZES: [usize; 5] = [256, 64, 16, 4, 1];
/// Maximum size of a statement's values. A single row may exceed it.
const BYTES_MAX: usize = 4 * 1024 * 1024;

/// Splits changes into statement-sized chunks.
pub(super) fn chunks<'a, 'c>(mut rows: &'c [&'a Change]) -> impl Iterator<Item = &'c [&'a Change]> {
    std::iter::from_fn(move || {
        let mut bytes = 0;
        let fits = |change: &&&Change| {
            bytes += change.value.as_ref().map_or(0, |value| value.len());
            bytes <= BYTES_MAX
        };
        let most = rows.iter().take(SIZES[0]).take_while(fits).count().max(1);
        let size = SIZES.into_iter().find(|size| *size <= most.min(rows.len()))?;
        let (now, later) = rows.split_at(size);
        rows = later;
        Some(now)
    })
}

/// Rounds a list length up to a prepared size. The caller pads by repeating the last value.
pub(super) fn padded(count: usize) -> usize {
    count.next_power_of_two()
}

/// Repeats `each`, separated by commas.
pub(super) fn list(each: &str, count: usize) -> String {
    vec![each; count].join(", ")
}

/// A derived table of changes to join with: `tbl`, `key`, `epoch`, `seq`.
pub(super) fn joined(count: usize) -> String {
    let first = "select ? as tbl, cast(? as binary) as `key`, ? as epoch, ? as seq";
    let more = " union all select ?, cast(? as binary), ?, ?";
    format!("({first}{})", more.repeat(count.saturating_sub(1)))
}

/// The parameters for [`joined`].
pub(super) fn grants(changes: &[&Change]) -> Result<Vec<Value>, BackendError> {
    let mut values = Vec::with_capacity(changes.len() * 4);
    for change in changes {
        values.push(change.table.0.into());
        values.push(Value::Bytes(change.key.to_vec()));
        values.push(signed(change.granted.epoch.0)?.into());
        values.push(signed(change.granted.seq)?.into());
    }
    Ok(values)
}

/// The parameters for whole records.
pub(super) fn records(changes: &[&Change]) -> Result<Vec<Value>, BackendError> {
    let mut values = Vec::with_capacity(changes.len() * 6);
    for change in changes {
        values.extend(grants(&[*change])?);
        values.push(signed(change.version)?.into());
        values.push(Value::Bytes(change.value.as_deref().unwrap_or_default().to_vec()));
    }
    Ok(values)
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::backend::{Granted, TableId};

    fn change(bytes: usize) -> Change {
        let (key, value) = (Bytes::from_static(b"k"), Some(Bytes::from(vec![0; bytes])));
        Change { table: TableId(1), key, granted: Granted::default(), version: 1, value }
    }

    #[test]
    fn changes_are_split_into_few_statement_sizes() {
        let sizes = |bytes: &[usize]| {
            let changes: Vec<_> = bytes.iter().map(|bytes| change(*bytes)).collect();
            let all: Vec<_> = changes.iter().collect();
            chunks(&all).map(<[_]>::len).collect::<Vec<_>>()
        };
        assert_eq!(sizes(&[]), Vec::<usize>::new());
        assert_eq!(sizes(&[1; 300]), [256, 16, 16, 4, 4, 4]);
        assert_eq!(sizes(&[3_000_000; 3]), [1, 1, 1]);
        assert_eq!(sizes(&[5_000_000, 1]), [1, 1]);
        assert_eq!(sizes(&[1_000_000; 9]), [4, 4, 1]);
    }
}
