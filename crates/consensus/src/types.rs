//! openraft's type configuration, and conversions between its types and the protobuf messages.

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};

use base::{NodeId, hash};
use bytes::Bytes;
use openraft::raft::responder::OneshotResponder;
use openraft::{CommittedLeaderId, EntryPayload, LogId, Membership, SnapshotMeta, StoredMembership, Vote};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};
use wire::raft as message;

use crate::machine::SnapshotFile;

/// openraft's type configuration for all groups.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Types;

impl openraft::RaftTypeConfig for Types {
    type D = Commands;
    type R = Outputs;
    type NodeId = u64;
    type Node = Member;
    type Entry = Entry;
    type SnapshotData = SnapshotFile;
    type AsyncRuntime = openraft::TokioRuntime;
    type Responder = OneshotResponder<Self>;
}

pub(crate) type Entry = openraft::Entry<Types>;
pub(crate) type Id = LogId<u64>;
pub(crate) type Ballot = Vote<u64>;
pub(crate) type Meta = SnapshotMeta<u64, Member>;
pub(crate) type Members = StoredMembership<u64, Member>;

/// A node's member ID: a stable hash of its name.
pub fn member_id(node: &NodeId) -> u64 {
    hash::bytes(node.as_str().as_bytes())
}

/// The voters by member ID.
pub(crate) fn voters(members: &Members) -> BTreeMap<u64, Member> {
    members.voter_ids().filter_map(|id| Some((id, members.membership().get_node(&id)?.clone()))).collect()
}

/// A member's name and address.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// The node name, as in its certificate.
    pub node: String,
    /// Its Raft address, `host:port`.
    pub address: String,
}

/// The payload of one log entry: an ordered batch of commands.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Commands {
    /// Milliseconds since the previous entry on the leader's monotonic clock; 0 in a leader's first entry.
    pub elapsed_ms: u64,
    pub commands: Vec<Bytes>,
}

/// The state machine's outputs for one entry, as a `Vec` of its `Output`. Never leaves the node.
#[derive(Default)]
pub struct Outputs(pub(crate) Option<Box<dyn Any + Send + Sync>>);

impl std::fmt::Debug for Outputs {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Outputs")
    }
}

/// openraft requires serde for these types, but they are encoded as protobuf or never sent.
macro_rules! not_by_serde {
    ($($name:ident)*) => {$(
        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, _: S) -> Result<S::Ok, S::Error> {
                Err(ser::Error::custom("serde serialization is not supported"))
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(_: D) -> Result<Self, D::Error> {
                Err(de::Error::custom("serde deserialization is not supported"))
            }
        }
    )*};
}

not_by_serde!(Commands Outputs);

/// An invalid Raft message or record.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BadMessage {
    #[error("invalid Raft message: {0}")]
    Decode(String),
    #[error("missing field: {0}")]
    Missing(&'static str),
    #[error("term {0} is out of range")]
    Term(u64),
    #[error("index {0} is out of range")]
    Index(u64),
}

impl From<prost::DecodeError> for BadMessage {
    fn from(error: prost::DecodeError) -> Self {
        Self::Decode(error.to_string())
    }
}

fn term(term: u64) -> Result<u64, BadMessage> {
    let valid = term <= message::TERM_MAX;
    valid.then_some(term).ok_or(BadMessage::Term(term))
}

pub(crate) fn write_id(id: &Id) -> message::LogId {
    message::LogId { term: id.leader_id.term, member: id.leader_id.node_id, index: id.index }
}

pub(crate) fn read_id(id: &message::LogId) -> Result<Id, BadMessage> {
    if id.index > message::TERM_MAX {
        return Err(BadMessage::Index(id.index));
    }
    Ok(LogId::new(CommittedLeaderId::new(term(id.term)?, id.member), id.index))
}

pub(crate) fn read_id_if(id: &Option<message::LogId>) -> Result<Option<Id>, BadMessage> {
    id.as_ref().map(read_id).transpose()
}

pub(crate) fn write_vote(vote: &Ballot) -> message::Vote {
    let leader = &vote.leader_id;
    message::Vote { term: leader.term, member: leader.node_id, committed: vote.committed }
}

pub(crate) fn read_vote(vote: &Option<message::Vote>) -> Result<Ballot, BadMessage> {
    let vote = vote.as_ref().ok_or(BadMessage::Missing("vote"))?;
    let term = term(vote.term)?;
    Ok(match vote.committed {
        true => Vote::new_committed(term, vote.member),
        false => Vote::new(term, vote.member),
    })
}

pub(crate) fn write_membership(membership: &Membership<u64, Member>) -> message::Membership {
    let configs = membership.get_joint_config().iter();
    let member = |(id, member): (&u64, &Member)| message::Member {
        id: *id,
        node: member.node.clone(),
        address: member.address.clone(),
    };
    message::Membership {
        configs: configs.map(|ids| message::Voters { ids: ids.iter().copied().collect() }).collect(),
        members: membership.nodes().map(member).collect(),
    }
}

pub(crate) fn read_membership(membership: &message::Membership) -> Membership<u64, Member> {
    let configs = membership.configs.iter().map(|voters| voters.ids.iter().copied().collect::<BTreeSet<_>>());
    let member = |member: &message::Member| {
        (member.id, Member { node: member.node.clone(), address: member.address.clone() })
    };
    let members: BTreeMap<_, _> = membership.members.iter().map(member).collect();
    Membership::new(configs.collect(), members)
}

pub(crate) fn write_entry(entry: &Entry) -> message::Entry {
    use message::entry::Payload;
    let payload = match &entry.payload {
        EntryPayload::Blank => None,
        EntryPayload::Normal(commands) => Some(Payload::Commands(message::Commands {
            elapsed_ms: commands.elapsed_ms,
            commands: commands.commands.clone(),
        })),
        EntryPayload::Membership(membership) => Some(Payload::Membership(write_membership(membership))),
    };
    message::Entry { id: Some(write_id(&entry.log_id)), payload }
}

pub(crate) fn read_entry(entry: message::Entry) -> Result<Entry, BadMessage> {
    use message::entry::Payload;
    let log_id = read_id(&entry.id.ok_or(BadMessage::Missing("id"))?)?;
    let payload = match entry.payload {
        None => EntryPayload::Blank,
        Some(Payload::Commands(commands)) => {
            EntryPayload::Normal(Commands { elapsed_ms: commands.elapsed_ms, commands: commands.commands })
        }
        Some(Payload::Membership(membership)) => EntryPayload::Membership(read_membership(&membership)),
    };
    Ok(Entry { log_id, payload })
}

/// Approximate size of an entry, for read and cache limits.
pub(crate) fn weight(entry: &Entry) -> usize {
    const OVERHEAD: usize = 64;
    OVERHEAD
        + match &entry.payload {
            EntryPayload::Normal(commands) => {
                commands.commands.iter().map(|command| command.len() + OVERHEAD / 2).sum()
            }
            EntryPayload::Blank => 0,
            EntryPayload::Membership(membership) => membership.nodes().count() * OVERHEAD,
        }
}

pub(crate) fn write_meta(meta: &Meta, log_ms: u64) -> message::SnapshotMeta {
    message::SnapshotMeta {
        id: meta.snapshot_id.clone(),
        last: meta.last_log_id.as_ref().map(write_id),
        membership: Some(write_membership(meta.last_membership.membership())),
        membership_at: meta.last_membership.log_id().as_ref().map(write_id),
        log_ms,
    }
}

pub(crate) fn read_meta(meta: &message::SnapshotMeta) -> Result<Meta, BadMessage> {
    let membership = meta.membership.as_ref().ok_or(BadMessage::Missing("membership"))?;
    Ok(SnapshotMeta {
        last_log_id: read_id_if(&meta.last)?,
        last_membership: StoredMembership::new(read_id_if(&meta.membership_at)?, read_membership(membership)),
        snapshot_id: meta.id.clone(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Holds: BI-098.
    #[test]
    fn absurd_terms_and_indexes_are_refused() {
        let vote = |term| read_vote(&Some(message::Vote { term, member: 1, committed: true }));
        let id = |term, index| read_id(&message::LogId { term, member: 1, index });
        for absurd in [1 << 63, u64::MAX, message::TERM_MAX + 1] {
            assert_eq!(vote(absurd), Err(BadMessage::Term(absurd)));
            assert_eq!(id(absurd, 1), Err(BadMessage::Term(absurd)));
            assert_eq!(id(1, absurd), Err(BadMessage::Index(absurd)));
        }
        assert!(vote(message::TERM_MAX).is_ok() && id(message::TERM_MAX, message::TERM_MAX).is_ok());
        assert_eq!(read_vote(&None), Err(BadMessage::Missing("vote")));
    }

    #[test]
    fn raft_types_round_trip() {
        let id = |index| LogId::new(CommittedLeaderId::new(3, 7), index);
        let voters = BTreeSet::from([7, 8]);
        let member = |node: &str| Member { node: node.into(), address: "h:1".into() };
        let members = BTreeMap::from([(7, member("a")), (8, member("b")), (9, member("learner"))]);
        let membership = Membership::new(vec![voters, BTreeSet::from([7])], members);
        let commands = Commands { elapsed_ms: 4, commands: vec!["x".into(), Bytes::new()] };
        for payload in [
            EntryPayload::Blank,
            EntryPayload::Normal(commands),
            EntryPayload::Membership(membership.clone()),
        ] {
            let entry = Entry { log_id: id(5), payload };
            assert_eq!(read_entry(write_entry(&entry)), Ok(entry));
        }
        let meta = SnapshotMeta {
            last_log_id: Some(id(5)),
            last_membership: StoredMembership::new(Some(id(2)), membership),
            snapshot_id: "s".into(),
        };
        assert_eq!(read_meta(&write_meta(&meta, 9)), Ok(meta));
        for vote in [Vote::new(3, 7), Vote::new_committed(3, 7)] {
            assert_eq!(read_vote(&Some(write_vote(&vote))), Ok(vote));
        }
    }

    /// Member IDs are persisted.
    #[test]
    fn member_id_is_stable() {
        assert_eq!(member_id(&NodeId::new("arbiter-1").unwrap()), FROZEN);
    }

    const FROZEN: u64 = 11_064_607_593_372_775_908;
}
