//! The sessions that may have a commit log. The list is stored with the schema, so that releases which cannot
//! apply a log refuse the storage exactly as long as the list has an entry.

use std::collections::BTreeSet;

use base::{Epoch, Fence, NodeId};
use bytes::Bytes;
use prost::Message;
use storage::{Backend, BackendError, HAS_LOGS};

use super::{Schema, stored};

pub(crate) type Sessions = BTreeSet<(NodeId, Fence)>;

/// A further field of the stored schema.
#[derive(Message)]
struct StoredSessions {
    #[prost(message, repeated, tag = "4")]
    sessions: Vec<StoredSession>,
}

#[derive(Message)]
struct StoredSession {
    #[prost(string, tag = "1")]
    node: String,
    #[prost(uint64, tag = "2")]
    epoch: u64,
    #[prost(uint64, tag = "3")]
    session: u64,
}

/// Returns the sessions that a stored schema lists.
pub(crate) fn read(schema: &[u8]) -> Result<Sessions, BackendError> {
    let Some(schema) = schema.strip_suffix(HAS_LOGS) else { return Ok(Sessions::new()) };
    let session = |one: &StoredSession| {
        Ok((NodeId::new(&one.node).map_err(damaged)?, Fence::new(Epoch(one.epoch), one.session)))
    };
    StoredSessions::decode(schema).map_err(damaged)?.sessions.iter().map(session).collect()
}

/// Encodes `schema` with the sessions of the stored schema `before`.
pub(crate) fn rewrite(before: &[u8], schema: &Schema) -> Result<Bytes, BackendError> {
    Ok(write(schema, &read(before)?))
}

/// Changes the stored list with a compare-and-swap. `change` returns whether to write it.
pub(crate) async fn update(
    backend: &dyn Backend,
    change: impl Fn(&mut Sessions) -> bool,
) -> Result<(), BackendError> {
    loop {
        let (revision, bytes) = backend.schema().await?;
        let mut sessions = read(&bytes)?;
        if !change(&mut sessions) {
            return Ok(());
        }
        let schema = stored::read(&bytes).map_err(damaged)?;
        if backend.register(revision, write(&schema, &sessions)).await? {
            return Ok(());
        }
    }
}

fn write(schema: &Schema, sessions: &Sessions) -> Bytes {
    let schema = stored::write(schema);
    if sessions.is_empty() {
        return schema;
    }
    let sessions = sessions.iter().map(|(node, fence)| StoredSession {
        node: node.to_string(),
        epoch: fence.epoch.0,
        session: fence.session,
    });
    let sessions = StoredSessions { sessions: sessions.collect() }.encode_to_vec();
    [&schema[..], &sessions, HAS_LOGS].concat().into()
}

fn damaged(why: impl std::fmt::Display) -> BackendError {
    BackendError::Damaged { what: format!("the list of commit logs: {why}") }
}
