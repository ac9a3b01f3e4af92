//! Core: what a member does next about the lead, by where it stands.
//!
//! Nobody raises its term before a majority has said that it would vote (pre-vote; Ongaro's dissertation, 9.6), and who leads
//! gives up when it reaches no majority (check-quorum; there, 6.2). Each needs the other.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use crate::types::{Ballot, Id, Members};

/// How often who leads says so.
pub(crate) const HEARTBEAT: Duration = Duration::from_millis(100);
/// How long a member has to answer, its disk included.
pub(crate) const CALL: Duration = Duration::from_millis(300);
/// How long who has heard of a leader votes for nobody else: all of them, so that whoever leads knows what it may rely on.
pub(crate) const LEASE: Duration = Duration::from_millis(400);
/// After so long a silence of the leader the first member stands, and each further one a [`SLOT`] later.
pub(crate) const ELECTION: Duration = Duration::from_millis(600);
const SLOT: Duration = Duration::from_millis(50);
/// The number of no member.
pub(super) const NOBODY: u64 = 0;

/// What a member knows of itself at one moment.
#[derive(Debug, Clone, Default)]
pub(crate) struct Standing {
    pub member: u64,
    pub vote: Ballot,
    /// Since it last voted or heard of whom it voted for.
    pub quiet: Duration,
    pub last: Option<Id>,
    /// It may have had entries up to this one on a disk that it lost.
    pub owed: Option<Id>,
    pub membership: Arc<Members>,
    pub leads: bool,
    /// Of who leads: since a majority last answered. `None`: none has yet.
    pub unanswered: Option<Duration>,
    /// Its disk takes no entries.
    pub full: bool,
}

/// What is to be done.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Next {
    /// Nothing, for so long.
    Wait(Duration),
    /// Ask who would vote, and stand if a majority would.
    Stand,
    /// Say that it leads.
    Beat,
    /// Ask who is there, and resign unless a majority is. One that takes a long snapshot answers no beats, and is there.
    Doubt,
    /// Let somebody else lead.
    Resign,
}

impl Standing {
    pub(super) fn next(&self) -> Next {
        let alone = self.is_majority(&BTreeSet::new());
        if self.leads {
            return match self.unanswered.unwrap_or(self.quiet) {
                _ if alone => Next::Beat,
                _ if self.full => Next::Resign,
                unanswered if unanswered >= 2 * ELECTION => Next::Doubt,
                _ => Next::Beat,
            };
        }
        let slot = self.membership.voter_ids().position(|voter| voter == self.member);
        let fit = self.last >= self.owed && (alone || !self.full);
        let Some(slot) = slot.filter(|_| fit) else { return Next::Wait(HEARTBEAT) };
        let patience = match self.vote {
            Ballot { committed: true, .. } => ELECTION,
            Ballot { leader_id, .. } if leader_id.node_id == NOBODY => CALL,
            // Three writes to disks lie between a vote and the winner's first word.
            Ballot { .. } => 3 * CALL,
        };
        let due = patience + SLOT * slot as u32;
        if alone || self.quiet >= due { Next::Stand } else { Next::Wait(HEARTBEAT.min(due - self.quiet)) }
    }

    /// Its vote, if it has not heard of whom that makes the leader for as long as it takes to elect another.
    pub(super) fn lapsed_vote(&self) -> Option<Ballot> {
        Some(self.vote).filter(|_| !self.leads && self.quiet >= ELECTION)
    }

    /// Whether it would vote now for a member whose log ends with `last`.
    pub fn would_vote(&self, last: Option<Id>) -> bool {
        let follows = self.vote.committed && self.quiet <= LEASE;
        let is_followed = self.leads && self.unanswered.is_some_and(|since| since < LEASE);
        let known = self.last.max(self.owed);
        !follows && !is_followed && known.is_some() && last >= known
    }

    /// Whether this member and these others are a majority; while members change, of the old ones and of the new ones. The
    /// first election takes all: a founder that has written nothing down yet could not replace a leader that is lost.
    pub(super) fn is_majority(&self, others: &BTreeSet<u64>) -> bool {
        let with_us = |voter: &&u64| **voter == self.member || others.contains(voter);
        let configs = self.membership.membership().get_joint_config();
        let first = self.last.is_some_and(|last| last.index == 0);
        let needed = |voters: usize| if first { voters } else { voters / 2 + 1 };
        configs.iter().all(|voters| voters.iter().filter(with_us).count() >= needed(voters.len()))
    }
}

/// A vote that ends every lead up to that of `vote`, and yields to whoever stands next.
pub(crate) fn for_nobody_after(vote: &Ballot) -> Ballot {
    Ballot::new(vote.leader_id.term + 1, NOBODY)
}

#[cfg(test)]
pub(super) mod tests {
    use std::collections::BTreeMap;

    use openraft::{CommittedLeaderId, Membership};

    use super::*;
    use crate::types::Member;

    pub fn entry(index: u64) -> Option<Id> {
        Some(Id::new(CommittedLeaderId::new(2, 1), index))
    }

    pub fn members(configs: &[&[u64]]) -> Arc<Members> {
        let member = |id: u64| (id, Member { node: format!("n{id}"), address: String::new() });
        let nodes: BTreeMap<_, _> = configs.concat().into_iter().map(member).collect();
        let configs = configs.iter().map(|voters| voters.iter().copied().collect()).collect();
        Arc::new(Members::new(entry(0), Membership::new(configs, nodes)))
    }

    fn follower(member: u64, quiet_ms: u64) -> Standing {
        let (vote, quiet) = (Ballot::new_committed(2, 1), Duration::from_millis(quiet_ms));
        Standing {
            member,
            vote,
            quiet,
            last: entry(9),
            membership: members(&[&[1, 2, 3]]),
            ..Standing::default()
        }
    }

    /// Holds: A65.
    #[test]
    fn members_stand_one_after_another_and_only_after_several_missed_beats() {
        let stands = |member| (0..5_000).find(|ms| follower(member, *ms).next() == Next::Stand);
        assert_eq!([1, 2, 3, 4].map(stands), [Some(600), Some(650), Some(700), None]);
        assert!(ELECTION > LEASE && LEASE > 3 * HEARTBEAT);
    }

    #[test]
    fn who_could_not_lead_does_not_stand() {
        assert_eq!(Standing { full: true, ..follower(2, 900) }.next(), Next::Wait(HEARTBEAT));
        assert_eq!(Standing { owed: entry(10), ..follower(2, 900) }.next(), Next::Wait(HEARTBEAT));
        assert_eq!(Standing { owed: entry(9), ..follower(2, 900) }.next(), Next::Stand);
    }

    #[test]
    fn nobody_would_vote_who_has_a_leader_or_knows_more() {
        assert!(follower(2, 401).would_vote(entry(9)));
        assert!(!follower(2, 400).would_vote(entry(9)));
        assert!(!follower(2, 401).would_vote(entry(8)));
        assert!(!Standing { owed: entry(10), ..follower(2, 401) }.would_vote(entry(9)));
        assert!(
            !Standing { leads: true, unanswered: Some(HEARTBEAT), ..follower(1, 900) }.would_vote(entry(9))
        );
        assert!(!Standing::default().would_vote(entry(9)), "it has forgotten everything");
    }

    #[test]
    fn an_election_under_way_is_given_time_for_slow_disks() {
        let voted = |ms| Standing { vote: Ballot::new(3, 2), ..follower(1, ms) }.next();
        assert_eq!((voted(800), voted(900)), (Next::Wait(HEARTBEAT), Next::Stand));
    }

    #[test]
    fn a_leader_that_is_not_answered_doubts() {
        let next = |ms| Standing { leads: true, ..follower(1, ms) }.next();
        assert_eq!((next(1_199), next(1_200)), (Next::Beat, Next::Doubt));
    }

    #[test]
    fn the_first_election_takes_all_founders() {
        let founder = Standing { last: entry(0), ..follower(1, 900) };
        assert!(!founder.is_majority(&[2].into()) && founder.is_majority(&[2, 3].into()));
    }

    /// Holds: A63.
    #[test]
    fn a_majority_is_more_than_half_of_the_old_and_of_the_new() {
        let is = |configs: &[&[u64]], others: &[u64]| {
            Standing { membership: members(configs), ..follower(1, 0) }
                .is_majority(&others.iter().copied().collect())
        };
        assert!(is(&[&[1]], &[]) && is(&[&[1, 2, 3]], &[3]) && is(&[&[1, 2, 3], &[1, 2, 3, 4]], &[2, 4]));
        assert!(!is(&[&[1, 2]], &[]) && !is(&[&[1, 2, 3]], &[4]) && !is(&[&[1, 2, 3], &[1, 2, 3, 4]], &[2]));
    }
}
