//! Opens a log and verifies every record. A corrupt or missing record is reported with its key and never
//! skipped.

use std::ops::ControlFlow;
use std::path::Path;

use prost::Message;
use store::{Batch, Durability, Store};
use wire::raft as message;

use super::read::{ReadError, damaged, each};
use super::records::{self, COMMITTED, Damage, OWED, OWNER, PURGED, STARTS, VOTE};
use super::{LogError, Owner, State, flush};
use crate::types::{BadMessage, Id, read_id, read_vote};

/// Returns the log's state and how often it has been opened.
pub(super) fn open(store: &dyn Store, path: &Path, owner: &Owner) -> Result<(State, u64), LogError> {
    own(store, path, owner)?;
    let before = marked(store, path, STARTS, |starts: message::LogId| Ok(starts.index))?;
    let vote = marked(store, path, VOTE, |vote| read_vote(&Some(vote)))?;
    let committed = marked(store, path, COMMITTED, |id| read_id(&id))?;
    let purged = marked(store, path, PURGED, |id| read_id(&id))?;
    let owed = marked(store, path, OWED, |id| read_id(&id))?;
    // Finish an interrupted purge.
    if let Some(purged) = &purged {
        while flush::remove_some(store, purged.index)? {}
    }
    let last = scan(store, purged).map_err(|error| error.at(path))?;
    let end = last.or(purged).map(|id| id.index);
    // Entries are durable before their commit index is written.
    if committed.is_some_and(|committed| end.is_none_or(|end| end < committed.index)) {
        let end = end.map_or("is empty".to_owned(), |end| format!("ends at entry {end}"));
        let what = format!("entry {} was committed, but the log {end}", index(committed));
        return Err(damaged(path, Damage::new(COMMITTED, what)));
    }
    // Count only successful opens, and persist the count before any peer sees it.
    let starts = before.unwrap_or_default() + 1;
    let mut batch = Batch::default();
    let count = message::LogId { index: starts, ..message::LogId::default() };
    records::put(&mut batch, STARTS, &count.encode_to_vec());
    store.write(&batch, Durability::Durable)?;
    Ok((State { vote, committed, purged, owed, last, ..State::default() }, starts))
}

fn index(id: Option<Id>) -> u64 {
    id.map_or(0, |id| id.index)
}

/// Checks the log's owner, or sets it if there is none.
fn own(store: &dyn Store, path: &Path, owner: &Owner) -> Result<(), LogError> {
    let name = |owner: &Owner| format!("node {:?} in group {:?}", owner.node, owner.group);
    let wanted = name(owner);
    match store.get(OWNER)? {
        Some(sealed) => {
            let found = records::open(OWNER, &sealed).map_err(|damage| damaged(path, damage))?;
            match String::from_utf8_lossy(found) {
                found if found == wanted => Ok(()),
                found => Err(LogError::Other { path: path.to_owned(), found: found.into_owned(), wanted }),
            }
        }
        None => {
            let mut batch = Batch::default();
            records::put(&mut batch, OWNER, wanted.as_bytes());
            Ok(store.write(&batch, Durability::Durable)?)
        }
    }
}

/// Decodes the value under `key`, if any.
fn marked<M: Message + Default, T>(
    store: &dyn Store,
    path: &Path,
    key: &[u8],
    read: impl FnOnce(M) -> Result<T, BadMessage>,
) -> Result<Option<T>, LogError> {
    let Some(sealed) = store.get(key)? else { return Ok(None) };
    let message = records::message(key, &sealed);
    let read = message.and_then(|message| read(message).map_err(|error| Damage::new(key, error)));
    read.map(Some).map_err(|damage| damaged(path, damage))
}

/// Verifies all entries and returns the ID of the last.
fn scan(store: &dyn Store, purged: Option<Id>) -> Result<Option<Id>, ReadError> {
    let (mut last, mut damage) = (purged, None);
    each(store, 0, u64::MAX, |entry, key| {
        let wanted = last.map_or(0, |last: Id| last.index + 1);
        let id = entry.log_id;
        if id.index != wanted {
            let key = records::key(wanted, 0);
            damage = Some(Damage::new(&key, format!("entry {wanted} is missing, found {}", id.index)));
            return ControlFlow::Break(());
        }
        if last.is_some_and(|last| last.leader_id > id.leader_id) {
            damage = Some(Damage::new(key, format!("entry {id} has a lower term than its predecessor")));
            return ControlFlow::Break(());
        }
        last = Some(id);
        ControlFlow::Continue(())
    })?;
    match damage {
        Some(damage) => Err(ReadError::Damage(damage)),
        None => Ok(last.filter(|last| purged.as_ref() != Some(last))),
    }
}
