//! The leader's service address, to which followers redirect clients.

use std::net::SocketAddr;

use super::KvState;
use crate::group::{Group, Status};

/// This member as `NODE=HOST:PORT`. For a wildcard listen address, the host is the one that its Raft peers
/// use.
pub(super) fn of(status: &Status, serves: SocketAddr) -> String {
    let us = status.members.iter().find(|seen| seen.member.node == status.node);
    let address = match us.and_then(|us| us.member.address.rsplit_once(':')) {
        Some((host, _)) if serves.ip().is_unspecified() => format!("{host}:{}", serves.port()),
        _ => serves.to_string(),
    };
    format!("{}={address}", status.node)
}

impl Group<KvState> {
    /// The leader's service address. Empty if no leader is known or it has not started its epoch yet.
    pub fn leads_at(&self) -> String {
        let status = self.status();
        let leader = status.leader.filter(|leader| leader.node != status.node);
        leader.map_or_else(String::new, |leader| {
            self.look(|facts| found(facts.place(), &leader.node).to_owned())
        })
    }
}

/// The address in `leader_entry` if it belongs to `leader`. An earlier leader's machine may be gone.
fn found<'a>(leader_entry: &'a str, leader: &str) -> &'a str {
    let (node, address) = leader_entry.split_once('=').unwrap_or_default();
    if node == leader { address } else { "" }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::group::{MemberStatus, RaftRole};
    use crate::types::Member;

    #[test]
    fn wildcard_address_uses_raft_host() {
        let member = Member { node: "b".to_owned(), address: "db-2.example:7731".to_owned() };
        let status = Status {
            group: "arbiter".to_owned(),
            node: "b".to_owned(),
            part: RaftRole::Leader,
            term: 1,
            leader: Some(member.clone()),
            last_entry: None,
            applied: None,
            snapshot: None,
            purged: None,
            millis_since_quorum_ack: None,
            members: vec![MemberStatus { member, voter: true, matched: None }],
            failed: None,
        };
        assert_eq!(of(&status, ([10, 0, 0, 2], 7730).into()), "b=10.0.0.2:7730");
        assert_eq!(of(&status, ([0, 0, 0, 0], 7730).into()), "b=db-2.example:7730");
    }

    #[test]
    fn earlier_leader_address_is_not_returned() {
        assert_eq!(found("b=h:1", "b"), "h:1");
        assert_eq!((found("b=h:1", "c"), found("", "c")), ("", ""));
    }
}
