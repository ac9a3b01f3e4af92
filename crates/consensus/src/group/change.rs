//! Who is a member, and who leads: what operators change.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base::NodeId;
use net::NetIo;
use node::admin::Change;
use openraft::ChangeMembers;
use prost::Message;
use tokio_util::sync::DropGuard;
use wire::raft as message;

use super::{Error, Group, Part};
use crate::election::{self, LEASE};
use crate::machine::Machine;
use crate::transport::{Line, Lines};
use crate::types::{Member, member_id, write_vote};

/// How long whoever leads waits for its successor.
const SUCCESSION: Duration = Duration::from_secs(2);
/// How long a new member has to answer at all.
const GREETING: Duration = Duration::from_secs(3);
/// As many members keep a group alive through the loss of three; more only make it slower.
const VOTERS_MAX: usize = 7;

/// The lines to others, whatever network they are of.
pub(super) trait Dialler: Send + Sync {
    /// See [`Lines::visit`].
    fn visit(&self, member: Member) -> (Arc<Line>, DropGuard);

    /// See [`Lines::to`].
    fn to(&self, id: u64, member: &Member) -> Arc<Line>;

    /// See [`Lines::is_silent`].
    fn is_silent(&self, id: u64) -> bool;
}

impl<N: NetIo> Dialler for Lines<N> {
    fn visit(&self, member: Member) -> (Arc<Line>, DropGuard) {
        Lines::visit(self, member)
    }

    fn to(&self, id: u64, member: &Member) -> Arc<Line> {
        Lines::to(self, id, member)
    }

    fn is_silent(&self, id: u64) -> bool {
        Lines::is_silent(self, id)
    }
}

impl<M: Machine> Group<M> {
    /// Takes a member in: first it learns what the others know, then it gets a vote. Its process runs already, without
    /// founders. It has ten minutes to learn, during which other changes go on; after them, or when the future is dropped, it
    /// stays a learner and can be asked for again.
    ///
    /// Errors: [`Error::Refused`] when there are too many, the name is another's number, it does not answer, does not catch up or
    /// is removed meanwhile; those of a proposal.
    pub async fn add(&self, member: Member) -> Result<(), Error> {
        let node = NodeId::new(&member.node).map_err(|error| Error::Refused(error.to_string()))?;
        let id = member_id(&node);
        let is_member = || self.0.view.membership().membership().get_node(&id) == Some(&member);
        let alone = self.0.changes.lock().await;
        self.has_seat(id, &member)?;
        self.stays(None)?;
        if self.greet(&member).await?.last.is_none() && is_member() && !self.0.view.is_newcomer(id) {
            return Err(Error::Refused(format!(
                "{node} is a member and has lost its folder; remove it first"
            )));
        }
        // openraft's own wait is content with one that lags by a whole short log, and so with one that has nothing.
        let added = Some(self.0.raft.add_learner(id, member.clone(), false).await?.log_id);
        drop(alone);
        let knows = || id == self.0.view.member || self.0.view.matched(id) >= added;
        let removed = || *self.0.view.membership().log_id() > added && !is_member();
        let over = |status: &super::Status| knows() || removed() || status.part != Part::Leader;
        drop(self.wait(Change::LEARNING_MAX, over).await);
        let _alone = self.0.changes.lock().await;
        if removed() {
            return Err(Error::Refused(format!("{node} was removed while it was learning")));
        }
        if !knows() {
            self.heard()?;
            return Err(Error::Refused(format!(
                "{node} has not caught up and has no vote yet; add it again, or remove it"
            )));
        }
        self.has_seat(id, &member)?;
        self.stays(None)?;
        self.0.raft.change_membership(ChangeMembers::AddVoterIds(BTreeSet::from([id])), false).await?;
        Ok(())
    }

    /// Whether it can be a voter beside those who are members now.
    fn has_seat(&self, id: u64, member: &Member) -> Result<(), Error> {
        let membership = self.0.view.membership();
        let known = membership.membership().get_node(&id);
        if let Some(other) = known.filter(|known| known.node != member.node) {
            let text = format!("{} and {} have one number; rename one", member.node, other.node);
            return Err(Error::Refused(text));
        }
        let voters: BTreeSet<u64> = membership.voter_ids().collect();
        if !voters.contains(&id) && voters.len() >= VOTERS_MAX {
            return Err(Error::Refused(format!("a group has at most {VOTERS_MAX} voters; remove one first")));
        }
        // openraft would keep the address of before.
        if known.is_some_and(|known| known.address != member.address) {
            let text = format!("{} is known elsewhere; remove it first", member.node);
            return Err(Error::Refused(text));
        }
        Ok(())
    }

    /// A vote for somebody who is not there could cost the majority, without which it can't be taken back.
    async fn greet(&self, member: &Member) -> Result<election::Answer, Error> {
        let (line, _visit) = self.0.dialler.visit(member.clone());
        let poll = message::Poll { sender: Some(self.0.view.sender()), last: None };
        election::ask(&line, &poll, GREETING).await.map_err(|why| {
            let Member { node, address } = member;
            Error::Refused(format!(
                "{node} does not answer at {address} ({why}); start it first. Nothing was changed"
            ))
        })
    }

    /// Removes another member.
    ///
    /// Errors: [`Error::Refused`] when it is none, or this one, which must [hand over](Self::transfer) first; those of a proposal.
    pub async fn remove(&self, node: &NodeId) -> Result<(), Error> {
        let id = member_id(node);
        let _alone = self.0.changes.lock().await;
        let membership = self.0.view.membership();
        if membership.membership().get_node(&id).is_none() {
            return Err(Error::Refused(format!("{node} is no member")));
        }
        let changes = match membership.voter_ids().any(|voter| voter == id) {
            true => ChangeMembers::RemoveVoters(BTreeSet::from([id])),
            false => ChangeMembers::RemoveNodes(BTreeSet::from([id])),
        };
        self.stays(Some(id))?;
        self.0.raft.change_membership(changes, false).await?;
        Ok(())
    }

    /// Whether this member leads, and still has a vote when `leaving` is gone and a change that was broken off is completed.
    ///
    /// Were it to write itself out and die before the others had that entry, it could not stand, and they might need its vote
    /// and not get it for their shorter logs: nobody would ever lead again.
    fn stays(&self, leaving: Option<u64>) -> Result<(), Error> {
        self.heard()?;
        let (me, membership) = (self.0.view.member, self.0.view.membership());
        let votes = membership.membership().get_joint_config().last().is_some_and(|next| next.contains(&me));
        if votes && leaving != Some(me) {
            return Ok(());
        }
        Err(Error::Refused(format!(
            "this would remove {}, which leads; let another member lead (`raft transfer`) and ask that one",
            self.0.me.node
        )))
    }

    /// Hands the lead over: this member falls silent until nobody's vote is bound to it any more, and has `node` stand for
    /// election before anybody else does. Whatever is proposed meanwhile may have to be proposed again.
    ///
    /// Errors: [`Error::Refused`] when it has no vote or is far behind; [`Error::NotLeader`]; [`Error::Unknown`] when it did
    /// not come to lead in time: this member may then still lead.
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
            return Err(Error::Refused(format!("{node} has no vote")));
        };
        let silent = Silence::begin(self);
        // Nothing new comes, so that it has everything once it has what was under way.
        let caught_up = |status: &super::Status| {
            let last = status.last_entry;
            status.members.iter().any(|seen| seen.member.node == node.as_str() && seen.matched == last)
        };
        if self.wait(SUCCESSION, caught_up).await.is_err() {
            return Err(Error::Refused(format!("{node} is too far behind to lead")));
        }
        silent.deepen();
        tokio::time::sleep(LEASE).await;
        let vote = self.0.raft.metrics().borrow().vote;
        let elect = message::Elect { sender: Some(self.0.view.sender()), vote: Some(write_vote(&vote)) };
        let line = self.0.dialler.to(id, &member);
        let asked =
            line.call::<message::ElectAnswer>(message::ELECT, &[], &elect.encode_to_vec(), SUCCESSION).await;
        asked.map_err(|error| Error::Refused(format!("{node} does not stand for election: {error}")))?;
        let leads = |status: &super::Status| status.leader.as_ref().is_some_and(|l| l.node == node.as_str());
        let elected = self.wait(SUCCESSION, leads).await;
        drop(silent);
        elected.map(drop).map_err(|_| Error::Unknown)
    }
}

/// While it lives nothing new is taken; once it is deep, this member says nothing at all as leader.
struct Silence<'a, M: Machine>(&'a Group<M>);

impl<'a, M: Machine> Silence<'a, M> {
    fn begin(group: &'a Group<M>) -> Self {
        group.0.silent.store(true, Ordering::Release);
        Self(group)
    }

    fn deepen(&self) {
        self.0.0.view.mute(true);
    }
}

impl<M: Machine> Drop for Silence<'_, M> {
    fn drop(&mut self) {
        self.0.0.view.mute(false);
        self.0.0.silent.store(false, Ordering::Release);
    }
}
