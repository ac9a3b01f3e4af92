//! Core: decides a member's next step in leader election.
//!
//! A member raises its term only after a majority has agreed to vote for it (pre-vote; Ongaro's dissertation,
//! 9.6), and a leader steps down when it reaches no majority (check-quorum; 6.2). Each needs the other.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use crate::types::{Ballot, Id, Members};

/// The leader's heartbeat interval.
pub(crate) const HEARTBEAT: Duration = Duration::from_millis(100);
/// Timeout of a call to a member, including its disk write.
pub(crate) const CALL: Duration = Duration::from_millis(300);
/// How long a follower refuses other candidates after a heartbeat. Equal on all members, so the leader can
/// rely on it.
pub(crate) const LEASE: Duration = Duration::from_millis(400);
/// Election timeout of the first voter. Each further voter waits one more [`SLOT`].
pub(crate) const ELECTION: Duration = Duration::from_millis(600);
const SLOT: Duration = Duration::from_millis(50);
/// How long the other members leave the election to the target of a leadership transfer. If the target fails, the
/// group must have a leader again before the shortest lease of a provider ends.
const TRANSFER: Duration = Duration::from_millis(1_100);
/// An ID that no member has.
pub(super) const NOBODY: u64 = 0;

/// A member's election state at one instant.
#[derive(Debug, Clone)]
pub(crate) struct ElectionState {
    pub member: u64,
    pub vote: Ballot,
    /// Time since it last voted or received a message from the member it voted for.
    pub quiet: Duration,
    pub last: Option<Id>,
    /// It may have acknowledged entries up to this one before losing its disk.
    pub owed: Option<Id>,
    pub membership: Arc<Members>,
    pub leads: bool,
    /// Leader only: time since the last quorum acknowledgement, if there was one.
    pub unanswered: Option<Duration>,
    /// Its disk is too full for new entries, or hangs.
    pub cannot_write: bool,
    /// The vote of the last leader that announced a transfer to another member, and the time since.
    pub transfer: Option<(Ballot, Duration)>,
}

/// The next election step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Next {
    /// Wait this long.
    Wait(Duration),
    /// Run a pre-vote, and become a candidate if it succeeds.
    Campaign,
    /// Send a heartbeat.
    Heartbeat,
    /// Poll the members, and step down unless a majority responds. A member installing a large snapshot is
    /// alive but acknowledges no heartbeats.
    CheckQuorum,
    /// Step down.
    StepDown,
}

impl ElectionState {
    pub(super) fn next(&self) -> Next {
        let alone = self.is_majority(&BTreeSet::new());
        if self.leads {
            return match self.unanswered.unwrap_or(self.quiet) {
                _ if alone => Next::Heartbeat,
                _ if self.cannot_write => Next::StepDown,
                unanswered if unanswered >= 2 * ELECTION => Next::CheckQuorum,
                _ => Next::Heartbeat,
            };
        }
        let slot = self.membership.voter_ids().position(|voter| voter == self.member);
        let fit = self.last >= self.owed && (alone || !self.cannot_write) && !self.awaits_transfer();
        let Some(slot) = slot.filter(|_| fit) else { return Next::Wait(HEARTBEAT) };
        let patience = match self.vote {
            Ballot { committed: true, .. } => ELECTION,
            Ballot { leader_id, .. } if leader_id.node_id == NOBODY => CALL,
            // Three disk writes lie between a vote and the winner's first heartbeat.
            Ballot { .. } => 3 * CALL,
        };
        let due = patience + SLOT * slot as u32;
        if alone || self.quiet >= due { Next::Campaign } else { Next::Wait(HEARTBEAT.min(due - self.quiet)) }
    }

    /// Whether the target of a transfer may still be elected. The wait ends with any new leader.
    fn awaits_transfer(&self) -> bool {
        self.transfer
            .is_some_and(|(vote, since)| since < TRANSFER && (self.vote == vote || !self.vote.committed))
    }

    /// Its vote, if that leader has sent nothing for an election timeout.
    pub(super) fn lapsed_vote(&self) -> Option<Ballot> {
        (!self.leads && self.quiet >= ELECTION).then_some(self.vote)
    }

    /// Whether it would vote now for a member whose log ends with `last`.
    pub fn would_vote(&self, last: Option<Id>) -> bool {
        let follows = self.vote.committed && self.quiet <= LEASE;
        let is_followed = self.leads && self.unanswered.is_some_and(|since| since < LEASE);
        let known = self.last.max(self.owed);
        !follows && !is_followed && known.is_some() && last >= known
    }

    /// Whether this member and `others` are a majority (of both configurations during joint consensus). The
    /// first election needs all founders: one that has persisted nothing could not replace a lost leader.
    pub(super) fn is_majority(&self, others: &BTreeSet<u64>) -> bool {
        let with_us = |voter: &&u64| **voter == self.member || others.contains(voter);
        let configs = self.membership.membership().get_joint_config();
        let first = self.last.is_some_and(|last| last.index == 0);
        let needed = |voters: usize| if first { voters } else { voters / 2 + 1 };
        configs.iter().all(|voters| voters.iter().filter(with_us).count() >= needed(voters.len()))
    }
}

/// A vote that ends every term up to that of `vote` and yields to the next candidate.
pub(super) fn for_nobody_after(vote: &Ballot) -> Ballot {
    Ballot::new(vote.leader_id.term + 1, NOBODY)
}

#[cfg(test)]
pub(super) mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::types::{Member, Membership, entry_id};

    impl Default for ElectionState {
        fn default() -> Self {
            Self {
                member: 0,
                vote: Ballot::new(0, NOBODY),
                quiet: Duration::ZERO,
                last: None,
                owed: None,
                membership: Arc::default(),
                leads: false,
                unanswered: None,
                cannot_write: false,
                transfer: None,
            }
        }
    }

    pub fn entry(index: u64) -> Option<Id> {
        Some(entry_id(2, 1, index))
    }

    pub fn members(configs: &[&[u64]]) -> Arc<Members> {
        let member = |id: u64| (id, Member { node: format!("n{id}"), address: String::new() });
        let nodes: BTreeMap<_, _> = configs.concat().into_iter().map(member).collect();
        let configs = configs.iter().map(|voters| voters.iter().copied().collect()).collect();
        Arc::new(Members::new(entry(0), Membership::new(configs, nodes).unwrap()))
    }

    fn follower(member: u64, quiet_ms: u64) -> ElectionState {
        let (vote, quiet) = (Ballot::new_committed(2, 1), Duration::from_millis(quiet_ms));
        ElectionState {
            member,
            vote,
            quiet,
            last: entry(9),
            membership: members(&[&[1, 2, 3]]),
            ..ElectionState::default()
        }
    }

    #[test]
    fn election_timeouts_are_staggered() {
        let stands = |member| (0..5_000).find(|ms| follower(member, *ms).next() == Next::Campaign);
        assert_eq!([1, 2, 3, 4].map(stands), [Some(600), Some(650), Some(700), None]);
        assert!(ELECTION > LEASE && LEASE > 3 * HEARTBEAT);
    }

    #[test]
    fn full_or_lagging_member_is_no_candidate() {
        assert_eq!(ElectionState { cannot_write: true, ..follower(2, 900) }.next(), Next::Wait(HEARTBEAT));
        assert_eq!(ElectionState { owed: entry(10), ..follower(2, 900) }.next(), Next::Wait(HEARTBEAT));
        assert_eq!(ElectionState { owed: entry(9), ..follower(2, 900) }.next(), Next::Campaign);
    }

    #[test]
    fn pre_vote_is_denied_with_leader_or_longer_log() {
        assert!(follower(2, 401).would_vote(entry(9)));
        assert!(!follower(2, 400).would_vote(entry(9)));
        assert!(!follower(2, 401).would_vote(entry(8)));
        assert!(!ElectionState { owed: entry(10), ..follower(2, 401) }.would_vote(entry(9)));
        assert!(
            !ElectionState { leads: true, unanswered: Some(HEARTBEAT), ..follower(1, 900) }
                .would_vote(entry(9))
        );
        assert!(!ElectionState::default().would_vote(entry(9)), "its log is empty");
    }

    #[test]
    fn running_election_allows_for_slow_disks() {
        let voted = |ms| ElectionState { vote: Ballot::new(3, 2), ..follower(1, ms) }.next();
        assert_eq!((voted(800), voted(900)), (Next::Wait(HEARTBEAT), Next::Campaign));
    }

    #[test]
    fn unacknowledged_leader_checks_quorum() {
        let next = |ms| ElectionState { leads: true, ..follower(1, ms) }.next();
        assert_eq!((next(1_199), next(1_200)), (Next::Heartbeat, Next::CheckQuorum));
    }

    #[test]
    fn first_election_needs_all_founders() {
        let founder = ElectionState { last: entry(0), ..follower(1, 900) };
        assert!(!founder.is_majority(&[2].into()) && founder.is_majority(&[2, 3].into()));
    }

    #[test]
    fn joint_consensus_needs_both_majorities() {
        let is = |configs: &[&[u64]], others: &[u64]| {
            ElectionState { membership: members(configs), ..follower(1, 0) }
                .is_majority(&others.iter().copied().collect())
        };
        assert!(is(&[&[1]], &[]) && is(&[&[1, 2, 3]], &[3]) && is(&[&[1, 2, 3], &[1, 2, 3, 4]], &[2, 4]));
        assert!(!is(&[&[1, 2]], &[]) && !is(&[&[1, 2, 3]], &[4]) && !is(&[&[1, 2, 3], &[1, 2, 3, 4]], &[2]));
    }
}
