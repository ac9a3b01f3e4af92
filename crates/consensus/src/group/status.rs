//! A member's view of its group, for operators.

use openraft::ServerState;
use serde_json::{Value, json};

use crate::transport::{View, since_quorum_ack};
use crate::types::{Member, Metrics};

/// A member's current Raft role.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RaftRole {
    Leader,
    Follower,
    /// Running for election.
    Candidate,
    /// Not a voter: it is being added, was removed, or has no membership yet.
    Learner,
    Stopped,
}

/// One member, as seen from another.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberStatus {
    pub member: Member,
    pub voter: bool,
    /// Leader only: the member's match index.
    pub matched: Option<u64>,
}

/// A member's view of its group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Status {
    pub group: String,
    pub node: String,
    pub part: RaftRole,
    pub term: u64,
    /// Also `None` if the last leader is unresponsive.
    pub leader: Option<Member>,
    pub last_entry: Option<u64>,
    pub applied: Option<u64>,
    pub snapshot: Option<u64>,
    pub purged: Option<u64>,
    /// Leader only: milliseconds since the last quorum acknowledgement.
    pub millis_since_quorum_ack: Option<u64>,
    pub members: Vec<MemberStatus>,
    /// Why it has stopped.
    pub failed: Option<String>,
}

impl Status {
    pub(super) fn of(view: &View, node: &str, metrics: &Metrics) -> Self {
        let membership = metrics.membership_config.membership();
        let voters: Vec<u64> = membership.voter_ids().collect();
        let seen = |(id, member): (&u64, &Member)| MemberStatus {
            member: member.clone(),
            voter: voters.contains(id),
            matched: metrics.replication.as_ref().and_then(|all| all.get(id)?.map(|id| id.index)),
        };
        let failed = metrics.running_state.as_ref().err().map(ToString::to_string);
        let part = match metrics.state {
            _ if failed.is_some() => RaftRole::Stopped,
            ServerState::Leader => RaftRole::Leader,
            ServerState::Follower => RaftRole::Follower,
            ServerState::Candidate => RaftRole::Candidate,
            ServerState::Learner => RaftRole::Learner,
            ServerState::Shutdown => RaftRole::Stopped,
        };
        Self {
            group: view.group.to_string(),
            node: node.to_owned(),
            part,
            term: metrics.current_term,
            leader: view.leader(metrics),
            last_entry: metrics.last_log_index,
            applied: metrics.last_applied.map(|id| id.index),
            snapshot: metrics.snapshot.map(|id| id.index),
            purged: metrics.purged.map(|id| id.index),
            millis_since_quorum_ack: since_quorum_ack(metrics).map(|since| since.as_millis() as u64),
            members: membership.nodes().map(seen).collect(),
            failed,
        }
    }

    /// The status as JSON. Terms are strings, since JSON parsers round large numbers.
    pub(crate) fn json(&self) -> Value {
        let member = |seen: &MemberStatus| {
            json!({
                "node": seen.member.node,
                "address": seen.member.address,
                "votes": seen.voter,
                "matched": seen.matched,
            })
        };
        let mut members: Vec<&MemberStatus> = self.members.iter().collect();
        members.sort_by_key(|seen| &seen.member.node);
        json!({
            "group": self.group,
            "part": format!("{:?}", self.part).to_lowercase(),
            "term": self.term.to_string(),
            "leader": self.leader.as_ref().map(|leader| leader.node.clone()),
            "last_entry": self.last_entry,
            "applied": self.applied,
            "snapshot": self.snapshot,
            "millis_since_quorum_ack": self.millis_since_quorum_ack,
            "members": members.into_iter().map(member).collect::<Vec<_>>(),
            "failed": self.failed,
        })
    }
}
