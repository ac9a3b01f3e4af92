//! Membership changes and leadership transfer.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base::NodeId;
use node::admin::Change;
use openraft::ChangeMembers;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{ClientWriteError, RaftError};
use prost::Message;
use tokio::task::JoinSet;
use wire::raft as message;

use super::{Error, Group, RaftRole};
use crate::election::{self, CALL, HEARTBEAT, LEASE};
use crate::machine::Machine;
use crate::types::{Id, Member, Membership, Metrics, member_id, voters, write_vote};

/// Timeout of each step of a leadership transfer.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);
/// Timeout of the reachability check of a new member.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);
/// Seven voters survive the loss of three; more only add latency.
const VOTERS_MAX: usize = 7;

impl<M: Machine> Group<M> {
    /// Adds a member as a learner, and promotes it to voter once it has caught up. Its process must be
    /// running, without founders. It has ten minutes to catch up, during which other changes may proceed.
    /// After that, or if the future is dropped, it stays a learner and the call can be repeated.
    ///
    /// # Errors
    ///
    /// [`Error::Refused`] if there are too many voters, its ID collides with another member's, or it is
    /// unreachable, does not catch up or is removed meanwhile. Also the errors of a proposal.
    pub async fn add(&self, member: Member) -> Result<(), Error> {
        let node = NodeId::new(&member.node).map_err(|error| Error::Refused(error.to_string()))?;
        let id = member_id(&node);
        let is_member = || self.0.view.membership().membership().get_node(&id) == Some(&member);
        let alone = self.0.changes.lock().await;
        self.can_be_voter(id, &member)?;
        self.stays(None)?;
        if self.greet(&member).await?.last.is_none() && is_member() && !self.0.view.is_newcomer(id) {
            return Err(Error::Refused(format!(
                "{node} is a member but has lost its data directory; remove it first"
            )));
        }
        let added = Some(self.change(ChangeMembers::AddNodes([(id, member.clone())].into())).await?);
        drop(alone);
        let knows = || id == self.0.view.member || self.0.view.matched(id) >= added;
        let removed = || *self.0.view.membership().log_id() > added && !is_member();
        let over = |status: &super::Status| knows() || removed() || status.part != RaftRole::Leader;
        drop(self.wait(Change::LEARNING_MAX, over).await);
        let _alone = self.0.changes.lock().await;
        if removed() {
            return Err(Error::Refused(format!("{node} was removed while it was catching up")));
        }
        if !knows() {
            self.has_quorum_ack()?;
            return Err(Error::Refused(format!(
                "{node} has not caught up and is still a learner; add it again, or remove it"
            )));
        }
        self.can_be_voter(id, &member)?;
        self.stays(None)?;
        self.change(ChangeMembers::AddVoterIds(BTreeSet::from([id]))).await?;
        Ok(())
    }

    /// Commits a membership change, and returns the ID of its last entry.
    async fn change(&self, changes: ChangeMembers<u64, Member>) -> Result<Id, Error> {
        // openraft rejects a change until the leader has committed an entry of its own term.
        let has_committed = |metrics: &Metrics| {
            metrics.cluster_committed.is_some_and(|id| id.leader_id == metrics.vote.leader_id)
        };
        let waited = tokio::time::timeout(self.0.config.patience, self.0.view.wait_as_leader(has_committed));
        waited.await.map_err(|_| Error::NoQuorum)?;

        match self.0.raft.change_membership(changes, false).await {
            Ok(written) => Ok(written.log_id),
            // A joint change has two entries, and this may concern the second.
            Err(RaftError::APIError(ClientWriteError::ForwardToLeader(_))) => Err(Error::Unknown),
            Err(error) => Err(error.into()),
        }
    }

    /// Checks that `member` can become a voter alongside the current members.
    fn can_be_voter(&self, id: u64, member: &Member) -> Result<(), Error> {
        let membership = self.0.view.membership();
        let known = membership.membership().get_node(&id);
        if let Some(other) = known.filter(|known| known.node != member.node) {
            let text = format!("{} and {} hash to the same member ID; rename one", member.node, other.node);
            return Err(Error::Refused(text));
        }
        let voters: BTreeSet<u64> = membership.voter_ids().collect();
        if !voters.contains(&id) && voters.len() >= VOTERS_MAX {
            return Err(Error::Refused(format!("a group has at most {VOTERS_MAX} voters; remove one first")));
        }
        // openraft would keep the old address.
        if known.is_some_and(|known| known.address != member.address) {
            let text = format!("{} is already a member at another address; remove it first", member.node);
            return Err(Error::Refused(text));
        }
        Ok(())
    }

    /// Checks that `member` is reachable. An unreachable voter could cost the quorum that is needed to remove
    /// it.
    async fn greet(&self, member: &Member) -> Result<election::Answer, Error> {
        let (peer_conn, _visit) = self.0.peer_conns.visit(member.clone());
        let poll = message::Poll { sender: Some(self.0.view.sender()), last: None };
        election::ask(&peer_conn, &poll, PROBE_TIMEOUT).await.map_err(|why| {
            let Member { node, address } = member;
            Error::Refused(format!(
                "failed to reach {node} at {address}: {why}; start it first. Nothing was changed"
            ))
        })
    }

    /// Removes another member.
    ///
    /// # Errors
    ///
    /// [`Error::Refused`] if `node` is not a member, or is this one, which must [transfer](Self::transfer)
    /// leadership first. Also the errors of a proposal.
    pub async fn remove(&self, node: &NodeId) -> Result<(), Error> {
        let id = member_id(node);
        let _alone = self.0.changes.lock().await;
        let membership = self.0.view.membership();
        if membership.membership().get_node(&id).is_none() {
            return Err(Error::Refused(format!("{node} is not a member")));
        }
        let changes = match membership.voter_ids().any(|voter| voter == id) {
            true => ChangeMembers::RemoveVoters(BTreeSet::from([id])),
            false => ChangeMembers::RemoveNodes(BTreeSet::from([id])),
        };
        self.stays(Some(id))?;
        self.change(changes).await?;
        Ok(())
    }

    /// Checks that this member is the leader and remains a voter after `leaving` is removed and any
    /// interrupted change completes.
    ///
    /// If it removed itself and crashed before replicating that entry, it would not be a candidate, yet would
    /// deny its vote to the others for their shorter logs. No leader could ever be elected.
    fn stays(&self, leaving: Option<u64>) -> Result<(), Error> {
        self.has_quorum_ack()?;
        let me = self.0.view.member;
        if leaving != Some(me) && is_final_voter(self.0.view.membership().membership(), me) {
            return Ok(());
        }
        Err(Error::Refused(format!(
            "this would remove the leader, {}; transfer leadership (`raft transfer`) and send the \
                 request to the new leader",
            self.0.me.node
        )))
    }

    /// Transfers leadership: stops sending heartbeats until the followers' leases expire, then has `node`
    /// start an election while the others wait. Concurrent proposals may need a retry.
    ///
    /// # Errors
    ///
    /// [`Error::Refused`] if `node` is not a voter or lags too far; [`Error::NotLeader`]; [`Error::Unknown`]
    /// if it was not elected in time, in which case this member may still be the leader.
    pub async fn transfer(&self, node: &NodeId) -> Result<(), Error> {
        let id = member_id(node);
        let _alone = self.0.changes.lock().await;
        self.leads()?;
        if id == self.0.view.member {
            return Ok(());
        }
        let membership = self.0.view.membership();
        let member = membership.membership().get_node(&id).cloned();
        let voter = membership.voter_ids().any(|voter| voter == id);
        let Some(member) = member.filter(|_| voter) else {
            return Err(Error::Refused(format!("{node} is not a voter")));
        };
        let silent = TransferGuard::begin(self);
        // Proposals are paused, so the target is up to date once it has the entries in flight.
        let caught_up = |status: &super::Status| {
            let last = status.last_entry;
            status.members.iter().any(|seen| seen.member.node == node.as_str() && seen.matched == last)
        };
        if self.wait(TRANSFER_TIMEOUT, caught_up).await.is_err() {
            return Err(Error::Refused(format!("{node} is too far behind to become the leader")));
        }

        let vote = self.0.raft.metrics().borrow_watched().vote;
        silent.deepen();
        self.0.view.observe_transfer(vote);
        self.announce_transfer(id).await;
        tokio::time::sleep(LEASE).await;

        let elect = message::Elect { sender: Some(self.0.view.sender()), vote: Some(write_vote(&vote)) };
        let peer_conn = self.0.peer_conns.to(id, &member);
        let asked = peer_conn
            .call::<message::ElectAnswer>(message::ELECT, &[], &elect.encode_to_vec(), TRANSFER_TIMEOUT)
            .await;
        asked.map_err(|error| Error::Refused(format!("failed to start an election on {node}: {error}")))?;
        let leads = |status: &super::Status| status.leader.as_ref().is_some_and(|l| l.node == node.as_str());
        let elected = self.wait(TRANSFER_TIMEOUT, leads).await;
        drop(silent);
        elected.map(drop).map_err(|_| Error::Unknown)
    }

    /// Asks the other voters to leave the election to `target`. Their timers expire soon after their leases, so
    /// any delay would otherwise let one of them win.
    async fn announce_transfer(&self, target: u64) {
        let mut others = voters(&self.0.view.membership());
        others.retain(|id, _| ![target, self.0.view.member].contains(id));

        let mut asked = JoinSet::new();
        for (id, member) in others {
            let peer_conn = self.0.peer_conns.to(id, &member);
            let poll = message::Poll { sender: Some(self.0.view.sender()), last: None };
            let body =
                [poll.encode_to_vec(), message::PollOptions { transfers: true }.encode_to_vec()].concat();
            asked.spawn(async move {
                peer_conn.call::<message::PollAnswer>(message::POLL, &[], &body, CALL).await
            });
        }

        // A lease starts when the last entries arrive, which the responses follow. A dead voter must not delay this.
        let _ = tokio::time::timeout(HEARTBEAT, async { while asked.join_next().await.is_some() {} }).await;
        // A cancelled call would mark its connection as unresponsive.
        asked.detach_all();
    }
}

/// Returns whether `member` is a voter once an interrupted joint change is complete. openraft adds or removes one
/// voter with a single entry, but a leader of release 0.1.3 may have left such a change in the log.
fn is_final_voter(membership: &Membership, member: u64) -> bool {
    membership.get_joint_config().last().is_some_and(|voters| voters.contains(&member))
}

/// Pauses proposals while it lives. After `deepen`, it also stops all messages from this leader.
struct TransferGuard<'a, M: Machine>(&'a Group<M>);

impl<'a, M: Machine> TransferGuard<'a, M> {
    fn begin(group: &'a Group<M>) -> Self {
        group.0.silent.store(true, Ordering::Release);
        Self(group)
    }

    fn deepen(&self) {
        self.0.0.view.mute(true);
    }
}

impl<M: Machine> Drop for TransferGuard<'_, M> {
    fn drop(&mut self) {
        self.0.0.view.mute(false);
        self.0.0.silent.store(false, Ordering::Release);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn member_that_is_leaving_is_no_final_voter() {
        let joint = Membership::new_with_defaults(vec![[1, 2, 3].into(), [1, 2].into()], [1, 2, 3]);
        assert!(is_final_voter(&joint, 2));
        assert!(!is_final_voter(&joint, 3));
    }
}
