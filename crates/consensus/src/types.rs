//! openraft's type configuration, and conversions between its types and the protobuf messages.

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use base::{NodeId, hash};
use bytes::Bytes;
use openraft::impls::leader_id_adv::LeaderId;
use openraft::type_config::alias;
use openraft::{EntryPayload, RaftMetrics, Vote};
use wire::raft as message;

use crate::machine::{Adapter, SnapshotFile};
use crate::runtime::Runtime;

openraft::declare_raft_types!(
    /// openraft's type configuration for all groups.
    pub Types:
        D = Commands,
        R = Outputs,
        Node = Member,
        AsyncRuntime = Runtime,
        // Stored votes and entry IDs are ordered by term, then by member.
        LeaderId = LeaderId<u64, u64>,
);

pub(crate) type Raft = openraft::Raft<Types, Adapter>;
pub(crate) type Metrics = RaftMetrics<Types>;
pub(crate) type Entry = alias::EntryOf<Types>;
pub(crate) type Id = alias::LogIdOf<Types>;
pub(crate) type Ballot = alias::VoteOf<Types>;
pub(crate) type Membership = openraft::Membership<u64, Member>;
pub(crate) type Members = alias::StoredMembershipOf<Types>;
pub(crate) type Meta = alias::SnapshotMetaOf<Types>;
pub(crate) type Snapshot = alias::SnapshotOf<Types, SnapshotFile>;

/// The metadata at the start of a snapshot file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Header {
    /// Tells two snapshots of the same entry apart, in file names and during a transfer.
    pub id: String,
    pub meta: Meta,
    /// The log's time at the last entry.
    pub log_ms: u64,
}

/// Returns the ID of the entry that `member` wrote at `index` as the leader of `term`.
pub(crate) fn entry_id(term: u64, member: u64, index: u64) -> Id {
    Id::new(LeaderId { term, node_id: member }, index)
}

/// A node's member ID: a stable hash of its name.
pub fn member_id(node: &NodeId) -> u64 {
    hash::bytes(node.as_str().as_bytes())
}

/// The voters by member ID.
pub(crate) fn voters(members: &Members) -> BTreeMap<u64, Member> {
    members.voter_ids().filter_map(|id| Some((id, members.membership().get_node(&id)?.clone()))).collect()
}

/// A member's name and address.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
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

impl fmt::Display for Commands {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} commands", self.commands.len())
    }
}

/// The state machine's outputs for one entry, as a `Vec` of its `Output`. Never leaves the node.
#[derive(Default)]
pub struct Outputs(pub(crate) Option<Box<dyn Any + Send + Sync>>);

impl fmt::Debug for Outputs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Outputs")
    }
}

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
    Ok(entry_id(term(id.term)?, id.member, id.index))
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

pub(crate) fn write_membership(membership: &Membership) -> message::Membership {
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

pub(crate) fn read_membership(membership: &message::Membership) -> Result<Membership, BadMessage> {
    let configs = membership.configs.iter().map(|voters| voters.ids.iter().copied().collect::<BTreeSet<_>>());
    let member = |member: &message::Member| {
        (member.id, Member { node: member.node.clone(), address: member.address.clone() })
    };
    let members: BTreeMap<_, _> = membership.members.iter().map(member).collect();
    Membership::new(configs.collect(), members).map_err(|_| BadMessage::Missing("the address of a voter"))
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
        Some(Payload::Membership(membership)) => EntryPayload::Membership(read_membership(&membership)?),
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

pub(crate) fn write_header(Header { id, meta, log_ms }: &Header) -> message::SnapshotMeta {
    message::SnapshotMeta {
        id: id.clone(),
        last: meta.last_log_id.as_ref().map(write_id),
        membership: Some(write_membership(meta.last_membership.membership())),
        membership_at: meta.last_membership.log_id().as_ref().map(write_id),
        log_ms: *log_ms,
    }
}

pub(crate) fn read_header(header: &message::SnapshotMeta) -> Result<Header, BadMessage> {
    let membership = header.membership.as_ref().ok_or(BadMessage::Missing("membership"))?;
    let meta = Meta {
        last_log_id: read_id_if(&header.last)?,
        last_membership: Members::new(read_id_if(&header.membership_at)?, read_membership(membership)?),
    };
    Ok(Header { id: header.id.clone(), meta, log_ms: header.log_ms })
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
        let id = |index| entry_id(3, 7, index);
        let voters = BTreeSet::from([7, 8]);
        let member = |node: &str| Member { node: node.into(), address: "h:1".into() };
        let members = BTreeMap::from([(7, member("a")), (8, member("b")), (9, member("learner"))]);
        let membership = Membership::new(vec![voters, BTreeSet::from([7])], members).unwrap();
        let commands = Commands { elapsed_ms: 4, commands: vec!["x".into(), Bytes::new()] };
        for payload in [
            EntryPayload::Blank,
            EntryPayload::Normal(commands),
            EntryPayload::Membership(membership.clone()),
        ] {
            let entry = Entry { log_id: id(5), payload };
            assert_eq!(read_entry(write_entry(&entry)), Ok(entry));
        }
        let meta = Meta { last_log_id: Some(id(5)), last_membership: Members::new(Some(id(2)), membership) };
        let header = Header { id: "s".into(), meta, log_ms: 9 };
        assert_eq!(read_header(&write_header(&header)), Ok(header));
        for vote in [Vote::new(3, 7), Vote::new_committed(3, 7)] {
            assert_eq!(read_vote(&Some(write_vote(&vote))), Ok(vote));
        }
    }

    #[test]
    fn voter_without_an_address_is_refused() {
        let membership =
            message::Membership { configs: vec![message::Voters { ids: vec![7] }], members: vec![] };
        assert_eq!(read_membership(&membership), Err(BadMessage::Missing("the address of a voter")));
    }

    /// Member IDs are persisted.
    #[test]
    fn member_id_is_stable() {
        assert_eq!(member_id(&NodeId::new("arbiter-1").unwrap()), FROZEN);
    }

    const FROZEN: u64 = 11_064_607_593_372_775_908;
}
