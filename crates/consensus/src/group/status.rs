//! What a member knows of its group, for operators.

use openraft::{RaftMetrics, ServerState};
use serde_json::{Value, json};

use crate::transport::View;
use crate::types::Member;

/// What a member is at the moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    Leader,
    Follower,
    /// It stands for election.
    Candidate,
    /// It has no vote: it is being added, or was removed, or knows of no members yet.
    Learner,
    Stopped,
}

/// One member, as seen from another.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Seen {
    pub member: Member,
    pub voter: bool,
    /// The last entry that it is known to have; only whoever leads knows.
    pub matched: Option<u64>,
}

/// See the module.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Status {
    pub group: String,
    pub node: String,
    pub part: Part,
    pub term: u64,
    /// `None` also when the last one has fallen silent.
    pub leader: Option<Member>,
    pub last_entry: Option<u64>,
    pub applied: Option<u64>,
    pub snapshot: Option<u64>,
    pub purged: Option<u64>,
    /// Since a majority last answered whoever leads, in milliseconds; only that one knows.
    pub millis_since_quorum_ack: Option<u64>,
    pub members: Vec<Seen>,
    /// Why it has stopped.
    pub failed: Option<String>,
}

impl Status {
    pub(super) fn of(view: &View, node: &str, metrics: &RaftMetrics<u64, Member>) -> Self {
        let membership = metrics.membership_config.membership();
        let voters: Vec<u64> = membership.voter_ids().collect();
        let seen = |(id, member): (&u64, &Member)| Seen {
            member: member.clone(),
            voter: voters.contains(id),
            matched: metrics.replication.as_ref().and_then(|all| all.get(id)?.map(|id| id.index)),
        };
        let failed = metrics.running_state.as_ref().err().map(ToString::to_string);
        let part = match metrics.state {
            _ if failed.is_some() => Part::Stopped,
            ServerState::Leader => Part::Leader,
            ServerState::Follower => Part::Follower,
            ServerState::Candidate => Part::Candidate,
            ServerState::Learner => Part::Learner,
            ServerState::Shutdown => Part::Stopped,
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
            millis_since_quorum_ack: metrics.millis_since_quorum_ack,
            members: membership.nodes().map(seen).collect(),
            failed,
        }
    }

    /// As operators see it. Terms are texts, since readers of JSON round large numbers.
    pub fn json(&self) -> Value {
        let member = |seen: &Seen| {
            json!({
                "node": seen.member.node,
                "address": seen.member.address,
                "votes": seen.voter,
                "matched": seen.matched,
            })
        };
        let mut members: Vec<&Seen> = self.members.iter().collect();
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
