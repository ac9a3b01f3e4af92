//! Core: how a member begins whose disk is empty. It can't know by itself whether it is new or has forgotten votes and entries
//! on which others rely, so it asks them first, as in the recovery of Viewstamped Replication (Liskov and Cowling 2012, 4.3).
//!
//! Whatever it had promised, it had promised to one of the others. When all of them have answered, the latest vote and the
//! longest log among them are therefore at least what it knew, and it behaves as if those had been its own.

use std::collections::BTreeMap;

use super::poll::Answer;
use super::standing::for_nobody_after;
use crate::types::{Ballot, Id, Member};

/// What such a member has heard so far.
#[derive(Debug)]
pub(super) struct Blank {
    pub member: u64,
    pub founders: BTreeMap<u64, Member>,
    pub answers: BTreeMap<u64, Answer>,
}

/// How it may begin.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Begin {
    /// The group is new.
    Found,
    /// With this vote; it votes for nobody who has less than `owed`, itself included.
    Rejoin { vote: Ballot, owed: Id },
}

/// Why it may not yet. The operator's to mend, if it lasts.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Waits {
    #[error("its folder is empty, and only all others together can say whether the group is new; start {}", .0.join(", "))]
    Witnesses(Vec<String>),
    #[error("it knows of no group that counts it among its members; `linkstead raft add` takes it in")]
    Stranger,
    #[error(
        "most members have empty folders, and what they answered may be lost; see `linkstead raft restore`"
    )]
    Lost,
}

impl Blank {
    /// Who has a vote, by the longest log that was heard of: the configuration may be old.
    pub fn voters(&self) -> BTreeMap<u64, Member> {
        let knowing = self.answers.values().filter(|answer| answer.membership.log_id().is_some());
        match knowing.max_by_key(|answer| (answer.last, *answer.membership.log_id())) {
            Some(answer) => crate::types::voters(&answer.membership),
            None => self.founders.clone(),
        }
    }

    pub fn judge(&self) -> Result<Begin, Waits> {
        let mut others = self.voters();
        let half = others.len() / 2;
        others.remove(&self.member).ok_or(Waits::Stranger)?;
        let silent = others.iter().filter(|(id, _)| !self.answers.contains_key(id));
        let silent: Vec<String> = silent.map(|(_, member)| member.node.clone()).collect();
        if !silent.is_empty() {
            return Err(Waits::Witnesses(silent));
        }
        let answers = || self.answers.values();
        // The first entry only names the founders.
        let Some(owed) = answers().filter_map(|answer| answer.last).max().filter(|last| last.index > 0)
        else {
            return Ok(Begin::Found);
        };
        let blank =
            others.keys().filter_map(|id| self.answers.get(id)).filter(|answer| answer.last.is_none());
        if 1 + blank.count() > half {
            return Err(Waits::Lost);
        }
        let latest = answers().map(|answer| answer.vote.leader_id).max().unwrap_or_default();
        let vote = Ballot::new(latest.term, latest.node_id);
        // A leader never unlearns how far a member was: its term must end. So must one of this member's own.
        let ends = latest.node_id == self.member || answers().any(|answer| answer.relies);
        Ok(Begin::Rejoin { vote: if ends { for_nobody_after(&vote) } else { vote }, owed })
    }
}

#[cfg(test)]
mod tests {
    use super::super::standing::tests::{entry, members};
    use super::*;

    /// The third of three founders.
    fn judge<const N: usize>(answers: [(u64, Answer); N]) -> Result<Begin, Waits> {
        let founders = crate::types::voters(&members(&[&[1, 2, 3]]));
        Blank { member: 3, founders, answers: answers.into() }.judge()
    }

    fn has(last: u64) -> Answer {
        let (vote, membership) = (Ballot::new_committed(2, 1), members(&[&[1, 2, 3]]));
        Answer { vote, last: entry(last), membership, ..Answer::default() }
    }

    #[test]
    fn a_group_is_founded_when_all_say_that_there_is_none() {
        assert_eq!(judge([]), Err(Waits::Witnesses(vec!["n1".into(), "n2".into()])));
        assert_eq!(judge([(1, has(0))]), Err(Waits::Witnesses(vec!["n2".into()])));
        assert_eq!(judge([(1, has(0)), (2, Answer::default())]), Ok(Begin::Found));
        assert_eq!(judge([(1, Answer::default()), (2, has(7))]), Err(Waits::Lost));
    }

    #[test]
    fn who_comes_back_takes_on_the_most_that_anybody_knows() {
        let rejoin =
            |term, member| Ok(Begin::Rejoin { vote: Ballot::new(term, member), owed: entry(9).unwrap() });
        assert_eq!(judge([(2, has(7))]), Err(Waits::Witnesses(vec!["n1".into()])));
        assert_eq!(
            judge([(1, has(9)), (2, has(7))]),
            rejoin(2, 1),
            "nobody relies on it, so nobody is disturbed"
        );
        assert_eq!(judge([(1, Answer { relies: true, ..has(9) }), (2, has(7))]), rejoin(3, 0));
        assert_eq!(judge([(1, has(9)), (2, Answer { vote: Ballot::new(5, 3), ..has(7) })]), rejoin(6, 0));
    }

    #[test]
    fn the_members_of_today_count_and_not_the_founders() {
        let among = |voters: &[u64]| Answer { membership: members(&[voters]), ..has(9) };
        assert_eq!(judge([(1, among(&[1, 3, 4])), (2, has(7))]), Err(Waits::Witnesses(vec!["n4".into()])));
        assert_eq!(judge([(1, among(&[1, 2]))]), Err(Waits::Stranger));
    }
}
