//! An indexed table that changes with each record. The storage holds whole commits with their sources, so its
//! entries must match its rows after every batch, also across crashes.

use std::collections::BTreeSet;
use std::ops::Bound;

use bytes::Bytes;
use prost::Message;
use tables::{Error, Record, Table, Tx};

use super::storage::Storage;

/// Few, so that transactions on different records compete for them.
const NUMBERS: u64 = 6;

/// The key is the position of the record with which it is written.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "badge", id = 6, key = u64, unique(number: number), index(colour: colour), durability = "grouped")]
pub struct Badge {
    #[prost(uint64, tag = "1")]
    number: u64,
    #[prost(bool, tag = "2")]
    colour: bool,
}

/// Gives a record the badge with a number, and removes that of its previous owner.
pub fn take_badge(badges: &Table<u64, Badge>, tx: &mut Tx, key: u64, coins: i64) -> Result<(), Error> {
    let number = coins.unsigned_abs() % NUMBERS;
    if let Some((owner, _)) = badges.find(tx, Badge::NUMBER, &number)? {
        badges.remove(tx, &owner)?;
    }
    badges.put(tx, &key, Badge { number, colour: number < NUMBERS / 2 })
}

/// Returns the number of entries, or their difference from the rows.
pub fn check(storage: &Storage) -> Result<usize, String> {
    let rows = |table| storage.scan(table, Bound::Included(Bytes::new()));
    compare(
        rows(Badge::ID).map(|(key, row)| (key, row.value)),
        rows(tables::sim::INDEX_ENTRIES).map(|(key, row)| (key, row.value)),
    )
}

fn compare(
    badges: impl Iterator<Item = (Bytes, Bytes)>,
    entries: impl Iterator<Item = (Bytes, Bytes)>,
) -> Result<usize, String> {
    let mut expected = BTreeSet::new();
    for (key, value) in badges {
        let badge = Badge::decode(value).map_err(|error| error.to_string())?;
        let owner = Bytes::from([b"\x0a\x08", &key[..]].concat());
        let unique = [b"\0\0\0\x06number\0\0", &badge.number.to_be_bytes()[..]].concat();
        let ordinary = [&b"\0\0\0\x06colour\0\0"[..], &[u8::from(badge.colour)], &key].concat();
        expected.extend([unique, ordinary].map(|key| (Bytes::from(key), owner.clone())));
    }
    match expected.symmetric_difference(&entries.collect()).next() {
        Some(entry) => Err(format!("the entry {entry:?} is missing or has no record")),
        None => Ok(expected.len()),
    }
}

#[cfg(test)]
mod tests {
    use std::iter::{empty, once};

    use super::*;

    #[test]
    fn missing_and_stray_entries_are_found() {
        let row = || once((Bytes::from_static(&[0; 8]), Bytes::new()));
        assert_eq!(compare(empty(), empty()), Ok(0));
        assert!(compare(row(), empty()).is_err());
        assert!(compare(empty(), row()).is_err());
    }
}
