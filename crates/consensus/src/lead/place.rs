//! Where whoever leads serves, which the others tell whoever asks them.

use std::net::SocketAddr;

use super::Facts;
use crate::group::{Group, Status};

/// This member and where it is found, as `NODE=HOST:PORT`: on its own address, or, if that is every address of its machine,
/// where the other members find it.
pub(super) fn of(status: &Status, serves: SocketAddr) -> String {
    let us = status.members.iter().find(|seen| seen.member.node == status.node);
    let address = match us.and_then(|us| us.member.address.rsplit_once(':')) {
        Some((host, _)) if serves.ip().is_unspecified() => format!("{host}:{}", serves.port()),
        _ => serves.to_string(),
    };
    format!("{}={address}", status.node)
}

impl Group<Facts> {
    /// Where whoever leads serves, as far as this member knows. Empty: it knows of nobody, or of one that has not taken the lead
    /// yet.
    pub fn leads_at(&self) -> String {
        let status = self.status();
        let leader = status.leader.filter(|leader| leader.node != status.node);
        leader.map_or_else(String::new, |leader| {
            self.look(|facts| found(facts.place(), &leader.node).to_owned())
        })
    }
}

/// The address in `place` if it is that node's: an earlier leader may be gone with its machine.
fn found<'a>(place: &'a str, leader: &str) -> &'a str {
    let (node, address) = place.split_once('=').unwrap_or_default();
    if node == leader { address } else { "" }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::group::{Part, Seen};
    use crate::types::Member;

    #[test]
    fn a_member_is_found_where_it_listens_or_where_the_others_find_it() {
        let member = Member { node: "b".to_owned(), address: "db-2.example:7731".to_owned() };
        let status = Status {
            group: "arbiter".to_owned(),
            node: "b".to_owned(),
            part: Part::Leader,
            term: 1,
            leader: Some(member.clone()),
            last_entry: None,
            applied: None,
            snapshot: None,
            purged: None,
            millis_since_quorum_ack: None,
            members: vec![Seen { member, voter: true, matched: None }],
            failed: None,
        };
        assert_eq!(of(&status, ([10, 0, 0, 2], 7730).into()), "b=10.0.0.2:7730");
        assert_eq!(of(&status, ([0, 0, 0, 0], 7730).into()), "b=db-2.example:7730");
    }

    #[test]
    fn nobody_is_sent_to_an_earlier_leader() {
        assert_eq!(found("b=h:1", "b"), "h:1");
        assert_eq!((found("b=h:1", "c"), found("", "c")), ("", ""));
    }
}
