//! The sessions that may have a commit log. The list is stored with the schema, so that releases which cannot
//! apply a log refuse the storage as long as the list has an entry. An index that was added to a table has the same effect.

use std::collections::BTreeSet;

use base::{Epoch, Fence, NodeId};
use bytes::Bytes;
use prost::Message;
use storage::{Backend, BackendError, HAS_LOGS};

use super::declarations::{self, Declarations};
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

/// The whole stored schema.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Document {
    pub schema: Schema,
    pub sessions: Sessions,
    pub added: Declarations,
}

impl Document {
    pub fn read(bytes: &[u8]) -> Result<Self, BackendError> {
        let schema = stored::read(bytes).map_err(damaged)?;
        Ok(Self { schema, sessions: read(bytes)?, added: declarations::read_added(bytes).map_err(damaged)? })
    }

    pub fn required(&self) -> Declarations {
        declarations::required(&self.schema)
    }

    pub fn write(&self) -> Bytes {
        let sessions = self.sessions.iter().map(|(node, fence)| StoredSession {
            node: node.to_string(),
            epoch: fence.epoch.0,
            session: fence.session,
        });
        let sessions = StoredSessions { sessions: sessions.collect() }.encode_to_vec();
        // An earlier release may have opened a table before it had an index, so its key type does not keep it out.
        let excludes_earlier = !self.sessions.is_empty() || !self.added.is_disjoint(&self.required());
        let end = if excludes_earlier { HAS_LOGS } else { &[] };
        [&stored::write(&self.schema)[..], &declarations::write_added(&self.added), &sessions, end]
            .concat()
            .into()
    }
}

/// Encodes `schema` with the lists of the stored schema `before`.
pub(crate) fn rewrite(before: &[u8], schema: &Schema) -> Result<Bytes, BackendError> {
    Ok(Document { schema: schema.clone(), ..Document::read(before)? }.write())
}

/// Changes the stored list with a compare-and-swap. `change` returns whether to write it.
pub(crate) async fn update(
    backend: &dyn Backend,
    change: impl Fn(&mut Sessions) -> bool,
) -> Result<(), BackendError> {
    loop {
        let (revision, bytes) = backend.schema().await?;
        let mut document = Document::read(&bytes)?;
        if !change(&mut document.sessions) || backend.register(revision, document.write()).await? {
            return Ok(());
        }
    }
}

fn damaged(why: impl std::fmt::Display) -> BackendError {
    BackendError::Damaged { what: format!("the lists of the schema: {why}") }
}
