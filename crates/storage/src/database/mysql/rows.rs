//! Multi-row statements. Each row count needs its own prepared statement, so only a few counts are used.

use mysql_async::prelude::FromRow;
use mysql_async::{Row, Value};

use super::super::driver::{Fault, signed};
use crate::error::FailureKind;
use crate::{BackendError, Change, KEY_BYTES_MAX, VALUE_BYTES_MAX};

/// The allowed row counts. Other counts are split into several statements.
const SIZES: [usize; 5] = [256, 64, 16, 4, 1];
/// Maximum size of a statement, if the server allows that much.
const BYTES_MAX: usize = 4 * 1024 * 1024;
/// Upper bounds on the bytes that a statement and each of its rows need in addition to keys and values.
const STATEMENT_OVERHEAD: usize = 512;
const ROW_OVERHEAD: usize = 80;
/// The `max_allowed_packet` that any record fits in.
pub(super) const PACKET_BYTES_NEEDED: usize =
    STATEMENT_OVERHEAD + ROW_OVERHEAD + KEY_BYTES_MAX + VALUE_BYTES_MAX;

/// Splits changes into chunks whose statements fit in a packet. A single row may exceed it.
pub(super) fn chunks<'a, 'c>(
    mut rows: &'c [&'a Change],
    packet_bytes_max: usize,
) -> impl Iterator<Item = &'c [&'a Change]> {
    std::iter::from_fn(move || {
        let mut bytes = STATEMENT_OVERHEAD;
        let fits = |change: &&&Change| {
            bytes += ROW_OVERHEAD + payload(change);
            bytes <= BYTES_MAX.min(packet_bytes_max)
        };
        let most = rows.iter().take(SIZES[0]).take_while(fits).count().max(1);
        let size = SIZES.into_iter().find(|size| *size <= most.min(rows.len()))?;
        let (now, later) = rows.split_at(size);
        rows = later;
        Some(now)
    })
}

/// Returns the size of a change's key and value.
pub(super) fn payload(change: &Change) -> usize {
    change.key.len() + change.value.as_ref().map_or(0, |value| value.len())
}

/// Returns how many keys of this size one load may have, so that it fits in a packet after [padding](padded).
pub(super) fn keys_per_load(key_bytes: usize, packet_bytes_max: usize) -> usize {
    let count = packet_bytes_max.saturating_sub(STATEMENT_OVERHEAD) / (ROW_OVERHEAD + key_bytes);
    1 << count.max(1).ilog2()
}

/// Checks that a single row fits in a packet; the server would close the connection without naming the cause.
/// The failure discards the connection, because only a new one sees a raised limit.
pub(super) fn check_fits(bytes: usize, packet_bytes_max: usize) -> Result<(), Fault> {
    let needed = STATEMENT_OVERHEAD + ROW_OVERHEAD + bytes;
    if needed <= packet_bytes_max {
        return Ok(());
    }
    let text = format!(
        "failed to write a row of {bytes} bytes: max_allowed_packet is {packet_bytes_max}; raise it to at \
         least {}",
        needed.max(PACKET_BYTES_NEEDED).next_power_of_two()
    );
    Err(Fault::new(FailureKind::Setting, text, true))
}

/// Converts result rows. The driver's own conversion panics on an unexpected column type.
pub(super) fn typed<T: FromRow>(rows: Vec<Row>) -> Result<Vec<T>, Fault> {
    let unexpected =
        |_| Fault::new(FailureKind::Other, "the server returned a column of an unexpected type", true);
    rows.into_iter().map(|row| T::from_row_opt(row).map_err(unexpected)).collect()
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
    use crate::{Granted, TableId};

    fn change(bytes: usize) -> Change {
        let (key, value) = (Bytes::from_static(b"k"), Some(Bytes::from(vec![0; bytes])));
        Change { table: TableId(1), key, granted: Granted::default(), version: 1, value }
    }

    #[test]
    fn changes_are_split_into_few_statement_sizes() {
        let sizes = |bytes: &[usize]| {
            let changes: Vec<_> = bytes.iter().map(|bytes| change(*bytes)).collect();
            let all: Vec<_> = changes.iter().collect();
            chunks(&all, usize::MAX).map(<[_]>::len).collect::<Vec<_>>()
        };
        assert_eq!(sizes(&[]), Vec::<usize>::new());
        assert_eq!(sizes(&[1; 300]), [256, 16, 16, 4, 4, 4]);
        assert_eq!(sizes(&[3_000_000; 3]), [1, 1, 1]);
        assert_eq!(sizes(&[5_000_000, 1]), [1, 1]);
        assert_eq!(sizes(&[1_000_000; 9]), [4, 4, 1]);
    }
}
