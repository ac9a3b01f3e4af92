//! Core: recovery of a member that starts with an empty log. It cannot know whether it is new or has lost
//! votes and entries that others rely on, so it polls them first, as in Viewstamped Replication's recovery
//! (Liskov and Cowling 2012, 4.3).
//!
//! Every vote or acknowledgement it gave went to another member. Once all have responded, their latest vote
//! and longest log cover whatever it lost, and it adopts both.

use std::collections::BTreeMap;

use super::poll::Answer;
use super::state::{NOBODY, for_nobody_after};
use crate::types::{Ballot, Id, Member};

/// Poll responses collected by a recovering member.
#[derive(Debug)]
pub(super) struct Recovery {
    pub member: u64,
    pub founders: BTreeMap<u64, Member>,
    pub answers: BTreeMap<u64, Answer>,
}

/// How the member may start.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum StartMode {
    /// The group is new.
    Found,
    /// Rejoin with this vote, and vote for no member (itself included) whose log ends before `owed`.
    Rejoin { vote: Ballot, owed: Id },
}

/// Why the member cannot start yet. Needs an operator if it persists.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum JoinBlocked {
    #[error("the data directory is empty, and all other members must confirm whether the group is new; start {}", .0.join(", "))]
    Unpolled(Vec<String>),
    #[error("this node is not a member of any known Raft group; add it with `linkstead raft add`")]
    NotMember,
    #[error(
        "most members have empty data directories, so committed entries may be lost; see `linkstead \
             raft restore`"
    )]
    Lost,
}

impl Recovery {
    /// The voters according to the longest reported log, since the configured founders may be outdated.
    pub fn voters(&self) -> BTreeMap<u64, Member> {
        let knowing = self.answers.values().filter(|answer| answer.membership.log_id().is_some());
        match knowing.max_by_key(|answer| (answer.last, *answer.membership.log_id())) {
            Some(answer) => crate::types::voters(&answer.membership),
            None => self.founders.clone(),
        }
    }

    pub fn decide(&self) -> Result<StartMode, JoinBlocked> {
        let mut others = self.voters();
        let half = others.len() / 2;
        others.remove(&self.member).ok_or(JoinBlocked::NotMember)?;
        let silent = others.iter().filter(|(id, _)| !self.answers.contains_key(id));
        let silent: Vec<String> = silent.map(|(_, member)| member.node.clone()).collect();
        if !silent.is_empty() {
            return Err(JoinBlocked::Unpolled(silent));
        }
        let answers = || self.answers.values();
        // The first entry only names the founders.
        let Some(owed) = answers().filter_map(|answer| answer.last).max().filter(|last| last.index > 0)
        else {
            return Ok(StartMode::Found);
        };
        let blank =
            others.keys().filter_map(|id| self.answers.get(id)).filter(|answer| answer.last.is_none());
        if 1 + blank.count() > half {
            return Err(JoinBlocked::Lost);
        }
        let latest = answers().map(|answer| answer.vote.leader_id).max();
        let vote = latest.map_or(Ballot::new(0, NOBODY), |latest| Ballot::new(latest.term, latest.node_id));
        // A leader never lowers a member's match index, so its term must end. So must this member's own term.
        let ends = vote.leader_id.node_id == self.member || answers().any(|answer| answer.relies);
        Ok(StartMode::Rejoin { vote: if ends { for_nobody_after(&vote) } else { vote }, owed })
    }
}

#[cfg(test)]
mod tests {
    use super::super::state::tests::{entry, members};
    use super::*;

    /// The third of three founders.
    fn decide<const N: usize>(answers: [(u64, Answer); N]) -> Result<StartMode, JoinBlocked> {
        let founders = crate::types::voters(&members(&[&[1, 2, 3]]));
        Recovery { member: 3, founders, answers: answers.into() }.decide()
    }

    fn has(last: u64) -> Answer {
        let (vote, membership) = (Ballot::new_committed(2, 1), members(&[&[1, 2, 3]]));
        Answer { vote, last: entry(last), membership, ..Answer::default() }
    }

    #[test]
    fn group_bootstraps_when_all_logs_are_empty() {
        assert_eq!(decide([]), Err(JoinBlocked::Unpolled(vec!["n1".into(), "n2".into()])));
        assert_eq!(decide([(1, has(0))]), Err(JoinBlocked::Unpolled(vec!["n2".into()])));
        assert_eq!(decide([(1, has(0)), (2, Answer::default())]), Ok(StartMode::Found));
        assert_eq!(decide([(1, Answer::default()), (2, has(7))]), Err(JoinBlocked::Lost));
    }

    #[test]
    fn rejoin_adopts_latest_vote_and_longest_log() {
        let rejoin =
            |term, member| Ok(StartMode::Rejoin { vote: Ballot::new(term, member), owed: entry(9).unwrap() });
        assert_eq!(decide([(2, has(7))]), Err(JoinBlocked::Unpolled(vec!["n1".into()])));
        assert_eq!(
            decide([(1, has(9)), (2, has(7))]),
            rejoin(2, 1),
            "no leader relies on it, so the term continues"
        );
        assert_eq!(decide([(1, Answer { relies: true, ..has(9) }), (2, has(7))]), rejoin(3, 0));
        assert_eq!(decide([(1, has(9)), (2, Answer { vote: Ballot::new(5, 3), ..has(7) })]), rejoin(6, 0));
    }

    #[test]
    fn current_members_override_founders() {
        let among = |voters: &[u64]| Answer { membership: members(&[voters]), ..has(9) };
        assert_eq!(
            decide([(1, among(&[1, 3, 4])), (2, has(7))]),
            Err(JoinBlocked::Unpolled(vec!["n4".into()]))
        );
        assert_eq!(decide([(1, among(&[1, 2]))]), Err(JoinBlocked::NotMember));
    }
}
