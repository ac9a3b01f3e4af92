//! Presents a collection to operators as a table of its entries, each keyed by its owner and its key.

use std::ops::Bound;

use bytes::Bytes;
use prost::Message;

use super::RecordFailure;
use crate::collections::{Collection, Kind, OperatorWrite, Page, Range, Tree};
use crate::error::Error;
use crate::history::RowChange;
use crate::record::Record;
use crate::scan;
use crate::tx::{Attempt, CacheHandle, Options, Tx};

/// Pages per read of the storage, and entries per transaction on a large tree.
const READ_PAGES: usize = 32;
const READ_ENTRIES: usize = 256;

/// The encoded keys and values of records or entries.
pub(super) type Pairs = Vec<(Bytes, Bytes)>;

/// Returns the owner's tree and the key within it.
fn locate<'a>(collection: &'a Collection, key: &'a [u8]) -> Result<(Tree<'a>, &'a [u8]), Error> {
    let invalid = Error::Unfit { table: collection.meta.name, what: "the key is invalid" };
    let (owner, key) = key.split_at((collection.owner_bytes)(key).ok_or(invalid)?);
    Ok((Tree::new(collection, owner.to_vec()), key))
}

pub(super) fn get(tx: &mut Tx, collection: &Collection, key: &[u8]) -> Result<Option<Bytes>, Error> {
    let (tree, key) = locate(collection, key)?;
    Ok(tree.get(tx, key)?.map(Bytes::copy_from_slice))
}

/// Sets or removes an entry, and notes that for the history.
pub(super) fn write(
    tx: &mut Tx,
    collection: &Collection,
    whole_key: &[u8],
    value: Option<Vec<u8>>,
) -> Result<(), RecordFailure> {
    let (tree, key) = locate(collection, whole_key)?;
    match &value {
        None => tree.remove(tx, key)?,
        Some(value) if collection.kind == Kind::Map || tree.get(tx, key)?.is_some() => {
            tree.put(tx, key, value)?
        }
        Some(value) => {
            let next = tree.push(tx, value)?;
            if key != next.to_be_bytes() {
                let name = collection.meta.name;
                let why =
                    format!("failed to write queue {name}: a new entry must have the next number, {next}");
                return Err(RecordFailure::Invalid(why));
            }
        }
    }
    let written = OperatorWrite { key: whole_key.to_vec(), value };
    Ok(collection.operator_writes.put(tx, &collection.meta.id.0, written)?)
}

/// Returns the operator's write in a change of the history, if it is a write of this entry.
pub(super) fn written(collection: &Collection, key: &[u8], change: &RowChange) -> Option<OperatorWrite> {
    let is_write = change.table() == OperatorWrite::ID && change.key == collection.meta.id.0.to_be_bytes();
    let value = change.value.as_deref().filter(|_| is_write)?;
    OperatorWrite::decode(value).ok().filter(|written| written.key == key)
}

/// Reads the next entries, which may be none, and advances `position`. That becomes `None` after the
/// last owner that matches `prefix`.
///
/// The storage supplies the owners, and the entries of trees with one page. A larger tree is read in a transaction.
pub(super) async fn next(
    cache: &CacheHandle,
    collection: &Collection,
    prefix: &[u8],
    position: &mut Option<Bound<Vec<u8>>>,
) -> Result<Option<Pairs>, Error> {
    let Some(from) = position.take() else { return Ok(None) };
    let first_owner = match &from {
        Bound::Unbounded => Bound::Unbounded,
        Bound::Included(key) | Bound::Excluded(key) => {
            Bound::Included(key[..(collection.owner_bytes)(key).unwrap_or(key.len())].to_vec())
        }
    };
    let rows = scan::stored_rows(cache, collection.meta.id, first_owner, READ_PAGES).await?;
    let mut found = Pairs::new();
    for (page_key, stored) in &rows {
        let invalid = || collection.damaged("a page has an invalid key");
        let (owner, number) = page_key.split_last_chunk::<8>().ok_or_else(invalid)?;
        if !owner.starts_with(prefix) && !prefix.starts_with(owner) {
            *position = None;
            break;
        }
        *position = beyond(owner).filter(|_| rows.len() == READ_PAGES);
        if *number != [0; 8] {
            continue;
        }
        let start = match &from {
            Bound::Included(key) | Bound::Excluded(key) if key.starts_with(owner) => {
                from.as_ref().map(|key| &key[owner.len()..])
            }
            _ => Bound::Unbounded,
        };
        let root =
            Page::from_stored(&stored.value).map_err(|error| collection.damaged(&error.to_string()))?;
        collection.check_readable(&root)?;
        if root.level == 0 {
            found.extend(
                root.positions(start, Bound::Unbounded).map(|at| pair(owner, root.key(at), root.value(at))),
            );
        } else if found.is_empty() {
            let (found, has_more) = read_tree(cache, collection, owner, start).await?;
            let last = found.last().filter(|_| has_more);
            *position = last.map(|(key, _)| Bound::Excluded(key.to_vec())).or_else(|| beyond(owner));
            return Ok(Some(found));
        } else {
            *position = Some(Bound::Included(owner.to_vec()));
            break;
        }
    }
    Ok(Some(found))
}

async fn read_tree(
    cache: &CacheHandle,
    collection: &Collection,
    owner: &[u8],
    start: Bound<&[u8]>,
) -> Result<(Pairs, bool), Error> {
    let tree = Tree::new(collection, owner.to_vec());
    let mut attempt = Attempt::new(cache.clone(), Options::default());
    let read = attempt.run(|tx| {
        let start = start.map(<[u8]>::to_vec);
        let range = Range { start, end: Bound::Unbounded, is_reverse: false, count: READ_ENTRIES };
        let mut found = Pairs::new();
        let has_more = tree.range(tx, range, &mut |key, value| {
            found.push(pair(owner, key, value));
            Ok(())
        })?;
        Ok((found, has_more))
    });
    read.await
}

fn pair(owner: &[u8], key: &[u8], value: &[u8]) -> (Bytes, Bytes) {
    ([owner, key].concat().into(), Bytes::copy_from_slice(value))
}

/// Returns the first position above all keys that begin with `owner`, if there is one.
fn beyond(owner: &[u8]) -> Option<Bound<Vec<u8>>> {
    let last = owner.iter().rposition(|byte| *byte < u8::MAX)?;
    Some(Bound::Included([&owner[..last], &[owner[last] + 1]].concat()))
}
