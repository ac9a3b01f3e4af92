//! Opening a log: every record is read and judged before any is believed. One that is not what was written, or that is
//! missing, is said with its key; nothing is ever passed over.

use std::ops::ControlFlow;
use std::path::Path;

use prost::Message;
use store::{Batch, Durability, Store};
use wire::raft as message;

use super::read::{ReadError, damaged, each};
use super::records::{self, COMMITTED, Damage, OWED, OWNER, PURGED, STARTS, VOTE};
use super::{LogError, Owner, State, flush};
use crate::types::{BadMessage, Id, read_id, read_vote};

/// What is known of it, and how often it was opened.
pub(super) fn open(store: &dyn Store, path: &Path, owner: &Owner) -> Result<(State, u64), LogError> {
    own(store, path, owner)?;
    let before = marked(store, path, STARTS, |starts: message::LogId| Ok(starts.index))?;
    let vote = marked(store, path, VOTE, |vote| read_vote(&Some(vote)))?;
    let committed = marked(store, path, COMMITTED, |id| read_id(&id))?;
    let purged = marked(store, path, PURGED, |id| read_id(&id))?;
    let owed = marked(store, path, OWED, |id| read_id(&id))?;
    // What a crash has left of a purge.
    if let Some(purged) = &purged {
        flush::sweep(store, purged.index)?;
    }
    let last = scan(store, purged).map_err(|error| error.at(path))?;
    let end = last.or(purged).map(|id| id.index);
    // What is committed was durable before that was written.
    if committed.is_some_and(|committed| end.is_none_or(|end| end < committed.index)) {
        let what = format!("entry {} was committed, and the log ends with {end:?}", index(committed));
        return Err(damaged(path, Damage::new(COMMITTED, what)));
    }
    // Durable before anybody hears of this start, and only when it comes about.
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

/// A log that has no owner yet becomes this one's.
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

/// What stands under `key`, if something does.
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

/// Reads all entries; the last one's id.
fn scan(store: &dyn Store, purged: Option<Id>) -> Result<Option<Id>, ReadError> {
    let (mut last, mut damage) = (purged, None);
    each(store, 0, u64::MAX, |entry, key| {
        let wanted = last.map_or(0, |last: Id| last.index + 1);
        let id = entry.log_id;
        if id.index != wanted {
            let key = records::key(wanted, 0);
            damage = Some(Damage::new(&key, format!("entry {wanted} is missing, {} is there", id.index)));
            return ControlFlow::Break(());
        }
        if last.is_some_and(|last| last.leader_id > id.leader_id) {
            damage = Some(Damage::new(key, format!("entry {id} is of an earlier term than the one before")));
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
