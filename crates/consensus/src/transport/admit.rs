//! Whose messages are taken: those of members, who speak for themselves. Pure.
//!
//! A member may not have heard yet of another one that the group has taken in meanwhile, and must not shut it out: its vote
//! may be the one that is missing. So every sender says where the membership that it knows stands in the log. Who is not in
//! ours, and knows no newer one, is no member, or none any more. Only a member that knows no membership yet, since it is
//! about to be added, believes whoever has a certificate of this cluster and role.

use base::NodeId;
use wire::code::{self, Code};
use wire::raft::Sender;

use crate::types::{Ballot, Members, member_id, read_id_if};

/// What a member knows when it judges.
pub(super) struct Known<'a> {
    pub group: &'a str,
    pub membership: &'a Members,
    /// Who leads as far as it knows. A leader that has removed itself still says so to the others.
    pub following: Option<u64>,
}

/// Why a message is refused: with which code, and a text for people.
pub(super) type Refused = (&'static Code, String);

impl Known<'_> {
    /// Whether a message of `sender` with this vote is taken from `peer`, who has proved to be that node.
    pub fn admit(&self, peer: &NodeId, sender: &Sender, vote: &Ballot) -> Result<(), Refused> {
        if sender.group != self.group {
            let text = format!("it is for the group {:?}, and this is {:?}", sender.group, self.group);
            return Err((&code::NOT_MEMBER, text));
        }
        let id = member_id(peer);
        if sender.member != id || vote.leader_id.node_id != id {
            let text = format!("node {peer} speaks for member {:x} and another's vote", sender.member);
            return Err((&code::IDENTITY_MISMATCH, text));
        }
        let theirs =
            read_id_if(&sender.membership).map_err(|error| (&code::BAD_MESSAGE, error.to_string()))?;
        let ours = self.membership.log_id();
        let in_it = self.membership.nodes().any(|(member, _)| *member == id);
        if ours.is_none() || in_it || theirs > *ours || self.following == Some(id) {
            return Ok(());
        }
        Err((&code::NOT_MEMBER, format!("node {peer} is no member of the group {:?}", self.group)))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use openraft::{Membership, Vote};

    use super::*;
    use crate::types::{Id, Member, write_id};

    fn id(index: u64) -> Id {
        Id::new(openraft::CommittedLeaderId::new(2, 7), index)
    }

    fn node(name: &str) -> NodeId {
        NodeId::new(name).unwrap()
    }

    fn members(names: &[&str]) -> Members {
        let ids = names.iter().map(|name| (member_id(&node(name)), Member::default()));
        let members: BTreeMap<_, _> = ids.collect();
        let voters: BTreeSet<u64> = members.keys().copied().collect();
        Members::new(Some(id(5)), Membership::new(vec![voters], members))
    }

    fn says(name: &str, membership: Option<u64>) -> (NodeId, Sender, Ballot) {
        let member = member_id(&node(name));
        let membership = membership.map(|index| write_id(&id(index)));
        (node(name), Sender { group: "g".into(), member, membership }, Vote::new(3, member))
    }

    fn judge(membership: &Members, following: Option<&str>, said: &(NodeId, Sender, Ballot)) -> i32 {
        let following = following.map(|name| member_id(&node(name)));
        let judged = Known { group: "g", membership, following }.admit(&said.0, &said.1, &said.2);
        judged.map_or_else(|(code, _)| code.number, |()| 0)
    }

    /// Holds: BI-097.
    #[test]
    fn strangers_former_members_and_other_groups_are_refused() {
        let ours = members(&["a", "b"]);
        assert_eq!(judge(&ours, None, &says("a", Some(5))), 0);
        // What a member knows may be old.
        assert_eq!(judge(&ours, None, &says("a", None)), 0);
        assert_eq!(judge(&ours, None, &says("c", None)), code::NOT_MEMBER.number);
        assert_eq!(judge(&ours, None, &says("c", Some(4))), code::NOT_MEMBER.number);
        assert_eq!(judge(&ours, None, &says("c", Some(5))), code::NOT_MEMBER.number);
        let mut other = says("a", Some(5));
        other.1.group = "h".into();
        assert_eq!(judge(&ours, None, &other), code::NOT_MEMBER.number);
    }

    /// It was taken in after what is known here; and a leader that has left still tells that.
    #[test]
    fn members_that_are_not_known_yet_are_heard() {
        let ours = members(&["a", "b"]);
        assert_eq!(judge(&ours, None, &says("c", Some(6))), 0);
        assert_eq!(judge(&ours, Some("c"), &says("c", Some(5))), 0);
        assert_eq!(judge(&Members::default(), None, &says("c", None)), 0);
    }

    #[test]
    fn nobody_speaks_for_another() {
        let ours = members(&["a", "b"]);
        let mut lie = says("a", Some(5));
        lie.1.member = member_id(&node("b"));
        assert_eq!(judge(&ours, None, &lie), code::IDENTITY_MISMATCH.number);
        let mut lie = says("a", Some(5));
        lie.2 = Vote::new(3, member_id(&node("b")));
        assert_eq!(judge(&ours, None, &lie), code::IDENTITY_MISMATCH.number);
    }
}
