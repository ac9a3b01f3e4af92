//! Authorization of Raft messages: only members are accepted, and only under their own identity. No I/O.
//!
//! A member must not reject a newly added peer that it does not know yet, whose vote may be needed. So each
//! sender includes the log ID of its membership, and is rejected only if it is absent from ours and has no
//! newer one. A member without any membership is about to be added, and accepts any node with a certificate
//! for this cluster and role.

use base::NodeId;
use wire::code::{self, Code};
use wire::raft::Sender;

use crate::types::{Ballot, Members, member_id, read_id_if};

/// The state that authorization is based on.
pub(super) struct AuthorizationState<'a> {
    pub group: &'a str,
    pub membership: &'a Members,
    /// The current leader. A leader that has removed itself must still replicate that change.
    pub following: Option<u64>,
}

/// The error code and text of a rejection.
pub(super) type Refused = (&'static Code, String);

impl AuthorizationState<'_> {
    /// Checks a message with this `sender` and `vote` from the authenticated node `peer`.
    pub fn admit(&self, peer: &NodeId, sender: &Sender, vote: &Ballot) -> Result<(), Refused> {
        if sender.group != self.group {
            let text =
                format!("the message is for Raft group {:?}, but this is {:?}", sender.group, self.group);
            return Err((&code::NOT_MEMBER, text));
        }
        let id = member_id(peer);
        if sender.member != id || vote.leader_id.node_id != id {
            let text =
                format!("node {peer} sent a member ID ({:x}) or a vote that is not its own", sender.member);
            return Err((&code::IDENTITY_MISMATCH, text));
        }
        let theirs =
            read_id_if(&sender.membership).map_err(|error| (&code::BAD_MESSAGE, error.to_string()))?;
        let ours = self.membership.log_id();
        let in_it = self.membership.nodes().any(|(member, _)| *member == id);
        if ours.is_none() || in_it || theirs > *ours || self.following == Some(id) {
            return Ok(());
        }
        Err((&code::NOT_MEMBER, format!("node {peer} is not a member of Raft group {:?}", self.group)))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use openraft::Vote;

    use super::*;
    use crate::types::{Id, Member, entry_id, write_id};

    fn id(index: u64) -> Id {
        entry_id(2, 7, index)
    }

    fn node(name: &str) -> NodeId {
        NodeId::new(name).unwrap()
    }

    fn members(names: &[&str]) -> Members {
        let ids = names.iter().map(|name| (member_id(&node(name)), Member::default()));
        let members: BTreeMap<_, _> = ids.collect();
        Members::new(Some(id(5)), members.into())
    }

    fn says(name: &str, membership: Option<u64>) -> (NodeId, Sender, Ballot) {
        let member = member_id(&node(name));
        let membership = membership.map(|index| write_id(&id(index)));
        (node(name), Sender { group: "g".into(), member, membership }, Vote::new(3, member))
    }

    fn admit_code(membership: &Members, following: Option<&str>, said: &(NodeId, Sender, Ballot)) -> i32 {
        let following = following.map(|name| member_id(&node(name)));
        let admitted =
            AuthorizationState { group: "g", membership, following }.admit(&said.0, &said.1, &said.2);
        admitted.map_or_else(|(code, _)| code.number, |()| 0)
    }

    /// Holds: BI-097.
    #[test]
    fn non_members_and_other_groups_are_rejected() {
        let ours = members(&["a", "b"]);
        assert_eq!(admit_code(&ours, None, &says("a", Some(5))), 0);
        // A member's membership may be outdated.
        assert_eq!(admit_code(&ours, None, &says("a", None)), 0);
        assert_eq!(admit_code(&ours, None, &says("c", None)), code::NOT_MEMBER.number);
        assert_eq!(admit_code(&ours, None, &says("c", Some(4))), code::NOT_MEMBER.number);
        assert_eq!(admit_code(&ours, None, &says("c", Some(5))), code::NOT_MEMBER.number);
        let mut other = says("a", Some(5));
        other.1.group = "h".into();
        assert_eq!(admit_code(&ours, None, &other), code::NOT_MEMBER.number);
    }

    /// The sender has a newer membership, or is a leader that has removed itself.
    #[test]
    fn members_not_known_yet_are_accepted() {
        let ours = members(&["a", "b"]);
        assert_eq!(admit_code(&ours, None, &says("c", Some(6))), 0);
        assert_eq!(admit_code(&ours, Some("c"), &says("c", Some(5))), 0);
        assert_eq!(admit_code(&Members::default(), None, &says("c", None)), 0);
    }

    #[test]
    fn impersonation_is_rejected() {
        let ours = members(&["a", "b"]);
        let mut lie = says("a", Some(5));
        lie.1.member = member_id(&node("b"));
        assert_eq!(admit_code(&ours, None, &lie), code::IDENTITY_MISMATCH.number);
        let mut lie = says("a", Some(5));
        lie.2 = Vote::new(3, member_id(&node("b")));
        assert_eq!(admit_code(&ours, None, &lie), code::IDENTITY_MISMATCH.number);
    }
}
